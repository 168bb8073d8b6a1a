"""Builds the static site. `make site` builds its parts, and runs this from the top of the source tree."""
import argparse
import os
import shutil
import sys
import tempfile
from pathlib import Path

try:
    from mkdocs.commands.build import build
    from mkdocs.config import load_config
    from mkdocs.exceptions import MkDocsException

    from mailraft.book import links
    from mailraft.site import navigation, search
    from mailraft.site.pages import Pages, SiteError
except ModuleNotFoundError as missing:
    sys.exit(f"site: the Python module {missing.name} is missing: run tools/setup site")

HERE = Path(__file__).parent
OUT = Path(links.SITE)
# Folders of build/ that the site contains, and their entries in the navigation.
PARTS = {"playground": {"Playground": "index.html"}, "book": {"Book": "index.html"},
         "pages": {"Slides": "slides.html", "Timelines": "index.html"}, "comparison": {"Comparison": "report.html"}}
LABS = "raftlab.zip"
TEACHING = "docs/teaching.html"
# The Debian packages whose scripts and styles the site contains.
THEME_PACKAGES = ("mkdocs", "mkdocs-material", "libjs-lunr")


def link_back(page: Path, staged: Path) -> None:
    """The parts also work without the site, so they only mark the place for this link."""
    link = f'<a href="{os.path.relpath(staged / TEACHING, page.parent)}">Learning Raft</a>'
    page.write_text(page.read_text("utf-8").replace("<!-- site -->", link), "utf-8")


def copy_parts(staged: Path, labs: Path) -> dict[str, str]:
    """Returns the address of each part by its title."""
    for folder in PARTS:
        shutil.copytree(Path("build", folder), staged / folder, ignore=shutil.ignore_patterns("*.md"))
        for page in (staged / folder).rglob("*.html"):
            link_back(page, staged)
    shutil.copy(labs, staged / LABS)
    (staged / "notices.txt").write_text(
        "\n".join(Path("/usr/share/doc", name, "copyright").read_text("utf-8") for name in THEME_PACKAGES), "utf-8")
    addresses = {title: f"{folder}/{page}" for folder, pages in PARTS.items() for title, page in pages.items()}
    return {**addresses, "Lab archive (zip)": LABS}


def write(staged: Path, site: Path, labs: Path) -> None:
    pages = Pages(staged)
    manual = [{title: [str(pages.add(path)) for path in paths]} for title, paths in navigation.sections().items()]
    pages.write()
    shutil.copy(HERE / "site.css", staged)
    parts = [{title: address} for title, address in copy_parts(staged, labs).items()]
    config = load_config(str(HERE / "mkdocs.yml"), docs_dir=str(staged), site_dir=str(site),
                         nav=[{"Overview": "index.md"}, *parts, *manual])
    config.plugins["pages"] = pages
    config.theme.static_templates.clear()  # the error page and the sitemap need the site's public address
    build(config)
    search.update_index(site)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("labs", type=Path, metavar="LAB_ARCHIVE")
    labs = parser.parse_args().labs
    try:
        with tempfile.TemporaryDirectory(dir=OUT.parent.resolve()) as scratch:
            site = Path(scratch, "site")
            write(Path(scratch, "staged"), site, labs)
            count, broken = links.check(site)
            if broken:
                raise SiteError("\nsite: ".join(broken))
            shutil.rmtree(OUT, ignore_errors=True)
            site.rename(OUT)
    except (SiteError, MkDocsException, OSError) as error:
        sys.exit(f"site: {error}")
    print(f"wrote {OUT}/index.html: {count} links checked")


if __name__ == "__main__":
    main()
