"""raftgate by itself, without a cluster."""
import os
import signal
import socket
from pathlib import Path
from unittest import mock

import pytest

from cluster import BUILD, PATIENCE, run
from gateways import WithGateway
from mailraft.harness.gateway import Gateway

pytestmark = pytest.mark.extended

RAFTGATE = os.path.join(BUILD, "raftgate")
# A label this long fails without a query to any name server.
UNRESOLVABLE = "x" * 70


def functions_of(*files):
    code, text = run("nm", "--defined-only", "--extern-only", *files)
    assert code == 0, text
    return {line.split()[2] for line in text.splitlines() if " T " in line}


class Raftgate(WithGateway):
    def test_it_links_neither_the_store_nor_raft(self):
        server = functions_of(*(path for path in Path(BUILD, "server").rglob("*.o") if path.parent.name != "raftd"))
        gateway = functions_of(RAFTGATE)
        self.assertIn("kv_execute", server)
        self.assertIn("gateway_run", gateway)
        self.assertEqual(gateway & server, set())

    def test_it_starts_and_notifies_before_any_name_resolves(self):
        manager = self.enterContext(socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM))
        manager.bind(os.path.join(self.directory, "notify"))
        manager.settimeout(PATIENCE)
        gateway = Gateway(BUILD, self.directory, [UNRESOLVABLE])
        self.addCleanup(self.end_gateway, gateway)
        with mock.patch.dict(os.environ, NOTIFY_SOCKET=manager.getsockname()):
            gateway.spawn()
        self.assertEqual(manager.recv(100), b"READY=1")
        self.wait_for_log(gateway, "cannot resolve " + UNRESOLVABLE)
        gateway.signal(signal.SIGHUP)
        self.assertEqual(gateway.get("/livez"), (200, "ok\n"))
        self.assertEqual(gateway.get("/readyz"), (503, "no HOST resolves to an address\nnot ready\n"))
        self.assertEqual(gateway.get("/")[0], 404)
        self.assertEqual(gateway.end(signal.SIGTERM), 0)
        self.assertEqual(manager.recv(100), b"STOPPING=1")

    def test_mistakes_on_the_command_line(self):
        file = Path(self.directory, "file")
        file.write_text("data")
        for words, status, message in (
                ([], 64, "name the servers"),
                (["localhost:6379"], 64, "where raftgate itself would listen"),
                (["--listen=", UNRESOLVABLE], 64, "expected an address"),
                (["--memory=512", UNRESOLVABLE], 64, "at least 1MiB"),
                (["--socket-mode=rw", UNRESOLVABLE], 64, "octal"),
                (["--cert", file, UNRESOLVABLE], 64, "--cert and --key"),
                (["--cacert", file, UNRESOLVABLE], 78, str(file)),
                (["--listen", file, UNRESOLVABLE], 69, "is not a socket")):
            code, text = run(RAFTGATE, *map(str, words))
            self.assertEqual(code, status, text)
            self.assertIn(message, text)
        self.assertEqual(file.read_text(), "data")
