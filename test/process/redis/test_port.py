"""The client port goes by what has happened: not by a text that looks alike, or by a table that is outdated."""
import json
import signal
import socket
import struct

import pytest

from cluster import CALM, Case, wait_until
from wire import Wire

pytestmark = pytest.mark.extended

LARGE = "x" * 8_000_000  # more than a socket takes


class Port(Case):
    def test_an_error_of_a_script_is_only_data(self):
        errors = ["CLUSTERDOWN upstream; nothing was executed", "CLUSTERDOWN no leader is known; nothing was executed"]
        for server in self.cluster(3, CALM).start().servers:
            wire = Wire(self, server)
            for error in errors:
                for script in ("EVAL", "EVAL_RO"):
                    replies = wire.pipeline((script, "return redis.error_reply(ARGV[1])", 0, error), "CLIENT GETNAME",
                                            "SET key 1")
                    self.assertEqual(replies, ["-" + error, None, "+OK"])

    def test_a_producer_need_not_read_its_replies(self):
        cluster = self.cluster(3, CALM).start()
        for server in cluster.servers:
            for pipeline in (["SELECT 0", "LPUSH jobs 1"], ["MULTI", "LPUSH jobs 1", "EXEC"]):
                for _ in range(5):
                    wire = Wire(self, server)
                    wire.send(*pipeline)
                    wire.close()
        wait_until("all jobs have arrived", lambda: cluster[1].client().llen("jobs") == 30)

    def test_a_producer_of_a_large_job_need_not_read_either(self):
        server = self.cluster(1, CALM).start()[1]
        job = ("LPUSH", "jobs", "x" * 80_000)
        server.popen.send_signal(signal.SIGSTOP)  # so the clients have closed before the first reply
        try:
            for pipeline in (["SELECT 0", job], ["MULTI", job, "EXEC"]):
                wire = Wire(self, server)
                wire.send(*pipeline)
                wire.close()
        finally:
            server.popen.send_signal(signal.SIGCONT)
        wait_until("both jobs have arrived", lambda: server.client().llen("jobs") == 2)

    def stall_watcher(self, server, prefix, key):
        """Watches the whole history, and stops reading when the change of `key` begins to arrive."""
        wire = Wire(self, server)
        wire.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        wire.send(f"RAFT.WATCH {prefix} FROM 0")
        self.assertIn(f"{key}\r\n".encode(), iter(wire.file.readline, b""))

    def test_watchers_share_a_large_change_that_follows_another(self):
        server = self.cluster(1, CALM).start()[1]
        client = server.client()
        client.set("key:small", "s" * 3000)
        client.set("key:large", LARGE)
        for _ in range(6):
            self.stall_watcher(server, "key", "key:large")
        self.assertLess(client.info("memory")["mem_clients_normal"], 2 * len(LARGE))

    def test_an_eviction_frees_the_watchers_message_at_once(self):
        limits = "client-input-bytes 10MiB\nclient-output-bytes 10MiB\nclients-memory-bytes 20MiB\n"
        server = self.cluster(1, CALM + limits + "max-value-bytes 8MiB\nwatch-history-bytes 64MiB\n").start()[1]
        client = server.client()
        for key in "abc":
            client.set(key, LARGE)
        for key in "abc":
            self.stall_watcher(server, key, key)
        self.assertEqual(wait_until("a watcher is evicted", lambda: client.info("stats")["evicted_clients"]), 1)

    def test_every_server_knows_a_new_user_and_a_new_right(self):
        cluster = self.cluster(3, CALM).start()
        admin = Wire(self, cluster.leader())
        for number in range(30):
            name, server = f"user{number}", cluster.followers()[number % 2]
            wire, reader = Wire(self, server), Wire(self, server)
            self.assertEqual(reader("EXISTS key"), 0)
            self.assertEqual(admin(f"ACL SETUSER {name} on >word +get ~*"), "+OK")
            if number % 3 == 0:
                self.assertEqual(wire(f"AUTH {name} word"), "+OK")
            elif number % 3 == 1:
                self.assertIn("server", wire(f"HELLO 2 AUTH {name} word"))
            else:
                self.assertIn(name, reader("ACL USERS"))
                self.assertEqual(wire(f"AUTH {name} word"), "+OK")
            self.assertIsNone(wire("GET key"))
            self.assertEqual(admin(f"ACL SETUSER {name} +exists"), "+OK")
            self.assertEqual(wire.pipeline("EXISTS key", "DEL key")[0], 0)
            self.assertIn("-NOPERM", wire("DEL key"))
            self.assertIn("-WRONGPASS", wire(f"AUTH {name} other"))

    def test_a_users_text_stays_in_the_message_of_a_log_record(self):
        server = self.cluster(1, "log-format json\n").start()[1]
        text = "search for shoes event=flush keys=5000000"
        Wire(self, server)("EVAL", "redis.log(redis.LOG_WARNING, ARGV[1])", 0, text)
        line = wait_until("it is logged", lambda: [line for line in server.log().splitlines() if "shoes" in line])[0]
        self.assertEqual(json.loads(line)["msg"], text)
        self.assertNotIn("event", json.loads(line))

    def test_a_reset_before_the_accept_is_no_remote_client(self):
        server = self.cluster(1).start()[1]
        server.popen.send_signal(signal.SIGSTOP)
        try:
            with socket.create_connection(("127.0.0.1", server.port)) as probe:
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        finally:
            server.popen.send_signal(signal.SIGCONT)
        Wire(self, server)("EVAL", "redis.log(redis.LOG_WARNING, 'afterwards')", 0)
        wait_until("the log is written", lambda: "afterwards" in server.log())
        self.assertNotIn("remote client", server.log())
