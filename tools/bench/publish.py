#!/usr/bin/python3
"""publish.py - puts what `raftbench --json FILE` has found where people look: ratios and plots into README.md,
all tables into tools/bench/figures/README.md.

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
sys.path[:0] = [HERE, os.path.join(TOP, "tools", "stress")]
sys.dont_write_bytecode = True
import clusters  # noqa: E402 (found by the lines above)
import fail_over  # noqa: E402
import idle  # noqa: E402
import loads  # noqa: E402
import scale  # noqa: E402
import snapshots  # noqa: E402
import tails  # noqa: E402
import targets  # noqa: E402
import turns  # noqa: E402

FIGURES = os.path.join(HERE, "figures")
BEGIN, END = "<!-- make figures: from here -->\n", "<!-- to here -->\n"
PARTS = {"loads": ("Loads", loads.show), "leases": ("Reads with a lease", loads.show),
         "tails": ("The slowest answers", tails.show),
         "kills": ("Fail-over", fail_over.show), "idle": ("Idle servers", idle.show),
         "snapshots": ("Restart, catch-up, snapshots", snapshots.show), "scale": ("Scale", scale.show)}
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
set ylabel "99 of 100 are answered within ms"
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
    text = "# What `tools/raftbench` measured\n\n%s, %d cores, Linux %s; values of 256 bytes where nothing" \
           " else is said, medians of %d rounds. `make figures` writes this page.\n" % (
               found["when"], found["cores"], found["kernel"], found["rounds"])
    text += "\n## Targets\n\n%s\n" % said(targets.show, found).strip()
    for part, (title, show) in PARTS.items():
        if part in found:
            text += "\n## %s\n\n%s\n" % (title, said(show, found[part]).strip())
    return text


def ratio_table(found):
    """What each design reaches, of the bound, of Redis and of etcd in the same rounds."""
    closed = [row for row in found if not row["open"]]
    rates = {(row["load"], row["server"]): row for row in closed}
    rows = []
    for load in dict.fromkeys(row["load"] for row in closed):
        first = rates[load, clusters.DESIGNS[0]]
        rows.append([load, turns.number(first["rate"]), "%.2f, %.1f" % (first["p50"], first["p99"])] + [
            turns.number(first[key]) for key in ("of_bound", "of_redis")] + [
            turns.number(first["rate"] / max(rates[load, "etcd"]["rate"], 1))] + [
            turns.number(rates[load, design]["of_redis"]) for design in clusters.DESIGNS[1:]])
    return said(lambda _: turns.table(
        ["three servers, 256 bytes", "ops/s", "p50, p99 ms", "of the bound", "of one Redis", "of three etcd",
         "dispatch: of Redis", "step: of Redis"], rows), None)


def summary(found):
    kills, idle_found, large = found["kills"], found["idle"], found["snapshots"]
    times, (role, cpu, memory) = kills[clusters.DESIGNS[0]], max(idle_found["servers"], key=lambda row: row[1])
    slowest = next(row for row in found["tails"] if row["server"] == clusters.DESIGNS[0])
    entries, seconds = large["restart"]
    missed, took = large["catch_up"]
    return """![Commands a second](tools/bench/figures/loads.svg)

![Latency at a given rate](tools/bench/figures/latency.svg)

- 64 clients while %d files of the log begin and %d snapshots are taken: p50 %.2f ms, p99 %.1f, p99.9 %.1f.
- `kill -9` of the leader under load to the next acknowledged write, %d times, default timers: median %.1f ms,
  worst %.1f ms.
- Restart: %s entries a second; a follower that lags catches up with %s a second. A snapshot is sent, received
  and loaded at %.0f MiB a second; this disk takes %.0f.
- Idle: %.1f MiB, %.2f %% of a core (%s); %.0f bytes for each of %s idle connections.

![Fail-over](tools/bench/figures/fail-over.svg)

![Scale](tools/bench/figures/scale.svg)

All tables, and which targets are met and which missed: [tools/bench/figures](tools/bench/figures/README.md).
""" % (slowest["segments"], slowest["snapshots"], slowest["p50"], slowest["p99"], slowest["p999"], len(times),
       times[len(times) // 2], times[-1], format(round(entries / seconds, -3), ",.0f"),
       format(round(missed / took, -3), ",.0f"), large["installed_mib_s"], large["disk_mib_s"], memory, cpu, role,
       idle_found["connection_bytes"], format(idle_found["connections"], ","))


def put_into_readme(text):
    path = os.path.join(TOP, "README.md")
    with open(path) as file:
        before, _, rest = file.read().partition(BEGIN)
    _, end, after = rest.partition(END)
    if not end:
        sys.exit("publish.py: README.md has no place for figures")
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
    with open(os.path.join(FIGURES, "README.md"), "w") as file:
        file.write(all_tables(found))
    put_into_readme(ratio_table(found["loads"]) + summary(found))


if __name__ == "__main__":
    main()
