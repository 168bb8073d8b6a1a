"""raftctl deploy apply on packaged hosts: make package-test. test_guide covers the first install and the members."""
import json
import re
from contextlib import contextmanager

import pytest

import packaged_hosts
from packaged_hosts import BALANCER, attempt, shell, wait_for

pytestmark = pytest.mark.separate
APPLY = "raftctl deploy apply ."
SERVERS = (1, 2, 3)
LOAD = """
import json, os, threading, time, redis
def connect():
    return redis.Redis("10.88.0.10", password=open("password").read().strip(), ssl=True, ssl_ca_certs="ca.crt")
def write(name):
    client = connect()
    while not os.path.exists("/root/stop-load"):
        key = f"{name}:{time.time()}"
        try:
            client.set(key, 1)
            keys.append(key)
        except redis.RedisError as error:
            errors.append(error)
        time.sleep(0.05)
keys, errors = [], []
threads = [threading.Thread(target=write, args=(name,)) for name in range(4)]
[thread.start() for thread in threads]
[thread.join() for thread in threads]
print(json.dumps({"written": len(keys), "found": connect().exists(*keys), "errors": list(map(repr, errors))}))
"""


class Apply(packaged_hosts.Hosts):
    def refused(self, script, reason):
        status, output = attempt(self.workstation, "cd prod\n" + script)
        self.assertNotEqual(status, 0, output)
        self.assertIn(reason, output)
        return output

    def processes(self):
        return [shell(self.hosts[number], "pgrep -x raftd") for number in SERVERS]

    def values(self, setting):
        return {self.redis(number, f"config get {setting}").split("\n", 1)[1] for number in SERVERS}

    @contextmanager
    def load(self):
        """A restart can cut the command that a client has just sent, so each of the four may see one error."""
        self.workstation.put("/root/load.py", LOAD)
        self.admin("rm -f ../stop-load; /usr/bin/python3 ../load.py >../load.json 2>&1 &")
        yield
        self.admin("touch ../stop-load")
        wait_for(self.workstation, "test -s load.json")
        result = json.loads(shell(self.workstation, "cat load.json"))
        print(result)
        self.assertEqual(result["found"], result["written"])
        self.assertGreater(result["written"], 0)
        self.assertLessEqual(len(result["errors"]), 4 * len(SERVERS))
        self.assertEqual([error for error in result["errors"] if not error.startswith("ConnectionError")], [])

    def test_only_what_needs_a_restart_gets_one(self):
        self.deploy()
        before = self.processes()
        state = "find . -type f | sort | xargs sha256sum"
        files = self.admin("echo 'slowlog-max-len 256' >>cluster.conf; " + state)
        self.assertIn("reload (slowlog-max-len)", self.admin(APPLY + " --dry-run"))
        self.assertEqual((self.admin(state), self.values("slowlog-max-len")), (files, {"128"}))
        self.admin("cp -a . ../copy; raftctl deploy renew .; " + APPLY)
        self.assertEqual((self.processes(), self.values("slowlog-max-len")), (before, {"256"}))
        self.assertEqual(self.redis(BALANCER, "dbsize"), "0")

        self.refused("cd ../copy; " + APPLY, "from a copy with other changes")
        self.refused("cp cluster.conf ../good.conf; sed -i '/^server 3/d' cluster.conf; " + APPLY, "3 is a member")
        for number in SERVERS:
            shell(self.hosts[number], "systemd-run --socket-property=ListenStream=9002 true")
        self.refused("cp ../good.conf cluster.conf; echo 'http-bind 0.0.0.0:9002' >>cluster.conf; " + APPLY, "in use")
        self.assertEqual(self.processes(), before)

        leader = re.search(r"server (\d) leads", self.admin("cp ../good.conf cluster.conf; raftctl status"))[1]
        with self.load():
            output = self.admin("echo 'http-bind 0.0.0.0:9001' >>cluster.conf; " + APPLY)
        restarted = re.findall(r"server-(\d).*restart \(.*http-bind.*\): done", output)
        self.assertEqual((sorted(restarted), restarted[-1]), (["1", "2", "3"], leader))
        self.wait_for_metric('sum(up{job="mailraft",instance=~".*:9001"})', 3)

    def test_a_password_change_survives_an_interruption_and_a_host_that_is_down(self):
        self.deploy()
        old = "REDISCLI_AUTH=$(cat ../old-password) redis-cli --tls --cacert ca.crt -h 10.0.0.10 ping"
        self.admin("cp password ../old-password; echo changed >password")
        self.hosts[3].power_off()
        self.refused(APPLY, "--skip 10.88.0.3")
        self.refused(APPLY + " --skip 10.0.0.3", "not safe to stop")
        self.hosts[3].power_on()
        wait_for(self.workstation, "ssh 10.0.0.3 raftctl health --voter 3")
        self.admin(f"{APPLY} >../log & until grep -q 'restart.*done' ../log; do sleep 0.1; done; sleep 1; kill -9 $!")
        self.assertIn("--retire-password", self.admin(APPLY))
        self.assertEqual((self.admin(old), self.redis(BALANCER, "ping")), ("PONG\n", "PONG"))
        self.assertNotIn("--retire-password", self.admin(APPLY + " --retire-password"))
        self.assertIn("WRONGPASS", self.admin(old))
        self.assertNotRegex(self.admin("raftctl health"), "password|restart")

    def test_a_failed_upgrade_keeps_the_feature_level_held(self):
        """A single server is the worst case: no other holds the level for it."""
        self.prepare(1, release="previous/mailraft")
        shell(self.workstation, "raftctl deploy create prod 10.0.0.1; raftctl deploy apply prod")
        shell(self.hosts[1], "systemd-run --socket-property=ListenStream=9002 true")
        self.refused(f"echo 'http-bind 0.0.0.0:9002' >>cluster.conf; {APPLY} ../mailraft_first.deb --yes",
                     "runs with its previous files again")
        self.assertEqual(self.redis(1, "config get hold-feature-level").split()[1], "yes")

    def test_one_server_asks_before_downtime_and_refuses_what_cannot_work(self):
        self.prepare(1, release=None)
        shell(self.workstation, "raftctl deploy create prod 10.0.0.1")
        self.refused(APPLY, "lacks the package")
        self.assertIn("neither installed nor checked", self.admin(APPLY + " ../mailraft_first.deb; cp -a . ../copy"))
        self.assertEqual(self.redis(1, "set color red"), "OK")
        process = shell(self.hosts[1], "pgrep -x raftd")
        self.refused("echo changed >token; " + APPLY + " </dev/null", "not confirmed")
        shell(self.workstation, "dpkg-deb --raw-extract mailraft_first.deb tree\n"
              "sed -i 's/^Version: .*/Version: 0.6.0/' tree/DEBIAN/control; dpkg-deb -Znone --build tree older.deb\n"
              "sed -i 's/^Version: .*/Version: 0.7.0/' tree/DEBIAN/control; dpkg-deb -Znone --build tree old.deb")
        self.refused(APPLY + " ../older.deb --yes", "needs 0.7.0 or later")
        output = self.refused(APPLY + " ../old.deb --yes", "cannot run at the cluster's feature level")
        self.assertIn("install that package", output)  # a restore by the newer release keeps the level
        self.assertEqual(shell(self.hosts[1], "pgrep -x raftd"), process)
        self.admin(APPLY + " --yes")
        self.refused("../copy/server-1/install 10.0.0.1", "this is an older copy")
        self.admin(f"cd ../copy; {APPLY} --force --yes")

        # The old password is found even if the cluster is down, and its hosts have forgotten it.
        self.admin("cd ../copy; echo changed >password; cp password ../prod; ssh 10.0.0.1 systemctl stop mailraft@1\n"
                   + APPLY)
        self.assertEqual(self.redis(1, "get color"), "red")
