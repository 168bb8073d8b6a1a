/* quota_commands.c - maxmemory, maxmemory-policy and eviction-databases in CONFIG. Unlike other
 * settings they are replicated, so CONFIG SET becomes one write, which is acknowledged once this
 * server has applied it. */
#include <stdio.h>
#include <strings.h>

#include "server/clients/commands/commands.h"

/* In the order of RAFT.EVICTION's arguments. */
enum parameter : u32 { POLICY, DATABASES, MAXMEMORY, PARAMETERS };

static const char *const names[PARAMETERS] = {"maxmemory-policy", "eviction-databases",
                                              "maxmemory"};

constexpr size_t VALUE_SIZE = 64;

struct change {
    char values[PARAMETERS][VALUE_SIZE]; /* as RAFT.EVICTION takes them; empty: not given */
    bool has_local_settings;
    bool evicts; /* it gives an eviction setting another value than the default */
};

u64 quota_maxmemory(const struct clients *clients)
{
    return clients->options.quota != nullptr ? atomic_load(&clients->options.quota->maxmemory) : 0;
}

struct eviction_rule quota_eviction(const struct clients *clients)
{
    const struct kv_quota_view *view = clients->options.quota;
    return eviction_rule_unpack(view != nullptr ? atomic_load(&view->eviction) : 0);
}

u32 quota_config_get(const struct clients *clients, const struct kv_argument *pattern,
                     struct reply *to)
{
    const struct eviction_rule rule = quota_eviction(clients);
    struct buffer text = {};
    u32 count = 0;
    for (enum parameter parameter = 0; parameter < PARAMETERS; parameter++) {
        if (!kv_glob_match_word(pattern, names[parameter]))
            continue;
        buffer_clear(&text);
        if (parameter == POLICY)
            buffer_append_string(&text, eviction_policy_name(rule.policy));
        else if (parameter == DATABASES)
            eviction_databases_format(rule.spared, &text);
        else
            buffer_append_format(&text, "%llu", (unsigned long long)quota_maxmemory(clients));
        reply_string(to, names[parameter]);
        reply_bulk(to, text.data, text.size);
        count++;
    }
    buffer_deinit(&text);
    return count;
}

/* Returns an error message, or NULL. */
static const char *take_value(struct change *change, enum parameter parameter, const char *text)
{
    char *value = change->values[parameter];
    struct eviction_rule rule = {};
    const char *error = nullptr;
    u64 bytes = 0;
    if (value[0] != '\0')
        return "duplicate parameter";
    if (strcasecmp(text, "auto") == 0) {
        (void)snprintf(value, VALUE_SIZE, "auto");
    } else if (parameter == POLICY) {
        error = eviction_policy_parse(text, &rule.policy);
        (void)snprintf(value, VALUE_SIZE, "%s", eviction_policy_name(rule.policy));
    } else if (parameter == DATABASES) {
        error = eviction_databases_parse(text, &rule.spared);
        (void)snprintf(value, VALUE_SIZE, "%u", (u16)~rule.spared);
    } else {
        error = maxmemory_parse(text, &bytes) ? nullptr : MAXMEMORY_SYNTAX;
        (void)snprintf(value, VALUE_SIZE, "%llu",
                       bytes == MAXMEMORY_UNLIMITED ? 0 : (unsigned long long)bytes);
    }
    change->evicts |= eviction_rule_pack(rule) != 0;
    return error;
}

static void refuse(struct call *call, enum parameter parameter, const char *error)
{
    reply_error(&call->reply, "ERR CONFIG SET failed (possibly related to argument '%s') - %s",
                names[parameter], error);
}

/* Returns false after replying with an error. `*last` is the last of the replicated parameters. */
static bool take_pairs(struct call *call, struct change *change, enum parameter *last)
{
    for (u32 i = 2; i < call->count; i += 2) {
        enum parameter parameter = kv_word_index(&call->arguments[i], names, PARAMETERS);
        char text[VALUE_SIZE];
        if (parameter == PARAMETERS) {
            change->has_local_settings = true;
            continue;
        }
        if (!argument_text(&call->arguments[i + 1], text, sizeof(text)))
            text[0] = '\0';
        const char *error = take_value(change, parameter, text);
        if (error != nullptr) {
            refuse(call, parameter, error);
            return false;
        }
        *last = parameter;
    }
    return true;
}

static void submit_change(struct call *call, const struct change *change, bool sets_eviction)
{
    const struct kv_command_info *info =
        kv_command_info(sets_eviction ? KV_RAFT_EVICTION : KV_RAFT_MAXMEMORY);
    const char *name = sets_eviction ? "config set maxmemory-policy" : "config set maxmemory";
    if (!dispatch_check_level(call->clients, name, info->level, call->reply.to))
        return;
    struct kv_argument arguments[PARAMETERS];
    u32 count = 0;
    for (enum parameter parameter = sets_eviction ? 0 : MAXMEMORY; parameter < PARAMETERS;
         parameter++) {
        const char *given = change->values[parameter];
        const char *value = given[0] != '\0' ? given : "keep";
        arguments[count++] = (struct kv_argument){(const u8 *)value, (u32)strlen(value)};
    }
    const struct prepared command = {
        .timed = {.info = info, .arguments = arguments, .count = count}};
    call_submit(call, (struct submission){.class = COMMAND_WRITE,
                                          .body = dispatch_encode(call->clients, &command),
                                          .by_own_log = true});
}

bool quota_config_set(struct call *call)
{
    const struct clients *clients = call->clients;
    struct change change = {};
    enum parameter last = PARAMETERS;
    if (!take_pairs(call, &change, &last))
        return true;
    if (last == PARAMETERS)
        return false;
    bool sets_maxmemory = change.values[MAXMEMORY][0] != '\0';
    bool sets_eviction = change.values[POLICY][0] != '\0' || change.values[DATABASES][0] != '\0';
    /* Where it cannot be replicated, a client may still confirm that nothing is evicted. */
    if (!change.evicts && eviction_rule_pack(quota_eviction(clients)) == 0 &&
        (change.has_local_settings || clients->options.admin_only ||
         clients->configuration.feature < FEATURE_EVICTION))
        sets_eviction = false;
    if (!sets_maxmemory && !sets_eviction)
        return false;
    if (clients->options.admin_only)
        reply_error(&call->reply, ADMIN_ONLY_ERROR);
    else if (change.has_local_settings)
        refuse(call, sets_maxmemory ? MAXMEMORY : last,
               "it applies to the whole cluster; set it in a separate command");
    else
        submit_change(call, &change, sets_eviction);
    return true;
}
