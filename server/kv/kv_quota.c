/* kv_quota.c - enforces the replicated memory and disk quotas (common/quota.h).
 *
 * An entry is checked once, before its first write, so it is applied whole or not at all. The state
 * can therefore exceed a quota by what one entry adds.
 *
 * Thread: the state machine's. */
#include "server/kv/kv_execute.h"

enum { MOVE_NAME_BYTES_MAX = 256, MOVE_KEYS_BYTES_MIN = 1024 * 1024 };

/* What the operator has chosen, or MAXMEMORY_AUTO. */
static u64 chosen_limit(const struct kv_quota *quota)
{
    return quota->maxmemory != MAXMEMORY_AUTO ? quota->maxmemory : quota->logged.configured_bytes;
}

/* 0: none. */
static u64 enforced_limit(const struct kv_quota *quota)
{
    u64 chosen = chosen_limit(quota);
    if (chosen == MAXMEMORY_AUTO)
        return quota->logged.advisory ? 0 : quota->logged.derived_bytes;
    return chosen == MAXMEMORY_UNLIMITED ? 0 : chosen;
}

const char *kv_quota_error(const struct kv_quota *quota)
{
    u64 memory_bytes = enforced_limit(quota);
    if (memory_bytes != 0 && quota->used_bytes > memory_bytes)
        return "OOM command not allowed when used memory > 'maxmemory'.";
    if (quota_lacks_disk(&quota->logged, quota->used_bytes))
        return KV_NO_SPACE;
    return NULL;
}

const char *kv_quota_margin_error(const struct kv_quota *quota, u64 used_bytes)
{
    struct kv_quota discounted = *quota;
    discounted.used_bytes = used_bytes - used_bytes / 9;
    return kv_quota_error(&discounted);
}

/* A move adds no element, so a full queue can drain. It can create a key, though. That is allowed
 * up to an eighth above the quota, and beyond it while keys are a small part of the data. */
static bool allows_move(const struct kv *kv, const struct kv_argument *target)
{
    u64 used = kv->quota.used_bytes;
    u64 keys_bytes = kv->count * (KV_KEY_OVERHEAD + MOVE_NAME_BYTES_MAX);
    return kv_quota_margin_error(&kv->quota, used) == NULL ||
           (target->size <= MOVE_NAME_BYTES_MAX && keys_bytes <= MOVE_KEYS_BYTES_MIN + used / 8);
}

bool kv_quota_refuses(const struct kv *kv, const struct kv_command_info *info,
                      const struct kv_argument *arguments, u32 count)
{
    const struct kv_argument *target = kv_command_move_target(info, arguments, count);
    if (target != NULL && kv->now.level >= FEATURE_REFUSALS)
        return !allows_move(kv, target);
    return kv_command_grows(info, arguments, count);
}

bool kv_admit(const struct kv *kv, enum kv_command command, const struct kv_argument *arguments,
              u32 count, struct buffer *answer)
{
    const char *error = kv_quota_error(&kv->quota);
    if (error == NULL || !kv_quota_refuses(kv, kv_command_info(command), arguments, count))
        return true;
    value_error(answer, "%s", error);
    return false;
}

struct quota_usage kv_quota_usage(const struct kv_quota *quota)
{
    struct quota_usage usage = {.supported = true,
                                .quota = quota->logged,
                                .used_bytes = quota->used_bytes,
                                .script_cluster = quota->script_cluster};
    if (chosen_limit(quota) == MAXMEMORY_AUTO) {
        usage.memory_bytes = quota->logged.derived_bytes;
        usage.memory_source = quota->logged.advisory ? "advisory" : "derived";
    } else {
        usage.memory_bytes = enforced_limit(quota);
        usage.memory_source = quota->maxmemory != MAXMEMORY_AUTO ? "command" : "configuration";
    }
    return usage;
}

/* The derived quota is half of the memory that a server has for its state. */
static u64 spare_bytes(const struct kv_quota *quota)
{
    u64 half = quota->logged.derived_bytes;
    return 2 * half - u64_min(2 * half, u64_max(half, enforced_limit(quota)));
}

void kv_quota_publish(const struct kv_quota *quota)
{
    if (quota->view == NULL)
        return;
    atomic_store_explicit(&quota->view->used_bytes, quota->used_bytes, memory_order_relaxed);
    atomic_store_explicit(&quota->view->maxmemory, enforced_limit(quota), memory_order_relaxed);
    atomic_store_explicit(&quota->view->spare_bytes, spare_bytes(quota), memory_order_relaxed);
}

u64 kv_quota_digest(const struct kv_quota *quota)
{
    const struct quota *logged = &quota->logged;
    /* `advisory` is a local observation until the first quota entry overwrites it. */
    const u64 fields[] = {quota->maxmemory, logged->derived_bytes, logged->configured_bytes,
                          logged->disk_bytes, logged->advisory && logged->derived_bytes != 0};
    u64 digest = 0;
    for (u32 i = 0; i < ARRAY_LENGTH(fields); i++)
        digest += fields[i] == 0 ? 0 : kv_hash_pair(i, fields[i]);
    return digest;
}

/* Takes no units: the meaning of a log entry must not depend on the configuration parser. */
void kv_execute_maxmemory(struct execution *execution)
{
    struct kv_quota *quota = &execution->kv->quota;
    const struct kv_argument *limit = &execution->arguments[0];
    if (kv_word_is(limit, "auto")) {
        quota->maxmemory = MAXMEMORY_AUTO;
    } else if (kv_word_is(limit, "0")) {
        quota->maxmemory = MAXMEMORY_UNLIMITED;
    } else if (!kv_positive_parse(limit, &quota->maxmemory)) {
        value_error(execution->answer, "ERR RAFT.MAXMEMORY takes a number of bytes, 0 or auto");
        return;
    }
    kv_quota_publish(quota);
    value_ok(execution->answer);
}
