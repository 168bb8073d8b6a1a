/* size_defaults.h - the defaults of max-value-bytes and client-input-bytes.
 *
 * They are 32 MiB and 33 MiB, but 8 MiB and 16 MiB on a small host, or where the other settings
 * leave no room. So whatever is valid with the smaller pair is accepted, and whether a
 * configuration is valid does not depend on the host. Thread: any. */
#ifndef MAILRAFT_SETTINGS_SIZE_DEFAULTS_H
#define MAILRAFT_SETTINGS_SIZE_DEFAULTS_H

#include "server/mail/limits.h"

struct settings_values;

struct size_defaults {
    bool for_value; /* max-value-bytes was not set */
    bool for_input; /* client-input-bytes was not set */
    bool host_is_small;
};

/* Whether memory, or the volume of `directory`, is too small for the larger defaults. 0 and NULL
 * mean unknown. Blocks. */
bool size_defaults_host_is_small(u64 memory_bytes, const char *directory);

/* Chooses the sizes that were not set, from the other values. */
void size_defaults_apply(struct settings_values *values);

/* The smaller defaults, which earlier releases have, for the sizes that were not set; else 0. */
struct member_limits size_defaults_of_old_members(const struct size_defaults *defaults);

#endif
