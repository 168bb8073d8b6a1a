"""Adds the book to MkDocs' search index, and removes the pages of source files from it."""
import html
import json
import re
from collections.abc import Iterator
from pathlib import Path

from mailraft.site.pages import SOURCE

SECTION = re.compile(r'<h([1-6]) id="([^"]+)">(.*?)</h\1>(.*?)(?=<h[1-6] id=|<footer>)', re.S)


def plain_text(markup: str) -> str:
    return " ".join(html.unescape(re.sub(r"<svg.*?</svg>|<[^>]*>", " ", markup, flags=re.S)).split())


def book_entries(site: Path) -> Iterator[dict[str, str]]:
    for chapter in sorted(site.glob("book/*.html")):
        address = chapter.relative_to(site)
        for level, anchor, heading, body in SECTION.findall(chapter.read_text("utf-8")):
            entry = {"title": plain_text(heading), "text": plain_text(body)}
            if level == "1":  # the theme expects an entry for the page, and then one for its first heading
                entry["title"] = f"Book: {entry['title']}"
                yield {**entry, "location": str(address)}
            yield {**entry, "location": f"{address}#{anchor}"}


def update_index(site: Path) -> None:
    path = site / "search/search_index.json"
    index = json.loads(path.read_bytes())
    manual = [entry for entry in index["docs"] if not entry["location"].startswith(f"{SOURCE}/")]
    index["docs"] = [*manual, *book_entries(site)]
    path.write_text(json.dumps(index))
