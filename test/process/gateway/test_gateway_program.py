"""raftgate as an operator sees it: addresses, TLS, messages, limits and the stop."""
import os
import shutil
import signal
import socket
import stat
from types import SimpleNamespace

import pytest

from cluster import BUILD, RAFTCTL, SLOW, run, wait_until
from fixtures import fixture_file
from gateways import WithGateway, calm_down
from mailraft.harness.authority import Authority
from wire import Wire

pytestmark = pytest.mark.extended

RAFTGATE = os.path.join(BUILD, "raftgate")


class Start(WithGateway):
    def test_a_port_in_use(self):
        with socket.create_server(("127.0.0.1", 0)) as listener:
            address = "127.0.0.1:%d" % listener.getsockname()[1]
            code, text = run(RAFTGATE, "--listen", address, self.cluster(1)[1].address)
        self.assertNotEqual(code, 0, text)
        self.assertRegex(text, f"(?s){address}.*in use.*--listen")

    def test_a_client_waits_for_the_first_server(self):
        members = self.cluster(1)
        gateway = self.new_gateway(members.servers)
        self.check_unusable(gateway, "refused")
        wire = Wire(self, gateway)
        wire.send("INCR n")
        wait_until("it waits", lambda: gateway.metrics()["clients_waiting"] == 1)
        members.start()
        self.assertEqual(wire.read(), 1)

    def test_a_cluster_below_the_level_until_it_is_raised(self):
        members = self.cluster(1, "hold-feature-level yes")
        for words in (["tar", "--no-same-owner", "-xf", fixture_file(12), "-C", self.directory],
                      members[1].words("--restore", os.path.join(self.directory, "backup.snap"))):
            code, text = run(*words)
            self.assertEqual(code, 0, text)
        members[1].start()
        members.wait_for_leader()
        gateway = self.new_gateway(members.servers)
        self.check_unusable(gateway, "level 12", "level 13", "raftctl upgrade")
        self.assertRegex(Wire(self, gateway).read(), "^-ERR raftgate .*level 12")
        code, text = run(RAFTCTL, "-c", members.config, "upgrade")
        self.assertEqual(code, 0, text)
        gateway.wait_until_ready()
        self.assertEqual(Wire(self, gateway)("DEL missing"), 0)

    def test_a_unix_socket(self):
        path = os.path.join(self.directory, "gate.sock")
        self.put_in_front(self.cluster(1).start(), "--listen", path, "--socket-mode", "600")
        self.assertEqual(stat.S_IMODE(os.stat(path).st_mode), 0o600)
        self.assertEqual(self.client(unix_socket_path=path).incr("n"), 1)
        self.gateway.kill()  # leaves the file
        self.gateway.start()
        self.assertEqual(self.client(unix_socket_path=path).incr("n"), 2)


class Tls(WithGateway):
    def test_a_server_needs_a_trusted_certificate_for_its_name(self):
        self.start(tls=True, relayed=True)
        calm_down(self.members)
        self.move()
        self.assertEqual(self.wire()("INCR n"), 1)
        stranger = Authority(os.path.join(self.directory, "stranger"))
        for options in ([stranger.certificate], [self.authority.certificate, "--tls-name", "other.test"]):
            self.check_unusable(self.new_gateway(self.members.servers, "--cacert", *options), "certificate")

    def test_a_peer_port_is_named_as_a_possible_mistake(self):
        self.members = self.tls_cluster("peer-tls require\n").start()
        peer = SimpleNamespace(address=f"127.0.0.1:{self.members[1].peer_port}")
        self.check_unusable(self.new_gateway([peer], "--cacert", self.authority.certificate), "a client port")

    def test_its_own_certificate_is_presented_and_reloaded(self):
        self.members = self.tls_cluster("tls-auth-clients yes\n").start("--allow-faults")
        stranger = Authority(os.path.join(self.directory, "stranger"))
        cert, key = (os.path.join(self.directory, name) for name in ("gate.crt", "gate.key"))

        def install(authority):
            authority.sign("gate", "DNS:gate.test")
            for path in cert, key:
                shutil.copy(authority.path(os.path.basename(path)), path)
        trust = "--cacert", self.authority.certificate
        self.check_unusable(self.new_gateway(self.members.servers, *trust), "certificate")
        install(stranger)
        self.gateway = self.new_gateway(self.members.servers, *trust, "--cert", cert, "--key", key)
        self.check_unusable(self.gateway)
        install(self.authority)
        self.gateway.signal(signal.SIGHUP)
        self.wait_for_links()
        wire = self.wire()
        self.assertEqual(wire("INCR n"), 1)
        os.truncate(cert, 0)  # a failed reload keeps the loaded one
        self.gateway.signal(signal.SIGHUP)
        self.wait_for_log(self.gateway, "gate.crt")
        self.move()
        self.assertEqual(wire("INCR n"), 2)


class Stop(WithGateway):
    def test_it_answers_what_has_run_and_runs_nothing_else(self):
        self.start()
        calm_down(self.members)
        idle, blocked, busy = self.wire(), self.wire(), self.wire()
        self.assertEqual(idle("PING"), "+PONG")
        blocked.send("BLPOP jobs 0")
        self.wait_for_blocked(1)
        busy.send(*["INCR n", "GET n"] * 200)
        replies = [busy.read()]
        self.gateway.signal(signal.SIGTERM)
        replies += iter(busy.read, "")
        self.assertEqual(idle.read(), "")
        self.assertIn(blocked.read(), (None, ""))
        for wire in idle, blocked, busy:
            wire.close()
        self.assertEqual(self.gateway.end(signal.SIGTERM), 0)
        direct = self.members[1].client()
        self.assertEqual(replies[::2], list(range(1, int(direct.get("n")) + 1)))
        self.assertEqual((direct.rpush("jobs", "a"), direct.llen("jobs")), (1, 1))

    def test_a_blocked_pipeline_that_has_written_gets_errors(self):
        self.start()
        calm_down(self.members)
        wire = self.wire()
        wire.send("INCR n", "BLPOP jobs 0", "INCR n")
        self.assertEqual(wire.read(), 1)
        self.wait_for_blocked(1)
        self.gateway.signal(signal.SIGTERM)
        self.assertEqual([reply.split()[0] for reply in iter(wire.read, "")], ["-UNBLOCKED"] * 2)
        wire.close()
        self.assertEqual(self.gateway.end(signal.SIGTERM), 0)
        self.assertEqual([int(server.client().get("n")) for server in self.members.servers], [1, 1, 1])

    @pytest.mark.nightly
    def test_it_stops_without_a_server(self):
        self.start()
        calm_down(self.members)
        wire = self.wire()
        self.assertEqual(wire("PING"), "+PONG")
        for server in self.members.servers:
            server.signal(signal.SIGSTOP)
        wire.send("INCR n")
        self.assertEqual(self.gateway.end(signal.SIGTERM), 0)
        self.assertEqual(wire.read(), "")

    def test_its_crash_frees_the_servers(self):
        self.start()
        calm_down(self.members)
        self.wire().send("BLPOP jobs 0")
        self.wait_for_blocked(1)
        self.gateway.kill()
        self.wait_for_blocked(0)
        self.gateway.start()
        self.assertEqual(self.wire().pipeline("RPUSH jobs a", "LLEN jobs"), [1, 1])


class Memory(WithGateway):
    def test_the_largest_client_is_disconnected_at_the_limit(self):
        self.put_in_front(self.cluster(1).start(), "--memory", "8MiB")
        small, large = self.wire(), self.wire()
        for length in range(1, 13):  # in all more than the limit, but never at one time
            self.assertEqual(small("RPUSH", "l", "x" * 1000000), length)
        self.assertEqual(large("LRANGE l 0 -1"), "")
        self.assertEqual(self.gateway.dropped(), {"memory": 1})
        self.assertLess(self.gateway.metrics()["memory_bytes"], 8 << 20)
        self.assertEqual(small("LLEN l"), 12)

    def test_a_thousand_idle_clients_take_under_20_mib_and_all_move(self):
        self.start(tls=True, relayed=True)
        calm_down(self.members)
        wires = [self.wire() for _ in range(1000)]
        for wanted in range(1, 1001), range(1001, 2001):
            for wire in wires:
                wire.send("INCR n")
            self.assertCountEqual([wire.read() for wire in wires], wanted)
            if SLOW == 1:  # sanitizers need far more
                self.assertLess(self.gateway.memory_kib(), 20 << 10)
            self.move()
