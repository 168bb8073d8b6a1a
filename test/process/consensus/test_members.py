"""The members change while the cluster works, by the commands that a person would type."""
import itertools
import json
import os
import shutil
import signal
import socket
import socketserver
import threading
import types

import redis

from cluster import CALM, PATIENCE, RAFTCTL, RAFTD, Case, Load, Server, free_ports, keeps_clients, run, wait_until
from mailraft.harness import resp
from talkers import CLIENTS, Talker

REMOVED = 77


def member(cluster, *words):
    return run(RAFTCTL, "member", "-c", cluster.config, *words)


def members(cluster):
    """Who votes, and who does not, as raftctl lists them."""
    code, text = member(cluster, "list", "-w", "json")
    assert code == 0, text
    listed = json.loads(text)
    return ([row["id"] for row in listed if row["voter"]],
            [row["id"] for row in listed if not row["voter"]])


class Members(Case):
    def change(self, cluster, *words):
        code, text = member(cluster, *words)
        self.assertEqual(code, 0, text)
        return text

    def await_removed(self, server):
        """It ends by itself, with a code of its own, and says why; started again it does the same."""
        for _ in range(2):
            self.assertEqual(server.process.wait(30), REMOVED, server.log()[-1000:])
            server.process = None
            self.assertIn("this server was removed from the cluster", server.log())
            server.start()
        self.assertEqual(server.process.wait(30), REMOVED)
        server.process = None

    def test_a_dead_server_is_replaced_by_one_command(self):
        cluster = self.cluster(settings=CALM).start()
        cluster.wait_for_leader()
        load = Load(cluster.servers[:2])
        load.wait_for_more(200)
        cluster[3].kill()
        shutil.rmtree(cluster[3].data)
        new = cluster.add_server()
        new.init()
        new.start()
        wait_until("it says what to do", lambda: "raftctl member add 4" in new.log())
        self.assertEqual(members(cluster), ([1, 2, 3], []))
        self.change(cluster, "replace", "3", "4")
        self.assertEqual(members(cluster), ([1, 2, 4], []))
        load.wait_for_more(200)
        load.stop()
        load.check(self, cluster)
        # Its vote makes a majority.
        cluster.wait_for_leader([cluster[1], cluster[2], new]).kill()
        wait_until("a leader", lambda: cluster.leader())
        with new.client() as client:
            self.assertTrue(client.set("after", "it"))

    def test_added_and_removed(self):
        cluster = self.cluster(settings=CALM + "redis-mode cluster\n").start()
        for _ in range(2):
            new = cluster.add_server()
            new.init()
            new.start()
            self.change(cluster, "add", str(new.number))
        self.assertEqual(members(cluster), ([1, 2, 3, 4, 5], []))
        cluster.wait_until_equal()
        # The leader, too, and whoever is asked says who is there.
        leader = cluster.wait_for_leader()
        self.change(cluster, "remove", str(leader.number))
        self.await_removed(leader)
        rest = [server for server in cluster.servers if server is not leader]
        self.assertEqual(members(cluster), ([server.number for server in rest], []))
        for server in rest:
            with server.client() as client:
                self.assertTrue(client.set("by", server.number))
                wait_until("it does not name the removed one", lambda: ":%d@" % leader.port not in
                           str(client.execute_command("CLUSTER NODES")))
                self.assertIn(str(rest[-1].port), str(client.execute_command("CLUSTER NODES")))
        # Without a configuration file the members are found, too; and ids are not used again.
        code, text = run(RAFTCTL, "member", "list", "-s", "127.0.0.1:%d" % rest[0].port)
        self.assertEqual(code, 0, text)
        code, text = member(cluster, "add", str(leader.number))
        self.assertEqual(code, 69, text)
        self.assertIn("IDs are never reused", text)
        # All that there is, at once; and who is not named leaves for good, as the help says.
        self.assertIn("every other voter leaves the cluster permanently",
                      " ".join(run(RAFTCTL, "member", "--help")[1].split()))
        self.change(cluster, "set", ",".join(str(server.number) for server in rest[1:]))
        self.await_removed(rest[0])
        self.assertEqual(members(cluster), ([server.number for server in rest[1:]], []))
        self.assertIn("IDs are never reused", member(cluster, "add", str(rest[0].number))[1])

    @keeps_clients
    def test_a_leader_that_leaves_answers_everybody(self):
        """It is removed, and the next one replaced, under load through all servers: nobody is left
        without an answer, or with one that says that the outcome is unknown."""
        cluster = self.cluster(count=4, settings=CALM).start()
        stopping = threading.Event()
        talkers = [Talker(cluster.servers[:], i, lambda server: False, stopping) for i in range(CLIENTS)]

        def goes_on():
            enough = sum(len(talker.done) for talker in talkers) + 20 * CLIENTS
            wait_until("writes go on", lambda: sum(len(t.done) for t in talkers) >= enough)
        goes_on()
        leader = cluster.wait_for_leader()
        self.change(cluster, "remove", str(leader.number))
        self.await_removed(leader)
        goes_on()
        leader = cluster.wait_for_leader()
        new = cluster.add_server()
        new.init()
        new.start()
        self.change(cluster, "replace", str(leader.number), str(new.number))
        self.await_removed(leader)
        goes_on()
        stopping.set()
        for talker in talkers:
            talker.thread.join(PATIENCE)
            self.assertEqual((talker.thread.is_alive(), talker.wrong), (False, []))
        cluster.wait_until_equal()

    def test_a_change_is_reported_as_done_if_the_leader_then_steps_down(self):
        server = self.cluster(1, CALM).start().wait_for_leader()
        wait_until("its log is committed", lambda: (info := server.info())["raft_commit_index"] ==
                   info["raft_last_index"] and info["raft_feature_level"] > 2)
        port, = free_ports(1)
        with resp.Connection(server.address, PATIENCE) as connection:
            leading = connection.ask("INFO", "raft").replace(b":%d" % server.port, b":%d" % port)
        following = leading.replace(b"raft_state:leader", b"raft_state:follower")
        replies = itertools.repeat(leading)

        class SteppingDown(socketserver.StreamRequestHandler):
            def handle(self):
                nonlocal replies
                while self.rfile.peek(1):
                    if resp.read_value(self.rfile)[1][0][1] == b"RAFT.MEMBER":
                        replies = itertools.chain([leading], itertools.repeat(following))
                        self.wfile.write(b":2\r\n")
                    else:
                        info = next(replies)
                        self.wfile.write(b"$%d\r\n%s\r\n" % (len(info), info))

        with socketserver.ThreadingTCPServer(("127.0.0.1", port), SteppingDown) as mock:
            threading.Thread(target=mock.serve_forever, daemon=True).start()
            code, text = run(RAFTCTL, "member", "-s", "127.0.0.1:%d" % port, "demote", "1")
            mock.shutdown()
        self.assertEqual(code, 0, text)
        self.assertIn("ID  VOTE", text)

    def test_any_server_takes_the_order(self):
        cluster = self.cluster(settings=CALM).start()
        cluster.wait_until_equal()
        for server in cluster.followers() + [cluster.wait_for_leader()]:
            with server.client() as client:
                name = "127.0.0.1:%d" % (server.number + 1)
                change = client.execute_command("RAFT.MEMBER", "ADD", name, "LEARNER")
                self.assertGreater(change, 0)
                wait_until("it is there", lambda: len(members(cluster)[1]) == 1)
                added = members(cluster)[1][0]
                with self.assertRaisesRegex(redis.ResponseError, "server 99 is not a member"):
                    client.execute_command("RAFT.MEMBER", "REMOVE", "99")
                client.execute_command("RAFT.MEMBER", "REMOVE", added)
                wait_until("it is gone", lambda: not members(cluster)[1])

    def test_joins_from_nothing_but_an_address(self):
        cluster = self.cluster(settings=CALM).start()
        cluster.wait_until_equal()
        follower = cluster.followers()[0]
        home = types.SimpleNamespace(directory=os.path.join(self.directory, "home"), password=None,
                                     raftd=cluster.raftd, design=cluster.design, options=cluster.options)
        home.config = os.path.join(home.directory, "new.conf")
        os.mkdir(home.directory)
        new = Server(home, 4, *free_ports(2))
        listen = "127.0.0.1:%d,127.0.0.1:%d" % (new.peer_port, new.port)

        def join(through, *more, data=new.data):
            return run(RAFTD, "--init", "--join", through, "--config", home.config, "--data", data, *more)

        def refused(code, words, *arguments, **options):
            got, text = join(*arguments, **options)
            self.assertEqual((got, words in text), (code, True), text)
            self.assertFalse(os.path.exists(home.config))
        nobody, stranger = free_ports(2)
        refused(69, "Connection refused", "127.0.0.1:%d" % nobody)
        refused(69, "is that the client address?", "127.0.0.1:%d" % follower.peer_port)
        with socket.create_server(("127.0.0.1", stranger)) as listener:
            threading.Thread(target=lambda: listener.accept()[0].sendall(b"$3\r\nabc\r\n"),
                             daemon=True).start()
            refused(78, "not a mailraft server", "127.0.0.1:%d" % stranger)
        refused(73, "specify this server's addresses", "127.0.0.1:%d" % follower.port)
        refused(73, "is not empty", "127.0.0.1:%d" % follower.port, "--listen", listen,
                data=follower.data)
        self.assertEqual(members(cluster), ([1, 2, 3], []))
        # The first address is of nobody; and it may be asked for twice.
        code, text = join("127.0.0.1:%d,127.0.0.1:%d" % (nobody, follower.port), "--listen", listen)
        self.assertEqual(code, 0, text)
        self.assertIn("server 4 is a member of cluster test", text)
        self.assertNotIn("bootstrap", text)
        self.assertEqual(members(cluster), ([1, 2, 3], [4]))
        os.remove(home.config)
        shutil.rmtree(new.data)
        code, text = join("127.0.0.1:%d" % follower.port, "--listen", listen)
        self.assertEqual(code, 0, text)
        cluster.servers.append(new)
        new.start()
        wait_until("it has a vote", lambda: members(cluster) == ([1, 2, 3, 4], []))
        self.assertNotIn("--bootstrap", new.log())
        cluster.wait_until_equal()
        for server in cluster.servers[1:3] + [new]:
            server.kill()
        os.remove(home.config)
        wait_until("nobody leads", lambda: cluster[1].info().get("raft_leader_id") == 0)
        refused(69, "has no leader", "127.0.0.1:%d" % cluster[1].port, data=new.data + "5")

    def test_refused_when_too_few_would_answer(self):
        cluster = self.cluster(settings=CALM).start()
        leader = cluster.wait_for_leader()
        dead, alive = cluster.followers()
        dead.kill()
        wait_until("it is seen to be gone", lambda: "too few voters are reachable" in
                   member(cluster, "remove", str(alive.number))[1])
        self.assertEqual(members(cluster), ([1, 2, 3], []))
        self.change(cluster, "remove", str(dead.number))
        self.assertEqual(members(cluster)[0], sorted([leader.number, alive.number]))
        dead.start()
        self.await_removed(dead)
        code, text = member(cluster, "remove", "9")
        self.assertEqual(code, 69, text)
        self.assertIn("server 9 is not a member of the cluster; nothing changed", text)
        code, text = member(cluster, "add", "9")
        self.assertEqual(code, 64, text)
        self.assertIn("or add it to cluster.conf", text)
        for words, why in (("remove", "missing server ID"), ("swap 1", "expected list, add,"),
                           ("remove abc", "remove abc: expected a server ID"),
                           ("remove 0", "remove 0: expected a server ID"),
                           ("remove 1 2", "too many servers"), ("list 1", "too many servers"),
                           ("demote 1 h:1", "too many addresses"),
                           ("move 1 here", "expected a server ID, or HOST:PORT"),
                           ("replace 1 1", "a server cannot replace itself")):
            code, text = member(cluster, *words.split())
            self.assertEqual((code, why in text), (64, True), text)
        with leader.client() as client:
            for words in (["ADD"], ["REMOVE"], ["REMOVE", "x"], ["SET"], ["MOVE", "1"], ["JOIN", "1"]):
                with self.assertRaisesRegex(redis.ResponseError, "RAFT.MEMBER"):
                    client.execute_command("RAFT.MEMBER", *words)

    def test_moved_to_another_address(self):
        cluster = self.cluster(settings=CALM).start()
        moved = cluster.followers()[0]
        self.assertEqual(moved.end(signal.SIGTERM), 0)
        cluster.move_server(moved)
        moved.start()
        # It shows where it is; the others need not be told before they talk to it.
        wait_until("it follows", lambda: moved.info().get("raft_leader_id"))
        self.change(cluster, "move", str(moved.number))
        for server in cluster.servers:
            wait_until("server %d knows where it is" % server.number, lambda: server.info()[
                "raft_member_%d" % moved.number]["peer"] == "127.0.0.1:%d" % moved.peer_port)
        cluster.wait_until_equal()

    def test_the_file_is_not_obeyed(self):
        """What it says of others counts at the founding; later the log says who they are."""
        cluster = self.cluster(settings=CALM).start()
        cluster.wait_until_equal()
        server = cluster.followers()[0]
        gone = next(other for other in cluster.servers if other is not server)
        self.assertEqual(server.end(signal.SIGTERM), 0)
        with open(cluster.config) as config:
            text = config.read()
        with open(cluster.config, "w") as config:
            config.write(text.replace("server %d " % gone.number, "server 9 "))
        server.start()
        cluster.wait_until_equal()
        self.assertIn("server %d is a member of the cluster, but is not listed in" % gone.number,
                      server.log())
        self.assertIn("server 9 is listed in", server.log())
        self.assertEqual(server.info()["raft_members"], 3)

    def test_learner(self):
        cluster = self.cluster(count=1, settings=CALM).start()
        new = cluster.add_server()
        new.init()
        new.start()
        self.change(cluster, "add", "2", "--learner")
        self.assertEqual(members(cluster), ([1], [2]))
        self.change(cluster, "promote", "2")
        self.assertEqual(members(cluster), ([1, 2], []))
        self.change(cluster, "demote", "1")
        self.assertEqual(members(cluster), ([2], [1]))
        wait_until("who has a vote leads", lambda: new.info().get("raft_state") == "leader")
        cluster.wait_until_equal()
