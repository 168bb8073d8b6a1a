/* kv_sections.c - what the machine keeps beside its keys, in a taken state (kv_snapshot.c).
 *
 * Whatever decides what later commands do must be in a snapshot, or a server that got one would do
 * something else than the others. What is kept beside keys is small, so it is copied at once when
 * the snapshot begins. Each kind has a number, a function that writes it, and one that reads it:
 *
 *   1 removals: u64 index of the entry that removed all keys last; then for each group of keys of
 *     which one was removed since, in order: u32 group, u64 index (kv_removals.h)
 *   2 clients' sessions: kv_sessions.h
 *   3 users: kv_users.h
 *   4 whose the sessions are: kv_sessions.h
 *   5 quotas, always present from FEATURE_QUOTAS on: u64 maxmemory, struct quota (common/quota.h)
 *   6 for each database, u64 index of its last FLUSHDB
 *   7 the script cache: kv_scripts.h
 *   8 recent removals, from FEATURE_LIBRARIES on, oldest first: u64 name, u64 index
 *   9 u64 UUID of the last cluster that logged a script, from FEATURE_REFUSALS on
 *  10 from FEATURE_REFUSALS on: u64 overdraft, u8 whether the derived quota deducts structures
 *  11 from FEATURE_VOLUME on: u32 classes of keyspace events, if RAFT.NOTIFY has set them
 *  12 from FEATURE_VOLUME on: u64 log time and u64 date of the anchor, u8 whether it is stale
 *  13 from FEATURE_VOLUME on: the three u64 of struct machine_save
 *  14 from FEATURE_DUE_KEYS on, while anything is due: the two u64 of struct kv_passed
 *  15 from FEATURE_DUE_KEYS on: for each removal in section 8, u64 index of the key's last change
 *  16 from FEATURE_EVICTION on, unless all is 0: u8 policy and u16 spared databases of
 *     RAFT.EVICTION, u8 whether it has set the first, u8 the same for the second, u64 mark
 *  17 from FEATURE_EVICTION on: the lanes of gateways (lanes/kv_lanes.h)
 *  18 from FEATURE_EVICTION on: the channels of published messages (kv_channels.h), whose newest
 *     stamp is their count
 *  19 from FEATURE_EVICTION on, unless all are 0: u64 `messages_before` of each user
 *
 * A kind that is not known makes the state one that cannot be read: it would be lost. */
#include "server/kv/snapshot/kv_snapshot.h"

#include "server/kv/eviction/kv_eviction.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

enum { SECTION_HEAD_SIZE = 8, REMOVAL_SIZE = 12, RECENT_SIZE = 16, WRITTEN_SIZE = 8 };

/* Upper bounds of the encodings. A cached reply takes fewer bytes than its cost. */
enum {
    FIXED_SIZE_MAX = 64, /* of the fixed-size fields of a user, a session or a section */
    USER_SIZE_MAX = FIXED_SIZE_MAX + KV_USER_NAME_MAX +
                    KV_USER_PASSWORDS_MAX * (KV_SALT_SIZE + SHA256_SIZE) +
                    KV_USER_PATTERNS_MAX * (2 + KV_USER_PATTERN_MAX) + KV_RULES_SIZE_MAX,
    SESSIONS_SIZE_MAX =
        KV_SESSIONS_MAX * (FIXED_SIZE_MAX + KV_USER_NAME_MAX) + KV_SESSIONS_COST_MAX,
    SCRIPTS_SIZE_MAX = KV_SCRIPTS_MAX * FIXED_SIZE_MAX + KV_SCRIPTS_BYTES_MAX,
    MESSAGES_SIZE_MAX = KV_CHANNELS_SIZE_MAX + KV_USERS_MAX * 8,
    CONTENTS_SIZE_MAX = SCRIPTS_SIZE_MAX + KV_DATABASES * 8 + KV_REMOVED_GROUPS * REMOVAL_SIZE +
                        KV_RECENT_REMOVALS_MAX * (RECENT_SIZE + WRITTEN_SIZE) +
                        KV_USERS_MAX * USER_SIZE_MAX + SESSIONS_SIZE_MAX +
                        KV_LANES_MAX * KV_LANE_RECORD_SIZE
};

enum section_kind {
    SECTION_REMOVALS = 1,
    SECTION_SESSIONS = 2,
    SECTION_USERS = 3,
    SECTION_OWNERS = 4,
    SECTION_QUOTA = 5,
    SECTION_FLUSHES = 6,
    SECTION_SCRIPTS = 7,
    SECTION_RECENT = 8,
    SECTION_SCRIPT_CLUSTER = 9,
    SECTION_QUOTA_STATE = 10,
    SECTION_NOTIFY = 11,
    SECTION_ANCHOR = 12,
    SECTION_SAVE = 13,
    SECTION_PASSED = 14,
    SECTION_WRITTEN = 15,
    SECTION_EVICTION = 16,
    SECTION_LANES = 17,
    SECTION_MESSAGES = 18,
    SECTION_USER_MESSAGES = 19
};

struct section {
    enum section_kind kind;
    void (*write)(const struct kv *kv, struct buffer *to);
    bool (*read)(struct kv *kv, const u8 *data, size_t size);
};

/* ---- removals ---- */

static void write_removals(const struct kv *kv, struct buffer *to)
{
    size_t begin = to->size;
    u8 *at = buffer_reserve(to, 8 + (size_t)KV_REMOVED_GROUPS * REMOVAL_SIZE);
    store_u64(at, kv->cleared);
    at += 8;
    for (u32 group = 0; group < KV_REMOVED_GROUPS; group++) {
        if (kv->removals.groups[group] <= kv->cleared)
            continue;
        store_u32(at, group);
        store_u64(at + 4, kv->removals.groups[group]);
        at += REMOVAL_SIZE;
    }
    size_t size = (size_t)(at - (to->data + begin));
    to->size += size == 8 && kv->cleared == 0 ? 0 : size;
}

static bool read_removals(struct kv *kv, const u8 *data, size_t size)
{
    if (size < 8 || (size - 8) % REMOVAL_SIZE != 0)
        return false;
    kv->cleared = load_u64(data);
    u32 next = 0;
    for (size_t at = 8; at < size; at += REMOVAL_SIZE) {
        u32 group = load_u32(data + at);
        u64 index = load_u64(data + at + 4);
        if (group < next || group >= KV_REMOVED_GROUPS || index <= kv->cleared)
            return false;
        kv->removals.groups[group] = index;
        next = group + 1;
    }
    return true;
}

static void write_recent(const struct kv *kv, struct buffer *to)
{
    for (u32 i = 0; i < kv->removals.count; i++) {
        const struct kv_removal removal = kv_removals_at(&kv->removals, i);
        u8 *at = buffer_reserve(to, RECENT_SIZE);
        store_u64(at, removal.name);
        store_u64(at + 8, removal.index);
        to->size += RECENT_SIZE;
    }
}

static bool read_recent(struct kv *kv, const u8 *data, size_t size)
{
    if (size == 0 || size % RECENT_SIZE != 0 || size / RECENT_SIZE > KV_RECENT_REMOVALS_MAX)
        return false;
    u64 previous = 0;
    for (size_t at = 0; at < size; at += RECENT_SIZE) {
        u64 index = load_u64(data + at + 8);
        const struct kv_removal removal = {load_u64(data + at), index, index};
        if (removal.index < previous)
            return false;
        kv_removals_add(&kv->removals, removal);
        previous = removal.index;
    }
    return true;
}

static void write_written(const struct kv *kv, struct buffer *to)
{
    u8 *at = buffer_reserve(to, (size_t)kv->removals.count * WRITTEN_SIZE);
    bool differs = false;
    for (u32 i = 0; i < kv->removals.count; i++) {
        const struct kv_removal removal = kv_removals_at(&kv->removals, i);
        store_u64(at + (size_t)i * WRITTEN_SIZE, removal.written);
        differs |= removal.written != removal.index;
    }
    to->size += differs ? (size_t)kv->removals.count * WRITTEN_SIZE : 0;
}

static bool read_written(struct kv *kv, const u8 *data, size_t size)
{
    if (size != (size_t)kv->removals.count * WRITTEN_SIZE)
        return false;
    bool differs = false;
    for (u32 i = 0; i < kv->removals.count; i++) {
        struct kv_removal *removal = &kv->removals.recent[i]; /* the ring has not wrapped */
        removal->written = load_u64(data + (size_t)i * WRITTEN_SIZE);
        if (removal->written > removal->index)
            return false;
        differs |= removal->written != removal->index;
    }
    return differs;
}

/* ---- clients' sessions ---- */

static void write_sessions(const struct kv *kv, struct buffer *to)
{
    if (kv->sessions.count > 0)
        kv_sessions_encode(&kv->sessions, to);
}

static bool read_sessions(struct kv *kv, const u8 *data, size_t size)
{
    return kv_sessions_decode(&kv->sessions, data, size);
}

static void write_owners(const struct kv *kv, struct buffer *to)
{
    kv_sessions_encode_owners(&kv->sessions, to);
}

static bool read_owners(struct kv *kv, const u8 *data, size_t size)
{
    return kv_sessions_decode_owners(&kv->sessions, data, size);
}

/* ---- lanes ---- */

static void write_lanes(const struct kv *kv, struct buffer *to)
{
    kv_lanes_encode(&kv->lanes, to);
}

static bool read_lanes(struct kv *kv, const u8 *data, size_t size)
{
    return kv_lanes_decode(&kv->lanes, data, size);
}

/* ---- users ---- */

static void write_users(const struct kv *kv, struct buffer *to)
{
    if (kv->users != NULL)
        kv_users_encode(kv->users, to);
}

static bool read_users(struct kv *kv, const u8 *data, size_t size)
{
    kv->users = kv_users_decode(data, size);
    return kv->users != NULL;
}

/* ---- quotas ---- */

static void write_quota(const struct kv *kv, struct buffer *to)
{
    u8 bytes[8 + QUOTA_SIZE_MAX];
    if (!kv_level(kv)->has_quotas)
        return;
    store_u64(bytes, kv->quota.maxmemory);
    buffer_append(to, bytes, 8 + quota_encode(&kv->quota.logged, bytes + 8));
}

static bool read_quota(struct kv *kv, const u8 *data, size_t size)
{
    if (size < 8)
        return false;
    kv->restoring.with_quota = true;
    kv->quota.maxmemory = load_u64(data);
    return quota_decode(data + 8, size - 8, &kv->quota.logged);
}

static void write_quota_state(const struct kv *kv, struct buffer *to)
{
    u8 bytes[9];
    store_u64(bytes, kv->quota.overdraft_bytes);
    bytes[8] = kv->quota.deducts_structure;
    if (kv->quota.overdraft_bytes != 0 || kv->quota.deducts_structure)
        buffer_append(to, bytes, sizeof(bytes));
}

static bool read_quota_state(struct kv *kv, const u8 *data, size_t size)
{
    if (size != 9 || data[8] > 1)
        return false;
    kv->quota.overdraft_bytes = load_u64(data);
    kv->quota.deducts_structure = data[8] != 0;
    return kv->quota.overdraft_bytes != 0 || kv->quota.deducts_structure;
}

static bool has_eviction_state(const struct kv_eviction *eviction)
{
    return eviction->has_policy || eviction->has_databases || eviction->mark_bytes != 0;
}

static void write_eviction(const struct kv *kv, struct buffer *to)
{
    const struct kv_eviction *eviction = &kv->eviction;
    u8 bytes[13] = {eviction->chosen.policy, [3] = eviction->has_policy, eviction->has_databases};
    store_u16(bytes + 1, eviction->chosen.spared);
    store_u64(bytes + 5, eviction->mark_bytes);
    if (has_eviction_state(eviction))
        buffer_append(to, bytes, sizeof(bytes));
}

static bool read_eviction(struct kv *kv, const u8 *data, size_t size)
{
    if (size != 13 || data[0] >= EVICTION_POLICIES || data[3] > 1 || data[4] > 1)
        return false;
    kv->eviction = (struct kv_eviction){.chosen = {data[0], load_u16(data + 1)},
                                        .has_policy = data[3] != 0,
                                        .has_databases = data[4] != 0,
                                        .mark_bytes = load_u64(data + 5)};
    return has_eviction_state(&kv->eviction);
}

/* ---- dates ---- */

static void write_anchor(const struct kv *kv, struct buffer *to)
{
    u8 bytes[17];
    store_u64(bytes, kv->anchor.time_ns);
    store_u64(bytes + 8, kv->anchor.date_ms);
    bytes[16] = kv->anchor_is_stale;
    if (kv->anchor.date_ms != 0)
        buffer_append(to, bytes, sizeof(bytes));
}

static bool read_anchor(struct kv *kv, const u8 *data, size_t size)
{
    if (size != 17 || data[16] > 1)
        return false;
    kv->anchor = (struct machine_anchor){load_u64(data), load_u64(data + 8)};
    kv->anchor_is_stale = data[16] != 0;
    return kv->anchor.date_ms != 0;
}

/* Without a backlog, the clocks hide nothing until the next entry sets them. */
static void write_passed(const struct kv *kv, struct buffer *to)
{
    u8 bytes[16];
    store_u64(bytes, kv->passed.time_ns);
    store_u64(bytes + 8, kv->passed.date_ms);
    if (kv->passed.date_ms != 0 || kv_has_backlog(kv))
        buffer_append(to, bytes, sizeof(bytes));
}

static bool read_passed(struct kv *kv, const u8 *data, size_t size)
{
    if (size != 16)
        return false;
    kv->passed = (struct kv_passed){load_u64(data), load_u64(data + 8)};
    return kv->passed.time_ns != 0;
}

static void write_save(const struct kv *kv, struct buffer *to)
{
    u8 bytes[24];
    store_u64(bytes, kv->save.index);
    store_u64(bytes + 8, kv->save.date_s);
    store_u64(bytes + 16, kv->save.previous_s);
    if (kv->save.date_s != 0)
        buffer_append(to, bytes, sizeof(bytes));
}

static bool read_save(struct kv *kv, const u8 *data, size_t size)
{
    if (size != 24)
        return false;
    kv->save = (struct machine_save){load_u64(data), load_u64(data + 8), load_u64(data + 16)};
    return kv->save.date_s != 0;
}

/* ---- databases and scripts ---- */

static void write_flushes(const struct kv *kv, struct buffer *to)
{
    u8 bytes[KV_DATABASES * 8];
    bool any = false;
    for (u32 i = 0; i < KV_DATABASES; i++) {
        store_u64(bytes + 8 * i, kv->databases[i].flushed);
        any |= kv->databases[i].flushed != 0;
    }
    if (any)
        buffer_append(to, bytes, sizeof(bytes));
}

static bool read_flushes(struct kv *kv, const u8 *data, size_t size)
{
    if (size != KV_DATABASES * 8)
        return false;
    for (u32 i = 0; i < KV_DATABASES; i++)
        kv->databases[i].flushed = load_u64(data + 8 * i);
    return true;
}

static void write_scripts(const struct kv *kv, struct buffer *to)
{
    kv_scripts_encode(&kv->scripts, to);
}

static bool read_scripts(struct kv *kv, const u8 *data, size_t size)
{
    return kv_scripts_decode(&kv->scripts, data, size);
}

static void write_script_cluster(const struct kv *kv, struct buffer *to)
{
    u8 bytes[8];
    store_u64(bytes, kv->quota.script_cluster);
    if (kv->quota.script_cluster != 0)
        buffer_append(to, bytes, sizeof(bytes));
}

static bool read_script_cluster(struct kv *kv, const u8 *data, size_t size)
{
    kv->quota.script_cluster = size == 8 ? load_u64(data) : 0;
    return kv->quota.script_cluster != 0;
}

/* ---- keyspace notifications ---- */

static void write_notify(const struct kv *kv, struct buffer *to)
{
    u8 bytes[4];
    store_u32(bytes, kv->notify % KV_NOTIFY_IS_SET);
    if (kv->notify != 0)
        buffer_append(to, bytes, sizeof(bytes));
}

static bool read_notify(struct kv *kv, const u8 *data, size_t size)
{
    if (size != 4 || load_u32(data) >= KV_NOTIFY_IS_SET)
        return false;
    kv->notify = KV_NOTIFY_IS_SET | load_u32(data);
    return true;
}

/* ---- published messages ---- */

static void write_messages(const struct kv *kv, struct buffer *to)
{
    kv_channels_encode(&kv->messages.channels, to);
}

static bool read_messages(struct kv *kv, const u8 *data, size_t size)
{
    bool is_sound = kv_channels_decode(&kv->messages.channels, data, size);
    kv->messages.count = kv->messages.channels.newest;
    return is_sound && kv->messages.count > 0;
}

static void write_user_messages(const struct kv *kv, struct buffer *to)
{
    kv_users_encode_messages(kv->users, to);
}

static bool read_user_messages(struct kv *kv, const u8 *data, size_t size)
{
    return kv_users_decode_messages(kv->users, data, size);
}

/* ---- all of them ---- */

static const struct section sections[] = {
    {SECTION_REMOVALS, write_removals, read_removals},
    {SECTION_SESSIONS, write_sessions, read_sessions},
    {SECTION_USERS, write_users, read_users},
    {SECTION_OWNERS, write_owners, read_owners},
    {SECTION_QUOTA, write_quota, read_quota},
    {SECTION_FLUSHES, write_flushes, read_flushes},
    {SECTION_SCRIPTS, write_scripts, read_scripts},
    {SECTION_RECENT, write_recent, read_recent},
    {SECTION_SCRIPT_CLUSTER, write_script_cluster, read_script_cluster},
    {SECTION_QUOTA_STATE, write_quota_state, read_quota_state},
    {SECTION_NOTIFY, write_notify, read_notify},
    {SECTION_ANCHOR, write_anchor, read_anchor},
    {SECTION_SAVE, write_save, read_save},
    {SECTION_PASSED, write_passed, read_passed},
    {SECTION_WRITTEN, write_written, read_written},
    {SECTION_EVICTION, write_eviction, read_eviction},
    {SECTION_LANES, write_lanes, read_lanes},
    {SECTION_MESSAGES, write_messages, read_messages},
    {SECTION_USER_MESSAGES, write_user_messages, read_user_messages}};

static_assert(CONTENTS_SIZE_MAX + MESSAGES_SIZE_MAX + ARRAY_LENGTH(sections) * FIXED_SIZE_MAX <=
                  KV_SECTIONS_SIZE_MAX,
              "a state that reaches all its limits at once must fit in a snapshot");

void kv_sections_write(const struct kv *kv, struct buffer *to)
{
    for (u32 i = 0; i < ARRAY_LENGTH(sections); i++) {
        size_t begin = to->size;
        (void)buffer_reserve(to, SECTION_HEAD_SIZE);
        to->size += SECTION_HEAD_SIZE;
        sections[i].write(kv, to);
        size_t size = to->size - begin - SECTION_HEAD_SIZE;
        store_u32(to->data + begin, (u32)sections[i].kind);
        store_u32(to->data + begin + 4, (u32)size);
        if (size == 0)
            to->size = begin;
    }
}

u64 kv_sections_estimate(const struct kv *kv)
{
    u64 removal_bytes = (u64)kv->removals.count * RECENT_SIZE;
    if (kv->removals.count > 0) { /* the newest stands for all */
        const struct kv_removal newest = kv_removals_at(&kv->removals, kv->removals.count - 1);
        removal_bytes += newest.written != newest.index ? kv->removals.count * WRITTEN_SIZE : 0;
    }
    if (kv->removals.count == KV_RECENT_REMOVALS_MAX) /* older ones have moved to the groups */
        removal_bytes += KV_REMOVED_GROUPS * REMOVAL_SIZE;
    return kv->scripts.bytes + (kv->users != NULL ? kv->users->size : 0) + kv->sessions.cost +
           (u64)kv->sessions.count * FIXED_SIZE_MAX + removal_bytes +
           (u64)kv->lanes.map.count * KV_LANE_RECORD_SIZE;
}

/* Sections come in the order of their kinds, each once: what is read is written again the same. */
bool kv_sections_read(struct kv *kv, const u8 *data, size_t size)
{
    u32 next = 0;
    while (size > 0) {
        if (size < SECTION_HEAD_SIZE || load_u32(data + 4) > size - SECTION_HEAD_SIZE)
            return false;
        while (next < ARRAY_LENGTH(sections) && (u32)sections[next].kind != load_u32(data))
            next++;
        size_t section_size = load_u32(data + 4);
        data += SECTION_HEAD_SIZE;
        if (next == ARRAY_LENGTH(sections) || !sections[next].read(kv, data, section_size))
            return false;
        next++;
        data += section_size;
        size -= SECTION_HEAD_SIZE + section_size;
    }
    kv_eviction_derive(kv);
    return true;
}

u64 kv_sections_checksum(const u8 *data, size_t size)
{
    return XXH3_64bits(data, size);
}
