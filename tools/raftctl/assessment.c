/* assessment.c - see assessment.h. */
#include "tools/raftctl/assessment.h"

#include <stdio.h>

#include "common/memory.h"
#include "tools/lib/explain/advice.h"

/* Returns the reply, owned by the caller, or NULL if it is an error or empty. */
static char *ask_text(const struct raftctl *raftctl, const struct target *target, u32 count,
                      const char *const *words)
{
    struct error ignored;
    struct answer *reply;
    char *text = NULL;
    if (ask_one(target, raftctl->timeout_ns, count, words, &reply, &ignored) != ERROR_NONE)
        return NULL;
    const struct answer *value =
        reply->kind == VALUE_ARRAY && reply->count == 2 ? &reply->items[1] : reply;
    if (value->kind == VALUE_BYTES && value->text[0] != '\0')
        text = memory_copy_string(value->text);
    answer_free(reply);
    return text;
}

void assessment_ask(struct raftctl *raftctl)
{
    static const char *const health[] = {"RAFT.HEALTH"};
    static const char *const faults[] = {"CONFIG", "GET", "fault"};
    for (u32 i = 0; i < raftctl->target_count; i++) {
        struct target *target = &raftctl->targets[i];
        memory_free(target->health);
        memory_free(target->faults);
        target->health = target->faults = NULL;
        if (!target_is_valid(target))
            continue;
        target->health = ask_text(raftctl, target, 1, health);
        target->faults = ask_text(raftctl, target, 3, faults);
    }
}

const struct reasons *assessment_of(const struct raftctl *raftctl)
{
    static const struct question anything = {.kind = WHY_ANYTHING};
    static struct reasons reasons; /* large */
    struct verdict verdict = judge(raftctl);
    reasons.count = 0;
    explain(raftctl, &verdict, &anything, &reasons);
    return &reasons;
}

void assessment_print(const struct reasons *reasons, bool (*is_shown)(const struct reason *reason))
{
    for (u32 i = 0; i < reasons->count; i++) {
        const struct reason *reason = &reasons->list[i];
        if (advice_for_reason(reason) == NULL || (is_shown != NULL && is_shown(reason)))
            continue;
        if (reason->server != SERVER_NONE)
            printf("server %u: ", reason->server);
        printf("%s\n", reason->text);
    }
    advice_print(reasons);
}
