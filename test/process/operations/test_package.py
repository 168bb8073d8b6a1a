"""The Debian packages, on machines of their own with a real systemd (make package-test): installed, run, upgraded
while clients write, removed. PACKAGES is the folder with the packages."""
import json
import os
import subprocess
import tempfile
import time
import unittest

import pytest

import machine
from cluster import PATIENCE, TOP, run, wait_until
from debs import PACKAGES, RESTART_FAILED, later_package, package
from fixtures import newest_level

CONFIG = "/etc/mailraft/cluster.conf"

# Writes one key after the other until /run/enough is there, at whichever server takes it, and says what became
# of that: how many were written, what was answered besides OK, and the longest pause.
CLIENT = r"""
import json, os, time, redis
ports, at, done, said, longest = [6001, 6002, 6003], 0, 0, {}, 0
client = redis.Redis(port=ports[at], socket_timeout=20)
last = time.monotonic()
while not os.path.exists("/run/enough"):
    try:
        client.set("key:%d" % done, done)
    except redis.RedisError as error:  # the same key again, at the next one
        word = type(error).__name__ if isinstance(error, redis.ConnectionError) else str(error).split()[0]
        if "Connection refused" not in str(error):  # else nothing was sent: it looks for a server that listens
            said[word] = said.get(word, 0) + 1
        at = (at + 1) % 3
        client = redis.Redis(port=ports[at], socket_timeout=20)
        time.sleep(0.01)
        continue
    now = time.monotonic()
    longest, last, done = max(longest, now - last), now, done + 1
lost = [i for i in range(done) if client.get("key:%d" % i) != b"%d" % i]
print(json.dumps({"done": done, "said": said, "longest": longest, "lost": lost}))
"""


@unittest.skipUnless(PACKAGES, "PACKAGES names no folder with packages: make package-test does")
@pytest.mark.separate
class Manual(unittest.TestCase):
    def test_no_link_is_dead(self):
        with tempfile.TemporaryDirectory() as root:
            for name in ("mailraft", "mailraft-tools"):
                self.assertEqual(run("dpkg-deb", "--extract", package(name), root), (0, ""))
                code, text = run("python3", "-B", os.path.join(TOP, "tools/docs/check_installed.py"), root + "/usr")
                self.assertEqual(code, 0, text)


@unittest.skipUnless(PACKAGES, "PACKAGES names no folder with packages: make package-test does")
@pytest.mark.separate
class Package(machine.Case):
    def setUp(self):
        super().setUp()
        self.machine = machine.Machine(self.directory)
        self.addCleanup(self.machine.close)

    def install(self, *paths):
        """Returns what dpkg said."""
        for path in paths:
            self.machine.copy(path, "/root/" + os.path.basename(path))
        return self.machine.must("dpkg", "--install", *["/root/" + os.path.basename(path) for path in paths],
                                 timeout=2 * PATIENCE)

    def start_cluster(self):
        for number in (1, 2, 3):
            self.machine.must("runuser", "-u", "mailraft", "--", "raftd", "--config=/etc/mailraft/cluster.conf",
                              "--id=%d" % number, "--data=/var/lib/mailraft/%d" % number,
                              "--bootstrap" if number == 1 else "--init")
        self.machine.must("systemctl", "enable", "--now", *["mailraft@%d" % number for number in (1, 2, 3)])
        self.machine.must("raftctl", "status", "--config=/etc/mailraft/cluster.conf", "--wait=60s", "--with=1",
                          "--with=2", "--with=3")

    def state(self, number, what):
        return self.machine.must("systemctl", "show", "--value", "--property=" + what,
                                 "mailraft@%d" % number).strip()

    def test_from_the_first_start_to_the_purge(self):
        self.install(package("mailraft"))
        # Without it, a stopping server replies -CLUSTERDOWN, and the upgrade is not free of errors.
        self.machine.must("sh", "-c", "echo stop-grace 1s >>/etc/mailraft/cluster.conf")
        self.start_cluster()
        for number in (1, 2, 3):
            self.assertEqual(self.state(number, "ActiveState"), "active")
            self.assertRegex(self.state(number, "StatusText"), "^(leader|following server [123]) in term")
        journal = self.machine.must("journalctl", "--unit=mailraft@1", "--output=json", "--no-pager")
        priorities = {json.loads(line).get("PRIORITY") for line in journal.splitlines() if "raftd" in line}
        self.assertIn("6", priorities)
        self.upgrade_under_load()
        self.machine.must("systemctl", "reload", "mailraft@2")
        self.machine.must("dpkg", "--remove", "mailraft")
        self.assertEqual(self.machine.run("pgrep", "raftd")[1], "")
        said = self.machine.must("dpkg", "--purge", "mailraft")
        self.assertIn("kept the data in /var/lib/mailraft", said)
        self.assertEqual(self.machine.run("test", "-e", "/etc/mailraft/cluster.conf")[0], 1)
        self.assertIn("metadata", self.machine.must("ls", "/var/lib/mailraft/3"))
        self.come_back()

    def upgrade_under_load(self):
        """Leadership is handed over, so that nobody waits for an election, and nothing is lost."""
        later = later_package(self.directory)
        before = [self.state(number, "MainPID") for number in (1, 2, 3)]
        self.machine.put("/root/client.py", CLIENT)
        client = subprocess.Popen(self.machine.words("/usr/bin/python3", "/root/client.py"), stdout=subprocess.PIPE,
                                  text=True)
        time.sleep(1)
        said = self.install(later)
        self.assertNotRegex(said, RESTART_FAILED)
        time.sleep(1)
        self.machine.must("touch", "/run/enough")
        figures = json.loads(client.communicate(timeout=2 * PATIENCE)[0])
        print("upgraded under load: %(done)d writes, longest pause %(longest).3f s, said %(said)r" % figures)
        after = [self.state(number, "MainPID") for number in (1, 2, 3)]
        self.assertFalse(set(before) & set(after))
        self.assertEqual(figures["lost"], [])
        self.assertGreater(figures["done"], 100)
        self.assertEqual(figures["said"], {})
        version = self.machine.must("dpkg-query", "--show", "--showformat=${Version}", "mailraft")
        self.assertTrue(version.endswith("+next"))

    def come_back(self):
        """Installed again it goes on with the data."""
        self.install(package("mailraft"))
        self.machine.must("systemctl", "start", *["mailraft@%d" % number for number in (1, 2, 3)])
        self.machine.must("raftctl", "status", "--config=/etc/mailraft/cluster.conf", "--wait=60s")
        self.assertEqual(wait_until("a key is read", lambda: self.machine.run("redis-cli", "-p", "6002", "get",
                                                                              "key:7")[1].strip()), "7")

    def test_the_gateway_from_the_installation_to_the_purge(self):
        self.install(package("mailraft"))
        self.assertEqual(self.machine.run("pgrep", "^raft")[1], "")
        self.assertEqual(self.machine.run("systemctl", "is-enabled", "mailraft-gateway")[1], "disabled\n")
        self.assertIn("--prefer-first", self.machine.must("man", "-P", "cat", "raftgate"))
        self.machine.put("/etc/mailraft/gateway.env", "HOSTS=localhost:6001 localhost:6002 localhost:6003\n")
        self.machine.must("systemctl", "enable", "--now", "mailraft-gateway")
        self.start_cluster()
        self.assertEqual(self.machine.must("redis-cli", "incr", "n"), "1\n")
        before = self.machine.must("pgrep", "raftgate")
        self.assertIn("mailraft-gateway still runs the old version", self.install(later_package(self.directory)))
        self.assertEqual(self.machine.must("pgrep", "raftgate"), before)
        self.assertEqual(self.machine.must("redis-cli", "incr", "n"), "2\n")
        self.assertNotIn("gateway.env", self.machine.must("dpkg", "--purge", "mailraft"))
        self.assertEqual(self.machine.run("pgrep", "^raft")[1], "")

    def test_an_upgrade_keeps_an_edited_file_and_the_way_back(self):
        self.install(package("previous/mailraft"))
        self.machine.must("sh", "-c", "printf 'hold-feature-level yes\nelection-timeout 1s..2s\n' >>" + CONFIG)
        before = self.machine.must("cat", CONFIG)
        self.start_cluster()
        self.assertEqual(self.machine.must("redis-cli", "-p", "6001", "set", "key", "kept"), "OK\n")
        later = later_package(self.directory)
        for path in (later, package("previous/mailraft"), later):
            self.assertNotRegex(self.install(path), RESTART_FAILED)  # a prompt would fail: there is no input
            self.assertEqual(self.machine.must("cat", CONFIG), before)
        self.assertRegex(self.machine.must("raftctl", "upgrade"), rf"raised from \d+ to {newest_level()}\n")
        self.assertEqual(self.machine.must("redis-cli", "-p", "6002", "get", "key"), "kept\n")

    def test_only_a_first_installation_gets_the_new_example(self):
        self.install(package("previous/mailraft"))
        before = self.machine.must("cat", CONFIG)
        later = later_package(self.directory)
        for ending in ("--remove", "--purge"):
            self.install(later)
            self.assertEqual(self.machine.must("cat", CONFIG), before)
            self.machine.must("dpkg", ending, "mailraft")
        self.machine.must("test", "!", "-e", "/etc/mailraft")
        self.install(later)
        self.assertNotEqual(self.machine.must("cat", CONFIG), before)
        self.assertEqual(self.machine.must("stat", "-c", "%U:%G %a", CONFIG), "root:mailraft 640\n")

    def test_a_server_that_hangs_is_started_anew(self):
        """systemd kills who feeds the watchdog no more, and does not start who has no data."""
        self.install(package("mailraft"))
        self.machine.put("/etc/systemd/system/mailraft@.service.d/fast.conf", "[Service]\nWatchdogSec=2s\n")
        self.machine.must("systemctl", "daemon-reload")
        self.assertNotEqual(self.machine.run("systemctl", "start", "mailraft@1")[0], 0)
        self.start_cluster()
        before = self.state(2, "MainPID")
        self.machine.must("kill", "-STOP", before)
        wait_until("it was started anew", lambda: self.state(2, "MainPID") not in ("0", before))
        self.assertEqual(self.state(2, "NRestarts"), "1")

    def test_a_program_with_a_server_inside(self):
        """Three of them count together, by TCP and by HTTP."""
        self.install(*[package(name) for name in ("libmailraft0", "libmailraft-dev", "libmailraft-http0",
                                                  "libmailraft-http-dev")])
        with open(os.path.join(TOP, "tools", "examples", "library", "counter.c")) as file:
            source = file.read()
        over_http = source.replace("<mailraft.h>", "<mailraft.h>\n#include <mailraft_http.h>").replace(
            "    options.data = data;", "    options.transport = mailraft_http_create();\n    options.data = data;")
        for name, text, library in (("tcp", source, "mailraft"), ("http", over_http, "mailraft-http")):
            self.machine.put("/root/%s/counter.c" % name, text)
            self.machine.must("sh", "-c", "cd /root/%s && cc -Wall -Werror counter.c -o counter "
                              "$(pkg-config --cflags --libs %s)" % (name, library))
            self.assertIn("lib%s.so.0 => /lib" % library, self.machine.must("ldd", "/root/%s/counter" % name))
            self.count_together("/root/" + name)
        for page in ("mailraft_create", "mailraft_http_create"):
            self.assertIn(page, self.machine.must("man", "-P", "cat", page))

    def count_together(self, directory):
        counters = [subprocess.Popen(self.machine.words("env", "-C", directory, "./counter", str(number)),
                                     stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True)
                    for number in (1, 2, 3)]

        def add(number, amount):
            counters[number - 1].stdin.write("%d\n" % amount)
            counters[number - 1].stdin.flush()
            return counters[number - 1].stdout.readline().strip()
        wait_until("there is a leader", lambda: add(3, 0) == "0")
        self.assertEqual([add(1, 5), add(2, 6), add(3, -1)], ["5", "11", "10"])
        for counter in counters:
            counter.communicate()
            self.assertEqual(counter.returncode, 0)
