/* backlog.c - a client that lets more keys, hash fields or sessions fall due at once than a few
 * entries delete. It then reads and writes those that wait behind the others. The oracle checks
 * every reply. */
#include "common/value.h"
#include "tools/raftsim/checks/checks_see.h"

enum { SESSIONS = 80, PIPELINE = 96, PROBES = 40, LINE_SIZE = 512, WAIT_MS_MAX = 800 };
enum { ROUNDS_BEFORE_RISE_MAX = 60 };

/* Commands are separated by ';'. Capital letters are placeholders:
 *   K, L  two keys     M  a field     S  the last session     N  a number of keys or fields
 *   T     the TTL      E  "px T", or the same as a date     @n as in workload.c
 * The keys of the Lua scripts sort first, so they are deleted first. */
static const char store_keys[] =
    "exec eval @10 0 N E,set api5 1 E,set api6 1 E,set api7 1 E,set api8 1 E,set api9 1 E,"
    "rpush zlist x,pexpire zlist T,sadd zmembers x,pexpire zmembers T,zincrby zscores 1 x,"
    "pexpire zscores T,setbit zbits 7 1,pexpire zbits T";
static const char store_hash[] =
    "exec eval @10 0 N E,hsetex zmap E fields 1 m1 x,hsetex zmap fields 1 m9 x,pexpire zmap T";
static const char store_fields[] =
    "exec eval @11 0 N E,hsetex zmap E fields 1 m1 x,hsetex zmap E fields 1 m2 x,"
    "hsetex zmap E fields 1 m3 x,hsetex zmap fields 1 m9 x";

static const char *const key_probes[] = {
    "get K;mget K L;exists K L;pttl K;raft.get K",
    "scan 0 count 10000",
    "lrange zlist 0 -1;llen zlist;smembers zmembers;zrange zscores 0 -1 withscores;bitcount zbits",
    "eval @6 0;eval @5 1 K",
    "exec get K,exists L,llen zlist,hgetall zmap",
    "watch K;get K;exec get L",
    "watch K;del K;exec get L",
    "view get K,exists L,llen zlist;watch K;get K;view get L",
    "watch K;set K 2 px 1;get L;exec get K",
    "set K 2 nx;set L 2 xx",
    "incr K;append L x;pttl K",
    "persist K;pexpire L 900",
    "rename K L;eval @1 1 K;getdel K",
    "lpop zlist;sadd zmembers y;zpopmin zscores;setbit zbits 7 0",
    "exec set K 3,del L,setrange huge 99999999 x;mget K L",
};

static const char *const field_probes[] = {
    "hgetall zmap;hkeys zmap;hget zmap M",
    "exec hget zmap M,hgetall zmap",
    "watch zmap;hget zmap M;exec hgetall zmap",
    "watch zmap;view hget zmap M,hgetall zmap",
    "hsetex zmap fields 1 M y;hkeys zmap",
    "hdel zmap M;hgetdel zmap fields 1 M",
    "hpersist zmap fields 1 M;hpexpire zmap 900 fields 1 M",
    "exec hgetdel zmap fields 1 M,setrange huge 99999999 x;hgetall zmap",
};

static const char *const session_probes[] = {
    "get api5;pttl api5;exists api5;mget api5 api6",
    "get api5;get api5;set api5 other nx;raft.session keepalive S",
    "get api5;raft.do S 1 incr api6",
    "watch api5;get api5;raft.bind api6 S;exec get api5",
};

struct backlog_client {
    struct client *client;
    struct rng rng;
    u64 until_ns;
    u64 next_round_ns;
    server_id via;
    u64 ttl_ms;
    bool dated;
    u64 sessions[SESSIONS]; /* opened in this round */
    u32 session_count;
    const char *const *probes; /* of this round */
    u32 probe_count;
    u32 probes_left;
    u32 rounds;           /* before the rise of the level */
    u32 pending_upgrades; /* that may be about to happen */
};

static char *put_number(char *to, u64 number)
{
    return to + value_format_number((i64)number, (u8 *)to);
}

/* By the wall clock of the server that gets the commands. */
static u64 date_ms(const struct backlog_client *self)
{
    const struct cluster *cluster = self->client->cluster;
    const struct skewed_clock *clock = &cluster->servers[self->via].clock;
    u64 local_ns = skewed_clock_local_ns(clock, cluster->world.now_ns);
    return (SIM_WALL_BEGIN_NS + (u64)clock->wall_offset_ns + local_ns) / NS_PER_MS;
}

static char *expand(struct backlog_client *self, char letter, const u64 keys[2], char *to)
{
    switch (letter) {
    case 'K':
    case 'L':
        return put_number(stpcpy(to, "api"), keys[letter == 'L']);
    case 'M':
        return put_number(stpcpy(to, "m"), rng_range(&self->rng, 1, 3));
    case 'S':
        return put_number(to, self->sessions[self->session_count - 1]);
    case 'N': /* the model's hashes stay ordered: at most 512 fields in each of four */
        return put_number(to, rng_range(&self->rng, 1100, 2040));
    case 'T':
        return put_number(to, self->ttl_ms);
    case 'E':
        return self->dated ? put_number(stpcpy(to, "pxat "), date_ms(self) + self->ttl_ms)
                           : put_number(stpcpy(to, "px "), self->ttl_ms);
    default:
        *to = letter;
        return to + 1;
    }
}

static void send_script(struct backlog_client *self, const char *script)
{
    const u64 keys[2] = {rng_range(&self->rng, 5, 9), rng_range(&self->rng, 5, 9)};
    while (*script != '\0') {
        char line[LINE_SIZE];
        char *to = line;
        while (*script != '\0' && *script != ';')
            to = expand(self, *script++, keys, to);
        *to = '\0';
        script += *script == ';';
        const struct client_request request = {
            .op = CLIENT_COMMAND, .via = self->via, .key = line, .value = ""};
        client_send(self->client, &request);
    }
}

static void observe(void *observer, const struct flight *flight)
{
    struct backlog_client *self = observer;
    if (flight->incoming.kind == ANSWER_OK && flight->request->code == KV_RAFT_SESSION &&
        flight->reply.number > 0 && self->session_count < SESSIONS)
        self->sessions[self->session_count++] = (u64)flight->reply.number;
}

static void expect_probes(struct backlog_client *self, const char *const *probes, u32 count)
{
    self->probes = probes;
    self->probe_count = count;
    self->probes_left = PROBES;
}

/* One burst renews all sessions, so that they fall due together. The last one holds a lock. */
static void renew_sessions(struct backlog_client *self)
{
    u32 count = self->session_count;
    for (self->session_count = 1; self->session_count < count; self->session_count++)
        send_script(self, "raft.session keepalive S");
    send_script(self, "set api5 1 session S");
    expect_probes(self, session_probes, ARRAY_LENGTH(session_probes));
}

static void begin_round(struct backlog_client *self, struct cluster *cluster)
{
    struct rng *rng = &self->rng;
    u64 kind = rng_range(rng, 0, 5);
    self->via = cluster_pick(rng, cluster_members_now(cluster));
    self->session_count = 0;
    self->dated = rng_chance(rng, 1, 3);
    /* A longer TTL leaves time for a fault. */
    self->ttl_ms = !self->dated && rng_chance(rng, 1, 2) ? 1 : rng_range(rng, 50, 600);
    self->next_round_ns = cluster->world.now_ns + rng_range(rng, 1, WAIT_MS_MAX) * NS_PER_MS;
    if (kind <= 2) {
        send_script(self, store_keys);
        expect_probes(self, key_probes, ARRAY_LENGTH(key_probes));
    } else if (kind <= 4) {
        send_script(self, kind == 3 ? store_hash : store_fields);
        expect_probes(self, field_probes, ARRAY_LENGTH(field_probes));
    } else {
        self->ttl_ms = rng_range(rng, 300, 900);
        for (u32 i = 0; i < SESSIONS; i++)
            send_script(self, "raft.session open ttl T");
    }
}

static void take_turn(void *object, u64 argument)
{
    (void)argument;
    struct backlog_client *self = object;
    struct cluster *cluster = self->client->cluster;
    u64 now_ns = cluster->world.now_ns;
    u64 round_trip_ns = 2 * cluster->config.latency.max_ns + cluster->config.disk_sync.max_ns;
    u64 wait_ns = 2 * NS_PER_MS;
    if (now_ns >= self->until_ns)
        return;
    if (self->probes_left > 0) {
        if (client_queued_count(self->client) == 0)
            send_script(self, self->probes[rng_range(&self->rng, 0, self->probe_count - 1)]);
        if (--self->probes_left == 0)
            self->session_count = 0;
        wait_ns = rng_range(&self->rng, 1, round_trip_ns / 8 + 1);
    } else if (client_is_idle(self->client)) {
        if (self->session_count > 0)
            renew_sessions(self);
        else if (now_ns >= self->next_round_ns)
            begin_round(self, cluster);
        if (self->probes_left > 0)
            wait_ns = self->ttl_ms * NS_PER_MS;
    }
    world_at(&cluster->world, now_ns + wait_ns, take_turn, self, 0);
}

static u32 old_members(const struct cluster *cluster)
{
    u32 old = 0;
    for (server_id id = 1; id <= cluster->count; id++)
        old += cluster_set_has(cluster_members_now(cluster), id) && !cluster->servers[id].upgraded;
    return old;
}

/* Renews a backlog at the leader until the level has risen. */
static void await_rise(void *object, u64 argument)
{
    (void)argument;
    struct backlog_client *self = object;
    struct cluster *cluster = self->client->cluster;
    u64 grace_ns = old_members(cluster) == 0 ? NS_PER_S : 0; /* for the last restart */
    if (cluster->world.now_ns >= self->until_ns + grace_ns ||
        self->rounds == ROUNDS_BEFORE_RISE_MAX ||
        cluster->checks.acknowledged.model.now.level == FEATURE_NEWEST)
        return;
    if (client_is_idle(self->client) && old_members(cluster) <= self->pending_upgrades &&
        (self->via = cluster_leader(cluster)) != SERVER_NONE) {
        self->rounds++;
        self->ttl_ms = 1;
        send_script(self, store_keys);
        send_script(self, key_probes[0]);
    }
    world_at(&cluster->world, cluster->world.now_ns + NS_PER_MS, await_rise, self, 0);
}

static struct backlog_client *start(struct cluster *cluster, u64 duration_ns,
                                    void (*act)(void *object, u64 argument))
{
    char name[32];
    u64 number = ++cluster->holder_count;
    struct backlog_client *self = sim_alloc_zero(1, sizeof(*self));
    cluster_keep(cluster, self);
    *put_number(stpcpy(name, "backlog-"), number) = '\0';
    self->client = cluster_client(cluster, name);
    self->client->observe = observe;
    self->client->observer = self;
    self->until_ns = cluster->world.now_ns + duration_ns;
    client_pipeline(self->client, PIPELINE);
    rng_init(&self->rng, world_stream(&cluster->world, "backlogs", number));
    world_at(&cluster->world, cluster->world.now_ns + 1, act, self, 0);
    return self;
}

void cluster_backlogs(struct cluster *cluster, u64 duration_ns)
{
    (void)start(cluster, duration_ns, take_turn);
    if (cluster->config.feature != 0)
        (void)start(cluster, duration_ns, await_rise);
}

void cluster_backlog_before_upgrade(struct cluster *cluster, u64 duration_ns)
{
    start(cluster, duration_ns, await_rise)->pending_upgrades = 1;
}
