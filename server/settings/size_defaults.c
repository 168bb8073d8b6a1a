/* size_defaults.c - the defaults of the sizes that depend on the host.
 *
 * All clients together get at most a quarter of its memory, and one client's output an eighth.
 *
 * max-value-bytes and client-input-bytes are 32 MiB and 33 MiB, but 8 MiB and 16 MiB on a small
 * host, or where the other settings leave no room. So whatever is valid with the smaller pair is
 * accepted, and whether a configuration is valid does not depend on the host. Thread: any. */
#include <sys/statvfs.h>

#include "server/settings/settings.h"

#define VALUE_SMALL (8 * MIB)
#define INPUT_SMALL (16 * MIB)
#define VALUE_LARGE (32 * MIB)
#define INPUT_LARGE (33 * MIB)

/* What the large sizes need. The volume's disk quota then holds four of the largest values. */
#define MEMORY_MIN  (1024 * MIB)
#define VOLUME_MIN  (512 * MIB)
#define SEGMENT_MIN (64 * MIB)

bool size_defaults_host_is_small(u64 memory_bytes, const char *directory)
{
    struct statvfs volume;
    if (memory_bytes != 0 && memory_bytes < MEMORY_MIN)
        return true;
    /* Free space would give a different limit at each start. */
    return directory != NULL && statvfs(directory, &volume) == 0 && volume.f_blocks != 0 &&
           (u64)volume.f_blocks * volume.f_frsize < VOLUME_MIN;
}

/* The table's default, or that part of the host's memory if it is less, in whole MiB. */
static u64 part_of_host(const struct size_defaults *defaults, u64 default_bytes, u64 divisor)
{
    u64 part = u64_max(defaults->host_bytes / divisor / MIB * MIB, INPUT_SMALL);
    return defaults->host_bytes != 0 ? u64_min(default_bytes, part) : default_bytes;
}

void size_defaults_apply(struct settings_values *values)
{
    const struct size_defaults *defaults = &values->size_defaults;
    struct clients_options *clients = &values->clients;
    /* A custom state machine may rely on the size of its largest command. */
    bool wants_large = !defaults->host_is_small && !values->no_clients;
    u64 beside_value = clients->limits.key_bytes_max + KIB;
    if (defaults->for_input) {
        u64 value = defaults->for_value ? VALUE_SMALL : clients->limits.value_bytes_max;
        u64 needed = u64_max(value + beside_value, values->server.message_bytes_max);
        bool fits = values->server.segment_bytes >= SEGMENT_MIN &&
                    (defaults->memory_bytes != 0 || clients->memory_bytes_max / 2 >= INPUT_LARGE);
        clients->input_bytes_max =
            fits && (wants_large || needed > INPUT_SMALL) ? INPUT_LARGE : INPUT_SMALL;
    }
    if (defaults->for_value) {
        bool fits = VALUE_LARGE + beside_value <= clients->input_bytes_max;
        clients->limits.value_bytes_max = fits && wants_large ? VALUE_LARGE : VALUE_SMALL;
    }
    if (defaults->output_bytes != 0)
        clients->output_bytes_max = part_of_host(defaults, defaults->output_bytes, 8);
    if (defaults->memory_bytes != 0)
        clients->memory_bytes_max =
            u64_max(part_of_host(defaults, defaults->memory_bytes, 4),
                    2 * u64_max(clients->input_bytes_max, clients->output_bytes_max));
}
