"""Writes the copies of the designs, and the page's catalog.js, to a directory. Run from the top of the tree."""
import json
import sys
from pathlib import Path

from .lessons import lesson
from .listings import listing
from .variants import DESIGNS, c_source

LIVE = Path("tools/raftsim/live")


def main(out: Path) -> None:
    out.mkdir(parents=True, exist_ok=True)
    tours, mistakes = (sorted(LIVE.glob(folder + "/*.scn")) for folder in ("tours", "mistakes"))
    code: dict[str, dict[str, object]] = {design.name: {} for design in DESIGNS}
    for design in DESIGNS:
        original = design.sources()
        for mistake in ("", *(path.stem for path in mistakes if "." not in path.stem)):
            files = design.planted(mistake) if mistake else original
            source = "\n".join(c_source(design, mistake, files))
            (out / f"{design.name}.{mistake or 'unchanged'}.c").write_text(source, "utf-8")
            if files:  # a mistake lists only the files that it changes
                code[design.name][mistake] = [
                    None if mistake and text == original[path] else listing(path, original[path], text)
                    for path, text in files.items()]
    catalog = {"code": code, "tour": list(map(lesson, tours)), "mistake": list(map(lesson, mistakes))}
    (out / "catalog.js").write_text("const CATALOG = " + json.dumps(catalog).replace("<", "\\u003c") + ";\n")


main(Path(sys.argv[1]))
