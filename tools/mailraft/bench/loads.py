"""Loads by turns: mailraft beside what else there is, and beside what the machine could do."""
from mailraft.bench import clusters, turns


def contenders(bench, wanted, counted=False, settings=()):
    """In the order in which they take turns; `wanted` are names."""
    options, directory = bench.options, bench.new_directory()
    made = [clusters.Bound(directory, options.build, how, counted) for how in ("sync", "direct", "uring")
            if how in wanted]
    made.append(clusters.Redis(directory, options.build, counted))
    for design in clusters.DESIGNS:
        if design in wanted:
            made.append(clusters.Mailraft(directory, options.build, design, design, raftd=options.raftd,
                                          settings=settings, counted=counted))
    if "lease" in wanted:
        made.append(clusters.Mailraft(directory, options.build, clusters.DESIGNS[0] + ", read-lease",
                                      raftd=options.raftd, settings=["read-lease 100ms"], counted=counted))
    if options.versus:
        made.append(clusters.Mailraft(directory, options.versus, "the other build", raftd=options.raftd,
                                      settings=settings, counted=counted))
    if "etcd" in wanted:
        made.append(clusters.Etcd(directory, counted))
    return made


def measure(bench, wanted, loads, open_loops=()):
    """Times them all, then counts what a write costs on other servers. Returns the rows."""
    run = turns.Turns(bench.options.build, bench.directory, bench.options.seconds)
    with bench.started(*contenders(bench, wanted)) as servers:
        run.fill(servers)
        rows = run.time_all(servers, loads, bench.options.rounds, bench.note)
        if open_loops:
            bench.note("open loops")
            run.time_all(servers, open_loops, bench.options.rounds, bench.note, rows)
    bench.note("counting")
    with bench.started(*contenders(bench, wanted, counted=True)) as servers:
        counts = run.count_all(servers, [load for load in loads if load in turns.SMALL], bench.note)
    return turns.summary(rows, counts)


def time_only(bench, servers, loads):
    """Like `measure`, without the counts."""
    run = turns.Turns(bench.options.build, bench.directory, bench.options.seconds)
    with bench.started(*servers):
        run.fill(servers)
        return turns.summary(run.time_all(servers, loads, bench.options.rounds, bench.note), {})


def show(found):
    turns.show_ratios(found)
    turns.show_costs([row for row in found if not row["open"]])
    if any(row["open"] for row in found):
        print("Open loop: commands are scheduled at a fixed rate, and latency is measured from the scheduled time.\n")
        turns.show_costs([row for row in found if row["open"]])
    turns.show_counts(found)


def small(bench):
    return measure(bench, ["sync", clusters.DESIGNS[0]], turns.SMALL)


def headline(bench):
    return time_only(bench, contenders(bench, ["sync", clusters.DESIGNS[0], "etcd"]), turns.HEADLINE)


def designs(bench):
    directory, options = bench.new_directory(), bench.options
    return time_only(bench, [clusters.Mailraft(directory, options.build, design, design, raftd=options.raftd)
                             for design in clusters.DESIGNS], turns.OF_DESIGNS)


def bounds(bench):
    return measure(bench, ["sync", "direct", "uring", clusters.DESIGNS[0]], turns.SMALL)


def leases(bench):
    return measure(bench, [clusters.DESIGNS[0], "lease"], [load for load in turns.ALL if load.gets])


def all_loads(bench):
    return measure(bench, ["sync", *clusters.DESIGNS, "etcd"], turns.ALL, turns.OPEN)
