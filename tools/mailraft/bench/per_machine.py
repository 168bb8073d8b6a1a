"""The busiest server's CPU per command, relative to one Redis. It limits a cluster that has a host for each server."""
from typing import Any

from mailraft.bench import clusters, turns
from mailraft.bench.turns import Load

OURS, SPREAD = "mailraft", "mailraft, clients spread"
LOADS = [Load("SET, 63", 63), Load("SET, 63 x 16", 63, 16), Load("GET, 63", 63, gets=100),
         Load("GET, 63 x 16", 63, 16, gets=100)]


def measure(bench: Any) -> Any:
    directory, options = bench.new_directory(), bench.options
    run = turns.Turns(options.build, bench.directory, options.seconds)
    cluster = clusters.Mailraft(directory, options.build, OURS, raftd=options.raftd)
    spread = clusters.Contender(SPREAD, cluster.find)
    spread.speech = ("--spread", ",".join(str(server.port) for server in cluster.servers.values()))
    with bench.started(clusters.Redis(directory, options.build, program=clusters.CURRENT_REDIS), cluster) as servers:
        run.fill(servers)
        return turns.summary(run.time_all([*servers, spread], LOADS, options.rounds, bench.note), {})
