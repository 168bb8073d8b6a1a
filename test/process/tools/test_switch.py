"""The switch of raftstress's hosts (tools/mailraft/stress/switch.c), with sockets as hosts: what it does to packets,
and that it does nothing else. What real kernels and servers make of it is in test_stress."""
import os
import select
import socket
import struct
import subprocess
import unittest

import pytest

from cluster import BUILD, PATIENCE

from mailraft.stress import hosts

pytestmark = pytest.mark.extended

FIN, SYN, RST, ACK = 1, 2, 4, 16
MILLION = 1000000
COUNTS = ("lost", "late", "twice", "overtaken", "damaged", "forged", "reset")


def checksum(data):
    total = sum(struct.unpack("!%dH" % ((len(data) + 1) // 2), data + bytes(len(data) % 2)))
    while total >> 16:
        total = (total & 0xffff) + (total >> 16)
    return ~total & 0xffff


def pseudo(packet):
    """The checksum of TCP counts this in."""
    return packet[12:20] + struct.pack("!HH", 6, len(packet) - 20)


def packet(sender, to, data=b"", flags=ACK, seq=1000, ack=2000):
    """One with right checksums, from port 5 to port 6."""
    tcp = struct.pack("!HHIIBBHHH", 5, 6, seq, ack, 5 << 4, flags, 500, 0, 0) + data
    ip = struct.pack("!BBHHHBBH4s4s", 0x45, 0, 20 + len(tcp), 0, 0, 64, 6, 0,
                     *(socket.inet_aton(hosts.address(number)) for number in (sender, to)))
    ip = ip[:10] + struct.pack("!H", checksum(ip)) + ip[12:]
    tcp = tcp[:16] + struct.pack("!H", checksum(pseudo(ip + tcp) + tcp)) + tcp[18:]
    return ip + tcp


def is_right(whole):
    """As a kernel judges it."""
    return checksum(whole[:20]) == 0 and checksum(pseudo(whole) + whole[20:]) == 0


class Switch(unittest.TestCase):
    def setUp(self):
        self.channel, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self.addCleanup(self.channel.close)
        with theirs:
            self.process = subprocess.Popen([os.path.join(BUILD, "switch")], stdin=theirs)
        self.addCleanup(self.process.wait, PATIENCE)
        self.addCleanup(self.channel.close)  # which ends it
        self.hosts = {number: self.plug_in(number) for number in (1, 2, 300)}

    def tell(self, command, descriptors=()):
        """Returns the counts by name, without those that are 0."""
        socket.send_fds(self.channel, [command.encode()], descriptors)
        counts = map(int, self.channel.recv(1000).split())
        return {name: count for name, count in zip(COUNTS, counts, strict=True) if count}

    def plug_in(self, number):
        ours, theirs = socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)
        self.addCleanup(ours.close)
        ours.settimeout(PATIENCE)
        with theirs:
            self.tell("host %d" % number, [theirs.fileno()])
        return ours

    def rule(self, sender, to, loss=0, delays=(0, 0), corrupt=0, duplicate=0, reorder=0, hold=0):
        self.tell("rule %d %d %d %d %d %d %d %d %d" % (
            sender, to, loss, *delays, corrupt, duplicate, reorder, hold))

    def send(self, sender, to, count=100, size=100):
        """So many packets, which can be told apart; returns them."""
        sent = [packet(sender, to, bytes([number]) * size, seq=number) for number in range(count)]
        for one in sent:
            self.hosts[sender].send(one)
        return sent

    def receive(self, number, count=100):
        return [self.hosts[number].recv(70000) for _ in range(count)]

    def assert_silence(self, number):
        """Nothing is on its way to that host: what its neighbour sends comes next."""
        last = packet(2 if number != 2 else 1, number, b"last")
        self.hosts[2 if number != 2 else 1].send(last)
        self.assertEqual(self.hosts[number].recv(70000), last)

    def test_packets_go_where_they_are_addressed_to(self):
        for sender, to in ((1, 2), (2, 1), (1, 300), (300, 2)):
            self.assertEqual(self.send(sender, to), self.receive(to))
        for number in self.hosts:
            self.assert_silence(number)
        self.assertEqual(self.tell("counts"), {})

    def test_a_cut_way_is_cut_one_way(self):
        self.rule(1, 2, loss=MILLION)
        self.send(1, 2)
        self.assertEqual(self.send(2, 1), self.receive(1))
        self.assertEqual(self.send(1, 300), self.receive(300))
        self.assertEqual(self.tell("counts"), {"lost": 100})
        self.rule(1, 2)
        self.assertEqual(self.send(1, 2), self.receive(2))

    def test_some_are_lost_and_some_come_twice(self):
        self.rule(1, 2, loss=MILLION // 2)
        self.send(1, 2)
        lost = 100 - len(self.receive_before_the_next(1, 2))
        self.assertTrue(20 < lost < 80, lost)
        self.rule(1, 2, duplicate=MILLION)
        self.assertEqual([one for one in self.send(1, 2) for _ in range(2)], self.receive(2, 200))
        self.assertEqual(self.tell("counts"), {"lost": lost, "twice": 100})

    def receive_before_the_next(self, sender, to):
        """What comes before a packet that is sent now, without any rule."""
        self.rule(sender, to)
        last = packet(sender, to, b"last")
        self.hosts[sender].send(last)
        return list(iter(lambda: self.hosts[to].recv(70000), last))

    def test_delays_keep_the_order_and_reorder_does_not(self):
        self.rule(1, 2, delays=(0, 50000))
        self.assertEqual(self.send(1, 2), self.receive(2))
        self.assertGreater(self.tell("counts")["late"], 90)
        self.rule(1, 2, reorder=MILLION // 3)
        sent, received = self.send(1, 2), self.receive(2)
        self.assertNotEqual(sent, received)
        self.assertEqual(sorted(sent), sorted(received))
        self.assertGreater(self.tell("counts")["overtaken"], 0)

    def test_what_is_held_comes_when_it_is_let_go(self):
        self.rule(1, 2, hold=1)
        sent = self.send(1, 2)
        self.assertEqual(self.send(1, 300), self.receive(300))
        self.assertEqual(select.select([self.hosts[2]], [], [], 0.05)[0], [])
        self.rule(1, 2)
        self.assertEqual(sent, self.receive(2))

    def test_half_of_the_damage_has_a_right_checksum(self):
        for size in (100, 1):
            before = self.tell("counts")
            self.rule(1, 2, corrupt=MILLION)
            sent, received = self.send(1, 2, size=size), self.receive(2)
            forged = [pair for pair in zip(sent, received, strict=True) if is_right(pair[1])]
            counts = self.tell("counts")
            self.assertEqual(counts["damaged"] - before.get("damaged", 0), 100)
            self.assertEqual(counts["forged"] - before.get("forged", 0), len(forged))
            self.assertTrue(20 < len(forged) < 80, len(forged))
            for good, bad in zip(sent, received):
                flipped = int.from_bytes(good, "big") ^ int.from_bytes(bad, "big")
                self.assertEqual(bin(flipped).count("1") == 1, not is_right(bad))
            for good, bad in forged:  # what TCP carries, and nothing before it but the checksum
                self.assertEqual((good[:36], good[38:40]), (bad[:36], bad[38:40]))
                self.assertNotEqual(good[40:], bad[40:])

    def test_a_reset_ends_the_connection_for_one_or_both(self):
        self.tell("reset 1 2 0")
        self.send(1, 2, count=1)
        self.assertEqual(self.hosts[2].recv(100)[33], RST)
        self.assert_silence(1)
        self.tell("reset 1 2 1")
        greeting = packet(1, 2, flags=SYN)
        self.hosts[1].send(greeting)
        self.assertEqual(self.hosts[2].recv(100), greeting)  # there is none yet
        self.hosts[1].send(packet(1, 2, b"data", seq=7, ack=9))
        for number, ports, seq in ((2, (5, 6), 7), (1, (6, 5), 9)):  # as each of them expects it
            whole = self.hosts[number].recv(100)
            self.assertTrue(is_right(whole))
            self.assertEqual(struct.unpack("!HHI5xB", whole[20:34]), (*ports, seq, RST))
            self.assertEqual(whole[12:20], packet(3 - number, number)[12:20])
        self.assertEqual(self.tell("counts"), {"reset": 2})
        self.assertEqual(self.send(1, 2), self.receive(2))

    def test_hosts_go_and_come_back(self):
        self.tell("gone 2")
        self.assertEqual(self.hosts[2].recv(100), b"")
        self.send(1, 2)
        self.assertEqual(self.send(1, 300), self.receive(300))
        self.assertEqual(self.tell("counts"), {"lost": 100})
        self.hosts[2] = self.plug_in(2)
        self.assertEqual(self.send(1, 2), self.receive(2))
        again = self.plug_in(2)
        self.assertEqual(self.hosts[2].recv(100), b"")  # there is one host of a number
        self.hosts[2] = again
        self.assertEqual(self.send(1, 2), self.receive(2))


if __name__ == "__main__":
    unittest.main()
