#!/usr/bin/python3
"""Checks that the log messages and events in the tables of a page exist in the server's source."""
import argparse
import re
import sys
from collections.abc import Iterator
from pathlib import Path

TOP = Path(__file__).resolve().parents[2]
STRING = r'"(?:\\.|[^"\\\n])*"'
# A comment, a character constant, or string literals that the compiler joins.
TOKEN = re.compile(rf"/\*.*?\*/|'(?:\\.|[^'\\])'|({STRING}(?:(?:[\s\\]|PRI\w+)*{STRING})*)", re.S)


def source_strings() -> Iterator[str]:
    for path in [*TOP.glob("server/**/*.[ch]"), *TOP.glob("common/*.[ch]")]:
        for token in TOKEN.finditer(path.read_text()):
            yield "".join(literal[1:-1] for literal in re.findall(STRING, token[1] or ""))


def problems(page: str) -> Iterator[str]:
    source = "\n".join(source_strings())
    listed = set()
    for first, second in re.findall(r"^\| (`[^|]*)\|([^|]*)\|", page, re.M):
        for quote in re.findall(r"`(.*?)`", first + second):
            if re.fullmatch(r"[a-z_]+", quote):
                listed.add(quote)
            elif not re.search(".*".join(map(re.escape, quote.split("..."))), source):
                yield f"the source has no message `{quote}`"
    listed.discard("event")  # the heading of a column
    events = set(re.findall(r"\bevent=(\w+)", source))
    yield from (f"the source has no event {name}" for name in sorted(listed - events))
    yield from (f"the event {name} is not listed" for name in sorted(events - listed))


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("page", type=Path, help='a page that quotes messages, with "..." for variable text')
    page = parser.parse_args().page
    found = [f"{page}: {problem}" for problem in problems(page.read_text())]
    print("\n".join([*found, f"log messages: {len(found)} problems"]))
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main())
