/* transcript.c - see transcript.h. A change to the entries or hashes needs a new recording. */
#include "transcript.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdlib.h>

#include "cases.h"
#include "server/kv/kv_store.h"
#include "server/kv/kv_transaction.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

#if __has_include("server/kv/kv_audience.h")
#define HAS_LEVEL_10 1
#else
#define HAS_LEVEL_10 0
#endif

enum form { ALONE, IN_MULTI, IN_SESSION, IN_SCRIPT, FORMS };

enum { LEVEL_BUDGETS = 9, LEVEL_FIRST_SAVE = 11, VARIED_WORDS_MAX = 32, LOGGED_BYTES_MAX = 400 };

#define FIRST_DATE_MS UINT64_C(1700000000000)

/* The circumstances of an entry. A limit of 0 stands for an ample one. */
struct situation {
    const char *name;
    struct kv_argument user;
    struct quota quota;
    u32 key_bytes;
    u32 value_bytes;
    u32 reply_bytes;
    u32 steps;
    u32 memory_bytes;
    bool has_short_header;
    bool has_no_client;
};

static const struct situation ordinary = {.name = "ordinary"};
static const struct situation situations[] = {
    {.name = "short-header", .has_short_header = true},
    {.name = "no-client", .has_no_client = true},
    {.name = "small-keys", .key_bytes = 2},
    {.name = "small-values", .value_bytes = 8},
    {.name = "small-replies", .value_bytes = 30, .reply_bytes = 30},
    {.name = "medium-replies", .value_bytes = 300, .reply_bytes = 300},
    {.name = "one-step", .steps = 1},
    {.name = "few-steps", .steps = 300},
    {.name = "some-steps", .steps = 5000},
    {.name = "no-memory", .memory_bytes = 1},
    {.name = "little-memory", .memory_bytes = 100000},
    {.name = "memory-quota", .quota = {.configured_bytes = 1}},
    {.name = "derived-quota", .quota = {.derived_bytes = 400}},
    {.name = "disk-quota", .quota = {.disk_bytes = 1}}};

/* Each replaces each argument of a `vary` case. */
static const char *const substitutes[] = {
    "",    "x",   "0", "-1", "2", "1.5", "inf", "9223372036854775807", "-9223372036854775808",
    "str", "list"};

/* Returns errors as strings, so that their whole text is hashed. */
static const char calling_script[] =
    "local all, first = {}, 1 for i = 1, #ARGV + 1 do if (ARGV[i] or ';') == ';' then "
    "local r = redis.pcall(unpack(ARGV, first, i - 1)) "
    "all[#all + 1], first = type(r) == 'table' and r.err or r, i + 1 end end return all";

/* One case in one form, on a store of its own. */
struct run {
    const struct cases *cases;
    const struct case_line *line;
    enum form form;
    FILE *log;
    u64 hash;
    struct machine *machine;
    struct machine_context context;
    const struct situation *situation;
    struct buffer entry;
    struct buffer reply;
};

static struct kv_argument word(const char *text)
{
    return (struct kv_argument){(const u8 *)text, (u32)strlen(text)};
}

/* NULL if the level lacks the command. */
static const struct kv_command_info *info_of(u32 level, struct words command)
{
    const struct kv_command_info *info = kv_command_find(command.at->data, command.at->size);
    return info != NULL && info->level <= level ? info : NULL;
}

/* NULL if the level lacks any of the commands. */
static const struct kv_command_info *last_info_of(u32 level, struct words rest)
{
    const struct kv_command_info *info = NULL;
    for (struct words command; words_take_command(&rest, &command);)
        if ((info = info_of(level, command)) == NULL)
            break;
    return info;
}

/* ---- entries ---- */

static u32 limit_or(u32 limit, u32 ample)
{
    return limit != 0 ? limit : ample;
}

static struct kv_limits limits_of(const struct situation *situation)
{
    return (struct kv_limits){limit_or(situation->key_bytes, 64 * KIB),
                              limit_or(situation->value_bytes, 8 * MIB),
                              limit_or(situation->reply_bytes, 16 * MIB)};
}

static void encode(struct run *run, struct words command)
{
    const struct situation *situation = run->situation;
    const struct kv_command_info *info = info_of(run->context.level, command);
    ASSERT(info != NULL);
    const struct kv_limits limits = limits_of(situation);
    struct kv_origin origin = {.user = situation->user,
                               .extended = !situation->has_short_header,
                               .wall_us = (FIRST_DATE_MS + run->context.id.index) * 1000 + 7,
                               .script = {limits.key_bytes_max, limits.answer_bytes_max,
                                          limit_or(situation->steps, 30000000),
                                          limit_or(situation->memory_bytes, 64 * MIB)}};
#if HAS_LEVEL_10
    struct kv_audience audience;
    if (run->context.level >= FEATURE_VOLUME && info->command == KV_EVAL &&
        situation == &ordinary) {
        const struct kv_argument channel = word("c");
        kv_audience_init(&audience);
        kv_audience_add(&audience, &channel, false, 3);
        kv_audience_add(&audience, &channel, true, 2);
        kv_audience_mark_partial(&audience, true);
        origin.audience = kv_audience_encoded(&audience);
    }
#endif
    size_t size = kv_origin_encoded_size(&origin, command.at + 1, command.count - 1);
    buffer_clear(&run->entry);
    kv_origin_encode(&limits, &origin, info->command, command.at + 1, command.count - 1,
                     buffer_reserve(&run->entry, size));
    run->entry.size = size;
}

static void encode_inside(struct run *run, const char *name, const char *first, const char *second,
                          struct words inner)
{
    struct words outer = {memory_alloc_zero(3 + inner.count, sizeof(*outer.at)), 3 + inner.count};
    outer.at[0] = word(name);
    outer.at[1] = word(first);
    outer.at[2] = word(second);
    memcpy(outer.at + 3, inner.at, inner.count * sizeof(*inner.at));
    encode(run, outer);
    memory_free(outer.at);
}

static void encode_transaction(struct run *run, struct words rest)
{
    const struct kv_limits limits = limits_of(run->situation);
    const struct buffer watched = {0};
    struct buffer commands = {0};
    for (struct words command; words_take_command(&rest, &command);) {
        u8 size[sizeof(u32)];
        encode(run, command);
        store_u32(size, (u32)run->entry.size);
        buffer_append(&commands, size, sizeof(size));
        buffer_append(&commands, run->entry.data, run->entry.size);
    }
    size_t size = kv_transaction_size(&watched, &commands);
    buffer_clear(&run->entry);
    kv_transaction_encode(&limits, &watched, &commands, buffer_reserve(&run->entry, size));
    run->entry.size = size;
    buffer_deinit(&commands);
}

static void apply(struct run *run)
{
    run->context.id.index++;
    run->context.time_ns += NS_PER_MS;
    buffer_clear(&run->reply);
    run->machine->ops->apply(run->machine, &run->context, run->entry.data, run->entry.size,
                             run->situation->has_no_client ? NULL : &run->reply);
}

/* ---- what an entry did ---- */

static bool is_cached(const struct run *run)
{
    struct kv_answer cached;
    const struct kv_session *session = kv_sessions_find(&kv_of(run->machine)->sessions, 1);
    return run->form == IN_SESSION &&
           kv_answers_find(&session->answers, run->context.id.index - 1, &cached);
}

/* Keeps only the code of each error. */
static void drop_error_texts(struct buffer *reply)
{
    size_t kept = 0;
    for (size_t at = 0; at < reply->size;) {
        const char *line = (const char *)reply->data + at;
        const char *end = memchr(line, '\n', reply->size - at);
        ASSERT(end != NULL);
        size_t size = (size_t)(end + 1 - line);
        if ((line[0] == '$' || line[0] == '=') && line[1] != '-')
            size += strtoul(line + 1, NULL, 10) + 2;
        at += size;
        const char *space = line[0] == '-' ? memchr(line, ' ', size) : NULL;
        if (space != NULL)
            size = (size_t)(space - line);
        memmove(reply->data + kept, line, size);
        kept += size;
    }
    reply->size = kept;
}

static u64 memory_left(const struct kv *kv)
{
#if __has_include("server/kv/kv_budget.h")
    if (kv->now.level >= LEVEL_BUDGETS)
        return kv->budget.memory_left;
#endif
    (void)kv;
    return 0;
}

static void log_bytes(FILE *log, const u8 *data, size_t size)
{
    (void)fputc(' ', log);
    for (size_t i = 0; i < size && i < LOGGED_BYTES_MAX; i++)
        (void)fputc(isprint(data[i]) ? data[i] : '.', log);
}

static void log_entry(const struct run *run, struct words words)
{
    static const char *const forms[FORMS] = {"alone", "multi", "session", "script"};
    (void)fprintf(run->log, "\ncases.txt:%u %s %s", run->line->number, forms[run->form],
                  run->situation->name);
    log_bytes(run->log, run->situation->user.data, run->situation->user.size);
    for (u32 i = 0; i < words.count && i < VARIED_WORDS_MAX; i++)
        log_bytes(run->log, words.at[i].data, u64_min(words.at[i].size, 40));
    (void)fputs(" =>", run->log);
    log_bytes(run->log, run->reply.data, run->reply.size);
}

static void observe(struct run *run, const char *name, u64 number)
{
    u8 bytes[sizeof(number)];
    store_u64(bytes, number);
    run->hash = XXH3_64bits_withSeed(bytes, sizeof(bytes), run->hash);
    if (run->log != NULL)
        (void)fprintf(run->log, " %s=%" PRIu64, name, number);
}

/* A read that is a whole entry decides nothing, so its reply and charges are not frozen.
 * A `read` case pins the reply nevertheless. */
static void apply_and_observe(struct run *run, struct words words, bool is_read)
{
    struct kv *kv = kv_of(run->machine);
    kv->scripting = (struct kv_scripting){0};
    apply(run);
    if (is_read && run->line->kind != CASE_READ)
        buffer_clear(&run->reply);
    if (!is_cached(run))
        drop_error_texts(&run->reply);
    if (run->log != NULL)
        log_entry(run, words);
    observe(run, "entry", (u32)XXH3_64bits(run->entry.data, run->entry.size));
    observe(run, "digest", run->machine->ops->digest(run->machine));
    observe(run, "used", kv->quota.used_bytes);
    if (is_read && run->line->kind == CASE_READ)
        observe(run, "reply", (u32)XXH3_64bits(run->reply.data, run->reply.size));
    if (is_read)
        return;
    observe(run, "quota", run->machine->ops->usage(run->machine).memory_bytes);
    observe(run, "reply", (u32)XXH3_64bits(run->reply.data, run->reply.size));
    observe(run, "work", kv->budget.work);
    observe(run, "float_work", kv->budget.float_work);
    observe(run, "reply_bytes", kv->budget.reply_bytes);
    observe(run, "memory_left", memory_left(kv));
    observe(run, "steps_left", kv->scripting.budget.steps);
    observe(run, "reply_left", kv->scripting.budget.reply_bytes);
    observe(run, "written", kv->scripting.written_bytes);
#if HAS_LEVEL_10
    if (kv->save.date_s != 0) { /* the digest omits it */
        observe(run, "save_index", kv->save.index);
        observe(run, "save_date", kv->save.date_s);
        observe(run, "previous_save_date", kv->save.previous_s);
    }
#endif
}

/* ---- cases ---- */

static void set_up(struct run *run, struct words rest)
{
    run->situation = &ordinary;
    for (struct words command; words_take_command(&rest, &command);) {
        if (info_of(run->context.level, command) != NULL) {
            encode(run, command);
            apply(run);
        }
    }
}

static bool contains(struct words words, const struct kv_argument *name)
{
    for (u32 i = 0; i < words.count; i++)
        if (words.at[i].size == name->size && memcmp(words.at[i].data, name->data, name->size) == 0)
            return true;
    return false;
}

static void reset_named_keys(struct run *run, struct words words)
{
    for (u32 i = 0; i < run->cases->count && run->cases->lines[i].kind == CASE_KEY; i++) {
        struct words definition = run->cases->lines[i].words;
        if (contains(words, &definition.at[1])) {
            set_up(run, (struct words){(struct kv_argument[]){word("DEL"), definition.at[1]}, 2});
            set_up(run, definition);
        }
    }
}

static void play(struct run *run, const struct situation *situation, struct words words)
{
    run->machine->ops->set_quota(run->machine, &run->context, &ordinary.quota);
    reset_named_keys(run, words);
    run->machine->ops->set_quota(run->machine, &run->context, &situation->quota);
    run->situation = situation;
    if (run->form == IN_MULTI || run->form == IN_SCRIPT) {
        if (run->form == IN_MULTI)
            encode_transaction(run, words);
        else
            encode_inside(run, "EVAL", calling_script, "0", words);
        apply_and_observe(run, words, false);
        return;
    }
    for (struct words command; words_take_command(&words, &command);) {
        char serial[24];
        (void)snprintf(serial, sizeof(serial), "%" PRIu64, run->context.id.index);
        if (run->form == IN_SESSION)
            encode_inside(run, "RAFT.DO", "1", serial, command);
        else
            encode(run, command);
        apply_and_observe(run, command, !kv_command_info(kv_opcode_of(run->entry.data))->writes);
    }
}

static void play_variants(struct run *run, struct words words)
{
    struct kv_argument varied[VARIED_WORDS_MAX];
    ASSERT(words.count < VARIED_WORDS_MAX);
    for (u32 position = 1; position <= words.count; position++) {
        memcpy(varied, words.at, words.count * sizeof(*varied));
        play(run, &ordinary, (struct words){varied, position});
        for (size_t i = 0; i < ARRAY_LENGTH(substitutes); i++) {
            varied[position] = word(substitutes[i]);
            play(run, &ordinary, (struct words){varied, words.count + (position == words.count)});
        }
    }
}

static void play_as_users(struct run *run, struct words words)
{
    for (u32 i = 0; i < run->cases->count; i++) {
        const struct case_line *line = &run->cases->lines[i];
        if (line->kind != CASE_USER)
            continue;
        set_up(run, line->words);
        play(run, &(struct situation){.name = "user", .user = line->words.at[2]}, words);
        run->situation = &ordinary;
    }
}

static void play_case(struct run *run, const struct kv_command_info *info)
{
    struct kv_argument open[] = {word("RAFT.SESSION"), word("OPEN"), word("TTL"), word("600000")};
    const struct case_line *line = run->line;
    /* The first date of LASTSAVE is the log's time, so that must differ from 0 and from the date.
     * The first entry is the last one of its second. */
    if (run->context.level >= LEVEL_FIRST_SAVE)
        run->context.time_ns = (FIRST_DATE_MS - 5002) * NS_PER_MS;
    run->machine = kv_create();
    run->machine->ops->set_seed(run->machine, 1);
    for (u32 session = 1; session <= 2; session++)
        set_up(run, (struct words){open, ARRAY_LENGTH(open)});
    play(run, &ordinary, line->words);
    /* The other forms would only repeat what these show. */
    bool is_callable = (info->flags & (KV_NO_MULTI | KV_SCRIPTING)) == 0;
    if (line->kind == CASE_VARY && (run->form == IN_MULTI || run->form == IN_SCRIPT) == is_callable)
        play_variants(run, line->words);
    if (line->kind != CASE_ONCE) {
        for (size_t i = 0; i < ARRAY_LENGTH(situations); i++)
            play(run, &situations[i], line->words);
        if (run->form == (is_callable ? IN_SCRIPT : ALONE))
            play_as_users(run, line->words);
    }
    run->machine->ops->destroy(run->machine);
    buffer_deinit(&run->entry);
    buffer_deinit(&run->reply);
}

void transcript_write(u32 level, FILE *log, struct buffer *to)
{
    struct cases cases = cases_read(TRANSCRIPTS "/cases.txt", level);
    u64 hashes[KV_COMMAND_END][FORMS] = {0};
    for (u32 i = 0; i < cases.count; i++) {
        const struct case_line *line = &cases.lines[i];
        const struct kv_command_info *info = last_info_of(level, line->words);
        if (line->kind == CASE_KEY || line->kind == CASE_USER || info == NULL)
            continue;
        for (enum form form = ALONE; form < FORMS; form++) {
            struct run run = {.cases = &cases,
                              .line = line,
                              .form = form,
                              .log = log,
                              .hash = hashes[info->command][form],
                              .context = {.id = {.term = 1}, .level = level}};
            play_case(&run, info);
            hashes[info->command][form] = run.hash;
        }
    }
    for (enum kv_command opcode = KV_NONE + 1; opcode < KV_COMMAND_END; opcode++) {
        const u64 *row = hashes[opcode];
        if (row[ALONE] != 0)
            buffer_append_format(to, "%3u %-17s %08x %08x %08x %08x\n", opcode,
                                 kv_command_info(opcode)->name, (u32)row[ALONE], (u32)row[IN_MULTI],
                                 (u32)row[IN_SESSION], (u32)row[IN_SCRIPT]);
    }
    cases_deinit(&cases);
}
