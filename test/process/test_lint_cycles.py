"""test/lint-cycles, on a ring of small C files."""
import os
import pathlib
import subprocess

from cluster import TOP, Case, run


class LintCycles(Case):
    def lint_ring(self, size, build=True):
        folder = pathlib.Path(self.directory, "server")
        folder.mkdir(exist_ok=True)
        for this in range(size):
            callee = f"f{(this + 1) % size}"
            (folder / f"{this}.c").write_text(f"void {callee}(void); void f{this}(void) {{ {callee}(); }}\n")
        if build:
            subprocess.run(["cc", "-c", *folder.glob("*.c")], cwd=folder, check=True)
        return run(os.path.join(TOP, "test", "lint-cycles"), self.directory, "--root", self.directory)

    def test_six_files_pass_and_seven_fail(self):
        self.assertEqual(self.lint_ring(6)[0], 0)
        status, output = self.lint_ring(7)
        self.assertEqual(status, 1)
        self.assertIn("call cycle of 7 files", output)

    def test_an_unbuilt_tree_fails(self):
        status, output = self.lint_ring(2, build=False)
        self.assertEqual(status, 1)
        self.assertIn("run make", output)
