"""Names that lead to the wrong address, and raftctl behind NAT."""
import pytest

from cluster import CALM, wait_until
from wide_area import SECRETS, WideArea

pytestmark = pytest.mark.extended
ALL = (1, 2, 3)
BIND = "peer-bind 0.0.0.0\nclient-bind 0.0.0.0\n"


def config(host, numbers=ALL):
    return "cluster-id test\nsegment-bytes 17MiB\n" + SECRETS + CALM + "".join(
        f"server {n} {host}{n}:7001 client={host}{n}:6001\n" for n in numbers)


class Addresses(WideArea):
    def setUp(self):
        super().setUp()
        self.create_hosts(*ALL)

    def name_hosts(self, address_of):
        for viewer, host in self.hosts.items():
            host.write("/etc/hosts", "".join(f"{address_of(viewer, n)} db{n}\n" for n in ALL))

    def wait_for_voters(self):
        self.hosts[1].wait_for("raftctl health --voter")

    def test_the_own_name_resolves_to_loopback(self):
        self.name_hosts(lambda viewer, n: "127.0.1.1" if n == viewer else f"10.0.0.{n}")
        self.start_servers(config("db"), *ALL)
        first = self.hosts[1]
        first.wait_for("raftctl why | grep 'server 1: db1 resolves to loopback (127.0.1.1).*peer-bind'")
        self.assertNotRegex(first.run("raftctl why")[1], "start the unreachable|replace-a-dead-server")
        self.assertRegex(first.log(), "level=warn.*db1 resolves to loopback.*event=address_mismatch")

        for number, host in self.hosts.items():
            host.write("cluster.conf", config("db") + BIND)
            host.must(f"systemctl restart mailraft@{number}")
        self.wait_for_voters()
        self.assertNotIn("loopback", first.must("raftctl why"))

    def test_the_address_of_a_name_changes(self):
        self.name_hosts(lambda viewer, n: f"10.0.0.{n}")
        self.start_servers(config("db"), *ALL)
        self.wait_for_voters()
        moved = self.hosts[3]
        self.assertNotIn("address_mismatch", moved.log())
        moved.must("ip address add 10.0.0.103/24 dev wan")
        self.name_hosts(lambda viewer, n: "10.0.0.103" if n == 3 else f"10.0.0.{n}")

        warning = "db3 now resolves to 10.0.0.103, but this server listens on 10.0.0.3: restart it"
        wait_until("it warns", lambda: warning in moved.log())
        self.assertRegex(moved.must("raftctl health -s 10.0.0.3:6001 || true"), "address +warn +" + warning)
        self.assertRegex(self.hosts[1].run("raftctl why")[1], "server 3: .*an earlier address of its name")

        moved.must("systemctl restart mailraft@3")
        self.wait_for_voters()
        self.assertNotIn("address", self.hosts[1].must("raftctl health"))

    def test_a_joining_server_that_lists_only_itself(self):
        self.name_hosts(lambda viewer, n: "127.0.1.1" if n == viewer == 2 else f"10.0.0.{n}")
        self.start_servers(config("db", [1]), 1)
        self.hosts[1].wait_for("raftctl health --voter")
        self.hosts[2].write("cluster.conf", config("db", [2]))
        self.hosts[2].must("raftd --id 2 --data /var/lib/mailraft/2 --init --join db1:6001; systemctl start mailraft@2")
        wait_until("it warns", lambda: "db2 resolves to loopback" in self.hosts[2].log())

    def test_a_deployment_with_tls_and_a_private_address(self):
        first = self.hosts[1]
        self.hide_public_address(first)
        first.must("ip address add 10.0.0.101/24 dev wan; cd /var/lib; raftctl deploy create prod 10.0.0.1; cd prod\n"
                   "printf 'client-bind 10.0.0.101\\nsegment-bytes 17MiB\\n' >>cluster.conf; raftctl deploy update .\n"
                   "cp -r server-1/etc/mailraft /etc; cd /etc/mailraft\n"
                   "raftd --id 1 --data /var/lib/mailraft/1 --init; systemctl start mailraft@1")
        first.wait_for("unset REDISCLI_AUTH; raftctl why | grep 'server 1 leads'")

    def hide_public_address(self, host):
        """As behind a router without hairpinning, the host cannot reach its own public address."""
        host.must("ip rule add pref 10 lookup local; ip rule del pref 0\n"
                  f"ip rule add pref 1 iif lo to {host.address} ipproto tcp dport 6001 prohibit")

    def test_raftctl_on_the_leaders_host_behind_nat(self):
        first = self.hosts[1]
        self.hide_public_address(first)
        self.start_servers(config("10.0.0.") + BIND, *ALL)
        self.hosts[2].wait_for("raftctl health --voter && raftctl transfer 1")
        self.assertNotEqual(first.run("redis-cli -h 10.0.0.1 -p 6001 ping")[0], 0)

        self.assertIn("server 1 leads", first.must("raftctl why"))
        first.must("raftctl health 1; raftctl member list; raftctl backup /var/lib/backup; raftctl transfer 2")

        # raftctl does not give its password to another user's process, even in a group that cannot read the file.
        first.must("chgrp 65534 cluster.conf; chmod 600 cluster.conf")
        first.must("systemctl stop mailraft@1; mkdir -m 777 /var/lib/other\n"
                   "setpriv --reuid 65534 --regid 65534 --clear-groups /usr/bin/python3 -c \"import socket\n"
                   "server = socket.create_server(('0.0.0.0', 6001)); open('/var/lib/other/listens', 'w')\n"
                   "server.accept(); open('/var/lib/other/called', 'w')\" >/dev/null 2>&1 &")
        first.wait_for("test -e /var/lib/other/listens")
        first.must("raftctl status --wait=60s; test ! -e /var/lib/other/called")
