"""The deployed HAProxy under Debian's unit: conflicts, reloads, dead hosts and late boots. Run by make package-test."""
import re
import time

import pytest

import packaged_hosts
from cluster import wait_until
from packaged_hosts import BALANCER, MONITOR, attempt, shell, wait_for

pytestmark = pytest.mark.separate
CLI = "redis-cli --tls --cacert /root/ca.crt"
# Answers for the "NAME ADDRESS" lines of /root/zone, and with NXDOMAIN for other names.
NAME_SERVER = r'''
import socket
link = socket.socket(type=socket.SOCK_DGRAM)
link.bind(("0.0.0.0", 53))
while True:
    query, peer = link.recvfrom(512)
    at, labels = 12, []
    while query[at]:
        labels.append(query[at + 1:at + 1 + query[at]].decode())
        at += 1 + query[at]
    address = dict(line.split() for line in open("/root/zone")).get(".".join(labels))
    has_answer = bool(address) and query[at + 1:at + 3] == b"\0\1"
    answer = b"\xc0\x0c\0\1\0\1\0\0\0\1\0\4" + socket.inet_aton(address) if has_answer else b""
    head = bytes([0x81, 0x80 if address else 0x83, 0, 1, 0, has_answer, 0, 0, 0, 0])
    link.sendto(query[:2] + head + query[12:at + 5] + answer, peer)
'''


class Balancers(packaged_hosts.Hosts):
    def install(self, servers, options="--balancer 10.0.0.10", settings=""):
        shell(self.workstation, f"raftctl deploy create prod {servers} {options}; cp prod/ca.crt .")
        self.admin(f"printf 'election-timeout 1s..2s\n{settings}' >>cluster.conf; raftctl deploy update .")
        for number in range(1, len(servers.split()) + 1):
            self.admin(f"server-{number}/install root@10.0.0.{number}")
        self.admin("raftctl status --wait=60s")
        self.password = self.admin("cat password").strip()

    def install_balancer(self):
        self.admin("raftctl deploy update .; balancer/install root@10.0.0.10")

    def await_service(self):
        wait_for(self.workstation, f"REDISCLI_AUTH={self.password} {CLI} -h 10.0.0.10 set a 1 | grep OK")

    def start_client(self, host, unit, command):
        host.put("/root/ca.crt", self.admin("cat ca.crt"))
        shell(host, f"systemd-run --unit={unit} -E REDISCLI_AUTH={self.password} {CLI} -h 10.0.0.10 {command}")

    def await_clients(self, number, field, count):
        wait_until(f"{field} is {count}", lambda: f"{field}:{count}" in self.redis(number, "info clients").split())

    def listeners(self):
        return sorted(re.findall(r"(\S+:\d+) .*haproxy", shell(self.hosts[BALANCER], "ss -Hltnp")))

    def test_a_busy_port_fails_the_install_and_changes_nothing(self):
        self.prepare(1, BALANCER)
        self.install("10.0.0.1")
        host, main = self.hosts[BALANCER], "/etc/haproxy/haproxy.cfg"

        def expect_refusal(reason):
            before = shell(host, f"cat {main}")
            status, output = attempt(self.workstation, "prod/balancer/install root@10.0.0.10")
            self.assertEqual((status != 0, reason in output, shell(host, f"cat {main}")), (True, True, before), output)

        def occupy(address, port, shares=False):
            shell(host, "systemctl stop other || true; systemd-run --unit=other python3 -c 'import socket, time; "
                        f"s = socket.create_server((\"{address}\", {port}), reuse_port={shares}); time.sleep(600)'")
            wait_for(host, f"ss -Hltn | grep {address}:{port}")

        for occupant in ("0.0.0.0", 6379), ("10.0.0.10", 6379, True), ("10.0.0.10", 8379):
            occupy(*occupant)
            expect_refusal("another program (python3)")
        shell(host, "printf '#!/bin/sh\nexit 127\n' >/usr/sbin/ss.absent; chmod +x /usr/sbin/ss.absent\n"
                    "mount --bind /usr/sbin/ss.absent $(command -v ss)")
        expect_refusal("cannot listen")
        shell(host, f"umount $(command -v ss); systemctl stop other; cp {main} saved\n"
                    f"printf 'listen redis\n    bind :6379\n' >>{main}")
        expect_refusal("another section")
        shell(host, f"cp saved {main}; cp saved /etc/other.cfg; echo CONFIG=/etc/other.cfg >/etc/default/haproxy\n"
                    "systemctl restart haproxy")
        self.assertIn("but not with", attempt(self.workstation, "prod/balancer/install root@10.0.0.10")[1])
        shell(host, f"cp saved {main}; : >/etc/default/haproxy; systemctl restart haproxy")
        occupy("127.0.0.1", 6379)
        self.install_balancer()
        self.await_service()
        self.assertEqual(self.listeners(), ["10.88.0.10:6379", "10.88.0.10:8379"])

        shell(host, "systemctl stop haproxy; ip address del 10.0.0.10/24 dev eth0; systemctl start haproxy")
        self.assertEqual(self.listeners(), ["10.88.0.10:6379", "10.88.0.10:8379"])
        shell(host, "ip address add 10.0.0.10/24 dev eth0")
        self.await_service()

    def test_dead_hosts_lose_their_connections_also_after_a_reload(self):
        self.prepare(1, 2, BALANCER)
        self.install("10.0.0.1", settings="client-stall-timeout 3s\n")
        self.install_balancer()
        self.await_service()
        processes = shell(self.hosts[BALANCER], "pgrep -x haproxy")
        self.install_balancer()
        self.assertEqual(shell(self.hosts[BALANCER], "pgrep -x haproxy"), processes)

        self.start_client(self.hosts[2], "worker", "brpop jobs 0")
        self.start_client(self.workstation, "waiter", "brpop other 0")
        self.await_clients(1, "blocked_clients", 2)
        self.admin("echo stop-grace 6s >>cluster.conf")
        self.install_balancer()
        self.assertIn("fall 24", shell(self.hosts[BALANCER], "cat /etc/haproxy/haproxy.cfg"))
        time.sleep(30)  # longer than either side's limit for a dead host
        self.await_clients(1, "blocked_clients", 2)
        self.assertRegex(self.redis(1, "client list"), r"addr=10.88.0.10:.*cmd=brpop")

        self.hosts[2].power_off()
        self.await_clients(1, "blocked_clients", 1)
        self.assertEqual([self.redis(1, "lpush jobs a"), self.redis(1, "llen jobs")], ["1", "1"])
        self.hosts[1].power_off()
        died = time.monotonic()
        wait_for(self.workstation, "! systemctl is-active waiter")
        print(f"a connection from before the reload ended after {time.monotonic() - died:.0f} s")

    def test_names_are_resolved_late_and_again(self):
        self.prepare(1, BALANCER)
        host, resolver = self.hosts[BALANCER], "printf 'search test\nnameserver 10.0.0.9\n' >/etc/resolv.conf"
        self.workstation.put("/root/names.py", NAME_SERVER)
        shell(self.workstation, "echo db1.test 10.0.0.1 >zone; systemd-run --unit=names python3 /root/names.py")
        for each in self.workstation, self.hosts[1]:
            shell(each, resolver)
        self.install("db1.test")
        shell(host, ": >/etc/resolv.conf")
        self.assertIn("cannot resolve any", attempt(self.workstation, "prod/balancer/install root@10.0.0.10")[1])
        shell(host, resolver)
        self.install_balancer()
        self.await_service()

        # As with DHCP: first there is neither an address nor a name server.
        shell(host, "systemctl stop haproxy; : >/etc/resolv.conf; ip address del 10.0.0.10/24 dev eth0\n"
                    f"systemctl start --no-block haproxy; sleep 8; ip address add 10.0.0.10/24 dev eth0; {resolver}")
        self.await_service()

        shell(self.hosts[1], "ip address add 10.0.0.21/24 dev eth0")
        shell(host, "ip route add blackhole 10.0.0.1")
        shell(self.workstation, "echo db1.test 10.0.0.21 >zone")
        self.await_service()
        self.start_client(self.workstation, "waiter", "brpop jobs 0")
        self.await_clients(BALANCER, "blocked_clients", 1)
        shell(self.workstation, "systemctl stop names; sleep 45; systemctl is-active waiter")

        # Only /etc/hosts has the name, and there is no route to the name server.
        shell(host, "ip route del blackhole 10.0.0.1; echo 10.0.0.1 db1.test >>/etc/hosts; systemctl stop haproxy\n"
                    "ip address del 10.0.0.10/24 dev eth0; systemctl start --no-block haproxy; sleep 8\n"
                    "ip address add 10.0.0.10/24 dev eth0")
        self.await_service()

    def test_clients_and_alerts_with_two_balancers(self):
        self.prepare(1, 2, BALANCER, MONITOR)
        shell(self.workstation, "printf '10.0.0.10 redis.test\n10.0.0.2 redis.test\n' >>/etc/hosts")
        self.install("10.0.0.1", "--balancer 10.0.0.10,redis.test --extra-balancer 10.0.0.2,redis.test,localhost")
        # As an earlier release has left it.
        shell(self.hosts[MONITOR], "mkdir /etc/prometheus/mailraft; cd /etc/prometheus\n"
                                   "echo 'scrape_configs: []' | tee prometheus.yml >mailraft/prometheus.yml")
        self.admin("balancer/install root@10.0.0.10; balancer-2/install root@10.0.0.2\n"
                   "prometheus/install root@10.0.0.11")
        self.wait_for_metric('sum(haproxy_backend_active_servers{job="mailraft-balancer",proxy="mailraft"})', 2)
        status = "python3 -c 'import urllib.request as r; r.urlopen(\"http://10.0.0.10:8379/metrics\")'"
        self.assertIn("403", attempt(self.workstation, status)[1])

        def write(host, name):
            shell(host, f"""python3 -c 'import redis; redis.Redis("{name}", password="{self.password}", ssl=True,
                ssl_ca_certs="/root/ca.crt", ssl_check_hostname=True, socket_connect_timeout=2).set("a", 1)'""")
        self.hosts[2].put("/root/ca.crt", self.admin("cat ca.crt"))
        write(self.hosts[2], "localhost")
        shell(self.hosts[2], "systemctl stop haproxy")
        write(self.workstation, "redis.test")
        shell(self.hosts[2], "systemctl start haproxy")
        self.hosts[BALANCER].power_off()
        write(self.workstation, "redis.test")
        self.wait_for_metric('count(ALERTS{alertname="MailraftBalancerDown",instance="10.0.0.10:8379"})', 1)

    def test_an_install_names_a_pending_restart_and_the_wrong_host(self):
        self.prepare(1, 2, 3)
        for host in self.workstation, *self.hosts.values():
            shell(host, "printf '10.0.0.1 db1\n10.0.0.2 db2\n' >>/etc/hosts")
        shell(self.workstation, "raftctl deploy create prod db1 db2")
        for number, reason in (2, "is the host db2"), (3, "is not db1"):
            self.assertIn(reason, attempt(self.workstation, f"prod/server-1/install root@10.0.0.{number}")[1])
            shell(self.hosts[number], "test ! -e /etc/mailraft/password")
        install = "raftctl deploy update . >/dev/null; server-1/install root@db1"
        self.admin(f"{install}; server-2/install root@db2; raftctl health --voter --wait=60s 1")
        self.assertIn("installed and running", self.admin(f"echo slowlog-max-len 9 >>cluster.conf; {install}"))
        for edit in "echo http-bind 0.0.0.0:9001 >>cluster.conf", "true":
            output = self.admin(f"{edit}; {install}")
            self.assertRegex(output, "^server-1: installed on machine1, but a restart is needed to apply: http-bind")
        shell(self.hosts[1], "systemctl restart mailraft@1; raftctl health --voter --wait=60s 1")
        self.assertIn("installed and running", self.admin(install))
