"""Hosts 10.0.0.N in network and mount namespaces of their own, with delays between them.

A thread carries the IP packets between TUN devices, because not every kernel has netem. Each host has its own
/etc/hosts, /etc/mailraft and /var/lib, and a systemctl that only starts and stops mailraft@N."""
import fcntl
import heapq
import itertools
import os
import select
import shlex
import struct
import subprocess
import threading
import time
import unittest
from pathlib import Path

from cluster import BUILD, DESIGN, PATIENCE, Case, die_with_parent, run, wait_until
from conftest import is_privileged
from mailraft.harness.launcher import design_of

TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454CA, 0x0001, 0x1000
SECRETS = "cluster-secret 0123456789abcdef0123\nrequirepass a-password-for-tests\n"
# The shell is process 1 of the host, so that the host's end kills all of its processes.
BOOT = """mount -t tmpfs none "$1/overlay"; mkdir "$1/overlay/upper" "$1/overlay/work"
mount -t overlay overlay -o "lowerdir=/etc,upperdir=$1/overlay/upper,workdir=$1/overlay/work" /etc
rm -rf /etc/mailraft /etc/hosts; mkdir /etc/mailraft; echo "127.0.0.1 localhost" >/etc/hosts
echo "hosts: files" >/etc/nsswitch.conf
mount --bind "$1/lib" /var/lib; ip link set lo up; echo ready; while sleep 1000; do :; done"""
PROGRAMS = {
    "runuser": 'shift 3; exec "$@"',
    "systemctl": """for unit; do :; done; id=${unit#*@}; pid=/var/lib/mailraft/$id.pid
case $1 in stop | restart | disable)
    [ ! -e "$pid" ] || { kill "$(cat "$pid")"; flock "$pid" true; rm "$pid"; } ;;
esac
case $1 in start | restart | enable)
    flock -F "$pid" sh -c 'echo $$ >"$0"; exec "$@"' "$pid" raftd -c /etc/mailraft/cluster.conf --id "$id" \\
        --data "/var/lib/mailraft/$id" --design "$HOST_DESIGN" >>/var/lib/log 2>&1 </dev/null & ;;
esac""",
}


class Host:
    def __init__(self, directory, number):
        self.number, self.address = number, f"10.0.0.{number}"
        self.directory = Path(directory, f"host-{number}")
        for name in ("overlay", "lib/mailraft"):
            (self.directory / name).mkdir(parents=True)
        self.environment = {**os.environ, "PATH": f"{directory}/bin:{BUILD}:{os.environ['PATH']}",
                            "HOST_DESIGN": design_of(DESIGN, number), "REDISCLI_AUTH": "a-password-for-tests"}
        self.process = subprocess.Popen(
            ["unshare", "-nmpf", "--kill-child", "--mount-proc", "sh", "-ec", BOOT, "sh", self.directory],
            stdout=subprocess.PIPE, text=True, preexec_fn=die_with_parent)
        assert self.process.stdout.readline() == "ready\n"
        self.device = os.open("/dev/net/tun", os.O_RDWR)
        request = fcntl.ioctl(self.device, TUNSETIFF, struct.pack("16sH22x", b"mailraft%d", IFF_TUN | IFF_NO_PI))
        name = request[:16].rstrip(b"\0").decode()
        subprocess.run(["ip", "link", "set", name, "netns", str(self.process.pid), "name", "wan"], check=True)
        self.must(f"ip address add {self.address}/24 dev wan; ip link set wan txqueuelen 5000 up")

    def run(self, script):
        namespaces = [f"--{option}=/proc/{self.process.pid}/ns/{name}" for option, name in
                      (("net", "net"), ("mount", "mnt"), ("pid", "pid_for_children"))]
        return run("nsenter", *namespaces, "bash", "-ec", "cd /etc/mailraft\n" + script, env=self.environment,
                   timeout=3 * PATIENCE)

    def must(self, script):
        code, output = self.run(script)
        assert code == 0, f"on {self.address}: {script}\n{output}"
        return output

    def wait_for(self, script):
        wait_until(f"on {self.address}: {script}", lambda: self.run(script)[0] == 0 or time.sleep(0.2))

    def write(self, path, text):
        self.must(f"printf %s {shlex.quote(text)} >{path}")

    def log(self):
        path = self.directory / "lib/log"
        return path.read_text(errors="replace") if path.exists() else ""

    def close(self):
        self.process.kill()
        self.process.wait()
        self.process.stdout.close()
        os.close(self.device)


@unittest.skipUnless(is_privileged(), "hosts of its own need root")
class WideArea(Case):
    """`round_trips` maps pairs of host numbers to seconds. Hosts in `isolated` send and receive nothing."""

    def create_hosts(self, *numbers):
        Path(self.directory, "bin").mkdir()
        for name, script in PROGRAMS.items():
            Path(self.directory, "bin", name).write_text(f"#!/bin/sh\n{script}\n")
            Path(self.directory, "bin", name).chmod(0o755)
        self.hosts, self.round_trips, self.isolated = {}, {}, set()
        self.addCleanup(self.close_hosts)
        for number in numbers:
            self.hosts[number] = Host(self.directory, number)
        ending = threading.Event()
        carrier = threading.Thread(target=self.carry, args=(ending,), daemon=True)
        carrier.start()
        self.addCleanup(carrier.join)
        self.addCleanup(ending.set)

    def close_hosts(self):
        for host in self.hosts.values():
            host.close()
            print(f"---- the end of the log of {host.address}\n{host.log()[-3000:]}")
        for host in self.hosts.values():
            self.assertNotRegex(host.log(), "broken invariant|Sanitizer|runtime error:")

    def carry(self, ending):
        senders = {host.device: number for number, host in self.hosts.items()}
        in_flight, order = [], itertools.count()
        while not ending.is_set():
            timeout = max(0, in_flight[0][0] - time.monotonic()) if in_flight else 0.1
            for device in select.select(senders, [], [], timeout)[0]:
                packet = os.read(device, 65536)
                # 10.0.0.N and 10.0.0.(100 + N) both lead to host N.
                sender, receiver = senders[device], packet[19] % 100
                if packet[0] >> 4 == 4 and receiver in self.hosts and not {sender, receiver} & self.isolated:
                    delay = self.round_trips.get(frozenset((sender, receiver)), 0) / 2
                    heapq.heappush(in_flight, (time.monotonic() + delay, next(order), receiver, packet))
            while in_flight and in_flight[0][0] <= time.monotonic():
                _, _, receiver, packet = heapq.heappop(in_flight)
                os.write(self.hosts[receiver].device, packet)

    def start_servers(self, config, *numbers):
        """Creates a cluster on these hosts, without waiting for it."""
        for number in numbers:
            self.hosts[number].write("cluster.conf", config)
            self.hosts[number].must(f"raftd --id {number} --data /var/lib/mailraft/{number} --init\n"
                                    f"systemctl start mailraft@{number}")
