/* reasons.c - see reasons.h. */
#include "tools/lib/explain/reasons.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "server/rules/election.h"
#include "server/rules/reason_text.h"
#include "tools/lib/explain/advice.h"

static const struct {
    const char *word;
    bool wrong;
    const char *rule;
} kinds[] = {
#define X(name, word, wrong, rule) [name] = {word, wrong, rule},
    REASONS(X)
#undef X
};

struct reason *reasons_add(struct reasons *reasons, enum reason_kind kind, server_id server,
                           const char *format, ...)
{
    static struct reason left_out;
    struct reason *reason =
        reasons->count < REASONS_MAX ? &reasons->list[reasons->count++] : &left_out;
    va_list arguments;
    reason->kind = kind;
    reason->server = server;
    reason->check[0] = '\0';
    reason->step[0] = '\0';
    reason->rule = kinds[kind].rule;
    va_start(arguments, format);
    (void)vsnprintf(reason->text, sizeof(reason->text), format, arguments);
    va_end(arguments);
    return reason;
}

void reason_set_step(struct reason *reason, const char *format, ...)
{
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(reason->step, sizeof(reason->step), format, arguments);
    va_end(arguments);
}

const char *reason_word(enum reason_kind kind)
{
    return kinds[kind].word;
}

bool reasons_have(const struct reasons *reasons, enum reason_kind kind, server_id server)
{
    for (u32 i = 0; i < reasons->count; i++) {
        if (reasons->list[i].kind == kind && reasons->list[i].server == server)
            return true;
    }
    return false;
}

bool reasons_complain(const struct reasons *reasons)
{
    for (u32 i = 0; i < reasons->count; i++) {
        if (kinds[reasons->list[i].kind].wrong)
            return true;
    }
    return false;
}

void reasons_write(const struct reasons *reasons, struct buffer *to)
{
    for (u32 i = 0; i < reasons->count; i++) {
        const struct reason *reason = &reasons->list[i];
        if (reason->server != SERVER_NONE)
            buffer_append_format(to, "server %" PRIu32 ": ", reason->server);
        buffer_append_string(to, reason->text);
        if (reason->rule[0] != '\0')
            buffer_append_format(to, " [%s]", reason->rule);
        buffer_append_string(to, "\n");
    }
}

json_t *reasons_json(const struct reasons *reasons)
{
    json_t *list = json_array();
    for (u32 i = 0; i < reasons->count; i++) {
        const struct reason *reason = &reasons->list[i];
        const struct advice *advice = advice_for_reason(reason);
        json_array_append_new(
            list,
            JSON_FIELDS({"reason", json_text(kinds[reason->kind].word)},
                        {"wrong", json_boolean(kinds[reason->kind].wrong)},
                        {"server", json_u64(reason->server)}, {"text", json_text(reason->text)},
                        {"rule", json_text(reason->rule)}, {"check", json_text(reason->check)},
                        {"next", json_text(advice_step(reason))},
                        {"runbook", json_text(advice != NULL ? advice->runbook : "")}));
    }
    return JSON_FIELDS({"wrong", json_boolean(reasons_complain(reasons))}, {"reasons", list},
                       {"healthy", json_boolean(reasons_have(reasons, REASON_FINE, SERVER_NONE))});
}

const char *reason_rule_of_vote(const char *why)
{
    for (size_t i = 0; i < ARRAY_LENGTH(vote_reasons); i++) {
        if (strcmp(vote_reasons[i].words, why) == 0)
            return vote_reasons[i].rule;
    }
    return "";
}

const char *reason_of_vote(const char *why, server_id candidate, char text[REASON_SIZE])
{
    static const char owner[] = "the candidate's";
    const char *words = reason_text(why);
    if (strncmp(words, owner, strlen(owner)) == 0)
        (void)snprintf(text, REASON_SIZE, "server %" PRIu32 "'s%s", candidate,
                       words + strlen(owner));
    else
        (void)snprintf(text, REASON_SIZE, "%s", words);
    return text;
}

const char *reason_ms(u64 ms, char text[24])
{
    if (ms < 1000)
        (void)snprintf(text, 24, "%" PRIu64 "ms", ms);
    else
        (void)snprintf(text, 24, "%" PRIu64 ".%" PRIu64 "s", ms / 1000, ms % 1000 / 100);
    return text;
}
