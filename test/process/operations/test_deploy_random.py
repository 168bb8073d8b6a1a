"""Every task of raftctl deploy, in random order and under load: test/run-nightly package.

Each task's command runs three times: interrupted, with a host down or rebooting, and undisturbed. The first two come in
either order. OPERATIONS_SEED repeats a run's choices, though not its timing. OPERATIONS_TASKS=4..6 runs only
those of its tasks."""
import os
import random
import re
import subprocess
import time
from pathlib import Path

import pytest

import operated_hosts
from cluster import PATIENCE, die_with_parent, wait_until
from debs import later_package, package
from operated_hosts import APPLY, RESTORE
from packaged_hosts import ARCHIVE, BALANCER, MONITOR, shell, wait_for

pytestmark = [pytest.mark.separate, pytest.mark.timeout(120 * PATIENCE)]
ADVICE = r"(?i)repeat th(is|e) command|--skip|--fenced|name a reachable host|run raftctl|see raftctl|\.md#"
OUTPUT = "/root/output"


class RandomOrder(operated_hosts.Operated):
    def start_with_a_seed(self):
        seed = int(os.environ.get("OPERATIONS_SEED") or random.randrange(10 ** 6))
        print(f"OPERATIONS_SEED={seed}")
        self.random = random.Random(seed)
        self.start()
        self.servers = {1: 1, 2: 2, 3: 3}  # the host of each ID
        self.next_id = 4

    def test_a_restore_is_interrupted_at_one_step_after_another(self):
        self.start_with_a_seed()
        outputs = ""
        for line in ("Lost:", ": stopped", "Restoring:", ": restored", "ready to copy", ": started", "Applying:"):
            process = self.launch(RESTORE, 0)
            self.await_output(process, lambda text, line=line: line in text)
            self.workstation.run("sh", "-c", "kill -KILL -$(cat /root/pid)")
            outputs += self.finish(process)[1]
            host = self.hosts[self.random.choice([1, 2, 3, MONITOR])]
            host.reboot()
            wait_for(self.workstation, f"ssh {host.address} true")
        self.assertIn("Resuming", outputs)
        self.admin(RESTORE)
        self.assert_healthy()

    def test_every_task(self):
        self.start_with_a_seed()
        self.workstation.copy(later_package(self.directory), "/root/next.deb")
        self.workstation.copy(package("mailraft"), "/root/this.deb")
        tasks = [self.change_a_setting, self.change_the_http_port, self.renew, self.change_the_password, self.replace,
                 self.add_and_remove, self.upgrade_and_roll_back, self.restore_the_newest, self.restore_a_time,
                 self.restore_a_file, self.adopt]
        self.random.shuffle(tasks)
        first, _, last = os.environ.get("OPERATIONS_TASKS", f"1..{len(tasks)}").partition("..")
        for task in tasks[int(first) - 1:int(last or first)]:
            print(f"==== {task.__name__}", flush=True)
            task()
            self.assert_healthy()

    def assert_healthy(self):
        for server, host in self.servers.items():
            wait_for(self.hosts[host], f"raftctl health --voter {server}")
        self.assertEqual(re.findall(r"(\d+) +(?:voter|learner)", self.admin("raftctl member list")),
                         [str(server) for server in self.servers])
        self.assert_nothing_lost()
        key = f"archived-{self.acknowledged()[-1]}"
        self.assertEqual(self.redis(BALANCER, f"set {key} yes"), "OK")
        wait_for(self.hosts[MONITOR], f"raftctl writes {ARCHIVE} --key {key} | grep {key}")

    # ---- disturbances ----

    def output(self):
        return Path(f"/proc/{self.workstation.init}/root{OUTPUT}").read_text()

    def await_output(self, process, is_enough):
        wait_until("the command gets that far", lambda: process.poll() is not None or is_enough(self.output()),
                   10 * PATIENCE)

    def launch(self, command, lines):
        """Returns at a random moment before the command has printed about that many lines, or at its end."""
        shell(self.workstation, f": >{OUTPUT}")
        script = f"echo $$ >/root/pid; cd /root/prod; exec {command} >>{OUTPUT} 2>&1"
        process = subprocess.Popen(self.workstation.words("setsid", "--wait", "sh", "-c", script),
                                   stdin=subprocess.DEVNULL, preexec_fn=die_with_parent)
        self.addCleanup(process.kill)
        wanted, delay = self.random.randint(0, lines), self.random.uniform(0.2, 1.5)
        if lines:
            self.await_output(process, lambda text: text.count("\n") >= wanted)
            time.sleep(delay)
        return process

    def finish(self, process):
        process.wait(timeout=10 * PATIENCE)
        print(f"{self.output()}status {process.returncode}", flush=True)
        return process.returncode, self.output()

    def interrupted(self, command, lines):
        signal = self.random.choice(["INT", "KILL"])
        print(f"-- {command}: SIG{signal}")
        process = self.launch(command, lines)
        self.workstation.run("sh", "-c", f"kill -{signal} -$(cat /root/pid)")
        return self.finish(process)[0] == 0

    def with_a_fault(self, command, lines):
        host = self.hosts[self.random.choice([*self.servers.values(), BALANCER, MONITOR])]
        fault = self.random.choice(["is down", "goes down", "reboots", "reboots"])
        print(f"-- {command}: host {host.number} {fault}")
        if fault == "is down":
            host.power_off()
        process = self.launch(command, 0 if fault == "is down" else lines)
        host.power_off()
        if fault == "reboots":
            host.power_on()
        status, output = self.finish(process)
        if fault != "reboots":
            host.power_on()
        wait_for(self.workstation, f"ssh {host.address} true")
        if status != 0:
            self.assertRegex(output, ADVICE)
        # A restore that says so is complete, and only its last step remains.
        self.repeats = APPLY if "only the final apply failed" in output else self.repeats
        return status == 0

    def operate(self, command, lines, once=False):
        """`lines`: about how many it prints. `once`: a user would not repeat it after a success."""
        disturbances = [self.interrupted, self.with_a_fault]
        self.random.shuffle(disturbances)
        self.repeats = command
        for disturb in disturbances:
            if disturb(self.repeats, lines) and once:
                return
            lines = max(lines * 2 // 3, 1)
        print(f"-- {self.repeats}")
        status, output = self.finish(self.launch(self.repeats, 0))
        self.assertTrue(status == 0 or (once and "not empty" in output), output)

    def on_every_server(self, command):
        return {self.redis(host, command) for host in self.servers.values()}

    # ---- tasks ----

    def change_a_setting(self):
        self.admin("cp -a . ../older; echo 'slowlog-max-len 256' >>cluster.conf")
        self.operate(APPLY, 16)
        self.refused("cd ../older; " + APPLY, "older copy")
        self.assertEqual(self.on_every_server("config get slowlog-max-len"), {"slowlog-max-len\n256"})

    def change_the_http_port(self):
        self.admin("echo 'http-bind 0.0.0.0:9001' >>cluster.conf")
        self.operate(APPLY, 22)
        self.wait_for_metric('sum(up{job="mailraft",instance=~".*:9001"})', 3)

    def renew(self):
        self.admin("raftctl deploy renew .")
        self.operate(APPLY, 16)
        for server, host in self.servers.items():
            self.assertEqual(self.admin(f"openssl s_client 10.0.0.{host}:6001 2>/dev/null | openssl x509"),
                             self.admin(f"openssl x509 -in server-{server}/etc/mailraft/tls/server.pem"))

    def change_the_password(self):
        log_in = "REDISCLI_AUTH=$(cat ../old) redis-cli --tls --cacert ca.crt -h 10.0.0.10 ping"
        self.admin("mv password ../old; echo another >password")
        self.operate(APPLY, 18)
        self.assert_healthy()
        self.assertEqual(self.admin(log_in), "PONG\n")
        self.operate(APPLY + " --retire-password", 8)
        self.assertIn("WRONGPASS", self.admin(log_in))

    def add(self, options=""):
        server, host = self.next_id, self.next_id + 20
        self.next_id += 1
        self.prepare(host)
        self.servers[server] = host
        self.admin(f"raftctl deploy add . 10.0.0.{host} {options}")
        self.operate(APPLY, 20)

    def replace(self):
        dead = self.random.choice(list(self.servers))
        self.hosts[self.servers.pop(dead)].close()
        self.add(f"--replace {dead}")

    def add_and_remove(self):
        self.add()
        self.assert_healthy()
        leaving = self.random.choice(list(self.servers))
        self.admin(f"raftctl deploy remove . {leaving}")
        host = self.hosts[self.servers.pop(leaving)]
        self.operate(APPLY, 18)
        shell(host, "! pgrep -x raftd")
        host.close()

    def upgrade_and_roll_back(self):
        for name in ("next", "this"):
            self.operate(f"{APPLY} /root/{name}.deb", 28)
            self.assert_healthy()
            for host in self.servers.values():
                self.assertEqual("+next" in shell(self.hosts[host], "dpkg-query --show mailraft"), name == "next")
                self.assertEqual(shell(self.hosts[host], "readlink /proc/$(pgrep -x raftd)/exe"), "/usr/bin/raftd\n")

    def restore_the_newest(self):
        self.operate(RESTORE, 26, once=True)

    def restore_a_time(self):
        now, before, after = self.mark("date -u +%FT%T.%3NZ")
        self.operate(f"{RESTORE} --before {now}", 22, once=True)
        self.assert_lost_only_between(before, after)

    def restore_a_file(self):
        _, before, after = self.mark("raftctl backup ../backup.snap")
        self.operate(f"{RESTORE} ../backup.snap", 22, once=True)
        self.assert_lost_only_between(before, after)

    def adopt(self):
        shell(self.workstation, "mv prod/ca.key .; rm -r prod; mkdir prod")
        self.operate(f"raftctl deploy adopt . 10.88.0.{self.random.choice(list(self.servers.values()))}", 4, once=True)
        self.admin(f"{APPLY}; mv ../ca.key .")
