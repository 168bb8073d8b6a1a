"""Packs the Python labs for students: pack.py PAGE ARCHIVE.zip. `make lab-archive` runs it.

The folder grader/ has the layout of a checkout. No solution is included, and equal sources give equal bytes."""
import sys
import zipfile
from pathlib import Path

TOP = Path(__file__).resolve().parents[3]
STUDENT_FILES = {"README.md": "tools/lab/python/README.md", "raftlab.py": "tools/lab/archive/raftlab.py",
                 "lab5.md": "tools/lab/service/README.md", "LICENSE": "LICENSE"}
GRADER_FILES = ("tools/raftlab", "tools/lab/README.md", "tools/lab/python/**/*.py", "tools/lab/python/README.md",
                "tools/lab/service/*.py", "tools/lab/service/README.md",
                "tools/lab/scenarios/*.scn", "tools/mailraft/__init__.py", "tools/mailraft/lab/**/*.py",
                *(f"tools/mailraft/harness/{name}.py"
                  for name in ("__init__", "edits", "inputs", "release", "scenario")),
                "server/include/mailraft.h")  # for --version


def pack(page: Path, target: Path) -> None:
    files = {name: TOP / path for name, path in STUDENT_FILES.items()}
    files.update({f"grader/{path.relative_to(TOP)}": path for pattern in GRADER_FILES for path in TOP.glob(pattern)})
    files["grader/build/release/tools/page/timeline.html"] = page
    target.parent.mkdir(parents=True, exist_ok=True)
    with zipfile.ZipFile(target, "w") as archive:
        for name, path in sorted(files.items()):
            member = zipfile.ZipInfo(f"{target.stem}/{name}")
            member.external_attr = 0o100644 << 16
            archive.writestr(member, path.read_bytes(), zipfile.ZIP_DEFLATED)
    print(target)


if __name__ == "__main__":
    if len(sys.argv) != 3:
        sys.exit(__doc__)
    pack(Path(sys.argv[1]), Path(sys.argv[2]))
