/* kv_hooks.h - the `refine` and `check` functions of the rows; see struct kv_command_info. */
#ifndef MAILRAFT_KV_HOOKS_H
#define MAILRAFT_KV_HOOKS_H

#include "server/kv/kv_command_table.h"

/* A transaction is planned from at most so many arguments of each command. */
enum { KV_EXAMINED_MAX = 8 };

void kv_refine_set(struct kv_call *call);
void kv_refine_getex(struct kv_call *call);
void kv_refine_expire(struct kv_call *call);
void kv_refine_copy(struct kv_call *call);
void kv_refine_rename(struct kv_call *call);
void kv_refine_delex(struct kv_call *call);
void kv_refine_bitfield(struct kv_call *call);
void kv_refine_pop(struct kv_call *call);
void kv_refine_hscan(struct kv_call *call);
void kv_refine_zadd(struct kv_call *call);
void kv_refine_zrank(struct kv_call *call);
void kv_refine_xgroup(struct kv_call *call);
void kv_refine_sort(struct kv_call *call);

const char *kv_check_set(const struct kv_call *call);
const char *kv_check_scan(const struct kv_call *call);
const char *kv_check_flushall(const struct kv_call *call);
const char *kv_check_increment(const struct kv_call *call);
const char *kv_check_getrange(const struct kv_call *call);
const char *kv_check_setrange(const struct kv_call *call);
const char *kv_check_revision(const struct kv_call *call);
const char *kv_check_float(const struct kv_call *call);
const char *kv_check_copy(const struct kv_call *call);
const char *kv_check_pairs(const struct kv_call *call);
const char *kv_check_sort(const struct kv_call *call);

#endif
