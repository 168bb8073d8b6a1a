/* check_kv_transcripts.c - a frozen feature level does what its own build did. */
#include "test/compat/transcripts/transcript.h"
#include "test/unit/support/unit.h"

enum { LINE_SIZE = 200, HASH_SIZE = 9 /* with its separator */ };

/* The recordings are from x86-64, and other builds of Lua give other results. */
static size_t comparable_size(const struct kv_command_info *info, const char *line)
{
#if defined(__x86_64__)
    (void)info;
    return strlen(line);
#else
    size_t skipped = (info->flags & KV_SCRIPTING) != 0 ? 4 : 1;
    return strlen(line) - skipped * HASH_SIZE;
#endif
}

static bool is_frozen(u32 level)
{
    char line[LINE_SIZE];
    bool is_listed = false;
    FILE *releases = fopen("test/compat/releases", "r");
    ck_assert_ptr_nonnull(releases);
    while (fgets(line, sizeof(line), releases) != NULL)
        if (strtoul(line, NULL, 10) == level) {
            is_listed = true;
            ck_assert_msg(level == FEATURE_NEWEST || strstr(line, " - ") == NULL,
                          "add the commit of level %u to test/compat/releases", level);
        }
    (void)fclose(releases);
    return is_listed;
}

START_TEST(transcript_write__equals_the_recording)
{
    u32 level = FEATURE_QUOTAS + (u32)_i;
    if (!is_frozen(level)) {
        ck_assert_msg(level == FEATURE_NEWEST, "add level %u to test/compat/releases", level);
        return;
    }
    char line[LINE_SIZE];
    (void)snprintf(line, sizeof(line), TRANSCRIPTS "/level-%u.txt", level);
    FILE *recording = fopen(line, "r");
    ck_assert_msg(recording != NULL, "%s is missing: run " TRANSCRIPTS "/record %u", line, level);
    struct buffer found = {0};
    struct buffer changed = {0};
    transcript_write(level, NULL, &found);
    for (enum kv_command opcode = KV_NONE + 1; opcode < KV_COMMAND_END; opcode++) {
        const struct kv_command_info *info = kv_command_info(opcode);
        if (info->level > level)
            continue;
        bool has_line =
            fgets(line, sizeof(line), recording) != NULL && strtoul(line, NULL, 10) == opcode;
        ck_assert_msg(has_line, "level %u has no recording of %s", level, info->name);
        if (memmem(found.data, found.size, line, comparable_size(info, line)) == NULL)
            buffer_append_format(&changed, " %s", info->name);
    }
    ck_assert_msg(fgets(line, sizeof(line), recording) == NULL, "level %u lost %s", level, line);
    ck_assert_msg(
        changed.size == 0,
        "level %u is frozen, but these commands changed:%.*s. For details, run " TRANSCRIPTS
        "/record --diff %u",
        level, (int)changed.size, (const char *)changed.data, level);
    (void)fclose(recording);
    buffer_deinit(&found);
}
END_TEST

UNIT_MAIN_TIMES(FEATURE_END - FEATURE_QUOTAS, "kv_transcripts")
