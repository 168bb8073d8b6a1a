"""Renders the manual, and every file of the source tree that it links to, for MkDocs.

The manual is GitHub's Markdown. MkDocs' own parser reads its lists and tables differently, so MkDocs gets only the
headings, for its table of contents, and a hook then supplies markdown-it's HTML."""
import json
import os
import shutil
from collections import Counter
from pathlib import Path
from typing import Any
from urllib.parse import quote, unquote, urlsplit

from mailraft.book.binding import MARKDOWN, anchor_of
from mailraft.book.links import SITE

HOME = Path("README.md")
IMAGES = (".png", ".svg")
SOURCE = "source"


class SiteError(Exception):
    pass


def staged_name(path: Path) -> Path:
    """Returns the name under which MkDocs reads a file of the tree. MkDocs skips names that start with a dot."""
    if path != HOME and not path.is_relative_to("docs"):
        path = Path(SOURCE, *(part.lstrip(".") for part in path.parts))
    if path.name == HOME.name:
        return path.with_name("index.md")
    return path if path.suffix in (".md", *IMAGES) else Path(f"{path}.md")


def as_markdown(path: Path) -> str:
    if path.is_dir():
        return f"# {path}\n" + "".join(f"- [{file.name}]({path.name}/{file.name})\n"
                                       for file in sorted(path.glob("[!._]*")))
    text = path.read_text("utf-8")
    fence = "`" * 10
    return text if path.suffix == ".md" else f"# {path}\n{fence}{path.suffix[1:]}\n{text.rstrip()}\n{fence}\n"


class Pages:
    """Fills MkDocs' input directory, and is then its plugin."""

    def __init__(self, directory: Path) -> None:
        self.directory = directory
        self.paths = [HOME]
        self.html: dict[Path, str] = {}  # by staged name

    def add(self, path: Path, origin: Path = HOME) -> Path:
        """Includes a file that `origin` links to, and returns its staged name."""
        if not path.exists() or path.is_absolute() or ".." in path.parts:
            raise SiteError(f"{origin}: links to {path}, which is not in the source tree")
        if (path / HOME).exists():
            path /= HOME
        if path not in self.paths:
            self.paths.append(path)
        return staged_name(path)

    def write(self) -> None:
        for path in self.paths:  # grows as links are found
            staged = self.directory / staged_name(path)
            staged.parent.mkdir(parents=True, exist_ok=True)
            if path.suffix in IMAGES:
                shutil.copyfile(path, staged)
            else:
                outline, self.html[staged_name(path)] = self.render(path)
                staged.write_text(outline, "utf-8")

    def render(self, path: Path) -> tuple[str, str]:
        """Returns the headings as Markdown, and the page as HTML."""
        tokens = MARKDOWN.parse(as_markdown(path))
        outline, titles = "", []
        seen: Counter[str] = Counter()
        for index, token in enumerate(tokens):
            if token.type == "heading_open":
                titles.append(tokens[index + 1].content)
                anchor = anchor_of(titles[-1])
                token.attrSet("id", f"{anchor}-{seen[anchor]}" if seen[anchor] else anchor)
                seen[anchor] += 1
                outline += f"{token.markup} {titles[-1]} {{#{token.attrs['id']}}}\n"
            for child in token.children or []:
                for name in {"href", "src"} & set(child.attrs):
                    child.attrSet(name, self.relink(child.attrs[name], path))
        title = json.dumps(titles[0].replace("`", "") if titles else str(path))
        html = MARKDOWN.renderer.render(tokens, MARKDOWN.options, {})
        return f"---\ntitle: {title}\n---\n{outline}", html.replace("<pre>", '<pre class="highlight">')

    def relink(self, link: str, origin: Path) -> str:
        url = urlsplit(link)
        if url.scheme or url.netloc or not url.path:
            return link
        path = Path(os.path.normpath(origin.parent / unquote(url.path)))
        name = path.relative_to(SITE) if path.is_relative_to(SITE) else self.add(path, origin)
        target = name.with_suffix(".html") if name.suffix == ".md" else name
        return url._replace(path=quote(os.path.relpath(target, staged_name(origin).parent))).geturl()

    def on_page_content(self, _outline: str, page: Any, **_: object) -> str:
        return self.html[Path(page.file.src_path)]
