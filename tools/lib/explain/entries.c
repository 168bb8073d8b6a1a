/* entries.c - an entry of the log as a line. */
#include "tools/lib/explain/entries.h"

#include <inttypes.h>

#include "common/memory.h"
#include "common/quota.h"
#include "server/kv/acl/kv_users.h"
#include "server/kv/eviction/kv_eviction_entry.h"
#include "server/kv/kv_transaction.h"
#include "server/kv/lanes/kv_lane_entry.h"
#include "server/rules/time/outages.h"
#include "tools/lib/explain/json.h"

enum {
    SHOWN_BYTES = 48, /* of an argument of a command */
    SHOWN_ARGUMENTS = 8
};

const char *escaped(const void *data, size_t size, char *to, size_t to_size)
{
    size_t room = (to_size - 1) / TEXT_ESCAPE_FACTOR;
    size_t used = text_escape(to, data, size < room ? size : room);
    to[used] = '\0';
    return to;
}

void describe_members(const struct configuration *configuration, char *to, size_t to_size)
{
    size_t used = 0;
    to[0] = '\0';
    for (u32 i = 0; i < configuration->count && used < to_size - 1; i++)
        used +=
            (size_t)snprintf(to + used, to_size - used, "%s%u %s", i == 0 ? "" : ", ",
                             configuration->members[i].id, configuration->members[i].peer_address);
    text_mask_controls(to);
}

/* What is to be said of a member's vote, if it is not simply a voter. */
static const char *vote_words(const struct configuration *configuration, u32 position)
{
    bool votes = (configuration->voters >> position & 1) != 0;
    bool voted = (configuration->voters_old >> position & 1) != 0;
    if (configuration->joint != 0 && votes != voted)
        return votes ? " (being promoted)" : " (being demoted)";
    return votes ? "" : " (learner)";
}

void describe_identities(const struct configuration *configuration, char *to, size_t to_size)
{
    if (configuration->feature == 0) {
        describe_members(configuration, to, to_size);
        return;
    }
    size_t used = (size_t)snprintf(to, to_size, "cluster %016" PRIx64 ", feature level %" PRIu32,
                                   configuration->incarnation, configuration->feature);
    for (u32 i = 0; i < configuration->count && used < to_size - 1; i++) {
        const struct member *member = &configuration->members[i];
        used += (size_t)snprintf(to + used, to_size - used, "%s%u %s on %016" PRIx64 "%s",
                                 i == 0 ? ": " : ", ", member->id, member->peer_address,
                                 member->directory_id, vote_words(configuration, i));
        if (member->readmission.entry.index != 0 && used < to_size - 1)
            used += (size_t)snprintf(to + used, to_size - used,
                                     " (readmitted by entry %" PRIu64 ", voter ID %016" PRIx64 ")",
                                     member->readmission.entry.index, member_voter_id(member));
    }
    text_mask_controls(to);
}

enum {
    COMMAND_TEXT_SIZE = SHOWN_ARGUMENTS * (SHOWN_BYTES * TEXT_ESCAPE_FACTOR + 8) + TEXT_SIZE,
    SHOWN_COMMANDS = 4 /* of a transaction */
};

/* What is kept of a password is for nobody's eyes: of such a word its first letter is shown. */
static bool is_of_password(const struct kv_argument *word)
{
    return word->size == 1 + KV_PASSWORD_TEXT_SIZE &&
           (word->data[0] == '#' || word->data[0] == '!');
}

/* What a command does, as people write it: SET "key" "value". */
static void describe_one(const u8 *data, size_t size, char *to, size_t to_size)
{
    struct kv_argument arguments[SHOWN_ARGUMENTS];
    enum kv_command command = KV_NONE;
    to[0] = '\0';
    if (size < KV_ENCODING_HEADER_SIZE)
        return;
    u32 count = kv_command_count(data);
    count = count > size / 4 ? (u32)(size / 4) : count; /* whatever it says */
    struct kv_argument *all = arguments;
    if (count > SHOWN_ARGUMENTS)
        all = memory_alloc_zero(count, sizeof(all[0]));
    int decoded = kv_command_decode(data, size, &command, all, count);
    size_t used = 0;
    if (decoded >= 0)
        used += (size_t)snprintf(to, to_size, "%s", kv_command_info(command)->name);
    for (int i = 0; i < decoded && i < SHOWN_ARGUMENTS; i++) {
        char safe[SHOWN_BYTES * TEXT_ESCAPE_FACTOR + 1];
        u32 shown = all[i].size < SHOWN_BYTES ? all[i].size : SHOWN_BYTES;
        if (command == KV_RAFT_USER && is_of_password(&all[i]))
            shown = 1;
        escaped(all[i].data, shown, safe, sizeof(safe));
        used += (size_t)snprintf(to + used, to_size - used, " \"%s\"%s", safe,
                                 shown < all[i].size ? "..." : "");
    }
    if (decoded > SHOWN_ARGUMENTS)
        used +=
            (size_t)snprintf(to + used, to_size - used, " and %d more", decoded - SHOWN_ARGUMENTS);
    if (decoded >= 0 && kv_origin_of(data).database != 0)
        used +=
            (size_t)snprintf(to + used, to_size - used, " in db %u", kv_origin_of(data).database);
    if (decoded >= 0 && kv_command_names_user(data)) {
        char name[KV_USER_NAME_MAX * TEXT_ESCAPE_FACTOR + 1];
        const struct kv_argument user = kv_command_user(data);
        escaped(user.data, user.size, name, sizeof(name));
        snprintf(to + used, to_size - used, " by user \"%s\"", name);
    }
    if (all != arguments)
        memory_free(all);
}

/* evict up to 2 keys: "a" "b" in db 1. `to` has COMMAND_TEXT_SIZE. */
static void describe_eviction(const u8 *data, size_t size, char *to)
{
    struct kv_victim victim;
    u32 count = 0;
    for (size_t at = KV_EVICTION_HEAD_SIZE; kv_eviction_next(data, size, &at, &victim);)
        count++;
    size_t used = (size_t)snprintf(to, COMMAND_TEXT_SIZE, "evict up to %u keys", count);
    size_t at = KV_EVICTION_HEAD_SIZE;
    for (u32 i = 0; i < SHOWN_COMMANDS && kv_eviction_next(data, size, &at, &victim); i++) {
        char safe[(SHOWN_BYTES * TEXT_ESCAPE_FACTOR) + 1];
        used +=
            (size_t)snprintf(to + used, COMMAND_TEXT_SIZE - used, "%s \"%s\"%s", i == 0 ? ":" : ",",
                             escaped(victim.key.data, victim.key.size, safe, sizeof(safe)),
                             victim.key.size > SHOWN_BYTES ? "..." : "");
        if (victim.database != 0)
            used +=
                (size_t)snprintf(to + used, COMMAND_TEXT_SIZE - used, " in db %u", victim.database);
    }
    if (count > SHOWN_COMMANDS)
        (void)snprintf(to + used, COMMAND_TEXT_SIZE - used, ", ...");
}

/* The same of several as one: multi 3: set "a" "1"; incr "b"; ping. `to` has COMMAND_TEXT_SIZE. */
static void describe_command(const u8 *data, size_t size, char *to)
{
    static char one[COMMAND_TEXT_SIZE];
    if (kv_eviction_is(data, size)) {
        describe_eviction(data, size, to);
        return;
    }
    if (!kv_transaction_is(data, size)) {
        describe_one(data, size, to, COMMAND_TEXT_SIZE);
        return;
    }
    struct kv_argument part;
    u32 count = 0;
    for (size_t at = kv_transaction_first(data, size); kv_transaction_next(data, size, &at, &part);)
        count++;
    size_t used = (size_t)snprintf(to, COMMAND_TEXT_SIZE, "multi %u", count);
    size_t at = kv_transaction_first(data, size);
    for (u32 i = 0; i < SHOWN_COMMANDS && kv_transaction_next(data, size, &at, &part); i++) {
        describe_one(part.data, part.size, one, sizeof(one));
        if (used < COMMAND_TEXT_SIZE)
            used +=
                (size_t)snprintf(to + used, COMMAND_TEXT_SIZE - used, "%s %s", i == 0 ? ":" : ";",
                                 one[0] != '\0' ? one : "(precomputed reply)");
    }
    if (count > SHOWN_COMMANDS && used < COMMAND_TEXT_SIZE)
        snprintf(to + used, COMMAND_TEXT_SIZE - used, "; ...");
}

/* set "a" "1" (lane 00000000000000ff, epoch 2, position 7, offset 4294967323) */
static void describe_wrapped(const u8 *data, size_t size, char *to)
{
    static const char *const uses[] = {[KV_LANE_ONCE] = "",
                                       [KV_LANE_ATTEMPT] = ", attempt",
                                       [KV_LANE_STEP] = ", step",
                                       [KV_LANE_OPEN] = ""};
    u32 skipped = kv_lane_envelope_size(data, size);
    describe_command(data + skipped, size - skipped, to);
    if (skipped == 0)
        return;
    const struct kv_lane_entry entry = kv_lane_entry_decode(data);
    size_t used = strlen(to);
    (void)snprintf(to + used, COMMAND_TEXT_SIZE - used,
                   "%s (lane %016" PRIx64 ", epoch %u, position %u, offset %" PRIu64 "%s)",
                   entry.use == KV_LANE_OPEN ? "attach" : "", entry.lane, entry.epoch,
                   entry.position, entry.offset, uses[entry.use]);
}

void takers_note(struct takers *takers, const struct entry *entry)
{
    if (entry->type != ENTRY_SESSION || entry->payload_size != SESSION_PAYLOAD_SIZE)
        return;
    u32 place = takers->count++ % SESSIONS_MAX;
    takers->known[place].session = entry->id.index;
    takers->known[place].server = load_u32(entry->payload);
}

server_id takers_find(const struct takers *takers, u64 session)
{
    u32 count = takers->count < SESSIONS_MAX ? takers->count : SESSIONS_MAX;
    for (u32 i = 0; i < count && session != 0; i++) {
        if (takers->known[i].session == session)
            return takers->known[i].server;
    }
    return SERVER_NONE;
}

static void describe_quota(const struct entry *entry, char what[COMMAND_TEXT_SIZE])
{
    struct quota quota;
    char lua[32] = "";
    struct buffer eviction = {};
    if (!quota_decode(entry->payload, entry->payload_size, &quota))
        return;
    if (quota.lua.fingerprint != 0)
        (void)snprintf(lua, sizeof(lua), ", Lua %08" PRIx32, quota.lua.fingerprint);
    else if (quota.lua.cluster != 0)
        (void)snprintf(lua, sizeof(lua), ", Lua builds differ");
    if (eviction_rule_pack(quota.eviction) != 0) {
        buffer_append_format(&eviction, ", %s in databases ",
                             eviction_policy_name(quota.eviction.policy));
        eviction_databases_format(quota.eviction.spared, &eviction);
    }
    buffer_append(&eviction, "", 1);
    (void)snprintf(what, COMMAND_TEXT_SIZE,
                   "%s %" PRIu64 ", configured %" PRIu64 ", disk %" PRIu64 "%s%s",
                   quota.advisory ? "advisory" : "derived", quota.derived_bytes,
                   quota.configured_bytes, quota.disk_bytes, lua, (const char *)eviction.data);
    buffer_deinit(&eviction);
}

static void describe_configuration(const struct entry *entry, char *to, size_t to_size)
{
    struct configuration configuration;
    struct error error;
    if (configuration_decode(entry->payload, entry->payload_size, entry->id.index, &configuration,
                             &error) == ERROR_NONE)
        describe_identities(&configuration, to, to_size);
    else
        snprintf(to, to_size, "%s", error.text);
}

static void describe_entry(const struct entry *entry, char what[COMMAND_TEXT_SIZE])
{
    what[0] = '\0';
    switch (entry->type) {
    case ENTRY_NOOP:
        if (entry_skipped_ns(entry) != 0)
            snprintf(what, COMMAND_TEXT_SIZE, "skips %" PRIu64 " ms",
                     (u64)(entry_skipped_ns(entry) / NS_PER_MS));
        else if (entry->payload_size == sizeof(u64) || entry_is_anchor(entry))
            snprintf(what, COMMAND_TEXT_SIZE, "date %" PRIu64 " ms", load_u64(entry->payload));
        break;
    case ENTRY_CONFIGURATION:
        describe_configuration(entry, what, COMMAND_TEXT_SIZE);
        break;
    case ENTRY_FEATURE:
        if (entry->payload_size == 4)
            snprintf(what, COMMAND_TEXT_SIZE, "level %" PRIu32, load_u32(entry->payload));
        break;
    case ENTRY_SESSION:
        if (entry->payload_size == SESSION_PAYLOAD_SIZE)
            snprintf(what, COMMAND_TEXT_SIZE, "server %" PRIu32 ", start %016" PRIx64,
                     load_u32(entry->payload), load_u64(entry->payload + 4));
        break;
    case ENTRY_QUOTA:
        describe_quota(entry, what);
        break;
    case ENTRY_MACHINE_VERSION:
        if (entry->payload_size == MACHINE_VERSION_SIZE)
            snprintf(what, COMMAND_TEXT_SIZE, "state machine version %" PRIu32,
                     load_u32(entry->payload));
        break;
    case ENTRY_COMMAND:
        describe_wrapped(entry->payload, entry->payload_size, what);
        break;
    }
}

void show_entry(const struct entry *entry, struct takers *takers, bool json)
{
    char what[COMMAND_TEXT_SIZE];
    char from[32] = "";
    const char *type = entry_type_word(entry->type);
    takers_note(takers, entry);
    server_id server = takers_find(takers, entry->session);
    describe_entry(entry, what);
    if (json) {
        json_print(JSON_FIELDS(
            {"kind", json_text("entry")}, {"index", json_u64(entry->id.index)},
            {"term", json_u64(entry->id.term)}, {"type", json_text(type)},
            {"time_ns", json_u64(entry->time_ns)}, {"session", json_u64(entry->session)},
            {"serial", json_u64(entry->type == ENTRY_NOOP ? 0 : entry->serial)},
            {"server", json_u64(server)}, {"payload_bytes", json_u64(entry->payload_size)},
            {"what", json_text(what)}));
        return;
    }
    if (server != SERVER_NONE)
        snprintf(from, sizeof(from), " server %" PRIu32, server);
    else if (entry->session != 0)
        snprintf(from, sizeof(from), " session %" PRIu64, entry->session);
    printf("entry     %" PRIu64 " term %" PRIu64 " at %" PRIu64 ".%03u%s %s %u bytes%s%s\n",
           entry->id.index, entry->id.term, entry->time_ns / NS_PER_S,
           (unsigned)(entry->time_ns % NS_PER_S / NS_PER_MS), from, type, entry->payload_size,
           what[0] != '\0' ? ": " : "", what);
}
