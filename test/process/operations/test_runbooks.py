"""Runs the runbooks' commands on the guide's deployment: make package-test."""
import pytest

import packaged_hosts
from doc_shell import documented
from packaged_hosts import ARCHIVE, MONITOR, shell, wait_for

pytestmark = pytest.mark.separate


class Runbooks(packaged_hosts.Hosts):
    def assert_recovered(self, *voters):
        self.assert_voters(*voters)
        for number in voters:
            self.assertEqual(self.redis(number, "get color"), "red")

    def test_lose_the_keys_a_disk_a_host_and_a_majority(self):
        self.deploy()
        wait_for(self.hosts[MONITOR], f"raftctl backup --verify {ARCHIVE}")
        self.assertEqual([self.redis(1, "set color red"), self.redis(1, "flushall")], ["OK", "OK"])
        wait_for(self.hosts[MONITOR], f"raftctl writes {ARCHIVE} | grep flushall")
        shell(self.hosts[MONITOR], "".join(documented("runbooks", "Undo a mistaken FLUSHALL")))
        self.assert_recovered(1, 2, 3)

        for fault in ("", "systemctl stop mailraft@3; rm -r /var/lib/mailraft; mkdir /var/lib/mailraft\n"):
            shell(self.hosts[3], fault + documented("runbooks", "A data directory is lost or stale")[0])
            self.assert_recovered(1, 2, 3)

        self.prepare(4, 5)
        self.hosts[3].close()
        self.admin(*documented("membership", "Replace a dead server"))
        self.assert_recovered(1, 2, 4)

        self.hosts[2].close()
        self.hosts[4].close()
        shell(self.hosts[1], "".join(documented("runbooks", "A majority is lost")))
        self.admin("raftctl deploy remove . 2; raftctl deploy remove . 4")
        shell(self.hosts[MONITOR], f"systemctl stop mailraft-archiver; mv {ARCHIVE} {ARCHIVE}.old")
        self.admin(*documented("membership", "Add a server"))
        self.assert_recovered(1, 5)
