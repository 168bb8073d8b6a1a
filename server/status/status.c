/* status.c - see status.h. */
#include "server/status/status.h"

#include <stddef.h>

#define FIELD(of, kind, name, unit, part) \
    {#name, STATUS_##kind, unit, part, offsetof(struct of, name), "", ""},

static const struct status_field fields[] = {
#define STATISTIC(kind, name, unit, part, metric, help)                                         \
    {#name,  STATUS_##kind, STATUS_##unit, STATUS_##part, offsetof(struct server_status, name), \
     metric, help},
#define DURATIONS STATUS_DURATIONS
#include "server/status/statistics.def"
};

static const struct status_field member_fields[] = {
#define X(kind, name, unit, part) FIELD(status_member, kind, name, unit, part)
    STATUS_MEMBER_FIELDS(X)
#undef X
};

static const struct status_field peer_fields[] = {
#define X(kind, name, unit, part) FIELD(status_peer, kind, name, unit, part)
    STATUS_PEER_FIELDS(X)
#undef X
};

static const struct status_field stranger_fields[] = {
#define X(kind, name, unit, part) FIELD(status_stranger, kind, name, unit, part)
    STATUS_STRANGER_FIELDS(X)
#undef X
};

static const struct status_field vote_fields[] = {
#define X(kind, name, unit, part) FIELD(status_vote, kind, name, unit, part)
    STATUS_VOTE_FIELDS(X)
#undef X
};

static const struct status_head *member_row(const struct server_status *status, u32 n)
{
    return n < status->raft_members ? &status->member[n].head : NULL;
}

static const struct status_head *peer_row(const struct server_status *status, u32 n)
{
    return n < status->peer_count ? &status->peers[n].head : NULL;
}

static const struct status_head *stranger_row(const struct server_status *status, u32 n)
{
    return n < status->stranger_count ? &status->strangers[n].head : NULL;
}

static const struct status_head *vote_row(const struct server_status *status, u32 n)
{
    return n < status->vote_count ? &status->votes[n].head : NULL;
}

const struct status_table status_table = {fields, ARRAY_LENGTH(fields)};
const struct status_list status_lists[STATUS_LISTS] = {
    {"raft_member_", {member_fields, ARRAY_LENGTH(member_fields)}, member_row},
    {"raft_unrecognised_", {stranger_fields, ARRAY_LENGTH(stranger_fields)}, stranger_row},
    {"raft_peer_", {peer_fields, ARRAY_LENGTH(peer_fields)}, peer_row},
    {"raft_vote_", {vote_fields, ARRAY_LENGTH(vote_fields)}, vote_row},
};

size_t status_size(const struct server_status *status)
{
    return offsetof(struct server_status, member) +
           status->raft_members * sizeof(status->member[0]);
}

void status_take_stalled(struct liveness *liveness, u64 now_ns, struct server_status *status)
{
    struct liveness_stall stall;
    status->raft_members = 0;
    size_t size = liveness_look(liveness, now_ns, &stall, status, sizeof(*status));
    if (size == 0)
        memset(status, 0, status_size(status));
    status->head.parts |= STATUS_STALL;
    status->raft_stalled_ms = stall.lasts_ms;
    status->raft_stalled_on = stall.loading ? "snapshot" : stall.on_disk ? "disk" : "work";
    status->raft_status_age_ms = stall.age_ms;
}

bool status_has(const struct status_head *of, const struct status_field *field)
{
    return (of->parts & field->part) == field->part;
}

bool status_is_number(enum status_kind kind)
{
    return kind != STATUS_WORD && kind != STATUS_TEXT;
}

u64 status_number(const struct status_head *of, const struct status_field *field)
{
    u64 number;
    ASSERT(status_is_number(field->kind));
    memcpy(&number, (const char *)of + field->offset, sizeof(number));
    return number;
}

const char *status_words(const struct status_head *of, const struct status_field *field)
{
    const char *at = (const char *)of + field->offset;
    const char *words = at;
    ASSERT(!status_is_number(field->kind));
    if (field->kind == STATUS_WORD)
        memcpy(&words, at, sizeof(words));
    return words;
}

const struct status_field *status_find(const char *key)
{
    for (size_t i = 0; i < status_table.count; i++) {
        if (strcmp(status_table.fields[i].key, key) == 0)
            return &status_table.fields[i];
    }
    return NULL;
}
