"""Two clusters behind nutcracker, with the configuration that docs/sharding.md shows."""
import contextlib
import re
import socket
import subprocess
from pathlib import Path
from typing import Any

import pytest
import redis

from cluster import CALM, PATIENCE, RAFTCTL, TOP, Case, die_with_parent, free_ports, run, wait_until

PASSWORD = "PASSWORD"


@pytest.mark.nightly
class Sharding(Case):
    def setUp(self) -> None:
        super().setUp()
        self.shards = [self.cluster(3, CALM + f"requirepass {PASSWORD}\n", name, name) for name in ("a", "b")]
        for shard in self.shards:
            shard.password = PASSWORD
            shard.start()
        self.entries = [shard.followers()[0] for shard in self.shards]
        self.port, self.statistics_port = free_ports(2)
        self.proxy = self.start_proxy()

    def start_proxy(self) -> "subprocess.Popen[bytes]":
        text = Path(TOP, "docs", "sharding.md").read_text().partition("```yaml\n")[2].partition("```")[0]
        for line in ("auto_eject_hosts: false", 'hash_tag: "{}"', "hash: fnv1a_64", "redis_auth: " + PASSWORD):
            self.assertIn(line, text)  # Changing one of these in the manual would move users' keys, or lock them out.
        text = text.replace("127.0.0.1:22121", f"127.0.0.1:{self.port}")
        ports = (entry.port for entry in self.entries)
        config = Path(self.directory, "nutcracker.yml")
        config.write_text(re.sub(r"10\.[0-9.]+:6001", lambda _: f"127.0.0.1:{next(ports)}", text))
        proxy = subprocess.Popen(["/usr/sbin/nutcracker", "-c", config, "-a", "127.0.0.1",
                                  "-s", str(self.statistics_port), "-o", config.with_suffix(".log"),
                                  "-p", config.with_suffix(".pid")], preexec_fn=die_with_parent)
        self.addCleanup(proxy.wait)
        self.addCleanup(proxy.kill)
        wait_until("the proxy listens", lambda: self.attempt("PING"))
        return proxy

    def client(self) -> Any:
        return redis.Redis("127.0.0.1", self.port, password=PASSWORD, socket_timeout=PATIENCE, decode_responses=True)

    def attempt(self, *words: object) -> Any:
        """The reply, or None after any error."""
        with self.client() as client, contextlib.suppress(redis.RedisError):
            return client.execute_command(*words)
        return None

    def fill(self) -> tuple[dict[str, str], list[str]]:
        """Returns what was written, and a key of each shard."""
        data = {f"key:{number * 7919}:x": str(number) for number in range(200)}
        wait_until("the write", lambda: self.attempt("MSET", *(word for pair in data.items() for word in pair)))
        held = [entry.client().keys() for entry in self.entries]
        self.assertTrue(all(held))
        self.assertCountEqual(held[0] + held[1], data)
        return data, [keys[0] for keys in held]

    def test_no_acknowledged_write_is_lost_when_the_leader_is_killed(self) -> None:
        data, (key, _) = self.fill()
        shard = self.shards[0]
        counter = "{" + key + "}:counter"
        replies = []
        for number in range(200):
            if number == 100:
                leader = shard.wait_for_leader()
                self.assertIsNot(leader, self.entries[0])
                leader.kill()
            replies.append(self.attempt("INCR", counter))
        replies.append(wait_until("writes resume", lambda: self.attempt("INCR", counter)))
        acknowledged = [reply for reply in replies if reply is not None]
        self.assertEqual(acknowledged, sorted(set(acknowledged)))
        self.assertGreaterEqual(acknowledged[-1], len(acknowledged))
        self.assertEqual(self.entries[0].client().get(counter), str(acknowledged[-1]))
        self.assertEqual(self.client().mget(list(data)), list(data.values()))

    def test_a_shard_is_unavailable_without_its_listed_server(self) -> None:
        data, (lost, kept) = self.fill()
        self.entries[0].kill()
        for _ in range(5):  # The key must not move to the other shard.
            self.assertIsNone(self.attempt("SET", lost, "misplaced"))
        self.assertEqual(self.attempt("GET", kept), data[kept])
        self.assertEqual(run(RAFTCTL, "status", "-c", self.shards[0].config, "--wait=60s")[0], 0)
        self.proxy.kill()
        self.proxy.wait()
        self.entries[0] = self.shards[0].running()[0]
        self.start_proxy()
        self.assertEqual(self.client().mget(list(data)), list(data.values()))

    def test_the_documented_limits(self) -> None:
        for command in ("MULTI", "WATCH k", "BLPOP k 1", "SUBSCRIBE c", "PUBLISH c m", "KEYS *", "SCAN 0",
                        "XADD k * f v", "SCRIPT LOAD 1", "RAFT.STATUS", "HELLO 3"):
            with socket.create_connection(("127.0.0.1", self.port), PATIENCE) as connection:
                replies = connection.makefile("rb")
                for words, reply in ((["AUTH", PASSWORD], b"+OK\r\n"), (command.split(), b"")):
                    connection.sendall(b"".join(redis.Connection().pack_command(*words)))
                    self.assertEqual(replies.readline(), reply, command)
        script = "return redis.call('INCR', KEYS[1]) + redis.call('INCR', KEYS[2])"
        self.assertEqual(self.client().eval(script, 2, "{tag}:a", "{tag}:b"), 2)
