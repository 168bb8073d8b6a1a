/* kv_script_calls.c - see kv_script_calls.h. */
#include "server/kv/kv_script_calls.h"

#include "server/kv/acl/kv_access.h"
#include "server/kv/types/kv_group_arguments.h"
#include "server/kv/types/kv_sort_arguments.h"

#define WRONG_ARITY "ERR Wrong number of args calling Redis command from script"
#define NOT_ALLOWED "ERR This Redis command is not allowed from script"
#define UNKNOWN     "ERR Unknown Redis command called from script"
#define USER_CANNOT "ERR The user executing the script can't "

/* Commands that the client port handles, as of FEATURE_QUOTAS. */
static bool is_port_command(const struct kv_argument *name)
{
    static const char *const names[] = {
        "acl",     "auth",    "client",       "cluster",      "command",
        "config",  "discard", "exec",         "hello",        "info",
        "latency", "memory",  "multi",        "psubscribe",   "pubsub",
        "quit",    "reset",   "punsubscribe", "sunsubscribe", "wait",
        "slowlog", "unwatch", "ssubscribe",   "subscribe",    "unsubscribe"};
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++)
        if (kv_word_is(name, names[i]))
            return true;
    return false;
}

static void report_denial(const struct kv *kv, const char *reason, const struct kv_argument *object)
{
    const struct kv_view *view = kv->view;
    if (view != NULL && view->denied != NULL && kv->now.id.index > view->replayed_index)
        view->denied(view->context, &kv->origin.user, reason, object);
}

static bool may_run(struct kv *kv, const struct kv_user *user, const char *name, u8 right,
                    const struct kv_argument *arguments, u32 count)
{
    if (user->rules.size != 0)
        (void)script_spend(&kv->scripting.budget,
                           user->rules.size / kv_level(kv)->rule_bytes_per_step);
    if (kv_rules_allow(&user->rules, name, right, arguments, count))
        return true;
    const struct kv_command_info *row = kv_traits_of_call(name, arguments, count);
    if (row != NULL)
        name = row->public_name != NULL ? row->public_name : row->name;
    report_denial(kv, "command", &(struct kv_argument){(const u8 *)name, (u32)strlen(name)});
    return false;
}

/* Returns an error, or NULL after replying. */
static const char *run_port_command(struct kv_script_caller *caller,
                                    const struct kv_argument *words, u32 count)
{
    bool pings = kv_word_is(&words[0], "ping");
    bool selects = kv_word_is(&words[0], "select");
    if (!pings && !selects && !kv_word_is(&words[0], "echo"))
        return is_port_command(&words[0]) ? NOT_ALLOWED : UNKNOWN;
    const struct kv_user *user = caller->kv->origin.user.size != 0
                                     ? kv_users_find(caller->kv->users, &caller->kv->origin.user)
                                     : NULL;
    if (user != NULL &&
        !may_run(caller->kv, user, kv_traits_find(&words[0])->name, 0, words + 1, count - 1))
        return USER_CANNOT "run this command or subcommand";
    if (pings && count == 1) {
        value_word(&caller->reply, "PONG");
        return NULL;
    }
    if (count != 2)
        return pings ? "ERR wrong number of arguments for 'ping' command" : WRONG_ARITY;
    if (!selects) {
        value_bytes(&caller->reply, words[1].data, words[1].size);
        return NULL;
    }
    const char *error = kv_database_parse(&words[1], &caller->kv->database);
    if (error == NULL)
        value_ok(&caller->reply);
    return error;
}

static const char *check_user(struct kv *kv, const struct kv_command_info *info,
                              const struct kv_argument *arguments, u32 count)
{
    if (kv->origin.user.size == 0 || kv->users == NULL)
        return NULL;
    const struct kv_user *user = kv_users_find(kv->users, &kv->origin.user);
    u8 right = info->command == KV_RAFT_TIME ? 0 : info->right;
    if (user == NULL || !user->is_on || !may_run(kv, user, info->name, right, arguments, count))
        return USER_CANNOT "run this command or subcommand";
    u64 name_bytes = 0;
    for (u32 i = 0; i < count; i++)
        if (i == 0 || kv_command_is_key(info, arguments, count, i))
            name_bytes += 8 + arguments[i].size;
    if (script_spend(&kv->scripting.budget, name_bytes * user->pattern_count / 2)) {
        const struct kv_argument *denied =
            kv_access_denied_key(kv_level(kv), user, info, arguments, count);
        if (denied == NULL)
            return NULL;
        report_denial(kv, (info->flags & KV_PUBLISHES) != 0 ? "channel" : "key", denied);
    }
    return (info->flags & KV_PUBLISHES) != 0
               ? USER_CANNOT "publish to the channel mentioned in the command"
               : USER_CANNOT "access at least one of the keys mentioned in the command arguments";
}

/* The arguments that decide on access. Before FEATURE_REFUSALS, GET is SET's only such option. */
static u32 checked_count(const struct kv *kv, const struct kv_command_info *info,
                         const struct kv_argument *arguments, u32 count)
{
    if (info->command != KV_SET || kv_level(kv)->has_set_conditions)
        return count;
    while (count > 2 && !kv_word_is(&arguments[count - 1], "get"))
        count--;
    return count;
}

/* The quotas are checked once, at the entry's first write. */
static const char *check_write(const struct kv_script_caller *caller,
                               const struct kv_command_info *info,
                               const struct kv_argument *arguments, u32 count)
{
    struct kv_scripting *scripting = &caller->kv->scripting;
    if (caller->read_only)
        return "ERR Write commands are not allowed from read-only scripts.";
    if (scripting->quota_error != NULL && kv_quota_refuses(caller->kv, info, arguments, count)) {
        scripting->refused = true;
        if (strcmp(scripting->quota_error, KV_NO_SPACE) == 0) /* Redis has only -OOM */
            kv_refuse(caller->kv, NULL, KV_NO_SPACE);
        return scripting->quota_error;
    }
    scripting->wrote = true;
    if ((info->flags & KV_PUBLISHES) == 0)
        scripting->quota_error = NULL;
    return NULL;
}

/* The steps that a command may take beyond what its arguments, reply and writes account for. */
static u64 hidden_steps(struct execution *execution, enum kv_command command)
{
    const struct kv *kv = execution->kv;
    u64 steps = 0;
    if (command == KV_FLUSHALL || command == KV_FLUSHDB) {
        for (u32 i = 0; i < kv->sessions.count; i++)
            steps += 2 + kv->sessions.slots[i].session->bound.count;
    } else if (command == KV_APPEND) { /* the first one may copy the value */
        const struct kv_item *item = kv_place_of(execution, 0).item;
        if (item != NULL && !item->paged && item->revision != kv->now.id.index)
            steps = (u64)item->size / kv_level(kv)->bytes_per_step;
    }
    return steps;
}

static bool lacks_rank_option(const struct kv *kv, enum kv_command command, u32 count)
{
    return (command == KV_ZRANK || command == KV_ZREVRANK) && count > 2 &&
           !kv_level(kv)->has_rank_scores;
}

/* The client port tracks the declared keys itself. Reporting one again does no harm. */
static void note_reads(const struct kv_script_caller *caller, const struct kv_command_info *info,
                       const struct kv_argument *arguments, u32 count)
{
    enum { COMPARED_MAX = 32 };
    if (!caller->kv->origin.reports_reads || kv_sort_as_read(info, arguments, count)->writes)
        return;
    for (u32 i = 0; i < count; i++) {
        bool is_new = kv_command_is_key(info, arguments, count, i);
        for (u32 n = 0; is_new && n < u64_min(caller->key_count, COMPARED_MAX); n++)
            is_new = !kv_argument_equals(&caller->keys[n], &arguments[i]);
        if (is_new)
            kv_reads_note(&caller->kv->reads, &caller->kv->origin, &arguments[i]);
    }
}

static const char *run_store_command(struct kv_script_caller *caller,
                                     const struct kv_command_info *info,
                                     const struct kv_argument *arguments, u32 count)
{
    struct kv *kv = caller->kv;
    const struct kv_limits limits = {kv->origin.script.key_bytes, caller->value_bytes_max,
                                     kv->origin.script.reply_bytes};
    if (!kv_command_takes(info, count) || ((info->flags & KV_PUBLISHES) != 0 && count != 2) ||
        lacks_rank_option(kv, info->command, count))
        return WRONG_ARITY;
    if ((info->flags & (KV_NO_MULTI | KV_SCRIPTING)) != 0 || info->command == KV_STATE)
        return NOT_ALLOWED;
    if ((info->flags & KV_KEYED_SUBCOMMANDS) != 0) {
        enum kv_stream_subcommand which =
            kv_stream_subcommand_parse(info->command, arguments, count, NULL);
        if (which > KV_SUBCOMMAND_HELP)
            return which == KV_SUBCOMMAND_UNKNOWN ? UNKNOWN : WRONG_ARITY;
    }
    if (!kv_command_check_sizes(&limits, info, arguments, count, &caller->reply)) {
        const struct buffer *line = &caller->reply; /* '-', the error, CRLF */
        kv_refuse(kv, NULL, "%.*s", (int)line->size - 3, (const char *)line->data + 1);
        return NULL;
    }
    const char *error = check_user(kv, info, arguments, checked_count(kv, info, arguments, count));
    if (error == NULL && info->writes)
        error = check_write(caller, info, arguments, count);
    u32 limit = info->writes ? limits.value_bytes_max : limits.answer_bytes_max;
    struct execution execution = {kv, limit, arguments, count, &caller->reply};
    if (error != NULL ||
        !script_spend(&kv->scripting.budget, hidden_steps(&execution, info->command)))
        return error;
    note_reads(caller, info, arguments, count);
    if (info->command == KV_KEYS || info->command == KV_SCAN || info->command == KV_RANDOMKEY)
        kv_script_list_keys(&execution, info->command, &caller->scan);
    else
        kv_execute(kv, info->command, limit, arguments, count, &caller->reply);
    kv->scripting.consumed |= kv->journal.bytes > 0 && (info->flags & KV_CONSUMES) != 0;
    return NULL;
}

/* MEMORY USAGE key [SAMPLES count]. The size is exact, so the samples have no effect. */
static const char *run_memory_usage(struct kv_script_caller *caller,
                                    const struct kv_argument *words, u32 count)
{
    if (count < 3)
        return WRONG_ARITY;
    for (u32 i = 3; i < count; i += 2) {
        i64 samples = 0;
        if (!kv_word_is(&words[i], "samples") || i + 1 == count)
            return "ERR syntax error";
        if (!kv_number_parse(words[i + 1].data, words[i + 1].size, &samples))
            return "ERR value is not an integer or out of range";
        if (samples < 0)
            return "ERR syntax error";
    }
    return run_store_command(caller, kv_command_info(KV_RAFT_USAGE), &words[2], 1);
}

/* Returns an error, or NULL after replying. */
static const char *run_command(struct kv_script_caller *caller, const struct kv_argument *words,
                               u32 count)
{
    u32 level = caller->kv->now.level;
    const struct kv_command_info *info = kv_command_find_nested(&words[0]);
    if (info != NULL && kv_level_includes(level, info->level))
        return run_store_command(caller, info, words + 1, count - 1);
    if (kv_level_at(level)->has_script_usage && count >= 2 && kv_word_is(&words[0], "memory") &&
        kv_word_is(&words[1], "usage"))
        return run_memory_usage(caller, words, count);
    return run_port_command(caller, words, count);
}

const struct buffer *kv_script_execute(void *context, const struct kv_argument *words, u32 count)
{
    struct kv_script_caller *caller = context;
    struct kv *kv = caller->kv;
    struct kv_scripting *scripting = &kv->scripting;
    u64 bytes = 0;
    if (caller->reply.capacity > MIB)
        buffer_deinit(&caller->reply);
    buffer_clear(&caller->reply);
    for (u32 i = 0; i < count; i++)
        bytes += words[i].size;
    if (scripting->written_bytes + bytes > scripting->budget.heap_bytes) {
        scripting->budget.exceeded = SCRIPT_MEMORY;
        return NULL;
    }
    if (!script_spend(&scripting->budget, kv_level(kv)->call_steps +
                                              (u64)count * kv_level(kv)->argument_steps +
                                              bytes / kv_level(kv)->bytes_per_step))
        return NULL;

    kv->journal.bytes = 0;
    kv->journal.work = 0;
    const struct kv_forest before = kv->forest;
    const struct kv_budget outer = kv->budget;
    kv->budget = kv_budget_of_call(kv); /* the script's steps limit the sum */
    const char *error = run_command(caller, words, count);
    kv->budget = outer;
    (void)kv_garbage_free(kv, 0);
    kv->journal.work += kv->forest.work - before.work;
    kv->journal.bytes += kv->forest.written_bytes - before.written_bytes;
    if (error != NULL)
        value_error(&caller->reply, "%s", error);
    if (kv_is_aborted(kv))
        scripting->budget.exceeded = SCRIPT_REFUSED;
    if (scripting->budget.exceeded != SCRIPT_WITHIN_LIMITS)
        return NULL;
    scripting->written_bytes += kv->journal.bytes + kv_journal_copies(kv);
    bytes = kv->journal.bytes + kv->journal.work + caller->reply.size;
    if (script_spend(&scripting->budget, bytes / kv_level(kv)->bytes_per_step) &&
        scripting->written_bytes > scripting->budget.heap_bytes)
        scripting->budget.exceeded = SCRIPT_MEMORY;
    return &caller->reply;
}

void kv_script_caller_deinit(struct kv_script_caller *caller)
{
    buffer_deinit(&caller->reply);
    buffer_deinit(&caller->scan.request);
    buffer_deinit(&caller->scan.keys);
    buffer_deinit(&caller->scan.names);
}

void kv_script_log(void *context, u32 level, const struct kv_argument *message)
{
    const struct kv *kv = ((const struct kv_script_caller *)context)->kv;
    const struct kv_view *view = kv->view;
    if (view != NULL && view->log != NULL && kv->now.id.index > view->replayed_index)
        view->log(view->context, level, message);
}
