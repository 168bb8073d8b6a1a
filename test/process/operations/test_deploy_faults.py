"""raftctl deploy with awkward hosts, mistakes and colleagues, on packaged hosts: make package-test.

check_deploy_model breaks every step on a model of the hosts. Here, its verbs are held against the real ones."""
import re
import subprocess

import pytest

import operated_hosts
from cluster import BUILD
from debs import later_package, package
from doc_shell import documented
from operated_hosts import APPLY, RESTORE
from packaged_hosts import BALANCER, MONITOR, attempt, shell, wait_for

pytestmark = pytest.mark.separate
SERVERS = (1, 2, 3)
# Like fish and csh, it cannot run a script of sh. It also talks.
LOGIN_SHELL = '#!/bin/sh\necho "This is a production database."\n[ "$2" = sh ] && exec sh\n'
EMPTY_PACKAGE = """mkdir -p {0}/DEBIAN; cd {0}
printf 'Package: {0}\\nVersion: {1}\\nArchitecture: all\\nMaintainer: A <a@b.invalid>\\n{2}Description: empty\\n' \\
    >DEBIAN/control
printf '#!/bin/sh\\n{3}\\n' >DEBIAN/postinst; chmod 755 DEBIAN DEBIAN/postinst; dpkg-deb --build . .. >/dev/null; cd ..
"""


class Faults(operated_hosts.Operated):
    def install(self, *numbers, options="", settings=""):
        self.prepare(*numbers)
        servers = " ".join(f"10.0.0.{number}" for number in numbers if number in SERVERS)
        shell(self.workstation, f"raftctl deploy create prod {servers} {options}")
        self.admin(f"printf 'election-timeout 1s..2s\n{settings}' >>cluster.conf; {APPLY}")

    def status(self, script):
        return attempt(self.workstation, "cd prod\n" + script)[0]

    def logs_in(self, user, password):
        return self.redis(1, f"auth {user} '{password}'") == "OK"

    def logins(self):
        return [shell(host, "journalctl -u ssh").count("Accepted publickey") for host in self.hosts.values()]

    def test_the_model_of_a_host_agrees_with_a_real_one(self):
        self.prepare(1)
        self.workstation.copy(later_package(self.directory), "/root/next.deb")
        self.workstation.copy(BUILD + "/deploy_verbs", "/root/deploy_verbs", "-m", "755")
        shell(self.workstation, "raftctl deploy create prod 10.0.0.1")
        output = self.admin("../deploy_verbs 1 16 /root/mailraft_first.deb /root/next.deb")
        print(output)
        self.assertIn("the model and the host agree", output)
        self.assertEqual(len(set(re.findall(r"step of kind (\d+)", output))), 13)

    def test_a_setting_that_stops_writes_is_put_back(self):
        self.install(*SERVERS, BALANCER, options="--balancer 10.0.0.10")
        self.admin("cp -a . ../clone")
        self.assertEqual(self.status(APPLY + " --check"), 0)
        self.admin("cp cluster.conf ../good.conf; echo maxmemory 4 >>cluster.conf")
        self.assertEqual((self.status(APPLY + " --check"), self.status(APPLY + " --dry-run")), (1, 0))
        for edit in "true", "echo http-bind 0.0.0.0:9001 >>cluster.conf":
            output = self.refused(f"{edit}; {APPLY}", "was put back, and the cluster accepts writes")
            print(output)
            self.assertRegex(output, r"maxmemory: \S+ \(default\) -> 4\n")
            self.assertNotIn("probe through", output)
            self.assertEqual(self.redis(BALANCER, "set color red"), "OK")
            self.admin(f"cd ../clone; {APPLY} --check")
        self.assertEqual(self.status(f"cp ../good.conf cluster.conf; {APPLY} --check"), 0)

    def test_every_peer_port_changes_after_a_failed_attempt(self):
        self.install(*SERVERS)
        output = self.refused(f"sed -i 's/:7001/:7002/; $ a aclfile /missing.acl' cluster.conf; {APPLY}",
                              "runs with its previous files again")
        self.assertRegex(output, r"has the address \S+:7001 for server \d again")
        self.assertEqual(self.admin("raftctl member list").count(":7001"), 3)
        self.admin(f"sed -i /^aclfile/d cluster.conf; {APPLY}")
        wait_for(self.workstation, "cd prod; [ $(raftctl member list | grep -c :7002) = 3 ]")

    def test_a_colleague_fetches_a_user_line_that_has_since_moved_to_secrets_conf(self):
        self.install(1, settings="user app on >secret ~* +@all\n")
        self.admin("git init -q; raftctl deploy update .; git add .\n"
                   "git -c user.name=a -c user.email=a@example.com commit -qm first; git clone -q . ../clone")
        fetch, = documented("deployment", "Keep the directory in git")
        self.admin(f"cd ../clone\n{fetch}\n{APPLY}")
        self.assertTrue(self.logs_in("app", "secret"))

    def test_users_and_passwords_follow_the_directory(self):
        self.install(1, settings="user one on >first ~* +@all\nuser two on >first ~* +@all\n")
        self.assertEqual(self.redis(1, "acl setuser two resetpass '>rotated'"), "OK")
        self.admin("sed -i \"s/one on >first/one on >second/; s/^cluster-id prod/cluster-id 'prod'/\" cluster.conf\n"
                   "raftctl deploy update .; server-1/install 10.0.0.1")
        output = self.admin(APPLY)
        self.assertEqual(re.findall(r"replace the user (\w+)", output), ["one"])
        self.assertIn("replace the user one, with no channels", output)
        self.assertNotRegex(output, "first|second|warn.*user one")
        self.assertEqual([self.logs_in(*login) for login in (("one", "first"), ("one", "second"), ("two", "rotated"))],
                         [False, True, True])
        self.assertIn("keep the user two", self.admin(f"sed -i '/^user two/d' cluster.conf; {APPLY}"))
        self.assertTrue(self.logs_in("two", "rotated"))
        for password in r"Xk7\tQ9", "plain":
            self.admin(f"printf '%s\n' '{password}' >password; {APPLY} --yes --retire-password")
        self.assertEqual([self.logs_in("default", password) for password in (r"Xk7\tQ9", "plain")], [False, True])

    def test_a_restore_keeps_what_the_archive_lacks_and_withdrawn_access(self):
        self.install(*SERVERS, MONITOR, options="--archiver 10.0.0.11", settings="trailing-entries 8\n"
                     "segment-bytes 2MiB\nmax-value-bytes 64KiB\nclient-input-bytes 256KiB\nmessage-bytes 64KiB\n")
        self.assertEqual(self.redis(1, "acl setuser leaver on '>secret'"), "OK")
        self.admin("raftctl backup ../old.snap")
        shell(self.hosts[MONITOR], "systemctl stop mailraft-archiver")
        self.assertEqual(self.redis(1, "acl deluser leaver"), "1")
        self.redis(1, "-r 200 incr count")
        self.redis(1, "-r 100 set filler $(printf %60000s | tr ' ' x)")
        for number in SERVERS:  # a restart ends the wait for the archiver
            shell(self.hosts[number], f"systemctl restart mailraft@{number}")
            self.assert_voters(*SERVERS)
            self.admin(f"raftctl snapshot {number}")
            self.hosts[number].put("/bin/odd-shell", LOGIN_SHELL, 0o755)
            shell(self.hosts[number], "sed -i '/^root:/s|[^:]*$|/bin/odd-shell|' /etc/passwd")
        before = self.logins()
        self.admin(RESTORE)
        self.assertEqual(self.logins(), [count + 1 for count in before])
        self.assertEqual(self.redis(1, "get count"), "200")
        self.assertIn("installed and running", self.admin("server-1/install 10.0.0.1"))

        self.admin(RESTORE + " ../old.snap")
        self.assertEqual((self.redis(1, "exists count"), self.logs_in("leaver", "secret")), ("0", False))
        self.admin(RESTORE + " ../old.snap --keep-users backup")
        self.assertTrue(self.logs_in("leaver", "secret"))

    def test_a_restore_asks_again_and_can_be_abandoned_from_a_copy(self):
        self.install(*SERVERS, MONITOR, options="--archiver 10.0.0.11")
        shell(self.hosts[MONITOR], "systemctl stop mailraft-archiver")
        self.assertEqual(self.redis(1, "set late yes"), "OK")
        for number in SERVERS:
            shell(self.hosts[number], "mv /usr/bin/raftdump .")
        output = self.refused(RESTORE, "Restore anyway?")
        self.assertIn("the servers that were stopped run again", output)
        self.admin("raftctl status --wait=60s")
        self.assertEqual(self.redis(1, "get late"), "yes")

        self.admin(f"""cp -a . ../copy; mkfifo ../answer; {RESTORE} <>../answer >../log 2>&1 &
            until grep -q anyway ../log; do sleep 0.1; done; kill -9 $!""")
        shell(self.hosts[1], "if systemctl start mailraft@1; then exit 1; fi")
        self.refused(f"cd ../copy; {APPLY}", "--abandon")
        self.admin("cd ../copy; raftctl deploy restore . --abandon; " + APPLY)
        self.assertEqual(self.redis(1, "get late"), "yes")

    def test_a_second_run_is_refused_until_the_first_falls_silent(self):
        self.install(1)
        self.admin(f"""echo changed >token; raftctl deploy update .; cp -a . ../copy; mkfifo ../answer
            {APPLY} <>../answer >../log 2>&1 & echo $! >../pid; until grep -q Continue ../log; do sleep 0.1; done""")
        self.admin(f"sleep 65; cd ../copy; {APPLY} --dry-run")
        output = self.refused(f"cd ../copy; {APPLY} --yes", "another raftctl deploy holds")
        self.assertIn(f"root@machine9, process {self.admin('cat ../pid').strip()},", output)
        self.admin("kill -STOP $(cat ../pid)")
        shell(self.hosts[1], "flock -w 300 /run/mailraft-deploy.lock true")
        self.admin(f"cd ../copy; {APPLY} --yes")
        process = shell(self.hosts[1], "pgrep -x raftd")
        self.admin("echo y >../answer; kill -CONT $(cat ../pid)")
        wait_for(self.workstation, "grep 'the connection is lost' log")
        self.assertEqual(shell(self.hosts[1], "pgrep -x raftd; find /run -type d -name 'mailraft-deploy.*'"), process)

    def test_a_full_disk_a_broken_package_and_the_tools(self):
        self.install(1)
        host, upgrade = self.hosts[1], APPLY + " ../next.deb --yes"
        self.workstation.copy(later_package(self.directory), "/root/next.deb")
        version = shell(host, "dpkg-query --show --showformat='${Version}' mailraft")
        process = shell(host, "pgrep -x raftd")
        shell(host, EMPTY_PACKAGE.format("mailraft-tools", version, f"Depends: mailraft (= {version})\\n", "") +
              EMPTY_PACKAGE.format("unrelated", "1", "", "exit 1") + "dpkg --install *.deb || true")
        self.refused(upgrade, f"Put mailraft-tools_{version}+next_*.deb beside")
        shell(self.workstation,
              EMPTY_PACKAGE.format("mailraft-tools", version + "+next", f"Depends: mailraft (= {version}+next)\\n", ""))

        disk = ["nsenter", "--mount", "-t", str(host.hardware.pid)]
        used = int(subprocess.check_output([*disk, "df", "-B1", "--output=used", host.directory + "/root"]).split()[-1])
        size = int(shell(self.workstation, "stat -c %s next.deb"))

        def leave_free(room):
            subprocess.run([*disk, "mount", "-o", f"remount,size={used + room}", host.directory + "/root"], check=True)
        leave_free(size + (4 << 20))
        self.assertIn("the server runs", self.refused(upgrade, "of free space"))
        self.assertEqual(shell(host, "pgrep -x raftd"), process)
        leave_free(1 << 30)
        self.admin(upgrade)
        self.assertEqual(shell(host, "dpkg-query --show mailraft mailraft-tools").count("+next"), 2)

    def test_refused_and_slow_logins_and_a_balancer_without_servers(self):
        self.prepare(1, BALANCER)
        shell(self.workstation, "raftctl deploy create prod 10.0.0.1 --balancer 10.0.0.10")
        self.refused("balancer/install 10.0.0.10", "finds no server that is ready")
        shell(self.hosts[1], "cp .ssh/authorized_keys keys\n"
              "sed -i 's/^/command=\"echo Log in as admin.; exit 142\" /' .ssh/authorized_keys")
        self.assertIn('--ssh "-l USER"', self.refused(APPLY, "Log in as admin."))
        shell(self.hosts[1], "cp keys .ssh/authorized_keys")
        self.workstation.put("/root/slow", "Host 10.88.0.1\nConnectTimeout 60\nStrictHostKeyChecking accept-new\n"
                             "ProxyCommand sh -c 'sleep 12; exec ssh -W %h:%p %h'\n")
        self.admin(APPLY + " --dry-run --ssh '-F /root/slow'")

    def test_a_restore_on_the_previous_release_and_back_to_it(self):
        self.prepare(1, MONITOR, release="previous/mailraft")
        self.hosts[1].copy(package("previous/mailraft"), "/root/old.deb")
        shell(self.workstation, "raftctl deploy create prod 10.0.0.1 --archiver 10.0.0.11")
        self.admin(APPLY)
        shell(self.hosts[MONITOR], "systemctl stop mailraft-archiver")
        self.assertEqual(self.redis(1, "acl setuser leaver on '>secret'"), "OK")
        self.assertEqual(self.redis(1, "set color red"), "OK")
        self.assertIn("its log continues the archive", self.admin(RESTORE))
        self.assertEqual(self.redis(1, "get color"), "red")

        self.admin(APPLY + " ../mailraft_first.deb --yes")
        self.assertIn("The feature level is held at", self.admin(RESTORE))
        self.workstation.copy(package("previous/mailraft"), "/root/old.deb")
        self.admin(APPLY + " ../old.deb --dry-run; raftctl upgrade")
        self.assertEqual((self.redis(1, "set color blue"), self.redis(1, "acl deluser leaver")), ("OK", "1"))
        self.assertEqual(self.redis(1, "acl setuser joiner on '>secret' +get"), "OK")
        self.admin(APPLY + "; ssh 10.0.0.11 'cat /var/lib/mailraft-archiver/before-*.snap' >../before.snap")
        shell(self.hosts[1], "systemctl stop mailraft@1; dpkg --install old.deb")
        print(self.admin(RESTORE + " ../before.snap <<<yes"))
        self.assertEqual(self.redis(1, "get color"), "red")
        self.assertEqual([self.logs_in(user, "secret") for user in ("leaver", "joiner")], [False, True])

    def test_a_restore_is_finished_without_its_file_and_despite_force(self):
        self.install(1)
        self.admin("raftctl backup ../old.snap")
        self.assertEqual(self.status(RESTORE + " /root/typo.snap"), 66)
        drop_in = "/etc/systemd/system/mailraft@1.service.d"
        shell(self.hosts[1], f"mkdir {drop_in}")
        self.hosts[1].put(drop_in + "/fail.conf", "[Service]\nRestart=no\nExecStartPre=/bin/false\n")
        self.refused(RESTORE + " ../old.snap --force", "the restore is unfinished")
        self.refused(APPLY, "Finish it with: raftctl deploy restore . /root/old.snap")
        shell(self.hosts[1], f"rm -r {drop_in}; systemctl daemon-reload; systemctl start mailraft@1")
        self.admin("rm ../old.snap; raftctl status --wait=60s")
        self.assertEqual(self.redis(1, "set late yes"), "OK")
        self.assertIn("Resuming", self.admin(RESTORE + " /root/old.snap --force </dev/null"))
        self.assertEqual(self.redis(1, "get late"), "yes")
