/* kv_refusal.c - see kv_refusal.h. */
#include "server/kv/kv_refusal.h"

#include <stdarg.h>
#include <stdio.h>

#include "common/value.h"
#include "server/kv/kv_lives.h"
#include "server/kv/types/kv_score.h"

enum { EXAMINED_MAX = 8 /* arguments */ };

void kv_refuse(struct kv *kv, struct buffer *answer, const char *format, ...)
{
    if (kv_is_aborted(kv))
        return;
    va_list list;
    va_start(list, format);
    (void)vsnprintf(kv->refusal.error, sizeof(kv->refusal.error), format, list);
    va_end(list);
    kv->refusal.aborts = kv_level(kv)->undoes_refusals;
    value_error(answer, "%s", kv->refusal.error);
}

void kv_reply_aborted(const struct kv *kv, const char *unit, size_t start, struct buffer *answer)
{
    if (answer == NULL)
        return;
    answer->size = start;
    value_error(answer, "%s; nothing in this %s was executed", kv->refusal.error, unit);
}

/* With GET it returns a value, with SESSION it adds to the keys of a session, and a condition can
 * compute a digest. */
static bool set_can_be_refused(const struct kv_argument *arguments, int count)
{
    for (int i = 2; i < count; i++)
        if (kv_word_is(&arguments[i], "get") || kv_word_is(&arguments[i], "session"))
            return true;
    return count > 0 && kv_set_has_condition(arguments, (u32)count);
}

/* Scores are every second argument from the end. The options before them look plain. */
static bool zadd_can_be_refused(const struct kv_argument *arguments, int count)
{
    for (int i = count - 2; i > 0; i -= 2)
        if (!kv_score_is_plain(&arguments[i]))
            return true;
    return false;
}

bool kv_can_be_refused(const struct kv_argument *encoded)
{
    /* Common commands that no limit applies to. Omitting one only costs time. */
    static const bool unlimited[KV_COMMAND_END] = {
        [KV_SETEX] = true,   [KV_PSETEX] = true,   [KV_SETNX] = true,     [KV_MSET] = true,
        [KV_DEL] = true,     [KV_UNLINK] = true,   [KV_EXISTS] = true,    [KV_INCR] = true,
        [KV_INCRBY] = true,  [KV_DECR] = true,     [KV_DECRBY] = true,    [KV_EXPIRE] = true,
        [KV_PEXPIRE] = true, [KV_EXPIREAT] = true, [KV_PEXPIREAT] = true, [KV_PERSIST] = true,
        [KV_TTL] = true,     [KV_PTTL] = true,     [KV_LPUSH] = true,     [KV_RPUSH] = true,
        [KV_LLEN] = true,    [KV_LTRIM] = true,    [KV_HSET] = true,      [KV_HMSET] = true,
        [KV_HSETNX] = true,  [KV_HDEL] = true,     [KV_HLEN] = true,      [KV_HINCRBY] = true,
        [KV_SADD] = true,    [KV_SREM] = true,     [KV_SCARD] = true,     [KV_ZREM] = true,
        [KV_ZCARD] = true,   [KV_XADD] = true,     [KV_XACK] = true,      [KV_RAFT_PUBLISH] = true,
        [KV_DELIFEQ] = true};
    enum kv_command command = kv_opcode_of(encoded->data);
    if (command != KV_SET && command != KV_ZADD)
        return !unlimited[command];
    if (command == KV_SET && kv_command_count(encoded->data) == 2)
        return false;
    struct kv_argument arguments[EXAMINED_MAX];
    int count = kv_command_decode(encoded->data, encoded->size, &command, arguments, EXAMINED_MAX);
    return count == EXAMINED_MAX || (command == KV_SET ? set_can_be_refused(arguments, count)
                                                       : zadd_can_be_refused(arguments, count));
}
