"""Summarise the run.json files of several runs: duration, operations, faults, verdicts, and write pauses by
fault and design."""
import collections
import html
import os
import re
import statistics

from mailraft.harness import inputs
from mailraft.stress import picture

FILE = "run.json"
SHORT_CELL = 24  # characters that are not wrapped
STATES = ("kept", "BROKEN", "unclear", "skipped")
TITLES = {"kept": "all guarantees were kept", "BROKEN": "a guarantee was BROKEN", "unclear": "inconclusive"}


def load(directory):
    return inputs.read_object(os.path.join(directory, FILE), limit_mib=64)


def seconds(ms):
    return "not seen" if ms is None else "%.2f s" % (ms / 1000)


def designs(runs):
    return list(dict.fromkeys(run["design"] for run in runs))


def silences(runs):
    """{kind of fault: {design: seconds without a write, one for each fault}}"""
    found = collections.defaultdict(lambda: collections.defaultdict(list))
    for run in runs:
        for fault in run["faults"]:
            found[fault["name"]][run["design"]].append(fault["silence_s"])
    return dict(sorted(found.items()))


def silence_table(runs):
    """(columns, rows): faults, median, worst; for each design."""
    names = designs(runs)
    rows = []
    for kind, by_design in silences(runs).items():
        cells = []
        for name in names:
            values = by_design.get(name)
            cells += ["%d" % len(values), "%.2f s" % statistics.median(values), "%.2f s" % max(values)
                      ] if values else ["0", "", ""]
        rows.append((kind, *cells))
    columns = ["longest time without a write"]
    for name in names:
        columns += ["%s: faults" % name, "median", "worst"]
    return columns, rows


def run_table(runs):
    """A row for each run, and one for all."""
    rows, totals = [], collections.Counter()
    for run in runs:
        counts = collections.Counter(run["operations"])
        counts.update(seconds=run["seconds"], faults=len(run["faults"]))
        totals.update(counts)
        rows.append(("%s, %d servers, network %s" % (run["design"], run["servers"], run["network"]),
                     *figures(counts), verdict(run)))
    states = [run["state"] for run in runs]
    if len(runs) > 1:
        rows.append(("all", *figures(totals), TITLES[worst(states)]))
    return ("run", "hours", "operations done", "unknown", "refused", "faults", "verdict"), rows


def figures(counts):
    return ("%.2f" % (counts["seconds"] / 3600), *(format(counts[state], ",") for state in (
        "ok", "unknown", "fail", "faults")))


def verdict(run):
    """In a word or more."""
    wrong = ["%s: %s" % (promise, words) for promise, state, words in run["verdicts"]
             if state == run["state"] != "kept"]
    return "; ".join([TITLES[run["state"]], *wrong])


def worst(states):
    return next(state for state in ("BROKEN", "unclear", "kept") if state in states)


def text(words: str) -> str:
    """Escapes what Markdown would take for markup. The report is also read in a terminal, so nothing else."""
    return re.sub(r"[`*]|<(?=[A-Za-z/!?])|&(?=#?\w+;)|\](?=[(\[])|(?<![^\W_])_|~(?=~)|\\(?=\W|$)", r"\\\g<0>", words)


def cell(words):
    return text(words).replace("|", "\\|").replace("\n", "<br>")


def markdown_table(columns, rows):
    return ["| %s |" % " | ".join(map(cell, columns)), "|---" * len(columns) + "|",
            *("| %s |" % " | ".join(map(cell, row)) for row in rows)]


def html_table(columns, rows):
    """A row that says of a promise whether it was kept looks so."""
    return "".join(["<table><tr>", *("<th>%s</th>" % html.escape(c) for c in columns), "</tr>",
                    *('<tr class="%s">%s</tr>' % (row[1] if row[1] in STATES else "", "".join(
                        "<td%s>%s</td>" % (' class="short"' if len(text) <= SHORT_CELL else "",
                                           html.escape(text).replace("\n", "<br>")) for text in row))
                      for row in rows), "</table>"])


def markdown(runs):
    return "\n".join(["# raftstress: %d runs" % len(runs), "", *markdown_table(*run_table(runs)), "",
                      *markdown_table(*silence_table(runs))])


def page(runs):
    title = "raftstress: %d runs" % len(runs)
    return picture.PAGE % (title, "\n".join([
        "<h1>%s</h1>" % title, html_table(*run_table(runs)), picture.silences(silences(runs), designs(runs)),
        html_table(*silence_table(runs))]))
