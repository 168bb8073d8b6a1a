"""The lecture: lecture.md as HTML slides, with code taken from the sources. README.md describes the format."""
import os
import re
import textwrap
from html import escape
from pathlib import Path
from typing import Any

from mailraft.compare import conclusions, mistakes, page, prose, sketch
from mailraft.harness import TOP

PLAYGROUND = "build/playground/index.html"
# A slide is 48 x 27 rem, so at 1366 x 768 its text is 32 px and its code 23 px.
STYLE = """
:root { color-scheme: light dark; font: min(100vw / 48, 100vh / 27)/1.3 system-ui, sans-serif;
  scroll-snap-type: y mandatory; --dim: light-dark(#4d5561, #aab2be); --link: light-dark(#17529f, #8dbdff);
  --wrong: light-dark(#b3152b, #ff9aa6); --wrong-back: light-dark(#ffdfe1, #4d1d23) }
* { box-sizing: border-box; margin: 0 }
body { background: light-dark(#fff, #14171c); color: light-dark(#14171c, #eef0f3) }
section { width: 48rem; max-width: 100%; height: 100vh; margin: auto; padding: .9rem 1.2rem .6rem; display: flex;
  flex-direction: column; gap: .6rem; scroll-snap-align: start; break-after: page }
h1 { font-size: 1.65rem } a { color: var(--link) }
pre, code { font-family: ui-monospace, "DejaVu Sans Mono", monospace }
figcaption, footer { font-size: .78rem } p { font-size: 1.13rem; margin-top: .3rem }
pre { font-size: .82rem; white-space: pre-wrap }
figure { --edge: var(--link); border-left: .2rem solid var(--edge); padding: .2rem .5rem;
  background: light-dark(#f2f4f7, #20252d) }
.dispatch { --edge: light-dark(#964b00, #ffb866) } .step { --edge: light-dark(#1c6b42, #7fd6a5) }
figcaption { color: var(--edge); font-weight: 600 } pre i { color: var(--dim); font-style: normal }
ins { text-decoration: none; color: var(--wrong); background: var(--wrong-back) }
del { color: var(--dim); text-decoration: line-through 1px var(--wrong) }
table { border-collapse: collapse; width: 100% }
th, td { text-align: left; padding: .3rem .5rem; border-bottom: 1px solid var(--dim) }
footer { margin-top: auto; display: flex; justify-content: space-between; color: var(--dim) }
@page { size: 32cm 18cm; margin: 0 }
"""
SCRIPT = """
const MOVES = {ArrowRight: 1, ArrowDown: 1, PageDown: 1, " ": 1, ArrowLeft: -1, ArrowUp: -1, PageUp: -1};
addEventListener("keydown", event => {
  if (!MOVES[event.key] || event.altKey || event.ctrlKey || event.metaKey) return;
  event.preventDefault();
  const next = document.querySelectorAll("section")[Math.round(scrollY / innerHeight) + MOVES[event.key]];
  if (next) location.replace("#" + next.id);
});
"""


class Stale(Exception):
    """A slide quotes something that the sources no longer have."""


def excerpt(source: Any, path: str, ranges: list[str]) -> str:
    """Each range is "TEXT" or "FIRST .. LAST", and is searched for after the previous one."""
    if path.startswith("primer/"):
        path = "tools/" + path
        lines = Path(TOP, path).read_text("utf-8").split("\n") if Path(TOP, path).exists() else []
    else:
        path = "server/" + path
        lines = source.files[path].lines if path in source.files else []

    def find(text: str, start: int) -> int:
        for number in range(start, len(lines)):
            if text in lines[number]:
                return number
        raise Stale(f"lecture.md: {path} has no line with '{text}' after line {start}")

    shown: list[str] = []
    end = 0
    for texts in ranges:
        first_text, _, last_text = texts.partition(" .. ")
        first = find(first_text, end)
        if shown and first > end:
            shown.append(re.sub(r"\S.*", "…", lines[first]))
        end = find(last_text, first) + 1
        shown += lines[first:end]
    return re.sub(r"/\*.*?\*/", r"<i>\g<0></i>", escape(narrowed(shown)))


def narrowed(lines: list[str]) -> str:
    """Removes the common indentation and halves the rest."""
    return re.sub(r"(?m)^( +)\1", r"\1", textwrap.dedent("\n".join(lines)))


def diff(mistake: str, design: str) -> str:
    try:
        lines = mistakes.changed_lines(mistake, design)
    except OSError as error:
        raise Stale(f"lecture.md: {error}") from None
    forms = {"-": "<del>- {}</del>", "+": "<ins>+ {}</ins>", " ": "  {}"}
    texts = narrowed([line[1:] for line in lines]).split("\n")
    return "\n".join(forms[line[0]].format(escape(text)) for line, text in zip(lines, texts))


def figure(caption: str, code: str) -> str:
    design = caption.removeprefix("primer/").removesuffix(".c").partition("/")[0]
    return f'<figure class="{design}"><figcaption>{caption}</figcaption><pre>{code}</pre></figure>'


def element(source: Any, text: str) -> str:
    word, _, rest = text.partition(" ")
    if word == "@code":
        path, *ranges = rest.split(" | ")
        return figure(path, excerpt(source, path, ranges))
    if word == "@mutant":
        mistake, design = rest.split()
        return figure(design, diff(mistake, design))
    if word == "@picture":
        try:
            return sketch.picture(re.split(r"\s+\| ", rest))
        except ValueError as error:
            raise Stale(f"lecture.md: {error}") from None
    if word == "@summary":
        block = conclusions.table(source, ["per-state", "dispatch-mailbox"])
    elif word == "|":
        rows = [[cell.strip() for cell in row.split("|")[1:-1]] for row in text.split("\n")]
        block = page.table(rows[0], rows[1:])
    else:
        block = page.paragraph(prose.text_of(source, text, []))
    return str(page.Html(source).block(block))


def document(source: Any, directory: str, timelines: str = "build/pages") -> str:
    """The slides, for a file in `directory`. Raises Stale."""
    links = {"@run": (os.path.relpath(PLAYGROUND, directory) + "#", "Run it in the playground"),
             "@timeline": (os.path.relpath(timelines, directory) + "/", "Follow it on the timeline")}
    slides = Path(__file__).with_suffix(".md").read_text(encoding="utf-8").strip().split("\n\n")
    sections = []
    for number, slide in enumerate(slides, 1):
        title, *body, run = re.findall(r"\|.*(?:\n\|.*)*|.+(?:\n  \|.*)*", slide)
        kind, target = run.split()
        prefix, label = links[kind]
        sections.append(f'<section id="{number}"><h1>{escape(title.removeprefix("# "))}</h1>'
                        + "".join(element(source, text) for text in body)
                        + f'<footer><a href="{escape(prefix + target)}">{label}</a>'
                        f"<!-- site --><span>{number} / {len(slides)}</span></footer></section>\n")
    return ('<!doctype html><html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">'
            f"<title>mailraft: loops or dispatch?</title><style>{STYLE}{sketch.STYLE}</style>"
            f"{''.join(sections)}<script>{SCRIPT}</script></html>\n")


def write(source: Any, path: str, timelines: str = "build/pages") -> None:
    try:
        Path(path).write_text(document(source, os.path.dirname(path), timelines), encoding="utf-8")
    except (Stale, OSError) as error:
        raise SystemExit(f"raftcompare: {error}") from None
    print("wrote " + path)
    if not os.path.exists(PLAYGROUND):
        print(f"the slides link to {PLAYGROUND}, which is missing: run tools/setup playground in a checkout")


def problems(source: Any) -> list[str]:
    try:
        document(source, ".")
    except Stale as error:
        return [str(error)]
    return []
