"""Runs the shell examples of the installed manual with the installed programs, each page in an empty directory."""
import re
import unittest
from pathlib import Path

import pytest

from cluster import SLOW, TOP, run
from doc_shell import Shell, blocks


class InstalledExamples(Shell):
    def run_page(self, name, script, preparation):
        """Returns the exit status and output of a script, after the preparation that install.md asks for."""
        self.workplace = Path(self.directory, name)
        self.workplace.mkdir()
        self.environment["TMPDIR"] = str(self.workplace)
        self.assertEqual(self.shell(preparation), (0, ""))
        self.write_config((self.workplace / "cluster.conf").read_text())
        result = self.shell(script)
        self.stop_servers()
        return result

    @pytest.mark.nightly
    @unittest.skipIf(SLOW > 1, "uses the release build")
    def test_examples_need_no_checkout(self):
        prefix = Path(self.directory, "prefix")
        status, output = run("flock", "Makefile", "make", "-s", "install", f"PREFIX={prefix}", cwd=TOP, timeout=900)
        self.assertEqual(status, 0, output)
        self.environment = {"PATH": f"{prefix}/bin:/usr/bin:/usr/sbin", "HOME": self.directory}
        manual = prefix / "share/doc/mailraft"
        preparation = re.search(r"^cp .*cluster\.conf.*", blocks(manual / "docs/install.md", "bash"), re.M)[0]
        scripts = {page.name: blocks(page, "sh") for page in sorted(manual.glob("docs/*.md")) if blocks(page, "sh")}
        scripts["README.md"] = "raftcluster start\n" + blocks(manual / "README.md", "sh")
        scripts["control"] = "tools/raftcluster start\n"
        results = {name: self.run_page(name, script, preparation) for name, script in scripts.items()}
        print("ran", *results)
        failed = {name: output for name, (status, output) in results.items() if status != 0}
        self.assertEqual(list(failed), ["control"], "\n".join(failed.values()))
