"""Observes a server through its statistics, MONITOR, its log and HTTP."""
import re
import urllib.error
import urllib.request

from cluster import PATIENCE, wait_until
from wire import Wire


def wait_until_it_serves(follower):
    client = follower.client()
    before = follower.info()["raft_follower_reads"]

    def serves():
        client.get("probe")
        return follower.info()["raft_follower_reads"] > before
    wait_until("the follower executes a read", serves)
    return client


def monitor(case, server, *credentials):
    wire = Wire(case, server, *credentials)
    case.assertEqual(wire("MONITOR"), "+OK")
    return wire


def lines_until_end(watcher, client):
    """The monitor's lines up to now, without their times and the client's address."""
    client("ECHO end")
    address = "%s:%d" % client.socket.getsockname()
    lines = []
    while not (line := watcher.read()).endswith('"ECHO" "end"'):
        lines.append(" ".join(re.fullmatch(r"\+\d{10}\.\d{6} \[(\d+) %s\] (.*)" % address, line).groups()))
    return lines


def wait_for_log(server, text, start=0):
    wait_until("the log has: " + text, lambda: text in server.log()[start:])


def get(port, path, host="127.0.0.1", **headers):
    """Status and text."""
    request = urllib.request.Request("http://%s:%d%s" % (host, port, path), headers=headers)
    try:
        with urllib.request.urlopen(request, timeout=PATIENCE) as answer:
            return answer.status, answer.read().decode()
    except urllib.error.HTTPError as error:
        with error:
            return error.code, error.read().decode()
