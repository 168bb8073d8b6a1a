"""Peer authentication, certificate renewal, secrets, and text from users."""
import os
import signal
import socket
import subprocess
import time
from pathlib import Path
from unittest import mock

import pytest
import redis

from cluster import BUILD, PATIENCE, RAFTCTL, RAFTD, Case, die_with_parent, run, wait_until
from mailraft.harness import resp
from mailraft.harness.authority import Authority
from mailraft.stress import attach
from tls_clusters import SETTINGS, Tls
from observing import wait_for_log

pytestmark = pytest.mark.extended


def edit(path, old, new):
    text = Path(path).read_text()
    assert old in text
    Path(path).write_text(text.replace(old, new))


class Secured(Tls):
    def prepare(self, count=1, settings=""):
        self.authority = Authority(os.path.join(self.directory, "tls"))
        for number in range(1, count + 1):
            self.sign(number)
        return self.cluster(count, SETTINGS.format(self.authority.directory) + settings)


class PeerIdentity(Secured):
    def test_a_non_member_needs_a_server_certificate_for_this_cluster(self):
        cluster = self.prepare(1, "peer-tls require\n").start()
        other = cluster.add_server()
        other.init()
        for name, usage, why in (("IP:127.0.0.1", None, "not for server 2"),
                                 ("DNS:server-2.elsewhere", None, "elsewhere, not for server 2"),
                                 ("DNS:server-2.test", "clientAuth", "needs serverAuth")):
            self.authority.sign("2", name, usage=usage)
            other.start()
            wait_for_log(cluster[1], why)
            other.kill()
        self.assertNotRegex(cluster[1].log(), "connection from server 2|server 2 is not a member")

    def test_members_may_have_host_certificates(self):
        cluster = self.prepare(2, "peer-tls require\n")
        for name in "12":
            self.authority.sign(name, "IP:127.0.0.1")
        self.assertTrue(cluster.start()[2].client().set("k", "v"))

    def test_limits_count_only_during_membership(self):
        cluster = self.cluster(1).start()
        other = cluster.add_server()
        other.init()
        edit(cluster.config, "cluster-id", "max-value-bytes 1KiB\ncluster-id")
        other.start()
        wait_for_log(cluster[1], "connected to server 2")
        client = cluster[1].client()

        def fits():
            try:
                return client.set("k", "v" * 2048)
            except redis.ResponseError:
                return False
        self.assertTrue(fits())
        client.execute_command("RAFT.MEMBER", "ADD", 2, "127.0.0.1:%d" % other.peer_port, "LEARNER")
        wait_until("the member's limit applies", lambda: not fits())
        client.execute_command("RAFT.MEMBER", "REMOVE", 2)
        wait_until("the limit is lifted", fits)

    def test_a_refused_caller_does_not_recruit_an_empty_server(self):
        cluster = self.prepare(2, "peer-tls require\n")
        cluster.init()
        cluster[2].start()
        wait_for_log(cluster[2], " is up")
        edit(cluster.config, "peer-tls require", "peer-tls off")
        cluster[1].start()
        wait_for_log(cluster[2], "TLS is required")
        cluster[1].kill()
        edit(cluster.config, "peer-tls off", "peer-tls require")
        self.authority.sign("1", "DNS:application")
        cluster[1].start()
        wait_for_log(cluster[2], "at 127.0.0.1: the certificate is for application")
        self.assertEqual(wait_until("it replies", cluster[2].info)["raft_blank"], 1)

    def test_clients_and_peers_have_separate_cas(self):
        clients = Authority(os.path.join(self.directory, "clients"))
        clients.sign("app", "DNS:server-2.test")
        server = self.prepare(1, "peer-tls require\nclient-tls offer\ntls-auth-clients yes\n"
                              "tls-client-ca-cert-file %s\n" % clients.certificate).start()[1]

        def ping(ca, name):
            return self.client(server, ssl_certfile=ca.path(name + ".crt"), ssl_keyfile=ca.path(name + ".key")).ping()
        self.assertTrue(ping(clients, "app"))
        self.assertRaises(redis.RedisError, ping, self.authority, "1")
        context = self.context()
        context.load_cert_chain(clients.path("app.crt"), clients.path("app.key"))
        link = socket.create_connection(("127.0.0.1", server.peer_port), PATIENCE)
        with context.wrap_socket(link, server_hostname="localhost") as secured:
            self.assertRaisesRegex(OSError, "UNKNOWN_CA", secured.recv, 1)


class Tools(Secured):
    def assert_starts_with_tls(self, port, words, **variables):
        with socket.create_server(("127.0.0.1", port)) as listener, \
                subprocess.Popen(words, preexec_fn=die_with_parent, env={**os.environ, **variables}) as tool:
            listener.settimeout(PATIENCE)
            with listener.accept()[0] as link:
                first = link.recv(1)
                tool.kill()
        self.assertEqual(first, b"\x16", words)

    def test_variables_enable_tls_without_a_file(self):
        server = self.prepare()[1]
        address = "127.0.0.1:%d" % server.port
        join = [RAFTD, "-c", os.path.join(self.directory, "new.conf"), "--init", "--join", address]
        for words in join, [RAFTCTL, "status", "-s", address]:
            self.assert_starts_with_tls(server.port, words, REDISCLI_AUTH="hush", MAILRAFT_CLIENT_TLS="require",
                                        MAILRAFT_TLS_CA_CERT_FILE=self.authority.certificate)

    def test_raftstress_reads_settings_as_the_server_does(self):
        config = Path(self.prepare().config)
        base = config.read_text()
        secret = Path(self.directory, "password")
        secret.write_text("hush\n")
        for lines, variables, credentials in (
                ("client-tls = require\nrequirepass = hush", {}, ("default", "hush")),
                ("CLIENT-TLS=offer\nrequirepass-file %s" % secret, {}, ("default", "hush")),
                ("requirepass hush", {"MAILRAFT_CLIENT_TLS": "require"}, ("default", "hush")),
                ("client-tls offer", {}, None)):
            config.write_text(base + lines)
            with mock.patch.dict(os.environ, variables):
                attach.take_secrets(BUILD, config)
                self.assertEqual(os.environ.get("MAILRAFT_CACERT"), self.authority.certificate, lines)
                self.assertEqual(resp.logins(), [("auth", *credentials)] if credentials else [], lines)

    def test_the_first_byte_is_tls(self):
        cluster = self.prepare(2, "requirepass hush\nclient-tls offer\n")
        join = cluster[2].words("--init", "--join", "127.0.0.1:%d" % cluster[1].port)
        for mode in "offer", "require":
            edit(cluster.config, "client-tls offer", "client-tls " + mode)
            for words in join, [RAFTCTL, "status", "-c", cluster.config]:
                self.assert_starts_with_tls(cluster[1].port, words)
        os.remove(self.authority.certificate)
        code, text = run(*join)
        self.assertEqual(code, 78, text)
        self.assertIn("authority.crt", text)


class Renewal(Secured):
    def serial(self, server):
        return self.connect(server).getpeercert()["serialNumber"]

    def postdate(self, seconds):
        Path(self.authority.path("index")).write_text("")
        Path(self.authority.path("ca.cnf")).write_text(
            "[ca]\ndefault_ca=c\n[c]\ndatabase=index\nnew_certs_dir=.\nrand_serial=yes\ndefault_md=sha256\n"
            "policy=p\n[p]\ncommonName=supplied\n")
        self.authority.openssl("ca", "-batch", "-notext", "-config", "ca.cnf", "-cert", "authority.crt", "-keyfile",
                               "authority.key", "-in", "1.csr", "-extfile", "1.names", "-days", "99", "-out", "1.crt",
                               "-startdate", time.strftime("%Y%m%d%H%M%SZ", time.gmtime(time.time() + seconds)))

    def assert_refused(self, server, cases):
        old = self.serial(server)
        for change, why in cases:
            start = len(server.log())
            change()
            server.signal(signal.SIGHUP)
            wait_for_log(server, why, start)
            self.assertEqual(self.serial(server), old, why)
            self.assertIn(why, server.client().execute_command("RAFT.HEALTH"))

    def test_unusable_files_do_not_replace_working_ones(self):
        server = self.prepare(1, "client-tls offer\n").start()[1]
        server.client().config_set("peer-tls", "require")
        server.client().config_rewrite()
        new_key = "genpkey", "-algorithm", "ed25519", "-out", "1.key"
        self.assert_refused(server, (
            (lambda: self.postdate(86400), "not yet valid"),
            (lambda: self.authority.openssl(*new_key), "does not match"),
            (lambda: self.sign(1, usage="clientAuth"), "purpose"),
            (lambda: self.authority.openssl(*new_key, "-aes256", "-pass", "pass:phrase"), "is encrypted"),
            (lambda: self.sign(1, usage="serverAuth"), "purpose"),
            (lambda: self.authority.sign("1", "DNS:other.invalid"), "names neither"),
            (lambda: self.authority.sign("1", "DNS:server-1.test"), "another host")))
        self.assertEqual(server.end(signal.SIGTERM), 0)

    def test_without_a_ca_file_and_retried_until_valid(self):
        cluster = self.prepare(1, "client-tls offer\n")
        edit(cluster.config, "tls-ca-cert-file", "#")
        server = cluster.start()[1]
        old = self.serial(server)
        self.assert_refused(server, [(lambda: self.postdate(86400), "not yet valid")])
        self.postdate(2)
        wait_until("it becomes valid", lambda: server.signal(signal.SIGHUP) or self.serial(server) != old)
        self.assert_refused(server, [(lambda: self.sign(1, usage="clientAuth"), "purpose")])

    def test_an_unusable_certificate_at_start_up_shows_in_health(self):
        cluster = self.prepare(1, "client-tls offer\n")
        self.sign(1, usage="clientAuth")
        client = cluster.start()[1].client()
        wait_until("health reports it", lambda: "is unusable" in client.execute_command("RAFT.HEALTH"))


class Guards(Secured):
    def test_an_exposed_peer_port_stays_protected(self):
        cluster = self.prepare(1, "peer-tls require\n")
        edit(cluster.config, "server 1 127.0.0.1", "server 1 0.0.0.0")
        server = cluster.start()[1]
        client = server.client()
        for mode in "off", "offer":
            self.assertRaisesRegex(redis.ResponseError, "insecure yes", client.config_set, "peer-tls", mode)
        edit(cluster.config, "peer-tls require", "peer-tls off")
        server.signal(signal.SIGHUP)
        wait_for_log(server, "insecure yes")
        self.assertEqual(client.config_get("peer-tls"), {"peer-tls": "require"})
        server.kill()

        edit(cluster.config, "peer-tls off", "peer-tls require\ncluster-secret hush")
        server.start()
        cluster.wait_for_leader()
        client.config_set("peer-tls", "off")
        edit(cluster.config, "cluster-secret hush", "")
        self.assertRaisesRegex(redis.ResponseError, "insecure yes", client.config_rewrite)
        self.assertIn("peer-tls require", Path(cluster.config).read_text())


class Secrets(Case):
    def test_an_empty_secret_means_none(self):
        cluster = self.cluster(2).start()
        cluster[2].kill()
        with open(cluster.config, "a") as file:
            file.write('cluster-secret ""\n')
        cluster[2].start()
        cluster.wait_for_leader()
        with cluster[2].client() as client:
            self.assertTrue(client.set("k", "v"))
        self.assertIn("cluster-secret is empty, so peers need no secret", cluster[2].log())
        self.assertNotIn("also admits", cluster[2].log())

    def test_malformed_secrets_are_refused_and_not_repeated(self):
        for line in ("cluster-secret =", "cluster-secret = QQQ",
                     "cluster-secret : QQQ", "cluster-secret=QQQ", "cluster-secret QQQ QQQ QQQ", 'requirepass "a"QQQ',
                     'requirepass "a\\QQQ"', 'requirepass"QQQ"', "requirepass QQQ QQQ", "user app on QQQ",
                     "requirepass\u00a0QQQ", "cluster-secret\u3000QQQ", "requirepass,QQQ"):
            cluster = self.cluster(1, line + "\n")
            code, text = run(RAFTD, "--id", "1", "--data", "1", "--bootstrap", cwd=cluster.directory)
            self.assertEqual(code, 78, line)
            self.assertRegex(text, r"cluster.conf:\d")
            self.assertNotIn("Q", text)

    def test_malformed_secrets_in_flags_are_refused_and_not_repeated(self):
        server = self.cluster(1)[1]
        for flags in (("--cluster-secret", "QQQ", "QQQ"), ("--requirepass", "=", "QQQ"), ("--user", "app", ">QQQ"),
                      ("--cluster-secret", "= QQQ")):
            code, text = run(*server.words("--bootstrap", *flags))
            self.assertEqual(code, 64, flags)
            self.assertNotIn("QQQ", text)

    def test_weak_secrets_are_logged(self):
        for secret, mode, warns in ("short", 0o644, True), ("x" * 16, 0o640, False):
            cluster = self.cluster(1, "cluster-secret %s\n" % secret, name=secret)
            os.chmod(cluster.config, mode)
            wait_for_log(cluster.start()[1], " is up")
            for warning in "is shorter than", "world-readable":
                self.assertEqual(warning in cluster[1].log(), warns)

    def test_a_world_readable_secret_file_is_logged(self):
        path = Path(self.directory, "secret")
        path.write_text("x" * 32)
        path.chmod(0o644)
        wait_for_log(self.cluster(1, "cluster-secret-file %s\n" % path).start()[1], "%s holds a secret" % path)


class UserText(Case):
    def test_an_address_cannot_add_lines_or_fields(self):
        client = self.cluster(1).start()[1].client()
        for text in "\n", "\r", "\x1b", "\u009b", " ", ",", "#", "'":
            address = "a%sb:1" % text
            for words in (("CONFIG", "SET", "dial", '9 "%s"' % address),
                          ("RAFT.MEMBER", "MOVE", 1, "127.0.0.1:1", address)):
                self.assertRaisesRegex(redis.ResponseError, "must not contain", client.execute_command, *words)

    def test_a_dial_line_written_by_the_previous_release_loads(self):
        dials = "8 a,b:1 9 a#b:1"
        client = self.cluster(1, "dial %s\n" % dials).start()[1].client()
        self.assertEqual(client.config_get("dial"), {"dial": dials})

    def test_control_characters_do_not_reach_the_terminal(self):
        cluster = self.cluster(1).start()
        cluster[1].client().set("\u009b7m\u00e9", 1)
        self.assertIn("\\u009b7m\u00e9", run(RAFTCTL, "log", "-c", cluster.config)[1])
        self.assertIn("??7m", run(RAFTCTL, "status", "-c", "\u009b7m")[1])

    def test_a_trace_cannot_leave_its_script_element(self):
        trace, page = Path(self.directory, "trace"), Path(self.directory, "page.html")
        trace.write_text('{"name":"Note","nid":"1","t":1,"text":"<!--<script></script>"}\n')
        code, text = run(RAFTCTL, "trace", "--html", page, trace)
        self.assertEqual(code, 0, text)
        self.assertIn(r'"\u003c!--\u003cscript>\u003c/script>"', page.read_text())
