"""Draws a run of the primer: a column for each server, with time going down. book.css has the colours."""
from __future__ import annotations

from html import escape

from mailraft.book.primer_runs import Arrow, State, Step

WIDTH = 360  # a phone shows it at about this size
LINE, ARROW_HEIGHT, CELL_HEIGHT, CELL_WIDTH, GAP = 14, 40, 28, 52, 4


def label(x: float, y: float, text: str, kind: str = "") -> str:
    return f'<text x="{x:g}" y="{y:g}" class="{kind}">{escape(text)}</text>'


def box(x: float, y: float, width: float, height: float, kind: str) -> str:
    return f'<rect x="{x:g}" y="{y:g}" width="{width:g}" height="{height:g}" rx="4" class="{kind}"/>'


def words_of(arrow: Arrow) -> tuple[str, str]:
    """What goes above the arrow, and below it."""
    body, term = arrow.body, f"term {arrow.body['term']}"
    if body["type"] == "vote":
        return "RequestVote", term
    if body["type"] == "vote-reply":
        return "vote granted" if body.get("vote_granted") else "vote refused", term
    if body["type"] == "append-reply":
        return (f"stored up to {body.get('match_index', 0)}" if body.get("success") else "no match"), term
    heartbeat = f"heartbeat, commit {body['leader_commit']}" if "leader_commit" in body else "heartbeat"
    previous = f"after entry {body.get('prev_log_index')} of term {body.get('prev_log_term')}"
    return ("AppendEntries: " + ", ".join(arrow.values) if arrow.values else heartbeat,
            previous if "prev_log_index" in body else term)


class Drawing:
    def __init__(self, servers: int) -> None:
        self.servers, self.column = servers, WIDTH / servers
        self.height: float = GAP
        self.parts: list[str] = []

    def middle(self, server: int) -> float:
        return (server - 0.5) * self.column

    def arrow(self, arrow: Arrow) -> None:
        start, end, y = self.middle(arrow.sender), self.middle(arrow.target), self.height + LINE + 2
        barb = end + (7 if end < start else -7)
        above, below = words_of(arrow)
        self.parts += [f'<path class="arrow" d="M{start:g} {y:g}H{end:g}M{barb:g} {y - 4:g}L{end:g} {y:g}'
                       f'L{barb:g} {y + 4:g}"/>',
                       label((start + end) / 2, y - 5, above, "message"),
                       label((start + end) / 2, y + 13, below, "message dim")]
        self.height += ARROW_HEIGHT

    def log(self, state: State, left: float, top: float, width: float) -> None:
        for index, (term, value) in enumerate(state.log, 1):
            x = left + (index - 1) * width
            kind = f"entry {value}" + " committed" * (index <= state.commit)
            self.parts += [f'<g class="{kind}">', box(x + 1, top, width - 2, CELL_HEIGHT, ""),
                           label(x + width / 2, top + 12, value),
                           label(x + width / 2, top + 24, f"term {term}", "small"), "</g>"]

    def cards(self, states: list[State]) -> None:
        """Draws these servers' states next to each other."""
        height = 2 * LINE + 2 * GAP + (CELL_HEIGHT + GAP) * any(state.log for state in states)
        for state in states:
            x = self.middle(state.server)
            self.parts += [box(x - self.column / 2 + 2, self.height, self.column - 4, height, "card " + state.role),
                           label(x, self.height + LINE + 1, f"S{state.server} {state.role}", "name"),
                           label(x, self.height + 2 * LINE + 1, f"term {state.term}", "dim")]
            self.log(state, x - CELL_WIDTH * len(state.log) / 2, self.height + 2 * LINE + 2 * GAP, CELL_WIDTH)
        self.height += height + GAP

    def rows(self, states: list[State]) -> None:
        """For more servers than fit next to each other."""
        for state in states:
            self.parts += [box(2, self.height, 170, CELL_HEIGHT, "card " + state.role),
                           label(87, self.height + 18, f"S{state.server} {state.role}, term {state.term}", "name")]
            self.log(state, 180, self.height, CELL_WIDTH)
            self.height += CELL_HEIGHT + GAP
        self.height += LINE


def picture(step: Step) -> str:
    drawing, lines = Drawing(len(step.states)), ""
    if len(step.states) > 3:
        drawing.rows(step.states)
    else:
        changed: list[State] = [] if step.events else step.states
        for event in step.events:
            if isinstance(event, State):
                changed = [*changed, event]
                continue
            if changed:
                drawing.cards(changed)
            changed = []
            drawing.arrow(event)
        if changed:
            drawing.cards(changed)
        lines = "".join(f'<path class="life" d="M{drawing.middle(state.server):g} 0V{drawing.height:g}"/>'
                        for state in step.states)
    summary = "; ".join(f"S{state.server} is {state.role} in term {state.term}" for state in step.states)
    return (f'<svg viewBox="0 0 {WIDTH} {drawing.height:g}" role="img" aria-label="{summary}">'
            f'{lines}{"".join(drawing.parts)}</svg>')


def markup(steps: list[Step]) -> str:
    return "".join(f'<div class="step"><p>{escape(step.text)}</p>{picture(step)}</div>' for step in steps)
