/* model_state.h - the model's keys, sessions and replies, for the files that model commands. */
#ifndef MAILRAFT_SIM_MODEL_STATE_H
#define MAILRAFT_SIM_MODEL_STATE_H

#include "common/crc32c.h"
#include "server/kv/types/kv_stream.h"
#include "tools/raftsim/checks/model.h"

enum { MODEL_ARGUMENTS_MAX = 12, MODEL_OK = 0, MODEL_NULL = -1, MODEL_ABORTED = -2 };

struct model_call {
    enum kv_command code;
    const struct kv_argument *arguments;
    u32 count;
    u32 value_bytes_max;
    u32 user;       /* checksum of the name; 0: unrestricted */
    u64 wall_us;    /* of the origin server */
    bool has_clock; /* an extended header, which a tiny budget also causes */
};

static inline struct model_answer model_number(i64 number)
{
    return (struct model_answer){.number = number};
}

static inline struct model_answer model_error(const char *code)
{
    return (struct model_answer){.refused = true, .number = crc32c(0, code, strlen(code))};
}

/* The error for a command that needs space, or OK. */
struct model_answer model_quota_error(const struct model *model);

/* These are in model_eviction.c. The quotas are UINT64_MAX if there is none. */
u64 model_memory_quota(const struct model *model);
u64 model_disk_quota(const struct model *model);
/* Whether this quota refuses growth. */
bool model_exceeds(const struct model *model, u64 quota_bytes);
/* For a command that can add more than its arguments, if no quota refuses all growth. */
struct model_answer model_amplifier_error(const struct model *model);
/* Execute RAFT.EVICTION and an eviction entry. */
struct model_answer model_set_eviction(struct model *model, const struct model_call *call);
struct model_answer model_evict(struct model *model, const u8 *command, size_t size);

u64 model_logical_size(const struct model_item *item);

/* Accepts only the canonical decimal form. */
bool model_parse(const struct kv_argument *text, i64 *number);
/* The argument at `position`, which must be a number. */
u64 model_argument(const struct model_call *call, u32 position);

/* Makes space for the keys of one command, so that items do not move while it runs. */
void model_reserve(struct model *model);
/* The key's item; its value is NULL if the key is absent or due. A write deletes a due key. */
struct model_item *model_item(struct model *model, const struct kv_argument *key);
/* The same, but a due key keeps its value. */
struct model_item *model_stored_item(struct model *model, const struct kv_argument *key);
u32 model_group(const struct model_item *item);
/* Keeps the first `offset` bytes of the value and writes `data` after them. Keeps the expiry. */
void model_write(struct model *model, struct model_item *item, u32 offset,
                 const struct kv_argument *data);
/* The same, for a command after which the string may be paged. */
void model_write_part(struct model *model, struct model_item *item, u32 offset,
                      const struct kv_argument *data, bool paged);
/* Makes an absent key an empty collection. */
void model_create(struct model *model, struct model_item *item, enum kv_type type);
/* Gives a changed value its revision, and notes the change for watchers. */
void model_touch(struct model *model, struct model_item *item);
/* Gives `target` the value of another key. Keeps the expiry. */
void model_copy(struct model *model, struct model_item *target, const struct model_item *source);
void model_set_expiry(struct model *model, struct model_item *item, u64 end_ns, u64 session);
/* Returns whether the key existed. */
bool model_remove(struct model *model, struct model_item *item);
void model_clear(struct model *model);

struct model_session *model_session(struct model *model, u64 id);
/* The slot with this user, or NULL. */
struct model_user *model_user(struct model *model, u32 user);
/* Whether the caller still exists; sets `*error` if not. */
bool model_knows_user(struct model *model, u32 user, struct model_answer *error);
/* Renews and returns the session if the caller may use it; else sets `*error` and returns NULL. */
struct model_session *model_use_session(struct model *model, u32 user, u64 id,
                                        struct model_answer *error);
/* Also removes the keys bound to the session. */
void model_end_session(struct model *model, struct model_session *session);

/* Execute RAFT.USER and MODEL_SCRIPT_PERMISSIONS: model_users.c. */
struct model_answer model_user_command(struct model *model, const struct model_call *call);
struct model_answer model_try_permissions(struct model *model, const struct model_call *call);
/* Executes a command on keys: model_commands.c. */
struct model_answer model_key_command(struct model *model, const struct model_call *call);
/* Executes a command on a collection: model_collections.c. */
struct model_answer model_collection_command(struct model *model, const struct model_call *call);
/* Deletes at most `limit` fields whose date, or else log time, has come. Returns their number. */
u32 model_expire_fields(struct model *model, struct model_item *hash, bool dated, u64 now_ms,
                        u32 limit);
/* The earliest such time after `after_ms` among the item's fields; 0: none. */
u64 model_first_field_ms(const struct model_item *item, bool dated, u64 after_ms);
/* Whether something is hidden until its deletion: model_expiry.c. */
bool model_has_passed(const struct model *model, u64 due_ms, bool dated);
bool model_session_is_due(const struct model *model, const struct model_session *session);
/* Executes a command on a bitmap or HyperLogLog: model_bitmaps.c. */
struct model_answer model_bitmap_command(struct model *model, const struct model_call *call);
/* Executes a command on a consumer group: model_groups.c. */
struct model_answer model_group_command(struct model *model, const struct model_call *call);
/* Whether the item has a group with an undelivered entry. */
bool model_group_is_ready(const struct model_item *item);

struct model_entry {
    struct kv_stream_id id;
    i64 reply; /* the fingerprint of the ID and the fields */
};
/* Finds the stream's first entry at or after the ID. */
bool model_stream_seek(const struct model_item *item, struct kv_stream_id id,
                       struct model_entry *entry);
/* Changes the logical size of a collection. */
void model_resize(struct model *model, struct model_item *item, u64 added, u64 removed);
/* Counts the record of a stream's totals, unless it has one. */
void model_add_totals(struct model *model, struct model_item *item);

/* Whether it is such a command, and the feature level does not allow it yet. */
bool model_is_too_new(const struct model *model, enum kv_command code);

#endif
