"""raftctl deploy restore, and the restore by hand, on packaged hosts: make package-test."""
import pytest

import operated_hosts
from operated_hosts import APPLY, RESTORE
from packaged_hosts import ARCHIVE, BALANCER, MONITOR, page_script, shell, wait_for

pytestmark = pytest.mark.separate
NOW = "date -u +%FT%T.%3NZ"
FAIL = "printf '#!/bin/sh\\nexit 1\\n' >{0}; chmod +x {0}"


class Restore(operated_hosts.Operated):
    def pids(self):
        return [shell(self.hosts[number], "pgrep -x raftd") for number in (1, 2, 3)]

    def test_the_newest_state_a_time_and_a_file(self):
        self.start()
        shell(self.hosts[2], "systemctl stop mailraft@2; cd /var/lib/mailraft; mv 2 /volume; mkdir 2\n"
              "mount --bind /volume 2; systemctl start mailraft@2")
        pids = self.pids()
        self.admin("raftctl backup ../cut.snap; truncate -s -9 ../cut.snap")
        self.refused(RESTORE + " ../cut.snap", "corrupt")
        self.refused(RESTORE + " --before 2020-01-01T00:00:00Z", "no entry that early")
        plan = self.refused("raftctl deploy restore . <<<n", "not confirmed")
        self.assertRegex(plan, r"as of \S+Z \(.* ago\)(.|\n)*still serves(.|\n)*Lost: ")
        self.assertEqual(self.pids(), pids)

        self.redis(1, "set lock held ex 3600")
        _, before_file, after_file = self.mark("raftctl backup ../old.snap")
        time, before_time, after_time = self.mark(NOW)
        self.admin(f"mv password ../retired; echo changed >password; {APPLY} --retire-password")
        # What a stopped archiver lacks is still in the servers' logs.
        shell(self.hosts[MONITOR], "systemctl stop mailraft-archiver")
        self.wait_for_writes()
        self.assertIn("its log continues the archive", self.admin("raftctl deploy restore . <<<y"))
        self.assert_nothing_lost()

        output = self.admin(f"{RESTORE} --before {time}")
        self.assertRegex(output, "That point is in .*before-restore(.|\n)*Restored users: app default")
        self.assert_lost_only_between(before_time, after_time)
        self.assertIn("WRONGPASS", self.redis(1, "auth $(cat ../retired)"))
        self.assertGreater(int(self.redis(1, "ttl lock")), 1800)

        self.admin(f"{RESTORE} ../old.snap --subtract-age 2h")
        self.assert_lost_only_between(before_file, after_file)
        self.assertEqual(self.redis(1, "exists lock"), "0")
        self.assert_voters(1, 2, 3)
        self.admin("test -s ../old.snap; ! ls state | grep restore")
        for number, old in ((1, "/var/lib/mailraft/1.before-*"), (2, "/volume/before-*")):
            dumps = shell(self.hosts[number], f"for old in {old}; do raftdump $old; done")
            self.assertEqual(dumps.count("verdict   intact"), 3)
        self.assertEqual(self.redis(BALANCER, "set restored yes"), "OK")
        wait_for(self.hosts[MONITOR], f"raftctl writes {ARCHIVE} | grep restored")

    def test_an_unfinished_restore_resumes_with_its_state(self):
        self.start()
        time, before, after = self.mark(NOW)
        restore = f"{RESTORE} --through {time}"
        shell(self.hosts[3], "mv /usr/sbin/runuser .; " + FAIL.format("/usr/sbin/runuser"))
        self.refused(restore, "repeat this command")
        self.refused(APPLY, "a restore is unfinished")
        self.refused(RESTORE, f"Finish it with: raftctl deploy restore . --through {time}")
        self.refused(RESTORE + " --abandon", "has moved data")
        self.refused(RESTORE + " state/restore.snap --force", "move that file elsewhere")
        shell(self.hosts[3], "mv runuser /usr/sbin")
        self.hosts[3].reboot()
        shell(self.hosts[3], "systemctl start ssh; if systemctl start mailraft@3; then exit 1; fi")
        wait_for(self.hosts[3], "journalctl -u mailraft@3 | grep 'A restore is unfinished'")
        shell(self.hosts[MONITOR], f"mv {ARCHIVE} /root/gone")
        self.admin("rm state/restore.snap")
        self.assertIn("Resuming", self.admin(restore))
        self.assert_lost_only_between(before, after)
        self.assertEqual(shell(self.hosts[1], "ls /var/lib/mailraft | wc -l"), "2\n")

    def test_an_unfinished_restore_of_an_open_state_needs_the_password(self):
        self.prepare(1, 2, 3)
        shell(self.workstation, "raftctl deploy create prod 10.0.0.{1,2,3}; raftctl deploy apply prod")
        self.assertEqual(self.redis(1, "acl setuser default nopass"), "OK")
        self.admin("raftctl backup ../open.snap")
        shell(self.hosts[3], "cd /etc/systemd/system; mkdir mailraft@.service.d\n"
              "printf '[Service]\\nRestart=no\\nExecStartPre=/bin/false\\n' >mailraft@.service.d/fail.conf\n"
              "systemctl daemon-reload")
        self.refused(RESTORE + " ../open.snap", "the restore is unfinished")
        self.admin("raftctl status --wait=60s")
        for number in (1, 2):
            self.assertIn("NOAUTH", self.admin(f"redis-cli --tls --cacert ca.crt -h 10.0.0.{number} -p 6001 dbsize"))

    def test_fenced_and_new_hosts(self):
        self.start()
        shell(self.hosts[3], "systemctl stop ssh")
        self.refused(RESTORE, "add --fenced 10.88.0.3")
        self.assert_nothing_lost()
        self.refused(RESTORE + " --fenced 10.0.0.3", "server 3 still runs")
        self.hosts[3].power_off()
        self.assertIn("Server 3 is a member", self.admin(RESTORE + " --fenced 10.0.0.3"))
        self.assert_nothing_lost()
        self.hosts[3].power_on()
        runbook = page_script("runbooks", "A data directory is lost or stale")
        shell(self.hosts[3], runbook.partition("raftctl member readmit")[0])
        self.assert_voters(1, 2, 3)

        # Only the old state names the old hosts now. Two of them still run, and could go on as a cluster.
        self.prepare(4, 5, 6)
        self.hosts[1].close()
        shell(self.hosts[MONITOR], "rm /etc/mailraft/deployment-id")
        self.admin("sed -i 's/0.1:/0.4:/g; s/0.2:/0.5:/g; s/0.3:/0.6:/g' cluster.conf; touch server-1/first-start")
        self.refused(RESTORE, "add --fenced 10.88.0.1\n")
        self.admin(RESTORE + " --fenced 10.0.0.1")
        self.assert_nothing_lost()
        for number in (2, 3):
            shell(self.hosts[number], f"! pgrep -x raftd && ! systemctl is-enabled mailraft@{number}")
        self.wait_for_metric('sum(up{job="mailraft",instance=~".*[456]:8001"})', 3)

    def test_a_learner_and_a_replaced_server(self):
        self.start()
        self.prepare(4, 5)
        _, before, after = self.mark("raftctl backup ../old.snap")
        self.hosts[3].close()
        self.admin(f"raftctl deploy add . 10.0.0.4 --replace 3; raftctl deploy add . 10.0.0.5 --learner; {APPLY}")
        self.admin(RESTORE + " ../old.snap")
        self.assert_lost_only_between(before, after)
        self.assert_voters(1, 2, 4)
        self.assertRegex(self.admin("raftctl member list"), "5 +learner")

    def test_by_hand_twice(self):
        self.start()
        for key in ("first", "second"):
            self.assertEqual(self.redis(1, f"set {key} yes"), "OK")
            wait_for(self.hosts[MONITOR], f"raftctl writes {ARCHIVE} | grep {key}")
            output = shell(self.workstation, page_script("runbooks", "Restore by hand"))
            self.assertRegex(output, r"The restored state is as of \S+Z \(.* ago\)")
            self.assert_voters(1, 2, 3)
            self.assertEqual(self.redis(1, f"mget first {key}"), "yes\nyes")
