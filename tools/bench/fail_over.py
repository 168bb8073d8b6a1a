"""kill -9 of the leader under load: how long until a write is acknowledged again."""
import os
import signal
import socket
import statistics
import threading
import time

from bench.clusters import DESIGNS, Failed, Mailraft
from bench.turns import table

PATIENCE = 60


def write_until_acknowledged(port, killed_at, took):
    """Writes one after the other. Ends when one is acknowledged that was sent after the kill."""
    with socket.create_connection(("127.0.0.1", port), timeout=PATIENCE) as connection:
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        while True:
            sent = time.monotonic()
            connection.sendall(b"*3\r\n$3\r\nSET\r\n$8\r\nfailover\r\n$1\r\nx\r\n")
            answer = b""
            while not answer.endswith(b"\r\n"):
                piece = connection.recv(4096)
                if not piece:
                    return
                answer += piece
            if answer == b"+OK\r\n" and killed_at and sent > killed_at[0]:
                took.append(time.monotonic() - killed_at[0])
                return


def fail_over(cluster):
    """Milliseconds from the kill to the first acknowledged write through another server, of writes sent
    after it. Both survivors are under load all the time."""
    leader = cluster.leader(cluster.servers)
    killed_at, took = [], []
    threads = [threading.Thread(target=write_until_acknowledged, args=(server.port, killed_at, took))
               for number, server in cluster.servers.items() if number != leader for _ in range(4)]
    for thread in threads:
        thread.start()
    time.sleep(0.2)
    pid = cluster.servers[leader].popen.pid
    killed_at.append(time.monotonic())
    os.kill(pid, signal.SIGKILL)
    for thread in threads:
        thread.join(2 * PATIENCE)
    if not took:
        raise Failed("no write was acknowledged after the leader was killed")
    cluster.servers[leader].popen.wait()
    cluster.servers[leader].start()
    return min(took) * 1000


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
    table(["design", "kills", "median ms", "9 of 10 within", "worst"],
          [[design, str(len(times)), *("%.1f" % figure for figure in (
              statistics.median(times), part(times, 0.9), times[-1]))] for design, times in found.items()])
    return found
