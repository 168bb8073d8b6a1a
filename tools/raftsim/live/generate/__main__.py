"""Writes copies of the code, or the page's catalog.json: generate designs|rules|primer|catalog DIRECTORY

Run it from the top of the tree."""
import json
import sys
from pathlib import Path

from . import primer, switches
from .lessons import experiment, lesson
from .listings import listing
from .variants import DESIGNS, RULES, SHOWN_RULES, Part, c_source

LIVE = Path("tools/raftsim/live")
TOURS, MISTAKES, PRIMER_TOURS, STRIKES = (sorted(LIVE.glob(folder + "/*.scn"))
                                          for folder in ("tours", "mistakes", "primer", "strikes"))
VERSIONS = ("", *(path.stem for path in MISTAKES if "." not in path.stem))


def listings(part: Part) -> dict[str, object]:
    """The part's files by mistake. A mistake lists only the files that it changes."""
    original, shown = part.sources(), SHOWN_RULES if part is RULES else None
    return {mistake: [None if mistake and text == original[path] else listing(path, original[path], text, shown)
                      for path, text in files.items()]
            for mistake in VERSIONS if (files := part.planted(mistake))}


def main(what: str, out: Path) -> None:
    out.mkdir(parents=True, exist_ok=True)
    if what == "primer":
        (out / "primer_renamed.h").write_text(switches.header(), "utf-8")
        (out / "primer_switched.c").write_text(switches.c_source(), "utf-8")
        return
    if what == "catalog":
        catalog = {"code": {part.name: listings(part) for part in (*DESIGNS, RULES)}, "primer": primer.places(),
                   "tour": list(map(lesson, TOURS)), "mistake": list(map(lesson, MISTAKES)),
                   "primerCode": switches.listings(), "primerTour": list(map(lesson, PRIMER_TOURS)),
                   "strike": list(filter(None, map(experiment, STRIKES)))}
        (out / "catalog.json").write_text(json.dumps(catalog).replace("<", "\\u003c"))
        return
    for part in {"designs": DESIGNS, "rules": (RULES,)}[what]:
        for mistake in VERSIONS:
            (out / f"{part.name}.{mistake or 'unchanged'}.c").write_text(c_source(part, mistake), "utf-8")


main(sys.argv[1], Path(sys.argv[2]))
