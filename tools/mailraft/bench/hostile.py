"""What honest clients feel of hostile ones."""
import time

from mailraft.bench import adversary
from mailraft.bench.clusters import Mailraft
from mailraft.bench.turns import table


def measure(bench):
    """What sixteen honest clients and the servers feel of those who ask for too much."""
    seconds = bench.options.attack
    bench.note("adversaries, for %d s" % seconds)
    with bench.started(Mailraft(bench.new_directory(), bench.options.build,
                                raftd=bench.options.raftd)) as (cluster,):
        leader = cluster.leader(cluster.servers)
        before = {n: cluster.status(n)["raft_elections_begun"] for n in cluster.servers}
        for number, server in cluster.servers.items():
            server.forget_memory_peak()
            cluster.ask(number, "config", "resetstat")
        felt = adversary.attack([s.port for s in cluster.servers.values()], cluster.peer_ports, seconds)
        time.sleep(1)
        rows = [["normal clients: replies; p50, p99, max latency in ms", "%s; %.1f, %.1f, %.0f" % (
                    format(len(felt.waits), ","), felt.wait(0.5), felt.wait(0.99), felt.waits[-1])],
                ["their errors", "%d: %s" % (len(felt.errors), "; ".join(sorted(set(felt.errors))))]]
        for number, server in cluster.servers.items():
            status = cluster.status(number)
            rows.append(["server %d (%s): longest round, elections, peak and current memory" % (
                number, "leader" if number == leader else "follower"),
                "%.0f ms, %d, %.0f MiB, %.0f MiB" % (
                    status["raft_loop_us_max"] / 1000, status["raft_elections_begun"] - before[number],
                    server.memory_kib("VmHWM") / 1024, server.memory_kib() / 1024)])
    return {"seconds": seconds, "rows": rows}


def show(found):
    table(["with all adversaries for %d s" % found["seconds"], ""], found["rows"])
