"""Runs the guide from its deployment on, as one script with no command of the test's own: make package-test."""
import re
from pathlib import Path

import pytest

import packaged_hosts
from cluster import TOP
from debs import RESTART_FAILED, later_package, package
from packaged_hosts import APPLICATION, ARCHIVE, BALANCER, MONITOR, page_script, shell, steps_script, wait_for

pytestmark = pytest.mark.separate


def guide_script(has_balancers):
    """With `has_balancers`, HAProxy takes the place of the gateway."""
    pages = re.findall(r"^\d+\. \[.*?\]\((.*?)\)", Path(TOP, "docs/guide.md").read_text(), re.M)
    return "".join(page_script("load-balancer", "HAProxy") if has_balancers and page == "gateway.md"
                   else steps_script(Path(TOP, "docs", page).read_text())
                   for page in pages[pages.index("deployment.md"):])


class Guide(packaged_hosts.Hosts):
    def follow(self, release, has_balancers=False):
        self.prepare(1, 2, 3, 4, 5, MONITOR, *((BALANCER, 12) if has_balancers else (APPLICATION,)), release=None)
        self.workstation.copy(package(release), "/root/mailraft_first.deb")
        shell(self.workstation, "mkdir new")
        self.workstation.copy(later_package(self.directory), "/root/new/mailraft_next.deb")

        output = shell(self.workstation, guide_script(has_balancers))

        print(output)
        self.assertNotRegex(output, RESTART_FAILED)
        for secret in self.admin("cat password token app.password").split():
            self.assertNotIn(secret, output)
        self.assert_voters(1, 2, 4)
        for number in (1, 2, 4):
            self.assertEqual(self.redis(number, "config get slowlog-max-len"), "slowlog-max-len\n256")
            self.assertEqual(shell(self.hosts[number], "readlink /proc/$(pgrep -x raftd)/exe"), "/usr/bin/raftd\n")
        for number in (1, 2, 4, MONITOR):
            self.assertIn("+next", shell(self.hosts[number], "dpkg-query --show mailraft"))
        self.wait_for_metric('sum(up{job="mailraft",instance=~".*[124]:8001"})', 3)
        self.wait_for_metric('count(mailraft_backup_last_success_timestamp_seconds{cluster_id="prod"} > 0)', 1)
        self.assertEqual(self.redis(1, "set upgraded yes"), "OK")
        wait_for(self.hosts[MONITOR], f"raftctl writes {ARCHIVE} | grep upgraded")

    def test_on_this_release(self):
        self.follow("mailraft")
        client = f"ssh root@10.0.0.{APPLICATION} 'REDISCLI_AUTH=$(cat) redis-cli --user app get app:greeting'"
        self.assertEqual(self.admin(client + " <app.password"), "hello\n")
        self.wait_for_metric('sum(raftgate_ready{job="mailraft-gateway"})', 1)

    def test_from_the_previous_release(self):
        """That release has no gateway."""
        self.follow("previous/mailraft", has_balancers=True)
        self.assertEqual(self.redis(BALANCER, "get app:greeting"), "hello")
        self.assertEqual(re.findall(r"server s(\d)", shell(self.hosts[BALANCER], "cat /etc/haproxy/haproxy.cfg")),
                         ["1", "2", "4"])
