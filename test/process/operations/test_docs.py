"""Runs the shell examples of README.md and docs/, each page in a directory of its own.

In a block marked "sh", a line ending in "# prints TEXT" must print that text; every other line must succeed.
Only addresses, timeouts and the sizes of long runs are changed."""
import os
import re
import runpy
import shutil
import textwrap
from pathlib import Path

import pytest

from cluster import BUILD, TOP, Case, run, wait_until
from doc_shell import Shell, blocks, documented

pytestmark = pytest.mark.extended

README = Path(TOP, "README.md")


def shape(output):
    """Returns the lines of raftctl's output without their numbers, units and alignment."""
    output = re.sub(r"(?<![§\d.])\d[\d.:]*(us|ms|s|[KMG]?i?B)?|(?<= )-(?=\s)", "N", output)
    return {" ".join(line.split()) for line in output.splitlines()}


class Examples(Shell):
    def setUp(self):
        super().setUp()
        top = self.workplace
        (top / "build").mkdir()
        (top / "build/release").symlink_to(BUILD)
        for name in ("common", "server", "test"):
            (top / name).symlink_to(Path(TOP, name))
        # Scripts locate the build relative to their real path, so they must be copies.
        (top / "tools").mkdir()
        for path in Path(TOP, "tools").iterdir():
            (os.symlink if path.is_dir() else shutil.copy)(path, top / "tools" / path.name)
        self.write_config(Path(TOP, "cluster.conf").read_text())
        self.environment["PATH"] = f"{top}/build/release:{top}/tools:{os.environ['PATH']}"

    def check_page(self, page, setup=""):
        status, output = self.shell(setup + blocks(page, "sh"))
        print(output)
        self.assertEqual(status, 0, f"an example in {page} failed")

    def test_readme(self):
        self.check_page(README, setup="tools/raftcluster start\n")  # the last step of tools/setup run

    def test_fault_testing(self):
        self.check_page(Path(TOP, "docs/fault-testing.md"))

    def test_sample_output_matches_raftctl(self):
        samples = re.findall(r"^\$ (raftctl \w+)\n([^$]*)", blocks(Path(TOP, "docs/monitoring.md"), "console"), re.M)
        self.assertEqual([command for command, _ in samples], ["raftctl status"])
        self.assertEqual(self.shell("raftcluster start; raftcluster kill 3\n")[0], 0)
        for command, sample in samples:
            # A busy machine adds remarks, so further lines are allowed.
            wait_until(f"{command} prints the lines shown in docs/monitoring.md",
                       lambda: shape(sample) <= shape(self.shell(command + " || true\n")[1]))

    def test_an_added_server_gets_claimed_ports(self):
        status, output = self.shell("raftcluster start; raftcluster add\n")
        self.assertEqual(status, 0, output)
        self.assertIn(self.localise("server 4 127.0.0.1:7004 client=127.0.0.1:6004"),
                      (self.workplace / "cluster.conf").read_text())

    def test_runbook_steps_that_need_no_package(self):
        """test_guide and test_runbooks run the whole procedures, on packaged hosts."""
        backup, = documented("backup-recovery", "Take a backup")
        _, promote, replace = documented("by-hand", "Join by hand")
        demote = "raftctl member demote 4\n"
        for script, voters in (("raftcluster start\n" + backup + "raftcluster add\n" + demote + promote, "1234"),
                               (demote + replace, "124")):
            status, output = self.shell(script)
            self.assertEqual(status, 0, output)
            wait_until(f"the voters are {voters}",
                       lambda: re.findall(r"(\d+) +voter\b", self.shell("raftctl member list\n")[1]) == list(voters))

    def test_wrong_examples_fail(self):
        for line in ("false", "echo red  # prints green", "timeout 2 echo red  # prints green"):
            self.assertEqual(self.shell(line + "\ntrue\n")[0], 1, line)


for path in sorted(Path(TOP, "docs").glob("*.md")):
    name = "test_" + path.stem.replace("-", "_")
    if blocks(path, "sh") and not hasattr(Examples, name):
        setattr(Examples, name, lambda self, page=path: self.check_page(page))


class Contents(Case):
    def test_readme_is_short_and_has_the_setup_commands(self):
        lines = README.read_text().splitlines()
        self.assertLessEqual(len(lines), 130)
        for command in ("    tools/setup run", "    tools/setup test"):
            self.assertEqual(lines.count(command), 1)

    def test_readme_excerpt_is_a_whole_loop_of_the_source(self):
        excerpt = blocks(README, "c")
        self.assertRegex(excerpt, r"(?s)\Afor \(;;\) \{\n.*\n\}\n\Z")
        self.assertIn(textwrap.indent(excerpt, "    "), Path(TOP, "server/per_state/leader.c").read_text())

    def test_a_stale_readme_excerpt_is_reported_and_rewritten(self):
        tool, source = Path(TOP, "tools/docs/readme_excerpt.py"), Path(self.directory, "server/per_state/leader.c")
        source.parent.mkdir(parents=True)
        source.write_text("{\n    for (;;) {\n        new();\n    }\n}\n")
        readme = Path(self.directory, "README.md")
        readme.write_text("before\n```c\nold();\n```\nafter\n")
        self.assertEqual([run(tool, *words, cwd=self.directory)[0] for words in (["--check"], [], ["--check"])],
                         [1, 0, 0])
        self.assertEqual(readme.read_text(), "before\n```c\nfor (;;) {\n    new();\n}\n```\nafter\n")

    def test_limits_name_existing_settings(self):
        settings = set(re.findall(r"^#?([a-z][a-z-]+) ", Path(TOP, "cluster.conf").read_text(), re.M))
        limits = Path(TOP, "docs/specification.md").read_text().partition("## Limits")[2]
        cells = re.findall(r"^\|[^|]*\|[^|]*\|([^|]*)\|[^|]*\|$", limits, re.M)
        named = set(re.findall(r"`([a-z-]+)`", " ".join(cells)))
        self.assertGreater(len(named), 10)
        self.assertEqual(named - settings, set())

    def test_limits_follow_their_sources(self):
        render = runpy.run_path(os.path.join(TOP, "tools/docs/limits.py"))["render"]
        top = Path(self.directory)
        (top / "cluster.conf").write_text("#queue-bytes 3MiB\n#wait 150ms..300ms\n#quota auto\n")
        (top / "a.h").write_text("enum { KEYS = 2 * 1024 - 1, /* KEYS = 1 */ ALL_KEYS = OTHER };\n"
                                 "#define WAIT (5 * NS_PER_S)\n")
        self.assertEqual(render("{queue-bytes / 4:bytes}; {wait:time}; {a.h#KEYS + 1:count}; {a.h#WAIT:time}", top),
                         "768 KiB; 150 ms; 2,048; 5 s")
        self.assertEqual(render("{wait + wait.max * 4:time}", top), "1,350 ms")
        for stale in ("{gone:count}", "{quota:bytes}", "{a.h#GONE:count}", "{b.h#KEYS:count}", "{a.h#ALL_KEYS:count}",
                      "{wait}"):
            with self.assertRaisesRegex(SystemExit, re.escape(stale)):
                render(stale, top)

    def test_server_error_codes_are_documented(self):
        codes = set(re.findall(r'"([A-Z]{3,}) [a-z]', Path(TOP, "server/mail/failure.h").read_text()))
        self.assertIn("TIMEOUT", codes)
        self.assertEqual(codes - set(re.findall(r"`-([A-Z]+)`", Path(TOP, "docs/clients.md").read_text())), set())

    def test_stale_reference_is_detected(self):
        docs = shutil.copytree(Path(TOP, "docs"), Path(self.directory, "docs"))
        page = docs / "metrics.md"
        page.write_text(page.read_text().replace("mailraft_term", "mailraft_epoch"))
        status, output = run(os.path.join(TOP, "tools/docs/generate.py"), "--check", "--docs", str(docs), BUILD)
        self.assertEqual(status, 1, output)
        self.assertIn("metrics.md is stale", output)

    def test_stale_log_messages_are_detected(self):
        page = Path(self.directory, "page.md")
        page.write_text(Path(TOP, "docs/log-messages.md").read_text().replace("`slow_disk`", "`lazy_disk`")
                        + "| `the disk is ... purple` | | |\n")
        status, output = run(os.path.join(TOP, "tools/docs/check_messages.py"), str(page))
        self.assertEqual(status, 1)
        self.assertEqual([line.partition(": ")[2] for line in output.splitlines()[:-1]],
                         ["the source has no message `the disk is ... purple`", "the source has no event lazy_disk",
                          "the event slow_disk is not listed"])

    def test_faults_of_the_installed_manual_are_detected(self):
        prefix = Path(self.directory).resolve()
        self.assertEqual(run("make", "-s", "install-manual", f"PREFIX={prefix}", cwd=TOP)[0], 0)
        (prefix / "share/doc/mailraft/docs/bad.md").write_text(
            "# Bad\n\n[source](../server/server.c) [labs](../../../mailraft/tools/lab/README.md)\n\n"
            f"```sh\nbuild/release/raftd\nraftsim play {prefix}/share/mailraft/scenarios/gone.scn\n```\n\n"
            "## Fine\n\nIn a checkout:\n\n```bash\nmake test\n```\n")
        status, output = run("python3", "-B", os.path.join(TOP, "tools/docs/check_installed.py"), str(prefix))
        self.assertEqual(status, 1)
        self.assertEqual([line.partition("bad.md: ")[2] for line in output.splitlines()[:-1]],
                         ["../server/server.c: no such file",
                          "../../../mailraft/tools/lab/README.md: not in the Debian package of this page",
                          "build/release/raftd: needs a checkout, but its section does not say so",
                          "share/mailraft/scenarios/gone.scn: not installed"])

    def test_unknown_targets_settings_and_lost_runbooks_are_detected(self):
        files = {"Makefile": "all: ## build (tools/setup old)\nhidden:\n", "tools/setup": "run)\n",
                 "README.md": 'Run `tools/setup run && make all hidden UNIT="a b c"`.\n\n```bash\nmake gone\n```\n',
                 "server/settings/settings_table.c": '    TIME("stop-grace"),\n    TIME("leader-wait"),\n',
                 "cluster.conf": "#stop-grace 1s\n", "test/compat/runbooks.txt": "a.md#kept\na.md#moved\na.md#lost\n",
                 "docs/a.md": '# Kept\n`stop-grace`, `stop-wait 1s`, `redis-cli`\n<a id="moved"></a>[Moved](b.md)\n'}
        for name, text in files.items():
            Path(self.directory, name).parent.mkdir(parents=True, exist_ok=True)
            Path(self.directory, name).write_text(text)
        status, output = run(os.path.join(TOP, "tools/docs/check_names.py"), cwd=self.directory)
        self.assertEqual(status, 1)
        self.assertEqual(output.splitlines()[:-1],
                         ["README.md: make help does not list the target gone",
                          "README.md: make help does not list the target hidden",
                          "cluster.conf: the setting leader-wait is not described",
                          "docs/a.md: #lost is gone, but a release names it; see test/compat/runbooks.txt",
                          "docs/a.md: the setting stop-wait does not exist", "make help: tools/setup has no mode old"])

    def test_options_keep_their_descriptions(self):
        self.assertRegex(Path(TOP, "docs/raftctl.md").read_text(),
                         r"--key=PATTERN +list only.*\n.*\n +--match=PATTERN +the")
        text = Path(self.directory, "help")
        text.write_text(run(os.path.join(BUILD, "raftpipe"), "--help")[1])  # has a description on the next line
        self.assertIn("LOW..HIGH\nelection timeout", run("awk", "-f", f"{TOP}/tools/package/help.awk", str(text))[1])

    def test_a_garbled_option_is_not_left_out_of_the_reference(self):
        garbled = " " * 35 + "--key=PATTERN, --match=PATTERN\nlist only\n"
        status, output = run("/usr/bin/python3", "-B", "-c", f"import generate; generate.options_of({garbled!r})",
                             cwd=os.path.join(TOP, "tools/docs"))
        self.assertEqual((status, output), (1, "docs: --help has no description of --key=PATTERN, --match=PATTERN\n"))

    def test_broken_links_are_detected(self):
        Path(self.directory, "README.md").write_text("# A title\n[ok](#a-title) [bad](#other) [bad](gone.md)\n")
        status, output = run(os.path.join(TOP, "tools/docs/check_links.py"), cwd=self.directory)
        self.assertEqual(status, 1)
        self.assertEqual(output.splitlines()[:-1],
                         ["README.md: #other: no such heading", "README.md: gone.md: no such file"])
