"""Connections that read locally."""
from cluster import wait_until
from wire import Wire

LOCAL = "readonly-reads local\n"
BOUND_SECONDS = 1


def local_reads(*servers):
    return sum(server.info().get("raft_local_reads", 0) for server in servers)


def read_until_local(case, wire, server, expected):
    """Reads `key` until the server does so locally. Every reply on the way must be `expected` or an error."""
    def is_local():
        before = local_reads(server)
        reply = wire("GET key")
        if not str(reply).startswith("-"):
            case.assertEqual(reply, expected)
        return reply == expected and local_reads(server) > before
    wait_until("a read is local", is_local)


def local_reader(case, server, expected):
    """A new connection sees all earlier writes, because its login is confirmed."""
    wire = Wire(case, server)
    case.assertEqual(wire("READONLY"), "+OK")
    read_until_local(case, wire, server, expected)
    return wire
