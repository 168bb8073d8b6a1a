#!/usr/bin/python3
"""Installs the manual, with links and examples that fit an installation instead of a checkout.

A link follows its target to where that is installed. If the target is not installed, or may be in a package that the
reader lacks, the link becomes plain text with the file's path. Examples get the installed programs and files.
Run it from the top of the source tree, after tools/package/install-data."""
import argparse
import os
import re
import shutil
from dataclasses import dataclass
from pathlib import Path

import sections

MANUAL = "share/doc/mailraft"
# Where paths of the source tree are installed, under PREFIX. These are always installed with the manual.
WITH_MANUAL = {
    "README.md": f"{MANUAL}/README.md", "docs": f"{MANUAL}/docs", "tools/examples": f"{MANUAL}/examples",
    "cluster.conf": "share/mailraft/cluster.conf", "test/scenarios": "share/mailraft/scenarios",
    "tools/package/prometheus": "share/mailraft/prometheus",
    **{f"tools/package/{name}": f"{MANUAL}/examples/{name}" for name in
       ("compose.yaml", "kubernetes.yaml", "kubernetes-backup.yaml", "kubernetes-roll", "mailraft@.service",
        "compose-metrics.yaml", "new-cluster.env", "compose-gateway.yaml", "kubernetes-gateway.yaml",
        "mailraft-gateway.service")},
}
# These belong to other Debian packages.
OPTIONAL = {"server/include": "include", "tools/lab": "share/mailraft/tools/lab",
            "tools/page/scenarios": "share/mailraft/tools/page/scenarios"}
# raftcompare reads this copy.
COPIES = [("docs/designs.md", "share/mailraft/docs/designs.md")]

CODE_OR_LINK = re.compile(rf"{sections.FENCED}|^    [^\n]*|`[^`\n]*`"
                          r"|\[(?P<text>(?:`[^`\n]*`|[^][`])*)\]\((?P<url>[^)\s:]+)\)", re.M | re.S)
# Starts a relative path: after a separator, or the compiler's -I.
PATH_START = r"(?:(?<![\w./$-])|(?<=-I))(?:\$PWD/)?"


def locate(path: str, places: dict[str, str]) -> str | None:
    return next((installed + path.removeprefix(source) for source, installed in places.items()
                 if Path(path).is_relative_to(source)), None)


@dataclass
class Page:
    source: Path
    installed: Path  # relative to the prefix
    root: Path  # the prefix, under DESTDIR
    prefix: Path

    def link(self, text: str, url: str) -> str:
        path, mark, anchor = url.partition("#")
        target = os.path.normpath(self.source.parent / path) if path else str(self.source)
        installed = locate(target, WITH_MANUAL)
        optional = locate(target, OPTIONAL)
        if optional and Path(optional).parent == self.installed.parent:
            installed = optional
        if installed and (self.root / installed).exists():
            return f"[{text}]({os.path.relpath(installed, self.installed.parent) if path else ''}{mark}{anchor})"
        shown = f"`{self.prefix / optional}`" if optional else f"`{target}` in the source"
        return shown if f"/{target}".endswith("/" + text.strip("`")) else f"{text} ({shown})"

    def example(self, code: str, outputs: set[str]) -> str:
        def relocate(match: re.Match[str]) -> str:
            path = match[1]
            if path in outputs:
                return path.removeprefix("build/")
            if re.fullmatch(r"(tools|build/release)/raft[a-z]+", path):
                return os.path.basename(path)
            installed = locate(path, WITH_MANUAL | OPTIONAL)
            return str(self.prefix / installed) if installed else match[0]

        return re.sub(PATH_START + r"((?:tools|test|server|build)/[\w./@-]*\w)", relocate, code)

    def section(self, text: str, outputs: set[str], keep_examples: bool) -> str:
        def adapt(match: re.Match[str]) -> str:
            if match["url"]:
                return self.link(match["text"], match["url"])
            is_path_in_prose = re.fullmatch(r"`[^\s`]*`", match[0]) and match[0].strip("`") not in outputs
            return match[0] if keep_examples or is_path_in_prose else self.example(match[0], outputs)

        return CODE_OR_LINK.sub(adapt, text)

    def write(self) -> None:
        page = self.source.read_text("utf-8")
        parts = sections.split(page)
        # In a checkout, examples write their files to build/. Elsewhere they use the current directory.
        outputs = {path for part in parts if not sections.needs_checkout(part)
                   for path in re.findall(r"\bbuild/(?!release)[\w./-]*\w", sections.shell_examples(part))}
        keep_examples = sections.is_for_contributors(page)
        (self.root / self.installed).write_text(
            "".join(self.section(part, outputs, keep_examples) for part in parts), "utf-8")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("prefix", type=Path, metavar="PREFIX")
    parser.add_argument("--destdir", default="", help="staging directory, which the pages do not mention")
    options = parser.parse_args()
    root = Path(f"{options.destdir}{options.prefix}")
    os.umask(0o022)
    for path in [Path("README.md"), *Path("docs").rglob("*")]:
        if path.suffix in (".md", ".png", ".svg"):
            (root / MANUAL / path).parent.mkdir(parents=True, exist_ok=True)
            shutil.copyfile(path, root / MANUAL / path)
    for source, place in [*WITH_MANUAL.items(), *OPTIONAL.items(), *COPIES]:
        for path in [Path(source), *Path(source).rglob("*.md")]:
            installed = Path(place, path.relative_to(source))
            if path.suffix == ".md" and (root / installed).exists():
                Page(path, installed, root, options.prefix.absolute()).write()


if __name__ == "__main__":
    main()
