/* kv_traits.c - see kv_traits.h. */
#include "server/kv/kv_traits.h"

/* clang-format off */
#define X(NAME, name) IN_##NAME = 1 << KV_CATEGORY_##NAME,
enum { KV_CATEGORIES(X) };
#undef X
#define X(NAME, name) NAME = 1 << KV_TRAIT_##NAME,
enum { KV_TRAITS(X) ANYTIME = LOADING | STALE };
#undef X
#define X(NAME, name) NAME = 1 << KV_USE_##NAME,
enum { KV_KEY_USES(X) };
#undef X
#define X(NAME, name) NAME = 1 << KV_TIP_##NAME,
enum { KV_TIPS(X) };
#undef X

#define RANGE(first, last, step, uses) {KV_SEARCH_RANGE, first, last, step, uses}
#define KEY(at, uses)                  RANGE(at, at, 1, uses)
#define REST(first, uses)              RANGE(first, -1, 1, uses)
#define COUNTED(at, uses)              {KV_SEARCH_COUNTED, at, 0, 1, uses}
#define STREAMS(first, uses)           {KV_SEARCH_STREAMS, first, -1, 1, uses}

/* ROW(name, categories, flags, ...) and SUB(name, arity, categories, flags, ...). */
#define ROW(text, in, ...)        {.name = (text), .categories = (in), .flags = __VA_ARGS__}
#define SUB(text, words, in, ...) ROW(text, in, __VA_ARGS__, .arity = (words))
/* clang-format on */

/* Sorted by name, with subcommands after their command. NOSCRIPT, MOVABLEKEYS and a command's
 * DENYOOM are derived. */
static const struct kv_traits rows[] = {
    ROW("acl", 0, 0),
    SUB("acl|cat", -2, 0, ANYTIME),
    SUB("acl|deluser", -3, 0, ADMIN | ANYTIME),
    SUB("acl|dryrun", -4, 0, ADMIN | ANYTIME),
    SUB("acl|genpass", -2, 0, ANYTIME),
    SUB("acl|getuser", 3, 0, ADMIN | ANYTIME),
    SUB("acl|help", 2, 0, ANYTIME),
    SUB("acl|list", 2, 0, ADMIN | ANYTIME),
    SUB("acl|load", 2, 0, ADMIN | ANYTIME),
    SUB("acl|save", 2, 0, ADMIN | ANYTIME),
    SUB("acl|setuser", -3, 0, ADMIN | ANYTIME),
    SUB("acl|users", 2, 0, ADMIN | ANYTIME),
    SUB("acl|whoami", 2, 0, ANYTIME),
    ROW("append", IN_STRING, WRITE | FAST, .keys = {KEY(1, RW | INSERT)}),
    ROW("asking", IN_CONNECTION, FAST),
    ROW("auth", IN_CONNECTION, ANYTIME | FAST | NO_AUTH | ALLOW_BUSY),
    ROW("bitcount", IN_BITMAP, READONLY, .keys = {KEY(1, RO | ACCESS)}),
    ROW("bitfield", IN_BITMAP, WRITE, .keys = {KEY(1, RW | ACCESS | UPDATE | VARIABLE)}),
    ROW("bitfield_ro", IN_BITMAP, READONLY | FAST, .keys = {KEY(1, RO | ACCESS)}),
    ROW("bitop", IN_BITMAP, WRITE, .keys = {KEY(2, OW | UPDATE), REST(3, RO | ACCESS)}),
    ROW("bitpos", IN_BITMAP, READONLY, .keys = {KEY(1, RO | ACCESS)}),
    ROW("blmove", IN_LIST, WRITE | BLOCKING,
        .keys = {KEY(1, RW | ACCESS | DELETE), KEY(2, RW | INSERT)}),
    ROW("blmpop", IN_LIST, WRITE | BLOCKING, .keys = {COUNTED(2, RW | ACCESS | DELETE)}),
    ROW("blpop", IN_LIST, WRITE | BLOCKING, .keys = {RANGE(1, -2, 1, RW | ACCESS | DELETE)}),
    ROW("brpop", IN_LIST, WRITE | BLOCKING, .keys = {RANGE(1, -2, 1, RW | ACCESS | DELETE)}),
    ROW("brpoplpush", IN_LIST, WRITE | BLOCKING,
        .keys = {KEY(1, RW | ACCESS | DELETE), KEY(2, RW | INSERT)}),
    ROW("bzmpop", IN_SORTEDSET, WRITE | BLOCKING, .keys = {COUNTED(2, RW | ACCESS | DELETE)}),
    ROW("bzpopmax", IN_SORTEDSET, WRITE | BLOCKING | FAST,
        .keys = {RANGE(1, -2, 1, RW | ACCESS | DELETE)}),
    ROW("bzpopmin", IN_SORTEDSET, WRITE | BLOCKING | FAST,
        .keys = {RANGE(1, -2, 1, RW | ACCESS | DELETE)}),
    ROW("cas", IN_STRING, WRITE | FAST, .keys = {KEY(1, RW | ACCESS | UPDATE)}),
    ROW("client", 0, 0),
    SUB("client|caching", 3, IN_CONNECTION, ANYTIME),
    SUB("client|getname", 2, IN_CONNECTION, ANYTIME),
    SUB("client|getredir", 2, IN_CONNECTION, ANYTIME),
    SUB("client|help", 2, IN_CONNECTION, ANYTIME),
    SUB("client|id", 2, IN_CONNECTION, ANYTIME),
    SUB("client|info", 2, IN_CONNECTION, ANYTIME, .tips = VARIES),
    SUB("client|kill", -3, IN_CONNECTION, ADMIN | ANYTIME),
    SUB("client|list", -2, IN_CONNECTION, ADMIN | ANYTIME, .tips = VARIES),
    SUB("client|no-evict", 3, IN_CONNECTION, ADMIN | ANYTIME),
    SUB("client|no-touch", 3, IN_CONNECTION, ANYTIME),
    SUB("client|reply", 3, IN_CONNECTION, ANYTIME),
    SUB("client|setinfo", 4, IN_CONNECTION, ANYTIME, .tips = ALL_NODES | ALL_OK),
    SUB("client|setname", 3, IN_CONNECTION, ANYTIME),
    SUB("client|tracking", -3, IN_CONNECTION, ANYTIME),
    SUB("client|trackinginfo", 2, IN_CONNECTION, ANYTIME),
    SUB("client|unblock", -3, IN_CONNECTION, ADMIN | ANYTIME),
    ROW("cluster", 0, 0),
    SUB("cluster|help", 2, 0, ANYTIME),
    SUB("cluster|info", 2, 0, STALE, .tips = VARIES),
    SUB("cluster|keyslot", 3, 0, STALE),
    SUB("cluster|myid", 2, 0, STALE),
    SUB("cluster|nodes", 2, 0, STALE, .tips = VARIES),
    SUB("cluster|shards", 2, 0, STALE, .tips = VARIES),
    SUB("cluster|slots", 2, 0, STALE, .tips = VARIES),
    ROW("command", IN_CONNECTION, ANYTIME, .tips = UNORDERED),
    SUB("command|count", 2, IN_CONNECTION, ANYTIME),
    SUB("command|docs", -2, IN_CONNECTION, ANYTIME, .tips = UNORDERED),
    SUB("command|getkeys", -4, IN_CONNECTION, ANYTIME),
    SUB("command|help", 2, IN_CONNECTION, ANYTIME),
    SUB("command|info", -2, IN_CONNECTION, ANYTIME, .tips = UNORDERED),
    SUB("command|list", -2, IN_CONNECTION, ANYTIME, .tips = UNORDERED),
    ROW("config", 0, 0),
    SUB("config|get", -3, 0, ADMIN | ANYTIME),
    SUB("config|help", 2, 0, ANYTIME),
    SUB("config|resetstat", 2, 0, ADMIN | ANYTIME),
    SUB("config|rewrite", 2, 0, ADMIN | ANYTIME),
    SUB("config|set", -4, 0, ADMIN | ANYTIME, .tips = ALL_NODES | ALL_OK),
    ROW("copy", IN_KEYSPACE, WRITE, .keys = {KEY(1, RO | ACCESS), KEY(2, OW | UPDATE)}),
    ROW("dbsize", IN_KEYSPACE, READONLY | FAST, .tips = ALL_SHARDS | SUM),
    ROW("decr", IN_STRING, WRITE | FAST, .keys = {KEY(1, RW | ACCESS | UPDATE)}),
    ROW("decrby", IN_STRING, WRITE | FAST, .keys = {KEY(1, RW | ACCESS | UPDATE)}),
    ROW("del", IN_KEYSPACE, WRITE, .keys = {REST(1, RM | DELETE)}, .tips = MULTI_SHARD | SUM),
    ROW("delex", IN_STRING, WRITE | FAST, .keys = {KEY(1, RW | DELETE | VARIABLE)}),
    ROW("delifeq", IN_STRING, WRITE | FAST, .keys = {KEY(1, RM | ACCESS | DELETE)}),
    ROW("digest", IN_STRING, READONLY | FAST, .keys = {KEY(1, RO | ACCESS)}),
    ROW("discard", IN_TRANSACTION, ANYTIME | FAST | ALLOW_BUSY),
    ROW("echo", IN_CONNECTION, ANYTIME | FAST),
    ROW("eval", IN_SCRIPTING, STALE | SKIP_MONITOR | NO_MANDATORY_KEYS,
        .keys = {COUNTED(2, RW | ACCESS | UPDATE)}),
    ROW("eval_ro", IN_SCRIPTING, READONLY | STALE | SKIP_MONITOR | NO_MANDATORY_KEYS,
        .keys = {COUNTED(2, RO | ACCESS)}),
    ROW("evalsha", IN_SCRIPTING, STALE | SKIP_MONITOR | NO_MANDATORY_KEYS,
        .keys = {COUNTED(2, RW | ACCESS | UPDATE)}),
    ROW("evalsha_ro", IN_SCRIPTING, READONLY | STALE | SKIP_MONITOR | NO_MANDATORY_KEYS,
        .keys = {COUNTED(2, RO | ACCESS)}),
    ROW("exec", IN_TRANSACTION, ANYTIME | SKIP_SLOWLOG),
    ROW("exists", IN_KEYSPACE, READONLY | FAST, .keys = {REST(1, RO)}, .tips = MULTI_SHARD | SUM),
    ROW("expire", IN_KEYSPACE, WRITE | FAST, .keys = {KEY(1, RW | UPDATE)}),
    ROW("expireat", IN_KEYSPACE, WRITE | FAST, .keys = {KEY(1, RW | UPDATE)}),
    ROW("expiretime", IN_KEYSPACE, READONLY | FAST, .keys = {KEY(1, RO | ACCESS)}),
    ROW("flushall", IN_KEYSPACE | IN_DANGEROUS, WRITE, .tips = ALL_SHARDS | ALL_OK),
    ROW("flushdb", IN_KEYSPACE | IN_DANGEROUS, WRITE, .tips = ALL_SHARDS | ALL_OK),
    ROW("get", IN_STRING, READONLY | FAST, .keys = {KEY(1, RO | ACCESS)}),
    ROW("getbit", IN_BITMAP, READONLY | FAST, .keys = {KEY(1, RO | ACCESS)}),
    ROW("getdel", IN_STRING, WRITE | FAST, .keys = {KEY(1, RW | ACCESS | DELETE)}),
    ROW("getex", IN_STRING, WRITE | FAST, .keys = {KEY(1, RW | ACCESS | UPDATE)}),
    ROW("getrange", IN_STRING, READONLY, .keys = {KEY(1, RO | ACCESS)}),
    ROW("getset", IN_STRING, WRITE | FAST, .keys = {KEY(1, RW | ACCESS | UPDATE)}),
    ROW("hdel", IN_HASH, WRITE | FAST, .keys = {KEY(1, RW | DELETE)}),
    ROW("hello", IN_CONNECTION, ANYTIME | FAST | NO_AUTH | ALLOW_BUSY),
    ROW("hexists", IN_HASH, READONLY | FAST, .keys = {KEY(1, RO)}),
    ROW("hget", IN_HASH, READONLY | FAST, .keys = {KEY(1, RO | ACCESS)}),
    ROW("hgetall", IN_HASH, READONLY, .keys = {KEY(1, RO | ACCESS)}, .tips = UNORDERED),
    ROW("hincrby", IN_HASH, WRITE | FAST, .keys = {KEY(1, RW | ACCESS | UPDATE)}),
    ROW("hincrbyfloat", IN_HASH, WRITE | FAST, .keys = {KEY(1, RW | ACCESS | UPDATE)}),
    ROW("hkeys", IN_HASH, READONLY, .keys = {KEY(1, RO | ACCESS)}, .tips = UNORDERED),
    ROW("hlen", IN_HASH, READONLY | FAST, .keys = {KEY(1, RO)}),
    ROW("hmget", IN_HASH, READONLY | FAST, .keys = {KEY(1, RO | ACCESS)}),
    ROW("hmset", IN_HASH, WRITE | FAST, .keys = {KEY(1, RW | UPDATE)}),
    ROW("hrandfield", IN_HASH, READONLY, .keys = {KEY(1, RO | ACCESS)}, .tips = VARIES),
    ROW("hscan", IN_HASH, READONLY, .keys = {KEY(1, RO | ACCESS)}, .tips = VARIES),
    ROW("hset", IN_HASH, WRITE | FAST, .keys = {KEY(1, RW | UPDATE)}),
    ROW("hsetnx", IN_HASH, WRITE | FAST, .keys = {KEY(1, RW | INSERT)}),
    ROW("hstrlen", IN_HASH, READONLY | FAST, .keys = {KEY(1, RO)}),
    ROW("hvals", IN_HASH, READONLY, .keys = {KEY(1, RO | ACCESS)}, .tips = UNORDERED),
    ROW("incr", IN_STRING, WRITE | FAST, .keys = {KEY(1, RW | ACCESS | UPDATE)}),
    ROW("incrby", IN_STRING, WRITE | FAST, .keys = {KEY(1, RW | ACCESS | UPDATE)}),
    ROW("incrbyfloat", IN_STRING, WRITE | FAST, .keys = {KEY(1, RW | ACCESS | UPDATE)}),
    ROW("info", IN_DANGEROUS, ANYTIME, .tips = VARIES | ALL_SHARDS | OWN_RESPONSE),
    ROW("keys", IN_KEYSPACE | IN_DANGEROUS, READONLY, .tips = ALL_SHARDS | UNORDERED),
    ROW("latency", 0, 0),
    SUB("latency|help", 2, 0, ANYTIME),
    SUB("latency|histogram", -2, 0, ADMIN | ANYTIME, .tips = VARIES | ALL_NODES | OWN_RESPONSE),
    SUB("latency|latest", 2, 0, ADMIN | ANYTIME, .tips = VARIES | ALL_NODES | OWN_RESPONSE),
    SUB("latency|reset", -2, 0, ADMIN | ANYTIME, .tips = ALL_NODES | ALL_OK),
    ROW("lindex", IN_LIST, READONLY, .keys = {KEY(1, RO | ACCESS)}),
    ROW("linsert", IN_LIST, WRITE, .keys = {KEY(1, RW | INSERT)}),
    ROW("llen", IN_LIST, READONLY | FAST, .keys = {KEY(1, RO)}),
    ROW("lmove", IN_LIST, WRITE, .keys = {KEY(1, RW | ACCESS | DELETE), KEY(2, RW | INSERT)}),
    ROW("lmpop", IN_LIST, WRITE, .keys = {COUNTED(1, RW | ACCESS | DELETE)}),
    ROW("lpop", IN_LIST, WRITE | FAST, .keys = {KEY(1, RW | ACCESS | DELETE)}),
    ROW("lpos", IN_LIST, READONLY, .keys = {KEY(1, RO | ACCESS)}),
    ROW("lpush", IN_LIST, WRITE | FAST, .keys = {KEY(1, RW | INSERT)}),
    ROW("lpushx", IN_LIST, WRITE | FAST, .keys = {KEY(1, RW | INSERT)}),
    ROW("lrange", IN_LIST, READONLY, .keys = {KEY(1, RO | ACCESS)}),
    ROW("lrem", IN_LIST, WRITE, .keys = {KEY(1, RW | DELETE)}),
    ROW("lset", IN_LIST, WRITE, .keys = {KEY(1, RW | UPDATE)}),
    ROW("ltrim", IN_LIST, WRITE, .keys = {KEY(1, RW | DELETE)}),
    ROW("memory", 0, 0),
    SUB("memory|help", 2, 0, ANYTIME),
    SUB("memory|usage", -3, 0, READONLY, .keys = {KEY(2, RO)}),
    ROW("mget", IN_STRING, READONLY | FAST, .keys = {REST(1, RO | ACCESS)}, .tips = MULTI_SHARD),
    ROW("monitor", 0, ADMIN | ANYTIME),
    ROW("move", IN_KEYSPACE, WRITE | FAST, .keys = {KEY(1, RW | ACCESS | UPDATE)}),
    ROW("mset", IN_STRING, WRITE, .keys = {RANGE(1, -1, 2, OW | UPDATE)},
        .tips = MULTI_SHARD | ALL_OK),
    ROW("msetnx", IN_STRING, WRITE, .keys = {RANGE(1, -1, 2, OW | INSERT)},
        .tips = MULTI_SHARD | MIN),
    ROW("multi", IN_TRANSACTION, ANYTIME | FAST | ALLOW_BUSY),
    ROW("object", 0, 0),
    SUB("object|encoding", 3, IN_KEYSPACE, READONLY, .keys = {KEY(2, RO)}, .tips = VARIES),
    SUB("object|help", 2, IN_KEYSPACE, ANYTIME),
    ROW("persist", IN_KEYSPACE, WRITE | FAST, .keys = {KEY(1, RW | UPDATE)}),
    ROW("pexpire", IN_KEYSPACE, WRITE | FAST, .keys = {KEY(1, RW | UPDATE)}),
    ROW("pexpireat", IN_KEYSPACE, WRITE | FAST, .keys = {KEY(1, RW | UPDATE)}),
    ROW("pexpiretime", IN_KEYSPACE, READONLY | FAST, .keys = {KEY(1, RO | ACCESS)}),
    ROW("pfadd", IN_HYPERLOGLOG, WRITE | FAST, .keys = {KEY(1, RW | INSERT)}),
    ROW("pfcount", IN_HYPERLOGLOG, READONLY, .keys = {REST(1, RW | ACCESS)}),
    ROW("pfmerge", IN_HYPERLOGLOG, WRITE,
        .keys = {KEY(1, RW | ACCESS | INSERT), REST(2, RO | ACCESS)}),
    ROW("ping", IN_CONNECTION, FAST, .tips = ALL_SHARDS | ALL_OK),
    ROW("psetex", IN_STRING, WRITE, .keys = {KEY(1, OW | UPDATE)}),
    ROW("psubscribe", 0, PUBSUB | ANYTIME),
    ROW("pttl", IN_KEYSPACE, READONLY | FAST, .keys = {KEY(1, RO | ACCESS)}, .tips = VARIES),
    ROW("publish", 0, PUBSUB | ANYTIME | FAST),
    ROW("pubsub", 0, 0),
    SUB("pubsub|channels", -2, 0, PUBSUB | ANYTIME),
    SUB("pubsub|help", 2, 0, ANYTIME),
    SUB("pubsub|numpat", 2, 0, PUBSUB | ANYTIME),
    SUB("pubsub|numsub", -2, 0, PUBSUB | ANYTIME),
    SUB("pubsub|shardchannels", -2, 0, PUBSUB | ANYTIME),
    SUB("pubsub|shardnumsub", -2, 0, PUBSUB | ANYTIME),
    ROW("punsubscribe", 0, PUBSUB | ANYTIME),
    ROW("quit", IN_CONNECTION, ANYTIME | FAST | NO_AUTH | ALLOW_BUSY),
    ROW("raft.backup", 0, ADMIN),
    ROW("raft.barrier", IN_CONNECTION, 0),
    ROW("raft.bind", IN_KEYSPACE, WRITE | FAST, .keys = {KEY(1, RW | UPDATE)}),
    ROW("raft.cas", IN_STRING, WRITE | FAST, .keys = {KEY(1, RW | ACCESS | UPDATE)}),
    ROW("raft.do", 0, WRITE),
    ROW("raft.events", IN_DANGEROUS, ANYTIME),
    ROW("raft.get", IN_STRING, READONLY | FAST, .keys = {KEY(1, RO | ACCESS)}),
    ROW("raft.health", IN_CONNECTION, ANYTIME, .tips = VARIES),
    ROW("raft.log", 0, ADMIN),
    ROW("raft.maxmemory", 0, ADMIN),
    ROW("raft.member", 0, ADMIN),
    ROW("raft.publish", 0, PUBSUB | FAST),
    ROW("raft.redirect", IN_CONNECTION, ANYTIME | FAST),
    ROW("raft.repair", 0, ADMIN | ANYTIME),
    ROW("raft.scan", IN_KEYSPACE, READONLY, .tips = VARIES),
    ROW("raft.session", 0, WRITE),
    ROW("raft.snapshot", 0, ADMIN),
    ROW("raft.spublish", 0, PUBSUB | FAST),
    ROW("raft.status", IN_DANGEROUS, ANYTIME, .tips = VARIES),
    ROW("raft.time", 0, FAST, .tips = VARIES),
    ROW("raft.transfer", 0, ADMIN),
    ROW("raft.unwatch", IN_CONNECTION, ANYTIME | FAST),
    ROW("raft.usage", 0, READONLY, .keys = {KEY(1, RO)}),
    ROW("raft.user", 0, ADMIN),
    ROW("raft.watch", IN_KEYSPACE, READONLY),
    ROW("raft.xready", IN_STREAM, READONLY, .keys = {STREAMS(4, RO)}),
    ROW("randomkey", IN_KEYSPACE, READONLY, .tips = ALL_SHARDS | VARIES),
    ROW("readonly", IN_CONNECTION, ANYTIME | FAST),
    ROW("readwrite", IN_CONNECTION, ANYTIME | FAST),
    ROW("rename", IN_KEYSPACE, WRITE, .keys = {KEY(1, RW | ACCESS | DELETE), KEY(2, OW | UPDATE)}),
    ROW("renamenx", IN_KEYSPACE, WRITE | FAST,
        .keys = {KEY(1, RW | ACCESS | DELETE), KEY(2, OW | INSERT)}),
    ROW("reset", IN_CONNECTION, ANYTIME | FAST | NO_AUTH | ALLOW_BUSY),
    ROW("role", IN_ADMIN | IN_DANGEROUS, ANYTIME | FAST),
    ROW("rpop", IN_LIST, WRITE | FAST, .keys = {KEY(1, RW | ACCESS | DELETE)}),
    ROW("rpoplpush", IN_LIST, WRITE, .keys = {KEY(1, RW | ACCESS | DELETE), KEY(2, RW | INSERT)}),
    ROW("rpush", IN_LIST, WRITE | FAST, .keys = {KEY(1, RW | INSERT)}),
    ROW("rpushx", IN_LIST, WRITE | FAST, .keys = {KEY(1, RW | INSERT)}),
    ROW("sadd", IN_SET, WRITE | FAST, .keys = {KEY(1, RW | INSERT)}),
    ROW("scan", IN_KEYSPACE, READONLY, .tips = VARIES | OWN_REQUEST),
    ROW("scard", IN_SET, READONLY | FAST, .keys = {KEY(1, RO)}),
    ROW("script", 0, 0),
    SUB("script|exists", -3, IN_SCRIPTING, 0, .tips = ALL_SHARDS | AND),
    SUB("script|flush", -2, IN_SCRIPTING, 0, .tips = ALL_NODES | ALL_OK),
    SUB("script|help", 2, IN_SCRIPTING, ANYTIME),
    SUB("script|kill", 2, IN_SCRIPTING, ALLOW_BUSY, .tips = ALL_SHARDS | ONE_OK),
    SUB("script|load", 3, IN_SCRIPTING, STALE, .tips = ALL_NODES | ALL_OK),
    ROW("sdiff", IN_SET, READONLY, .keys = {REST(1, RO | ACCESS)}, .tips = UNORDERED),
    ROW("sdiffstore", IN_SET, WRITE, .keys = {KEY(1, OW | UPDATE), REST(2, RO | ACCESS)}),
    ROW("select", IN_CONNECTION, ANYTIME | FAST),
    ROW("sentinel", 0, 0),
    SUB("sentinel|get-master-addr-by-name", 3, 0, ADMIN | ANYTIME),
    SUB("sentinel|help", 2, 0, ANYTIME),
    SUB("sentinel|master", 3, 0, ADMIN | ANYTIME),
    SUB("sentinel|masters", 2, 0, ADMIN | ANYTIME),
    SUB("sentinel|replicas", 3, 0, ADMIN | ANYTIME),
    SUB("sentinel|sentinels", 3, 0, ADMIN | ANYTIME),
    SUB("sentinel|slaves", 3, 0, ADMIN | ANYTIME),
    ROW("set", IN_STRING, WRITE, .keys = {KEY(1, RW | ACCESS | UPDATE | VARIABLE)}),
    ROW("setbit", IN_BITMAP, WRITE, .keys = {KEY(1, RW | ACCESS | UPDATE)}),
    ROW("setex", IN_STRING, WRITE, .keys = {KEY(1, OW | UPDATE)}),
    ROW("setnx", IN_STRING, WRITE | FAST, .keys = {KEY(1, OW | INSERT)}),
    ROW("setrange", IN_STRING, WRITE, .keys = {KEY(1, RW | UPDATE)}),
    ROW("sinter", IN_SET, READONLY, .keys = {REST(1, RO | ACCESS)}, .tips = UNORDERED),
    ROW("sintercard", IN_SET, READONLY, .keys = {COUNTED(1, RO | ACCESS)}),
    ROW("sinterstore", IN_SET, WRITE, .keys = {KEY(1, RW | UPDATE), REST(2, RO | ACCESS)}),
    ROW("sismember", IN_SET, READONLY | FAST, .keys = {KEY(1, RO)}),
    ROW("slowlog", 0, 0),
    SUB("slowlog|get", -2, 0, ADMIN | ANYTIME, .tips = ALL_NODES | VARIES),
    SUB("slowlog|help", 2, 0, ANYTIME),
    SUB("slowlog|len", 2, 0, ADMIN | ANYTIME, .tips = ALL_NODES | SUM | VARIES),
    SUB("slowlog|reset", 2, 0, ADMIN | ANYTIME, .tips = ALL_NODES | ALL_OK),
    ROW("smembers", IN_SET, READONLY, .keys = {KEY(1, RO | ACCESS)}, .tips = UNORDERED),
    ROW("smismember", IN_SET, READONLY | FAST, .keys = {KEY(1, RO | ACCESS)}),
    ROW("smove", IN_SET, WRITE | FAST, .keys = {KEY(1, RW | ACCESS | DELETE), KEY(2, RW | INSERT)}),
    ROW("spop", IN_SET, WRITE | FAST, .keys = {KEY(1, RW | ACCESS | DELETE)}, .tips = VARIES),
    ROW("spublish", 0, PUBSUB | ANYTIME | FAST, .keys = {KEY(1, NOT_KEY)}),
    ROW("srandmember", IN_SET, READONLY, .keys = {KEY(1, RO | ACCESS)}, .tips = VARIES),
    ROW("srem", IN_SET, WRITE | FAST, .keys = {KEY(1, RW | DELETE)}),
    ROW("sscan", IN_SET, READONLY, .keys = {KEY(1, RO | ACCESS)}, .tips = VARIES),
    ROW("ssubscribe", 0, PUBSUB | ANYTIME, .keys = {REST(1, NOT_KEY)}),
    ROW("strlen", IN_STRING, READONLY | FAST, .keys = {KEY(1, RO)}),
    ROW("subscribe", 0, PUBSUB | ANYTIME),
    ROW("substr", IN_STRING, READONLY, .keys = {KEY(1, RO | ACCESS)}),
    ROW("sunion", IN_SET, READONLY, .keys = {REST(1, RO | ACCESS)}, .tips = UNORDERED),
    ROW("sunionstore", IN_SET, WRITE, .keys = {KEY(1, OW | UPDATE), REST(2, RO | ACCESS)}),
    ROW("sunsubscribe", 0, PUBSUB | ANYTIME, .keys = {REST(1, NOT_KEY)}),
    ROW("time", 0, ANYTIME | FAST, .tips = VARIES),
    ROW("touch", IN_KEYSPACE, READONLY | FAST, .keys = {REST(1, RO)}, .tips = MULTI_SHARD | SUM),
    ROW("ttl", IN_KEYSPACE, READONLY | FAST, .keys = {KEY(1, RO | ACCESS)}, .tips = VARIES),
    ROW("type", IN_KEYSPACE, READONLY | FAST, .keys = {KEY(1, RO)}),
    ROW("unlink", IN_KEYSPACE, WRITE | FAST, .keys = {REST(1, RM | DELETE)},
        .tips = MULTI_SHARD | SUM),
    ROW("unsubscribe", 0, PUBSUB | ANYTIME),
    ROW("unwatch", IN_TRANSACTION, ANYTIME | FAST | ALLOW_BUSY),
    ROW("wait", IN_CONNECTION, 0, .tips = ALL_SHARDS | MIN),
    ROW("waitaof", IN_CONNECTION, BLOCKING, .tips = ALL_SHARDS | MIN),
    ROW("watch", IN_TRANSACTION, ANYTIME | FAST | ALLOW_BUSY, .keys = {REST(1, RO)}),
    ROW("xack", IN_STREAM, WRITE | FAST, .keys = {KEY(1, RW | UPDATE)}),
    ROW("xadd", IN_STREAM, WRITE | FAST, .keys = {KEY(1, RW | UPDATE)}, .tips = VARIES),
    ROW("xautoclaim", IN_STREAM, WRITE | FAST, .keys = {KEY(1, RW | DELETE)}, .tips = VARIES),
    ROW("xclaim", IN_STREAM, WRITE | FAST, .keys = {KEY(1, RW | UPDATE)}, .tips = VARIES),
    ROW("xdel", IN_STREAM, WRITE | FAST, .keys = {KEY(1, RW | DELETE)}),
    ROW("xgroup", 0, 0),
    SUB("xgroup|create", -5, IN_STREAM, WRITE | DENYOOM, .keys = {KEY(2, RW | INSERT)}),
    SUB("xgroup|createconsumer", 5, IN_STREAM, WRITE | DENYOOM, .keys = {KEY(2, RW | INSERT)}),
    SUB("xgroup|delconsumer", 5, IN_STREAM, WRITE, .keys = {KEY(2, RW | DELETE)}),
    SUB("xgroup|destroy", 4, IN_STREAM, WRITE, .keys = {KEY(2, RW | DELETE)}),
    SUB("xgroup|help", 2, IN_STREAM, ANYTIME),
    SUB("xgroup|setid", -5, IN_STREAM, WRITE, .keys = {KEY(2, RW | UPDATE)}),
    ROW("xinfo", 0, 0),
    SUB("xinfo|consumers", 4, IN_STREAM, READONLY, .keys = {KEY(2, RO | ACCESS)}, .tips = VARIES),
    SUB("xinfo|groups", 3, IN_STREAM, READONLY, .keys = {KEY(2, RO | ACCESS)}),
    SUB("xinfo|help", 2, IN_STREAM, ANYTIME),
    SUB("xinfo|stream", -3, IN_STREAM, READONLY, .keys = {KEY(2, RO | ACCESS)}),
    ROW("xlen", IN_STREAM, READONLY | FAST, .keys = {KEY(1, RO)}),
    ROW("xpending", IN_STREAM, READONLY, .keys = {KEY(1, RO | ACCESS)}, .tips = VARIES),
    ROW("xrange", IN_STREAM, READONLY, .keys = {KEY(1, RO | ACCESS)}),
    ROW("xread", IN_STREAM, READONLY | BLOCKING, .keys = {STREAMS(1, RO | ACCESS)}),
    ROW("xreadgroup", IN_STREAM, WRITE | BLOCKING, .keys = {STREAMS(4, RO | ACCESS)}),
    ROW("xrevrange", IN_STREAM, READONLY, .keys = {KEY(1, RO | ACCESS)}),
    ROW("xsetid", IN_STREAM, WRITE | FAST, .keys = {KEY(1, RW | UPDATE)}),
    ROW("xtrim", IN_STREAM, WRITE, .keys = {KEY(1, RW | DELETE)}, .tips = VARIES),
    ROW("zadd", IN_SORTEDSET, WRITE | FAST, .keys = {KEY(1, RW | UPDATE)}),
    ROW("zcard", IN_SORTEDSET, READONLY | FAST, .keys = {KEY(1, RO)}),
    ROW("zcount", IN_SORTEDSET, READONLY | FAST, .keys = {KEY(1, RO | ACCESS)}),
    ROW("zdiff", IN_SORTEDSET, READONLY, .keys = {COUNTED(1, RO | ACCESS)}),
    ROW("zdiffstore", IN_SORTEDSET, WRITE, .keys = {KEY(1, OW | UPDATE), COUNTED(2, RO | ACCESS)}),
    ROW("zincrby", IN_SORTEDSET, WRITE | FAST, .keys = {KEY(1, RW | ACCESS | UPDATE)}),
    ROW("zinter", IN_SORTEDSET, READONLY, .keys = {COUNTED(1, RO | ACCESS)}),
    ROW("zintercard", IN_SORTEDSET, READONLY, .keys = {COUNTED(1, RO | ACCESS)}),
    ROW("zinterstore", IN_SORTEDSET, WRITE, .keys = {KEY(1, OW | UPDATE), COUNTED(2, RO | ACCESS)}),
    ROW("zlexcount", IN_SORTEDSET, READONLY | FAST, .keys = {KEY(1, RO | ACCESS)}),
    ROW("zmpop", IN_SORTEDSET, WRITE, .keys = {COUNTED(1, RW | ACCESS | DELETE)}),
    ROW("zmscore", IN_SORTEDSET, READONLY | FAST, .keys = {KEY(1, RO | ACCESS)}),
    ROW("zpopmax", IN_SORTEDSET, WRITE | FAST, .keys = {KEY(1, RW | ACCESS | DELETE)}),
    ROW("zpopmin", IN_SORTEDSET, WRITE | FAST, .keys = {KEY(1, RW | ACCESS | DELETE)}),
    ROW("zrandmember", IN_SORTEDSET, READONLY, .keys = {KEY(1, RO | ACCESS)}, .tips = VARIES),
    ROW("zrange", IN_SORTEDSET, READONLY, .keys = {KEY(1, RO | ACCESS)}),
    ROW("zrangebylex", IN_SORTEDSET, READONLY, .keys = {KEY(1, RO | ACCESS)}),
    ROW("zrangebyscore", IN_SORTEDSET, READONLY, .keys = {KEY(1, RO | ACCESS)}),
    ROW("zrangestore", IN_SORTEDSET, WRITE, .keys = {KEY(1, OW | UPDATE), KEY(2, RO | ACCESS)}),
    ROW("zrank", IN_SORTEDSET, READONLY | FAST, .keys = {KEY(1, RO | ACCESS)}),
    ROW("zrem", IN_SORTEDSET, WRITE | FAST, .keys = {KEY(1, RW | DELETE)}),
    ROW("zremrangebylex", IN_SORTEDSET, WRITE, .keys = {KEY(1, RW | DELETE)}),
    ROW("zremrangebyrank", IN_SORTEDSET, WRITE, .keys = {KEY(1, RW | DELETE)}),
    ROW("zremrangebyscore", IN_SORTEDSET, WRITE, .keys = {KEY(1, RW | DELETE)}),
    ROW("zrevrange", IN_SORTEDSET, READONLY, .keys = {KEY(1, RO | ACCESS)}),
    ROW("zrevrangebylex", IN_SORTEDSET, READONLY, .keys = {KEY(1, RO | ACCESS)}),
    ROW("zrevrangebyscore", IN_SORTEDSET, READONLY, .keys = {KEY(1, RO | ACCESS)}),
    ROW("zrevrank", IN_SORTEDSET, READONLY | FAST, .keys = {KEY(1, RO | ACCESS)}),
    ROW("zscan", IN_SORTEDSET, READONLY, .keys = {KEY(1, RO | ACCESS)}, .tips = VARIES),
    ROW("zscore", IN_SORTEDSET, READONLY | FAST, .keys = {KEY(1, RO | ACCESS)}),
    ROW("zunion", IN_SORTEDSET, READONLY, .keys = {COUNTED(1, RO | ACCESS)}),
    ROW("zunionstore", IN_SORTEDSET, WRITE, .keys = {KEY(1, OW | UPDATE), COUNTED(2, RO | ACCESS)}),
};

_Static_assert(ARRAY_LENGTH(rows) <= KV_TRAITS_ROWS_MAX, "raise the limit");

/* Ignores case, and puts '|' before all other characters. */
static int rank(u8 c)
{
    return c == '|' ? 1 : 2 + c + (c >= 'A' && c <= 'Z' ? 'a' - 'A' : 0);
}

static int compare(const struct kv_argument *name, const char *row)
{
    u32 i = 0;
    while (i < name->size && row[i] != '\0' && rank(name->data[i]) == rank((u8)row[i]))
        i++;
    return (i < name->size ? rank(name->data[i]) : 0) - (row[i] != '\0' ? rank((u8)row[i]) : 0);
}

const struct kv_traits *kv_traits_find(const struct kv_argument *name)
{
    for (size_t low = 0, high = ARRAY_LENGTH(rows); low < high;) {
        size_t middle = (low + high) / 2;
        int order = compare(name, rows[middle].name);
        if (order == 0)
            return &rows[middle];
        if (order < 0)
            high = middle;
        else
            low = middle + 1;
    }
    return NULL;
}

const struct kv_traits *kv_traits_of_call(const char *name, const struct kv_argument *arguments,
                                          u32 count)
{
    const struct kv_argument command = {(const u8 *)name, (u32)strlen(name)};
    const struct kv_traits *row = kv_traits_find(&command);
    for (u32 i = row != NULL && count > 0 ? kv_traits_subcommands(row) : 0; i > 0; i--)
        if (kv_word_is(&arguments[0], row[i].name + command.size + 1))
            return &row[i];
    return row;
}

const struct kv_traits *kv_traits_at(u32 position)
{
    return position < ARRAY_LENGTH(rows) ? &rows[position] : NULL;
}

u32 kv_traits_position(const struct kv_traits *traits)
{
    return (u32)(traits - rows);
}

u32 kv_traits_subcommands(const struct kv_traits *traits)
{
    const struct kv_traits *end = rows + ARRAY_LENGTH(rows);
    u32 count = 0;
    while (traits->arity == 0 && traits + count + 1 < end && traits[count + 1].arity != 0)
        count++;
    return count;
}

/* `info`: the store's command of that name, or NULL. */
static bool runs_in_scripts(const struct kv_argument *name, const struct kv_command_info *info)
{
    if (info == NULL)
        return kv_word_is(name, "ping") || kv_word_is(name, "echo") || kv_word_is(name, "select");
    return (info->flags & (KV_NO_MULTI | KV_SCRIPTING)) == 0 && info->command != KV_STATE;
}

u32 kv_traits_flags(const struct kv_traits *traits)
{
    if (kv_traits_subcommands(traits) > 0 && traits->flags == 0)
        return 0; /* it cannot run without a subcommand */
    const struct kv_argument name = {(const u8 *)traits->name, (u32)strcspn(traits->name, "|")};
    const struct kv_command_info *info = kv_command_find_nested(&name);
    u32 flags = traits->flags;
    if (!runs_in_scripts(&name, info) && strcmp(traits->name, "memory|usage") != 0)
        flags |= NOSCRIPT;
    if (info != NULL && traits->arity == 0 && (info->flags & (KV_GROWS | KV_RENAMES)) != 0)
        flags |= DENYOOM;
    for (size_t i = 0; i < KV_KEY_SPECS_MAX; i++)
        if (traits->keys[i].search > KV_SEARCH_RANGE)
            flags |= MOVABLEKEYS;
    return flags;
}

u32 kv_traits_categories(const struct kv_traits *traits)
{
    static const struct {
        u32 flag;
        u32 categories;
    } implied[] = {{WRITE, IN_WRITE},   {READONLY, IN_READ}, {ADMIN, IN_ADMIN | IN_DANGEROUS},
                   {PUBSUB, IN_PUBSUB}, {FAST, IN_FAST},     {BLOCKING, IN_BLOCKING}};
    u32 categories = traits->categories;
    for (size_t i = 0; i < ARRAY_LENGTH(implied); i++)
        if ((traits->flags & implied[i].flag) != 0)
            categories |= implied[i].categories;
    if ((categories & IN_SCRIPTING) != 0) /* +@read does not allow EVAL_RO */
        categories &= ~(u32)IN_READ;
    return (categories & IN_FAST) != 0 ? categories : categories | IN_SLOW;
}

enum kv_category kv_category_find(const struct kv_argument *name)
{
#define X(NAME, text) text,
    static const char *const names[] = {KV_CATEGORIES(X)};
#undef X
    return (enum kv_category)kv_word_index(name, names, KV_CATEGORY_COUNT);
}
