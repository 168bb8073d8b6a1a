/* kv_execute_nested.c - TIME, PUBLISH and SPUBLISH inside transactions and scripts. Elsewhere the
 * client port handles them, unless publish-path is log. */
#include "server/kv/kv_budget.h"
#include "server/kv/kv_clock.h"
#include "server/kv/kv_execute.h"

static void reply_digits(struct buffer *answer, u64 number)
{
    u8 digits[VALUE_NUMBER_SIZE];
    value_bytes(answer, digits, value_format_number((i64)number, digits));
}

void kv_execute_time(struct execution *execution)
{
    u64 wall_us = kv_clock_now_us(execution->kv);
    value_array(execution->answer, 2);
    reply_digits(execution->answer, wall_us / 1000000);
    reply_digits(execution->answer, wall_us % 1000000);
}

/* The number of receivers differs between servers, so the reply is what the origin server counted.
 */
void kv_execute_publish(struct execution *execution)
{
    struct kv *kv = execution->kv;
    const struct kv_change message = {.revision = kv->now.id.index,
                                      .command = kv->executing,
                                      .key = execution->arguments[0],
                                      .value = execution->arguments[1]};
    u64 receivers = 0;
    if (execution->count != 3 || !kv_positive_parse(&execution->arguments[2], &receivers)) {
        u64 steps_max = kv_glob_steps_left(kv);
        u64 steps_left = steps_max;
        receivers = kv_audience_count(kv->origin.audience, &message.key,
                                      kv->executing == KV_RAFT_SPUBLISH, &steps_left);
        kv_charge(kv, (steps_max - steps_left) * KV_GLOB_WORK);
        if (steps_left == 0) {
            kv_refuse_pattern(execution);
            return;
        }
    }
    kv->journal.bytes += (u64)message.key.size + message.value.size + KV_KEY_OVERHEAD;
    kv_emit(kv, &message, NULL);
    value_integer(execution->answer, (i64)receivers);
}
