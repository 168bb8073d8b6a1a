"""raftgate in front of a test cluster. `Wire(self, self.gateway)` connects a client to it."""
import contextlib
import os
import re
import signal

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

from cluster import BUILD, CALM, PATIENCE, Case, wait_until
from link_relay import Relay
from mailraft.harness.authority import Authority
from mailraft.harness.gateway import Gateway
from tls_clusters import SETTINGS as TLS_SETTINGS
from wire import Wire

CLIENT_IDS_PER_SERVER = 10 ** 12


def calm_down(members):
    """Gives running servers the timers of CALM, which would delay their first election by seconds."""
    for server in members.servers:
        with server.client() as client:
            client.config_set(*CALM.split())
    return members


class WithGateway(Case):
    """A busy host can make the gateway move its clients at any time, so never assert that it has not."""
    relays = None

    def start(self, settings="", *options, tls=False, relayed=False):
        """Starts self.members, which has three servers, and self.gateway. `options` are raftgate's.

        With `tls`, the links are encrypted. With `relayed`, they pass through self.relays, and `move` needs no
        restart."""
        members = self.tls_cluster(settings) if tls else self.cluster(3, settings)
        trust = ("--cacert", self.authority.certificate) if tls else ()
        return self.put_in_front(members.start("--allow-faults"), *trust, *options, relayed=relayed)

    def tls_cluster(self, settings):
        """Its servers also take plaintext clients. self.authority has signed their certificates."""
        self.authority = Authority(os.path.join(self.directory, "tls"))
        for number in "123":
            self.authority.sign(number, "DNS:localhost", "IP:127.0.0.1")
        return self.cluster(3, TLS_SETTINGS.format(self.authority.directory) + "client-tls offer\n" + settings)

    def put_in_front(self, members, *options, relayed=False):
        self.members = members
        if relayed:
            self.relays = {server: Relay(self, server) for server in members.servers}
        self.gateway = self.new_gateway(self.relays.values() if relayed else members.servers, *options)
        self.gateway.start()
        self.wait_for_links()
        return self.gateway

    def new_gateway(self, servers, *options):
        """Does not start it."""
        gateway = Gateway(BUILD, self.directory, [server.address for server in servers], *options)
        self.addCleanup(self.end_gateway, gateway)
        return gateway

    def end_gateway(self, gateway):
        status = gateway.process and gateway.process.poll()
        gateway.kill()
        log = gateway.log_text()
        print("---- the end of raftgate's log\n" + log[-3000:])
        self.assertIsNone(re.search(r"broken invariant|Sanitizer|runtime error:", log), log[-20000:])
        self.assertIsNone(status, "raftgate has exited")

    def wait_for_log(self, gateway, *parts):
        wait_until(f"raftgate logs {parts}", lambda: any(
            all(part in line for part in parts) for line in gateway.log_text().splitlines()))

    def check_unusable(self, gateway, *parts):
        """Starts a gateway that can use no server, and must log why."""
        gateway.spawn()
        self.wait_for_log(gateway, "cannot use server", *parts)
        self.assertEqual(gateway.get("/readyz")[0], 503)

    def wait_for_links(self):
        wait_until("the gateway can use all servers",
                   lambda: self.gateway.metrics()["servers_ready"] == len(self.members.running()))

    def wire(self, *credentials):
        return Wire(self, self.gateway, *credentials)

    def client(self, **options):
        """A redis-py client that never retries."""
        return self.enterContext(redis.Redis(self.gateway.host, self.gateway.port, **{
            "decode_responses": True, "password": self.members.password, "socket_timeout": PATIENCE,
            "retry": Retry(NoBackoff(), 0), **options}))

    def server_in_use(self):
        with contextlib.closing(self.wire(*filter(None, [self.members.password]))) as wire:
            return self.members[wire("CLIENT ID") // CLIENT_IDS_PER_SERVER]

    def restart(self, server, number=signal.SIGKILL):
        server.end(number)
        server.start("--allow-faults")
        self.members.wait_until_joined()

    def move(self):
        """Ends the attachments of all clients: cuts the links if they are relayed, and otherwise kills and restarts
        the server in use. Returns when the gateway can use all servers again."""
        before = self.gateway.moves()
        while self.gateway.moves() == before:
            if self.relays:
                self.relays[self.server_in_use()].cut()
                self.server_in_use()
            else:
                self.restart(self.server_in_use())
        self.wait_for_links()

    def wait_for_blocked(self, count):
        wait_until(f"{count} clients are blocked", lambda: count == sum(
            server.client().info("clients")["blocked_clients"] for server in self.members.running()))
