"""COMMAND, for every command that the server has: against redis-server, and against what the server does."""
import itertools
import os
import re
from types import SimpleNamespace

import pytest

from beside_redis import BesideRedis
from cluster import TOP
from wire import Wire
from command_examples import example, pairs, table

# These flags describe mailraft's own behaviour.
OWN_FLAGS = {"+denyoom", "+noscript"}


def comparable(entry):
    specs = [{name: value for name, value in pairs(spec).items() if name != "notes"} for spec in entry[8]]
    return {"arity": entry[1], "flags": set(entry[2]) - OWN_FLAGS, "positions": entry[3:6],
            "categories": entry[6], "tips": set(entry[7]), "key specs": specs}


class CommandTable(BesideRedis):
    settings = ""

    def setUp(self):
        super().setUp()
        self.ours = Wire(self, self.one)
        self.table = table(self.ours)

    def test_it_equals_redis(self):
        self.require_redis_7_0()
        reference = Wire(self, SimpleNamespace(port=self.redis_port))
        theirs = table(reference)
        shared = self.table.keys() & theirs.keys()
        self.assertGreater(len(shared), 200)
        theirs["zrank"][1] = theirs["zrevrank"][1] = -3  # since Redis 7.2 added WITHSCORE
        self.assertEqual({name: (comparable(self.table[name]), comparable(theirs[name])) for name in shared
                          if comparable(self.table[name]) != comparable(theirs[name])}, {})
        categories = reference("ACL CAT")
        self.assertIn("dangerous", categories)
        for category in categories:
            listed = [set(wire("COMMAND LIST FILTERBY ACLCAT " + category)) & shared for wire in (self.ours, reference)]
            self.assertEqual(*listed, category)

    def test_every_command_and_subcommand_has_a_row(self):
        self.assertEqual(set(self.ours("COMMAND LIST")), set(self.table), "add a row in server/kv/table")
        sentinel = Wire(self, self.cluster(1, name="sentinel").with_sentinels().start()[1].sentinel)
        for name, entry in self.table.items():
            self.assertEqual(self.ours("COMMAND", "INFO", name.upper()), [entry])
            if entry[9]:
                lines = (sentinel if name == "sentinel" else self.ours)(name, "HELP")[1:]
                helped = {f"{name}|{word.lower()}" for line in lines for word in re.findall(r"^\+([A-Z-]+)", line)}
                # SCRIPT KILL never finds a script to kill, so HELP omits it.
                self.assertEqual({sub[0] for sub in entry[9]} - {"script|kill"}, helped)

    def test_commands_that_redis_7_0_lacks_have_categories(self):
        theirs = table(Wire(self, SimpleNamespace(port=self.redis_port)))
        kinds = {"+@" + name for name in "keyspace string list hash set sortedset stream bitmap hyperloglog".split()}
        # RAFT.TIME and RAFT.USAGE follow TIME and MEMORY USAGE. Redis gives containers and HELP only @slow.
        for name in self.table.keys() - theirs.keys() - {"raft.time", "raft.usage"}:
            categories = set(self.table[name][6])
            if not self.table[name][9] and not name.endswith("|help"):
                self.assertTrue(categories - {"+@fast", "+@slow"}, name)
            if any("+not_key" not in pairs(spec)["flags"] for spec in self.table[name][8]):
                self.assertTrue(categories & kinds and categories & {"+@read", "+@write"}, name)

    def test_key_specs_name_the_keys_that_the_server_checks(self):
        for name, entry in self.table.items():
            words, keys = example(entry)
            if not entry[9] and len(words) > 1 and not name.endswith("|help"):
                self.assertEqual(self.ours("COMMAND", "GETKEYS", *words),
                                 keys or "-ERR The command has no key arguments", words)

    @pytest.mark.extended
    def test_key_permissions_equal_redis(self):
        self.require_redis_7_0()
        reference = Wire(self, SimpleNamespace(port=self.redis_port))
        for wire in self.ours, reference:
            self.assertEqual(wire("ACL SETUSER app on >secret +@all %R~r %W~w ~rw &other"), "+OK")
        examples = [example(entry) for name, entry in table(reference).items() if name in self.table]
        examples += [(text.split(), ["k"]) for text in (
            "set k v GET", "zadd k INCR 1 m", "bitfield k GET u8 0", "bitfield k GET u8 0 INCRBY u8 0 1")]
        examples.remove(example(self.table["bitfield"]))  # its permissions depend on valid options
        calls = [[dict(zip(keys, names)).get(word, word) for word in words] for words, keys in examples if keys
                 for names in itertools.product(("r", "w", "rw", "other"), repeat=len(keys))]
        self.assertGreater(len({words[0] for words in calls}), 150)
        ours, theirs = (wire.pipeline(*(["ACL", "DRYRUN", "app", *words] for words in calls))
                        for wire in (self.ours, reference))
        script = "local reply = redis.pcall(unpack(ARGV)) return type(reply) == 'table' and reply.err or ''"
        scripted = Wire(self, self.one, "app", "secret").pipeline(*(["EVAL", script, 0, *words] for words in calls))
        self.assertIn("+OK", theirs)
        for words, direct, error, expected in zip(calls, ours, scripted, theirs):
            self.assertEqual(direct == "+OK", expected == "+OK", (words, direct, expected))
            if "not allowed from script" not in error and words[0] != "memory":  # it parses its options first
                self.assertEqual("can't access" not in error, expected == "+OK", (words, error))

    def test_noscript_marks_what_scripts_cannot_call(self):
        script = "local reply = redis.pcall(unpack(ARGV)) return type(reply) == 'table' and reply.err or ''"
        for name, entry in self.table.items():
            if not entry[9]:
                reply = self.ours("EVAL", script, 0, *example(entry)[0][:abs(entry[1])])
                refused = "not allowed from script" in reply or "Unknown Redis command" in reply
                self.assertEqual(refused, "+noscript" in entry[2], (name, reply))

    def test_denyoom_marks_what_the_quota_refuses(self):
        self.assertEqual(self.ours.pipeline("SET large " + "x" * 100000, "CONFIG SET maxmemory 1"), ["+OK", "+OK"])
        for command in "SET a b", "LPUSH a b", "RENAME large larger", "LPOP a", "DEL a":
            flags = self.table[command.split()[0].lower()][2]
            self.assertEqual(str(self.ours(command)).startswith("-OOM"), "+denyoom" in flags, command)


class NewerCommands:
    """What Debian's Redis lacks is compared with the server that introduced it."""
    settings = ""

    def setUp(self):
        self.assertTrue(os.path.exists(self.redis_program), "run tools/setup newer")
        super().setUp()

    def test_rows(self):
        tables = table(Wire(self, self.one)), table(Wire(self, SimpleNamespace(port=self.redis_port)))
        ours, theirs = ({name: comparable(rows[name]) for name in self.names} for rows in tables)
        if "delifeq" in theirs:  # Its comparison needs read access here.
            theirs["delifeq"]["key specs"][0]["flags"].insert(1, "+access")
        self.assertEqual(ours, theirs)


@pytest.mark.nightly
class CurrentRedis(NewerCommands, BesideRedis):
    redis_program = os.path.join(TOP, "build", "references", "redis", "bin", "redis-server")
    names = "client|no-touch", "client|setinfo", "delex", "digest", "waitaof", "zrank", "zrevrank"
    names += ("hexpire", "hpexpire", "hexpireat", "hpexpireat", "httl", "hpttl", "hexpiretime", "hpexpiretime",
              "hpersist", "hgetex", "hsetex", "hgetdel")


@pytest.mark.nightly
class Valkey(NewerCommands, BesideRedis):
    redis_program = os.path.join(TOP, "build", "references", "valkey", "bin", "valkey-server")
    names = ("delifeq",)
