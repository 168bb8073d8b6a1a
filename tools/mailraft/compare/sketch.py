"""Draws a run for a slide: a lane for each server, and arrows between the lanes. README.md describes the format."""
import re
from html import escape

LEFT, STEP, LANE, BAR = 100, 60, 104, 40  # pixels of a slide that is 1366 wide. Time runs from 0 to 20.
SPAN = re.compile(r"(\w+) (\d+)-(\d+) (follower|candidate|leader|down|wrong) (.+)")
ARROW = re.compile(r"(\w+)>(\w+) (\d+) (.+)")
STYLE = """
svg { flex: none; width: 100%; font-size: 23px; fill: currentColor } text { dominant-baseline: central }
svg path { stroke: currentColor; stroke-width: 2.5 } svg .middle { text-anchor: middle }
.follower rect { fill: light-dark(#d5deea, #3f4f66) } .candidate rect { fill: light-dark(#f6d584, #6f5410) }
.leader rect { fill: light-dark(#a9dcba, #27663e) } .down rect { fill: light-dark(#ececec, #2b2f36) }
.wrong rect { fill: var(--wrong-back); stroke: var(--wrong); stroke-width: 2 } .wrong text { fill: var(--wrong) }
"""


def span(top: int, start: int, end: int, kind: str, text: str) -> str:
    left, width = LEFT + start * STEP, (end - start) * STEP - 4
    return (f'<g class="{kind}"><rect x="{left}" y="{top}" width="{width}" height="{BAR}" rx="6"/>'
            f'<text class="middle" x="{left + width / 2}" y="{top + BAR / 2}">{escape(text)}</text></g>')


def arrow(sender_top: int, receiver_top: int, time: int, text: str) -> str:
    left, is_down = LEFT + time * STEP, sender_top < receiver_top
    start, end = (sender_top + BAR, receiver_top - 3) if is_down else (sender_top, receiver_top + BAR + 3)
    turn = 45 if is_down else -45
    return (f'<path d="M{left} {start}L{left + STEP} {end}"/>'
            f'<path d="M0 0l-13 -5v10z" transform="translate({left + STEP} {end}) rotate({turn})"/>'
            f'<text x="{left + STEP + 4}" y="{(start + end) / 2}">{escape(text)}</text>')


def picture(items: list[str]) -> str:
    """Lanes appear in the order of their first spans. Raises ValueError."""
    names = dict.fromkeys(found[1] for found in map(SPAN.fullmatch, items) if found)
    tops = {name: 2 + position * LANE for position, name in enumerate(names)}
    shapes = [f'<text y="{top + BAR / 2}">{name}</text>' for name, top in tops.items()]
    for item in items:
        if found := SPAN.fullmatch(item):
            shapes.append(span(tops[found[1]], int(found[2]), int(found[3]), found[4], found[5]))
        elif (found := ARROW.fullmatch(item)) and {found[1], found[2]} <= set(tops):
            shapes.append(arrow(tops[found[1]], tops[found[2]], int(found[3]), found[4]))
        else:
            raise ValueError(f"'{item}': expected 'LANE FROM-TO STATE TEXT', or 'LANE>LANE TIME TEXT' of known lanes")
    return f'<svg viewBox="0 0 {LEFT + 20 * STEP} {(len(tops) - 1) * LANE + BAR + 4}">{"".join(shapes)}</svg>'
