"""raftrecord: what passes it is the same on both sides, and what it writes of that is judged as it must be."""
import json
import os
import random
import signal
import socket
import subprocess
import sys
import threading
import time

import pytest
import redis

from cluster import BUILD, CALM, PATIENCE, SLOW, TOP, Case, die_with_parent, free_ports, run, wait_until

TOOLS = os.path.join(TOP, "tools")
from mailraft.harness import resp

pytestmark = pytest.mark.nightly

RAFTRECORD = os.path.join(TOOLS, "raftrecord")
RAFTCHECK = os.path.join(BUILD, "raftcheck")


class Middle:
    """Stands between the recorder and a server, and keeps what passes: [what was sent, what came back] of
    each connection."""

    def __init__(self, port):
        self.to, self.passed = port, []
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        threading.Thread(target=self.accept, daemon=True).start()

    def accept(self):
        while True:
            client = self.listener.accept()[0]
            server = socket.create_connection(("127.0.0.1", self.to))
            self.passed.append([b"", b""])
            self.serve(client, server, self.passed[-1])

    def serve(self, client, server, passed):
        for number, one, other in ((0, client, server), (1, server, client)):
            threading.Thread(target=self.carry, args=(one, other, passed, number), daemon=True).start()

    @staticmethod
    def carry(one, other, passed, number):
        try:
            while data := one.recv(1 << 16):
                passed[number] += data
                other.sendall(data)
            other.shutdown(socket.SHUT_WR)
        except OSError:
            pass


class Forgetful(Middle):
    """A server that answers a GET now and then as it did the last time."""

    def serve(self, client, server, passed):
        threading.Thread(target=self.answer, args=(client, server), daemon=True).start()

    @staticmethod
    def answer(client, server):
        questions, answers, count, told = resp.Reader(), resp.Reader(), 0, {}
        while data := client.recv(1 << 16):
            questions.feed(data)
            for words in iter(questions.next, resp.MORE):
                server.sendall(resp.command(words))
                answer = b""
                while answers.next() is resp.MORE:
                    data = server.recv(1 << 16)
                    answers.feed(data)
                    answer += data
                count += 1
                if words[0].upper() == b"GET":
                    answer = told.get(words[1], answer) if count % 10 == 0 else answer
                    told[words[1]] = answer
                client.sendall(answer)


# Whatever clients say to keys, with all that may stand behind it; %s is a key, %d a number.
COMMANDS = """get %s|mget %s %s %s|set %s %d|set %s %d nx|set %s %d xx|set %s %d get|set %s %d nx get
set %s %d xx get|set %s %d ex 100|set %s %d px 1 get|set %s %d keepttl|set %s %d nx px 2|set %s %d xx px 1
set %s %d nx px 1 get|setnx %s %d|setex %s 100 %d|psetex %s 1 %d|getset %s %d|getdel %s|getex %s
getex %s persist|mset %s %d %s %d|msetnx %s %d %s %d|append %s %d|incr %s|incrby %s %d|decr %s|decrby %s %d
del %s|del %s %s %s|unlink %s %s|cas %s %d %d|raft.get %s|raft.cas %s %d %d|expire %s 100|pexpire %s 1
pexpire %s -1|persist %s|strlen %s|exists %s %s|ttl %s|type %s|flushall
incr %s %d|multi|multi|exec|exec|exec|discard|watch %s|unwatch|ping""".replace(
    "\n", "|").split("|")
# raftcheck has no word for these.
OTHERS = ["set %s", "set %s %d bogus", "setrange %s 1 %d", "incrbyfloat %s 1.5", "rename %s %s",
          "copy %s %s replace"]


class Record(Case):
    def record(self, servers, *more):
        """Begins it before these, and returns its port."""
        self.history = os.path.join(self.directory, "history.jsonl")
        port, = free_ports(1)
        to = ",".join(str(server.port) for server in servers)
        self.process = subprocess.Popen(
            [sys.executable, RAFTRECORD, "--listen", str(port), "--to", to, "--out", self.history, *more],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, preexec_fn=die_with_parent)
        self.assertIn("listening", self.process.stderr.readline())
        return port

    def end(self):
        """Returns what it says of all."""
        self.process.send_signal(signal.SIGTERM)
        text = self.process.communicate(timeout=PATIENCE)[1]
        self.assertEqual(self.process.returncode, 0, text)
        self.assertNotIn("Traceback", text)
        return text

    def operations(self):
        with open(self.history, encoding="ascii") as file:
            return [json.loads(line) for line in file]

    def check(self, expected=0):
        code, text = run(RAFTCHECK, "--verbose", self.history)
        self.assertEqual(code, expected, text)
        return text

    def client(self, port, **options):
        client = redis.Redis("127.0.0.1", port, socket_timeout=PATIENCE, **options)
        self.addCleanup(client.close)
        return client

    def test_oversized_commands_are_not_buffered(self):
        port = self.record(self.cluster(count=1).start().servers)
        for request, reply in ((b"*1\r\n$4000000000\r\n", b"limit of 128 MiB"),
                               (b"*2000000000\r\n", b"-ERR raftrecord: a command exceeds the limit of"),
                               (b"*1\r\n" * 100, b"-ERR Protocol error")):
            with socket.create_connection(("127.0.0.1", port), PATIENCE) as client:
                client.sendall(request)
                self.assertIn(reply, client.recv(1000))
                self.assertEqual(client.recv(1000), b"")
        self.assertIn("limit of 128 MiB", self.end())

    def test_inline_commands_are_parsed_as_by_the_server(self):
        server = self.cluster(1, CALM).start()[1]
        port = self.record([server])
        dice = random.Random(1)
        pieces = (b"a", b"n", b"x41", b"\\", b"\\", b'"', b"'", b" ", b"\t", b"\xff")
        accepted = 0
        for key in range(400):
            quote = dice.choice((b"", b'"', b"'"))
            line = b"set %d " % key + quote + b"".join(dice.choices(pieces, k=dice.randrange(5))) + quote
            # The server answers a line that starts like another RESP type as an unknown command.
            with socket.create_connection(("127.0.0.1", port), PATIENCE) as client, client.makefile("rb") as replies:
                client.sendall(dice.choice((b"$x", b"%1", b"~2")) + b"\r\n" + line + b"\r\n")
                self.assertIn(b"unknown command", replies.readline())
                is_accepted = replies.readline() == b"+OK\r\n"
            if is_accepted:
                accepted += 1
                with resp.Connection("127.0.0.1:%d" % port, PATIENCE) as client:
                    client.say("get", key)
        self.end()
        self.check()
        self.assertGreater(accepted, 100)
        # Client 0 stands for the value that a key had when it was first used.
        self.assertEqual(sum(o["op"] == "set" and o["st"] == "ok" and o["c"] != 0 for o in self.operations()), accepted)

    def test_all_clients(self):
        """What redis-cli and redis-py do goes through, and what was there before is known."""
        cluster = self.cluster(settings=CALM).start()
        with cluster[1].client() as before:
            before.set("old", "value")
        port = self.record(cluster.servers)
        self.assertEqual(run("redis-cli", "-p", str(port), "get", "old"), (0, "value\n"))
        self.assertEqual(run("redis-cli", "-p", str(port), "incrby", "n", "5"), (0, "5\n"))
        one, other = self.client(port), self.client(port)
        large = random.randbytes(3 << 20)
        self.assertTrue(one.set(b"\xff\r\n\0", large))
        self.assertEqual(other.get(b"\xff\r\n\0"), large)
        with one.pipeline(transaction=False) as pipe:
            for number in range(500):
                pipe.incr("n").set("k%d" % number, number)
            self.assertEqual(pipe.execute()[-2:], [505, True])
        with one.pipeline() as pipe:
            pipe.watch("n")
            other.incr("n")
            pipe.multi()
            pipe.set("n", "lost")
            self.assertRaises(redis.WatchError, pipe.execute)
            self.assertEqual(pipe.get("n").incr("n").execute(), [b"506", 507])
        with one.pubsub() as listener:
            listener.subscribe("news")
            wait_until("it listens", lambda: listener.get_message(timeout=1))
            other.publish("news", "hello")
            heard = wait_until("it has heard", lambda: listener.get_message(timeout=1))
            self.assertEqual(heard["data"], b"hello")
        self.assertRaises(redis.ResponseError, one.incr, "old")
        one.setrange("old", 1, "u")
        self.assertEqual(one.get("old"), b"vulue")
        text = self.end()
        self.assertIn("1 keys are only partly checked", text)
        self.assertRegex(text, "forwarded but not recorded: .*1 SETRANGE")
        self.assertIn("1 PUBLISH", text)
        self.check()
        last = [operation for operation in self.operations() if operation["k"] == "n"][-2:]
        self.assertEqual([(o["op"], o["out"]) for o in last], [("get", "506"), ("incr", 507)])
        self.assertEqual(len({o["tx"] for o in last}), 1)
        self.assertEqual([o["st"] for o in self.operations() if o["k"] == "old"], ["ok", "ok", "fail"])

    def test_nothing_is_altered(self):
        """Every byte, however the stream is cut."""
        cluster = self.cluster(1, CALM).start()
        middle = Middle(cluster[1].port)
        port = self.record([middle])
        # The streams can end the checking of all their keys before the first reply, and raftcheck needs one.
        with resp.Connection("127.0.0.1:%d" % port, PATIENCE) as client:
            client.say("set", "k0", "1")
        dice = random.Random(1)
        for kind in range(4):
            sent = b"echo sign%d\r\n" % kind
            for _ in range(300):
                words = dice.choice(COMMANDS + OTHERS).replace("%s", "k%d" % dice.randrange(9)).replace(
                    "%d", str(dice.randrange(9))).split()
                sent += resp.command(words) if dice.randrange(9) else " ".join(words).encode() + b"\r\n"
            sent += [b"", b"subscribe a\r\n", b"*1\r\n$x\r\n", b"*3\r\n$3\r\nset\r\n$1\r\nk\r\n$9\r\nhalf"][kind]
            with socket.create_connection(("127.0.0.1", port), timeout=PATIENCE) as client:
                received = []
                reader = threading.Thread(target=lambda: received.extend(iter(lambda: client.recv(999), b"")))
                reader.start()
                place = 0
                while place < len(sent):
                    size = dice.choice((1, 7, 100, 5000))
                    client.sendall(sent[place:place + size])
                    place += size
                client.shutdown(socket.SHUT_WR)
                reader.join(PATIENCE)
                self.assertFalse(reader.is_alive(), "it does not hang up")
            passed = next(one for one in middle.passed if one[0].startswith(b"echo sign%d" % kind))
            self.assertEqual(passed, [sent, b"".join(received)])
        self.end()
        self.check()

    def test_one_client_is_never_wrong(self):
        """Whatever it says: one after the other is an order."""
        cluster = self.cluster(1, CALM).start()
        for seed in range(3):
            dice = random.Random(seed)
            port = self.record(cluster.servers)
            with resp.Connection("127.0.0.1:%d" % port, PATIENCE) as client:
                for _ in range(1500):
                    words = [word % dice.randrange(6) if word == "%d" else word for word in dice.choice(
                        COMMANDS).replace("%s", "k%s").split()]
                    words = [word % dice.randrange(5) if "%" in word else word for word in words]
                    client.say(*words)
                    if "px" in words or words[0] == "pexpire":
                        time.sleep(0.003)
            self.end()
            self.assertGreater(len(self.operations()), 500)
            self.check()

    def test_a_server_that_forgets_is_found(self):
        cluster = self.cluster(1, CALM).start()
        for server, expected in ((Middle(cluster[1].port), 0), (Forgetful(cluster[1].port), 1)):
            client = self.client(self.record([server]))
            for number in range(50):
                client.set("x", number)
                client.get("x")
            self.end()
            text = self.check(expected)
        self.assertRegex(text, 'not linearizable\n.*key "x"')

    def test_while_servers_die(self):
        """Careful clients, with sessions and transactions: what they saw, and what the recorder saw."""
        cluster = self.cluster().start()
        port = self.record(cluster.servers)
        directory = os.path.join(self.directory, "clients")
        os.makedirs(directory)
        clients = subprocess.Popen(
            [sys.executable, "-m", "mailraft.stress.clients", directory], cwd=TOOLS, text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, preexec_fn=die_with_parent)
        load = {"clients": 8, "first": 1, "addresses": ["127.0.0.1:%d" % port], "keys": 8, "rate": 50,
                "key_seconds": 2, "timeout": 2 * SLOW, "patience": 1, "seed": 1,
                "began_ns": time.monotonic_ns(), "prefix": ""}
        clients.stdin.write(json.dumps(load) + "\n")
        clients.stdin.flush()

        def work(count):
            """Until so many operations more are done."""
            done = int(clients.stdout.readline().split()[0]) + count
            while int(clients.stdout.readline().split()[0]) < done:
                pass
        for _ in range(3):
            work(200)
            leader = cluster.wait_for_leader()
            leader.signal(signal.SIGSTOP)
            work(100)  # by the others' clients: the leader's have sent something meanwhile, and wait for it
            leader.kill()
            work(100)
            leader.start()
        clients.stdin.close()
        clients.stdout.read()
        self.assertEqual(clients.wait(PATIENCE), 0)
        text = self.end()
        self.assertRegex(text, "[1-9]\\d* of unknown outcome")
        self.check()
        whole = os.path.join(self.directory, "theirs")
        with open(whole, "w", encoding="ascii") as file:
            for name in os.listdir(directory):
                with open(os.path.join(directory, name), encoding="ascii") as part:
                    file.write(part.read())
        self.assertEqual(run(RAFTCHECK, whole), (0, "linearizable\n"))

    def test_how_it_ends(self):
        cluster = self.cluster(1, CALM).start()
        port, taken = free_ports(2)
        words = [sys.executable, RAFTRECORD, "--listen", str(port), "--out",
                 os.path.join(self.directory, "out"), "--to"]
        server = str(cluster[1].port)
        self.assertEqual(run(*words, server, "--", "sh", "-c", "exit 7")[0], 7)
        code, text = run(*words, server, "--", "redis-cli", "-p", str(port), "set", "a", "b")
        self.assertEqual(code, 0, text)
        self.assertIn("1 operations done", text)
        for more, expected, sentence in (
                ([str(taken)], 69, "no server is reachable"), (["x"], 64, "--to"),
                ([server, "--out", "/nowhere/x"], 73, "/nowhere/x"),
                ([server, "--listen", server], 75, "in use"),
                ([server, "--", "/no/program"], 64, "/no/program: No such file")):
            code, text = run(*words, *more)
            self.assertEqual(code, expected, text)
            self.assertIn(sentence, text)
            self.assertNotIn("Traceback", text)
