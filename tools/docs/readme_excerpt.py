#!/usr/bin/python3
"""Copies the leader's loop into the C block of README.md."""
import argparse
import re
import sys
import textwrap
from pathlib import Path

SOURCE = "server/per_state/leader.c"
LOOP = re.compile(r"^    for \(;;\) \{$.*?^    \}\n", re.M | re.S)
BLOCK = re.compile(r"(?<=^```c\n).*?(?=^```$)", re.M | re.S)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__ + " Run it from the top of the source tree.")
    parser.add_argument("--check", action="store_true", help="write nothing, and fail if the block is stale")
    options = parser.parse_args()
    readme = Path("README.md")
    old, loops = readme.read_text("utf-8"), LOOP.findall(Path(SOURCE).read_text("utf-8"))
    if len(loops) != 1 or len(BLOCK.findall(old)) != 1:
        sys.exit(f"expected one for (;;) loop in {SOURCE}, and one C block in {readme}")
    new = BLOCK.sub(lambda _: textwrap.dedent(loops[0]), old)
    if not options.check:
        readme.write_text(new, "utf-8")
    elif new != old:
        sys.exit(f"the excerpt in {readme} differs from {SOURCE}: run make docs")
    return 0


if __name__ == "__main__":
    sys.exit(main())
