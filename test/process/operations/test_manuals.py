"""What the package adds to the programs: manual pages, and completions that a real bash and a real zsh use.
All of it is made of what the programs say of themselves."""
import glob
import os
import pty
import re
import select
import shutil
import subprocess
import tempfile
import time
import unittest

import pytest

from cluster import BUILD, PATIENCE, RAFTCLUSTER, TOP, run

pytestmark = pytest.mark.extended

PROGRAMS = ["raftd", "raftctl", "raftdump", "raftcheck", "raftgate", "raftpipe", "raftsim"]


class Manuals(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        """In a folder of its own, so that no other worker sees it half made."""
        cls.build = tempfile.mkdtemp(prefix="mailraft-")
        cls.addClassCleanup(shutil.rmtree, cls.build)
        code, text = run(os.path.join(TOP, "tools", "package", "manuals"), cls.build, "1.2.3",
                         *[os.path.join(BUILD, name) for name in PROGRAMS], RAFTCLUSTER)
        assert (code, text) == (0, ""), text
        cls.out = os.path.join(cls.build, "manuals")

    def page(self, section, name):
        with open(os.path.join(self.out, "man%d" % section, "%s.%d" % (name, section))) as page:
            return page.read()

    def test_every_option_and_every_key_is_in_a_page(self):
        for name in PROGRAMS:
            _, text = run(os.path.join(BUILD, name), "--help")
            options = re.findall(r"^ +(?:-[a-zA-Z?], )?(--[a-z-]+)", text, re.MULTILINE)
            self.assertGreater(len(options), 2)
            page = self.page(1, name).replace("\\-", "-")
            for option in options:
                self.assertRegex(page, r"(?m)^\.B .*%s\b" % option)
            self.assertIn("1.2.3", page)
            self.assertIn(".SH NAME\n%s - " % name, page)
        with open(os.path.join(TOP, "cluster.conf")) as conf:
            keys = re.findall(r"^#?([a-z][a-z-]*) ", conf.read(), re.MULTILINE)
        page = self.page(5, "cluster.conf").replace("\\-", "-")
        for key in keys:
            self.assertRegex(page, r"(?m)^\.B %s " % key)

    def test_commands_have_pages_of_their_own(self):
        self.assertIn("readmit", self.page(1, "raftctl-member"))
        self.assertIn(".SH EXIT STATUS", self.page(1, "raftctl-member"))

    @unittest.skipUnless(shutil.which("groff"), "nobody reads manual pages here")
    def test_pages_are_well_formed(self):
        for path in glob.glob(os.path.join(self.out, "man*", "*")):
            self.assertEqual(run("groff", "-man", "-ww", "-z", path), (0, ""))

    def complete(self, *words):
        """What bash offers for the last of the words."""
        script = '. "$0"; COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); "_$1"; printf "%s\\n" "${COMPREPLY[@]}"'
        code, text = run("bash", "-c", script, os.path.join(self.out, "bash", words[0]), *words, cwd=TOP)
        self.assertEqual(code, 0, text)
        return text.split()

    def test_bash(self):
        self.assertEqual(self.complete("raftctl", "st"), ["status"])
        self.assertIn("transfer", self.complete("raftctl", ""))
        self.assertEqual(self.complete("raftctl", "-c", "x", "member", "re"), ["replace", "remove", "readmit"])
        self.assertEqual(self.complete("raftctl", "member", "add", "--le"), ["--learner"])
        self.assertEqual(self.complete("raftctl", "status", "--write-out", "=", "j"), ["json"])
        self.assertEqual(self.complete("raftd", "--design", "=", ""), ["per-state", "dispatch", "dispatch-mailbox", "step"])
        self.assertEqual(self.complete("raftd", "--design", "="), ["per-state", "dispatch", "dispatch-mailbox", "step"])
        self.assertEqual(self.complete("raftd", "--config", "cluster."), ["cluster.conf"])
        self.assertEqual(self.complete("raftd", "--id", ""), [])
        self.assertEqual(self.complete("raftcluster", "re"), ["restart", "replace", "remove"])
        self.assertEqual(self.complete("raftdump", "READ"), ["README.md"])

    def type_into_zsh(self, lines):
        """What stands in the line of an interactive zsh after each of these and a tab."""
        master, slave = pty.openpty()
        shell = subprocess.Popen(["zsh", "-f", "-i"], stdin=slave, stdout=slave, stderr=slave, cwd=TOP,
                                 start_new_session=True, env=dict(os.environ, TERM="dumb", HOME=self.build))
        os.close(slave)

        def ask(text, pattern):
            heard = ""
            os.write(master, text.encode())
            deadline = time.monotonic() + PATIENCE
            while not re.search(pattern, heard):
                self.assertLess(time.monotonic(), deadline, "%r is not in %r" % (pattern, heard))
                if select.select([master], [], [], 0.1)[0]:
                    heard += os.read(master, 10000).decode(errors="replace")
            return re.search(pattern, heard).group(1).strip()
        try:
            # Control-X prints what the line has become, and does not execute it.
            ask("PS1=; unsetopt zle_bracketed_paste prompt_sp; fpath=(%s $fpath); autoload -Uz compinit; "
                "compinit -D -u; accept() { BUFFER=\"print -r -- '<$BUFFER>'\"; zle .accept-line }; "
                "zle -N accept; bindkey '^X' accept; echo rea''dy\n" % os.path.join(self.out, "zsh"), "(ready)")
            return [ask(line + "\t\x18", r"\n<(.*)>") for line in lines]
        finally:
            shell.kill()
            shell.wait()
            os.close(master)

    @unittest.skipUnless(shutil.which("zsh"), "there is no zsh here")
    def test_zsh(self):
        wanted = {"raftctl sta": "raftctl status", "raftctl member prom": "raftctl member promote",
                  "raftd --design=di": "raftd --design=dispatch", "raftd --boot": "raftd --bootstrap",
                  "raftdump cluster.c": "raftdump cluster.conf", "raftcluster rest": "raftcluster restart",
                  "raftctl status --wi": "raftctl status --with="}
        self.assertEqual(dict(zip(wanted, self.type_into_zsh(wanted))), wanted)
