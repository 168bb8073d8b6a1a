/* kv_refusal.c - see kv_refusal.h. */
#include "server/kv/kv_refusal.h"

#include <stdarg.h>
#include <stdio.h>

#include "common/value.h"
#include "server/kv/table/kv_hooks.h"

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

bool kv_can_be_refused(const struct kv_argument *encoded)
{
    enum kv_command command = kv_opcode_of(encoded->data);
    const struct kv_command_info *info = kv_command_info(command);
    if (info->refine == NULL)
        return (info->flags & KV_UNLIMITED) == 0;
    struct kv_argument arguments[KV_EXAMINED_MAX];
    int count =
        kv_command_decode(encoded->data, encoded->size, &command, arguments, KV_EXAMINED_MAX);
    return count < 0 || (kv_call_of(info, arguments, (u32)count).flags & KV_UNLIMITED) == 0;
}
