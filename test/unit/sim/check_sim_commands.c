/* check_sim_commands.c - the random logs of chaos reach every command of the table. */
#include "test/unit/support/unit.h"

#include <ctype.h>

#include "tools/raftsim/commands/command_log.h"

/* About a quarter of these is enough. */
constexpr u64 SEEDS_MAX = 400;

static struct coverage {
    bool has_succeeded;
    bool has_changed_key;
    bool met_small;
    bool met_large;
    bool met_due;
    u64 keywords; /* a bit for each upper-case word of the syntax that a successful call had */
} coverage[KV_COMMAND_END];

/* Finds the next upper-case word from `*at` on, and moves `*at` past it. */
static bool next_keyword(const char **at, struct kv_argument *keyword)
{
    while (**at != '\0' && !isupper(**at))
        ++*at;
    *keyword = (struct kv_argument){(const u8 *)*at, (u32)strcspn(*at, " |]")};
    *at += keyword->size;
    return keyword->size > 0;
}

static void observe(void *, const struct command_sample *sample)
{
    struct coverage *own = &coverage[sample->info->command];
    own->met_due |= sample->met_due;
    own->met_large |= sample->met_large; /* INCR and others cannot succeed then */
    if (!sample->has_succeeded)
        return;
    own->has_succeeded = true;
    own->has_changed_key |= sample->has_changed_key;
    own->met_small |= sample->met_small;
    const char *at = sample->info->syntax;
    struct kv_argument keyword;
    for (u32 bit = 0; next_keyword(&at, &keyword); bit++) {
        for (u32 i = 0; i < sample->count; i++)
            own->keywords |= (u64)kv_argument_equals(&sample->arguments[i], &keyword) << bit;
    }
}

static void list_gaps(const struct kv_command_info *info, struct buffer *gaps)
{
    const struct coverage *own = &coverage[info->command];
    /* The keys of a script and of RAFT.DO belong to other commands. */
    bool has_keys = kv_command_has_keys(info) && (info->flags & KV_SCRIPTING) == 0 &&
                    info->command != KV_RAFT_DO;
    const char *gap = !own->has_succeeded                     ? "succeeds"
                      : !has_keys                             ? NULL
                      : !own->met_small                       ? "succeeds on a small value"
                      : !own->met_large                       ? "meets a large value"
                      : !own->met_due                         ? "meets a due key"
                      : info->writes && !own->has_changed_key ? "changes a key"
                                                              : NULL;
    if (gap != NULL)
        buffer_append_format(gaps, "%s never %s; ", info->name, gap);
    const char *at = info->syntax;
    struct kv_argument keyword;
    for (u32 bit = 0; next_keyword(&at, &keyword); bit++) {
        if ((own->keywords >> bit & 1) == 0)
            buffer_append_format(gaps, "%s never succeeds with %.*s; ", info->name,
                                 (int)keyword.size, (const char *)keyword.data);
    }
}

START_TEST(command_log_check__reaches_every_command_and_option)
{
    struct buffer text = {0};
    for (u64 seed = 1; seed == 1 || (seed <= SEEDS_MAX && text.size > 0); seed++) {
        const struct command_log_options options = {.seed = seed, .observe = observe};
        buffer_clear(&text);
        const char *violated = command_log_check(&options, &text);
        ck_assert_msg(violated == NULL, "seed %u: %s: %.*s", (unsigned)seed, violated,
                      (int)text.size, (const char *)text.data);
        for (u32 command = KV_NONE + 1; command < KV_COMMAND_END; command++)
            list_gaps(kv_command_info((enum kv_command)command), &text);
    }
    ck_assert_msg(text.size == 0, "%.*sadd a form or a placeholder in tools/raftsim/commands",
                  (int)u64_min(text.size, 3000), (const char *)text.data);
    buffer_deinit(&text);
}
END_TEST

UNIT_MAIN("sim_commands")
