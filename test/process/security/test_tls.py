"""TLS: who may talk to a server with which certificate, while certificates change and strangers say
what they like."""
import contextlib
import os
import random
import re
import shlex
import shutil
import signal
import socket
import ssl
import subprocess

import pytest
import redis

from cluster import (BUILD, CALM, PATIENCE, RAFTCLUSTER, RAFTCTL, RAFTD, TOP, Case, Load, free_ports, run,
                     wait_until)
from mailraft.harness.authority import Authority
from tls_clusters import Tls, first_bytes

pytestmark = pytest.mark.extended


class Clients(Tls):
    def test_one_port_for_both(self):
        server = self.prepare().start()[1]
        value = "v" * 3000000
        with self.client(server) as client, server.client() as plain:
            self.assertTrue(client.set("large", value))
            self.assertEqual(plain.get("large"), value)
            with client.pipeline(transaction=False) as pipeline:
                for i in range(2000):
                    pipeline.set("k%d" % i, i)
                    pipeline.get("k%d" % i)
                self.assertEqual(pipeline.execute()[1::2], [str(i) for i in range(2000)])
            with client.pubsub() as heard:
                heard.subscribe("news")
                self.assertEqual(heard.get_message(timeout=PATIENCE)["type"], "subscribe")
                plain.publish("news", "hello")
                self.assertEqual(heard.get_message(timeout=PATIENCE)["data"], "hello")
        self.assertEqual(self.cli(server, "get", "k7"), "7")
        for version in ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3:
            context = self.context()
            context.minimum_version = context.maximum_version = version
            connection = self.connect(server, context)
            connection.sendall(b"GET k8\r\n")
            self.assertEqual(connection.recv(100), b"$1\r\n8\r\n")

    def test_plain_ones_are_refused_where_it_is_required(self):
        cluster = self.prepare(settings="client-tls offer\n").start()
        server = cluster[1]
        with server.client() as before:
            before.set("k", "v")
            with self.client(server) as client:
                client.config_set("client-tls", "require")
            self.assertEqual(before.get("k"), "v")  # it stands
        with server.raw() as plain:  # redis-py 6 discards the error, as a reply to its CLIENT SETINFO
            plain.sendall(b"*2\r\n$3\r\nGET\r\n$1\r\nk\r\n")
            self.assertRegex(plain.recv(1000), b"^-.*TLS only")
        code, text = run(RAFTCTL, "status", "-s", "127.0.0.1:%d" % server.port)
        self.assertEqual(code, 69, text)
        self.assertIn("TLS only", text)
        code, text = run(RAFTCTL, "status", "-s", "127.0.0.1:%d" % server.port, "--cacert",
                         self.authority.certificate)
        self.assertEqual(code, 0, text)
        code, text = run(RAFTCTL, "member", "-s", "127.0.0.1:%d" % server.port, "list")
        self.assertEqual(code, 69, text)
        self.assertIn("TLS only", text)
        self.assertNotIn("force-new-cluster", text)
        for words in ("status",), ("health",), ("member", "list"):  # though the file says "offer"
            code, text = run(RAFTCTL, *words, cwd=os.path.dirname(cluster.config))
            self.assertEqual(code, 0, text)
        with open(cluster.config) as config:
            text = config.read()
        with open(cluster.config, "w") as config:
            config.write(text.replace("client-tls offer", "client-tls require"))
        code, text = run(RAFTCTL, "backup", "-c", cluster.config, os.path.join(self.directory, "backup"))
        self.assertEqual(code, 0, text)

    def test_certificates_of_clients(self):
        server = self.prepare(settings="client-tls offer\ntls-auth-clients yes\n").start()[1]
        self.assertRaises(redis.RedisError, self.client(server, patient=False).ping)
        self.authority.sign("somebody", "DNS:somebody")
        with self.client(server, ssl_certfile=self.authority.path("somebody.crt"),
                         ssl_keyfile=self.authority.path("somebody.key")) as client:
            self.assertTrue(client.ping())
        other = Authority(os.path.join(self.directory, "other"))
        other.sign("somebody", "DNS:somebody")
        self.assertRaises(redis.RedisError, self.client(
            server, patient=False, ssl_certfile=other.path("somebody.crt"),
            ssl_keyfile=other.path("somebody.key")).ping)
        wait_until("it is logged", lambda: "was refused: its certificate is not accepted" in server.log())

    def test_new_certificates_without_a_lost_connection(self):
        server = self.prepare(days=20).start()[1]
        standing = self.connect(server)
        old = standing.getpeercert()["serialNumber"]
        wait_until("its end is said", lambda: re.search("expires in (19|20) days", server.log()))
        text = run(RAFTCTL, "status", "-s", "127.0.0.1:%d" % server.port)[1]
        self.assertRegex(text, "its certificate expires in (19|20) days")
        with open(self.authority.path("1.key"), "w") as key:
            key.write("no key")
        server.signal(signal.SIGHUP)
        wait_until("it is not taken", lambda: "the old certificates stay in use" in server.log())
        self.assertEqual(self.connect(server).getpeercert()["serialNumber"], old)
        self.sign(1)  # without a signal: it is noticed
        wait_until("it is taken",
                   lambda: self.connect(server).getpeercert()["serialNumber"] != old)
        standing.sendall(b"PING\r\n")
        self.assertEqual(standing.recv(100), b"+PONG\r\n")
        self.assertNotIn("certificate", run(RAFTCTL, "status", "-s", "127.0.0.1:%d" % server.port)[1])

    def test_a_worse_certificate_is_not_taken(self):
        server = self.prepare().start()[1]
        old = self.connect(server).getpeercert()["serialNumber"]
        for sign, sentence in (
                (lambda: self.sign(1, days=0), r"certificate \S+/1.crt, or one in its chain, has expired"),
                (lambda: self.authority.sign("1", "DNS:server-2.test", "DNS:localhost"),
                 r"certificate \S+/1.crt is for another server, not for server-1.test")):
            sign()
            server.signal(signal.SIGHUP)
            wait_until("it is not taken", lambda s=sentence: re.search(
                "reload failed; the old certificates stay in use: " + s, server.log()))
            self.assertEqual(self.connect(server).getpeercert()["serialNumber"], old)
            for command in "health", "status":
                code, text = run(RAFTCTL, command, "-s", "127.0.0.1:%d" % server.port)
                self.assertEqual(code, 0, text)
                self.assertRegex(text, "certificate .*could not be reloaded: " + sentence)
        self.sign(1)
        wait_until("it is taken",
                   lambda: self.connect(server).getpeercert()["serialNumber"] != old)
        self.assertNotIn("certificate", run(RAFTCTL, "health", "-s", "127.0.0.1:%d" % server.port)[1])

    def test_whatever_comes(self):
        """Bytes that begin like TLS and are none; greetings cut short, and changed; those who say
        nothing more. All others are served meanwhile."""
        server = self.prepare().start()[1]
        chance = random.Random(1)
        hello = first_bytes(self.context())
        with self.client(server) as client:
            for i in range(300):
                size = chance.randrange(1, len(hello))
                wrong = bytearray(hello)
                wrong[chance.randrange(1, len(hello))] ^= 1 << chance.randrange(8)
                with server.raw() as stranger:
                    stranger.sendall((b"\x16" + chance.randbytes(size), hello[:size], wrong,
                                      b"\x16\x03\x01\xff\xff" + bytes(70000))[i % 4])
                if i % 50 == 0:
                    self.assertTrue(client.set("k", i))
            quiet = [server.raw() for _ in range(50)]
            for connection in quiet:
                connection.sendall(hello[:100])
            self.assertEqual(client.get("k"), "250")
            for connection in quiet:
                connection.close()
            wait_until("only we are there", lambda: client.info("clients")["connected_clients"] == 1)
        self.assertRegex(server.log(), r"at 127\.0\.0\.1:\d+ was refused: TLS: ")
        self.assertIsNone(server.process.poll())

    def test_wrong_settings_are_said(self):
        cluster = self.prepare()
        server = cluster[1]
        for change, sentence in (
                (lambda text: text.replace("tls-key-file", "#"), "must be set together"),
                (lambda text: text.replace("{id}.crt", "nobody.crt"),
                 "nobody.crt: No such file or directory"),
                (lambda text: text.replace("{id}.key", "authority.key"), "key values mismatch"),
                (lambda text: text.replace("tls-", "#tls-"), "client-tls needs a certificate")):
            with open(cluster.config) as config:
                before = config.read()
            with open(cluster.config, "w") as config:
                config.write(change(before))
            if not os.path.exists(server.data):
                run(*server.words("--bootstrap"))
            done = subprocess.run(server.words(), capture_output=True, text=True, timeout=PATIENCE)
            self.assertEqual(done.returncode, 78, done.stderr)
            self.assertIn(sentence, done.stderr)
            with open(cluster.config, "w") as config:
                config.write(before)


class Trial(Case):
    def test_one_word(self):
        """raftcluster start --tls: an authority, certificates, and all speak TLS."""
        cluster = self.cluster(3, CALM).claim_next_ports()
        data = os.path.join(self.directory, "data")

        def raftcluster(*words):
            code, text = run(RAFTCLUSTER, "-c", cluster.config, "-d", data, "-w", "%ds" % PATIENCE, *words,
                             timeout=2 * PATIENCE)
            self.assertEqual(code, 0, text)
            return text
        self.addCleanup(run, RAFTCLUSTER, "-c", cluster.config, "-d", data, "stop")
        hint = re.search("redis-cli .*", raftcluster("start", "--tls")).group()
        self.assertIn("--tls", hint)
        self.assertEqual(run(*shlex.split(hint))[1].strip(), "OK")
        for number in 1, 2, 3:
            with open(os.path.join(data, "%d.log" % number)) as log:
                self.assertRegex(log.read(), "connected to server . at .* with TLS")
        for words in ("start", "--tls"), ("start",):  # once more, when all that it had made is gone
            raftcluster("stop")
            shutil.rmtree(data)
            hint = re.search("redis-cli .*", raftcluster(*words)).group()
            self.assertEqual(run(*shlex.split(hint))[1].strip(), "OK")
        raftcluster("add")  # it gets a certificate, too
        self.assertIn("4 of 4 voters follow it", raftcluster("status"))


class Tools(Tls):
    def test_one_certificate_for_all(self):
        """Where clients have to show one: it is named once, in the environment."""
        cluster = self.prepare(3, "client-tls require\ntls-auth-clients yes\npeer-tls require\n").claim_next_ports()
        self.authority.sign("operator", "DNS:operator")
        names = {"MAILRAFT_CERT": self.authority.path("operator.crt"),
                 "MAILRAFT_KEY": self.authority.path("operator.key")}
        words = RAFTCLUSTER, "-c", cluster.config, "-d", os.path.join(self.directory, "data"), "-w"
        self.addCleanup(run, *words, "1s", "stop")

        def raftcluster(*more):
            code, text = run(*words, "%ds" % PATIENCE, *more, timeout=2 * PATIENCE, env=os.environ | names)
            self.assertEqual(code, 0, text)
            return text
        raftcluster("start")
        self.assertIn("3 of 3 voters follow it", raftcluster("restart", "1"))
        self.sign(4)
        raftcluster("add")
        self.assertIn("4 of 4 voters follow it", raftcluster("status"))
        code, text = run(*words, "1s", "add")
        self.assertEqual(code, 69, text)
        self.assertIn("MAILRAFT_CERT", text)
        self.assertNotIn("force-new-cluster", text)


class Peers(Tls):
    def set_all(self, cluster, mode):
        for server in cluster.running():
            with server.client() as client:
                client.config_set("peer-tls", mode)

    def assert_tls(self, cluster, count=2):
        """Each one's newest connection to each other one has TLS."""
        def are_safe():
            for server in cluster.running():
                calls = re.findall(r"connected to server (\d+) at [^ \"]+( with TLS)?", server.log())
                newest = dict(calls)
                if len(newest) < count or not all(newest.values()):
                    return False
            return True
        wait_until("all connections have TLS", are_safe)

    def test_turned_on_and_off_under_load(self):
        cluster = self.prepare(3, "").start()
        load = Load(cluster.servers)
        self.addCleanup(load.stop)
        load.wait_for_more()
        for mode in "offer", "require", "offer", "off", "require":
            # One after the other: in between some have it and others do not.
            self.set_all(cluster, "offer" if mode == "require" else mode)
            self.set_all(cluster, mode)
            load.wait_for_more()
            if mode == "require":
                self.assert_tls(cluster)
        cluster[2].kill()
        load.wait_for_more()
        cluster[2].start()  # whose file says "off": nobody speaks with it
        wait_until("it is refused", lambda: "TLS is required" in cluster[2].log())
        wait_until("it listens for clients", cluster[2].info)
        with cluster[2].client(patient=False) as client:
            client.config_set("peer-tls", "require")
        load.wait_for_more()
        load.stop()
        load.check(self, cluster)

    def test_who_has_another_ones_certificate(self):
        cluster = self.prepare(3, "peer-tls require\n")
        for kind in "crt", "key":
            shutil.copy(self.authority.path("2." + kind), self.authority.path("3." + kind))
        cluster.init()
        for server in cluster.servers:
            server.start()
        cluster.wait_for_leader(cluster.servers[:2])
        sentence = r"the certificate is for server-2\.test, localhost, 127\.0\.0\.1, not for server 3"
        for server in cluster.servers[:2]:
            wait_until("it is refused", lambda s=server: re.search(sentence, s.log()))
        wait_until("it hears why", lambda: re.search("rejected by the peer: " + sentence,
                                                     cluster[3].log()))
        self.assertEqual(cluster[3].info()["raft_leader_id"], 0)
        self.sign(3)
        wait_until("it belongs to them", lambda: cluster[3].info().get("raft_leader_id"))
        self.assert_tls(cluster)

    def test_another_authority_under_load(self):
        """The old one, both, the new one: nobody is cut off, and nothing restarted."""
        cluster = self.prepare(3, "peer-tls require\n").start()
        load = Load(cluster.servers)
        self.addCleanup(load.stop)
        trusted = self.authority.certificate
        with open(trusted) as file:
            old = file.read()
        new = Authority(self.authority.directory, "new")
        with open(new.certificate) as file:
            certificate = file.read()
        for authorities in old + certificate, certificate:
            with open(trusted + ".new", "w") as file:
                file.write(authorities)
            with self.reloading(cluster):
                os.rename(trusted + ".new", trusted)
            load.wait_for_more()
            if authorities != certificate:
                self.authority = new
                with self.reloading(cluster):
                    for server in cluster.servers:
                        self.sign(server.number)
        cluster[1].kill()
        cluster[1].start()
        self.assert_tls(cluster)
        load.wait_for_more()
        load.stop()
        load.check(self, cluster)

    @contextlib.contextmanager
    def reloading(self, cluster):
        """Counts reloads before the files change, because a server may notice the change before SIGHUP."""
        said = "new connections use them"
        counts = [server.log().count(said) for server in cluster.servers]
        yield
        for server, before in zip(cluster.servers, counts):
            server.signal(signal.SIGHUP)
            wait_until("they are taken", lambda s=server, n=before: s.log().count(said) > n)

    def test_whatever_comes(self):
        cluster = self.prepare(3, "peer-tls require\n").start()
        chance = random.Random(2)
        hello = first_bytes(self.context())
        for i in range(200):
            size = chance.randrange(1, len(hello))
            with socket.create_connection(("127.0.0.1", cluster[1].peer_port)) as stranger:
                stranger.sendall((b"\x16\x03\x01" + chance.randbytes(size), hello[:size], hello,
                                  chance.randbytes(size))[i % 4])
        # A client's certificate is good for clients alone: here it names no server.
        self.authority.sign("somebody", "DNS:somebody")
        context = self.context()
        context.load_cert_chain(self.authority.path("somebody.crt"), self.authority.path("somebody.key"))
        with socket.create_connection(("127.0.0.1", cluster[1].peer_port)) as stranger:
            with context.wrap_socket(stranger, server_hostname="localhost") as connection:
                connection.sendall(b"\x00" * 100)
                self.assertEqual(connection.recv(100), b"")
        with cluster[1].client() as client:
            self.assertTrue(client.set("k", "v"))
        self.assertIn("closed a connection from 127.0.0.1: TLS: ", cluster[1].log())


class Recorder(Tls):
    def test_servers_with_tls_and_a_password(self):
        """Its own questions need them; its clients say the password themselves, and speak no TLS."""
        cluster = self.prepare(1, "client-tls offer\nrequirepass secret\n")
        cluster.password = "secret"
        server = cluster.start()[1]
        with server.client() as client:
            client.set("before", "1")
            client.config_set("client-tls", "require")
        port, = free_ports(1)
        history = os.path.join(self.directory, "history.jsonl")
        words = [os.path.join(TOP, "tools", "raftrecord"), "--listen", str(port), "--to", str(server.port), "--out",
                 history, "--", "redis-cli", "-p", str(port), "incr", "before"]
        names = {"MAILRAFT_CACERT": self.authority.certificate, "REDISCLI_AUTH": "secret"}
        code, text = run(*words, env=dict(os.environ, **names))
        self.assertEqual(code, 0, text)
        self.assertIn("2\n", text)
        self.assertNotIn("Traceback", text)
        self.assertEqual(run(os.path.join(BUILD, "raftcheck"), history)[0], 0)
        names["REDISCLI_AUTH"] = "wrong"
        code, text = run(*words, env=dict(os.environ, **names))
        self.assertEqual(code, 69, text)
        self.assertIn("NOAUTH", text)


class Joining(Tls):
    def test_a_copy_of_a_members_file_is_enough(self):
        """It says by which password and certificate, and gets the new server's line."""
        cluster = self.prepare(4, "client-tls offer\npeer-tls require\ntls-auth-clients yes\n"
                               "requirepass secret\ncluster-secret among-us\n")
        new = cluster.servers.pop()
        with open(cluster.config) as file:
            text = re.sub("server 4 .*\n", "", file.read())
        with open(cluster.config, "w") as file:
            file.write(text)
        copy = os.path.join(self.directory, "copy.conf")
        shutil.copy(cluster.config, copy)
        cluster.password = "secret"
        for server in cluster.start().servers:
            with server.client() as client:
                client.config_set("client-tls", "require")
        words = ["--config", copy, "--id", "4", "--data", new.data]
        code, text = run(RAFTD, *words, "--init", "--join", "127.0.0.1:%d" % cluster[1].port, "--listen",
                         "127.0.0.1:%d,127.0.0.1:%d" % (new.peer_port, new.port))
        self.assertEqual(code, 0, text)
        self.assertIn("server 4 is a member of cluster test", text)
        cluster.servers.append(new)
        cluster.config = copy
        new.start()
        own = dict(os.environ, MAILRAFT_CERT=self.authority.path("4.crt"), MAILRAFT_KEY=self.authority.path("4.key"))
        code, text = run(RAFTCTL, "-c", copy, "status", "--wait=60s", "--with=4", env=own, timeout=2 * PATIENCE)
        self.assertEqual(code, 0, text)
