"""A deployment on packaged hosts, with a client that writes through the balancer and records what was acknowledged."""
import subprocess
from pathlib import Path

import packaged_hosts
from cluster import die_with_parent, wait_until
from packaged_hosts import BALANCER, MONITOR, attempt, shell

APPLY = "raftctl deploy apply ."
RESTORE = "raftctl deploy restore . --yes"


class Operated(packaged_hosts.Hosts):
    def start(self):
        self.prepare(1, 2, 3, BALANCER, MONITOR)
        shell(self.workstation, "raftctl deploy create prod 10.0.0.{1,2,3} --balancer 10.0.0.10 --prometheus 10.0.0.11")
        self.admin(APPLY + "; cp ca.crt ../client-ca.crt")
        self.assertEqual(self.redis(1, "acl setuser app on '>secret' '~app:*' +@read +@write"), "OK")
        self.log = Path(self.directory, "acknowledged")
        self.given_up = set()
        self.workstation.copy(Path(__file__).with_name("acknowledged_writer.py"), "/root/writer.py")
        with self.log.open("w") as log:
            writer = subprocess.Popen(self.workstation.words("python3", "/root/writer.py", "10.88.0.10"), stdout=log,
                                      preexec_fn=die_with_parent)
        self.addCleanup(writer.wait)
        self.addCleanup(writer.kill)
        self.wait_for_writes()

    def acknowledged(self):
        return [int(line) for line in self.log.read_text().split("\n")[:-1]]

    def wait_for_writes(self):
        count = len(self.acknowledged())
        wait_until("the client writes", lambda: len(self.acknowledged()) >= count + 20)

    def lost(self):
        """Waits until the cluster serves the client. Returns the acknowledged numbers that it lacks, in order."""
        self.wait_for_writes()
        acknowledged = self.acknowledged()
        stored = {int(word) for word in self.redis(BALANCER, "-e smembers app:numbers").split()}
        return [number for number in acknowledged if number not in stored and number not in self.given_up]

    def assert_nothing_lost(self):
        self.assertEqual(self.lost(), [])

    def assert_lost_only_between(self, last_kept, first_lost):
        """After a restore of a state between these writes. What is missing must be one run of writes."""
        lost = self.lost()
        self.assertIn(first_lost, lost)
        self.assertGreater(lost[0], last_kept)
        self.assertEqual(lost, [number for number in self.acknowledged()
                                if lost[0] <= number <= lost[-1] and number not in self.given_up])
        self.given_up.update(lost)

    def mark(self, script):
        """Runs a script that notes the present. Returns its output, a write before it, and one after it."""
        before = self.acknowledged()[-1]
        self.wait_for_writes()
        output = self.admin(script).strip()
        self.wait_for_writes()
        return output, before, self.acknowledged()[-1]

    def refused(self, script, reason):
        status, output = attempt(self.workstation, "cd prod\n" + script)
        self.assertNotEqual(status, 0, output)
        self.assertIn(reason, output)
        return output
