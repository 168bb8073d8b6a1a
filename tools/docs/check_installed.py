#!/usr/bin/python3
"""Checks the links and shell examples of an installed manual. test_docs.py also runs the examples.

Examples must not use the source tree, unless their section or the page's first sentence says that they need
"a checkout"."""
import argparse
import re
import sys
from collections.abc import Iterator
from pathlib import Path

import sections
from check_links import broken_links, links

PACKAGE_FILES = Path(__file__).resolve().parents[1] / "package/debian/mailraft.install"
SOURCE_TREE = re.compile(r"(?:^|[;&|]) *make\b|(?:(?<![\w./-])|\$PWD/|(?<!\.)\./|-I)(?:tools|build|test|server)/")


def main_package(prefix: Path) -> list[Path]:
    """Returns the paths under share/ of the Debian package that has the manual."""
    lines = re.findall(r"^usr/(share/[^{\n]*)(?:\{(.*)\})?$", PACKAGE_FILES.read_text(), re.M)
    return [prefix / (start + name) for start, names in lines for name in names.split(",")]


def links_to_other_packages(page: Path, package: list[Path]) -> Iterator[str]:
    if any(map(page.is_relative_to, package)):
        for link, target, _ in links(page):
            if target.exists() and not any(map(target.resolve().is_relative_to, package)):
                yield f"{page}: {link}: not in the Debian package of this page"


def broken_examples(page: Path, prefix: Path) -> Iterator[str]:
    text = page.read_text()
    for section in [] if sections.is_for_contributors(text) else sections.split(text):
        for line in sections.shell_examples(section).splitlines():
            if SOURCE_TREE.search(line.partition(" # ")[0]) and not sections.needs_checkout(section):
                yield f"{page}: {line.strip()}: needs a checkout, but its section does not say so"
            for path in re.findall(re.escape(str(prefix)) + r"/(share/[\w./@*-]*)", line):
                if not any(prefix.glob(path)):
                    yield f"{page}: {path}: not installed"


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("prefix", type=Path, metavar="PREFIX")
    prefix = parser.parse_args().prefix.resolve()
    pages = sorted(prefix.glob("share/**/*.md"))
    if not pages:
        sys.exit(f"{prefix}: no manual is installed there")
    package = main_package(prefix)
    problems = [problem.removeprefix(f"{prefix}/") for page in pages for problem in
                (*broken_links(page), *links_to_other_packages(page, package), *broken_examples(page, prefix))]
    print("\n".join([*problems, f"installed manual: {len(pages)} pages checked, {len(problems)} problems"]))
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
