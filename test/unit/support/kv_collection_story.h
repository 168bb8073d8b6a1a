/* kv_collection_story.h - runs lines of text at the newest level, with the extended encoding. */
#ifndef MAILRAFT_TEST_KV_COLLECTION_STORY_H
#define MAILRAFT_TEST_KV_COLLECTION_STORY_H

#include "test/unit/support/kv_unit.h"

enum { COLLECTION_VALUE_MAX = 128 };

UNIT_HELPER u64 origin_wall_us;

UNIT_HELPER struct machine *collection_machine(void)
{
    context.level = FEATURE_NEWEST;
    return kv_create();
}

/* As run() in kv_unit.h; each command is a new entry. */
UNIT_HELPER const char *run_extended(struct machine *machine, const char *text)
{
    static const struct kv_limits wider = {KIB, COLLECTION_VALUE_MAX, MIB};
    static char result[1024];
    const struct kv_origin origin = {.extended = true, .wall_us = origin_wall_us};
    const char *at = text + strcspn(text, " ");
    const struct kv_command_info *info = kv_command_find((const u8 *)text, (size_t)(at - text));
    struct kv_argument arguments[ARGUMENTS_MAX];
    u32 count = 0;
    for (size_t size; *at++ == ' '; at += size) {
        size = strcspn(at, " ");
        arguments[count++] = (struct kv_argument){(const u8 *)at, *at == '_' ? 0 : (u32)size};
    }
    u8 encoded[512];
    size_t size = kv_origin_encoded_size(&origin, arguments, count);
    ASSERT(info != NULL && size <= sizeof(encoded));
    kv_origin_encode(&wider, &origin, info->command, arguments, count, encoded);
    struct buffer answer;
    buffer_init(&answer);
    context.id.index++;
    (info->writes ? machine->ops->apply : machine->ops->read)(machine, &context, encoded, size,
                                                              &answer);
    ASSERT(answer.size > 2 && answer.size < sizeof(result));
    size = 0;
    for (size_t i = 0; i < answer.size - 2; i++)
        if (answer.data[i] != '\r')
            result[size++] = (char)(answer.data[i] == '\n' ? ' ' : answer.data[i]);
    result[size] = '\0';
    buffer_deinit(&answer);
    return result;
}

/* Runs pairs of command and reply on a new machine. */
#define COLLECTION_STORY(...)                                                                     \
    do {                                                                                          \
        static const char *const story[][2] = {__VA_ARGS__};                                      \
        struct machine *machine = collection_machine();                                           \
        for (size_t i = 0; i < ARRAY_LENGTH(story); i++) {                                        \
            const char *reply = run_extended(machine, story[i][0]);                               \
            ck_assert_msg(strcmp(reply, story[i][1]) == 0, "%s: got \"%s\"", story[i][0], reply); \
        }                                                                                         \
        machine->ops->destroy(machine);                                                           \
    } while (0)

#endif
