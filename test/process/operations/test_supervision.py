"""raftd under a supervisor: what systemd hears of it, its log file, the journal's levels, and its unit."""
import os
import re
import shutil
import signal
import unittest

import pytest
import redis

from cluster import PATIENCE, RAFTD, TOP, Case, run, wait_until
from service_manager import Ear, environment

pytestmark = pytest.mark.extended

UNIT = os.path.join(TOP, "tools", "package", "mailraft@.service")


class Supervision(Case):
    def test_ready_before_there_is_a_leader_and_stopping_before_the_end(self):
        servers = self.cluster(3)
        servers.init()
        with Ear(self.directory) as ear:
            with environment(NOTIFY_SOCKET=ear.path, WATCHDOG_USEC="3000000"):
                servers[1].start()
            ready = ear.wait_for("^READY=1$")
            self.assertEqual(ready, 0)
            servers[1].raw().close()  # it listens
            ear.wait_for("^STATUS=no leader is known")
            for server in servers.servers[1:]:
                server.start()
            ear.wait_for("^STATUS=(leader|following server [23]) in term [0-9]+")
            ear.wait_for("^WATCHDOG=1$")
            servers[1].signal(signal.SIGHUP)
            reloading = ear.wait_for("^RELOADING=1\nMONOTONIC_USEC=[0-9]+$")
            ear.wait_for("^READY=1$", after=reloading)
            self.assertEqual(servers[1].end(signal.SIGTERM), 0)
            ear.wait_for("^STOPPING=1\nSTATUS=stopping")

    def test_the_log_file_is_opened_again(self):
        servers = self.cluster(1)
        servers.init()
        server, path = servers[1], os.path.join(self.directory, "raftd.log")
        server.start("--log-file", path)
        servers.wait_for_leader()
        os.rename(path, path + ".1")
        server.signal(signal.SIGUSR1)
        wait_until("there is a new one", lambda: os.path.exists(path) and os.path.getsize(path))
        with server.client() as client:
            client.set("a", "b")
        self.assertEqual(server.end(signal.SIGTERM), 0)
        with open(path + ".1") as old, open(path) as new:
            before, after = old.read(), new.read()
        self.assertIn("is up", before)
        self.assertNotIn("SIGTERM", before)
        self.assertIn("reopened", after)
        self.assertIn("stopping because of SIGTERM", after)
        self.assertEqual(server.log(), "")  # nothing went the old way
        self.assertEqual(os.stat(path).st_mode & 0o777, 0o600)

    def test_a_log_file_that_cannot_be_opened(self):
        servers = self.cluster(1)
        servers.init()
        server = servers[1]
        server.start("--log-file", os.path.join(self.directory, "absent", "raftd.log"))
        self.assertEqual(server.process.wait(PATIENCE), 74)
        server.process = None
        self.assertIn("open log file", server.log())

    def test_the_journal_is_told_how_grave_a_line_is(self):
        servers = self.cluster(1)
        servers.init()
        server = servers[1]
        open(server.log_path, "a").close()
        found = os.stat(server.log_path)
        with environment(JOURNAL_STREAM="%d:%d" % (found.st_dev, found.st_ino)):
            server.start()
        servers.wait_for_leader()
        self.assertEqual(server.end(signal.SIGTERM), 0)
        lines = server.log().splitlines()
        levels = {"error": 3, "warn": 4, "info": 6, "debug": 7}
        for line in lines:
            number, level = re.match("<([0-9])>time=[^ ]+ level=([a-z]+) ", line).groups()
            self.assertEqual(int(number), levels[level], line)
        self.assertGreater(len(lines), 2)

    def test_who_has_changed_a_setting_is_in_the_log(self):
        """By a client, all at once or nothing, or by the file that was read again."""
        servers = self.cluster(1)
        servers.init()
        server = servers[1]
        server.start()
        servers.wait_for_leader()
        with server.client() as client:
            client.execute_command("CONFIG", "SET", "heartbeat", "400ms", "election-timeout", "1s..2s")
            with self.assertRaisesRegex(redis.ResponseError, "related to argument 'nothing'"):
                client.execute_command("CONFIG", "SET", "heartbeat", "20ms", "nothing", "1")
            self.assertEqual(client.config_get("heartbeat"), {"heartbeat": "400ms"})
        log = server.log().replace('\\"', "'")
        self.assertRegex(log, r"heartbeat '50ms' -> '400ms', by client 127\.0\.0\.1:[0-9]+")
        self.assertRegex(log, r"election-timeout '.*' -> '1s\.\.2s', by client 127\.0\.0\.1:[0-9]+")
        with open(servers.config, "a") as config:
            config.write("leader-wait 3s\nmax-clients-per-address 10\n")
        server.signal(signal.SIGHUP)
        wait_until("the file was read to its end",
                   lambda: "reloaded, changed 3 settings" in server.log())
        log = server.log().replace('\\"', "'")
        self.assertIn("leader-wait '2s' -> '3s', by configuration reload", log)
        self.assertRegex(log, "max-clients-per-address 10; it stays 0 until restart")

    @unittest.skipUnless(shutil.which("systemd-analyze"), "there is no systemd here")
    def test_the_unit_is_one_and_leaves_little_open(self):
        """As systemd reads it; only the program stands elsewhere here, and there is no manual."""
        with open(UNIT) as unit:
            text = unit.read().replace("/usr/bin/raftd", RAFTD)
        text = re.sub("(?m)^Documentation=.*\n", "", text)
        path = os.path.join(self.directory, "mailraft@1.service")
        with open(path, "w") as unit:
            unit.write(text)
        code, said = run("systemd-analyze", "verify", "--man=no", path)
        self.assertEqual((code, said), (0, ""))
        code, said = run("systemd-analyze", "security", "--offline=true", "--threshold=20",
                         "--no-pager", path)
        self.assertEqual(code, 0, said)
