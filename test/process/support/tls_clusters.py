"""Settings and a base class for clusters with TLS."""
import os
import ssl

from cluster import CALM, Case, run
from mailraft.harness.authority import Authority

SETTINGS = """
tls-cert-file {0}/{{id}}.crt
tls-key-file {0}/{{id}}.key
tls-ca-cert-file {0}/authority.crt
"""


def first_bytes(context):
    """What a client begins with."""
    incoming, outgoing = ssl.MemoryBIO(), ssl.MemoryBIO()
    stream = context.wrap_bio(incoming, outgoing, server_hostname="localhost")
    try:
        stream.do_handshake()
    except ssl.SSLWantReadError:
        return outgoing.read()
    raise AssertionError("hands were shaken with nobody")


class Tls(Case):
    def prepare(self, count=1, settings="client-tls offer\n", days=365):
        self.authority = Authority(os.path.join(self.directory, "tls"))
        for number in range(1, count + 1):
            self.sign(number, days=days)
        return self.cluster(count, CALM + SETTINGS.format(self.authority.directory) + settings)

    def sign(self, number, **options):
        self.authority.sign(str(number), "DNS:server-%d.test" % number, "DNS:localhost",
                            "IP:127.0.0.1", **options)

    def client(self, server, **options):
        return server.client(ssl=True, ssl_ca_certs=self.authority.certificate, **options)

    def context(self):
        return ssl.create_default_context(cafile=self.authority.certificate)

    def connect(self, server, context=None):
        connection = (context or self.context()).wrap_socket(server.raw(), server_hostname="localhost")
        self.addCleanup(connection.close)
        return connection

    def cli(self, server, *words):
        return run("redis-cli", "--tls", "--cacert", self.authority.certificate, "-p",
                   str(server.port), *words)[1].strip()
