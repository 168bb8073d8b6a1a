"""Lua scripts: the same replies as Redis, and what only a cluster can show."""
import random
import resource
import shlex
import shutil

import redis

from beside_redis import BesideRedis, pack, talk
from cluster import CALM, Case, limited, run, wait_until

SCRIPTS = r"""
return {1, 2.9, -2.9, 'a', true, false, {KEYS[1], ARGV[1]}, 1e30, nil, 5}
return {{ok='a\nb'}, {err='X y'}, {double=1.5}, {big_number='12'}, {map={a=1}}, {set={b=1}}}
return {verbatim_string={format='txt', string='hi'}}
redis.setresp(3) return {true, false, redis.call('get', 'none') == nil}
redis.setresp(4)
return {redis.error_reply('one'), redis.error_reply('-MY error'), redis.status_reply('fine'), redis.error_reply(1)}
return {redis.sha1hex(''), redis.sha1hex(ARGV[1]), redis.replicate_commands(), #redis.call('time')}
redis.log(redis.LOG_DEBUG, 'a', 1) redis.log(9, 'a')
redis.call('set', 'a', 'x') redis.call('incr', 'a')
redis.call('set', 'a', 0.1) return {redis.pcall('incr', 'a'), redis.call('get', 'a'), pcall(redis.call, 'incr', 'a')}
return {redis.pcall(), redis.pcall({}), redis.pcall('frob'), redis.pcall('get'), redis.pcall('multi')}
return {redis.call('ping'), redis.call('echo', 1), redis.call('select', 3), redis.call('set', 'a', 1)}
return redis.call('eval', 'return 1', 0)
error('plain')
error({err='MY table'})
error()
return 1 +
return missing
x = 1
redis.call = nil
rawset(_G, 'x', 1)
setmetatable(_G, nil)
local t return t.x
return {('ab'):rep(3), ('a'):rep(-1), ('%5.2f %s %q'):format(1, 2, 'a'), ('Ab'):upper(), unpack({1, 2, 3}, 2)}
local t = {'b', 'a', 'c'} table.sort(t) return {table.concat(t, ',', 2), pcall(table.concat, {{}})}
return {('a b'):gsub('%w', {a=1}), ('a b'):gsub('%w', string.upper, 1), ('a.b'):find('.', 1, true)}
return {cjson.encode({1, 'a/', {b=cjson.null}}), cjson.decode('{"a":[1,"\\u00e9"]}').a, pcall(cjson.decode, '{')}
return cmsgpack.pack(1, -1, -33, 200, 7e4, -7e4, 2^40, 1.5, 0.1, 1/0, ('a'):rep(40), true, {1, {a=2}}, {}, {[2]=1})
return cjson.encode{cmsgpack.unpack(cmsgpack.pack(-1, -33, -7e4, 2^40, 1.5, 0.1, ('a'):rep(300), {1, {a=false}}))}
return {{cmsgpack.unpack_one('\1\2')}, {cmsgpack.unpack_limit('\1\2\3', 2, 1)}, pcall(cmsgpack.unpack, '\146\1')}
return {bit.band(12, 10), bit.lshift(1, 31), bit.tohex(255, -4), 7 % -3, 2^53, 10^15, math.floor(-0.5), math.max(1, 3)}
return {struct.unpack('Bc0I', struct.pack('Bc0I', 3, 'abc', 7))}
return {pcall(struct.unpack, 'c0', 'a')}
return struct.pack('c3', 'a')
return struct.pack('i')
return {struct.size('c2147483647c9'), select(2, pcall(struct.size, 'c2147483648'))}
return {struct.unpack('', '', 9), struct.unpack('sc0', '2\0abc')}
return #{struct.unpack(('b'):rep(9000), ('a'):rep(9000))}
return {('aab'):find('ab', 1, true), ('a\0b'):find('\0b', 1, true), ('ab'):find('', 3, true), ('a'):find('ab', 1, true)}
return {xpcall(error, error)}
local n = 0 return {xpcall(cjson.decode, function(e) n = n + 1 assert(n > 3) return n .. e end)}
redis.call('set', 1, 1) return {redis.call('memory', 'usage', 1, 'samples', 0) > 0, redis.call('MEMORY', 'USAGE', 2)}
redis.call('set', 'a', 1) return {redis.pcall('memory', 'usage'), redis.pcall('memory', 'usage', 'a', 'samples')}
return {redis.pcall('memory', 'usage', 'a', 'samples', 'x'), redis.pcall('memory', 'usage', 'a', 'samples', -1)}
math.randomseed(7) return {math.random(100), math.random(5, 9), tostring(math.random())}
""".strip().split("\n") + [
    "#!lua flags=no-writes\nreturn redis.call('set', 'a', 1)", "#!lua\nerror('x')", "#!js\n", "#!lua flags=x\n", ""]

PATTERNS = """
local function all(s, p)
    local found = {}
    for a, b in s:gmatch(p) do found[#found + 1] = {a, b} end
    return found
end
local s, p = ARGV[1], ARGV[2]
return {{pcall(string.find, s, p, ARGV[3])}, {pcall(string.match, s, p)}, {pcall(string.gsub, s, p, '<%1%0%%>')},
        {pcall(all, s, p)}}"""
STRUCT = """
local function show(...)
    local values = {...}
    for i, v in ipairs(values) do values[i] = v ~= v and 'nan' or type(v) == 'number' and ('%.17g'):format(v) or v end
    return values
end
local format, position = ARGV[1], ARGV[2]
local ok, packed = pcall(struct.pack, format, unpack(ARGV, 3))
return {packed, show(pcall(struct.size, format)), show(pcall(struct.unpack, format, packed)),
        show(pcall(struct.unpack, format, packed .. '\\200\\1\\0\\255', position))}"""
SPIN = "redis.call('del', 'a') redis.call('publish', 'news', 'undone') while true do end"


class Differential(BesideRedis):
    def compare(self, commands, protocol=2):
        data = pack("HELLO %d" % protocol) + b"".join(pack(shlex.join(map(str, words))) for words in commands)
        ours, theirs = talk(self.one.port, data)[1:], talk(self.redis_port, data)[1:]
        self.assertEqual(len(ours), len(commands))
        differences = [repr(row) for row in zip(commands, ours, theirs) if row[1] != row[2]]
        self.assertFalse(differences, "\n".join(differences[:12]))

    def test_api(self):
        for protocol in (2, 3):
            self.compare([words for script in SCRIPTS for command in ("EVAL", "EVAL_RO")
                          for words in (["FLUSHALL"], [command, script, 1, "k", "v"], ["GET", "a"])], protocol)

    def test_random_patterns(self):
        dice = random.Random(1)
        items = "a b . %a %D %s [ab] [^a] []] [a-c%d] * + - ? ( ) () (.) (a*) %1 %b() %f[a] ^ $ % [".split()
        self.compare([["EVAL_RO", PATTERNS, 0, "".join(dice.choices("aab1 ()]", k=dice.randrange(9))),
                       "".join(dice.choices(items, k=dice.randrange(6))), dice.randint(-4, 9)] for _ in range(1000)])

    def test_random_structs(self):
        dice = random.Random(1)
        options = [*"bBhHlLTiIfdxcs<>! ", "i3", "I7", "I12", "i0", "c2", "Bc0", "c0", "!2", "!4", "!16"] * 6 + [
            "i33", "!3", "!0", "z", "=", "7"]
        values = [0, 1, 2, -1, -2.5, 200, -7e4, 2 ** 31, 2 ** 53, -2 ** 63, 1e19, 1e30, -1e30, 1e-40, "inf", "ab"]
        self.compare([["EVAL_RO", STRUCT, 0, "".join(dice.choices(options, k=dice.randrange(6))), dice.randint(-1, 5),
                       *dice.choices(values, k=5)] for _ in range(1000)])

    def test_mathematics(self):
        script = "local r = math[ARGV[1]](ARGV[2], ARGV[3]) return r ~= r and 'nan' or ('%.13g'):format(r)"
        self.compare([["EVAL_RO", script, 0, name, x, y] for name in (
            "abs acos asin atan atan2 ceil cos cosh deg exp floor fmod log log10 pow rad sin sinh "
            "sqrt tan tanh").split()
            for x in (0, 1, -1, 0.3, -2.5, 1000, 1e-12, 1e12, "inf") for y in (3, -0.7)])


class Replicated(Case):
    def test_scripts_survive_snapshot_restart_and_failover(self):
        cluster = self.cluster().start()
        sha = cluster[2].client().script_load("redis.call('set', 'r', math.random()) return redis.call('incr', 'a')")
        for count, server in enumerate(cluster.servers, 1):
            self.assertEqual(server.client(db=5).evalsha(sha, 0), count)
            with self.assertRaisesRegex(redis.ResponseError, "script-max-steps"):
                server.client(db=5).eval(SPIN, 0)
        cluster[1].client().execute_command("RAFT.SNAPSHOT")
        for server in cluster.servers:
            server.kill()
            server.start()
        cluster.wait_until_equal()
        self.assertEqual(cluster.wait_for_leader().client(db=5).evalsha(sha, 0), 4)
        self.assertEqual(len(set(cluster.wait_until_equal())), 1)

    def test_scripts_do_not_depend_on_the_stack_limit(self):
        small_stack = limited({resource.RLIMIT_STACK: 192 * 1024})
        cluster = self.cluster(1)
        cluster.init()
        server = cluster[1]
        server.start(prepare=small_stack)
        self.assertEqual(cluster.wait_for_leader().client().eval("""
            local t = {} t[1] = t
            local function encode() return cjson.encode(t) end
            local function replace() return ('a'):gsub('a', replace) end
            xpcall(encode, encode) xpcall(replace, encode)
            return redis.call('incr', 'runs')""", 0), 1)
        server.kill()
        old = shutil.move(server.data, server.data + ".old")
        code, text = run(*server.words("--force-new-cluster", old, "--yes"), prepare=small_stack)
        self.assertEqual(code, 0, text)
        server.start(prepare=small_stack)
        self.assertEqual(cluster.wait_for_leader().client().get("runs"), "1")

    def test_messages_reach_every_server_unless_undone(self):
        cluster = self.cluster(settings=CALM + "script-max-steps 50000\n").start()
        listeners = [server.client().pubsub() for server in cluster.servers]
        for listener in listeners:
            listener.subscribe("news")
            next(listener.listen())
        client = cluster[1].client()
        with self.assertRaisesRegex(redis.ResponseError, "script-max-steps"):
            client.pipeline().set("b", 1).publish("news", "undone").eval(SPIN, 0).set("c", 1).execute()
        wait_until("all are counted", lambda: client.pubsub_numsub("news")[0][1] == 3)
        self.assertEqual(client.pipeline().dbsize().publish("news", "first").execute(), [0, 3])
        client.eval("redis.call('publish', 'news', 'second') redis.log(redis.LOG_WARNING, 'sent', 2)", 0)
        for listener in listeners:
            self.assertEqual([next(listener.listen())["data"] for _ in range(2)], ["first", "second"])
        wait_until("the script's line is logged", lambda: "sent 2" in cluster[2].log())

    def test_sessions_quota_and_acl(self):
        server = self.cluster(1).start()[1]
        client = server.client()
        once = ("RAFT.DO", client.execute_command("RAFT.SESSION", "OPEN"), 1, "EVAL", "return redis.call('incr', 1)", 0)
        client.set("a", 1)
        client.config_set("maxmemory", 1)
        with self.assertRaisesRegex(redis.ResponseError, "^OOM"):
            client.execute_command(*once)
        self.assertEqual(client.eval("redis.call('del', 'a') return redis.call('incr', 'b')", 0), 1)
        client.config_set("maxmemory", 0)
        self.assertEqual([client.execute_command(*once) for _ in range(2)], [1, 1])

        client.execute_command("ACL", "SETUSER", "app", "on", ">secret", "~app:*", "+@all")
        app = server.client(username="app", password="secret")
        call = "return redis.call(unpack(ARGV))"
        self.assertEqual(app.eval(call, 0, "incr", "app:1"), 1)
        self.assertEqual(app.eval(call, 0, "memory", "usage", "app:1"), app.memory_usage("app:1"))
        for words in ("get b", "memory usage b", "keys *", "flushdb", "publish b 1", "copy b app:2",
                      "raft.user delete app"):
            with self.assertRaisesRegex(redis.ResponseError, "can't|not allowed"):
                app.eval(call, 0, *words.split())

    def test_only_administrators_publish_to_sentinel_channels(self):
        server = self.cluster(1).start()[1]
        client = server.client()
        client.execute_command("ACL", "SETUSER", "app", "on", ">secret", "~*", "&*", "+@read", "+@write")
        app = server.client(username="app", password="secret")
        for words in (["PUBLISH"], ["RAFT.PUBLISH"], ["EVAL", "return redis.call('publish', unpack(ARGV))", 0]):
            self.assertEqual(app.execute_command(*words, "news", "x"), 0)
            self.assertEqual(client.execute_command(*words, "+switch-master", "x"), 0)
            with self.assertRaisesRegex(redis.ResponseError, "no permissions|can't publish"):
                app.execute_command(*words, "+switch-master", "x")

    def test_deleting_first_does_not_lift_the_quota(self):
        client = self.cluster(1).start()[1].client()
        client.mset({"job": 1, "ballast": "x" * 100000})
        client.config_set("maxmemory", 100000)
        grow = ("EVAL", "redis.call('del', KEYS[1]) return redis.call('append', 'log', ('x'):rep(7000))", 1)
        self.assertEqual([client.execute_command(*grow, "none") for _ in range(2)], [7000, 14000])
        once = ("RAFT.DO", client.execute_command("RAFT.SESSION", "OPEN"), 1, *grow, "job")
        for refused in (lambda: client.execute_command(*once),
                        lambda: client.pipeline().execute_command(*grow, "job").execute()):
            with self.assertRaisesRegex(redis.ResponseError, "^OOM"):
                refused()
            self.assertEqual((client.get("job"), client.strlen("log")), ("1", 14000))
        self.assertEqual(client.execute_command(*grow, "ballast"), 21000)
        self.assertEqual([client.execute_command(*once) for _ in range(2)], [28000, 28000])
