"""Real servers on networks and disks that are slower than this machine's, beside what `raftsim predict` says of
them: links delayed by proxies, syncs that take their time (slow.c)."""
import json
import os
import subprocess
from typing import NamedTuple

from mailraft.bench import clusters, costs, turns
from mailraft.harness.patience import free_ports
from mailraft.harness.preload import preload


class Place(NamedTuple):
    """Times in microseconds; 0: as they are here."""
    name: str
    trip: int
    sync: int


PLACES = [Place("this machine", 0, 0), Place("0.5 ms apart, syncs of 1 ms", 500, 1000),
          Place("30 ms apart, syncs of 1 ms", 30000, 1000)]
LOADS = [turns.Load("%d client%s" % (count, "s"[:count > 1]), count) for count in (1, 16, 64, 256)]
LOADS.append(turns.Load("5,000 a second", 64, rate=5000))


def start_proxy(build):
    return subprocess.Popen([os.path.join(build, "proxy")], stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)


def tell(proxy, *words):
    proxy.stdin.write(" ".join(map(str, words)) + "\n")
    proxy.stdin.flush()
    if not proxy.stdout.readline():
        raise clusters.Failed("the proxy exited")


class Distant(clusters.Mailraft):
    """Three servers that call each other through a proxy, and have a slow disk."""

    def __init__(self, directory, build, place, settings=(), tools=None, **more):
        """`tools` is the build that has the proxy and slow.so, if `build` lacks them."""
        self.place, self.proxy, self.tools, self.dials = place, None, tools or build, {}
        # The defaults of cluster.conf are for servers that are close to each other.
        timeout = max(150, place.trip * 10 // 1000)
        settings = ["election-timeout %dms..%dms" % (timeout, 2 * timeout), "heartbeat %dms" % (timeout // 3),
                    *settings]
        super().__init__(directory, build, settings=settings, **more)

    def environment(self, build):
        if not self.place.sync:
            return {}
        return {**preload(os.path.join(os.path.abspath(self.tools), "slow.so")), "SYNC_US": str(self.place.sync)}

    def start(self):
        super().start()
        if self.place.trip:
            self.proxy = start_proxy(self.tools)
            for caller in self.servers:
                self.dial_through_proxy(caller)
            self.leader(self.servers)
        return self

    def dial_through_proxy(self, caller):
        dials = []
        for called, port in zip(self.servers, self.peer_ports):
            if called != caller:
                own, = free_ports(1)
                tell(self.proxy, "link", caller, called, own, port)
                tell(self.proxy, "rule", caller, called, 0, self.place.trip // 2, self.place.trip // 2, 0, 0)
                dials.append("%d 127.0.0.1:%d" % (called, own))
        self.dials[caller] = " ".join(dials)
        self.set_dials(caller)

    def start_again(self, number):
        self.servers[number].start()
        self.set_dials(number)

    def set_dials(self, caller):
        said = self.ask(caller, "config", "set", "dial", self.dials[caller])
        if said.strip() != "OK":
            raise clusters.Failed("server %d does not connect to its peers through the proxy: %s" % (caller, said))

    def end(self):
        super().end()
        if self.proxy:
            self.proxy.stdin.close()
            self.proxy.wait()


def predict(bench, costs_file, place, load):
    """What raftsim says of this very machine, with that network and these disks."""
    result = os.path.join(bench.directory, "prediction")
    words = [os.path.join(bench.options.build, "raftsim"), "predict", "--one-machine", "--costs", costs_file,
             "--processors", os.cpu_count(), "--round-trip", "%dus" % place.trip, "--clients", load.clients,
             "--rate", load.rate, "--json", result]
    words += ["--sync", "%dus" % place.sync] if place.sync else []
    subprocess.run(list(map(str, words)), stdout=subprocess.DEVNULL, check=True)
    with open(result) as said:
        return json.load(said)[0]


def measure(bench):
    table = costs.measure(bench)
    found = []
    for place in PLACES:
        bench.note("networks: " + place.name)
        run = turns.Turns(bench.options.build, bench.directory, max(bench.options.seconds, place.trip / 30000))
        with bench.started(Distant(bench.new_directory(), bench.options.build, place,
                                   raftd=bench.options.raftd)) as (cluster,):
            run.fill([cluster])
            rows = turns.summary(run.time_all([cluster], LOADS, bench.options.rounds, bench.note), {})
        costs_file = os.path.join(bench.directory, "costs")
        with open(costs_file, "w") as file:
            file.write("\n".join(costs.lines(table)) + "\n")
        for load, row in zip(LOADS, rows):
            found.append({"place": place.name, "load": load.name,
                          "measured": {key: row[key] for key in ("rate", "p50", "p99", "errors")},
                          "predicted": predict(bench, costs_file, place, load)})
    return {"costs": table, "rows": found}


def show(found):
    costs.show(found["costs"])
    print("Writes per second, and p50 and p99 latency in ms:\n")
    turns.table(["", "", "predicted", "measured", "writes, predicted / measured"],
                [[row["place"], row["load"],
                  *("%s; %s, %s" % tuple(turns.number(row[how][key]) for key in ("rate", "p50", "p99"))
                    for how in ("predicted", "measured")),
                  "%.2f" % (row["predicted"]["rate"] / max(row["measured"]["rate"], 1))] for row in found["rows"]])
