"""LCS: its replies against redis-server, and its limits."""
import random

import pytest

from beside_redis import BesideRedis, pack, talk
from wire import Wire

pytestmark = pytest.mark.extended

OPTIONS = ("", "LEN", "IDX", "idx withmatchlen", "IDX MINMATCHLEN 2", "MINMATCHLEN 3 WITHMATCHLEN IDX",
           "IDX MINMATCHLEN -1", "MINMATCHLEN 4 WITHMATCHLEN")
SCRIPT = "return redis.call('lcs', 'a', 'b', unpack(ARGV))"


class Lcs(BesideRedis):
    settings = ""

    def assert_same(self, commands):
        for protocol in 2, 3:
            data = b"".join(map(pack, [f"HELLO {protocol}", "FLUSHALL", *commands]))
            ours, theirs = (talk(port, data)[2:] for port in (self.one.port, self.redis_port))
            for command, reply, expected in zip(commands, ours, theirs, strict=True):
                self.assertEqual(reply, expected, command)

    def test_replies_equal_redis(self):
        rng = random.Random(1)
        commands = []
        for _ in range(150):
            letters = "abcdef"[:rng.randint(1, 6)]
            first, second = ("".join(rng.choices(letters, k=rng.randint(0, rng.choice((3, 60))))) for _ in "ab")
            commands += [f"MSET a '{first}' b '{second}'", *("LCS a b " + options for options in OPTIONS)]
        self.assert_same(commands)

    def test_special_keys_errors_transactions_and_scripts(self):
        commands = ["MSET a 12x345 b 91245", "RPUSH list x", "SETBIT paged 80000 1", "SETRANGE paged 254 12345"]
        commands += [f"LCS {keys} {options}" for options in OPTIONS
                     for keys in ("a a", "a none", "none a", "none none", "a list", "list a", "a paged", "paged b")]
        commands += ["LCS a", "LCS a b LEN IDX", "LCS a b what", "LCS a list what", "LCS a b MINMATCHLEN",
                     "LCS a b MINMATCHLEN x", "MULTI", "APPEND a 5", "LCS a b", "LCS a b IDX", "LCS a b what", "EXEC"]
        self.assert_same(commands + [f'EVAL "{SCRIPT}" 0 {options}' for options in OPTIONS])

    def test_it_is_charged_to_the_budget(self):
        ask = Wire(self, self.one)
        self.assertEqual(ask("MSET", "a", "x" * 500000, "b", "y" * 500000), "+OK")
        self.assertIn("command-max-steps", ask("LCS a b LEN"))
        self.assertIn("command-max-steps", ask.pipeline("MULTI", "SET undone 1", "LCS a b", "EXEC")[-1])
        self.assertEqual(ask("EXISTS undone"), 0)
        self.assertEqual(ask("MSET", "a", "x" * 1000, "b", "x" * 1000), "+OK")
        self.assertEqual(ask("CONFIG SET script-max-steps 1000000"), "+OK")
        self.assertEqual(ask("EVAL", SCRIPT, 0, "LEN"), 1000)
        self.assertIn("script-max-steps", ask("EVAL", "for i = 1, 3 do redis.call('lcs', 'a', 'b') end", 0))
