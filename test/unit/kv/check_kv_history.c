/* check_kv_history.c - tests of server/kv/kv_history.c, and of what the machine notes there.
 */
#include "server/kv/kv_history.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/memory.h"
#include "common/sync.h"
#include "test/unit/support/unit.h"

static void note(struct kv_history *history, u64 revision, const char *key, const char *value)
{
    const struct kv_change change = {.revision = revision,
                                     .kind = KV_CHANGE_SET,
                                     .command = KV_SET,
                                     .key = {(const u8 *)key, (u32)strlen(key)},
                                     .value = {(const u8 *)value, (u32)strlen(value)}};
    kv_history_note(history, &change, NULL);
}

/* All that stands behind the revision: "3a=1 3b=2 4c=3 "; "gone" where that is forgotten. */
static const char *read_from(struct kv_history *history, u64 revision)
{
    static const char letters[] = "?=-+%!~<>";
    static char text[1024];
    struct kv_mark mark;
    struct kv_reader reader;
    struct kv_change change;
    size_t size = 0;
    text[0] = '\0';
    if (!kv_history_find(history, revision, &mark))
        return "gone";
    ck_assert(kv_reader_begin(&reader, history, mark));
    while (kv_reader_next(&reader, &change) && size < sizeof(text) - 64)
        size +=
            (size_t)snprintf(text + size, sizeof(text) - size, "%llu%.*s%c%.*s ",
                             (unsigned long long)change.revision, (int)change.key.size,
                             (const char *)change.key.data, letters[change.kind],
                             (int)u64_min(change.value.size, 8), (const char *)change.value.data);
    kv_reader_end(&reader);
    return text;
}

START_TEST(kv_history__is_seen_once_it_is_published)
{
    struct kv_history *history = kv_history_create(MIB);
    kv_history_begin(history, 5);
    ck_assert_str_eq(read_from(history, 4), "gone");
    ck_assert_str_eq(read_from(history, 5), "");
    note(history, 7, "a", "1");
    note(history, 7, "b", "2");
    ck_assert_str_eq(read_from(history, 5), "");
    kv_history_publish(history, 7);
    note(history, 8, "c", "3");
    ck_assert_str_eq(read_from(history, 5), "7a=1 7b=2 ");
    ck_assert_str_eq(read_from(history, 6), "7a=1 7b=2 ");
    ck_assert_str_eq(read_from(history, 7), "");
    kv_history_publish(history, 9);
    ck_assert_str_eq(read_from(history, 7), "8c=3 ");
    ck_assert_str_eq(read_from(history, 99), "");
    kv_history_begin(history, 20); /* a snapshot was installed */
    ck_assert_str_eq(read_from(history, 9), "gone");
    ck_assert_str_eq(read_from(history, 20), "");
    kv_history_destroy(history);
}
END_TEST

START_TEST(kv_history__forgets_the_oldest_and_knows_it)
{
    enum { BOUND = 1024 * 1024, VALUE = 1000 };
    struct kv_history *history = kv_history_create(BOUND);
    char *value = memory_alloc_zero(1, VALUE + 1);
    memset(value, 'v', VALUE);
    kv_history_begin(history, 0);
    struct kv_mark first;
    ck_assert(kv_history_find(history, 0, &first));
    u64 revision = 0;
    while (kv_history_oldest(history) == 0) {
        note(history, ++revision, "k", value);
        kv_history_publish(history, revision);
    }
    ck_assert_uint_gt(revision * VALUE, BOUND / 2);
    ck_assert_uint_le(revision * VALUE, BOUND);
    u64 oldest = kv_history_oldest(history);
    struct kv_reader reader;
    struct kv_change change;
    struct kv_mark mark;
    ck_assert(!kv_reader_begin(&reader, history, first));
    kv_reader_end(&reader);
    ck_assert(!kv_history_find(history, oldest - 1, &mark));
    ck_assert(kv_history_find(history, oldest, &mark));
    ck_assert(kv_reader_begin(&reader, history, mark));
    while (kv_reader_next(&reader, &change))
        ck_assert_uint_eq(change.revision, ++oldest);
    ck_assert_uint_eq(oldest, revision);
    kv_reader_end(&reader);
    kv_history_destroy(history);
    memory_free(value);
}
END_TEST

START_TEST(kv_history__shares_large_values_and_lets_them_go)
{
    enum { SIZE = 300 * 1024 };
    struct kv_history *history = kv_history_create(MIB);
    struct block *blocks[8];
    kv_history_begin(history, 0);
    for (u64 i = 0; i < 8; i++) {
        blocks[i] = block_create(SIZE);
        const struct kv_change change = {
            i + 1, KV_CHANGE_SET, KV_SET, false, {(const u8 *)"k", 1}, {blocks[i]->data, SIZE}, 0,
            0,     KV_TYPE_STRING};
        kv_history_note(history, &change, blocks[i]);
        kv_history_publish(history, i + 1);
    }
    ck_assert_uint_eq(atomic_load(&blocks[0]->references), 1);
    ck_assert_uint_eq(atomic_load(&blocks[7]->references), 2);
    kv_history_destroy(history);
    for (int i = 0; i < 8; i++) {
        ck_assert_uint_eq(atomic_load(&blocks[i]->references), 1);
        block_release(blocks[i]);
    }
}
END_TEST

/* ---- with threads ---- */

enum { REVISIONS = 200000, READERS = 3 };

struct follower {
    struct kv_history *history;
    struct thread thread;
    u64 heard;
    u64 lost; /* so often it was too slow */
};

/* Each revision has two changes, which must come together. */
static void follow(void *context)
{
    struct follower *follower = context;
    u64 revision = 0;
    struct kv_mark mark;
    while (revision < REVISIONS) {
        struct kv_reader reader;
        struct kv_change change;
        if (!kv_history_find(follower->history, revision, &mark)) {
            revision = kv_history_oldest(follower->history);
            follower->lost++;
            continue;
        }
        bool there = kv_reader_begin(&reader, follower->history, mark);
        while (there && kv_reader_next(&reader, &change)) {
            ck_assert_uint_eq(change.revision, revision + 1);
            ck_assert_uint_eq(load_u64(change.value.data), revision + 1);
            if (!kv_reader_next(&reader, &change)) {
                ck_assert(reader.gone);
                break;
            }
            ck_assert_uint_eq(change.revision, ++revision);
            follower->heard++;
        }
        kv_reader_end(&reader);
    }
}

START_TEST(kv_history__readers_beside_the_writer)
{
    struct kv_history *history = kv_history_create(512 * KIB);
    struct follower followers[READERS];
    struct error error;
    kv_history_begin(history, 0);
    for (int i = 0; i < READERS; i++) {
        followers[i] = (struct follower){.history = history};
        ck_assert_int_eq(
            thread_start(&followers[i].thread, "reader", follow, &followers[i], &error),
            ERROR_NONE);
    }
    for (u64 revision = 1; revision <= REVISIONS; revision++) {
        u8 value[64] = {0};
        store_u64(value, revision);
        const struct kv_change change = {revision,
                                         KV_CHANGE_SET,
                                         KV_SET,
                                         false,
                                         {(const u8 *)"key", 3},
                                         {value, sizeof(value)},
                                         0,
                                         0,
                                         KV_TYPE_STRING};
        kv_history_note(history, &change, NULL);
        kv_history_note(history, &change, NULL);
        if (revision % 3 == 0 || revision == REVISIONS)
            kv_history_publish(history, revision);
        if (revision % 1000 == 0)
            usleep(50);
    }
    for (int i = 0; i < READERS; i++) {
        thread_join(&followers[i].thread);
        ck_assert_uint_gt(followers[i].heard, 0);
    }
    kv_history_destroy(history);
}
END_TEST

/* ---- what the machine notes ---- */

static void apply(struct machine *machine, u64 index, const char *line)
{
    static const struct kv_limits limits = {1024, 1 << 20, 1 << 20};
    struct kv_argument words[8];
    u32 count = 0;
    char text[128];
    char *left = NULL;
    (void)snprintf(text, sizeof(text), "%s", line);
    for (char *word = strtok_r(text, " ", &left); word != NULL; word = strtok_r(NULL, " ", &left))
        words[count++] = (struct kv_argument){(const u8 *)word, (u32)strlen(word)};
    const struct kv_command_info *info = kv_command_find(words[0].data, words[0].size);
    u8 command[512];
    kv_command_encode(&limits, info->command, words + 1, count - 1, command);
    const struct machine_context context = {.id = {1, index}, .time_ns = 1, .level = FEATURE_LIVES};
    machine->ops->apply(machine, &context, command, kv_command_size(words + 1, count - 1), NULL);
}

START_TEST(machine__notes_all_changes_and_nothing_else)
{
    struct kv_history *history = kv_history_create(MIB);
    struct machine *machine = kv_create();
    kv_keep_history(machine, history);
    apply(machine, 1, "set lost 1"); /* nobody knows yet which state this is */
    machine->ops->applied(machine, 1);
    static const char *const lines[] = {
        "set a 1",  "set a 2 nx",   "incr a",     "append a x",     "incr a",    "mset b 1 c 2",
        "getdel b", "del b c none", "rename a d", "setrange d 2 y", "cas d 2 3", "cas d 2xy 3",
        "get d",    "copy d e",     "flushall",   "flushall",       "set last 1"};
    for (u64 i = 0; i < ARRAY_LENGTH(lines); i++)
        apply(machine, i + 2, lines[i]);
    machine->ops->applied(machine, 99);
    ck_assert_str_eq(read_from(history, 1),
                     "2a=1 4a=2 5a=2x 7b=1 7c=2 8b- 9c- 10d=2x 10a- 11d=2xy 13d=3 15e=3 16! "
                     "18last=1 ");
    ck_assert_str_eq(read_from(history, 14), "15e=3 16! 18last=1 ");
    /* What takes its place goes on where its own state is known. */
    struct machine *next = machine->ops->create_empty(machine);
    apply(next, 200, "set from-a-snapshot 1");
    next->ops->replace(next, machine);
    next->ops->applied(next, 200);
    apply(next, 201, "set new 1");
    next->ops->applied(next, 201);
    ck_assert_str_eq(read_from(history, 199), "gone");
    ck_assert_str_eq(read_from(history, 200), "201new=1 ");
    next->ops->destroy(next);
    kv_history_destroy(history);
}
END_TEST

static void note_mebibytes(struct kv_history *history, u64 revision, u32 count)
{
    char value[1024] = "";
    memset(value, 'v', sizeof(value) - 1);
    for (u32 i = 0; i < count * 1024; i++)
        note(history, revision, "k", value);
    kv_history_publish(history, revision);
}

START_TEST(kv_history__keeps_unread_entries_until_its_readers_have_had_their_turn)
{
    struct kv_history *history = kv_history_create(MIB);
    kv_history_hold(history, 0);
    note_mebibytes(history, 1, 20);
    note_mebibytes(history, 2, 20);
    ck_assert_uint_eq(kv_history_oldest(history), 0);
    ck_assert(kv_history_is_overfull(history));
    kv_history_hold(history, 1);
    ck_assert_uint_eq(kv_history_oldest(history), 1);
    kv_history_hold(history, 2);
    ck_assert_uint_eq(kv_history_oldest(history), 2);
    ck_assert(!kv_history_is_overfull(history));
    for (u64 revision = 3; revision < 20; revision++) /* a reader that never comes pins nothing */
        note_mebibytes(history, revision, 1);
    ck_assert_uint_gt(kv_history_oldest(history), 5);
    kv_history_destroy(history);
}
END_TEST

/* Who said when a key ends, and which keys are new: for those who ask. */
START_TEST(machine__notes_when_keys_end_if_that_is_wanted)
{
    static const char *const lines[] = {
        "set a 1 ex 9",  "expire a 9",    "set a 2 keepttl", "persist a",       "persist a",
        "getex a px 99", "getex a",       "getex a persist", "getex a persist", "setex b 9 1",
        "expire b 9 gt", "expire none 9", "expire b 0"};
    for (int wanted = 0; wanted < 2; wanted++) {
        struct kv_history *history = kv_history_create(MIB);
        struct machine *machine = kv_create();
        kv_keep_history(machine, history);
        kv_history_mark_wanted(history, (u32)wanted);
        machine->ops->applied(machine, 0);
        for (u64 i = 0; i < ARRAY_LENGTH(lines); i++)
            apply(machine, i + 1, lines[i]);
        machine->ops->applied(machine, 99);
        ck_assert_str_eq(read_from(history, 0),
                         wanted ? "1a=1 1a< 2a< 3a=2 4a> 6a< 8a> 10b=1 10b< 13b- "
                                : "1a=1 3a=2 10b=1 13b- ");
        machine->ops->destroy(machine);
        kv_history_destroy(history);
    }
}
END_TEST

UNIT_MAIN("kv_history")
