#!/usr/bin/python3 -B
"""Checks that the make targets, setup modes, settings and released runbooks that users are sent to exist.

Run it from the top of the source tree."""
import re
import sys
from collections.abc import Iterator
from pathlib import Path

from check_links import all_pages, anchors, prose
from sections import shell_examples

RELEASED_RUNBOOKS = Path("test/compat/runbooks.txt")
SETTINGS_TABLE = Path("server/settings/settings_table.c")
NOT_SETTINGS = {"max-deleted-entry-id", "peer-port", "redis-server"}  # names that only look like settings


def found(pattern: str, text: str) -> set[str]:
    return set(re.findall(pattern, text, re.M))


def code_of(page: Path) -> str:
    """Returns the page's shell examples and inline code, with one command per line."""
    spans = [" ".join(span.split()) for span in re.findall(r"`([^`]+)`", prose(page))]
    return "\n".join([shell_examples(page.read_text()), *spans])


def unknown_commands() -> Iterator[str]:
    makefiles = "".join(path.read_text() for path in [Path("Makefile"), *Path("tools").rglob("*.mk")])
    descriptions = dict(re.findall(r"^([a-z][a-z-]*):.*## (.*)", makefiles, re.M))
    modes = found(r"^([a-z]+)\)", Path("tools/setup").read_text())
    texts = {str(page): code_of(page) for page in all_pages()}
    texts["make help"] = "\n".join(descriptions.values())
    for source, text in texts.items():
        arguments = " ".join(found(r"(?:^ *|&& |sudo |`)make ([^`#&;|\n]*)", re.sub(r'"[^"\n]*"', "", text)))
        for target in found(r"(?<!\S)[a-z][a-z-]*(?!\S)", arguments) - descriptions.keys():
            yield f"{source}: make help does not list the target {target}"
        for mode in found(r"tools/setup ([a-z]+)", text) - modes:
            yield f"{source}: tools/setup has no mode {mode}"


def unknown_settings() -> Iterator[str]:
    """A name in the manual counts as a setting if it begins like one setting and ends like one."""
    settings = found(r'^ +[A-Z_]+\("([a-z-]+)"', SETTINGS_TABLE.read_text())
    for name in settings ^ found(r"^#?([a-z][a-z-]+) ", Path("cluster.conf").read_text()):
        yield f"cluster.conf: the setting {name} " + ("is not described" if name in settings else "does not exist")
    first_words, last_words = ({name.split("-")[position] for name in settings} for position in (0, -1))
    for page in Path("docs").glob("*.md"):
        for name in found(r"`([a-z]+(?:-[a-z]+)+)[ `]", prose(page)) - settings - NOT_SETTINGS:
            first, *_, last = name.split("-")
            if first in first_words and last in last_words:
                yield f"{page}: the setting {name} does not exist"


def lost_runbooks() -> Iterator[str]:
    """check_links.py checks the link that follows the anchor of a moved section."""
    for name, anchor in re.findall(r"^(\S+)#(\S+)$", RELEASED_RUNBOOKS.read_text(), re.M):
        page = Path("docs", name)
        if not page.exists() or anchor not in anchors(page) | found(r'<a id="([\w-]+)"></a>.*\]\(', prose(page)):
            yield f"{page}: #{anchor} is gone, but a release names it; see {RELEASED_RUNBOOKS}"


def main() -> int:
    problems = sorted([*unknown_commands(), *unknown_settings(), *lost_runbooks()])
    print("\n".join([*problems, f"targets, settings and runbooks: {len(problems)} problems"]))
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
