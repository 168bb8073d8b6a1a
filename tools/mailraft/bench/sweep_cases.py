"""What the sweep runs for each command of the server's table, in the notation of sweep_lines.py.

A command without arguments, and a read whose only argument is a key, get a generated case. Any other command must occur
in CASES or UNTIMED. A case leaves its data at about the same size, so that it can be repeated."""
import hashlib
import re
from typing import NamedTuple

from mailraft.bench.sweep_lines import split_commands, words_of

CPU_RATIO_MAX = 3.0
Table = dict[str, "Row"]


class Row(NamedTuple):
    """Of the reply to COMMAND. A subcommand is named like "client|id"."""
    arity: int
    flags: frozenset[str]
    first_key: int
    categories: frozenset[str]


class Case(NamedTuple):
    line: str
    redis: str = ""  # the counterpart, if Redis lacks the command
    needs: str = ""  # names of DATA that the line does not have
    limit: float = CPU_RATIO_MAX
    title: str = ""

    @property
    def name(self) -> str:
        return self.title or self.line

    def data(self) -> list[str]:
        return [name for name in DATA if name in words_of(self.line) or name in self.needs.split()]

    def has_size(self) -> bool:
        return bool(set(self.data()) - {"short", "script"} or re.search(r"\$(n|value)\b|ALL\[", self.line))

    def commands(self, table: Table) -> list[str]:
        plain = [word.lower() for word in words_of(self.line) if word not in ("ALL[", "SOME[", "]")]
        return ["|".join(words[:2]) if "|".join(words[:2]) in table else words[0] for words in split_commands(plain)]


SCRIPT = "return 1"
SHA = hashlib.sha1(SCRIPT.encode()).hexdigest()
DATE = 4000000000  # in 2096
ENTRIES = "ALL[ XADD {} $i-1 user $i action login; ]"

# The line that creates each key.
DATA = {
    "short": "SET short abc", "script": f"SCRIPT LOAD '{SCRIPT}'", "keys": "MSET ALL[ $m $m ]",
    "string": "SET string $value", "string2": "SET string2 x$value", "ones": "SET ones $ones; APPEND ones x",
    "bitmap": "SET bitmap $value; SETBIT bitmap 0 1", "bitmap2": "SET bitmap2 x$value; SETBIT bitmap2 0 1",
    "zeros": "SETBIT zeros $bits 1",
    "hll": "PFADD hll ALL[ $m ]", "hll2": "PFADD hll2 ALL[ $other ]",
    "list": "RPUSH list ALL[ $m ]", "numbers": "RPUSH numbers ALL[ $mixed ]", "hash": "HSET hash ALL[ $m $m ]",
    "expiring": "HSETEX expiring EX 9999 FIELDS $n ALL[ $m $m ]",
    "set": "SADD set ALL[ $m ]", "set2": "SADD set2 ALL[ $other ]",
    "integers": "SADD integers ALL[ $i ]", "integers2": "SADD integers2 ALL[ ${i}0 ]",
    "zset": "ZADD zset ALL[ $i $m ]", "zset2": "ZADD zset2 ALL[ $mixed.37 $other ]", "lex": "ZADD lex ALL[ 0 $m ]",
    "stream": ENTRIES.format("stream"),
    "pending": ENTRIES.format("pending") + "; XGROUP CREATE pending g 0; XREADGROUP GROUP g a STREAMS pending >"}

# The keys that a generated case reads, by the command's ACL category.
KEYS_OF = {"@string": "string", "@bitmap": "bitmap", "@hyperloglog": "hll", "@list": "list", "@hash": "hash",
           "@set": "set", "@sortedset": "zset", "@stream": "stream", "@keyspace": "string"}


def lines(*texts: str, needs: str = "", limit: float = CPU_RATIO_MAX) -> list[Case]:
    return [Case(line, needs=needs, limit=limit) for line in texts]


def loop(title: str, body: str, limit: float = CPU_RATIO_MAX) -> Case:
    return Case(f'EVAL "local s, t = 0, {{}} for i = 1, ARGV[1] + 0 do {body} end return 1" 0 $n', limit=limit,
                title=f"EVAL: n times {title}")


def long_script(functions: int, result: int) -> str:
    return " ".join(f"t[{i}] = function(a, b) if a then return redis.call('get', a .. b) end return {{a, b, {i}}} end"
                    for i in range(functions)).join(('"local t = {} ', f' return {result}"'))


KEYS = [
    *lines("SET $m x; DEL $m", "SET $m x; UNLINK $m", "EXISTS SOME[ $m ]", "TOUCH SOME[ $m ]", "RANDOMKEY", "DBSIZE",
           "KEYS *", "KEYS absent*", "KEYS *:0000001*", "SCAN 0", "SCAN 0 COUNT 1000",
           "SCAN 0 COUNT 100 MATCH member* TYPE string", "SCAN 0 COUNT 1000 MATCH absent*", "EXPIRE $m 9$i; PERSIST $m",
           "PEXPIRE $m 99999$i", f"EXPIREAT $m {DATE}", f"PEXPIREAT $m {DATE}000", needs="keys"),
    *lines("RENAME string new; RENAME new string", limit=2),
    *lines("RENAMENX zset new; RENAMENX new zset", "COPY string new REPLACE", "COPY hash new REPLACE",
           "MOVE string 1; SELECT 1; MOVE string 0; SELECT 0", "EXPIRE string 9999; PERSIST string",
           "OBJECT ENCODING hash", "MEMORY USAGE zset", "SORT numbers", "SORT list ALPHA LIMIT 0 10",
           "SORT numbers DESC STORE new", "SORT_RO set ALPHA", "SET new x; FLUSHDB", "SET new x; FLUSHALL"),
    Case("SORT_RO list BY nosort GET *", needs="keys"),
    Case("RAFT.SCAN 0 member", "KEYS member*; MGET ALL[ $m ]", "keys")]

STRINGS = [
    *lines("SET new $value", "SET $m x", "SET $m x EX 9999", f"SET $m x EXAT {DATE}", "SET string $value GET",
           "SETEX new 9999 $value", "PSETEX $m 9999999 x", "SETNX string $value", "GETSET string $value",
           "GET bitmap", "GETEX string PERSIST", "SET new $value; GETDEL new", "GETRANGE string $i $i",
           "GETRANGE bitmap 0 -1", "SUBSTR string 0 -1", "SETRANGE string $i abcdefgh", "APPEND string abcdefgh",
           "INCR $m", "DECR $m", "INCRBY $m 7", "DECRBY $m 7", "INCRBYFLOAT $m 0.1",
           "SET new $value; DELEX new IFEQ $value", "DIGEST bitmap",
           "MSET a $m$m$m$m b $other$other$other; LCS a b", "MSET a $m$m$m$m b $other$other$other; LCS a b IDX"),
    *lines("MGET SOME[ $m ]", "MSET SOME[ $m $m ]", "MSETNX SOME[ new$i x ]; DEL SOME[ new$i ]", needs="keys"),
    Case("CAS string $value $value", "SET string $value IFEQ $value"), Case("RAFT.GET string", "GET string"),
    Case("RAFT.CAS new 0 $value; DEL new", "SETNX new $value; DEL new"),
    Case("SET new $value; DELIFEQ new $value", "SET new $value; DELEX new IFEQ $value"),
    *lines("SETBIT bitmap $bit 1; SETBIT bitmap $bit 0", "GETBIT bitmap $bit", "BITPOS zeros 1", "BITPOS ones 0",
           "BITFIELD bitmap INCRBY u8 $bit 1 GET u4 0", "BITFIELD_RO bitmap GET u8 $bit"),
    *lines("BITCOUNT string", "BITCOUNT bitmap", "BITCOUNT zeros", "BITOP AND new string string2",
           "BITOP OR new bitmap bitmap2", "BITOP NOT new bitmap", limit=2),
    *lines("PFADD hll $m", "PFADD hll new$serial; PFCOUNT hll", "PFCOUNT hll hll2", "PFMERGE new hll hll2")]

LISTS = lines(
    "RPUSH new ALL[ $m ]; DEL new", "LPUSH list x; RPOP list; RPUSH list $m; LPOP list", "LPUSHX list x; BLPOP list 0",
    "RPUSHX list x; BRPOP list 0", "RPUSH list $m; LMPOP 1 list LEFT", "RPUSH list $m; BLMPOP 0 1 list LEFT",
    "LINDEX list $mixed", "LSET list $mixed $m", "LRANGE list 0 -1", "LRANGE list 0 9", "LPOS list absent",
    "LPOS list absent RANK -1", "LREM list 0 absent", "LINSERT list BEFORE $m x; LREM list 1 x",
    "LPUSH list $m; LTRIM list 0 $n", "LMOVE list list LEFT RIGHT", "BLMOVE list list LEFT RIGHT 0",
    "RPOPLPUSH list list", "BRPOPLPUSH list list 0")

HASHES = lines(
    "HSET new ALL[ $m $m ]; DEL new", "HSET hash $m value$i", "HMSET hash SOME[ $m $i ]", "HSETNX hash $m x",
    "HGET hash $m", "HGET hash absent$i", "HMGET hash SOME[ $m ]", "HDEL hash $m; HSET hash $m $m", "HSTRLEN hash $m",
    "HEXISTS hash $m", "HINCRBY hash a 1", "HINCRBYFLOAT hash a 0.1", "HRANDFIELD hash 10 WITHVALUES",
    "HSCAN hash 0 COUNT 100", "HEXPIRE hash 9999 FIELDS 1 $m; HPERSIST hash FIELDS 1 $m",
    "HPEXPIRE expiring 99999$i FIELDS 1 $m", f"HEXPIREAT expiring {DATE} FIELDS 1 $m",
    f"HPEXPIREAT expiring {DATE}000 FIELDS 1 $m", "HTTL expiring FIELDS 1 $m", "HPTTL expiring FIELDS 1 $m",
    "HEXPIRETIME expiring FIELDS 1 $m", "HPEXPIRETIME expiring FIELDS 1 $m", "HGETEX expiring EX 9999 FIELDS 1 $m",
    "HGETDEL expiring FIELDS 1 $m; HSETEX expiring EX 9999 FIELDS 1 $m $m", "HGETALL expiring")

SETS = [
    *lines("SADD new ALL[ $m ]; DEL new", "SADD new ALL[ $i ]; DEL new", "SREM set $m; SADD set $m", "SISMEMBER set $m",
           "SISMEMBER integers $i", "SMISMEMBER set SOME[ $m ]", "SMEMBERS integers", "SADD set new$serial; SPOP set",
           "SMOVE set set2 $m; SMOVE set2 set $m", "SRANDMEMBER set 10", "SRANDMEMBER set -100",
           "SRANDMEMBER set $half", "SSCAN set 0 COUNT 100", "SINTERCARD 2 set set2", "SINTERSTORE new set set2",
           "SUNION set set2", "SUNIONSTORE new set set2", "SUNIONSTORE new integers integers2", "SDIFF set set2",
           "SDIFFSTORE new set set2"),
    *lines("SINTER set set2", "SINTER integers integers2", limit=2)]

SORTED_SETS = [
    *lines("ZADD new ALL[ $mixed $m ]; DEL new", "ZADD zset $serial $m", "ZINCRBY zset 1.5 $m", "ZSCORE zset $m",
           "ZMSCORE zset SOME[ $m ]", "ZRANK zset $m", "ZRANK lex $m", "ZREVRANK zset $m", "ZCOUNT zset $i +inf",
           "ZLEXCOUNT lex [$m +", "ZRANGE zset 0 -1", "ZRANGE zset2 0 -1 WITHSCORES", "ZREVRANGE zset2 0 9 WITHSCORES",
           "ZRANGEBYSCORE zset $i +inf LIMIT 0 10", "ZREVRANGEBYSCORE zset $i -inf LIMIT 0 10",
           "ZRANGEBYLEX lex [$m + LIMIT 0 10", "ZREVRANGEBYLEX lex [$m - LIMIT 0 10", "ZRANGESTORE new zset 0 -1",
           "ZRANDMEMBER zset 10", "ZSCAN zset2 0 COUNT 100", "ZREM zset $m; ZADD zset $i $m",
           "ZADD zset 0 x; ZPOPMIN zset", "ZADD zset inf x; ZPOPMAX zset", "ZADD zset 0 x; ZMPOP 1 zset MIN",
           "ZADD zset 0 x; BZPOPMIN zset 0", "ZADD zset inf x; BZPOPMAX zset 0", "ZADD zset 0 x; BZMPOP 0 1 zset MIN",
           "ZADD zset SOME[ -$i old$i ]; ZREMRANGEBYSCORE zset -inf 0", "ZADD zset 0 x; ZREMRANGEBYRANK zset 0 0",
           "ZADD lex SOME[ 0 a$i ]; ZREMRANGEBYLEX lex - [b", "ZUNION 2 zset zset2", "ZINTER 2 zset zset2",
           "ZINTERCARD 2 zset zset2", "ZINTERSTORE new 2 zset zset2", "ZINTERSTORE new 2 zset set",
           "ZDIFF 2 zset zset2", "ZDIFFSTORE new 2 zset zset2"),
    Case("ZUNIONSTORE new 2 zset zset2", limit=2)]

STREAMS = lines(
    "XADD stream MAXLEN $n * user $i action login", "XADD stream MAXLEN ~ $n * user $i action login",
    "XADD stream * a b; XTRIM stream MAXLEN $n", "XADD stream 99999-$serial a b; XDEL stream 99999-$serial",
    "XSETID stream 99999-1", "XRANGE stream - +", "XRANGE stream $i + COUNT 10", "XREVRANGE stream + - COUNT 10",
    "XREAD COUNT 100 STREAMS stream 0", "XINFO STREAM pending", "XINFO GROUPS pending", "XINFO CONSUMERS pending g",
    "XGROUP CREATE stream new 0; XGROUP DESTROY stream new", "XGROUP SETID pending g $i",
    "XGROUP CREATECONSUMER pending g b; XGROUP DELCONSUMER pending g b", "XPENDING pending g",
    "XPENDING pending g - + 10", "XPENDING pending g IDLE 9999999 - + 10", "XREADGROUP GROUP g a STREAMS pending >",
    "XREADGROUP GROUP g a COUNT 100 STREAMS pending 0", "XAUTOCLAIM pending g a 0 0 COUNT 100",
    "XAUTOCLAIM pending g b 9999999 0 COUNT 100", "XCLAIM pending g a 0 $i-1",
    "XADD pending 99999-$serial a b; XREADGROUP GROUP g a STREAMS pending >; XACK pending g 99999-$serial")

SCRIPTS = [
    *lines(f"EVAL '{SCRIPT}' 0", f"EVAL_RO '{SCRIPT}' 0", f"SCRIPT LOAD '{SCRIPT}'", "SCRIPT FLUSH",
           "EVAL 'return $serial' 0", "EVAL \"return redis.call('lrange', KEYS[1], 0, -1)\" 1 list",
           "EVAL \"return redis.call('get', KEYS[1])\" 1 string"),
    *lines(f"EVALSHA {SHA} 0", f"EVALSHA_RO {SHA} 0", f"SCRIPT EXISTS {SHA}", needs="script"),
    Case("; ".join(f"EVAL {long_script(60, i)} 0" for i in range(17)), limit=1.5, title="EVAL: 17 scripts in turn"),
    Case(f"EVAL {long_script(300, 1)} 0", limit=1.5, title="EVAL: a script of 28 KB"),
    loop("arithmetic", "s = s + i * 2 % 7"), loop("concatenation", "t[i] = 'key:' .. i"),
    loop("pow, exp and log", "s = s + math.pow(i, 1.5) + math.exp(1 / i) + math.log(i)", 5),
    loop("string.format", "t[i] = string.format('%d:%s:%.2f', i, 'a', i / 7)"),
    loop("string.gsub", "t[i] = string.gsub('user:123:name', '(%a+):(%d+)', '%2-%1')"),
    loop("cjson", "s = cjson.decode(cjson.encode({id = i, score = i / 7, tags = {'a', 'b'}}))"),
    loop("cmsgpack", "s = cmsgpack.unpack(cmsgpack.pack({id = i, name = 'user'}))"),
    loop("GET", "redis.call('get', 'a')"), loop("INCR", "redis.call('incr', 'a')")]

CONNECTIONS = [
    *lines("ECHO $value", "HELLO 3", "HELLO 2 SETNAME a", "SELECT 0", "WAIT 0 0", "WAITAOF 0 0 0", "CLIENT SETNAME a",
           "CLIENT SETINFO LIB-NAME a", "CLIENT NO-EVICT OFF", "CLIENT NO-TOUCH OFF", "CLIENT KILL ID 99999999",
           "CLIENT UNBLOCK 99999999", "CLIENT REPLY OFF; CLIENT REPLY ON", "MONITOR; RESET",
           "HELLO 3; CLIENT TRACKING ON OPTIN; CLIENT CACHING YES; GET short; CLIENT TRACKING OFF",
           "MULTI; INCR $m; EXPIRE $m 9999; EXEC", "MULTI; GET short; TTL short; EXEC", "MULTI; INCR $m; DISCARD",
           "MULTI; ALL[ SET $m $m; ] EXEC", "WATCH short; UNWATCH", "WATCH $m; MULTI; INCR $m; EXEC",
           "SUBSCRIBE a; UNSUBSCRIBE a", "PSUBSCRIBE a*; PUNSUBSCRIBE a*", "SSUBSCRIBE a; SUNSUBSCRIBE a",
           "PUBLISH a $value", "SPUBLISH a x", "PUBSUB NUMSUB a", "INFO server", "INFO everything", "COMMAND INFO get",
           "COMMAND DOCS get", "COMMAND GETKEYS SET a b", "CONFIG GET maxmemory", "CONFIG GET *",
           "CONFIG SET slowlog-max-len 128", "ACL SETUSER a on >b; AUTH a b; RESET; ACL DELUSER a",
           "ACL GETUSER default", "ACL DRYRUN default GET a", "MULTI; PUBLISH a x; SPUBLISH a x; TIME; EXEC"),
    Case("RAFT.STATUS", "INFO"), Case("RAFT.HEALTH", "INFO replication"), Case("RAFT.BARRIER", "EXISTS a"),
    Case("RAFT.REDIRECT OFF", "SELECT 0"), Case("RAFT.WATCH a; RAFT.UNWATCH", "PSUBSCRIBE a*; PUNSUBSCRIBE a*"),
    Case("RAFT.EVENTS; RAFT.EVENTS OFF", "SUBSCRIBE a; UNSUBSCRIBE a"),
    Case("RAFT.SESSION KEEPALIVE $session", "EXPIRE short 9999", "short"),
    Case("RAFT.BIND short $session", "EXPIRE short 9999"),
    Case("SET $m x SESSION $session", "SET $m x EX 9999"),
    Case("RAFT.DO $session $serial INCR a; RAFT.SESSION KEEPALIVE $session ACKED $serial", "INCR a; EXPIRE a 9999")]

# One Redis refuses these.
DISCOVERY = [Case(line, "SELECT 0") for line in ("READONLY", "READWRITE", "ASKING")]

CASES = KEYS + STRINGS + LISTS + HASHES + SETS + SORTED_SETS + STREAMS + SCRIPTS + CONNECTIONS + DISCOVERY

UNTIMED = {
    **dict.fromkeys(("save", "bgsave", "raft.snapshot", "raft.repair", "raft.backup", "raft.log"),
                    "reads or writes the data directory"),
    **dict.fromkeys(("raft.transfer", "raft.member"), "changes the leader or the members"),
    **dict.fromkeys(("acl|load", "acl|save", "config|rewrite"), "needs a file"),
    **dict.fromkeys(("raft.eviction", "raft.maxmemory", "raft.notify", "raft.publish", "raft.save", "raft.spublish",
                     "raft.time", "raft.usage", "raft.user", "raft.xready"), "the internal form of another command"),
    **{f"cluster|{word}": "needs redis-mode cluster"
       for word in ("help", "info", "keyslot", "myid", "nodes", "shards", "slots")},
    **{f"sentinel|{word}": "needs the Sentinel port" for word in (
        "ckquorum", "get-master-addr-by-name", "help", "master", "masters", "replicas", "sentinels", "slaves")},
    "script|kill": "needs a running script"}


def generated(name: str, row: Row) -> list[Case]:
    words = name.upper().split("|")
    if abs(row.arity) == len(words):
        return [Case(" ".join(words))]
    keys = [key for category, key in KEYS_OF.items() if category in row.categories]
    if abs(row.arity) == 2 and row.first_key == 1 and "readonly" in row.flags and len(keys) == 1:
        return [Case(f"{words[0]} {keys[0]}")]
    return []


def cases_of(table: Table) -> list[Case]:
    """The generated cases, and then CASES. A read of one key is generated unless a case has the same line."""
    written = {name for case in CASES for name in case.commands(table)}
    known = {case.line for case in CASES}
    return [case for name, row in sorted(table.items()) if name not in UNTIMED for case in generated(name, row)
            if case.line not in known and (name not in written or case.data())] + CASES


def without_case(table: Table) -> list[str]:
    """The commands that the sweep would miss. One that has subcommands is timed through them."""
    covered = {name for case in cases_of(table) for name in case.commands(table)} | UNTIMED.keys()
    return sorted(table.keys() - covered - {name.partition("|")[0] for name in table if "|" in name})
