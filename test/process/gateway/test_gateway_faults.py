"""Clients behind raftgate notice no fault of the cluster."""
import os
import re
import signal
import threading
from types import SimpleNamespace

import pytest

import balancer
from cluster import DESIGNS, RAFTCTL, run, wait_until
from gateway_load import StrictLoad
from gateways import WithGateway
from lane_speaker import Lane
from small_disks import MIB, SmallDisks
from upgrading import SMALL_FILES, SMALL_LOGS


class Faults(WithGateway):
    def control(self, *words):
        wait_until(f"raftctl {words}", lambda: run(RAFTCTL, "-c", self.members.config, *map(str, words))[0] == 0)

    def kill(self, load):
        victim = self.server_in_use()
        victim.end(signal.SIGKILL)
        load.wait_for_more()
        victim.start("--allow-faults")
        self.members.wait_until_joined()

    def freeze(self, load):
        victim = self.server_in_use()
        victim.signal(signal.SIGSTOP)
        load.wait_for_more()
        victim.signal(signal.SIGCONT)

    def isolate(self, load):
        self.control("fault", "isolate", self.server_in_use().number)
        load.wait_for_more()
        self.control("fault", "heal")

    def restart_each(self, load):
        for server in self.members.servers:
            self.assertEqual(server.end(signal.SIGTERM), 0)
            server.start("--allow-faults")
            self.members.wait_until_joined()
            load.wait_for_more()

    def kill_all(self, load):
        self.members.end_all()
        wait_until("the gateway is not ready", lambda: not self.gateway.is_ready())
        for server in self.members.servers:
            server.start("--allow-faults")
        load.wait_for_more()
        self.members.wait_until_joined()

    def inject_all(self, rounds, *credentials):
        with StrictLoad(self, *credentials) as load:
            for fault in (self.kill, self.freeze, self.isolate, self.restart_each, self.kill_all) * rounds:
                print(fault.__name__)
                fault(load)
                self.wait_for_links()
        self.assertGreaterEqual(self.gateway.moves(), 4 * rounds)


@pytest.mark.extended
class Short(Faults):
    def test_each_fault_once(self):
        self.start()
        self.inject_all(1)


@pytest.mark.nightly
class Long(Faults):
    def test_each_fault_with_tls_and_a_password(self):
        members = self.tls_cluster("requirepass secret\n")
        members.password = "secret"
        self.put_in_front(members.start("--allow-faults"), "--cacert", self.authority.certificate)
        self.inject_all(3, "secret")

    def test_each_fault_in_each_design(self):
        for design in DESIGNS:
            members = self.cluster(name=design)
            members.options = "--design", design
            self.put_in_front(members.start("--allow-faults"))
            self.assertEqual({server.info()["raft_design"] for server in members.servers}, {design})
            self.inject_all(2)
            self.assertEqual(self.gateway.end(signal.SIGTERM), 0)
            members.end_all()

    def test_a_frozen_gateway_loses_nothing(self):
        self.start()
        with StrictLoad(self) as load:
            for _ in range(3):
                victim = self.server_in_use()
                self.gateway.signal(signal.SIGSTOP)
                self.restart(victim)
                self.gateway.signal(signal.SIGCONT)
                load.wait_for_more()

    def test_a_move_to_a_server_that_has_installed_a_snapshot(self):
        members = self.cluster(3, SMALL_LOGS + SMALL_FILES).start()
        self.put_in_front(members)
        with StrictLoad(self) as load:
            absent = members[3]
            absent.end(signal.SIGKILL)
            filler = self.client()
            for number in range(100):
                filler.set(f"filler{number}", bytes(50000))
            absent.start()
            wait_until("it has installed a snapshot", lambda: absent.info().get("raft_snapshots_installed"))
            load.wait_for_more()
            while self.server_in_use() is not absent:
                self.wait_for_links()
                self.control("transfer", absent.number)
                self.restart(self.server_in_use())
            load.wait_for_more()
            self.kill(load)

    def test_a_large_backlog_is_executed_once(self):
        self.start()
        wire, count = self.wire(), 100000
        self.assertEqual(wire("PING"), "+PONG")
        self.members.end_all()
        threading.Thread(target=wire.send, args=["INCR n"] * count, daemon=True).start()  # the gateway stops reading
        for server in self.members.servers:
            server.start("--allow-faults")
        for number in range(1, count + 1):
            self.assertEqual(wire.read(), number)
            if number % (count // 10) == 1:
                self.restart(self.server_in_use())
        self.assertEqual(wire("GET n"), str(count))

    def test_an_outage_holds_clients_and_drops_the_writes_of_those_that_left(self):
        self.start()
        patient, impatient = self.wire(), self.wire()
        self.assertEqual((patient("SELECT 3"), impatient("PING")), ("+OK", "+PONG"))
        self.members.end_all()
        wait_until("the gateway is not ready", lambda: not self.gateway.is_ready())
        patient.send("INCR n")
        impatient.send("INCR left")
        impatient.close()
        wait_until("it is forgotten", lambda: self.gateway.metrics()["clients"] == 1)
        for server in self.members.servers:
            server.start()
        self.assertEqual(patient.read(), 1)
        self.assertEqual((self.client(db=3).get("n"), self.client().get("left")), ("1", None))

    def test_a_restore_disconnects_all_clients(self):
        """A resent write would otherwise run again, and a client would miss that its writes are gone."""
        self.start()
        idle, writer = self.wire(), self.wire()
        self.assertEqual((idle("PING"), writer("INCR n")), ("+PONG", 1))
        backup = os.path.join(self.directory, "backup.snap")
        self.control("backup", backup)
        self.assertEqual(writer("INCR n"), 2)
        self.members.end_all()
        writer.send("INCR n")
        for server in self.members.servers:
            os.rename(server.data, server.data + ".old")
            code, text = run(*server.words(*(("--restore", backup) if server.number == 1 else ("--init",))))
            self.assertEqual(code, 0, text)
            server.start()
        self.assertEqual((idle.read(), writer.read()), ("", ""))
        self.assertEqual(self.gateway.dropped(), {"restore": 2})
        self.assertEqual(self.wire()("INCR n"), 2)

    def test_haproxy_between_the_gateway_and_the_servers(self):
        members = self.members = self.cluster(3, balancer.SETTINGS)
        haproxy = balancer.Balancer(self, members)
        self.gateway = self.new_gateway([SimpleNamespace(address=f"127.0.0.1:{haproxy.port}")])
        self.gateway.start()
        with StrictLoad(self) as load:
            for number in signal.SIGKILL, signal.SIGTERM, signal.SIGSTOP:
                wait_until("HAProxy uses all servers", haproxy.uses_all_servers)
                victim = self.server_in_use()
                victim.signal(number)
                if number == signal.SIGTERM:
                    victim.popen.wait()
                load.wait_for_more()
                victim.kill()
                victim.start(*haproxy.options[victim])
                members.wait_until_joined()


@pytest.mark.nightly
class Disks(Faults, SmallDisks):
    def test_full_disks_refuse_writes_and_break_no_lane(self):
        members = self.cluster_on_small_disks(32 * MIB).start()
        self.put_in_front(members, relayed=True)
        wire, value, length = self.wire(), "x" * 20000, 0
        fillers = [self.fill(server) for server in members.servers]
        while (reply := wire("RPUSH", "l", value)) == length + 1:
            length += 1
        self.assertRegex(reply, "^-NOSPACE")
        self.assertEqual(wire("LLEN l"), length)
        for relay in self.relays.values():
            relay.cut()
        self.assertEqual(wire("LLEN l"), length)
        for path in fillers:
            os.remove(path)
        reply = wait_until("writes resume", lambda: isinstance(reply := wire("RPUSH", "l", value), int) and reply)
        self.assertEqual(reply, length + 1)
        self.assertEqual(self.gateway.dropped(), {})

    def test_a_refused_write_does_not_move_its_lane(self):
        """A move would disconnect a client whose state cannot move."""
        members = self.cluster_on_small_disks(32 * MIB).start()
        lane, write = Lane(self, members[1]), ("SET", "k", "x" * 60000)
        fillers = [self.fill(server) for server in members.servers]
        replies = {lane(write)[0] for _ in range(400)}
        self.assertTrue(any(re.match("-NOSPACE.*nothing was executed", reply) for reply in replies), replies)
        epoch = lane.epoch
        for path in fillers:
            os.remove(path)
        wait_until("writes resume", lambda: not lane(write)[0].startswith("-NOSPACE"))
        self.assertEqual((lane("STRLEN k"), lane.epoch), ([60000], epoch))

    def test_clients_leave_a_server_whose_disk_is_full(self):
        """If it leads, it refuses writes until it has handed over, as it does for direct clients."""
        self.put_in_front(self.cluster_on_small_disks(32 * MIB).start())
        wire, victim, length = self.wire(), self.server_in_use(), 0
        self.fill(victim)
        while length < 300:
            reply = wire("RPUSH", "l", "x" * 20000)
            if not str(reply).startswith("-NOSPACE"):
                length += 1
                self.assertEqual(reply, length)
        wait_until("another server is in use", lambda: self.server_in_use() is not victim)
        self.assertEqual(wire("LLEN l"), length)
