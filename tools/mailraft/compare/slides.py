"""The files in which each design implements Figure 2, printed whole, and the limits that keep them readable."""
import html
import re
from typing import Any, Iterator

from mailraft.compare import follow, page, rules

LINES_MAX = 100
INPUTS_MAX = 10
# The boxes of Figure 2 whose tags a loop must carry. A handler for all states carries them all.
BOXES = {"RAFT_FOLLOWER": ("All Servers", "Followers", "AppendEntries", "RequestVote"),
         "RAFT_CANDIDATE": ("All Servers", "Candidates"), "RAFT_LEADER": ("All Servers", "Leaders"),
         None: tuple(rules.FIGURE_2)}


def files(source: Any, design: str) -> list[str]:
    """The files with the design's switches on the input, in the order of Figure 2."""
    found = sorted(follow.handlers(source, design), key=lambda handler: list(BOXES).index(handler.state))
    return [handler.function.file for handler in found]


def markup(source: Any, path: str) -> str:
    """The file as HTML, with its comments dimmed and their tags highlighted."""
    code = re.sub(r"(?s)/\*.*?\*/", r"<i>\g<0></i>", html.escape(source.files[path].text, quote=False))
    return '<pre class="code" tabindex="0">%s</pre>' % rules.TAG.sub(r"<b>\g<0></b>", code)


def listing(source: Any, path: str) -> list[Any]:
    """The file as blocks of the report."""
    return [page.paragraph(page.Ref(path, 1, path)),
            page.verbatim(source.files[path].text.rstrip(), markup(source, path))]


def text(source: Any) -> Iterator[str]:
    """All files, for a terminal."""
    for design in source.designs:
        yield "==== " + design
        for path in files(source, design):
            yield f"\n{path}\n{source.files[path].text}"


def problems(source: Any) -> Iterator[str]:
    """Each way in which one of these files no longer fits a page or lacks a rule."""
    for design in source.designs:
        for handler in follow.handlers(source, design):
            file = source.files[handler.function.file]
            if file.text.count("\n") > LINES_MAX or len(handler.labels) > INPUTS_MAX:
                yield (f"{file.path} has more than {LINES_MAX} lines or {INPUTS_MAX} inputs: "
                       "move what Figure 2 does not cover to the extensions")
            if design == "step":  # step.c and speak.c have the rules for all states
                continue
            tags = {(box, number) for box, number, _, _ in rules.tags_of(file)}
            for box in BOXES[handler.state]:
                yield from (f"{file.path} lacks the tag of {box} {number}"
                            for number in range(1, rules.FIGURE_2[box] + 1) if (box, number) not in tags)
