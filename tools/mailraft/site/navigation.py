"""Derives the site's navigation from the table under "Documentation" in README.md."""
import re
from pathlib import Path

from mailraft.site.pages import HOME, SiteError


def sections() -> dict[str, list[Path]]:
    """Returns each row's pages, each page once. Pages of docs/ that the table omits come last."""
    index = HOME.read_text("utf-8").partition("\n## Documentation\n")[2].partition("\n## ")[0]
    section_of: dict[Path, str] = {}
    for title, cells in re.findall(r"^\|([^|\n]+)\|(.*)", index, re.M):
        for target in re.findall(r"\]\(([^):#]+)[#)]", cells):
            section_of.setdefault(Path(target), title.strip(" *"))
    if not section_of:
        raise SiteError(f'{HOME}: expected rows of the form "| section | links |" under "## Documentation"')
    for page in sorted(Path("docs").glob("*.md")):
        section_of.setdefault(page, "More")
    return {title: [page for page in section_of if section_of[page] == title] for title in section_of.values()}
