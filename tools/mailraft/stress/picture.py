"""The picture of a run: who led, what was done to whom, and how much work went on, second by second."""
import html

PAGE = """<!DOCTYPE html>
<html lang="en"><head><meta charset="utf-8"><title>%s</title><style>
:root { color-scheme: light dark; --ink: #1c2128; --dim: #5d6673; --paper: #fdfdfb; --line: #d9d9d2;
  --fault: #c9483a; --work: #2f7d5b; --lost: #c9483a; }
@media (prefers-color-scheme: dark) { :root { --ink: #dfe3e8; --dim: #98a2af; --paper: #15181c;
  --line: #353b44; --work: #58b98c; } }
body { margin: 0 auto; max-width: 1180px; padding: 12px 20px; background: var(--paper);
  color: var(--ink); font: 15px/1.5 system-ui, "DejaVu Sans", sans-serif; }
h1 { font-size: 26px; } svg { width: 100%%; height: auto; } pre { overflow-x: auto; font-size: 13px; }
table { border-collapse: collapse; margin: 18px 0; font-size: 14px; }
th, td { text-align: left; vertical-align: top; padding: 5px 14px 5px 0;
  border-bottom: 1px solid var(--line); }
.BROKEN td { color: var(--fault); font-weight: 600; } .unclear td { font-style: italic; }
text { fill: var(--ink); font: 11px system-ui, "DejaVu Sans", sans-serif; } .dim { fill: var(--dim); }
.skipped td { color: var(--dim); } .short { white-space: nowrap; } pre:last-child { white-space: pre-wrap; }
rect.fault { fill: var(--dim); opacity: .16; } .work { fill: var(--work); } .lost { fill: var(--lost); }
.hit { fill: var(--fault); fill-opacity: .22; stroke: var(--fault); } a { color: inherit; }
.mark { fill: var(--ink); stroke: var(--paper); } .marked { stroke: var(--ink); stroke-width: 2; }
text.label { font-weight: 700; paint-order: stroke; stroke: var(--paper); stroke-width: 3; }
.grid { stroke: var(--line); } h2 { font-size: 19px; margin-top: 28px; }
.cycle rect { fill: none; stroke: var(--dim); } .cycle text { font-size: 13px; } .cycle .name { font-weight: 700; }
.cycle .step { font: 12px ui-monospace, "DejaVu Sans Mono", monospace; } .verb { text-anchor: middle; }
.arrow path { fill: none; stroke: var(--fault); stroke-width: 2; } .arrow .head { fill: var(--fault); stroke: none; }
</style></head><body>
%s
</body></html>
"""

WIDTH, LEFT, LANE, WORK, LABEL = 1140, 70, 24, 120, 21
TERMS = ("#4f6bd0", "#c98a2b", "#8f55b5", "#2a9aa8", "#7d8a2e")
LEGEND = (("", "leader (a colour for each term)"), ("fault", "fault, numbered as in the table"),
          ("hit", "server hit by the fault"), ("work", "operations done per second"),
          ("lost", "refused, or outcome unknown"))


def reigns(run):
    """(server's number, term, from, to): who took himself for the leader, and when. One that is cut off
    or stopped does so for a while after another one has begun."""
    for server in run.cluster.everybody:
        events = [(at - run.wall_ns, term, begins)
                  for at, by, term, begins in run.cluster.leaderships() if by is server]
        ends = [at for at, _, begins in events if not begins] + server.ended_ns + [run.healed_ns]
        for at, term, begins in events:
            if begins and at < run.healed_ns:
                yield server.number, term, at, min(end for end in ends if end >= at)


class Canvas:
    def __init__(self, run):
        self.began_ns = run.began_ns
        self.seconds = max((run.healed_ns - run.began_ns) / 1e9, 1)
        self.parts = []

    def x(self, at_ns):
        share = (at_ns - self.began_ns) / 1e9 / self.seconds
        return LEFT + max(0, min(1, share)) * (WIDTH - LEFT - 20)

    def box(self, kind, since_ns, until_ns, y, height, title="", fill=""):
        x = self.x(since_ns)
        self.parts.append('<rect class="%s" x="%.1f" y="%.1f" width="%.1f" height="%.1f"%s><title>%s</title>'
                          '</rect>' % (kind, x, y, max(self.x(until_ns) - x, 0.8), height,
                                       ' fill="%s"' % fill if fill else "", html.escape(title)))

    def text(self, x, y, text, kind=""):
        self.parts.append('<text class="%s" x="%.1f" y="%.1f">%s</text>' % (kind, x, y, html.escape(text)))


def draw_work(canvas, operations, top):
    """Columns of a second: what was done, and on top what had an unknown end or was refused."""
    columns = [[0, 0] for _ in range(int(canvas.seconds) + 1)]
    for operation in operations:
        second = int((operation["t1"] - canvas.began_ns) / 1e9)
        if 0 <= second < len(columns):
            columns[second][operation["st"] != "ok"] += 1
    most = max(map(sum, columns)) or 1
    for second, (done, failed) in enumerate(columns):
        since = canvas.began_ns + second * 10**9
        words = "%d s: %d done, %d unknown or refused" % (second, done, failed)
        height = WORK * done / most
        canvas.box("work", since, since + 9 * 10**8, top + WORK - height, height, words)
        if failed:
            more = max(2, WORK * failed / most)
            canvas.box("lost", since, since + 9 * 10**8, top + WORK - height - more, more, words)
    canvas.text(0, top + 10, "%d/s" % most, "dim")
    canvas.text(0, top + WORK, "operations", "dim")


def draw_legend(canvas, y, knows_leader):
    for place, (kind, words) in enumerate(LEGEND if knows_leader else (("", "server accepts writes"), *LEGEND[1:])):
        x = LEFT + 212 * place
        canvas.parts.append('<rect class="%s" x="%d" y="%d" width="16" height="11"%s/>' % (
            kind, x, y - 10, "" if kind else ' fill="%s"' % TERMS[0]))
        canvas.text(x + 22, y, words, "legend")


def draw_marks(canvas, marks, lanes, no_lane):
    """A diamond on its server's lane for each step of a counterexample. Close ones share a label. The final reads
    come after the end of the chart, and are drawn at its edge."""
    groups = []
    for y, x, mark in sorted((lanes.get(mark.server, no_lane) + LANE // 2, canvas.x(mark.step.t0), mark)
                             for mark in marks):
        canvas.parts.append('<line class="marked" x1="%.1f" x2="%.1f" y1="%d" y2="%d"/>'
                            '<path class="mark" d="M%.1f %dl6 6l-6 6l-6 -6z"><title>%s: %s</title></path>' % (
                                x, canvas.x(mark.step.t1), y, y, x, y - 6, mark.label, html.escape(mark.step.words)))
        if not groups or groups[-1][0] != y or x - groups[-1][2] > 12:
            groups.append([y, x, x, []])
        groups[-1][2] = x
        groups[-1][3].append(mark.label)
    free, waiting = {}, []  # where each lane's last label ends; labels that had no space
    for (y, first, last, labels), following in zip(groups, groups[1:] + [[None]]):
        waiting += labels
        size, is_last = LABEL * len(waiting), following[0] != y
        fits_right = last + 9 + size < (WIDTH if is_last else following[1] - 9)
        if fits_right or is_last or first - 9 - size > free.get(y, LEFT):
            canvas.text(last + 9 if fits_right else first - 9 - size, y + 4, " ".join(waiting), "label")
            waiting = []
        free[y] = last + 9 + (size if fits_right else 0)


def svg(run, operations, marks=()):
    """`run` has been healed. `marks`: of counterexample.py."""
    canvas = Canvas(run)
    servers = run.cluster.everybody
    top = 18
    lanes = {server.number: top + LANE * place for place, server in enumerate(servers)}
    bottom = top + LANE * len(servers) + 14 + WORK
    for number, fault in enumerate(run.faults, 1):
        canvas.box("fault", fault.began_ns, fault.ended_ns or run.healed_ns, top - 4, bottom - top + 4,
                   fault.words)
        canvas.text(canvas.x(fault.began_ns) + 2, 11, str(number))
        for hit in sorted(fault.hit):
            canvas.box("hit", fault.began_ns, fault.ended_ns or run.healed_ns, lanes[hit] + 1, LANE - 2,
                       "server %d: %s" % (hit, fault.words))
    for server in servers:
        canvas.text(0, lanes[server.number] + LANE - 8, "server %d" % server.number, "dim")
    for number, term, since, until in reigns(run):
        role = "led" if run.cluster.knows_leader else "accepted writes"
        words = "server %d %s%s, %.2f s" % (number, role, " in term %d" % term if term else "", (until - since) / 1e9)
        canvas.box("", since, until, lanes[number] + 7, LANE - 14, words,
                   TERMS[term % len(TERMS)])
    # The burst of final reads would dwarf the other columns.
    draw_work(canvas, [o for o in operations if o["t1"] <= run.healed_ns], top + LANE * len(servers) + 14)
    step = next(s for s in (1, 5, 10, 30, 60, 300, 600, 3600) if canvas.seconds / s <= 20 or s == 3600)
    for second in range(0, int(canvas.seconds) + 1, step):
        canvas.text(canvas.x(canvas.began_ns + second * 10**9), bottom + 14, "%d s" % second, "dim")
    draw_legend(canvas, bottom + 38, run.cluster.knows_leader)
    draw_marks(canvas, marks, lanes, top + LANE * len(servers))
    if marks:
        canvas.text(LEFT, bottom + 58, "\u25c6 an operation of a counterexample, labelled as in its table")
    return '<svg viewBox="0 0 %d %d" role="img" aria-label="leaders, faults and work over time">%s</svg>' % (
        WIDTH, bottom + (66 if marks else 46), "\n".join(canvas.parts))


def silences(found, designs):
    """For how long no write was done: a lane for each kind of fault, a dot for each fault, in the colour of
    the design. `found`: {kind: {design: seconds}}"""
    longest = max([second for kind in found.values() for some in kind.values() for second in some] + [1])
    parts = []

    def x(seconds):
        return 110 + (WIDTH - 140) * seconds / longest

    for place, design in enumerate(designs):
        parts.append('<circle cx="%d" cy="8" r="4" fill="%s"/><text x="%d" y="12">%s</text>' % (
            116 + 110 * place, TERMS[place % len(TERMS)], 124 + 110 * place, html.escape(design)))
    for lane, (kind, by_design) in enumerate(found.items()):
        y = 30 + LANE * lane
        parts.append('<text x="0" y="%d">%s</text><line class="grid" x1="110" x2="%d" y1="%d" y2="%d"/>' % (
            y + 4, html.escape(kind), WIDTH, y, y))
        for design, seconds in by_design.items():
            colour = TERMS[designs.index(design) % len(TERMS)]
            parts += ['<circle cx="%.1f" cy="%d" r="4" fill="%s" fill-opacity=".6"><title>%s, %s: %.2f s'
                      '</title></circle>' % (x(second), y, colour, html.escape(kind), html.escape(design), second)
                      for second in seconds]
    bottom = 30 + LANE * len(found)
    parts.append('<text class="dim" x="%d" y="12" text-anchor="end">Each dot is one fault, placed at its longest time '
                 'without a write.</text>' % WIDTH)
    parts += ['<text class="dim" x="%.1f" y="%d">%.2g s</text>' % (x(second), bottom + 6, second)
              for second in (longest * part / 5 for part in range(6))]
    return ('<svg viewBox="0 0 %d %d" role="img" aria-label="longest time without a write, by fault">%s</svg>'
            % (WIDTH, bottom + 12, "\n".join(parts)))
