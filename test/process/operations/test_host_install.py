"""The installers of raftctl deploy, after mistakes and failures, on packaged hosts: make package-test."""
import pytest

import packaged_hosts
from packaged_hosts import BALANCER, MONITOR, attempt, shell, wait_for

pytestmark = pytest.mark.separate
FIRST = "server-1/install root@10.0.0.1"
DATA = "/var/lib/mailraft/1"


class Install(packaged_hosts.Hosts):
    def refused(self, script, reason):
        status, output = attempt(self.workstation, "cd prod\n" + script)
        self.assertNotEqual(status, 0, output)
        self.assertIn(reason, output)

    def test_only_the_first_install_initialises(self):
        """A single server is the worst case: it would serve as an empty cluster."""
        self.prepare(1)
        host = self.hosts[1]
        shell(self.workstation, "raftctl deploy create prod 10.0.0.1; cp -a prod old; cp -a prod renewed")
        shell(host, "mkdir /volume; echo '/volume /var/lib/mailraft none bind,noauto' >>/etc/fstab")
        self.refused(FIRST, "/var/lib/mailraft is not mounted")
        shell(host, f"test ! -e {DATA}; mount /var/lib/mailraft")
        self.admin(f"{FIRST}; raftctl status --wait=60s")
        self.assertEqual(self.redis(1, "set color red"), "OK")

        shell(host, "systemctl stop mailraft@1; umount /var/lib/mailraft; : >/etc/fstab; systemctl daemon-reload")
        self.refused(FIRST, "has run before")
        self.refused("../old/" + FIRST, "has run before")
        shell(host, "rm -r /etc/mailraft/*")  # as on a reinstalled host
        self.refused(FIRST, "has no data")
        self.refused("cd ../renewed; raftctl deploy renew .; " + FIRST, "has no data")
        shell(host, f"test ! -e {DATA}; mount --bind /volume /var/lib/mailraft; rm -r /etc/mailraft/*")
        self.admin(f"{FIRST}; raftctl status --wait=60s")
        self.assertEqual(self.redis(1, "get color"), "red")

    def test_addresses_and_a_refused_change_can_be_corrected(self):
        self.prepare(1, 2, 3)
        install = "raftctl deploy update .; for n in 1 2 3; do server-$n/install root@10.0.0.$n; done\n"
        verify = "raftctl status --wait=60s --with=1 --with=2 --with=3"
        shell(self.workstation, "raftctl deploy create prod 10.0.0.1 10.0.0.2 10.0.0.33")
        self.refused(install, "typo")
        self.admin("sed -i s/33:/3:/g cluster.conf; " + install + verify)

        shell(self.hosts[3], "ip address add 10.0.0.33/24 dev eth0")
        self.refused("sed -i s/3:/33:/g cluster.conf; " + install, "stop it")
        shell(self.hosts[3], "systemctl stop mailraft@3")
        self.admin(install + verify + "; cp cluster.conf ../good.conf")
        wait_for(self.workstation, "cd prod; raftctl member list | grep 10.0.0.33:7001")

        for edit, reason in (("$ a aclfile users.acl", "users.acl"), ("s/^cluster-id.*/cluster-id new/", "renamed")):
            self.refused(f"sed '{edit}' ../good.conf >cluster.conf; raftctl deploy update .; {FIRST}", reason)
            shell(self.hosts[1], "systemctl restart mailraft@1; raftctl status --wait=60s")
        self.admin(f"cp ../good.conf cluster.conf; raftctl deploy update .; {FIRST}; raftctl status --wait=60s")
        self.assertEqual(shell(self.hosts[1], "find /tmp -name password"), "")

    def test_mistakes_change_nothing_and_can_be_corrected(self):
        self.deploy()
        self.prepare(4)
        host = self.hosts[1]
        state = "pgrep -x raftd; cat /etc/mailraft/tls/* /etc/mailraft/password | sha256sum; ls /var/lib/mailraft"
        before = shell(host, state)
        self.refused("server-2/install root@10.0.0.1", "does not have the address")
        self.refused("balancer/install root@10.0.0.1", "does not have the address")
        self.refused("raftctl deploy create ../other 10.0.0.1; ../other/" + FIRST, "another deployment")
        shell(host, "echo hold-feature-level yes >>/etc/mailraft/cluster.conf")
        self.refused(FIRST, ": hold-feature-level. Copy")
        self.refused("echo hold-feature-level yes >>cluster.conf; " + FIRST, "run raftctl deploy update")
        self.admin(f"raftctl deploy update .; {FIRST}; archiver/install root@10.0.0.1")
        self.assertEqual(shell(host, state), before)
        self.assertEqual(shell(host, "cd /etc/mailraft; stat -c %U:%G:%a password token tls/*.pem | uniq"),
                         "root:mailraft:640\n")
        self.assertEqual(shell(host, "find /tmp -name password"), "")

        self.admin(f"raftctl deploy renew .; {FIRST}")
        self.assertEqual(self.admin("openssl s_client 10.0.0.1:6001 2>/dev/null | openssl x509"),
                         self.admin("openssl x509 -in server-1/etc/mailraft/tls/server.pem"))

        own = "/etc/prometheus/prometheus.yml"
        self.hosts[MONITOR].put(own, "scrape_configs: []\n")
        self.refused("prometheus/install root@10.0.0.11", "has your own settings")
        self.assertEqual(shell(self.hosts[MONITOR], f"cat {own}; stat -c %G:%a /etc/prometheus/mailraft/token"),
                         "scrape_configs: []\nprometheus:640\n")
        # An install only warns of a missing job for the balancers.
        shell(self.hosts[MONITOR], f"cd /etc/prometheus; sed /mailraft-balancer/,+4d mailraft/prometheus.yml >{own}")
        self.assertIn("warning: no balancer is scraped", self.admin("prometheus/install root@10.0.0.11"))

        self.admin("raftctl deploy add . 10.0.0.4 --replace 3; raftctl deploy renew .")
        self.refused("server-4/install root@10.0.0.4", "server 3")
        self.hosts[3].close()
        self.admin("server-4/install root@10.0.0.4; server-4/install root@10.0.0.4")
        self.assert_voters(1, 2, 4)

    def test_a_named_server_behind_nat_needs_no_setting(self):
        self.prepare(1)
        shell(self.hosts[1], "echo 192.0.2.1 public.test >>/etc/hosts; ip route add default via 10.0.0.9")
        shell(self.workstation, "echo 10.0.0.1 public.test >>/etc/hosts; raftctl deploy create prod public.test")
        self.assertIn("works only behind NAT", self.admin(f"{FIRST}; raftctl status --wait=60s"))
        self.assertEqual(self.redis(1, "set color red"), "OK")

    def test_names_and_ipv6(self):
        self.prepare(1, 2, 3, BALANCER, MONITOR)
        for host in (self.workstation, *self.hosts.values()):
            first = "127.0.1.1" if host.number == 1 else "10.0.0.1"  # as Debian's installer writes it
            shell(host, f"ip address add fd00::{host.number}/64 dev eth0 nodad\n"
                  f"printf '127.0.0.1 localhost\n{first} db1\nfd00::2 db2.test\n10.0.0.10 lb.test\n' >/etc/hosts")
        shell(self.workstation, "raftctl deploy create prod db1 db2.test fd00::3 --balancer lb.test,fd00::10 "
              "--archiver fd00::11 --prometheus 10.0.0.11; raftctl deploy apply prod")
        self.assert_voters(1, 2, 3)
        for name in ("lb.test", "[fd00::10]"):  # raftctl verifies the name
            for number in (1, 2, 3):
                wait_for(self.workstation, "cd prod; REDISCLI_AUTH=$(cat password) redis-cli --tls --cacert ca.crt "
                         f"-h {name.strip('[]')} info raft | grep raft_id:{number}")
            self.admin(f"REDISCLI_AUTH=$(cat password) raftctl --cacert ca.crt -s '{name}:6379' member list")
        self.wait_for_metric('sum(up{job=~"mailraft.*"})', 5)
