"""Write a commented target, its adapter and a configuration file into DIR.

They test mailraft through redis-py (Debian: python3-redis) as they are. Edit them to test your own system: see
"Test your own system" in the manual.

Exit status: 0 written; 64 usage error; 73 a file exists already, or cannot be written."""
import os
import shlex
import shutil
import sys
from pathlib import Path

TEMPLATE = Path(__file__).with_name("template")
TARGET = "system.target"
FILES = (TARGET, "adapter.py", "server.conf")


def write(directory: Path) -> int:
    """Returns the exit status."""
    existing = [directory / name for name in FILES if os.path.lexists(directory / name)]
    if existing:
        print(f"raftstress: {existing[0]} exists already; name another directory", file=sys.stderr)
        return os.EX_CANTCREAT
    try:
        directory.mkdir(parents=True, exist_ok=True)
        for name in FILES:
            shutil.copyfile(TEMPLATE / name, directory / name)
    except OSError as error:
        print(f"raftstress: cannot write the target: {error}", file=sys.stderr)
        return os.EX_CANTCREAT
    run = shlex.join([sys.argv[0], "run", "--target", str(directory / TARGET), "--rounds", "1", "--out",
                      str(directory / "report")])
    print(f"Wrote {', '.join(FILES)} in {directory}. Run them as root:\n\n    {run}")
    return 0
