/* kv_pattern_unit.h - applies large entries that are written as short patterns.
 *
 * In a pattern, N is the round's number, "#9" stands for nine bytes, and '~' for a space. The words
 * after "..." are repeated PATTERN_WIDTH times, with N at every PATTERN_STRIDE-th number. A ';'
 * separates commands, and W is the number of repetitions. */
#ifndef MAILRAFT_TEST_KV_PATTERN_UNIT_H
#define MAILRAFT_TEST_KV_PATTERN_UNIT_H

#include "common/value.h"
#include "test/unit/support/kv_log_unit.h"

enum { PATTERN_WIDTH = 2000, PATTERN_STRIDE = 4, PATTERN_WORDS_MAX = 5 * PATTERN_WIDTH };

static struct kv_script_limits pattern_limits;

/* The buffers keep their capacity, so a test of memory can allocate them beforehand. */
static struct {
    struct buffer bytes; /* of the words */
    struct kv_argument words[PATTERN_WORDS_MAX];
    u32 count;
    struct buffer queued;
    struct buffer entry;
    struct buffer reply;
} pattern;

UNIT_HELPER void pattern_open_store(u32 level)
{
    pattern_limits = (struct kv_script_limits){64 * KIB, 16 * MIB, KV_STEPS_LEAST, 128 * MIB};
    open_store(level);
}

/* Returns where the next word begins. */
UNIT_HELPER const char *pattern_add_word(const char *at, u32 round)
{
    struct buffer *to = &pattern.bytes;
    size_t start = to->size;
    while (*at != '\0' && *at != ' ' && *at != ';') {
        const char *letter = at++;
        if (*letter == 'N') {
            to->size += value_format_number(round, buffer_reserve(to, VALUE_NUMBER_SIZE));
        } else if (*letter == 'W') {
            buffer_append_format(to, "%d", PATTERN_WIDTH);
        } else if (*letter == '#') {
            char *end = NULL;
            size_t size = strtoul(at, &end, 10);
            memset(buffer_reserve(to, size), 'x', size);
            to->size += size;
            at = end;
        } else {
            buffer_append(to, *letter == '~' ? " " : letter, 1);
        }
    }
    ASSERT(pattern.count < PATTERN_WORDS_MAX);
    pattern.words[pattern.count++].size = (u32)(to->size - start);
    return at + (*at == ' ');
}

/* Fills pattern.words with one command, and returns where the next begins. */
UNIT_HELPER const char *pattern_expand(const char *at, u32 round)
{
    const char *end = at + strcspn(at, ";");
    buffer_clear(&pattern.bytes);
    pattern.count = 0;
    while (at < end && *at != '.')
        at = pattern_add_word(at, round);
    for (u32 i = 1; at < end && i <= PATTERN_WIDTH; i++)
        for (const char *word = at + strlen("... "); word < end;)
            word = pattern_add_word(word, i * PATTERN_STRIDE);
    for (u32 i = 0, offset = 0; i < pattern.count; offset += pattern.words[i++].size)
        pattern.words[i].data = pattern.bytes.data + offset;
    return end + (*end == ';');
}

UNIT_HELPER struct kv_limits pattern_sizes(void)
{
    return (struct kv_limits){pattern_limits.key_bytes, 32 * MIB, pattern_limits.reply_bytes};
}

UNIT_HELPER void pattern_queue_words(const struct kv_argument *words, u32 count)
{
    const struct kv_origin origin = {.extended = true, .wall_us = 1, .script = pattern_limits};
    const struct kv_limits sizes = pattern_sizes();
    const struct kv_command_info *info = kv_command_find(words[0].data, words[0].size);
    ASSERT(info != NULL);
    kv_transaction_add_from(&pattern.queued, &sizes, &origin, info->command, words + 1, count - 1);
}

/* Queues the commands for each round from 1 to `rounds`. */
UNIT_HELPER void pattern_queue(const char *text, u32 rounds)
{
    for (u32 round = 1; round <= rounds; round++) {
        for (const char *at = text; *at != '\0';) {
            at = pattern_expand(at, round);
            pattern_queue_words(pattern.words, pattern.count);
        }
    }
}

UNIT_HELPER const char *pattern_apply(const u8 *entry, size_t size)
{
    context.id.index++;
    buffer_clear(&pattern.reply);
    store->ops->apply(store, &context, entry, size, &pattern.reply);
    ASSERT(value_is_whole(pattern.reply.data, pattern.reply.size));
    pattern.reply.data[pattern.reply.size - 2] = '\0';
    return (const char *)pattern.reply.data;
}

/* Applies the queue as one transaction. Returns the reply without its last line end. */
UNIT_HELPER const char *pattern_exec(void)
{
    static const struct buffer nothing;
    const struct kv_limits sizes = pattern_sizes();
    size_t size = kv_transaction_size(&nothing, &pattern.queued);
    buffer_clear(&pattern.entry);
    kv_transaction_encode(&sizes, &nothing, &pattern.queued, buffer_reserve(&pattern.entry, size));
    pattern.entry.size = size;
    buffer_clear(&pattern.queued);
    return pattern_apply(pattern.entry.data, size);
}

/* Applies each queued command as an entry of its own. Returns the first error, or the last reply.
 */
UNIT_HELPER const char *pattern_flush(void)
{
    const char *reply = "";
    struct kv_argument part;
    for (size_t at = 0; reply[0] != '-' &&
                        kv_transaction_next(pattern.queued.data, pattern.queued.size, &at, &part);)
        reply = pattern_apply(part.data, part.size);
    buffer_clear(&pattern.queued);
    return reply;
}

UNIT_HELPER const char *pipeline(const char *text, u32 rounds)
{
    pattern_queue(text, rounds);
    return pattern_flush();
}

UNIT_HELPER const char *transaction(const char *text, u32 rounds)
{
    pattern_queue(text, rounds);
    return pattern_exec();
}

#endif
