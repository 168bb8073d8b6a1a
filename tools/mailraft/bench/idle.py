"""What servers cost that have nothing to do, and what connections cost that say nothing."""
import socket
import time

from mailraft.bench.clusters import Failed, Mailraft
from mailraft.bench.turns import table


def connections_cost(server, count):
    """(MiB of the server with so many idle connections, bytes for each)"""
    before = server.memory_kib()
    connections = []
    try:
        for _ in range(count):
            connections.append(socket.create_connection(("127.0.0.1", server.port)))
        for connection in connections:
            connection.sendall(b"PING\r\n")
        for connection in connections:
            if connection.recv(100) != b"+PONG\r\n":
                raise Failed("a connection was refused")
        after = server.memory_kib()
    finally:
        for connection in connections:
            connection.close()
    return after / 1024, (after - before) * 1024 / max(count, 1)


def measure(bench):
    """On servers that have just been started, and hold nothing."""
    seconds, count = bench.options.idle, bench.options.connections
    bench.note("idle servers, for %d s" % (seconds + 2))
    with bench.started(Mailraft(bench.new_directory(), bench.options.build,
                                raftd=bench.options.raftd)) as (cluster,):
        time.sleep(2)
        before = {n: server.cpu_seconds() for n, server in cluster.servers.items()}
        time.sleep(seconds)
        cpu = {n: 100 * (server.cpu_seconds() - before[n]) / seconds for n, server in cluster.servers.items()}
        leader = cluster.leader()
        memory = {n: server.memory_kib() / 1024 for n, server in cluster.servers.items()}
        full, each = connections_cost(cluster.servers[leader], count)
    return {"servers": [["leader" if n == leader else "follower", cpu[n], memory[n]] for n in cpu],
            "connections": count, "connected_mib": full, "connection_bytes": each}


def show(found):
    table(["idle", "% of a core", "MiB"],
          [[role, "%.2f" % cpu, "%.1f" % memory] for role, cpu, memory in found["servers"]] +
          [["leader, %s idle connections" % format(found["connections"], ","), "",
            "%.1f: %.0f bytes each" % (found["connected_mib"], found["connection_bytes"])]])
