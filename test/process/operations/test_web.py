"""What raftd answers by HTTP, on real servers: who is asked, what is told, and to whom."""
import contextlib
import os
import re
import shutil
import signal
import socket
import ssl
import subprocess
import threading
import time
import unittest

import pytest

from cluster import CALM, PATIENCE, Case, free_http_base, run, wait_until
from garbage import samples, throw
from tls_clusters import first_bytes
from observing import get

pytestmark = pytest.mark.extended

PROMTOOL = shutil.which("promtool")


def metrics(port):
    """{name with its labels: value}"""
    status, text = get(port, "/metrics")
    assert status == 200, text
    return {name: float(value) for name, value in re.findall(r"^([a-z][^#\n]*) (\S+)$", text, re.M)}


class Web(Case):
    def start(self, count=3, settings=""):
        """A cluster whose servers have `web`, the port of each."""
        base = free_http_base(count)
        servers = self.cluster(count, CALM + "http-base 127.0.0.1:%d\n" % base + settings)
        for server in servers.servers:
            server.web = base + server.number
        return servers.start()

    def test_who_is_ready_and_who_leads(self):
        servers = self.start()
        leader = servers.wait_for_leader()
        for server in servers.servers:
            wait_until("it is ready", lambda s=server: get(s.web, "/readyz") == (200, "ready\n"))
            self.assertEqual(get(server.web, "/livez"), (200, "ok\n"))
            status, text = get(server.web, "/leader")
            self.assertEqual(status, 200 if server is leader else 503)
            self.assertIn("server %d leads" % leader.number, text)
        self.assertEqual(get(leader.web, "/readyz?verbose")[1].split("\n")[1], "disk ok")
        self.assertEqual(get(leader.web, "/nothing")[0], 404)
        # One that is left alone says why it is not ready, and is alive.
        others = servers.followers()
        for server in others:
            server.signal(signal.SIGSTOP)
        status, text = wait_until("it steps down", lambda: (lambda a: a if a[0] == 503 else None)(
            get(leader.web, "/readyz")))
        self.assertIn("leader fail: no leader", text)
        self.assertEqual(get(leader.web, "/livez")[0], 200)
        self.assertEqual(get(leader.web, "/leader")[0], 503)
        for server in others:
            server.signal(signal.SIGCONT)
        wait_until("it is ready again", lambda: get(leader.web, "/readyz")[0] == 200)

    def test_metrics(self):
        servers = self.start()
        leader = servers.wait_for_leader()
        with leader.client() as client:
            for count in range(200):
                client.set("key:%d" % count, "x" * 100)
                client.get("key:%d" % count)
        servers.wait_until_equal()
        for server in servers.servers:
            found = metrics(server.web)
            info = server.info()
            self.assertEqual(found["mailraft_leads"], server is leader)
            self.assertEqual(found["mailraft_leader_id"], leader.number)
            self.assertEqual(found["mailraft_keys"], 200)
            self.assertGreaterEqual(info["raft_last_applied"], found["mailraft_applied_index"])
            for what in ("sync", "metadata", "round", "apply"):
                name = "mailraft_%s_seconds" % what
                self.assertGreater(found[name + "_count"], 0)
                self.assertEqual(found[name + '_bucket{le="+Inf"}'], found[name + "_count"])
                below = [value for key, value in found.items() if key.startswith(name + "_bucket")]
                self.assertEqual(below, sorted(below))
            self.assertEqual(found['mailraft_check{check="disk"}'], 0)
        found = metrics(leader.web)
        for what in ("commit", "read"):
            self.assertGreater(found["mailraft_%s_seconds_count" % what], 0)
            self.assertLess(found["mailraft_%s_seconds_sum" % what], PATIENCE)
        follower = servers.followers()[0]
        self.assertIn('mailraft_peer_lag_entries{peer="%d"}' % follower.number, found)
        self.assertGreaterEqual(found["mailraft_commands_total"], 400)

    @unittest.skipUnless(PROMTOOL, "promtool is not installed: tools/setup metrics")
    def test_metrics_are_as_prometheus_wants_them(self):
        servers = self.start()
        for server in servers.servers:
            done = subprocess.run([PROMTOOL, "check", "metrics"], input=get(server.web, "/metrics")[1],
                                  text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                  timeout=PATIENCE)
            self.assertEqual((done.returncode, done.stdout), (0, ""))

    def test_those_that_only_stay_keep_nobody_out(self):
        servers = self.start(1)
        staying = []
        done = threading.Event()

        def come(count):
            for _ in range(count):
                caller = socket.create_connection(("127.0.0.1", servers[1].web), PATIENCE)
                self.addCleanup(caller.close)
                caller.sendall(b"GET /livez HTTP/1.1\r\nX: ")
                staying.append(caller)

        def say_little():
            while not done.wait(0.2):
                for caller in list(staying):
                    with contextlib.suppress(OSError):
                        caller.send(b"x")
        come(64)
        talker = threading.Thread(target=say_little)
        talker.start()
        self.addCleanup(talker.join)
        self.addCleanup(done.set)
        for _ in range(10):
            self.assertEqual(get(servers[1].web, "/livez"), (200, "ok\n"))
            come(20)  # who was hung up on comes again

    def test_others_need_a_token(self):
        token = os.path.join(self.directory, "token")
        with open(token, "w") as file:
            file.write("open sesame\n")
        base = free_http_base(1)
        servers = self.cluster(1, "http-base 0.0.0.0:%d\n" % base)
        servers.init()
        code, text = run(*servers[1].words())
        self.assertEqual(code, 78, text)
        self.assertIn("http-token-file is required", text)
        with open(servers.config, "a") as config:
            config.write("http-token-file %s\n" % token)
        servers[1].start()
        wait_until("it answers", lambda: get(base + 1, "/livez", Authorization="Bearer open sesame")
                   if "serving HTTP" in servers[1].log() else None)
        for given in ({}, {"Authorization": "Bearer open"}, {"Authorization": "Bearer open sesamE"},
                      {"Authorization": "Bearer open sesame!"}, {"Authorization": "open sesame"}):
            self.assertEqual(get(base + 1, "/metrics", **given)[0], 401, given)
        self.assertEqual(get(base + 1, "/livez", Authorization="Bearer open sesame")[0], 200)
        wait_until("refusals are logged", lambda: "at 127.0.0.1 sent a missing or invalid token" in servers[1].log())
        self.assertNotIn("sesam", servers[1].log())

    def test_bad_input_is_logged_within_bounds(self):
        server = self.start(1)[1]
        began = time.monotonic()
        for data in (b"", b"GET /livez HTTP/1.0\r\n\r\n"):
            throw(server.web, data)
        self.assertNotIn("an HTTP client", server.log())
        for data in (first_bytes(ssl.create_default_context()), b"GET /" + b"x" * 100000, b"GET / HTTP/9.9\r\n\r\n",
                     b"GET / HTTP/1.1\r\n" + b"X: y\r\n" * 20000, *samples("resp"),
                     b"POST / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\nfffffffffffffffff\r\n"):
            throw(server.web, data)
        self.assertEqual(get(server.web, "/livez"), (200, "ok\n"))
        lines = wait_until("it is logged", lambda: server.log().count("at 127.0.0.1 sent an invalid request"))
        self.assertLessEqual(lines, 10 + 10 * ((time.monotonic() - began) // 10))
