"""raftctl finds the system's CAs on distributions that keep them elsewhere than Debian's OpenSSL expects."""
import os
import unittest

import pytest

from cluster import RAFTCTL, free_ports, run
from conftest import can_unshare
from mailraft.harness.authority import Authority
from migrating import Migration, connect

pytestmark = pytest.mark.extended
# In a private mount namespace, the file $0 is the only CA file of the system.
WITH_ONE_BUNDLE = 'mount -t tmpfs none /usr/lib/ssl; mount -t tmpfs none /etc; install -D "$1" "$0"; shift; exec "$@"'
RED_HAT = "/etc/pki/tls/certs/ca-bundle.crt"


@unittest.skipUnless(can_unshare(), "a private /etc needs root")
class SystemCas(Migration):
    def test_an_import_trusts_the_bundle_of_each_distribution(self):
        authority = Authority(os.path.join(self.directory, "tls"))
        authority.sign("redis", "IP:127.0.0.1")
        port, = free_ports(1)
        connect(self.redis_port).config_set("tls-cert-file", authority.path("redis.crt"), "tls-auth-clients", "no",
                                            "tls-key-file", authority.path("redis.key"), "tls-port", port)

        def dry_run(bundle, **environment):
            return run("unshare", "--mount", "sh", "-ec", WITH_ONE_BUNDLE, bundle, authority.certificate,
                       RAFTCTL, "-c", self.one.cluster.config, "import", "--dry-run", f"rediss://127.0.0.1:{port}",
                       env={"PATH": os.environ["PATH"], **environment})

        for bundle in (RED_HAT, "/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem", "/etc/ssl/ca-bundle.pem",
                       "/etc/ssl/certs/ca-certificates.crt", "/etc/ssl/cert.pem"):
            self.assert_result(dry_run(bundle), 0)
        self.assert_result(dry_run("/etc/elsewhere.pem"), 69, "--insecure")
        for variable in "SSL_CERT_FILE", "SSL_CERT_DIR":  # these replace the system's CAs
            self.assert_result(dry_run(RED_HAT, **{variable: "/nowhere"}), 69, "--insecure")
