/* census.c - see census.h. */
#include "server/clients/push/census.h"

#include "common/clock.h"
#include "common/memory.h"
#include "common/sockets.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#define TICK_NS (500 * NS_PER_MS)

/* An isolated server's counts must expire before its subscribers are shed and counted elsewhere. */
enum { SILENT_TICKS_MAX = 3 };
enum { HEADER_SIZE = 14, TOPIC_HEADER_SIZE = 9 };
enum census_flag {
    /* 1 is reserved: servers before 0.8.0 set it in redis-mode all. */
    CENSUS_UNWANTED = 2 /* the counts serve only receipts; never set below FEATURE_DUE_KEYS */
};

struct remote_topic {
    struct topic_link link;
    u32 total;
    u32 slots;               /* a bit for each count that is not 0 */
    u32 counts[SERVERS_MAX]; /* by position in census->peers */
    u32 size;
    u8 name[];
};

/* A digest is the sum of these over all subscriptions. */
static u64 digest_term(enum topic_kind kind, const struct kv_argument *name)
{
    return XXH3_64bits_withSeed(name->data, name->size, kind);
}

/* ---- sending ---- */

static void send_message(struct census *census, enum control_type type, server_id server,
                         struct buffer *message)
{
    message->data[0] = (u8)type;
    message->data[1] = census->is_wanted ? 0 : CENSUS_UNWANTED;
    store_u32(message->data + 2, server);
    store_u64(message->data + 6, census->digest);
    pubsub_send_control(census->pubsub, &(struct kv_argument){message->data, (u32)message->size});
    buffer_deinit(message);
    buffer_init(message);
}

static void begin_message(struct buffer *message)
{
    static const u8 header[HEADER_SIZE];
    if (message->size == 0)
        buffer_append(message, header, sizeof(header));
}

static void append_topic(struct census *census, enum topic_kind kind,
                         const struct kv_argument *name, u32 count)
{
    u8 header[TOPIC_HEADER_SIZE] = {(u8)kind};
    store_u32(header + 1, count);
    store_u32(header + 5, name->size);
    begin_message(&census->message);
    buffer_append(&census->message, header, sizeof(header));
    buffer_append(&census->message, name->data, name->size);
}

static void note_change(void *context, enum topic_kind kind, const struct kv_argument *name,
                        u32 count, bool gained)
{
    struct census *census = context;
    census->changes++;
    if (!census->is_sending)
        return;
    census->digest += gained ? digest_term(kind, name) : 0 - digest_term(kind, name);
    append_topic(census, kind, name, count);
}

void census_send_changes(struct census *census)
{
    if (census->message.size > 0)
        send_message(census, CONTROL_CENSUS_CHANGES, census->self, &census->message);
}

struct visit {
    struct census *census;
    enum topic_kind kind;
};

static void append_own_topic(void *context, const struct kv_argument *name)
{
    const struct visit *visit = context;
    u32 count = subscribers_count(&visit->census->pubsub->subscribers, visit->kind, name);
    visit->census->digest += count * digest_term(visit->kind, name);
    append_topic(visit->census, visit->kind, name, count);
}

static void send_all(struct census *census)
{
    buffer_clear(&census->message);
    begin_message(&census->message);
    census->digest = 0;
    for (enum topic_kind kind = 0; kind < TOPIC_KINDS; kind++)
        subscribers_each_channel(&census->pubsub->subscribers, kind, append_own_topic,
                                 &(struct visit){census, kind});
    send_message(census, CONTROL_CENSUS_ALL, census->self, &census->message);
    census->is_sending = true;
    census->all_are_due = false;
}

/* At most once per tick. */
static void request_all(struct census *census, struct census_peer *peer)
{
    if (peer->requested)
        return;
    peer->requested = true;
    struct buffer request;
    buffer_init(&request);
    begin_message(&request);
    send_message(census, CONTROL_CENSUS_REQUEST, peer->id, &request);
}

/* ---- the copy of the other servers' counts ---- */

static struct kv_argument name_of(const struct remote_topic *topic)
{
    return (struct kv_argument){topic->name, topic->size};
}

static u64 hash_name(const struct census *census, const struct kv_argument *name)
{
    return XXH3_64bits_withSeed(name->data, name->size, census->pubsub->subscribers.seed);
}

static struct remote_topic *find_topic(const struct census *census, enum topic_kind kind,
                                       const struct kv_argument *name)
{
    struct topic_link *link = topic_table_first(&census->topics[kind], hash_name(census, name));
    for (; link != NULL; link = topic_table_next(link)) {
        struct remote_topic *topic = CONTAINER_OF(link, struct remote_topic, link);
        const struct kv_argument own = name_of(topic);
        if (kv_argument_equals(&own, name))
            return topic;
    }
    return NULL;
}

/* Frees a topic that has no subscriber left. */
static void set_count(struct census *census, u32 slot, enum topic_kind kind,
                      struct remote_topic *topic, u32 count)
{
    const struct kv_argument name = name_of(topic);
    census->peers[slot].digest += ((u64)count - topic->counts[slot]) * digest_term(kind, &name);
    census->changes++;
    topic->total += count - topic->counts[slot];
    topic->counts[slot] = count;
    topic->slots = (topic->slots & ~(1U << slot)) | (u32)(count > 0) << slot;
    if (topic->total > 0)
        return;
    topic_table_remove(&census->topics[kind], &topic->link);
    memory_free(topic);
}

static void clear_counts(struct census *census, u32 slot)
{
    for (enum topic_kind kind = 0; kind < TOPIC_KINDS; kind++) {
        /* The table's capacity drops to 0 with its last topic. */
        const struct topic_table *table = &census->topics[kind];
        for (u32 i = 0; i < table->capacity; i++) {
            for (struct topic_link *link = table->buckets[i], *next; link != NULL; link = next) {
                struct remote_topic *topic = CONTAINER_OF(link, struct remote_topic, link);
                next = link->next;
                if (topic->counts[slot] > 0)
                    set_count(census, slot, kind, topic, 0);
            }
        }
    }
}

/* Stops at a malformed topic; the digest then differs. */
static void take_topics(struct census *census, u32 slot, const u8 *at, size_t left)
{
    while (left >= TOPIC_HEADER_SIZE && at[0] < TOPIC_KINDS &&
           load_u32(at + 5) <= left - TOPIC_HEADER_SIZE) {
        enum topic_kind kind = at[0];
        const struct kv_argument name = {at + TOPIC_HEADER_SIZE, load_u32(at + 5)};
        struct remote_topic *topic = find_topic(census, kind, &name);
        if (topic == NULL) {
            topic = memory_alloc_zero(1, sizeof(*topic) + name.size);
            topic->size = name.size;
            memcpy(topic->name, name.data, name.size);
            topic_table_add(&census->topics[kind], &topic->link, hash_name(census, &name));
        }
        set_count(census, slot, kind, topic, load_u32(at + 1));
        at += TOPIC_HEADER_SIZE + name.size;
        left -= TOPIC_HEADER_SIZE + name.size;
    }
}

/* SERVERS_MAX if there is none. */
static u32 find_slot(const struct census *census, server_id id)
{
    u32 slot = 0;
    while (slot < SERVERS_MAX && census->peers[slot].id != id)
        slot++;
    return slot;
}

/* The server's slot, which may be a new one. SERVERS_MAX if none is free. */
static u32 take_slot(struct census *census, server_id id)
{
    u32 slot = find_slot(census, id);
    if (slot == SERVERS_MAX)
        slot = find_slot(census, SERVER_NONE);
    if (slot == SERVERS_MAX)
        return slot;
    census->peers[slot].id = id;
    census->slot_end = slot < census->slot_end ? census->slot_end : slot + 1;
    return slot;
}

void census_take(struct census *census, const struct kv_argument *message)
{
    const u8 *header = message->data;
    if (message->size < HEADER_SIZE)
        return;
    server_id id = load_u32(header + 2);
    census->is_wanted |= (header[1] & CENSUS_UNWANTED) == 0;
    census->all_are_due |= header[0] == CONTROL_CENSUS_REQUEST && id == census->self;
    if (header[0] == CONTROL_CENSUS_REQUEST || id == SERVER_NONE)
        return;
    u32 slot = take_slot(census, id);
    if (slot == SERVERS_MAX)
        return;
    struct census_peer *peer = &census->peers[slot];
    peer->silent_ticks = 0;
    if (header[0] == CONTROL_CENSUS_ALL)
        clear_counts(census, slot);
    take_topics(census, slot, header + HEADER_SIZE, message->size - HEADER_SIZE);
    peer->is_exact = peer->digest == load_u64(header + 6);
    if (!peer->is_exact)
        request_all(census, peer);
}

/* ---- the port's rounds ---- */

void census_init(struct census *census, struct pubsub *pubsub, server_id self, enum redis_mode mode)
{
    *census = (struct census){
        .pubsub = pubsub, .self = self, .mode = mode, .is_wanted = mode == REDIS_MODE_STANDALONE};
    buffer_init(&census->message);
    pubsub->subscribers.changed = note_change;
    pubsub->subscribers.context = census;
}

void census_deinit(struct census *census)
{
    for (u32 slot = 0; slot < SERVERS_MAX; slot++)
        if (census->peers[slot].id != SERVER_NONE)
            clear_counts(census, slot);
    buffer_deinit(&census->message);
}

/* A server without subscribers sends nothing, and its empty copy stays valid. */
static bool is_known_empty(const struct census_peer *peer)
{
    return peer->is_exact && peer->digest == 0;
}

static void expire_peers(struct census *census, bool (*is_connected)(void *context, server_id peer),
                         void *context)
{
    for (u32 slot = 0; slot < SERVERS_MAX; slot++) {
        struct census_peer *peer = &census->peers[slot];
        peer->requested = false;
        if (peer->id != SERVER_NONE &&
            ((!is_known_empty(peer) && ++peer->silent_ticks > SILENT_TICKS_MAX) ||
             (is_connected != NULL && !is_connected(context, peer->id)))) {
            clear_counts(census, slot);
            *peer = (struct census_peer){0};
        }
    }
}

static bool needs_ticks(const struct census *census)
{
    if (find_slot(census, SERVER_NONE) == SERVERS_MAX) /* former members may still have slots */
        return true;
    for (u32 slot = 0; census->digest == 0 && slot < census->slot_end; slot++)
        if (census->peers[slot].id != SERVER_NONE &&
            (!is_known_empty(&census->peers[slot]) || census->peers[slot].requested))
            return true;
    return census->digest != 0;
}

void census_work(struct census *census, u64 now_ns,
                 bool (*is_connected)(void *context, server_id peer), void *context)
{
    if (census->next_tick_ns != 0 && now_ns >= census->next_tick_ns) {
        census->next_tick_ns = 0;
        expire_peers(census, is_connected, context);
        if (census->digest != 0)
            begin_message(&census->message);
    }
    if (!census->is_sending || census->all_are_due)
        send_all(census);
    census_send_changes(census);
    if (census->next_tick_ns == 0 && needs_ticks(census))
        census->next_tick_ns = now_ns + TICK_NS;
}

int census_timeout_ms(const struct census *census, u64 now_ns)
{
    return census->next_tick_ns == 0 ? -1 : poller_timeout_ms(census->next_tick_ns, now_ns);
}

/* ---- counts ---- */

static bool counts_all_servers(const struct census *census)
{
    return census->mode == REDIS_MODE_STANDALONE;
}

u32 census_count(const struct census *census, enum topic_kind kind, const struct kv_argument *name)
{
    if (!counts_all_servers(census) || census->topics[kind].count == 0)
        return 0;
    const struct remote_topic *topic = find_topic(census, kind, name);
    return topic != NULL ? topic->total : 0;
}

u32 census_topics(const struct census *census, enum topic_kind kind)
{
    return counts_all_servers(census) ? census->topics[kind].count : 0;
}

static void match_patterns(const struct census *census, const struct kv_argument *channel,
                           struct census_match *match)
{
    const struct topic_table *table = &census->topics[TOPIC_PATTERN];
    u64 steps = TOPIC_STEPS_MAX;
    for (u32 i = 0; i < table->capacity; i++) {
        for (struct topic_link *link = table->buckets[i]; link != NULL; link = link->next) {
            const struct remote_topic *topic = CONTAINER_OF(link, struct remote_topic, link);
            const struct kv_argument pattern = name_of(topic);
            bool matches = kv_glob_match(&pattern, channel, &steps);
            match->count += matches && steps > 0 ? topic->total : 0;
            match->slots |= matches || steps == 0 ? topic->slots : 0;
        }
    }
}

struct census_match census_match(const struct census *census, const struct kv_argument *channel,
                                 bool sharded)
{
    enum topic_kind kind = sharded ? TOPIC_SHARD : TOPIC_CHANNEL;
    const struct remote_topic *topic =
        census->topics[kind].count > 0 ? find_topic(census, kind, channel) : NULL;
    struct census_match match = {0};
    if (topic != NULL)
        match = (struct census_match){topic->total, topic->slots};
    if (!sharded)
        match_patterns(census, channel, &match);
    if (!counts_all_servers(census))
        match.count = 0;
    return match;
}

bool census_may_listen(struct census *census, struct census_match match, server_id id)
{
    u32 slot = take_slot(census, id);
    if (slot == SERVERS_MAX)
        return true;
    if (!census->peers[slot].is_exact)
        request_all(census, &census->peers[slot]);
    return !census->peers[slot].is_exact || (match.slots >> slot & 1) != 0;
}

void census_each_remote_only(const struct census *census, enum topic_kind kind,
                             void (*each)(void *context, const struct kv_argument *name),
                             void *context)
{
    const struct topic_table *table = &census->topics[kind];
    for (u32 i = 0; counts_all_servers(census) && i < table->capacity; i++) {
        for (struct topic_link *link = table->buckets[i]; link != NULL; link = link->next) {
            const struct kv_argument name = name_of(CONTAINER_OF(link, struct remote_topic, link));
            if (subscribers_count(&census->pubsub->subscribers, kind, &name) == 0)
                each(context, &name);
        }
    }
}
