"""How throughput and latency change with the number of servers, of clients and of keys, the size of values, and
the length of the log."""
from mailraft.bench import clusters, loads, snapshots, turns

SERVERS = [1, 3, 5, 7]
CLIENTS = [1, 4, 16, 64, 256, 1024, 4000, 10000]
BOUND_CLIENTS = 4000  # bound.c has no room for more
VALUES = [16, 256, 1024, 4096, 16384, 65536, 262144, 1048576]
VALUES_MIB = 32  # all keys with values of one size together
KEYS_FIRST, SMALL_VALUE = 10000, 16
FILL = 256, 16  # clients, and commands that each sends at once


def time(run, contender, load, at):
    row = run.time(contender, load, max(run.seconds, load.clients / 5000))  # each client has several answers
    if row["errors"]:
        raise clusters.Failed("%s, %s: %s" % (contender.name, load.name, row["said"]))
    return {"server": contender.name, "load": load.name, "at": at, "rate": row["rate"], "p50": row["p50"],
            "p99": row["p99"]}


def servers(bench, run):
    for count in SERVERS:
        cluster = clusters.Mailraft(bench.new_directory(), bench.options.build, clusters.DESIGNS[0], count=count,
                                    raftd=bench.options.raftd)
        with bench.started(cluster):
            run.fill([cluster])
            for load in turns.SMALL[0], turns.SMALL[2]:
                yield time(run, cluster, load, count)


def clients_and_values(bench, run):
    """Two lists, of the same servers by turns."""
    of_clients, of_values = [], []
    with bench.started(*loads.contenders(bench, ["sync", clusters.DESIGNS[0]])) as contenders:
        run.fill(contenders)
        for count in CLIENTS:
            for contender in contenders:
                if contender.name != "bound" or count <= BOUND_CLIENTS:
                    of_clients.append(time(run, contender, turns.Load("SET", count), count))
        for size in VALUES:
            load = turns.Load("SET, 16", 16, value=size, first=turns.OTHER_KEYS,
                              keys=min(VALUES_MIB * 1048576 // size, turns.KEYS))
            of_values += [time(run, contender, load, size) for contender in contenders]
    return of_clients, of_values


def keys(bench, run):
    """More and more keys, of which each is an entry in the log: and in the end a restart from all."""
    found, count = [], KEYS_FIRST
    settings = ["snapshot-log-bytes 1048576MiB"]
    with bench.started(clusters.Mailraft(bench.new_directory(), bench.options.build, clusters.DESIGNS[0],
                                         settings=settings, raftd=bench.options.raftd)) as (cluster,):
        first = 0
        while count <= bench.options.keys:
            bench.note("%s keys" % format(count, ","))
            said = run.run(cluster, cluster.find()[0], "--fill", "--value", SMALL_VALUE, "--first", first,
                           "--keys", count - first, *FILL, 0)
            if said["errors"]:
                raise clusters.Failed("the servers cannot be filled: " + said["said"])
            for name, gets in ("SET, 64", 0), ("GET, 64", 100):
                load = turns.Load(name, 64, value=SMALL_VALUE, gets=gets, keys=count)
                found.append(time(run, cluster, load, count))
            first, count = count, count * 10
        took, entries = snapshots.restart(cluster, cluster.leader() % 3 + 1)
    return found, [entries, took]


def measure(bench):
    run = turns.Turns(bench.options.build, bench.directory, bench.options.seconds)
    bench.note("scale: servers")
    of_servers = list(servers(bench, run))
    bench.note("scale: clients, values")
    of_clients, of_values = clients_and_values(bench, run)
    of_keys, restart = keys(bench, run)
    return {"servers": of_servers, "clients": of_clients, "value bytes": of_values, "keys": of_keys,
            "restart": restart}


def show(found):
    for what in "servers", "clients", "value bytes", "keys":
        rows = found[what]
        columns = list(dict.fromkeys((row["server"], row["load"]) for row in rows))
        cells = {(row["at"], row["server"], row["load"]): "%s; %.2f, %.1f" % (
            turns.number(row["rate"]), row["p50"], row["p99"]) for row in rows}
        turns.table([what] + ["%s, %s: ops/s; p50, p99 ms" % column for column in columns],
                    [[format(at, ",")] + [cells.get((at, *column), "-") for column in columns]
                     for at in dict.fromkeys(row["at"] for row in rows)])
    print("Restart with all these keys, from the log alone: %s.\n" % snapshots.rate(*found["restart"]))


def footprint(bench):
    """Memory, snapshot time and restart time of one server, at a tenth of --keys and at all of them."""
    run = turns.Turns(bench.options.build, bench.directory, bench.options.seconds)
    rows = []
    for count in max(bench.options.keys // 10, 1), bench.options.keys:
        bench.note("footprint: %s keys" % format(count, ","))
        with bench.started(clusters.Mailraft(bench.new_directory(), bench.options.build, count=1,
                                             settings=["snapshot-log-bytes 1048576MiB", "maxmemory 0"],
                                             raftd=bench.options.raftd)) as (cluster,):
            server = cluster.servers[1]
            filled = run.run(cluster, cluster.find()[0], "--fill", "--value", SMALL_VALUE, "--keys", count, *FILL, 0)
            if filled["errors"]:
                raise clusters.Failed("cannot fill the server: " + filled["said"])
            resident, cpu_seconds = server.memory_kib(), server.cpu_seconds()
            if not cluster.ask(1, "raft.snapshot").isdigit():
                raise clusters.Failed("cannot take a snapshot")
            status = cluster.status(1)
            rows.append({"keys": status["machine_keys"], "resident MiB": resident // 1024,
                         "peak MiB": server.memory_kib("VmHWM") // 1024,
                         "snapshot MiB": status["raft_snapshot_bytes"] >> 20,
                         "snapshot ms": status["raft_snapshot_us"] // 1000,
                         "snapshot CPU ms": round((server.cpu_seconds() - cpu_seconds) * 1000),
                         "restart ms": round(snapshots.restart(cluster, 1)[0] * 1000),
                         "restart CPU ms": round(server.cpu_seconds() * 1000)})
    return rows


def show_footprint(rows):
    print("One idle server with values of %d bytes:\n" % SMALL_VALUE)
    turns.table(list(rows[0]), [[format(value, ",") for value in row.values()] for row in rows])
