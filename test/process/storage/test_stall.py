"""A disk that does not answer for a while: it is said while it lasts, and nobody waits for it in vain."""
import json
import time

import pytest

import cluster
from cluster import CALM, INLINE, RAFTCTL, Case, keeps_clients, run, wait_until
from talkers import command
from service_manager import Ear, STALLED, environment, hear

pytestmark = pytest.mark.extended


class Stall(Case):
    def use(self, design):
        before, cluster.DESIGN = cluster.DESIGN, design
        self.addCleanup(setattr, cluster, "DESIGN", before)

    def start(self, servers):
        servers.init()
        for server in servers.servers:
            server.start_on_faulty_disk()
        servers.wait_for_leader()
        return servers

    def stall(self, server):
        server.disk.order(stalled=1)
        self.addCleanup(self.release, server)

    @staticmethod
    def release(server):
        server.disk.order()

    def status(self, servers):
        code, text = run(RAFTCTL, "status", "-c", servers.config, "-w", "json")
        return code, {row["id"]: row for row in json.loads(text.split("\n")[0])["servers"]}

    def test_a_stalled_disk_is_no_reason_to_be_killed(self):
        """The watchdog is fed while the disk does not answer, and systemd hears why all stands still."""
        servers = self.cluster(1, CALM)
        with Ear(self.directory) as ear:
            with environment(NOTIFY_SOCKET=ear.path, WATCHDOG_USEC="600000"):
                self.start(servers)
            server = servers[1]
            self.stall(server)
            with server.raw() as writer:
                writer.sendall(command("SET", "a", "b"))
                at = ear.wait_for("^STATUS=the disk has been stalled for")
                for _ in range(5):
                    at = ear.wait_for("^WATCHDOG=1$", after=at + 1)
                self.release(server)
                ear.wait_for("^STATUS=leader", after=at)

    def check_one(self, servers, server, role):
        servers.wait_until_equal()
        said = server.log().count("the disk has been stalled")
        writer, reader, late = server.raw(), server.raw(), server.raw()
        writer.sendall(command("SET", "before", role))
        self.assertEqual(hear(writer), b"+OK\r\n")
        servers.wait_until_equal()
        disturbed = server.disk.disturbed()
        self.stall(server)
        begun = time.monotonic()
        # Under way, and behind each something that shows whether its answer stays the only one.
        writer.sendall(command("SET", "during", role) + command("PING"))
        wait_until("the server waits for its disk", lambda: server.disk.disturbed() > disturbed)
        reader.sendall(command("GET", "before") + command("ECHO", "behind"))
        # It is seen while it lasts, and INFO has what was known.
        info = wait_until("INFO tells", lambda: (lambda i: i if i.get("raft_stalled_ms") else None)
                          (server.info()))
        self.assertEqual((info["raft_stalled_on"], info["raft_id"], info["raft_state"]),
                         ("disk", server.number, role))
        self.assertGreater(info["raft_status_age_ms"], 0)
        wait_until("the log tells", lambda: server.log().count("the disk has been stalled") > said)
        code, rows = self.status(servers)
        self.assertEqual(code, 69)
        self.assertGreater(rows[server.number]["stalled_ms"], 0)
        self.assertEqual([n for n, row in rows.items() if row.get("stalled_ms")], [server.number])
        text = run(RAFTCTL, "status", "-c", servers.config)[1]
        self.assertRegex(text, r"the disk has been stalled for \S+; status from \S+ ago")
        code, text = run(RAFTCTL, "health", "-c", servers.config, str(server.number))
        self.assertEqual(code, 69)
        self.assertRegex(text, r"disk +fail +the disk has been stalled for \S+s")
        # What is new is refused at once; what needs no server is answered.
        late.sendall(command("SET", "late", role) + command("GET", "before") + command("PING") +
                     command("CONFIG", "SET", "heartbeat", "49ms"))
        wanted = STALLED + STALLED + b"+PONG\r\n" + STALLED
        self.assertEqual(hear(late, len(wanted)), wanted)
        # What is under way ends in time, and in order.
        # A follower may have had its leader's answer before it had to write anything itself.
        done = rb"\+OK" if role == "follower" else rb"-TIMEOUT"
        self.assertRegex(hear(writer, until=b"+PONG\r\n"),
                         rb"^(-TIMEOUT outcome unknown.*|" + done + rb")\r\n\+PONG\r\n$")
        self.assertEqual(hear(reader, 50), STALLED + b"$6\r\nbehind\r\n")
        self.assertLess(time.monotonic() - begun, 20)
        self.assertTrue(server.disk.stands_still())
        time.sleep(max(0, 2 - (time.monotonic() - begun)))
        self.release(server)
        wait_until("it goes on", lambda: server.info().get("raft_stalled_ms") == 0)
        wait_until("it says so", lambda: "this server resumed after" in server.log())
        # The late answers went nowhere: each connection has its next answer next.
        for link in (writer, reader, late):
            wait_until("a leader", lambda l=link: (l.sendall(command("GET", "before")), hear(l))[1]
                       == b"$%d\r\n%s\r\n" % (len(role), role.encode()))
            link.close()
        wait_until("all is well", lambda: self.status(servers)[0] == 0 and
                   run(RAFTCTL, "health", "-c", servers.config)[0] == 0)

    def check_design(self, design):
        self.use(design)
        servers = self.start(self.cluster(settings=CALM + INLINE + "forward-timeout 1s\n"))
        leader = servers.wait_for_leader()
        self.check_one(servers, leader, "leader")
        servers.wait_for_leader()
        self.check_one(servers, servers.followers()[0], "follower")

    @keeps_clients
    def test_is_said_while_it_lasts_per_state(self):
        self.check_design("per-state")

    @keeps_clients
    def test_is_said_while_it_lasts_dispatch(self):
        self.check_design("dispatch")

    @keeps_clients
    def test_is_said_while_it_lasts_step(self):
        self.check_design("step")
