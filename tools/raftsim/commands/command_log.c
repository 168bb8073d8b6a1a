/* command_log.c - the episodes of a log. Each fills some keys, may let a backlog of due keys build
 * up, and then draws calls. See command_log.h. */
#include "tools/raftsim/commands/command_log.h"

#include "tools/raftsim/commands/inputs.h"
#include "tools/raftsim/world/world.h"

constexpr u32 EPISODES = 4;
constexpr u32 CALLS_PER_EPISODE = 140;
/* An entry deletes 32 due keys, so these outlast about half of an episode. */
constexpr u32 BALLAST = 1300;
constexpr u32 DELETED_BY_TICK = 1000;

static bool one_in(struct inputs *inputs, u64 count)
{
    return rng_chance(&inputs->drawer.rng, 1, count);
}

static void send_form(struct inputs *inputs, const char *form)
{
    draw_form(&inputs->drawer, form, 1);
    inputs_send(inputs, false);
}

static void queue_form(struct inputs *inputs, const char *form, u32 repeats)
{
    draw_form(&inputs->drawer, form, repeats);
    inputs_queue(inputs);
}

/* Makes one of all keys the drawer's subject, and returns its letter. */
static char select_key(struct inputs *inputs, u32 number)
{
    char *subject = inputs->drawer.subject;
    subject[0] = DRAW_KEY_LETTERS[number % DRAW_KEY_KINDS];
    subject[1] = (char)('0' + number / DRAW_KEY_KINDS);
    return subject[0];
}

/* ---- filling keys ---- */

static void queue_stream(struct inputs *inputs, u32 size)
{
    for (u32 i = 0; i < u64_min(size, 200); i++)
        queue_form(inputs, "xadd subject 0-* field value", 1);
    queue_form(inputs, "xgroup CREATE subject G 0", 1);
    queue_form(inputs, "xreadgroup GROUP G C COUNT 2|150 STREAMS subject >", 1);
}

static void fill_key(struct inputs *inputs, char letter)
{
    /* The large ones are around the sizes at which a collection changes its stored form. */
    static const u32 small[] = {1, 3, 3, 6};
    static const u32 large[] = {127, 129, 511, 513, 700};
    struct drawer *drawer = &inputs->drawer;
    bool is_large = one_in(inputs, 4);
    u32 size = is_large ? DRAW_FROM(drawer, large) : DRAW_FROM(drawer, small);
    drawer->next = 0;
    queue_form(inputs, "del subject", 1);
    if (letter == 'v')
        queue_form(inputs, is_large ? "set subject long-string" : "set subject 0|1|2", 1);
    else if (letter == 'p') /* only the largest is dense */
        queue_form(inputs, "pfadd subject next [next ...]", size < 700 ? size : 2500);
    else if (letter == 'l')
        queue_form(inputs, "rpush subject member [member ...]", size);
    else if (letter == 'h')
        queue_form(inputs, "hset subject next value [next value ...]", size);
    else if (letter == 's')
        queue_form(inputs, "sadd subject next [next ...]", size);
    else if (letter == 'z')
        queue_form(inputs, "zadd subject score next [score next ...]", size);
    else
        queue_stream(inputs, size);
    inputs_exec(inputs, false);
}

/* ---- backlogs ---- */

/* The ballast expires first, so the other keys and fields wait for its deletion. */
static const struct backlog {
    const char *ballast;
    const char *key;
    const char *fields; /* for a hash; NULL: none */
    bool needs_tick;
} backlogs[] = {
    {"set marked 1 PX 1", "pexpire subject 2", NULL, false},
    {"set marked 1 PX 1", "pexpire subject 2", NULL, false},
    {"set marked 1 PXAT in-1-ms", "pexpireat subject in-2-ms", NULL, true},
    {"set marked 1 SESSION newest-session", "raft.bind subject newest-session", NULL, false},
    {"hsetex BALLAST PX 1 FIELDS 1 marked 1", "pexpire subject 2",
     "hpexpire subject 2 FIELDS numfields field [field ...]", false},
};

static void build_backlog(struct inputs *inputs)
{
    struct drawer *drawer = &inputs->drawer;
    const struct backlog *backlog = &DRAW_FROM(drawer, backlogs);
    send_form(inputs, "raft.session OPEN TTL 100");
    /* A hash whose fields are all due still exists, which would end the comparison. */
    if (backlog->fields != NULL)
        queue_form(inputs, "hset BALLAST KEPT 1", 1);
    for (u32 i = 0; i < BALLAST + backlog->needs_tick * DELETED_BY_TICK; i++)
        queue_form(inputs, backlog->ballast, 1);
    for (u32 number = 0; number < DRAW_KEY_KINDS * DRAW_KEY_DIGITS; number++) {
        if (select_key(inputs, number) == 'h' && backlog->fields != NULL) {
            queue_form(inputs, "hset subject KEPT 1", 1);
            queue_form(inputs, backlog->fields, one_in(inputs, 4) ? 400 : 2);
            queue_form(inputs, "hsetex subject PX 2 FIELDS 1 marked 1", 1);
        } else if (!one_in(inputs, 3)) {
            queue_form(inputs, backlog->key, 1);
        }
    }
    inputs_exec(inputs, false);
    inputs_wait(inputs, 110 * NS_PER_MS);
    if (backlog->needs_tick)
        inputs_tick(inputs);
    send_form(inputs, "raft.session OPEN TTL 100|2000"); /* an entry makes them due */
}

/* ---- calls ---- */

static void send_script(struct inputs *inputs, const char *group)
{
    static const char source[] =
        "local all, first = {}, 1 for i = 1, #ARGV do if ARGV[i] == '--' then "
        "local reply = redis.pcall(unpack(ARGV, first, i - 1)) "
        "all[#all + 1], first = type(reply) == 'table' and reply.err or reply, i + 1 end end "
        "return all";
    struct drawer *drawer = &inputs->drawer;
    draw_word(drawer, "eval");
    draw_word(drawer, "%s", source);
    draw_word(drawer, "0");
    for (u64 left = rng_range(&drawer->rng, 1, 3); left > 0; left--) {
        const struct kv_command_info *info = draw_command(drawer, group);
        inputs_note_nested(inputs, info);
        draw_call(drawer, info);
        draw_word(drawer, "--");
    }
    inputs_send(inputs, false);
}

static void send_random(struct inputs *inputs, const char *group)
{
    struct drawer *drawer = &inputs->drawer;
    u64 dice = rng_range(&drawer->rng, 0, 199);
    inputs_wait(inputs, one_in(inputs, 2) ? 0 : rng_range(&drawer->rng, 1, 3 * NS_PER_MS));
    if (dice == 0) {
        inputs_tick(inputs);
        return;
    }
    inputs->database = one_in(inputs, 20);
    inputs->has_tiny_budget = drawer->is_tight && one_in(inputs, 6);
    if (dice < 5) {
        send_form(inputs, "watch key");
    } else if (dice < 25) {
        for (u64 left = rng_range(&drawer->rng, 1, 5); left > 0; left--) {
            draw_call(drawer, draw_command(drawer, group));
            inputs_queue(inputs);
        }
        inputs_exec(inputs, true);
    } else if (dice < 45) {
        send_script(inputs, group);
    } else {
        draw_call(drawer, draw_command(drawer, group));
        inputs_send(inputs, one_in(inputs, 8));
    }
    inputs->database = 0; /* the call may have been dropped */
    inputs->has_tiny_budget = false;
}

static void play_episode(struct inputs *inputs, bool is_first)
{
    static const u32 spans[] = {4, 12, 140, 700};
    struct drawer *drawer = &inputs->drawer;
    const char *group = draw_command(drawer, NULL)->group;
    drawer->span = DRAW_FROM(drawer, spans);
    send_form(inputs, "raft.maxmemory AUTO");
    for (u32 number = 0; number < DRAW_KEY_KINDS * DRAW_KEY_DIGITS; number++) {
        if (is_first || one_in(inputs, 2))
            fill_key(inputs, select_key(inputs, number));
    }
    bool has_backlog = !one_in(inputs, 3);
    if (has_backlog)
        build_backlog(inputs);
    else
        send_form(inputs, "raft.session OPEN TTL 100|2000");
    if (drawer->is_tight && one_in(inputs, 2))
        send_form(inputs, "raft.maxmemory bytes");
    /* Writes of one group would soon have deleted its few due keys. */
    for (u32 i = 0; i < CALLS_PER_EPISODE; i++)
        send_random(inputs, has_backlog && i < CALLS_PER_EPISODE / 2 ? NULL : group);
}

static void tell_story(const struct command_log_options *options, const struct buffer *story)
{
    for (size_t at = 0, size; at < story->size; at += size) {
        const u8 *line = story->data + at;
        size = (size_t)((const u8 *)memchr(line, '\n', story->size - at) - line) + 1;
        options->story(options->story_context, (const char *)line, size);
    }
}

const char *command_log_check(const struct command_log_options *options, struct buffer *why)
{
    static const u32 paddings[] = {0, 0, 0, 0, 45, 70};
    struct inputs *inputs = sim_alloc_zero(1, sizeof(*inputs));
    struct drawer *drawer = &inputs->drawer;
    inputs->options = options;
    rng_init(&drawer->rng, options->seed);
    drawer->padding = DRAW_FROM(drawer, paddings);
    drawer->is_tight = one_in(inputs, 4);
    replicas_init(&inputs->replicas, rng_next(&drawer->rng), !drawer->is_tight);
    /* Earlier levels show due keys. */
    u64 level = one_in(inputs, 4) ? rng_range(&drawer->rng, FEATURE_DUE_KEYS, FEATURE_NEWEST)
                                  : FEATURE_NEWEST;
    inputs->now = (struct machine_context){.id = {.term = 1, .index = 1}, .level = (u32)level};
    inputs_wait(inputs, NS_PER_S);
    for (u32 i = 0; i < EPISODES && inputs->replicas.violated == NULL; i++) {
        if (i == EPISODES / 2)
            inputs->now.level = FEATURE_NEWEST;
        play_episode(inputs, i == 0);
    }
    const char *violated = inputs->replicas.violated;
    if (violated != NULL)
        buffer_append(why, inputs->replicas.why.data, inputs->replicas.why.size);
    if (violated != NULL && options->story != NULL)
        tell_story(options, &inputs->story);
    inputs_deinit(inputs);
    sim_free(inputs);
    return violated;
}
