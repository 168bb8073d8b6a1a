"""One command line for every start: defaults, flags, variables, secret files and addresses."""
import glob
import os
import signal
import subprocess
import unittest

import pytest
import redis

from cluster import CALM, RAFTCTL, RAFTD, Case, die_with_parent, free_ports, run, wait_until
from conftest import can_unshare
from observing import get

pytestmark = pytest.mark.extended


def write(path, text):
    with open(path, "w", newline="", encoding="utf-8") as file:
        file.write(text)
    return path


def read(path):
    with open(path, newline="", encoding="utf-8") as file:
        return file.read()


class StartLine(Case):
    def spawn(self, *words, **options):
        process = subprocess.Popen(words, stdout=subprocess.PIPE, text=True, preexec_fn=die_with_parent, **options)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    @unittest.skipUnless(can_unshare(), "a private loopback for the default ports needs root")
    def test_no_arguments(self):
        network = self.spawn("unshare", "-n", "sh", "-c", "ip link set lo up && echo up && exec sleep infinity")
        self.assertEqual(network.stdout.readline(), "up\n")
        inside = ["nsenter", "-n", "-t", str(network.pid)]

        def call(*words):
            return run(*inside, *words, cwd=self.directory)
        self.assertEqual(call(RAFTCTL, "status")[0], 66)
        first = self.spawn(*inside, RAFTD, cwd=self.directory)
        banner = [first.stdout.readline() for _ in range(6)]
        self.assertIn(os.path.join(os.path.realpath(self.directory), "data", "1"), banner[1])
        self.assertEqual(call(RAFTCTL, "status", "--wait=60s")[0], 0)
        client = banner[2].split()[1:]
        self.assertEqual(call(*client, "set", "key", "durable")[1], "OK\n")
        first.kill()
        first.wait()
        self.spawn(*inside, RAFTD, cwd=self.directory)
        wait_until("the key is back", lambda: call(*client, "get", "key")[1] == "durable\n")
        elsewhere = os.path.join(self.directory, "second")
        os.mkdir(elsewhere)
        for _ in range(2):
            second = self.spawn(*inside, RAFTD, *banner[5].split()[1:], cwd=elsewhere)
            wait_until("it serves", lambda: call("redis-cli", "-p", "6002", "get", "key")[1] == "durable\n")
            wait_until("it votes", lambda: call(RAFTCTL, "member", "list")[1].count(" voter ") == 2)
            second.kill()
            second.wait()

    def test_flags_override_variables_override_the_file(self):
        cluster = self.cluster(1, "heartbeat 10ms\nslow-sync 1s\nleader-wait 3s\nclient-output-bytes 512MiB\n")
        server = cluster[1]
        server.port, http = free_ports(2)
        cluster.password = 'a "b" #c'
        environment = dict(
            os.environ, MAILRAFT_CONFIG=cluster.config, MAILRAFT_DATA=server.data, MAILRAFT_HEARTBEAT="20ms",
            MAILRAFT_SLOW_SYNC="2s", MAILRAFT_HEARTBAET="1s", MAILRAFT_PORT="tcp://x", MAILRAFT_USER="default",
            MAILRAFT_SERVERS="1 127.0.0.1:%d client=127.0.0.1:%d" % (server.peer_port, server.port),
            MAILRAFT_REQUIREPASS_FILE=write(server.data + ".password", "\ufeff%s\r\n" % cluster.password))
        with open(server.log_path, "w") as log:
            process = self.spawn(RAFTD, "--auto-init", "--heartbeat=25ms", "--heartbeat", "30ms",
                                 "--http-bind", "0.0.0.0:%d" % http, env=environment, stderr=log)
        code, text = run(RAFTCTL, "status", "--wait=60s", env=environment)
        self.assertEqual(code, 0, text)
        write(cluster.config, read(cluster.config).replace("leader-wait 3s", "leader-wait = 4s"))
        process.send_signal(signal.SIGHUP)
        wait_until("it reloads", lambda: "changed 1 settings" in server.log())
        with server.client() as client:
            found = client.config_get("*")
            client.config_set("leader-wait", "5s")
            client.config_rewrite()
        self.assertEqual([found[key] for key in ("heartbeat", "slow-sync", "leader-wait", "clients-memory-bytes")],
                         ["30ms", "2s", "4s", "1GiB"])
        self.assertIn("heartbeat 10ms\nslow-sync 1s\nleader-wait = 5s\n", read(cluster.config))
        self.assertEqual([line for line in server.log().splitlines() if "ignoring" in line],
                         ["raftd: ignoring MAILRAFT_HEARTBAET; did you mean MAILRAFT_HEARTBEAT?"])
        self.assertEqual(get(http, "/leader"), (200, "ok\n"))
        self.assertEqual([get(http, path)[0] for path in ("/metrics", "/readyz?verbose")], [401, 401])

    def test_variables_of_kubernetes_services_are_ignored(self):
        server = self.cluster(1)[1]
        variables = {}
        for service in ("", "_ADMIN", "_SENTINEL", "_CLIENT", "_HTTP", "_PEERS"):
            for suffix, value in (("PORT", "tcp://192.0.2.9:80"), ("PORT_80_TCP", "tcp://192.0.2.9:80"),
                                  ("PORT_80_TCP_PORT", "80"), ("SERVICE_HOST", "192.0.2.9"), ("SERVICE_PORT", "80")):
                variables[f"MAILRAFT{service}_{suffix}"] = value
        for words in (server.words("--init"), (RAFTCTL, "-c", server.cluster.config, "servers")):
            code, text = run(*words, env={**os.environ, **variables})
            self.assertEqual((code, "ignoring" in text), (0, False), text)
        self.assertEqual(run(*server.words(), env=dict(os.environ, MAILRAFT_SENTINEL_PORT="tcp"))[0], 78)

    def test_clients_get_announced_addresses_and_tools_the_real_ones(self):
        cluster = self.cluster(2, CALM + "redirect yes\nannounce 1 a.invalid:16001\nannounce 2 a.invalid:16002\n")
        port = 16000 + cluster.with_sentinels().start().wait_for_leader().number
        client, sentinel = cluster.followers()[0].client(), cluster.followers()[0].sentinel.client()
        self.assertEqual(sentinel.sentinel_get_master_addr_by_name("test"), ("a.invalid", port))
        self.assertEqual(client.role()[1:3], ["a.invalid", port])
        self.assertEqual(client.info("replication")["master_port"], port)
        self.assertEqual(set(client.execute_command("CLUSTER NODES")), {"a.invalid:16001", "a.invalid:16002"})
        self.assertRaisesRegex(redis.RedisError, f" a.invalid:{port}$", client.set, "key", 1)
        self.assertEqual(client.config_get("announce"), {"announce": "1 a.invalid:16001 2 a.invalid:16002"})
        for words in (("status", "--wait=60s", "--with=1", "--with=2"), ("backup", self.directory + "/backup.snap")):
            code, text = run(RAFTCTL, "-s", cluster.followers()[0].address, *words)
            self.assertEqual((code, "invalid" in text), (0, False), text)
        for value, message in (("1", "expected: announce ID"), ("0 a:1", "expected: announce ID"), ("1 a", "HOST:PORT"),
                               ("1 0.0.0.0:1", "can connect to"), ("1 a:1,1 b:1", "listed twice")):
            code, text = run(RAFTD, "--announce", value)
            self.assertEqual((code, message in text), (64, True), text)

    def test_health_warns_of_a_password_that_the_cluster_rejects(self):
        cluster = self.cluster(1, "requirepass first\n")
        cluster.password = "first"
        server = cluster.start()[1]
        for rules, verdict in ((("resetpass", ">second"), "password:warn requirepass"), ((">first",), "password:ok")):
            server.client().execute_command("ACL", "SETUSER", "default", *rules)
            cluster.password = "second"
            wait_until(verdict, lambda: verdict in server.client().execute_command("RAFT.HEALTH"))

    def test_refusals(self):
        server = self.cluster()[1]
        empty = write(server.data + ".empty", "\n")
        for words, variables, code, message in (
                (server.words("--heartbeat", "soon"), {}, 64, 'heartbeat: "soon"'),
                (server.words(), {"MAILRAFT_HEARTBEAT": "soon"}, 78, "MAILRAFT_HEARTBEAT"),
                (server.words("--requirepass-file", empty), {}, 78, "is empty"),
                (server.words("--cluster-secret-file", empty + "x"), {}, 78, "cluster-secret-file: open"),
                (server.words("--requirepass=a", "--requirepass-file", empty), {}, 78, "both set"),
                (server.words("--auto-init", "--bootstrap"), {}, 64, "second cluster"),
                ([RAFTD, "--auto-init", "-c", server.cluster.config], {}, 64, "host name"),
                ([RAFTD, "--auto-init", "--server", "1 a.invalid:1 client=a.invalid:2", "--peer-bind=127.0.0.1",
                  "--client-bind=127.0.0.1"], {}, 78, "not a loopback address")):
            got, text = run(*words, env=dict(os.environ, **variables), cwd=self.directory)
            self.assertEqual((got, message in text), (code, True), text)

    def test_redirects_follow_changed_addresses_and_name_no_wildcard(self):
        cluster = self.cluster(settings="redirect yes\n").start()
        cluster.wait_until_equal()
        cluster.end_all()
        for server in cluster.servers:
            cluster.move_server(server)
        write(cluster.config, read(cluster.config).replace("client=127.0.0.1", "client=0.0.0.0"))
        for server in cluster.servers:
            server.start()

        def redirected():
            with cluster.followers()[0].client(patient=False) as client:
                try:
                    client.set("key", 1)
                except redis.RedisError as error:
                    return str(error).endswith(" 127.0.0.1:%d" % cluster.wait_for_leader().port)
        wait_until("-MOVED names the leader's new address", redirected)
        code, text = run(RAFTCTL, "-c", cluster.config, "member", "move", "1")
        self.assertEqual((code, "0.0.0.0" in text), (0, False), text)

    def test_member_move_holds_until_the_servers_own_line_changes(self):
        cluster = self.cluster(count=1).start()
        server = cluster[1]

        def restart():
            server.end(signal.SIGTERM)
            server.start()
            wait_until("it leads", lambda: server.info().get("raft_leader_id") == 1)

        def recorded():
            return server.info()["raft_member_1"]["client"]

        def wait_for_line():
            wait_until("its line is recorded", lambda: recorded() == "127.0.0.1:%d" % server.port)
        original = read(cluster.config), server.peer_port, server.port
        cluster.move_server(server)
        restart()
        wait_for_line()
        public = "localhost:%d" % server.port
        code, text = run(RAFTCTL, "-c", cluster.config, "member", "move", "1", "127.0.0.1:%d" % server.peer_port,
                         public)
        self.assertEqual(code, 0, text)
        cluster.add_server()
        restart()
        wait_until("no announcement is pending", lambda: "announcer" not in run(
            "grep", "-sh", "", *glob.glob("/proc/%d/task/*/comm" % server.process.pid))[1])
        self.assertEqual(recorded(), public)
        text, server.peer_port, server.port = original
        write(cluster.config, text)
        restart()
        wait_for_line()

    def test_remove_the_server_that_is_asked(self):
        leader = self.cluster().start().wait_for_leader()
        code, text = run(RAFTCTL, "-s", "127.0.0.1:%d" % leader.port, "member", "remove", str(leader.number))
        self.assertEqual((code, text.count(" voter ")), (0, 2), text)


class SavedFiles(Case):
    CLEAN = "server 1 h:1 client=h:2\ncluster-id c\nredirect yes\nround-bytes 64MiB\n"

    def conf(self, *words, code=0):
        got, text = run(RAFTCTL, "conf", "-c", os.path.join(self.directory, "c"), *words)
        self.assertEqual(got, code, text)
        return text.strip()

    def test_forms_are_read_and_edited_alike(self):
        lines = self.CLEAN.splitlines(keepends=True)
        for text in ("\ufeff" + self.CLEAN, self.CLEAN.replace("\n", "\r\n"), self.CLEAN.replace(" ", "\t"),
                     self.CLEAN.upper(), self.CLEAN.rstrip(), self.CLEAN.replace("yes", "true").replace("MiB", "Mi"),
                     *("".join(line.replace(" ", sign, 1) for line in lines) for sign in (" = ", "=", "= "))):
            path = write(os.path.join(self.directory, "c"), text)
            self.assertEqual((self.conf("get", "redirect"), self.conf("get", "round-bytes")), ("yes", "64MiB"))
            self.conf("add-server", "1", "h:3", "h:4", code=78)
            self.assertEqual(read(path), text)
            self.conf("add-server", "2", "h:3", "h:4")
            self.conf("remove-server", "1")
            self.conf("set", "redirect", "no", "http-token-file", 'a "b" #c')
            self.assertEqual(run(RAFTCTL, "servers", "-c", path), (0, "2 h:3 h:4\n"))
            self.assertEqual((self.conf("get", "redirect"), self.conf("get", "http-token-file"), self.conf("next-id")),
                             ("no", 'a "b" #c', "3"))

    def test_errors_name_the_cause(self):
        raftsim = os.path.join(os.path.dirname(RAFTD), "raftsim")
        path = os.path.join(self.directory, "c")
        for data, cause in ((b"# comment\rrun 1s\r", "CR alone"), ("run 1s".encode("utf-16"), "UTF-16")):
            with open(path, "wb") as file:
                file.write(data)
            self.assertIn(cause, self.conf("get", "redirect", code=78))
            self.assertIn(cause, run(raftsim, "play", path)[1])
        code, text = run(raftsim, "play", write(path, "# nothing\ncluster 3\n"))
        self.assertTrue(code != 0 and "the scenario is empty" in text, text)
        self.assertEqual(run(raftsim, "play", write(path, "\ufeffcluster 3\r\nelect\t1"))[0], 0)
