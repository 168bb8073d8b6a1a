#!/usr/bin/python3
"""publish.py - writes the results of `raftbench --json FILE` to docs/performance.md, and the headline figures
to README.md.

    tools/bench/publish.py FILE

`make figures` measures, and calls it."""
import contextlib
import io
import json
import os
import subprocess
import sys

HERE = os.path.dirname(os.path.realpath(__file__))
TOP = os.path.dirname(os.path.dirname(HERE))
sys.path[0] = os.path.dirname(HERE)
sys.dont_write_bytecode = True
from bench import clusters, disks, fail_over, idle, loads, scale, snapshots, tails, targets, turns  # noqa: E402

FIGURES = os.path.join(TOP, "docs", "figures")
BEGIN, END = "<!-- make figures: from here -->\n", "<!-- to here -->\n"
PARTS = {"loads": ("Loads", loads.show), "leases": ("Reads with a lease", loads.show),
         "disks": ("Slow disks", disks.show), "tails": ("Tail latency", tails.show),
         "kills": ("Failover", fail_over.show), "idle": ("Idle servers", idle.show),
         "snapshots": ("Restart, catch-up, snapshots", snapshots.show), "scale": ("Scale", scale.show)}
PLOTS = {"loads": "![Throughput](figures/loads.svg)\n\n![Latency at a fixed rate](figures/latency.svg)\n\n",
         "kills": "![Failover time](figures/fail-over.svg)\n\n", "scale": "![Scaling](figures/scale.svg)\n\n"}
HEADLINE_LOADS = ("SET, 1 client", "SET, 64", "GET, 64")
COLOURS = {"bound": "#999999", "Redis": "#d62728", "per-state": "#1f77b4", "dispatch": "#17becf",
           "step": "#2ca02c", "etcd": "#ff7f0e"}
HEAD = """set terminal svg size %d,%d font "sans-serif,13" background "white"
set output %s
set grid ytics lc rgb "#dddddd"
set border 3
set tics nomirror
set key outside top center horizontal
"""


# ---- plots ----

def quoted(text):
    return '"%s"' % text.replace("\\", "\\\\").replace('"', '\\"')


def gnuplot(name, width, height, script):
    path = os.path.join(FIGURES, name)
    subprocess.run(["gnuplot"], input=HEAD % (width, height, quoted(path)) + script, text=True, check=True)


def lines(series, titles=True):
    """The data and the plot command of {name: [(x, y)]}."""
    data, plots = "", []
    for number, (name, points) in enumerate(series.items()):
        data += "$d%d << end\n%s\nend\n" % (number, "\n".join("%s %s" % point for point in points))
        server, _, load = name.partition(": ")
        plots.append("$d%d with linespoints lw 2 pt 7 ps 0.5 dt %d lc rgb %s %s" % (
            number, 1 + (number if load else 0), quoted(COLOURS[server]),
            "title " + quoted(name) if titles else "notitle"))
    return data + "plot " + ", ".join(plots) + "\n"


def plot_loads(found):
    rows = [row for row in found if not row["open"] and row["load"].startswith("SET")]
    names = list(dict.fromkeys(row["load"] for row in rows))
    servers = list(dict.fromkeys(row["server"] for row in rows))
    rates = {(row["load"], row["server"]): row["rate"] for row in rows}
    table = "\n".join(" ".join([quoted(name)] + ["%.1f" % rates[name, server] for server in servers])
                      for name in names)
    gnuplot("loads.svg", 900, 380, """set style data histogram
set style histogram clustered gap 1
set style fill solid border -1
set logscale y
set ylabel "commands a second"
set xtics font ",11"
$rows << end
%s
end
plot %s
""" % (table, ", ".join("$rows using %d:xtic(1) title %s lc rgb %s" % (
        number, quoted(server), quoted(COLOURS[server])) for number, server in enumerate(servers, 2))))


def plot_open(found):
    series = {}
    for row in found:
        if row["open"]:
            series.setdefault(row["server"], []).append((row["open"], row["p99"]))
    gnuplot("latency.svg", 900, 360, """set logscale xy
set xlabel "writes that are due each second (open loop)"
set ylabel "p99 latency (ms)"
""" + lines(series))


def plot_kills(found):
    series = {design: [(ms, 100 * (number + 1) / len(times)) for number, ms in enumerate(times)]
              for design, times in found.items()}
    gnuplot("fail-over.svg", 900, 300, """set logscale x
set yrange [0:100]
set xlabel "ms from the leader's death to the next acknowledged write"
set ylabel "% of all kills"
""" + lines(series))


def plot_scale(found):
    script = "set multiplot layout 2,2\nset logscale xy\nset ylabel 'commands a second'\n"
    for what in ("clients", "value bytes", "servers", "keys"):
        series = {}
        loads_of = dict.fromkeys(row["load"] for row in found[what])
        for row in found[what]:
            name = row["server"] + (": " + row["load"] if len(loads_of) > 1 else "")
            series.setdefault(name, []).append((row["at"], row["rate"]))
        script += "set key bottom %s inside vertical font ',10'\nset xlabel %s\n%s" % (
            "right" if what == "clients" else "left", quoted(what), lines(series))
    gnuplot("scale.svg", 900, 640, script + "unset multiplot\n")


# ---- texts ----

def said(show, found):
    with contextlib.redirect_stdout(io.StringIO()) as text:
        show(found)
    return text.getvalue()


def all_tables(found):
    text = "Measured %s on %d cores, Linux %s; medians of %d rounds. Values have 256 bytes unless noted.\n" % (
        found["when"], found["cores"], found["kernel"], found["rounds"])
    text += "\n## Targets\n\n%s\n" % said(targets.show, found).strip()
    for part, (title, show) in PARTS.items():
        if part in found:
            text += "\n## %s\n\n%s%s\n" % (title, PLOTS.get(part, ""), said(show, found[part]).strip())
    return text


def headline(found):
    results = {(row["load"], row["server"]): row for row in found["loads"] if not row["open"]}
    rows = []
    for load in HEADLINE_LOADS:
        ours = results[load, clusters.DESIGNS[0]]
        rows.append([load, turns.number(ours["rate"]), "%.1f" % ours["p99"], turns.number(ours["of_redis"]),
                     turns.number(ours["rate"] / max(results[load, "etcd"]["rate"], 1))])
    header = ["Workload, clients", "ops/s", "p99 ms", "Relative to one Redis", "Relative to three etcd"]
    times = found["kills"][clusters.DESIGNS[0]]
    return "%s\n\nAfter `kill -9` of the leader, writes resume in %.1f ms (median of %d; worst %.1f ms).\n" % (
        said(lambda _: turns.table(header, rows), None).strip(), times[len(times) // 2], len(times), times[-1])


def update_page(name, text):
    path = os.path.join(TOP, name)
    with open(path) as file:
        before, _, rest = file.read().partition(BEGIN)
    _, end, after = rest.partition(END)
    if not end:
        sys.exit("publish.py: %s has no markers for the results" % name)
    with open(path, "w") as file:
        file.write(before + BEGIN + "\n" + text + "\n" + END + after)


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    with open(sys.argv[1]) as file:
        found = json.load(file)
    missing = [part for part in PARTS if part not in found]
    if missing:
        sys.exit("publish.py: %s lacks %s: measure all of it at once" % (sys.argv[1], ", ".join(missing)))
    os.makedirs(FIGURES, exist_ok=True)
    plot_loads(found["loads"])
    plot_open(found["loads"])
    plot_kills(found["kills"])
    plot_scale(found["scale"])
    update_page("docs/performance.md", all_tables(found))
    update_page("README.md", headline(found))


if __name__ == "__main__":
    main()
