/* kv_sort_arguments.h - the options of SORT and SORT_RO, for the handler, key specs and ACLs.
 *
 * Thread: any. */
#ifndef MAILRAFT_KV_SORT_ARGUMENTS_H
#define MAILRAFT_KV_SORT_ARGUMENTS_H

#include "server/kv/kv.h"

/* Finding the destination reads all arguments, and a key spec does that for each of them. */
enum { KV_SORT_ARGUMENTS_MAX = 1024 };

/* Positions count from the key, which is 0. So 0 means that an option is absent. */
struct kv_sort_options {
    bool is_descending;
    bool is_alphabetic;
    bool skips_sorting; /* a BY pattern has no '*' */
    i64 offset;
    i64 count; /* negative: no limit */
    u32 by;
    u32 store;
    u32 first_pattern; /* the first that needs access to all keys */
    u32 get_count;
    u16 gets[KV_SORT_ARGUMENTS_MAX / 2];
};

/* Returns an error, or NULL. Any `count` will do. The options before an error are stored. */
const char *kv_sort_options_parse(enum kv_command command, const struct kv_argument *arguments,
                                  u32 count, struct kv_sort_options *options);

/* The position of the destination of a valid SORT; 0: none. */
u32 kv_sort_destination(const struct kv_argument *arguments, u32 count);

/* SORT_RO for a valid SORT without STORE, which then needs no log entry. Otherwise `info`. */
const struct kv_command_info *kv_sort_as_read(const struct kv_command_info *info,
                                              const struct kv_argument *arguments, u32 count);

/* The first BY or GET pattern that needs access to all keys. NULL: none, or another command. */
const struct kv_argument *kv_sort_first_pattern(enum kv_command command,
                                                const struct kv_argument *arguments, u32 count);

#endif
