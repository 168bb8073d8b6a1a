"""raftctl deploy adopt, on packaged hosts: make package-test."""
import pytest

import operated_hosts
from doc_shell import documented
from operated_hosts import APPLY, RESTORE
from packaged_hosts import ARCHIVE, MONITOR, shell, wait_for

pytestmark = pytest.mark.separate
STATE = "pgrep -x raftd || true; find /etc/mailraft -type f | sort | xargs sha256sum"
ADOPT, = documented("runbooks", "Rebuild the deployment's directory")
TRUST_NEW_CA, SWITCH_CA = documented("runbooks", "The CA's key is lost")


class Adopt(operated_hosts.Operated):
    def states(self, *numbers):
        return [shell(self.hosts[number], STATE) for number in numbers]

    def test_a_lost_directory_and_a_lost_key(self):
        self.start()
        self.admin("echo 'slowlog-max-len 256' >>cluster.conf; raftctl deploy update .; server-2/install 10.0.0.2")
        before = self.states(1, 2, 3)
        output = shell(self.workstation, "mv prod lost\n" + ADOPT)
        self.assertIn("Not recovered: the CA's key", output)
        self.assertEqual(self.states(1, 2, 3), before)
        self.assertEqual(shell(self.workstation, "diff -r lost prod || true"), "Only in lost: ca.key\n")
        self.refused("raftctl deploy adopt . 10.0.0.1", "not empty")
        self.admin(APPLY)
        self.assertEqual(self.redis(1, "config get slowlog-max-len"), "slowlog-max-len\n256")

        self.hosts[3].close()
        output = shell(self.workstation, "rm -r prod; raftctl deploy adopt prod 10.0.0.3 10.0.0.2")
        self.assertIn("Not recovered: the certificate of server 3", output)
        self.prepare(4)
        self.refused("raftctl deploy add . 10.0.0.4 --replace 3", "runbooks.md#the-cas-key-is-lost")
        for step in (TRUST_NEW_CA + "cp ca.crt ../client-ca.crt", SWITCH_CA):
            self.admin(step.replace(APPLY, APPLY + " --skip 10.0.0.3"))
        self.admin(f"raftctl deploy add . 10.0.0.4 --replace 3; {APPLY}")
        self.admin(f"sed -i '1,/END CERT/d' ca.crt; cp ca.crt ../client-ca.crt; {APPLY}")
        self.assert_voters(1, 2, 4)
        self.assert_nothing_lost()

    def test_a_stopped_cluster_can_be_adopted_and_restored(self):
        self.start()
        for number in (1, 2, 3):
            shell(self.hosts[number], f"systemctl stop mailraft@{number}")
        shell(self.hosts[3], "rm -r /var/lib/mailraft/3 /etc/mailraft/initialised-3")
        output = shell(self.workstation, "rm -r prod; raftctl deploy adopt prod 10.0.0.1")
        self.assertIn("password is unchecked", output)
        self.refused("server-3/install 10.0.0.3", "has no data")
        self.admin(RESTORE)
        self.assert_nothing_lost()

    def set_up_by_hand(self, release, edit=""):
        self.prepare(1, 2, 3, MONITOR, release=release)
        certificates, config = documented("by-hand", "Deploy by hand")[:2]
        shell(self.workstation, certificates + config + edit)
        for number, heading in ((1, "systemd"), (2, "systemd"), (3, "systemd"), (MONITOR, "The archiver")):
            if number == MONITOR:
                shell(self.hosts[1], "raftctl status --wait=60s")
            shell(self.workstation, f"scp -qr deploy/cluster.conf deploy/tls 10.0.0.{number}:")
            script = documented("by-hand", heading)[0]
            for prefix in ("server-", "--id ", "mailraft/", "@"):
                script = script.replace(prefix + "1", f"{prefix}{number}")
            shell(self.hosts[number], script)

    def take_over(self, release, package=""):
        self.set_up_by_hand(release)
        cli = "redis-cli --tls --cacert /etc/mailraft/tls/ca.crt -h 10.0.0.1 -p 6001"
        shell(self.hosts[1], "export REDISCLI_AUTH=$(sed -n 's/^requirepass //p' /etc/mailraft/cluster.conf)\n"
              f"{cli} set color red; {cli} acl setuser default resetpass '>newer'")
        shell(self.hosts[2], "echo 'maxmemory 1GiB' >>/etc/mailraft/cluster.conf")
        shell(self.workstation, "mkdir prod")
        adopt = "raftctl deploy adopt . 10.0.0.1 --prometheus 10.0.0.11"
        self.refused(adopt, "differ between 10.88.0.1 and 10.88.0.2: maxmemory")
        shell(self.hosts[2], "sed -i /^maxmemory/d /etc/mailraft/cluster.conf")
        self.refused(adopt, "REDISCLI_AUTH")
        self.admin("REDISCLI_AUTH=newer " + adopt)
        identity = "info raft | grep raft_incarnation; openssl s_client 10.0.0.1:6001 2>/dev/null | openssl x509"
        before = self.redis(1, identity)
        self.admin(f"{APPLY} {package}")
        self.assertEqual(self.redis(1, identity), before)
        self.assertEqual([self.redis(2, "get color"), self.admin("cat password")], ["red", "newer\n"])
        wait_for(self.hosts[MONITOR], f"raftctl writes {ARCHIVE} | grep color")
        self.admin(f"cp ../deploy/ca.key .; raftctl deploy renew .; {APPLY}")
        self.assertNotEqual(self.redis(1, identity), before)

    def test_a_cluster_that_was_set_up_by_hand(self):
        self.take_over("mailraft")

    def test_one_of_the_previous_release(self):
        self.take_over("previous/mailraft")

    def test_one_without_tls(self):
        self.set_up_by_hand("mailraft", "sed -i /tls/d cluster.conf; echo cluster-secret $REDISCLI_AUTH >>cluster.conf")
        self.assertIn("New: a CA", shell(self.workstation, ADOPT))
        self.admin(APPLY)
        self.assertEqual(self.admin("REDISCLI_AUTH=$(cat password) redis-cli -h 10.0.0.1 -p 6001 set a b"), "OK\n")
