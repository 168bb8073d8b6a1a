"""Certificates as CAs hand them out: with intermediates, a separate CA for clients, and renewed CAs."""
import re
import signal
from pathlib import Path

import pytest

from cluster import CALM, RAFTCTL, TOP, Case, run, wait_until

pytestmark = pytest.mark.extended


class Chains(Case):
    def shell(self, script):
        code, text = run("bash", "-ec", script, cwd=self.directory)
        self.assertEqual(code, 0, text)
        return text

    def issue(self, name, issuer=None, usage=None):
        """Without a usage: a CA."""
        self.shell(f"openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN={name} "
                   f"-keyout {name}.key -out {name}.crt "
                   + (f"-CA {issuer}.crt -CAkey {issuer}.key " if issuer else "")
                   + (f"-addext basicConstraints=CA:FALSE -addext extendedKeyUsage={usage} "
                      "-addext subjectAltName=IP:127.0.0.1" if usage else "-addext keyUsage=keyCertSign"))

    def serve(self, count, issuer, ca_file, settings=""):
        self.issue("server", issuer, "serverAuth,clientAuth")
        return self.cluster(count, CALM + settings + "peer-tls require\nclient-tls offer\n"
                            f"tls-cert-file {self.directory}/server.crt\ntls-key-file {self.directory}/server.key\n"
                            f"tls-ca-cert-file {self.directory}/{ca_file}\n").start()

    def status(self, cluster, ca, client=None):
        own = [f"--cert={client}.crt", f"--key={client}.key"] if client else []
        return run(RAFTCTL, "status", "-t", "10s", "-c", cluster.config, f"--cacert={ca}.crt", *own,
                   cwd=self.directory)[0]

    def test_intermediates_are_trusted_and_their_siblings_are_not(self):
        self.issue("root")
        for name in ("servers", "clients"):
            self.issue(name, "root")
        self.issue("client", "clients", "clientAuth")
        cluster = self.serve(2, "servers", "servers.crt",
                             f"tls-auth-clients yes\ntls-client-ca-cert-file {self.directory}/clients.crt\n")
        self.assertEqual(self.status(cluster, "servers", "client"), 0)
        self.assertEqual(self.status(cluster, "root", "client"), 0)
        self.assertEqual(self.status(cluster, "clients", "client"), 69)
        self.assertEqual(self.status(cluster, "servers", "server"), 69)

    def test_the_whole_chain_in_the_ca_file_is_sent(self):
        self.issue("root")
        self.issue("upper", "root")
        self.issue("lower", "upper")
        self.shell("cat lower.crt upper.crt root.crt >all.crt")
        self.assertEqual(self.status(self.serve(1, "lower", "all.crt"), "root"), 0)

    def test_a_renewed_ca_beside_its_predecessor(self):
        self.issue("ca")
        self.shell("for days in -1 3; do openssl x509 -in ca.crt -key ca.key -days $days -out old$days.crt; done; "
                   "cat old-1.crt old3.crt >all.crt")
        cluster = self.serve(1, "ca", "all.crt")
        self.assertRegex(run(RAFTCTL, "health", "-c", cluster.config)[1], "expires in [23] days")
        for count, files in enumerate(("old-1.crt ca.crt", "old3.crt ca.crt", "ca.crt old-1.crt old3.crt"), 1):
            self.shell(f"cat {files} >new; mv new all.crt")
            cluster[1].signal(signal.SIGHUP)
            wait_until("the reload", lambda count=count: cluster[1].log().count("certificates reloaded") >= count)
            self.assertNotIn("expire", run(RAFTCTL, "health", "-c", cluster.config)[1])
            self.assertEqual(self.status(cluster, "all"), 0)

    def test_the_runbook_issues_a_certificate_from_the_existing_ca(self):
        def block(heading):
            page = Path(TOP, "docs/by-hand.md").read_text()
            return re.search(f"# {heading}\n.*?```\\w+\n(.*?)```", page, re.S)[1]
        self.shell(block("Deploy by hand") + "cp tls/ca.crt first.crt\n" + block("Issue a certificate by hand"))
        self.shell(block("Deploy by hand") + "openssl verify -CAfile first.crt tls/server-[14].crt")
