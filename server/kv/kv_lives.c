/* kv_lives.c - see kv_lives.h. */
#include "server/kv/kv_lives.h"

#include <stdckdint.h>

#include "common/value.h"
#include "server/kv/kv_store.h"

/* Redis adds the time of today to what is from now on, and refuses what does not fit then. */
#define WALL_MS_ABOUT ((i64)1 << 41)

static const char not_an_integer[] = "ERR value is not an integer or out of range";

bool kv_time_parse(const struct kv_argument *argument, bool seconds, i64 *ms)
{
    if (!kv_number_parse(argument->data, argument->size, ms))
        return false;
    return !seconds || !ckd_mul(ms, *ms, 1000);
}

/* What is wrong with a time that is a number, or should be one. */
static const char *time_error(enum kv_command command, const struct kv_argument *time, bool seconds,
                              bool from_now, bool positive)
{
    i64 ms;
    if (!kv_number_parse(time->data, time->size, &ms))
        return not_an_integer;
    bool fits = kv_time_parse(time, seconds, &ms) && (!positive || ms > 0) &&
                (!from_now || ms <= INT64_MAX - WALL_MS_ABOUT);
    return fits ? NULL : kv_command_info(command)->time_error;
}

/* ---- options of SET and GETEX ---- */

enum kv_due_kind kv_due_kind_of(const struct kv_argument *word, bool sets)
{
    static const struct {
        const char *word;
        enum kv_due_kind kind;
    } words[] = {
        {"ex", KV_DUE_EX}, {"px", KV_DUE_PX}, {"exat", KV_DUE_EXAT}, {"pxat", KV_DUE_PXAT}};
    for (u32 i = 0; i < ARRAY_LENGTH(words); i++) {
        if (kv_word_is(word, words[i].word))
            return words[i].kind;
    }
    if (kv_word_is(word, sets ? "keepttl" : "persist"))
        return sets ? KV_DUE_KEEP : KV_DUE_PERSIST;
    return KV_DUE_NONE;
}

static bool has_time(enum kv_due_kind kind)
{
    return kind >= KV_DUE_EX;
}

bool kv_due_option_read(const struct kv_argument *arguments, u32 count, bool sets, u32 *at,
                        struct kv_due_option *option)
{
    enum kv_due_kind kind = kv_due_kind_of(&arguments[*at], sets);
    if (kind == KV_DUE_NONE || (option->kind != KV_DUE_NONE && option->kind != kind))
        return false;
    if (has_time(kind)) {
        if (*at + 1 == count)
            return false;
        option->time = &arguments[++*at];
    }
    option->kind = kind;
    return true;
}

const char *kv_due_option_error(enum kv_command command, const struct kv_due_option *option)
{
    if (!has_time(option->kind))
        return NULL;
    return time_error(command, option->time,
                      option->kind == KV_DUE_EX || option->kind == KV_DUE_EXAT,
                      option->kind == KV_DUE_EX || option->kind == KV_DUE_PX, true);
}

bool kv_condition_parse(const struct kv_argument words[2], struct kv_condition *condition)
{
    static const char *const names[] = {"ifeq", "ifne", "ifdeq", "ifdne"};
    u32 i = kv_word_index(&words[0], names, ARRAY_LENGTH(names));
    if (i == ARRAY_LENGTH(names))
        return false;
    *condition = (struct kv_condition){&words[1], i % 2 == 1, i >= 2};
    return true;
}

const char *kv_set_options_parse(const struct kv_argument *arguments, u32 count,
                                 struct kv_set_options *options)
{
    const struct kv_argument *session = NULL;
    *options = (struct kv_set_options){0};
    for (u32 i = 0; i < count; i++) {
        if (kv_word_is(&arguments[i], "nx"))
            options->if_absent = true;
        else if (kv_word_is(&arguments[i], "xx"))
            options->if_present = true;
        else if (kv_word_is(&arguments[i], "get"))
            options->get = true;
        else if (kv_word_is(&arguments[i], "session") && i + 1 < count && session == NULL)
            session = &arguments[++i];
        else if (kv_due_option_read(arguments, count, true, &i, &options->due))
            continue;
        else if (++i == count || options->condition.operand != NULL ||
                 !kv_condition_parse(&arguments[i - 1], &options->condition))
            return "ERR syntax error";
    }
    if (options->if_absent + options->if_present + (options->condition.operand != NULL) > 1)
        return "ERR syntax error";
    if (session != NULL && options->due.kind != KV_DUE_NONE)
        return "ERR syntax error: SESSION cannot be combined with EX, PX, EXAT, PXAT or KEEPTTL";
    if (session != NULL && !kv_positive_parse(session, &options->session))
        return "ERR SESSION needs a session ID, as returned by RAFT.SESSION OPEN";
    return kv_due_option_error(KV_SET, &options->due);
}

const char *kv_getex_options_parse(const struct kv_argument *arguments, u32 count,
                                   struct kv_due_option *option)
{
    *option = (struct kv_due_option){KV_DUE_NONE, NULL};
    for (u32 i = 0; i < count; i++) {
        if (!kv_due_option_read(arguments, count, false, &i, option))
            return "ERR syntax error";
    }
    return NULL;
}

/* ---- EXPIRE and its like ---- */

static bool option_of_expire(const struct kv_argument *word, struct kv_expire_options *options)
{
    if (kv_word_is(word, "nx"))
        options->if_none = true;
    else if (kv_word_is(word, "xx"))
        options->if_any = true;
    else if (kv_word_is(word, "gt"))
        options->if_later = true;
    else if (kv_word_is(word, "lt"))
        options->if_sooner = true;
    else
        return false;
    return true;
}

bool kv_expire_parse(enum kv_command command, const struct kv_argument *arguments, u32 count,
                     struct kv_expire_options *options, struct buffer *answer)
{
    bool seconds = command == KV_EXPIRE || command == KV_EXPIREAT;
    bool from_now = command == KV_EXPIRE || command == KV_PEXPIRE;
    *options = (struct kv_expire_options){.ms = 0};
    for (u32 i = 2; i < count; i++) {
        if (!option_of_expire(&arguments[i], options)) {
            int size = (int)u64_min(arguments[i].size, 1024);
            value_error(answer, "ERR Unsupported option %.*s", size,
                        (const char *)arguments[i].data);
            return false;
        }
    }
    const char *error = time_error(command, &arguments[1], seconds, from_now, false);
    if (options->if_none && (options->if_any || options->if_later || options->if_sooner))
        error = "ERR NX and XX, GT or LT options at the same time are not compatible";
    else if (options->if_later && options->if_sooner)
        error = "ERR GT and LT options at the same time are not compatible";
    if (error != NULL)
        value_error(answer, "%s", error);
    return error == NULL && kv_time_parse(&arguments[1], seconds, &options->ms);
}

/* ---- checking ---- */

bool kv_lives_check(enum kv_command command, const struct kv_argument *arguments, u32 count,
                    struct buffer *answer)
{
    struct kv_expire_options expire;
    struct kv_due_option option;
    const char *error = NULL;
    if (command == KV_EXPIRE || command == KV_PEXPIRE || command == KV_EXPIREAT ||
        command == KV_PEXPIREAT)
        return kv_expire_parse(command, arguments, count, &expire, answer);
    if (command == KV_SETEX || command == KV_PSETEX)
        error = time_error(command, &arguments[1], command == KV_SETEX, true, true);
    else if (command == KV_GETEX) /* its time is looked at only if there is such a key */
        error = kv_getex_options_parse(arguments + 1, count - 1, &option);
    if (error != NULL)
        value_error(answer, "%s", error);
    return error == NULL;
}

/* ---- times of the wall clock ---- */

bool kv_command_needs_time(const struct kv_command_info *info, u32 count)
{
    return (info->command == KV_SET && count > 2) || (info->command == KV_GETEX && count > 1) ||
           info->command == KV_EXPIREAT || info->command == KV_PEXPIREAT ||
           info->command == KV_EXPIRETIME || info->command == KV_PEXPIRETIME ||
           info->command == KV_RAFT_DO;
}

static void add_word(struct kv_timed *timed, const char *word)
{
    ASSERT(timed->count < KV_TIMED_ARGUMENTS_MAX);
    timed->own[timed->count++] = (struct kv_argument){(const u8 *)word, (u32)strlen(word)};
}

static void add_number(struct kv_timed *timed, i64 number)
{
    ASSERT(timed->count < KV_TIMED_ARGUMENTS_MAX);
    timed->own[timed->count++] =
        (struct kv_argument){timed->digits, value_format_number(number, timed->digits)};
}

/* From now until then; INT64_MIN: longer ago than can be said. What is later than anything that may
 * be asked for from now on is the latest of that. */
static i64 from_now(i64 then_ms, u64 wall_ms)
{
    i64 ms;
    if (ckd_sub(&ms, then_ms, (i64)wall_ms))
        return INT64_MIN;
    return ms < INT64_MAX - WALL_MS_ABOUT ? ms : INT64_MAX - WALL_MS_ABOUT;
}

/* Puts the option PX in place of EXAT or PXAT. false: it is neither, or its time is past, or wrong:
 * then it stays. */
static bool time_option(struct kv_timed *timed, enum kv_command command,
                        const struct kv_due_option *option, u64 wall_ms)
{
    i64 then_ms;
    if ((option->kind != KV_DUE_EXAT && option->kind != KV_DUE_PXAT) || option->time == NULL ||
        kv_due_option_error(command, option) != NULL ||
        !kv_time_parse(option->time, option->kind == KV_DUE_EXAT, &then_ms) ||
        then_ms <= (i64)wall_ms)
        return false;
    add_word(timed, "px");
    add_number(timed, from_now(then_ms, wall_ms));
    return true;
}

static bool time_set(struct kv_timed *timed, const struct kv_argument *arguments, u32 count,
                     u64 wall_ms)
{
    struct kv_set_options options;
    if (kv_set_options_parse(arguments + 2, count - 2, &options) != NULL ||
        options.condition.operand != NULL) /* with a date, it has the extended header */
        return false;
    timed->own[timed->count++] = arguments[1];
    if (!time_option(timed, KV_SET, &options.due, wall_ms))
        return false;
    if (options.if_absent || options.if_present)
        add_word(timed, options.if_absent ? "nx" : "xx");
    if (options.get)
        add_word(timed, "get");
    return true;
}

static bool time_getex(struct kv_timed *timed, const struct kv_argument *arguments, u32 count,
                       u64 wall_ms)
{
    struct kv_due_option option;
    return kv_getex_options_parse(arguments + 1, count - 1, &option) == NULL &&
           time_option(timed, KV_GETEX, &option, wall_ms);
}

static bool time_expire(struct kv_timed *timed, const struct kv_argument *arguments, u32 count,
                        u64 wall_ms)
{
    struct kv_expire_options options;
    if (!kv_expire_parse(timed->info->command, arguments, count, &options, NULL))
        return false;
    timed->info = kv_command_info(KV_PEXPIRE);
    add_number(timed, from_now(options.ms, wall_ms));
    if (options.if_none || options.if_any)
        add_word(timed, options.if_none ? "nx" : "xx");
    if (options.if_later || options.if_sooner)
        add_word(timed, options.if_later ? "gt" : "lt");
    return true;
}

/* What is to be done as if it stood alone. */
static bool time_done(struct kv_timed *timed, const struct kv_argument *arguments, u32 count,
                      u64 wall_ms)
{
    const struct kv_command_info *info = timed->info;
    struct kv_do done;
    if (kv_do_parse(arguments, count, &done) != NULL ||
        !kv_command_needs_time(done.info, done.count))
        return false;
    kv_command_time(done.info, done.arguments, done.count, wall_ms, timed);
    bool changed = timed->arguments == timed->own;
    const struct kv_argument name = {(const u8 *)timed->info->name, (u32)strlen(timed->info->name)};
    timed->info = info;
    if (!changed)
        return false;
    ASSERT(timed->count + 3 <= KV_TIMED_ARGUMENTS_MAX);
    memmove(timed->own + 3, timed->own, timed->count * sizeof(*timed->own));
    timed->own[0] = arguments[0];
    timed->own[1] = arguments[1];
    timed->own[2] = name;
    timed->count += 3;
    return true;
}

void kv_command_time(const struct kv_command_info *info, const struct kv_argument *arguments,
                     u32 count, u64 wall_ms, struct kv_timed *timed)
{
    timed->info = info;
    timed->arguments = arguments;
    timed->count = count;
    if (!kv_command_needs_time(info, count))
        return;
    bool changed = false;
    timed->own[0] = arguments[0];
    timed->count = 1;
    if (info->command == KV_SET) {
        changed = time_set(timed, arguments, count, wall_ms);
    } else if (info->command == KV_GETEX) {
        changed = time_getex(timed, arguments, count, wall_ms);
    } else if (info->command == KV_EXPIREAT || info->command == KV_PEXPIREAT) {
        changed = time_expire(timed, arguments, count, wall_ms);
    } else if (info->command == KV_EXPIRETIME || info->command == KV_PEXPIRETIME) {
        add_number(timed, (i64)wall_ms);
        changed = true;
    } else if (info->command == KV_RAFT_DO) {
        changed = time_done(timed, arguments, count, wall_ms);
    }
    timed->arguments = changed ? timed->own : arguments; /* RAFT.DO's inner command has set them */
    timed->count = changed ? timed->count : count;
}
