/* kv_execute_scripts.c - EVAL, EVALSHA, their read-only forms, and SCRIPT. */
#include "server/kv/kv_script_calls.h"

#define NO_SCRIPT "NOSCRIPT No matching script. Please use EVAL."

enum { WORK_PER_STEP = 8, EVICTION_STEPS = 2000 };

/* ---- the scripts of one entry ---- */

void kv_scripting_begin(struct kv *kv, const struct kv_script_limits *limits,
                        const struct buffer *answer)
{
    kv->scripting = (struct kv_scripting){.limits = *limits,
                                          .budget = {.steps = limits->steps,
                                                     .reply_bytes = limits->reply_bytes,
                                                     .heap_bytes = limits->memory_bytes},
                                          .answer_start = answer != NULL ? answer->size : 0,
                                          .used_before = kv->quota.used_bytes,
                                          .quota_error = kv_quota_error(kv)};
    kv->scripting.budget.progress = kv->now.progress;
    kv_journal_begin(kv);
}

/* A script that begins by deleting or moving may add data above a quota, so that a queue can drain.
 * Returns the error for an entry that adds too much; otherwise NULL. */
static const char *growth_error(const struct kv *kv)
{
    u64 before = kv->scripting.used_before;
    bool consumes = kv->scripting.consumed && kv_level(kv)->has_overdraft;
    return kv->quota.used_bytes > before ? kv_quota_margin_error(kv, before, consumes) : NULL;
}

static void refuse_for_limit(struct kv *kv, struct buffer *answer)
{
    static const char *const names[] = {[SCRIPT_STEPS] = "script-max-steps",
                                        [SCRIPT_MEMORY] = "script-max-memory",
                                        [SCRIPT_REPLY] = "max-answer-bytes",
                                        [SCRIPT_DEPTH] = "on nesting in patterns and cmsgpack"};
    const struct kv_scripting *scripting = &kv->scripting;
    const u32 values[] = {[SCRIPT_STEPS] = scripting->limits.steps,
                          [SCRIPT_MEMORY] = scripting->limits.memory_bytes,
                          [SCRIPT_REPLY] = scripting->limits.reply_bytes,
                          [SCRIPT_DEPTH] = SCRIPT_DEPTH_MAX};
    enum script_limit exceeded = scripting->budget.exceeded;
    kv_refuse(kv, answer, "ERR script exceeded the limit %s (%u)%s", names[exceeded],
              values[exceeded], !kv_level(kv)->undoes_refusals ? "; no key was changed" : "");
}

/* Only now, so that the journal need not copy the cache for each call. */
static void renew_scripts(struct kv *kv, bool commits)
{
    struct buffer *used = &kv->journal.used_scripts;
    for (size_t at = 0; commits && at < used->size; at += SCRIPT_SHA_SIZE)
        kv_scripts_renew(&kv->scripts, (const char *)used->data + at, kv->now.id.index);
    buffer_clear(used);
}

void kv_scripting_end(struct kv *kv, const char *unit, struct buffer *answer)
{
    struct kv_scripting *scripting = &kv->scripting;
    kv_note_work(kv, (scripting->limits.steps - scripting->budget.steps) * WORK_PER_STEP);
    bool finished = scripting->budget.exceeded == SCRIPT_WITHIN_LIMITS && !kv_is_aborted(kv);
    const char *quota_error = finished ? growth_error(kv) : NULL;
    bool commits = finished && quota_error == NULL;
    kv_journal_end(kv, commits);
    renew_scripts(kv, commits);
    if (commits)
        return;
    if (answer != NULL)
        answer->size = scripting->answer_start;
    if (quota_error != NULL) {
        scripting->refused = true;
        scripting->wrote = false;
        kv_refuse(kv, answer, "%s", quota_error);
    } else if (!kv_is_aborted(kv)) {
        refuse_for_limit(kv, answer);
    }
    if (kv_is_aborted(kv))
        kv_reply_aborted(kv, unit, scripting->answer_start, answer);
}

/* ---- "#!lua flags=..." ---- */

/* Removes and returns the text before the first separator. */
static struct kv_argument split(struct kv_argument *text, char separator)
{
    const u8 *end = memchr(text->data, separator, text->size);
    const struct kv_argument first = {text->data,
                                      end != NULL ? (u32)(end - text->data) : text->size};
    u32 taken = first.size + (end != NULL);
    *text = (struct kv_argument){text->data + taken, text->size - taken};
    return first;
}

static bool reject(struct buffer *reply, const char *message, const struct kv_argument *word)
{
    value_error(reply, "ERR %s: %.*s", message, (int)word->size, (const char *)word->data);
    return false;
}

static bool parse_flags(struct kv_argument flags, bool *no_writes, struct buffer *reply)
{
    while (flags.size > 0) {
        const struct kv_argument flag = split(&flags, ',');
        if (kv_word_is(&flag, "no-writes"))
            *no_writes = true;
        else if (!kv_word_is(&flag, "allow-oom") && !kv_word_is(&flag, "allow-stale") &&
                 !kv_word_is(&flag, "no-cluster") && !kv_word_is(&flag, "allow-cross-slot-keys"))
            return reject(reply, "Unexpected flag in script shebang", &flag);
    }
    return true;
}

/* Removes the shebang, if any, from the source. Returns false after replying with an error. */
static bool parse_shebang(struct script_call *call, bool *read_only, struct buffer *reply)
{
    struct kv_argument rest = call->source;
    if (rest.size < 2 || memcmp(rest.data, "#!", 2) != 0)
        return true;
    struct kv_argument line = split(&rest, '\n');
    if (!script_spend(call->budget, line.size) || line.size == call->source.size) {
        value_error(reply, "ERR Invalid script shebang");
        return false;
    }
    call->source = (struct kv_argument){rest.data - 1, rest.size + 1}; /* keeps the line numbers */
    line.size -= line.data[line.size - 1] == '\r';
    const struct kv_argument engine = split(&line, ' ');
    if (!kv_word_is(&engine, "#!lua"))
        return reject(reply, "Unexpected engine in script shebang", &engine);
    bool no_writes = false;
    while (line.size > 0) {
        const struct kv_argument option = split(&line, ' ');
        struct kv_argument value = option;
        const struct kv_argument name = split(&value, '=');
        if (option.size > 0 && !kv_word_is(&name, "flags"))
            return reject(reply, "Unknown lua shebang option", &option);
        if (!parse_flags(value, &no_writes, reply))
            return false;
    }
    if (*read_only && !no_writes) {
        value_error(reply, "ERR Can not execute a script with write flag using *_ro command.");
        return false;
    }
    *read_only = no_writes;
    return true;
}

/* ---- commands ---- */

/* Notes that the cluster now depends on its build of Lua. Returns false after refusing the script
 * because it has several. */
static bool depend_on_lua(struct kv *kv, struct buffer *answer)
{
    if (lua_record_is_conflict(&kv->quota.logged.lua, kv->now.cluster)) {
        kv_refuse(kv, answer,
                  "ERR scripts are disabled because the servers have different builds of "
                  "Lua: " LUA_RECORD_ADVICE);
        return false;
    }
    if (kv_level(kv)->records_script_cluster)
        kv->quota.script_cluster = kv->now.cluster;
    return true;
}

static u64 draw(void *context)
{
    const struct kv_script_caller *caller = context;
    return kv_random_of_script(caller->kv);
}

/* Runs or loads a script. A call without a SHA-1 is not from the cache, and is added to it. */
static void run(const struct execution *execution, struct script_call call)
{
    struct kv *kv = execution->kv;
    const struct kv_argument source = call.source;
    if (source.size > KV_SCRIPT_BYTES_MAX) {
        kv_refuse(kv, execution->answer, "ERR script is larger than %d bytes", KV_SCRIPT_BYTES_MAX);
        return;
    }
    bool writes = kv_command_info(kv->executing)->writes;
    if (writes && !depend_on_lua(kv, execution->answer))
        return;
    bool caches = writes && call.sha == NULL;
    char sha[SCRIPT_SHA_SIZE];
    if (call.sha == NULL) {
        script_sha(&source, sha);
        call.sha = sha;
    }
    if (writes && kv->view != NULL && kv->view->script != NULL)
        kv->view->script(kv->view->context,
                         &(struct kv_argument){(const u8 *)call.sha, SCRIPT_SHA_SIZE}, &source);
    /* Building the reply can exceed a limit, so every server builds it. */
    struct buffer unused = {0};
    struct buffer *reply = execution->answer != NULL ? execution->answer : &unused;
    bool is_whole_entry = !kv->journal.active;
    if (is_whole_entry)
        kv_scripting_begin(kv, &kv->origin.script, reply);
    struct kv_script_caller caller = {.kv = kv,
                                      .value_bytes_max = execution->limit,
                                      .read_only = !writes,
                                      .keys = call.arguments,
                                      .key_count = call.key_count};
    if (kv_level(kv)->draws_independently)
        call.draw = draw;
    else
        call.seed = (u32)kv_random_of_script(kv);
    call.level = kv->now.level;
    call.budget = &kv->scripting.budget;
    call.execute = kv_script_execute;
    call.log = kv_script_log;
    call.context = &caller;
    if (parse_shebang(&call, &caller.read_only, reply) && script_run(&call, reply) && caches &&
        call.budget->exceeded == SCRIPT_WITHIN_LIMITS) {
        if (call.compile_only ||
            kv_scripts_find(&kv->scripts, &(struct kv_argument){(const u8 *)sha, sizeof(sha)}) ==
                NULL)
            kv_journal_scripts(kv);
        u64 evicted =
            kv_scripts_add(&kv->scripts, sha, &source, kv->now.id.index, call.compile_only);
        call.budget->steps -= u64_min(call.budget->steps, evicted * EVICTION_STEPS);
        if (call.compile_only)
            value_bytes(reply, sha, sizeof(sha));
    }
    if (writes && !call.compile_only && kv_level(kv)->renews_scripts)
        buffer_append(&kv->journal.used_scripts, call.sha, SCRIPT_SHA_SIZE);
    if (is_whole_entry)
        kv_scripting_end(kv, "script", reply);
    kv_script_caller_deinit(&caller);
    buffer_deinit(&unused);
}

static bool parse_call(const struct execution *execution, struct script_call *call)
{
    *call = (struct script_call){.source = execution->arguments[0],
                                 .arguments = execution->arguments + 2,
                                 .count = execution->count - 2};
    const char *error =
        kv_key_count_parse(execution->arguments, execution->count, &call->key_count);
    if (error != NULL)
        value_error(execution->answer, "%s", error);
    return error == NULL;
}

void kv_execute_eval(struct execution *execution)
{
    struct script_call call;
    if (parse_call(execution, &call))
        run(execution, call);
}

void kv_execute_evalsha(struct execution *execution)
{
    const struct kv_argument *sha = &execution->arguments[0];
    struct script_call call = {0};
    if (sha->size == SCRIPT_SHA_SIZE && !parse_call(execution, &call))
        return;
    const struct kv_script *script = kv_scripts_find(&execution->kv->scripts, sha);
    if (script == NULL) {
        execution->kv->scripting.refused = true;
        value_error(execution->answer, NO_SCRIPT);
        return;
    }
    call.source = (struct kv_argument){script->source, script->size};
    call.source_id = script->id;
    call.sha = script->sha;
    run(execution, call);
}

static void write_help(struct buffer *answer)
{
    static const char *const lines[] = {
        "SCRIPT <subcommand> [<arg> [value] [opt] ...]. Subcommands are:",
        "EXISTS <sha1> [<sha1> ...]",
        "    Returns whether each script is cached.",
        "FLUSH [ASYNC|SYNC]",
        "    Empties the script cache of the whole cluster.",
        "LOAD <script>",
        "    Caches a script on every server and returns its SHA-1.",
        "HELP",
        "    Print this help."};
    value_array(answer, ARRAY_LENGTH(lines));
    for (size_t i = 0; i < ARRAY_LENGTH(lines); i++)
        value_word(answer, lines[i]);
}

void kv_execute_script(struct execution *execution)
{
    struct kv *kv = execution->kv;
    const struct kv_argument *words = execution->arguments;
    struct buffer *answer = execution->answer;
    if (!kv_script_subcommand_check(words, execution->count, answer))
        return;
    if (kv_word_is(&words[0], "load")) {
        run(execution, (struct script_call){.source = words[1], .compile_only = true});
    } else if (kv_word_is(&words[0], "exists")) {
        value_array(answer, execution->count - 1);
        for (u32 i = 1; i < execution->count; i++)
            value_integer(answer, kv_scripts_find(&kv->scripts, &words[i]) != NULL);
    } else if (kv_word_is(&words[0], "help")) {
        write_help(answer);
    } else if (kv_word_is(&words[0], "kill")) {
        value_error(answer, "NOTBUSY No scripts in execution right now.");
    } else if (kv_flushall_parse(words + 1, execution->count - 1) != NULL) {
        value_error(answer, "ERR SCRIPT FLUSH only support SYNC|ASYNC option");
    } else {
        if (kv->journal.active)
            kv_journal_scripts(kv);
        kv_scripts_clear(&kv->scripts);
        value_ok(answer);
    }
}
