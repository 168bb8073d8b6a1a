"""What operators meet on real hosts: other directories and users, a partial hold, and a retired server ID."""
import os
import shutil
import signal
import subprocess
import unittest
from pathlib import Path

import pytest

from cluster import CALM, RAFTCTL, RAFTD, Case, limited, run, wait_until
from conftest import can_unshare
from fixtures import FIXTURES, fixture_cluster
from mailraft.harness.authority import Authority

pytestmark = pytest.mark.extended
NOBODY = 65534


class Configuration(Case):
    def test_relative_paths_are_found_next_to_the_file(self):
        cluster = self.cluster(1, "tls-ca-cert-file tls/authority.crt\ntls-cert-file tls/{id}.crt\n"
                                  "tls-key-file tls/{id}.key\nclient-tls require\nrequirepass-file password\n")
        Authority(os.path.join(cluster.directory, "tls")).sign("1", "IP:127.0.0.1")
        Path(cluster.directory, "password").write_text("a-long-enough-password\n")
        cluster[1].spawn(["env", "-C", cluster.directory, *cluster[1].words("--auto-init")])
        code, text = run(RAFTCTL, "-c", cluster.config, "status", "--wait=30s", cwd="/")
        self.assertEqual(code, 0, text)
        self.assertEqual(run(RAFTCTL, "-c", cluster.config, "conf", "get", "requirepass-file", cwd="/"),
                         (0, "password\n"))

    @unittest.skipUnless(can_unshare(), "a private /etc needs root")
    def test_the_packaged_file_comes_last(self):
        os.chmod(self.directory, 0o755)
        shutil.copy(RAFTCTL, self.directory)
        code, text = run("unshare", "--net", "--mount", "--pid", "--kill-child", "--mount-proc", "sh", "-exc", f"""
            ip link set lo up; mount -t tmpfs none /etc; mkdir /etc/mailraft
            line='1 127.0.0.1:7011 client=127.0.0.1:6011'
            (umask 077; printf 'cluster-id packaged\\nserver %s\\n' "$line" >/etc/mailraft/cluster.conf)
            {RAFTD} -c /etc/mailraft/cluster.conf --data packaged --auto-init &
            ./raftctl status --wait=30s
            ./raftctl member list | grep :6011
            setpriv --reuid={NOBODY} ./raftctl status 2>&1 | grep 'cannot read /etc/mailraft/cluster.conf'
            MAILRAFT_SERVERS=$line ./raftctl conf get cluster-id | grep -x mailraft
            sed s/packaged/local/ /etc/mailraft/cluster.conf >cluster.conf
            ./raftctl conf get cluster-id | grep -x local
            rm cluster.conf
            {RAFTD} &
            ./raftctl -s 127.0.0.1:6001 status --wait=30s
            ./raftctl member list | grep :6001
            """, cwd=self.directory)
        self.assertEqual(code, 0, text)


@unittest.skipUnless(os.geteuid() == 0, "changing owners needs root")
class Owners(Case):
    def test_the_file_of_another_user_is_named(self):
        cluster = self.cluster(1).start()
        server, backup = cluster[1], os.path.join(self.directory, "backup.snap")
        server.client().set("key", "kept")
        self.assertEqual(run(RAFTCTL, "backup", "-c", cluster.config, backup)[0], 0)
        self.assertEqual(server.end(signal.SIGTERM), 0)
        raftd = shutil.copy(RAFTD, self.directory)
        subprocess.run(["chown", "-R", str(NOBODY), self.directory], check=True)
        subprocess.run(["chmod", "-R", "go=", self.directory], check=True)
        data = Path(server.data)
        start = server.words()[1:]
        restore = ["-c", cluster.config, "--data", os.path.join(self.directory, "new"), "--restore", backup]
        for path in (cluster.directory, cluster.config, data, data / "metadata", data / "log", data / "snapshots",
                     min(data.glob("log/*")), max(data.glob("snapshots/*")), backup):
            os.chown(path, 0, 0)
            code, text = run(raftd, *(restore if path == backup else start), prepare=limited({}, NOBODY))
            self.assertIn(f"the owner of {path} is root", text)
            self.assertEqual(code, 74, text)
            os.chown(path, NOBODY, 0)
        server.start(binary=raftd, prepare=limited({}, NOBODY))
        self.assertEqual(cluster.wait_for_leader().client().get("key"), "kept")


class Members(Case):
    def test_one_member_holds_the_feature_level(self):
        cluster = fixture_cluster(self.cluster(), 9)
        subprocess.run(["tar", "--no-same-owner", "-xf", os.path.join(FIXTURES, "level-9.tar.xz")],
                       cwd=cluster.directory, check=True)

        def expect_hold_under(leader):
            wait_until("the transfer", lambda: run(RAFTCTL, "transfer", "-c", cluster.config, str(leader))[0] == 0)
            cluster.wait_until_joined()
            cluster[leader].client().delete("any write")
            self.assertEqual(cluster[leader].info()["raft_feature_level"], 9)
        cluster[1].start("--hold-feature-level=yes")
        cluster[2].start()
        cluster[3].start()
        for leader in (1, 2, 3):
            expect_hold_under(leader)
        cluster[1].end(signal.SIGKILL)
        expect_hold_under(2)
        cluster[1].start("--hold-feature-level=yes")
        expect_hold_under(3)
        wait_until("the upgrade", lambda: run(RAFTCTL, "upgrade", "-c", cluster.config)[0] == 0)
        self.assertGreater(cluster.wait_for_leader().info()["raft_feature_level"], 9)
        self.assertEqual([server.client().config_get("hold-feature-level")["hold-feature-level"]
                          for server in cluster.servers], ["yes", "no", "no"])

    def test_an_empty_server_with_a_retired_id_gets_advice_that_works(self):
        cluster = self.cluster(3, CALM).start()
        retired = cluster[3]
        self.assertEqual(run(RAFTCTL, "member", "-c", cluster.config, "remove", "3")[0], 0)
        wait_until("it exits", lambda: retired.process.poll() is not None)
        retired.process = None
        shutil.rmtree(retired.data)
        os.remove(retired.log_path)
        retired.start("--auto-init")
        wait_until("it is refused", lambda: retired.log().count("a never-used ID and an empty data directory") >= 2)
        self.assertNotIn("raftctl member", retired.log())
        wait_until("it reports that it is empty", lambda: retired.info().get("raft_blank") == 1)
        cluster.add_server().start("--auto-init")
        code, text = run(RAFTCTL, "member", "-c", cluster.config, "add", "4")
        self.assertEqual(code, 0, text)
