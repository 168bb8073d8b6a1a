/* workload.c - clients that use transactions, sessions, locks, revisions, expiry, users and
 * collections.
 *
 * Each client runs short scripts on one connection without waiting for replies. Commands leave in
 * bursts or about a round trip apart, so that a fault can fall between any two of them. The oracle
 * predicts every reply, including errors, so a script need not succeed. */
#include <stdlib.h>

#include "common/value.h"
#include "server/kv/types/kv_stream.h"
#include "tools/raftsim/world/inside.h"

enum { CLIENTS = 3, KEYS = 4, MEMBERS = 12, PIPELINE = 8, PADDING_MAX = 1500, SEQUENCE_MAX = 500 };
enum { BITMAP_BYTES_MAX = 6000 };

/* Commands are separated by ';'. "exec" is a transaction, and "view" one that is sent as a read.
 * Capital letters are placeholders:
 *   K, L  two keys     V  a unique value      T  a TTL or size    R  the last revision read
 *   S     the session  O  another's session   U  a user
 *   N     the next sequence number            P  a recent one, to retry or acknowledge
 *   M     a field, member or consumer         I  the ID that an XADD last returned
 *   D     a date in the near future           @n  the Lua script n of model_scripts.h
 *   B     the offset of a bit                 Y  the same at the start of a byte
 *   H     the bytes that start a HyperLogLog   A  an ACL rule of model_users.c */
static const char *const scripts[] = {
    "set K V;get K",
    "set K V;get K;get L;mget K L;exists K L",
    "set L V;watch K;get K;exec set K V,incr counter",
    "incr counter;watch counter K;get counter;get K;exec incr counter,raft.get K",
    "watch K;pttl K;exec del K",
    "raft.get K;raft.cas K R V;raft.get K;raft.cas K R V",
    "del K;raft.cas K 0 V",
    "set K V nx px T;pexpire K T;pttl K",
    "expire K 1;watch K L;persist L;exec getset K V,incr K",
    "set K V xx;rename K L;mget K L",
    "raft.do S N incr counter;raft.do S P incr counter;get counter",
    "raft.do S P getset K V;raft.do S N set K V px T;raft.session keepalive S",
    "raft.do S N getdel K;raft.session keepalive S acked P",
    "set K V nx session S;raft.get K;watch K;get K;exec del K",
    "raft.do S N set K V nx session S;raft.do S P set K V nx session S;pttl K",
    "set K V nx;raft.bind K S;pttl K",
    "exec set K V nx,raft.bind K S;get K",
    "eval @0 1 K V;eval @1 1 L;mget K L",
    "watch K L;eval @2 2 K L;pttl L;exec raft.get K,raft.get L",
    "set K V pxat D;pttl K;get K",
    "exec set K V,incr counter;view get K,get counter;view get counter,mget K L",
    "set K V px T;watch K L;view raft.get K,pttl K,exists L;view get K",
    "watch K;del K;view get K,get L",
    "eval @12 0 T;eval @13 0 T;eval @13 0 T;eval @12 0 T",
    /* The keys job and twin6751 are in the same group of server/kv/kv_removals.h. */
    "watch job;set twin6751 V;del twin6751;exec set job V,del job",
    "watch job;set job V;eval @1 1 job;exec incr counter",
};

/* Appends to a list that is read whole, a reliable queue, and the other types. Values grow to
 * several nodes, so that snapshots and undone scripts share some with later writes. */
static const char *const collection_scripts[] = {
    "rpush log V;rpush log V;lrange log 0 -1",
    "raft.do S N rpush log V;raft.do S P rpush log V;llen log",
    "rpush log V;view llen log,lrange log 0 -1,smembers set;view hgetall hash,llen jobs",
    "watch log;llen log;exec rpush log V,lrange log 0 -1",
    "lpush jobs V;lpush jobs V;rpoplpush jobs busy;lrange jobs 0 -1",
    "raft.do S N rpoplpush jobs busy;raft.do S P rpoplpush jobs busy;rpop busy",
    "lpush jobs V;eval @3 2 jobs log;exec lpop jobs,llen busy",
    "hset hash M V;hset hash M V;hdel hash M;hgetall hash",
    "sadd set M;sadd set M;srem set M;smembers set",
    "zincrby zset T M;zincrby zset T M;zrem zset M;zrange zset 0 -1 withscores",
    "zincrby zset 1 M;zincrby zset 1 M;zpopmin zset;llen zset;llen K",
    ("set w:M V px T;zincrby zset T M;sort_ro zset alpha asc limit 1 9 get w:*;"
     "exec sort zset alpha desc limit 0 4 get w:* store sorted,lrange sorted 0 -1"),
    "set w:M V px T;sort zset alpha asc limit 0 5 get w:* store sorted;lrange sorted 0 -1",
    "xadd stream maxlen 20 * f V;raft.do S N xadd stream maxlen 20 * f V;xrange stream - +",
    ("xadd stream maxlen 20 * f V;xgroup create stream g 0;"
     "xreadgroup group g M count 9 streams stream >;xclaim stream g M 0 I justid;xack stream g I"),
    ("xadd stream maxlen 20 * f V;raft.do S N xreadgroup group g M count 2 streams stream >;"
     "xclaim stream g M T I;xautoclaim stream g M T 0 count 1;exec xpending stream g - + 5"),
    ("xadd stream maxlen 20 * f V;xgroup createconsumer stream g M;"
     "exec xreadgroup group g M count 9 streams stream >,xack stream g I;xinfo consumers stream g"),
};

/* The order and expiry of hash fields. Only `hash` can predate FEATURE_VOLUME. */
static const char *const field_scripts[] = {
    "hsetex map px T fields 1 M V;hsetex map fields 1 M V;hkeys map",
    "hsetex map fields 1 M V;hpexpire map T fields 1 M;hpexpireat map D fields 1 M;hkeys map",
    "raft.do S N hgetdel map fields 1 M;raft.do S P hgetdel map fields 1 M;hpersist map fields 1 M",
    "hsetex map px 9 fields 1 M V;watch map;hgetall map;exec hpersist map fields 1 M,hkeys map",
    ("hsetex map px 1 fields 1 M V;exec hsetex map fields 1 M V,setrange huge 99999999 x;"
     "hgetall map"),
    "hset hash M V;hsetex hash px T fields 1 M V;hpexpireat hash D fields 1 M;hgetall hash",
};

/* Bitmaps, which become paged; a sparse and a dense HyperLogLog; and conditional locks. */
static const char *const string_scripts[] = {
    "setbit bits B 1;setbit bits B 1;getbit bits B;bitcount bits",
    "raft.do S N bitfield bits incrby u8 Y T;raft.do S P setbit bits B 0;get bits",
    "watch bits;setbit mask B 1;exec bitop or mask mask bits,append bits x;setbit mask B 0",
    "exec setbit bits B 1,pfadd visits V,rename bits mask,setrange huge 99999999 x;get bits",
    "pexpire mask T;rename bits mask;setbit bits 7 1;bitcount mask",
    "pfadd visits V;raft.do S N pfadd visits V;pfcount visits",
    "exec set dense H,setbit dense 98431 0;pfadd dense V;pfadd dense V;pfcount dense",
    "set K me nx px T;set K me ifeq me px T;delifeq K me",
    "set K me;raft.do S N delex K ifeq me;raft.do S P delex K ifeq me;get K",
};

/* These end sessions or block writes, and so run less often. */
static const char *const rare_scripts[] = {
    "raft.session close S;mget K L",
    "raft.bind K O;raft.session keepalive O",
    "raft.user set U on;raft.notify T;eval @9 0;exec set K V,eval @9 0",
    "raft.maxmemory T;set K V;raft.do S N incr counter;raft.maxmemory auto",
    "raft.maxmemory T;exec del K,set L V;del L;raft.save;raft.maxmemory auto",
    "raft.user delete U;mget K L",
    "pexpire hash T;rename busy jobs;raft.bind zset S;del log",
    "raft.maxmemory T;rpush log V;sadd set M;lpop log;raft.maxmemory auto",
};

/* Lua scripts whose result changes at FEATURE_LIBRARIES. */
static const char *const library_scripts[] = {
    "eval @4 1 K V;eval @5 1 K;get K",
    "set K V px T;eval @6 0;del L;eval @5 1 L;eval @6 0",
};

/* ACL rules change, and a Lua script reports which calls they allow. */
static const char *const acl_scripts[] = {
    "raft.user set U on resetkeys ~api* A A A;eval @8 1 K",
    "eval @8 1 K;raft.user set U on resetkeys ~api* A;eval @8 1 L;mget K L",
    "raft.user set U on resetkeys ~api* -@all redis-categories A A;eval @8 1 K",
    "raft.user set U on resetkeys ~api* -@all classic-categories A A;eval @8 1 K",
    "raft.user load U on ~api* A A A;eval @8 1 K",
    "set K V;exec eval @8 1 K,get K",
    "eval @8 1 K;get K",
};

static const char *const acl_names[] = {"@all",    "@read",     "@write",      "@fast",
                                        "@string", "@keyspace", "@connection", "get",
                                        "llen",    "del",       "ping"};

/* Each exceeds a limit. From FEATURE_REFUSALS on, that undoes the commands around it. */
static const char *const refused_scripts[] = {
    "exec set K V,del L,setrange huge 99999999 x,incr counter;mget K L;get counter",
    "watch K;exec rpush log V,lpop jobs,hdel hash M,setrange huge 99999999 x;lrange log 0 -1",
    "exec setrange huge 99999999 x,del K;get K",
    "exec pexpire K T,raft.bind L S,setrange huge 99999999 x;pttl K;pttl L",
    "set K V;eval @7 1 K;get K",
};

static const char open_script[] = "raft.session open ttl T";
static const char *const users[CLIENTS] = {"", "ada", "bob"};

/* A pipeline without writes, whose reads a follower may execute or forward. */
static const char reads_script[] = "get K;get K;get K;get K;get K;get K;get K;get K";

struct actor {
    struct actor *neighbour;
    struct client *client;
    struct rng rng;
    const char *user;
    u64 until_ns;
    u64 interval_ns; /* mean time per command */
    u64 due_ns;      /* earliest start of the next script */
    u64 padding_max; /* bytes added to values */
    bool mostly_reads;
    bool uses_libraries;
    bool uses_acl;
    bool uses_fields;

    const char *script; /* what remains of it */
    server_id via;
    u64 gap_ns; /* between its commands, at most */
    u64 keys[2];

    u64 session;  /* the latest that it opened; 1, which is no session, at first */
    bool reopen;  /* the session has ended */
    u64 sequence; /* the highest used in the session */
    u64 revision;
    struct kv_stream_id added;
};

static char *put_number(char *to, u64 number)
{
    return to + value_format_number((i64)number, (u8 *)to);
}

static char *expand(struct actor *actor, char letter, char *to)
{
    struct rng *rng = &actor->rng;
    switch (letter) {
    case 'K':
    case 'L':
        return put_number(stpcpy(to, "api"), actor->keys[letter == 'L']);
    case 'V': {
        size_t padding = rng_range(rng, 0, actor->padding_max);
        memset(to, 'v', padding);
        return put_number(to + padding, rng_next(rng) >> 24);
    }
    case 'M': { /* all but one are integers, so a set may be packed on only some servers */
        u64 member = rng_range(rng, 1, MEMBERS);
        return put_number(stpcpy(to, member < MEMBERS ? "-" : "m"), member);
    }
    case 'T':
        return put_number(to, rng_range(rng, 1, 2000));
    case 'B':
    case 'Y':
        return put_number(to, rng_range(rng, 0, BITMAP_BYTES_MAX) * 8 +
                                  (letter == 'B' ? rng_range(rng, 0, 7) : 0));
    case 'H':
        return stpcpy(to, "HYLL");
    case 'D': {
        u64 date_ns = SIM_WALL_BEGIN_NS + NS_PER_S + actor->client->cluster->world.now_ns;
        return put_number(to, date_ns / NS_PER_MS + rng_range(rng, 1, 500));
    }
    case 'I':
        return to + kv_stream_id_format(actor->added, (u8 *)to);
    case 'R':
        return put_number(to, actor->revision);
    case 'S':
        return put_number(to, actor->session);
    case 'O':
        return put_number(to, actor->neighbour->session);
    case 'N':
        actor->sequence = u64_min(actor->sequence + 1, SEQUENCE_MAX);
        return put_number(to, actor->sequence);
    case 'P':
        return put_number(to, actor->sequence - rng_range(rng, 0, u64_min(2, actor->sequence - 1)));
    case 'A':
        *to = rng_chance(rng, 3, 5) ? '+' : '-';
        return stpcpy(to + 1, acl_names[rng_range(rng, 0, ARRAY_LENGTH(acl_names) - 1)]);
    case 'U':
        return stpcpy(to, actor->user[0] != '\0' ? actor->user : actor->neighbour->user);
    default:
        *to = letter;
        return to + 1;
    }
}

static void send_command(struct actor *actor)
{
    char line[2 * PADDING_MAX]; /* a command has one value at most */
    char *to = line;
    while (*actor->script != '\0' && *actor->script != ';')
        to = expand(actor, *actor->script++, to);
    *to = '\0';
    actor->script += *actor->script == ';';
    actor->due_ns += actor->interval_ns;
    const struct client_request request = {
        .op = CLIENT_COMMAND, .via = actor->via, .key = line, .value = actor->user};
    client_send(actor->client, &request);
}

static void begin_script(struct actor *actor, struct cluster *cluster)
{
    struct rng *rng = &actor->rng;
    if (actor->reopen && rng_chance(rng, 1, 2))
        actor->script = open_script;
    else if (actor->mostly_reads && rng_chance(rng, 7, 8))
        actor->script = reads_script;
    else if (actor->uses_libraries && rng_chance(rng, 1, 6))
        actor->script = library_scripts[rng_range(rng, 0, ARRAY_LENGTH(library_scripts) - 1)];
    else if (actor->uses_acl && rng_chance(rng, 1, 6))
        actor->script = acl_scripts[rng_range(rng, 0, ARRAY_LENGTH(acl_scripts) - 1)];
    else if (actor->uses_fields && rng_chance(rng, 1, 5))
        actor->script = field_scripts[rng_range(rng, 0, ARRAY_LENGTH(field_scripts) - 1)];
    else if (rng_chance(rng, 1, 16))
        actor->script = refused_scripts[rng_range(rng, 0, ARRAY_LENGTH(refused_scripts) - 1)];
    else if (rng_chance(rng, 1, 12))
        actor->script = rare_scripts[rng_range(rng, 0, ARRAY_LENGTH(rare_scripts) - 1)];
    else if (rng_chance(rng, 1, 10))
        actor->script = string_scripts[rng_range(rng, 0, ARRAY_LENGTH(string_scripts) - 1)];
    else if (rng_chance(rng, 1, 3))
        actor->script = collection_scripts[rng_range(rng, 0, ARRAY_LENGTH(collection_scripts) - 1)];
    else
        actor->script = scripts[rng_range(rng, 0, ARRAY_LENGTH(scripts) - 1)];
    if (client_is_idle(actor->client))
        actor->via = cluster_pick(rng, cluster_members_now(cluster));
    actor->gap_ns = rng_range(rng, 0, 2) *
                    (2 * cluster->config.latency.max_ns + cluster->config.disk_sync.max_ns);
    actor->keys[0] = rng_range(rng, 1, KEYS);
    actor->keys[1] = rng_range(rng, 1, KEYS);
    actor->due_ns = cluster->world.now_ns;
}

static void act(void *object, u64 argument)
{
    (void)argument;
    struct actor *actor = object;
    struct cluster *cluster = actor->client->cluster;
    u64 now_ns = cluster->world.now_ns;
    if (now_ns >= actor->until_ns)
        return;
    if (*actor->script == '\0' && actor->client->first == NULL)
        begin_script(actor, cluster);
    if (*actor->script != '\0')
        send_command(actor);
    u64 next_ns = *actor->script != '\0' ? now_ns + rng_range(&actor->rng, 0, actor->gap_ns)
                                         : u64_max(actor->due_ns, now_ns + actor->interval_ns);
    world_at(&cluster->world, next_ns, act, actor, 0);
}

static void observe(void *observer, const struct flight *flight)
{
    struct actor *actor = observer;
    const struct client_answer *answer = &flight->incoming;
    enum kv_command code = flight->request->code;
    if (answer->kind == ANSWER_ERROR && strncmp(answer->text, "NOSESSION", 9) == 0)
        actor->reopen = true;
    if (answer->kind != ANSWER_OK)
        return;
    if (code == KV_RAFT_SESSION && flight->reply.number > 0) {
        actor->session = (u64)flight->reply.number;
        actor->sequence = 1;
        actor->reopen = false;
    } else if (code == KV_XADD) {
        const struct kv_argument id = {flight->incoming_value, flight->incoming_size};
        (void)kv_stream_id_parse(&id, &actor->added, NULL);
    } else if (code == KV_RAFT_GET) {
        const char *colon = memrchr(flight->incoming_value, ':', flight->incoming_size);
        actor->revision = colon != NULL ? strtoull(colon + 1, NULL, 10) : 0;
    }
}

void workload_start(struct cluster *cluster, u64 per_second, u64 duration_ns)
{
    static const char *const names[CLIENTS] = {"api-1", "api-2", "api-3"};
    struct actor *actors = sim_alloc_zero(CLIENTS, sizeof(*actors));
    u64 padding_max = rng_chance(&cluster->load_rng, 1, 3) ? PADDING_MAX : 0;
    /* Always in the upgrade from the only level that has scripts and lacks these features. */
    bool uses_libraries = cluster->config.feature == FEATURE_QUOTAS ||
                          world_stream(&cluster->world, "libraries", 0) % 4 == 0;
    bool draws_budgets =
        cluster->config.feature == 0 && world_stream(&cluster->world, "budgets", 0) % 2 == 0;
    bool uses_acl = world_stream(&cluster->world, "acl", 0) % 3 == 0;
    bool uses_fields = world_stream(&cluster->world, "fields", 0) % 4 == 0;
    cluster_keep(cluster, actors);
    for (u32 i = 0; i < CLIENTS; i++) {
        struct actor *actor = &actors[i];
        *actor = (struct actor){.neighbour = &actors[(i + 1) % CLIENTS],
                                .client = cluster_client(cluster, names[i]),
                                .user = users[i],
                                .until_ns = cluster->world.now_ns + duration_ns,
                                .interval_ns = 1 + CLIENTS * NS_PER_S / u64_max(1, per_second),
                                .padding_max = padding_max,
                                .uses_libraries = uses_libraries,
                                .mostly_reads =
                                    i == 0 && world_stream(&cluster->world, "reader", 0) % 2 == 0,
                                .uses_acl = uses_acl,
                                .uses_fields = uses_fields,
                                .script = "",
                                .session = 1,
                                .reopen = true,
                                .sequence = 1};
        rng_init(&actor->rng, world_stream(&cluster->world, "workload", i));
        actor->client->draws_budgets = draws_budgets;
        actor->client->observe = observe;
        actor->client->observer = actor;
        client_pipeline(actor->client, PIPELINE);
        world_at(&cluster->world, cluster->world.now_ns, act, actor, 0);
    }
}
