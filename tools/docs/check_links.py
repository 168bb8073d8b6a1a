#!/usr/bin/python3
"""Checks the relative links and heading anchors of the Markdown files under the current directory."""
import os
import re
import sys
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import unquote, urlsplit

FOLDERS = ("common", "docs", "proto", "server", "test", "tools")
SITE = Path("build/site")  # `make site` checks the links into it


def prose(page: Path) -> str:
    return re.sub(r"^ *```.*?^ *```", "", page.read_text(), flags=re.M | re.S)


def anchors(page: Path) -> set[str]:
    """Returns the anchors that GitHub derives from the headings."""
    return {re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")
            for heading in re.findall(r"^#+ (.*)", prose(page), re.M)}


def links(page: Path) -> Iterator[tuple[str, Path, str]]:
    """Yields each relative link with its target and anchor."""
    for link in re.findall(r"\]\(([^)\s]+)\)", re.sub(r"`[^`\n]*`", "", prose(page))):
        url = urlsplit(unquote(link))
        if not url.scheme:
            yield link, page.parent / url.path if url.path else page, url.fragment


def broken_links(page: Path) -> Iterator[str]:
    for link, target, anchor in links(page):
        if Path(os.path.normpath(target)).is_relative_to(SITE):
            continue
        if not target.exists():
            yield f"{page}: {link}: no such file"
        elif anchor and target.suffix == ".md" and anchor not in anchors(target):
            yield f"{page}: {link}: no such heading"


def all_pages() -> list[Path]:
    return [Path("README.md"), *(page for folder in FOLDERS for page in sorted(Path(folder).rglob("*.md")))]


def main() -> int:
    pages = all_pages()
    problems = [problem for page in pages for problem in broken_links(page)]
    problems += [f"{page}: not linked from README.md" for page in sorted(Path("docs").glob("*.md"))
                 if f"]({page}" not in prose(pages[0])]
    print("\n".join([*problems, f"links: {len(pages)} pages checked, {len(problems)} problems"]))
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
