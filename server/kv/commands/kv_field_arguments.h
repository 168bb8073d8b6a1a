/* kv_field_arguments.h - parses the hash commands that take "FIELDS numfields field ...", with the
 * error texts of Redis 8. Each function returns false after replying with an error.
 *
 * Thread: the state machine's. */
#ifndef MAILRAFT_KV_FIELD_ARGUMENTS_H
#define MAILRAFT_KV_FIELD_ARGUMENTS_H

#include "server/kv/kv_lives.h"
#include "server/kv/kv_store.h"

enum kv_field_condition { KV_FIELD_ALWAYS, KV_FIELD_NX, KV_FIELD_XX, KV_FIELD_GT, KV_FIELD_LT };

struct kv_field_call {
    const struct kv_argument *fields;  /* in HSETEX, each is followed by its value */
    u32 count;                         /* of fields */
    enum kv_field_condition condition; /* in HSETEX, FNX or FXX */
    enum kv_due_kind kind;
    u64 due_ms;   /* in the form of kv_life.due_ms; 0 if the kind has no time */
    bool is_past; /* that time has come, so the fields are deleted */
};

/* HTTL and its variants, HPERSIST and HGETDEL. */
bool kv_parse_fields(const struct execution *execution, struct kv_field_call *call);
/* HEXPIRE and its variants, whose time has this kind. */
bool kv_parse_field_expiry(const struct execution *execution, enum kv_due_kind kind,
                           struct kv_field_call *call);
/* HSETEX if `sets`, otherwise HGETEX. */
bool kv_parse_field_options(const struct execution *execution, bool sets,
                            struct kv_field_call *call);

#endif
