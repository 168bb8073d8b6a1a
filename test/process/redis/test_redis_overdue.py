"""Compares random commands with Redis 8 on keys and hash fields that are overdue, but wait behind a backlog.

Each case has its own keys, because a write deletes an overdue key. A round runs its cases in one pipeline, and counts
only if the backlog has outlasted them."""
import os
import random

import pytest

import collection_commands
import current_redis
from cluster import CALM
from collection_commands import CALL, COMMANDS, GENERIC, KEYS, Draw
from redis_comparison import READ_ALL, Subject, comparable_step
from redis_sides import short

pytestmark = pytest.mark.nightly

NAMES = [*[key for keys in KEYS.values() for key in keys], b"lex", b"popped"]
CASES, BACKLOG, RUNS_PER_COMMAND, ROUNDS_MAX = 60, 120000, 3, 400
KEY_BACKLOG = b"for i = 1, ARGV[1] do redis.call('set', i, 1, 'px', 1) end"
FIELD_BACKLOG = b"for i = 1, ARGV[1] do redis.call('hsetex', 'backlog', 'px', 1, 'fields', 1, i, 1) end"
FIELDS = [Draw.element_at(position) for position in range(12)]

# The commands that collection_commands.py does not draw. A word in braces is a random key of that type.
ON_FIELDS = [line.strip() for line in """
    HEXPIRE {hash} 9000 FIELDS 2 F F; HPEXPIRE {hash} 9000000 XX FIELDS 1 F; HEXPIREAT {hash} 9000000000 FIELDS 1 F;
    HPEXPIREAT {hash} 9000000000000 NX FIELDS 1 F; HPERSIST {hash} FIELDS 2 F F; HTTL {hash} FIELDS 1 F;
    HPTTL {hash} FIELDS 1 F; HEXPIRETIME {hash} FIELDS 1 F; HPEXPIRETIME {hash} FIELDS 2 F F;
    HGETDEL {hash} FIELDS 2 F F; HGETEX {hash} PERSIST FIELDS 2 F F; HSETEX {hash} FNX KEEPTTL FIELDS 1 F 1;
    HSETEX {hash} FXX FIELDS 1 F 1""".split(";")]
ON_KEYS = [line.strip() for line in """
    SET {string} 2 NX GET; SET {string} 2 XX KEEPTTL; SET {string} 2 IFEQ 1; DELEX {string} IFEQ 1; DIGEST {string};
    SETEX {string} 9000 2; PSETEX {string} 9000000 2; MSET {string} 2 {list} 3; SUBSTR {string} 0 1; DECR {string};
    INCRBY {string} 2; DECRBY {string} 2; LCS {string} {string}; TOUCH {string} {set}; PTTL {zset}; EXPIRETIME {list};
    PEXPIRETIME {hash}; PEXPIRE {set} 9000000; PEXPIREAT {set} 9000000000000; OBJECT ENCODING {string};
    SETBIT {string} 9 1; GETBIT {string} 2; BITCOUNT {string}; BITPOS {string} 1; BITOP OR {string} {string} {string};
    BITFIELD {string} INCRBY u8 0 1; BITFIELD_RO {string} GET u8 0; PFADD popped x; PFCOUNT popped string2;
    PFMERGE string2 popped; SORT {list} ALPHA STORE {set}; SORT_RO {set} ALPHA; XGROUP CREATE {stream} h 0 MKSTREAM;
    XREADGROUP GROUP g c STREAMS {stream} >; XACK {stream} g 0-1; XPENDING {stream} g; XCLAIM {stream} g c 0 0-1 JUSTID;
    XAUTOCLAIM {stream} g c 0 0 JUSTID; XINFO GROUPS {stream}; XSETID {stream} 9-9; WATCH {list}; KEYS *:N;
    SCAN 0 MATCH *:N COUNT 10000""".split(";")]
HYPERLOGLOGS = b"PFADD", b"PFCOUNT", b"PFMERGE"
# Scripts reach keys through the other commands.
SCRIPTS = {b"EVAL", b"EVALSHA", b"EVAL_RO", b"EVALSHA_RO"}


def from_template(template, draw, case):
    def expand(word):
        if word.startswith("{"):
            return draw.choice(KEYS[word[1:word.index("}")]][:2]) + word[word.index("}") + 1:].encode()
        return draw.choice(FIELDS) if word == "F" else word.replace(":N", f":{case}").encode()
    return [expand(word) for word in template.split()]


def drawers(of_fields):
    """Triples of a name, the type of its keys, and a template or a function that draws the arguments."""
    tables = {"hash": COMMANDS["hash"]} if of_fields else {**COMMANDS, "string": GENERIC}
    skipped = b"HLEN" if of_fields else b"SCAN"  # HLEN may count overdue fields
    return [*[(name, kind, draw) for kind, table in tables.items() for name, draw in table.items() if name != skipped],
            *[(line.split()[0].encode(), "hash", line) for line in ON_FIELDS + ([] if of_fields else ON_KEYS)]]


class Case:
    def __init__(self, seed, number, drawer, of_fields):
        self.name, kind, how = drawer
        self.number = number
        draw = Draw(seed, kind if kind != "string" else "list", 12)
        self.setup = [words for step in collection_commands.draw_steps(draw, 0) for words in step] + [
            [b"XGROUP", b"CREATE", b"stream0", b"g", b"0"], [b"XGROUP", b"CREATECONSUMER", b"stream0", b"g", b"c"],
            [b"HSET", b"hash0", b"stays", b"1"], [b"HSET", b"hash1", b"stays", b"1"],
            [b"PFADD" if self.name in HYPERLOGLOGS else b"SADD", b"popped", b"a"]]
        self.overdue = [key for key in (KEYS["hash"] if of_fields else NAMES) if draw.chance(0.8)]
        self.fields = [field for field in FIELDS if draw.chance(0.7)] or FIELDS if of_fields else None
        words = from_template(how, draw, number) if isinstance(how, str) else [self.name, *how(draw)]
        self.is_avoided = words[0] != b"XSETID" and current_redis.is_avoided(words)
        self.hits = not self.is_avoided and (self.name in (b"KEYS", b"SCAN") or bool(set(words) & set(self.overdue)))
        self.step = [] if self.is_avoided else self.wrap(draw, words)

    @staticmethod
    def wrap(draw, words):
        if words[0] == b"WATCH":
            return [words, [b"DEL", *words[1:]] if draw.chance(0.5) else [b"PING"], [b"MULTI"], [b"EXEC"]]
        if collection_commands.may_block(words) or draw.chance(0.2):
            return [[b"MULTI"], words, [b"EXEC"]]
        is_listing = words[0] in (b"SCAN", b"KEYS")
        return [[b"EVAL", CALL, b"0", *words]] if draw.chance(0.2) and not is_listing else [words]

    def own(self, commands):
        return [[b"%s:%d" % (word, self.number) if word in NAMES else word for word in words] for words in commands]

    def expiries(self, field_ttl):
        if self.fields is None:
            return self.own([b"PEXPIRE", key, b"2"] for key in self.overdue)
        return self.own([b"HPEXPIRE", key, field_ttl, b"FIELDS", b"%d" % len(self.fields), *self.fields]
                        for key in self.overdue)


class Overdue(current_redis.Current):
    settings = CALM + "script-max-steps 500000000\nscript-max-memory 512MiB\n"

    @staticmethod
    def comparable(words, reply):
        name = current_redis.called(words)[0]
        if name == b"KEYS":
            return sorted(reply[1])
        if name == b"GET" and reply[0] == "$" and reply[1] and reply[1].startswith(b"HYLL"):
            return "a HyperLogLog"
        return current_redis.Current.comparable(words, reply)

    def run_cases(self, cases, of_fields):
        """Returns the pairs of replies, and whether our backlog has outlasted the cases."""
        backlog = [b"EVAL", FIELD_BACKLOG if of_fields else KEY_BACKLOG, b"0", b"%d" % BACKLOG]
        left = [[b"SELECT", b"2"], [b"HLEN", b"backlog"] if of_fields else [b"DBSIZE"], [b"SELECT", b"0"]]
        steps = [case.own(case.step) for case in cases]
        results = []
        for subject, is_ours in zip(self.subjects, (True, False)):
            # Redis deletes the fields at once: some of its writes would take an overdue one for present.
            expiries = [words for case in cases for words in case.expiries(b"2" if is_ours else b"0")]
            start = [[b"MULTI"], *([[b"SELECT", b"2"], backlog, [b"SELECT", b"0"]] if is_ours else []), *expiries,
                     [b"EXEC"], [b"BLPOP", b"never", b"0.005"], [b"DEL", b"never"]]
            subject.side.send(start + sum(steps, []) + left)
            self.assertNotIn("-", [kind for kind, _ in subject.replies(start)])
            results.append([comparable_step(step, subject.replies(step), self.comparable) for step in steps])
            results.append(subject.replies(left)[1][1])
        return list(zip(results[0], results[2])), int(results[1]) > 0

    def play_round(self, seed, chosen, of_fields):
        """Returns the names of the commands that have met something overdue."""
        cases = [Case(seed * CASES + number, number, drawer, of_fields) for number, drawer in enumerate(chosen)]
        self.exchange([[[b"FLUSHALL"]], *[case.own(case.setup) for case in cases]])
        pairs, has_lasted = self.run_cases(cases, of_fields)
        for case, (ours, theirs) in zip(cases, pairs):
            self.assertEqual(ours, theirs, f"SEED={seed}: {short(case.step)} with overdue {case.overdue}")
        keys = [words[0] for case in cases for words in case.own([key] for key in NAMES)]
        ours, theirs = self.exchange([[[b"TYPE", key] for key in keys]])[0]
        self.assertEqual(dict(zip(keys, ours)), dict(zip(keys, theirs)), f"SEED={seed}")
        reads = [[[READ_ALL[kind][0], key, *READ_ALL[kind][1:]], [b"TTL", key]]
                 for key, (_, kind) in zip(keys, ours) if kind != b"none"]
        for step, (ours, theirs) in zip(reads, self.exchange(reads)):
            self.assertEqual(ours, theirs, f"SEED={seed}: {step}")
        return [case.name for case in cases if case.hits and has_lasted]

    def cover(self, of_fields):
        """Plays rounds until every command has met something overdue several times. Returns their names."""
        self.subjects = [Subject(self, self.one.port), Subject(self, self.redis_port)]
        for subject in self.subjects:
            subject.call(b"CONFIG", b"SET", b"notify-keyspace-events", b"")
        first = int(os.environ.get("SEED", random.randrange(10 ** 7)))
        wanted = drawers(of_fields)
        runs = {name: 0 for name, _, _ in wanted}
        for seed in range(first, first + ROUNDS_MAX):
            missing = [drawer for drawer in wanted if runs[drawer[0]] < RUNS_PER_COMMAND]
            if not missing:
                print(f"{len(runs)} commands, {sum(runs.values())} runs, SEED={first}: no difference")
                return set(runs)
            for name in self.play_round(seed, random.Random(seed).choices(missing, k=CASES), of_fields):
                runs[name] += 1
        self.fail(f"these commands met nothing overdue: {sorted({name for name, _, _ in missing})}")

    def test_every_command_on_overdue_keys(self):
        covered = self.cover(False)
        tables = [subject.call(b"COMMAND")[1] for subject in self.subjects]
        ours, theirs = [{row[0][1].upper() for _, row in table if row[8][1]} for table in tables]
        self.assertEqual(sorted(ours & theirs - covered - SCRIPTS - {b"SPUBLISH", b"SSUBSCRIBE", b"SUNSUBSCRIBE"}), [])

    def test_every_hash_command_on_overdue_fields(self):
        self.cover(True)
