"""Runs the guide from its deployment on, as one script with no command of the test's own: make package-test."""
import re
from pathlib import Path

import pytest

import packaged_hosts
from cluster import TOP
from debs import RESTART_FAILED, later_package, package
from packaged_hosts import ARCHIVE, BALANCER, MONITOR, shell, steps_script, wait_for

pytestmark = pytest.mark.separate


def guide_script():
    pages = re.findall(r"^\d+\. \[.*?\]\((.*?)\)", Path(TOP, "docs/guide.md").read_text(), re.M)
    return "".join(steps_script(Path(TOP, "docs", page).read_text()) for page in pages[pages.index("deployment.md"):])


class Guide(packaged_hosts.Hosts):
    def follow(self, release):
        self.prepare(1, 2, 3, 4, 5, BALANCER, MONITOR, 12, release=None)
        self.workstation.copy(package(release), "/root/mailraft_first.deb")
        shell(self.workstation, "mkdir new")
        self.workstation.copy(later_package(self.directory), "/root/new/mailraft_next.deb")

        output = shell(self.workstation, guide_script())

        print(output)
        self.assertNotRegex(output, RESTART_FAILED)
        for secret in self.admin("cat password token app.password").split():
            self.assertNotIn(secret, output)
        self.assert_voters(1, 2, 4)
        self.assertEqual(self.redis(BALANCER, "get app:greeting"), "hello")
        for number in (1, 2, 4):
            self.assertEqual(self.redis(number, "config get slowlog-max-len"), "slowlog-max-len\n256")
            self.assertEqual(shell(self.hosts[number], "readlink /proc/$(pgrep -x raftd)/exe"), "/usr/bin/raftd\n")
        for number in (1, 2, 4, MONITOR):
            self.assertIn("+next", shell(self.hosts[number], "dpkg-query --show mailraft"))
        self.assertEqual(re.findall(r"server s(\d)", shell(self.hosts[BALANCER], "cat /etc/haproxy/haproxy.cfg")),
                         ["1", "2", "4"])
        self.wait_for_metric('sum(up{job="mailraft",instance=~".*[124]:8001"})', 3)
        self.wait_for_metric('count(mailraft_backup_last_success_timestamp_seconds{cluster_id="prod"} > 0)', 1)
        self.assertEqual(self.redis(BALANCER, "set upgraded yes"), "OK")
        wait_for(self.hosts[MONITOR], f"raftctl writes {ARCHIVE} | grep upgraded")

    def test_on_this_release(self):
        self.follow("mailraft")

    def test_from_the_previous_release(self):
        self.follow("previous/mailraft")
