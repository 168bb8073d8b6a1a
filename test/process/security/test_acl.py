"""ACL rules for commands and categories, and users.acl: against redis-server, and through a cluster's life."""
import hashlib
import os
import random
import tempfile
from pathlib import Path
from types import SimpleNamespace

from beside_redis import BesideRedis
from cluster import CALM, RAFTCTL, Case, run, wait_until
from command_examples import example, table
from diverging import NO_TRAIL, compact_past
from wire import Wire

HASH = hashlib.sha256(b"pw").hexdigest()
CALL = "return redis.pcall(unpack(ARGV))"
CANNOT = "can't run this command or subcommand"


def denial(name):
    return f"-NOPERM this user has no permissions to run the '{name}' command"


def commands_of(wire, user):
    reply = wire("ACL", "GETUSER", user)
    return reply[reply.index("commands") + 1]


class AgainstRedis(BesideRedis):
    """Both servers have the same aclfile, which Redis writes."""

    def setUp(self):
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.file = Path(folder.name, "users.acl")
        self.file.touch()
        self.settings = f"aclfile {self.file}\n"
        self.redis_options = ("--aclfile", str(self.file))
        super().setUp()
        self.require_redis_7_0()
        self.redis = SimpleNamespace(port=self.redis_port)
        self.ours, self.theirs = Wire(self, self.one), Wire(self, self.redis)

    def same(self, commands, wires=None, note=""):
        ours, theirs = (wire.pipeline(*commands) for wire in wires or (self.ours, self.theirs))
        self.assertEqual([row for row in zip(commands, ours, theirs) if row[1] != row[2]], [], note)
        return ours

    def test_random_rules_and_the_file_that_redis_saves(self):
        ours, theirs = table(self.ours), table(self.theirs)
        calls = [example(theirs[name])[0] for name, entry in ours.items() if name in theirs and not entry[9]]
        calls += [["command"], ["select", "0"], ["select", "1"], ["echo", "Word"]]
        categories = ["@" + name for name in self.theirs("ACL CAT")] + ["@all"]
        containers = sorted(name for name, entry in theirs.items() if entry[9])
        generator = random.Random(45)

        def rule():
            names = generator.choice([categories, categories, sorted(theirs), containers, None])
            if names is None:
                return generator.choice(["+select|0", "+ECHO|word", "-select", "+@connection", "-@fast", "+@all"])
            return generator.choice("++-") + generator.choice(names)
        users = {f"u{number}": [rule() for _ in range(generator.randint(1, 12))] for number in range(40)}

        def compare():
            return {reply == "+OK" for user, rules in users.items()
                    for reply in self.same([["ACL", "DRYRUN", user, *call] for call in calls], note=rules)}
        self.assertEqual(set(self.same([["ACL", "SETUSER", user, "~*", "&*", *rules]
                                        for user, rules in users.items()])), {"+OK"})
        self.assertEqual(compare(), {True, False})
        for user in users:  # what GETUSER shows means the same to Redis
            self.assertEqual(self.theirs("ACL", "SETUSER", user, *commands_of(self.ours, user).split()), "+OK")
        compare()
        self.assertEqual(self.theirs.pipeline("ACL SAVE", "ACL LOAD")[0], "+OK")
        self.theirs = Wire(self, self.redis)
        self.assertEqual(self.ours.pipeline(["ACL", "DELUSER", *users], "ACL LOAD"), [len(users), "+OK"])
        compare()

    def test_replies_and_errors(self):
        rules = """+nosuch +@nosuch +client|nosuch +get| -get|x +client|id|x +nosuch|x + +@ - +| +client| -client|nosuch
                   +GET +@READ +eval|x -debug +function|load +debug|sleep"""
        self.same([["ACL", "SETUSER", "z", rule] for rule in rules.split()])
        self.same(["ACL SETUSER b %R~a &x* +@read +@write +@pubsub -flushall +client|id",
                   "ACL SETUSER plain on ~a &b +get", "ACL CAT", "ACL CAT nosuch", "ACL CAT all", "ACL CAT read x",
                   "ACL DRYRUN nobody get a", "ACL DRYRUN b"])
        self.assertEqual(*(commands_of(wire, "plain") for wire in (self.ours, self.theirs)))
        self.assertEqual(*([line for line in wire("ACL LIST") if line.split()[1] in ("plain", "default")]
                           for wire in (self.ours, self.theirs)))
        self.same(["ACL DRYRUN b " + call for call in """get a;get b;mget a c;set a 1;client kill x;client id;
            client id x;nosuch;get;client;client nosuch;ping;auth x;publish c m;publish x1 m;subscribe x y;
            flushall""".split(";")])
        shared = table(self.ours).keys() & table(self.theirs).keys()
        for category in self.theirs("ACL CAT"):
            self.assertEqual(*(set(wire("ACL", "CAT", category)) & shared for wire in (self.ours, self.theirs)))

    def test_patterns_of_sort_need_all_keys(self):
        self.same(["RPUSH l 2 1", "ACL SETUSER some on >pw ~l ~w* +@all", "ACL SETUSER all on >pw %R~* +@all"])
        calls = ["SORT l", "SORT l BY nosort", "SORT l BY w*", "SORT_RO l GET w*", "SORT l GET #", "SORT l STORE w",
                 "SORT l STORE other", "SORT l STORE w STORE other", "SORT l BY store STORE w"]
        for name in "some", "all":
            self.same(calls, [Wire(self, server, name, "pw") for server in (self.one, self.redis)])
        some = Wire(self, self.one, "some", "pw")
        self.assertIn("can't access", some("EVAL", CALL, 0, "sort", "l", "get", "*"))
        self.assertRegex(some("RAFT.DO 1 1 SORT l GET *"), "^-NOPERM")

    def test_connections_transactions_and_scripts(self):
        self.same(["ACL SETUSER n on >pw ~* &* +eval +multi +get +client|id +select|0 +@list -lpush +publish"])
        wires = [Wire(self, server, "n", "pw") for server in (self.one, self.redis)]
        self.same(["GET a", "SET a 1", "PING", "CLIENT KILL x", "ACL WHOAMI", "SELECT 0", "SELECT 1", "RPUSH l 1",
                   "LPUSH l 1", "MULTI", "RPUSH l 2", "EXEC", "LLEN l", "DISCARD", "AUTH n pw"], wires)
        self.same(["ACL SETUSER n +exec"])
        self.same(["MULTI", "RPUSH l 2", "LPUSH l 3", "EXEC", "MULTI", "RPUSH l 2", "EXEC"], wires)
        self.same([["EVAL", CALL, 0, *call.split()] for call in """get a;set a 1;ping;echo x;time;select 0;select 1;
                   rpush l 1;lpush l 1;publish c m;spublish c m;memory usage l""".split(";")], wires)
        self.same(["MULTI", "RPUSH l 2"], wires)
        self.same(["ACL SETUSER n -rpush"])
        self.assertRegex(wires[0]("EXEC"), "^-EXECABORT")
        self.same(["LRANGE l 0 -1"])


class OneServer(Case):
    def user(self, rules):
        if not hasattr(self, "root"):
            self.server = self.cluster(1).start()[1]
            self.root = Wire(self, self.server)
        self.assertEqual(self.root("ACL SETUSER u reset on >pw ~* &* " + rules), "+OK")
        return Wire(self, self.server, "u", "pw")

    def test_classic_categories_keep_their_meaning(self):
        calls = ["PING", ["EVAL", "return redis.call('ping')", 0], "PUBLISH c m", "MULTI", "DISCARD",
                 "CLIENT SETNAME a"]
        for rules in "+@read +@write", "+@read +@write -flushall", "-flushall +@read +@write -@dangerous":
            user = self.user(rules)
            self.assertEqual(user.pipeline(*calls), ["+PONG", "+PONG", 0, "+OK", "+OK", "+OK"])
            self.assertEqual(user("FLUSHALL"), denial("flushall") if "-" in rules else "+OK")
            self.assertEqual(user("CONFIG GET x"), denial("config|get"))
        self.assertIn("eval", self.root("ACL CAT write"))
        self.assertIn("would change the meaning", self.root("ACL SETUSER u redis-categories"))
        user = self.user("redis-categories +@read +@write")
        self.assertEqual(user.pipeline(*calls[:3], "SET a b"), [*map(denial, ("ping", "eval", "publish")), "+OK"])
        self.assertIn("redis-categories", self.root("ACL LIST")[1])

    def test_raft_commands_offer_no_way_around_a_rule(self):
        user = self.user("+@all -acl -config|set -publish -set -xreadgroup")
        session = user("RAFT.SESSION OPEN")
        for call, name in (("RAFT.USER SET u +@all", "raft.user"), ("RAFT.MAXMEMORY 1", "raft.maxmemory"),
                           ("RAFT.XREADY GROUP g c STREAMS s >", "raft.xready"),
                           ("RAFT.PUBLISH c m", "raft.publish"), (f"RAFT.DO {session} 1 SET a b", "set")):
            self.assertEqual(user(call), denial(name))
        self.assertIn(CANNOT, user("EVAL", CALL, 0, "raft.publish", "c", "m"))
        self.assertIn("belongs to another user", user("RAFT.SESSION", "CLOSE", self.root("RAFT.SESSION OPEN")))
        user = self.user("+@all -@dangerous")
        for call in "RAFT.SNAPSHOT", "RAFT.LOG 1 1", "RAFT.TRANSFER", "RAFT.MEMBER x", "RAFT.REPAIR", "RAFT.STATUS":
            self.assertEqual(user(call), denial(call.split()[0].lower()))
        self.assertRegex(user("PUBLISH +switch-master x"), "^-NOPERM")
        self.assertGreater(user("RAFT.CAS a 0 b"), 0)

    def test_a_waiting_command_needs_only_its_own_rule_and_loses_it(self):
        self.user("")
        self.assertEqual(self.root("XGROUP CREATE s g 0 MKSTREAM"), "+OK")
        for waiting, write in ("BLPOP l 0", "RPUSH l x"), ("XREADGROUP GROUP g c BLOCK 0 STREAMS s >", "XADD s * f v"):
            name = waiting.split()[0].lower()
            user = self.user("redis-categories +" + name)
            for rule in "+", "-":
                user.send(waiting)
                wait_until("the client waits", lambda: "blocked_clients:1" in self.root("INFO clients"))
                self.assertEqual(self.root.pipeline(f"ACL SETUSER u {rule}{name}", write)[0], "+OK")
                reply = user.read()
                self.assertTrue(isinstance(reply, list) if rule == "+" else reply == denial(name), reply)
        self.assertEqual([self.root("LLEN l"), self.root("XPENDING s g")[0]], [1, 1])

    def test_backups_and_the_log_need_all_keys_or_an_administrator(self):
        for rules, is_denied in (("resetkeys ~app:* +@all -acl", True), ("resetkeys %W~* +@all -acl", True),
                                 ("resetkeys %R~* +@all -acl", False), ("resetkeys +@admin", False)):
            for reply in self.user(rules).pipeline("RAFT.LOG 1 1000", "RAFT.BACKUP 1 1 1 1 0 1"):
                self.assertEqual(str(reply).startswith("-NOPERM"), is_denied, (rules, reply))

    def test_broadcast_tracking_needs_get(self):
        for rules, reply in (("+@read", "+OK"), ("+@write", "-NOPERM"), ("+@all -get", "-NOPERM"),
                             ("redis-categories +client +get", "+OK"), ("redis-categories +client +set", "-NOPERM")):
            self.assertEqual(self.user(rules)("CLIENT TRACKING ON BCAST").split()[0], reply, rules)
        user = self.user("redis-categories +hello +client +get")
        self.assertEqual(user("CLIENT TRACKING ON BCAST"), "+OK")
        self.assertEqual(self.root("ACL SETUSER u -get"), "+OK")
        self.assertEqual(user.read(), "")

    def test_reads_between_pipelined_writes_are_checked(self):
        user = self.user("redis-categories +incr +get")
        self.assertEqual(user.pipeline("INCR a", "GET a", "INCR a", "STRLEN a", "GET a"),
                         [1, "1", 2, denial("strlen"), "2"])

    def test_rules_change_above_the_quota(self):
        user = self.user("+@all")
        self.assertEqual(user.pipeline("SET a " + "x" * 100000, "CONFIG SET maxmemory 1"), ["+OK", "+OK"])
        self.assertRegex(user("SET b 1"), "^-OOM")
        self.assertEqual(self.root("ACL SETUSER u -del"), "+OK")
        self.assertEqual(user("DEL a"), denial("del"))

    def test_rules_that_cannot_be_enforced_are_refused(self):
        self.user("+get")
        many = [f"+select|{number}" for number in range(400)]
        for words, why in ((["ACL", "SETUSER", "u", "+set", "(~a +get)"], "selectors are not supported"),
                           ("ACL SETUSER u +set -flushal", "'-flushal': Unknown command"),
                           ("RAFT.USER SET u +set -flushal", "argument 4: Unknown command"),
                           ("ACL SETUSER u -raft.publish", "internal command"),
                           (["ACL", "SETUSER", "u", *many], "at most 4096 bytes"),
                           ("ACL LOAD", "set aclfile"), ("ACL SAVE", "not supported")):
            self.assertIn(why, self.root(words))
        self.assertEqual(commands_of(self.root, "u"), "-@all +get")

    def test_hashes_in_user_lines_are_no_comments(self):
        cluster = self.cluster(1, f"user default on #{HASH} ~* &* +@all # comment\nuser batch off #{HASH} ~* +get\n")
        cluster.password = "pw"
        self.assertEqual(Wire(self, cluster.start()[1], "pw")("ACL LIST"),
                         ["user batch off #hidden ~* resetchannels -@all +get", "user default on #hidden ~* &* +@all"])


class File(Case):
    LINES = (f"user default on #{HASH} ~* &* +@all\n"
             f"user app on #{HASH} ~app:* resetchannels -@all +@read +@write +eval -del -sort_ro\n"
             f"user batch off #{HASH} ~* resetchannels -@all +get\n")

    def start(self, count, settings=""):
        self.file = Path(self.directory, "users.acl")
        self.file.write_text(self.LINES)
        cluster = self.cluster(count, f"{settings}aclfile {self.file}\n")
        cluster.password = "pw"
        return cluster.start()

    def check(self, server, denied, allowed):
        """Each is a write that takes only a key."""
        Wire(self, server, "pw")("RAFT.BARRIER")
        app = Wire(self, server, "app", "pw")
        self.assertEqual(app.pipeline("PING", denied + " app:n"), [denial("ping"), denial(denied)])
        self.assertIn(CANNOT, app("EVAL", CALL, 0, denied, "app:n"))
        self.assertIsInstance(app("EVAL", CALL, 0, allowed, "app:n"), int)

    def test_rules_survive_a_snapshot_install_failover_restart_and_restore(self):
        cluster = self.start(3, CALM + NO_TRAIL)
        for server in cluster.servers:
            self.check(server, "del", "incr")
        leader = cluster.wait_for_leader()
        away, other = cluster.others(leader)
        away.kill()
        self.file.write_text(self.LINES.replace("-del", "-incr"))
        self.assertEqual(Wire(self, other, "pw")("ACL LOAD"), "+OK")
        compact_past(leader, leader.info()["raft_last_index"])
        self.file.write_text(self.LINES)  # a start does not apply the file
        away.start()
        cluster.wait_until_equal()
        self.assertGreater(away.info()["raft_snapshots_installed"], 0)
        leader.kill()
        cluster.wait_for_leader()
        self.check(away, "incr", "del")
        backup = os.path.join(self.directory, "backup")
        code, text = run(RAFTCTL, "backup", "-s", f"127.0.0.1:{away.port}", backup,
                         env={**os.environ, "REDISCLI_AUTH": "pw"})
        self.assertEqual(code, 0, text)
        for server in cluster.running():
            server.kill()
        for server in cluster.servers:
            server.start()
        cluster.wait_until_equal()
        self.check(leader, "incr", "del")
        restored = self.cluster(1, CALM, name="restored")
        code, text = run(*restored[1].words("--restore", backup))
        self.assertEqual(code, 0, text)
        restored.password = "pw"
        restored[1].start()
        restored.wait_for_leader()
        self.check(restored[1], "incr", "del")

    def test_load_replaces_all_users_or_none(self):
        server = self.start(1)[1]
        root, app = Wire(self, server, "pw"), Wire(self, server, "app", "pw")
        before = root("ACL LIST")
        self.assertIn("user batch off #hidden ~* resetchannels -@all +get", before)
        for line, why in (("user x on -flushal", "users.acl:4: word 4, -flushal: Unknown command"),
                          ("user x on (~a +get)", "users.acl:4: word 4: selectors are not supported"),
                          ("user x on #" + HASH[1:], "64 lowercase"), ("user app on", "duplicate user"),
                          ("requirepass x", "expected: user NAME")):
            self.file.write_text(self.LINES.replace("-del", "") + line)
            self.assertIn(why, root("ACL LOAD"))
            self.assertEqual(root("ACL LIST"), before)
        code, text = run(*server.words("--bootstrap", "--data", os.path.join(self.directory, "new")))
        self.assertEqual(code, 78, text)
        self.assertIn("users.acl:4: expected: user NAME", text)
        self.file.write_bytes(b'\xef\xbb\xbf# comment\r\n\r\nuser app\ton >pw ~a"b +get\r\nuser user on nopass +@all')
        self.assertEqual(root.pipeline("ACL LOAD", "ACL USERS"), ["+OK", ["app", "default", "user"]])
        self.assertEqual(app.pipeline('GET a"b', "DEL x"), [None, denial("del")])
        session = Wire(self, server, "user", "x")("RAFT.SESSION OPEN")
        self.assertIsInstance(session, int)
        self.file.write_text("user other\n")
        self.assertEqual(root.pipeline("ACL LOAD", "RAFT.SESSION LIST"), ["+OK", []])
        self.assertEqual(app.read(), "")
        wait_until("the loads are logged", lambda: server.log().count("ACL LOAD submitted") == 2)
        self.assertNotIn(HASH, server.log())
