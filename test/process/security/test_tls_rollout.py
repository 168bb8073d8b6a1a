"""raftctl while TLS is being turned on, and with certificates that do not name their host."""
import signal
import socket
import subprocess
from pathlib import Path

import pytest

from cluster import CALM, PATIENCE, RAFTCTL, run, wait_until
from mailraft.harness.authority import Authority
from service_manager import environment
from tls_clusters import SETTINGS, Tls

OFFER = "client-tls offer\npeer-tls offer\n"


class Rollout(Tls):
    def ctl(self, cluster, *words, code=0):
        got, text = run(RAFTCTL, "-c", cluster.config, "--timeout=30s", *map(str, words))
        self.assertEqual(got, code, text)
        return text

    def start_plain(self, count, password=None):
        """Starts a cluster without TLS. Also returns its configuration plus the certificate settings."""
        self.authority = Authority(str(Path(self.directory, "tls")))
        for number in range(1, count + 1):
            self.sign(number)
        cluster = self.cluster(count, CALM + (f"requirepass {password}\n" if password else ""))
        cluster.password = password
        return cluster.start(), Path(cluster.config).read_text() + SETTINGS.format(self.authority.directory)

    @pytest.mark.nightly
    def test_the_order_of_the_manual(self):
        cluster, text = self.start_plain(3, "secret")
        cluster[1].client().set("key", "kept")
        Path(cluster.config).write_text(text)
        for server in cluster.servers:
            self.ctl(cluster, "ok-to-stop", "--wait=60s", server.number)
            self.assertEqual(server.end(signal.SIGTERM), 0)
            server.start()
        cluster.wait_until_joined()
        for reloads, mode in enumerate(("offer", "require"), 1):
            Path(cluster.config).write_text(text + OFFER.replace("offer", mode))
            for server in cluster.servers:
                server.signal(signal.SIGHUP)
                wait_until("the reload", lambda at=server, n=reloads: at.log().count("changed 2 settings") == n)
            for server in cluster.servers:
                self.ctl(cluster, "ok-to-stop", "--wait=60s", server.number)
                self.assertEqual(self.client(server).get("key"), "kept")
        self.assertIn("--cacert", run(RAFTCTL, "why", "-t30s", "-s", f"127.0.0.1:{cluster[1].port}")[1])

    def test_fallback_without_a_password(self):
        cluster, text = self.start_plain(1)
        Path(cluster.config).write_text(text + OFFER)
        for words in ("status",), ("member", "list"), ("backup", Path(self.directory, "backup")):
            self.ctl(cluster, *words)
        self.assertIn("not offer TLS", self.ctl(cluster, "status", "--cacert", self.authority.certificate, code=69))
        for mode, options in ("require", ()), ("off", ("--no-verify-name",)):
            Path(cluster.config).write_text(text + f"client-tls {mode}\n")
            self.assertIn("not offer TLS", self.ctl(cluster, "status", *options, code=69))

    def test_no_fallback_with_a_password(self):
        cluster, text = self.start_plain(1, "secret")
        Path(cluster.config).write_text(text + OFFER)
        for words in ("status",), ("why",), ("health",), ("ok-to-stop", 1), ("member", "list"):
            self.assertIn("MAILRAFT_CLIENT_TLS=off", self.ctl(cluster, *words, code=69))
        with environment(MAILRAFT_CLIENT_TLS="off"):
            self.ctl(cluster, "status")

    def test_a_full_server_is_not_taken_for_a_plaintext_one(self):
        with socket.create_server(("127.0.0.1", 0)) as listener, subprocess.Popen(
                [RAFTCTL, "status", "-t30s", "--no-verify-name", "-s", f"127.0.0.1:{listener.getsockname()[1]}"],
                stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as raftctl:
            listener.settimeout(PATIENCE)
            with listener.accept()[0] as connection:
                listener.close()
                connection.sendall(b"-ERR max number of clients reached\r\n")
                self.assertIn("raise max-clients", raftctl.communicate(timeout=PATIENCE)[0])

    def test_a_certificate_without_the_host(self):
        cluster = self.prepare()
        self.authority.sign("1", "DNS:store.test")
        cluster.start()
        other_ca = Authority(self.authority.directory, "other").certificate
        for words in ("status",), ("why",), ("health",), ("ok-to-stop", 1), ("snapshot",), ("member", "list"):
            self.assertRegex(self.ctl(cluster, *words, code=69), "store.test.*--tls-name.*--no-verify-name")
        self.assertIn("next: use --tls-name", self.ctl(cluster, "why", code=69))
        for option in "--tls-name=store.test", "--no-verify-name":
            for words in ("status",), ("member", "list"), ("backup", Path(self.directory, option)):
                self.ctl(cluster, *words, option)
            self.assertRegex(self.ctl(cluster, "status", option, "--cacert", other_ca, code=69),
                             "not accepted.*--cacert")
        with environment(MAILRAFT_TLS_NAME="store.test"):
            self.ctl(cluster, "status")
        join = cluster.add_server().words("--init", "--learner", "--join", f"127.0.0.1:{cluster[1].port}")
        self.sign(2)
        self.assertIn("MAILRAFT_NO_VERIFY_NAME=yes", run(*join)[1])
        with environment(MAILRAFT_NO_VERIFY_NAME="yes"):
            self.assertIn("not for other.test", self.ctl(cluster, "status", "--tls-name=other.test", code=69))
            self.assertEqual(run(*join)[0], 0)
        self.ctl(cluster, "status", "--tls-name=", code=64)
        self.ctl(cluster, "--tls-name=store.test", "status", "--no-verify-name", code=64)
