"""Adds the book to MkDocs' search index, and removes the pages of source files from it."""
import html
import json
import re
from collections.abc import Iterator
from pathlib import Path

from mailraft.site.pages import SOURCE

SECTION = re.compile(r'<h[1-6] id="([^"]+)">(.*?)</h[1-6]>(.*?)(?=<h[1-6] id=|<footer>)', re.S)


def plain_text(markup: str) -> str:
    return " ".join(html.unescape(re.sub(r"<svg.*?</svg>|<[^>]*>", " ", markup, flags=re.S)).split())


def book_entries(site: Path) -> Iterator[dict[str, str]]:
    for chapter in sorted(site.glob("book/*.html")):
        address = chapter.relative_to(site)
        sections = [{"location": f"{address}#{anchor}", "title": plain_text(heading), "text": plain_text(body)}
                    for anchor, heading, body in SECTION.findall(chapter.read_text("utf-8"))]
        if sections:
            sections[0]["title"] = f"Book: {sections[0]['title']}"
            # The theme shows a section under its chapter's title only if the chapter's own entry matches too.
            yield {"location": str(address), "title": sections[0]["title"],
                   "text": " ".join(f"{section['title']} {section['text']}" for section in sections)}
            yield from sections


def update_index(site: Path) -> None:
    path = site / "search/search_index.json"
    index = json.loads(path.read_bytes())
    manual = [entry for entry in index["docs"] if not entry["location"].startswith(f"{SOURCE}/")]
    index["docs"] = [*manual, *book_entries(site)]
    path.write_text(json.dumps(index))
