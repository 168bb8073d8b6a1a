/* slow_log.c - see slow_log.h. */
#include "server/clients/statistics/slow_log.h"

#include <stdio.h>

#include "common/clock.h"
#include "common/memory.h"
#include "common/value.h"

void slow_log_init(struct slow_log *log, const struct slow_log_bounds *bounds)
{
    *log = (struct slow_log){0};
    mutex_init(&log->lock);
    slow_log_bound(log, bounds);
}

static void drop_oldest_locked(struct slow_log *log)
{
    struct slow_entry *entry = log->oldest;
    log->oldest = entry->newer;
    if (log->oldest != NULL)
        log->oldest->older = NULL;
    else
        log->newest = NULL;
    log->length--;
    buffer_deinit(&entry->words);
    memory_free(entry);
}

static void cut_locked(struct slow_log *log, u32 length)
{
    while (log->length > length)
        drop_oldest_locked(log);
}

void slow_log_deinit(struct slow_log *log)
{
    cut_locked(log, 0);
    mutex_deinit(&log->lock);
}

void slow_log_bound(struct slow_log *log, const struct slow_log_bounds *bounds)
{
    bool wanted = bounds->us_min >= 0 && bounds->us_min < INT64_MAX / (i64)NS_PER_US;
    atomic_store_explicit(&log->ns_min, wanted ? bounds->us_min * (i64)NS_PER_US : INT64_MAX,
                          memory_order_relaxed);
    mutex_lock(&log->lock);
    log->length_max = bounds->length_max;
    cut_locked(log, log->length_max);
    mutex_unlock(&log->lock);
}

static void put_word(struct buffer *to, const struct kv_argument *word)
{
    char cut[SLOW_WORD_BYTES_MAX + 48];
    if (word->size <= SLOW_WORD_BYTES_MAX) {
        value_bytes(to, word->data, word->size);
        return;
    }
    memcpy(cut, word->data, SLOW_WORD_BYTES_MAX);
    int size = snprintf(cut + SLOW_WORD_BYTES_MAX, sizeof(cut) - SLOW_WORD_BYTES_MAX,
                        "... (%u more bytes)", word->size - SLOW_WORD_BYTES_MAX);
    value_bytes(to, cut, SLOW_WORD_BYTES_MAX + (size_t)size);
}

struct slow_entry *slow_entry_create(u64 took_ns, const char *name, const struct kv_argument *words,
                                     u32 count)
{
    struct slow_entry *entry = memory_alloc_zero(1, sizeof(*entry));
    u32 all = 1 + count;
    u32 shown = all > SLOW_WORDS_MAX ? SLOW_WORDS_MAX - 1 : all;
    entry->wall_s = clock_wall_ns() / NS_PER_S;
    entry->took_us = took_ns / NS_PER_US;
    buffer_init(&entry->words);
    value_string(&entry->words, name);
    for (u32 i = 0; i < shown - 1; i++)
        put_word(&entry->words, &words[i]);
    if (shown < all) {
        char rest[48];
        (void)snprintf(rest, sizeof(rest), "... (%u more arguments)", all - shown);
        value_string(&entry->words, rest);
    }
    entry->word_count = shown + (shown < all);
    return entry;
}

void slow_log_put(struct slow_log *log, struct slow_entry *entry)
{
    mutex_lock(&log->lock);
    entry->id = log->next_id++;
    log->spike = (struct slow_spike){entry->wall_s, entry->took_us,
                                     u64_max(entry->took_us, log->spike.longest_us)};
    entry->older = log->newest;
    if (log->newest != NULL)
        log->newest->newer = entry;
    else
        log->oldest = entry;
    log->newest = entry;
    log->length++;
    cut_locked(log, log->length_max);
    mutex_unlock(&log->lock);
}

void slow_log_clear(struct slow_log *log)
{
    mutex_lock(&log->lock);
    cut_locked(log, 0);
    mutex_unlock(&log->lock);
}
