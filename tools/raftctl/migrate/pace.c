/* pace.c - see pace.h. */
#include "tools/raftctl/migrate/pace.h"

#include <stdlib.h>

#include "common/clock.h"
#include "tools/raftctl/migrate/import_survey.h"

enum {
    WINDOW_BYTES_MAX = 8 * 1024 * 1024,
    WINDOW_BYTES_MIN = 16 * 1024, /* Redis gives every client a buffer of this size */
    HEADROOM_SHARE = 8,
    LARGE_ITEM_BYTES = 2 * 1024 * 1024,
    ITEMS_MIN = 4,
    HALVINGS_MAX = 10,
    REFRESH_MS = 100,
    RECOVERY_MS = 5000
};

static u64 with_limit(u64 bytes, u64 limit)
{
    return limit != 0 ? u64_min(bytes, limit) : bytes;
}

/* Hosted services refuse CONFIG. Their limits show only when a connection breaks. */
static enum error_code read_buffer_limit(struct endpoint *endpoint, u64 maxmemory,
                                         struct error *error)
{
    const struct kv_argument words[] = {word_of("CONFIG"), word_of("GET"), word_of("*client*")};
    struct answer *reply = NULL;
    u64 bytes = UINT64_MAX;
    endpoint_put(endpoint, words, ARRAY_LENGTH(words));
    enum error_code code = endpoint_take_optional(endpoint, &reply, error);
    for (u32 i = 0; code == ERROR_NONE && i + 1 < reply->count; i += 2) {
        const char *name = reply->items[i].text;
        const char *value = reply->items[i + 1].text;
        char *rest;
        if (strcmp(name, "maxmemory-clients") == 0) {
            u64 number = strtoull(value, &rest, 10);
            bytes = with_limit(bytes, *rest == '%' ? maxmemory / 100 * number : number);
        } else if (strcmp(name, "client-output-buffer-limit") == 0 &&
                   strncmp(value, "normal ", 7) == 0) {
            bytes = with_limit(bytes, strtoull(value + 7, &rest, 10));
            bytes = with_limit(bytes, strtoull(rest, NULL, 10));
        }
    }
    answer_free(reply);
    endpoint->pace->buffer_bytes = bytes;
    return code;
}

static enum error_code read_compression(struct endpoint *endpoint, struct error *error)
{
    const struct kv_argument words[] = {word_of("CONFIG"), word_of("GET"),
                                        word_of("list-compress-depth")};
    struct answer *reply = NULL;
    endpoint_put(endpoint, words, ARRAY_LENGTH(words));
    enum error_code code = endpoint_take_optional(endpoint, &reply, error);
    endpoint->pace->compresses_lists =
        code == ERROR_NONE && reply->count == 2 && strcmp(reply->items[1].text, "0") != 0;
    answer_free(reply);
    return code;
}

static void take_info(struct pace *pace, const struct answer *info)
{
    u64 now_ns = clock_monotonic_ns();
    u64 maxmemory = survey_number(info, "maxmemory");
    u64 used = survey_number(info, "used_memory");
    u64 evicted = survey_number(info, "evicted_keys");
    used -= u64_min(used, survey_number(info, "mem_not_counted_for_evict"));
    pace->headroom_bytes = u64_min(
        pace->buffer_bytes, maxmemory != 0 ? maxmemory - u64_min(maxmemory, used) : UINT64_MAX);
    if (pace->measured_ns != 0 && evicted > pace->evicted_keys) {
        pace->evictions += evicted - pace->evicted_keys;
        pace_slow_down(pace);
    } else if (pace->halvings > 0 && now_ns > pace->adjusted_ns + RECOVERY_MS * NS_PER_MS) {
        pace->halvings--;
        pace->adjusted_ns = now_ns;
    }
    pace->evicted_keys = evicted;
    pace->has_field_ttls = survey_counts(info, 0, UINT64_MAX).with_field_ttls > 0;
    pace->measured_ns = now_ns;
}

enum error_code pace_measure(struct endpoint *endpoint, struct error *error)
{
    struct answer *info = NULL;
    enum error_code code = endpoint_ask(endpoint, "INFO", "default", &info, error);
    if (code == ERROR_NONE && endpoint->pace->measured_ns == 0)
        code = read_buffer_limit(endpoint, survey_number(info, "maxmemory"), error);
    if (code == ERROR_NONE && endpoint->pace->measured_ns == 0)
        code = read_compression(endpoint, error);
    if (code == ERROR_NONE)
        take_info(endpoint->pace, info);
    answer_free(info);
    return code;
}

enum error_code pace_refresh(struct endpoint *endpoint, struct error *error)
{
    const struct pace *pace = endpoint->pace;
    if (pace == NULL || clock_monotonic_ns() < pace->measured_ns + REFRESH_MS * NS_PER_MS)
        return ERROR_NONE;
    return pace_measure(endpoint, error);
}

void pace_slow_down(struct pace *pace)
{
    pace->halvings = (u32)u64_min(pace->halvings + 2, HALVINGS_MAX);
    pace->adjusted_ns = clock_monotonic_ns();
}

/* Compressed lists, and streams that repeat their field names, take less memory than their replies.
 */
void pace_note_reply(struct pace *pace, u64 estimated_bytes, u64 bytes)
{
    if (pace == NULL)
        return;
    if (++pace->replies % 4096 == 0)
        pace->expansion /= 2;
    pace->expansion = u64_max(pace->expansion, bytes / (estimated_bytes + 1));
}

u64 pace_window_bytes(const struct pace *pace)
{
    if (pace == NULL)
        return WINDOW_BYTES_MAX;
    u64 bytes = u64_min(pace->headroom_bytes / HEADROOM_SHARE, WINDOW_BYTES_MAX) >> pace->halvings;
    return u64_max(bytes, WINDOW_BYTES_MIN) / u64_max(pace->expansion, 1);
}

/* Starts slowly, until replies have shown how good the estimates are. */
u64 pace_keys_max(const struct pace *pace)
{
    return pace == NULL ? UINT64_MAX : pace->replies + 1;
}

u64 pace_items_max(const struct pace *pace)
{
    if (pace == NULL)
        return UINT64_MAX;
    return u64_max((pace->headroom_bytes / LARGE_ITEM_BYTES) >> pace->halvings, ITEMS_MIN);
}
