"""kill -9 of the leader under load: how long until a write is acknowledged again."""
import signal
import statistics
import time

from mailraft.bench.clusters import DESIGNS, Mailraft
from mailraft.bench.turns import table
from mailraft.harness.probe import Probe


def fail_over(cluster):
    """Milliseconds from the kill to the first acknowledged write through another server, of writes sent
    after it. Both survivors are under load all the time."""
    leader = cluster.leader(cluster.servers)
    survivors = [server for number, server in cluster.servers.items() if number != leader]
    with Probe(survivors * 4, lambda client: client.ask("SET", "failover", "x")) as probe:
        time.sleep(0.2)
        return probe.time_failover(cluster.servers[leader], signal.SIGKILL) * 1000


def part(times, fraction):
    return times[min(int(len(times) * fraction), len(times) - 1)]


def measure(bench):
    found = {}
    for design in DESIGNS:
        kills = bench.options.kills if design == DESIGNS[0] else max(bench.options.kills // 5, 1)
        bench.note("%s: %d fail-overs" % (design, kills))
        with bench.started(Mailraft(bench.new_directory(), bench.options.build, design, design,
                                    raftd=bench.options.raftd)) as (cluster,):
            found[design] = sorted(fail_over(cluster) for _ in range(kills))
    return found


def show(found):
    print("kill -9 of the leader under load, to the first write acknowledged through another server:\n")
    table(["design", "kills", "median ms", "p90 ms", "worst"],
          [[design, str(len(times)), *("%.1f" % figure for figure in (
              statistics.median(times), part(times, 0.9), times[-1]))] for design, times in found.items()])
    return found
