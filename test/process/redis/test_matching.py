"""Seeded property tests of everything that matches keys, prefixes, patterns or channels.

Names come from a tiny alphabet, so near misses are common: one byte shorter or longer, or different only in
the last byte or after a NUL. MATCHING_SEED selects another seed."""
import collections
import itertools
import os
import random
import re

import pytest

from logins import Logins
from wire import Wire

pytestmark = pytest.mark.extended

SEED = int(os.environ.get("MATCHING_SEED", 1))
NAMES = ["".join(name) for size in range(4) for name in itertools.product("aAb\0", repeat=size)] + ["*", "a*", "\xff"]
# Elements of a glob, and the regular expression of each.
ELEMENTS = {"a": "a", "A": "A", "b": "b", "\0": "\0", "*": ".*", "?": ".", "[a-b]": "[ab]", "[b-a]": "[ab]",
            "[^a]": "[^a]", "[Ab]": "[Ab]", "\\*": "[*]", "\\a": "a"}
# The access that a command needs to each of its keys. "?" is either R or W.
COMMANDS = {"GET $": "R", "MGET $ $ $": "R R R", "WATCH $ $": "? ?", "MEMORY USAGE $": "?", "SET $ 1": "W",
            "SET $ 1 GET": "RW", "MSET $ 1 $ 1": "W W", "DEL $ $": "W W", "INCR $": "RW", "GETDEL $": "RW",
            "COPY $ $": "R W", "RENAME $ $": "RW W", "CAS $ 1 2": "RW", "RAFT.DO 1 1 GETSET $ 1": "RW"}
KEYSPACE = "__keyspace@0__:"
Glob = collections.namedtuple("Glob", "text matches")


def granted(reply):
    return not str(reply).startswith("-NOPERM")


class Matching(Logins):
    def setUp(self):
        super().setUp()
        self.random = random.Random(SEED)
        self.server = self.start(1)[1]
        self.ok("FLUSHALL")

    def name(self):
        return self.random.choice(NAMES[:self.random.choice((5, 21, len(NAMES)))])

    def glob(self):
        elements = self.random.choices(list(ELEMENTS) + list("ab*") * 3, k=self.random.randint(1, 3))
        elements += ["*"] * self.random.randint(0, 1)
        expression = re.compile("".join(ELEMENTS[element] for element in elements), re.DOTALL)
        return Glob("".join(elements), set(filter(expression.fullmatch, NAMES)))

    def user(self):
        """A connection of a user with random rules, the rules, and the names allowed for each kind of access."""
        rules = [(self.random.choice(("~", "~", "%R~", "%W~", "&")), self.glob())
                 for _ in range(self.random.randint(1, 4))]
        self.ok("ACL", "SETUSER", "u", "reset", "on", "nopass", "+@read", "+@write",
                *(kind + glob.text for kind, glob in rules))
        kinds = collections.defaultdict(str)
        for kind, glob in rules:
            kinds[glob.text] += "RW" if kind == "~" else kind
        allowed = {need: {name for _, glob in rules if set(need) <= set(kinds[glob.text]) for name in glob.matches}
                   for need in ("R", "W", "RW", "&")}
        allowed["?"] = allowed["R"] | allowed["W"]
        return Wire(self, self.server, "u", "any"), rules, allowed

    def test_acl_of_keys_and_channels(self):
        outcomes = set()
        for _ in range(60):
            wire, rules, allowed = self.user()
            cases = [(["PUBLISH", name, "m"], name in allowed["&"]) for name in NAMES]
            cases += [(["GET", name], name in allowed["R"]) for name in NAMES]
            for form, needs in COMMANDS.items():
                keys = [self.random.choice([self.name(), *sorted(allowed["R"] | allowed["W"])[:2]])
                        for _ in needs.split()]
                expected = all(key in allowed[need] for key, need in zip(keys, needs.split()))
                cases.append(([keys.pop(0) if word == "$" else word for word in form.split()], expected))
            for (words, expected), reply in zip(cases, wire.pipeline(*(words for words, _ in cases))):
                self.assertEqual(granted(reply), expected, (words, rules))
                outcomes.add((words[0], expected))
        self.assertEqual(len(outcomes), 2 * len({command for command, _ in outcomes}))

    def test_acl_of_prefixes_and_patterns(self):
        """The server may refuse what it cannot prove, but grants nothing beyond the rules, and the rules as given."""
        for _ in range(60):
            wire, rules, allowed = self.user()
            cases = []  # command, access, names that it reaches, whether it must be granted
            for kind, glob in rules + [("", self.glob()) for _ in range(6)]:
                reads = kind in ("~", "%R~")
                cases += [(["KEYS", glob.text], "R", glob.matches, reads),
                          (["SCAN", 0, "MATCH", rules[0][1].text, "MATCH", glob.text], "R", glob.matches, reads),
                          (["PSUBSCRIBE", KEYSPACE + glob.text], "R", glob.matches, False),
                          (["PSUBSCRIBE", glob.text], "&", glob.matches, kind == "&" and glob.text[0] in "ab")]
            for prefix in NAMES[:21]:
                covered = any(kind in ("~", "%R~") and glob.text[-1] == "*" and prefix.startswith(glob.text[:-1])
                              for kind, glob in rules)
                cases += [(["RAFT.SCAN", 0, prefix], "R", {name for name in NAMES if name.startswith(prefix)}, covered),
                          (["SUBSCRIBE", KEYSPACE + prefix], "R", {prefix}, False)]
            cases.append((["SUBSCRIBE", "__keyevent@0__:set"], "R", set(NAMES), False))
            replies = wire.pipeline(*(line for case in cases for line in (case[0], "RESET", "AUTH u any")))
            for (words, need, names, must), reply in zip(cases, replies[::3]):
                self.assertTrue(names <= allowed[need] if granted(reply) else not must, (words, rules))
            prefix = self.name()
            self.assertEqual(granted(wire("RAFT.SCAN", 0, prefix)), granted(wire("RAFT.WATCH", prefix)))
            wire.close()

    def test_keys(self):
        self.admin.pipeline(*(["SET", name, 1] for name in NAMES))
        for _ in range(200):
            glob = self.glob()
            self.assertCountEqual(self.admin("KEYS", glob.text), glob.matches, glob.text)

    def test_watch(self):
        self.admin.pipeline(*(["SET", name, 1] for name in NAMES))
        wire = Wire(self, self.server)
        for _ in range(150):
            watched, changed = [self.name() for _ in range(3)], self.name()
            wire.pipeline(["WATCH", *watched[:2]], ["WATCH", watched[2]])
            self.admin.pipeline(*[["DEL", changed]] * self.random.randint(0, 1), ["SET", changed, 1])
            reply = wire.pipeline("MULTI", "INCR counter", "EXEC")[-1]
            self.assertEqual(reply is None, changed in watched, (watched, changed))

    def test_raft_watch(self):
        present = self.random.sample(NAMES, 50)
        self.admin.pipeline(*(["SET", name, "a"] for name in present))
        wires = {prefix: Wire(self, self.server) for prefix in NAMES[:21] + ["a*", "aab"]}
        for prefix, wire in wires.items():
            wire.send(["RAFT.WATCH", prefix])
            state = []
            while (push := wire.read())[:2] != ["raft.watch", "now"]:
                state += push[2::3] if push[1] == "state" else []
            self.assertCountEqual(state, [name for name in present if name.startswith(prefix)], prefix)
        writes = [self.random.sample(NAMES, 2) for _ in range(200)]
        self.admin.pipeline(*(["MSET", one, "a", two, "b"] for one, two in writes), "FLUSHALL")
        for prefix, wire in wires.items():
            seen = []
            while (changes := wire.read()[3]) != [["flushall"]]:
                seen += [change[1] for change in changes]
            self.assertEqual(seen, [name for pair in writes for name in pair if name.startswith(prefix)], prefix)

    def test_subscriptions(self):
        topics = [("P", self.glob()) for _ in range(12)] + [("", Glob(name, {name})) for name in NAMES[:12]]
        model = {Wire(self, self.server): {} for _ in range(3)}
        for _ in range(250):
            wire, (kind, glob) = self.random.choice(list(model)), self.random.choice(topics)
            verb = self.random.choice(("SUBSCRIBE", "UNSUBSCRIBE"))
            model[wire][kind, glob.text] = glob.matches
            if verb == "UNSUBSCRIBE":
                del model[wire][kind, glob.text]
            self.assertEqual(wire(kind + verb, glob.text), [(kind + verb).lower(), glob.text, len(model[wire])])
            channel = self.name()
            expected = {wire: [["pmessage", text, channel, "m"] if kind else ["message", channel, "m"]
                               for (kind, text), matches in own.items() if channel in matches]
                        for wire, own in model.items()}
            self.assertEqual(self.admin("PUBLISH", channel, "m"), sum(map(len, expected.values())), channel)
            for wire, messages in expected.items():
                self.assertCountEqual([wire.read() for _ in messages], messages)
