"""test/lint/cycles, on a ring of small C files."""
import os
import subprocess
from pathlib import Path

import pytest

from cluster import TOP, Case, run

pytestmark = pytest.mark.extended


class LintCycles(Case):
    def lint_ring(self, size, build=True):
        folder = Path(self.directory, "server")
        folder.mkdir(exist_ok=True)
        for this in range(size):
            callee = f"f{(this + 1) % size}"
            (folder / f"{this}.c").write_text(f"void {callee}(void); void f{this}(void) {{ {callee}(); }}\n")
        if build:
            subprocess.run(["cc", "-c", *folder.glob("*.c")], cwd=folder, check=True)
        return run(os.path.join(TOP, "test", "lint", "cycles"), self.directory, "--root", self.directory)

    def test_six_files_pass_and_seven_fail(self):
        self.assertEqual(self.lint_ring(6)[0], 0)
        status, output = self.lint_ring(7)
        self.assertEqual(status, 1)
        self.assertIn("call cycle of 7 files", output)

    def test_a_cycle_through_a_replacement_fails(self):
        self.lint_ring(7)
        Path(self.directory, "tools").mkdir()
        for suffix in ".c", ".o":
            Path(self.directory, "server", "0" + suffix).rename(Path(self.directory, "tools", "0" + suffix))
        Path(self.directory, "server", "0.c").write_text("void f0(void) {}\n")
        subprocess.run(["cc", "-c", "0.c"], cwd=Path(self.directory, "server"), check=True)
        status, output = self.lint_ring(0, build=False)
        self.assertEqual(status, 1)
        self.assertIn("call cycle of 7 files", output)

    def test_an_unbuilt_tree_fails(self):
        status, output = self.lint_ring(2, build=False)
        self.assertEqual(status, 1)
        self.assertIn("run make", output)
