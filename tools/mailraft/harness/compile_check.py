"""Checks that a mutant's files still compile, without changing the tree.

C is compiled with the build's warnings but not optimised, so warnings that need the optimiser are missed.
`-fsyntax-only` would also miss the most common breakage: a static function that has lost its only caller."""
import hashlib
import json
import shlex
import subprocess
import tempfile
from pathlib import Path
from typing import Iterable


class CompileCheck:
    """Successes are cached in the build directory, by the content of everything that the compiler has read."""

    def __init__(self, tree: Path, build: Path) -> None:
        compiler, *flags = shlex.split((build / "flags").read_text())
        kept = [flag for flag in flags if flag.startswith(("-std", "-D", "-I", "-W")) and not flag.startswith("-Wl,")]
        self.command = [compiler, *kept, "-Werror", "-U_FORTIFY_SOURCE", "-Wno-format-nonliteral",
                        "-S", "-o", "/dev/null", "-xc"]
        self.tree, self.cache = tree, build / "planted-check"
        self.cache.mkdir(exist_ok=True)

    def errors(self, name: str, files: dict[str, str]) -> str:
        """The compiler's messages, or "" on success. `files` maps the mutated paths to their new text."""
        entry = self.cache / name
        try:
            digest, inputs = json.loads(entry.read_text())
            if digest == self.digest(files, inputs):
                return ""
        except (OSError, ValueError):
            pass
        inputs = []
        with tempfile.TemporaryDirectory() as overlay:
            for path, text in files.items():
                Path(overlay, path).parent.mkdir(parents=True, exist_ok=True)
                Path(overlay, path).write_text(text, "utf-8")
            for path in files:
                done = subprocess.run(self.command_for(path, overlay), cwd=self.tree, text=True,
                                      stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
                if done.returncode != 0:
                    return done.stdout.replace(overlay + "/", "").strip() or f"{path}: exit status {done.returncode}"
                if path.endswith((".c", ".h", ".def")):
                    words = Path(overlay, "inputs").read_text().split()[1:]
                    inputs += [word for word in words if word != "\\" and not word.startswith(overlay)]
        entry.write_text(json.dumps([self.digest(files, inputs), inputs]))
        return ""

    def command_for(self, path: str, overlay: str) -> list[str]:
        mutated = Path(overlay, path)
        if mutated.suffix not in (".c", ".h", ".def"):
            is_python = mutated.suffix == ".py" or "python" in mutated.read_text("utf-8").partition("\n")[0]
            return ["/usr/bin/python3", "-m", "py_compile", str(mutated)] if is_python else ["bash", "-n", str(mutated)]
        # A header is compiled through the source file of the same name, if there is one.
        source = Path(path).with_suffix(".c")
        if mutated.suffix == ".def":  # rows of a table, which need a file that includes them
            source = next(each.relative_to(self.tree) for each in sorted(self.tree.glob("server/**/*.c"))
                          if f'#include "{path}"' in each.read_text("utf-8"))
        unit = next(each for each in (overlay / source, source, mutated) if (self.tree / each).exists())
        return [*self.command, "-iquote", overlay, "-MMD", "-MF", f"{overlay}/inputs", str(unit)]

    def digest(self, files: dict[str, str], inputs: Iterable[str]) -> str:
        digest = hashlib.sha256(json.dumps([self.command, files]).encode())
        for path in inputs:
            digest.update((self.tree / path).read_bytes())
        return digest.hexdigest()
