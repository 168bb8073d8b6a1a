"""Pictures as SVG: the control flow of a design, and bar charts. Each carries its own style, dark and light, so
it works as a file and inside a page."""
import itertools
import textwrap
from html import escape

STYLE = """
.drawn { color-scheme: light dark; font: 11px system-ui, sans-serif; fill: light-dark(#1c2026, #e4e7ec);
  --edge: light-dark(#5e6672, #98a1ae); --held: light-dark(#f6d581, #745714); --wakes: light-dark(#8a36c9, #cf9cff) }
.drawn .ground { fill: light-dark(#f3f5f8, #1b1f26) } .drawn .held { fill: var(--held) }
.drawn .name { font-weight: 600 } .drawn .call { font: 8.5px ui-monospace, monospace; fill: var(--edge) }
.drawn .box { fill: light-dark(#fff, #14171c); stroke: var(--edge); stroke-width: .8 }
.drawn .blocks { fill: light-dark(#fde4e4, #47242a) } .drawn .pure { fill: light-dark(#d9f3e1, #1b3f29) }
.drawn path { fill: none; stroke: var(--edge) } .drawn .wakes { stroke: var(--wakes); stroke-width: 1.8 }
"""
LEGEND = ("Each column is a thread, read from the top down. A thread can block in the red, rounded boxes. It holds "
          "the lock where the background is yellow. A purple arrow is a hand-off: one thread wakes another. "
          "Before the sync, a leader sends its entries, and answers clients only for what a majority has stored. "
          "The disk is fast here: on a slow one, a log writer thread syncs the log and reports by mail.")
LABELS = {"input": "wait for input", "lock": "wait for the lock", "put": "queue the mail", "wake": "wake the server",
          "wait": "sleep until needed", "take": "take all mail", "handle": "handle the mail",
          "send-early": "send entries", "apply": "apply committed", "apply-late": "apply committed",
          "save": "wait for the disk",
          "send": "send replies, votes", "timeout": "check timeouts", "actions": "do the actions",
          "persisted": "report the sync"}
BLOCKING = ("input", "lock", "wait", "save")
COLUMN, BOX, ROW, HEIGHT, TOP = 148, 118, 31, 24, 22
COLOURS = ("#3b82c4", "#e08a1e", "#3a9d6a", "#b065c9")


def svg(width, height, title, parts):
    return ('<svg xmlns="http://www.w3.org/2000/svg" class="drawn" viewBox="0 0 %d %d" width="%d" role="group" '
            'aria-label="%s"><style>%s</style>%s</svg>' % (width, height, width, escape(title),
                                                          " ".join(STYLE.split()), "".join(parts)))


def rect(kind, x, y, width, height, radius=4):
    return '<rect class="%s" x="%g" y="%g" width="%g" height="%g" rx="%g"/>' % (kind, x, y, width, height, radius)


def text(kind, x, y, words, anchor="middle"):
    return '<text class="%s" x="%g" y="%g" text-anchor="%s">%s</text>' % (kind, x, y, anchor, escape(words))


# ---- control flow ----

def middle(column, row):
    return (column + .5) * COLUMN, TOP + row * ROW + HEIGHT / 2


def detour(kind, start, via, end):
    """An arrow that leaves sideways, runs up or down at x = via, and arrives sideways."""
    back = 4 if via > end[0] else -4
    return '<path class="%s" d="M%g %gH%gV%gH%gm%g -3l%g 3l%g 3"/>' % (
        kind, *start, via, end[1], end[0], back, -back, back)


def box(thread, steps, step, x, y):
    kind, what = step["kind"], step["what"]
    label, look = LABELS[kind], "box blocks" if kind in BLOCKING else "box"
    if "states" in step:
        what = "<state>_" + what.split("_", 1)[1]
    if kind == "handle" and "actions" in steps:
        label, look = "event → actions", "box pure"
    if kind == "send" and "actions" in steps:  # replies are actions that follow the report of the sync
        label = "forward commands"
    if kind == "send" and "save" not in steps:
        label = "send, if all is saved"
    if kind == "wake" and "handle" in steps:
        label = "if a timer moved" if "save" in steps else "if a sync is needed"
    return '<g data-step="%s %s" data-x="%g" data-y="%g"><title>%s:%d</title>%s%s%s</g>' % (
        thread, kind, x - BOX / 2, y, step["path"], step["line"],
        rect(look, x - BOX / 2, y - HEIGHT / 2, BOX, HEIGHT, HEIGHT / 2 if kind in BLOCKING else 2),
        text("", x, y - 1, label), text("call", x, y + 9, what))


def thread_parts(column, thread, steps, server_column):
    x, top = middle(column, 0)
    ys = {kind: middle(column, row)[1] for row, kind in enumerate(steps)}
    yield text("name", x, 14, thread + " thread")
    for lock, group in itertools.groupby(steps.values(), lambda step: step["lock"]):
        held = [ys[step["kind"]] for step in group]
        if lock:
            yield "<g><title>holds %s</title>%s</g>" % (
                escape(lock), rect("held", x - BOX / 2 - 5, held[0] - ROW / 2, BOX + 10, ROW * len(held)))
    for y in list(ys.values())[:-1]:
        yield '<path d="M%g %gv%gm-3 -4l3 4l3 -4"/>' % (x, y + HEIGHT / 2, ROW - HEIGHT)
    outward = 1 if column > server_column else -1
    outer, inner = x + outward * BOX / 2, x - outward * BOX / 2
    yield detour("", (outer, max(ys.values())), outer + outward * 9, (outer, top + 4))
    if "wake" in steps:
        target = middle(server_column, 0)[0] + outward * BOX / 2
        yield detour("wakes", (inner, ys["wake"]), inner - outward * 12, (target, top - 4))
    if "persisted" in steps:  # these two are events for the pure function
        for kind in ("timeout", "persisted"):
            yield detour("", (inner, ys[kind]), inner + 9, (inner, ys["handle"]))
    for kind, step in steps.items():
        yield box(thread, steps, step, x, ys[kind])


def control_flows(flows):
    """{design: picture} of {design: flow.threads()}, all of one size."""
    height = TOP + ROW * max(len(steps) for threads in flows.values() for steps in threads.values())
    pictures = {}
    for design, threads in flows.items():
        parts = [rect("ground", column * COLUMN + 1, 0, COLUMN - 2, height) for column in range(len(threads))]
        for column, (thread, steps) in enumerate(threads.items()):
            parts += thread_parts(column, thread, steps, list(threads).index("server"))
        pictures[design] = svg(COLUMN * len(threads), height, "The control flow of the %s design" % design, parts)
    return pictures


# ---- charts ----

def bar_chart(title, bars):
    """`bars`: [(name, value or None, (lowest, highest) or None)]. The scale starts at zero."""
    width, left, length, top = 310, 98, 155, 38
    height = top + 20 * len(bars) + 4
    scale = length / (max(spread[1] if spread else value or 0 for _, value, spread in bars) or 1)
    parts = [rect("ground", 0, 0, width, height)]
    parts += [text("name", 8, 16 + 13 * i, line, "start") for i, line in enumerate(textwrap.wrap(title, 40))]
    for i, (name, value, spread) in enumerate(bars):
        y = top + 20 * i
        parts.append(text("", left - 6, y + 11, name, "end"))
        if value is None:
            parts.append(text("call", left, y + 11, "not measured", "start"))
            continue
        low, high = spread or (value, value)
        parts += ['<rect x="%d" y="%d" width="%.1f" height="14" fill="%s"/>' % (
                      left, y, value * scale, COLOURS[i % len(COLOURS)]),
                  text("", left + high * scale + 5, y + 11, format(value, ",.10g"), "start")]
        if low < high:
            parts.append('<path d="M%.1f %dv8m0 -4H%.1fm0 -4v8"/>' % (left + low * scale, y + 3, left + high * scale))
    return svg(width, height, title, parts)
