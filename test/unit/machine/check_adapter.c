/* check_adapter.c - a program's own machine in the place of the server's: well-behaved ones in each
 * form, and others. */
#include "server/machine/adapter.h"

#include <stdio.h>

#include "common/memory.h"
#include "common/value.h"
#include "test/unit/support/unit.h"

enum { TEXT_MAX = 4096 };

/* Its state is all that it was told, one after the other. */
struct diary {
    char text[TEXT_MAX];
    size_t size;
    size_t saved_size; /* while it is saved: what belongs to that moment */
    size_t saved_at;
};

/* What these machines have done, and how they are to misbehave. */
static struct {
    u32 alive;
    bool was_inside;            /* the last function was called within the guard */
    struct mailraft_entry seen; /* by the last command or question */
    bool silent;                /* answers nothing */
    size_t answers;             /* bytes of an answer; 0: as many as there is to say */
    bool reads_half;            /* restores from a part of what was saved */
    bool refuses;               /* says that the bytes are no state */
    u32 ended;                  /* calls of save_end */
} world;

static void *diary_create(void *context)
{
    ck_assert_ptr_eq(context, &world);
    ck_assert(adapter_is_inside());
    world.alive++;
    return calloc(1, sizeof(struct diary));
}

static void diary_destroy(void *state)
{
    ck_assert(adapter_is_inside());
    world.alive--;
    free(state);
}

static void say(struct mailraft_writer *answer, const char *text, size_t size)
{
    char piece[1000] = {0};
    if (world.silent)
        return;
    answer->write(answer, text, size / 2); /* in pieces that nobody should notice */
    answer->write(answer, text + size / 2, size - size / 2);
    for (size_t written = size; written < world.answers; written += sizeof(piece))
        answer->write(answer, piece, sizeof(piece));
}

static void diary_apply(void *state, const struct mailraft_entry *entry, const void *command,
                        size_t size, struct mailraft_writer *answer)
{
    struct diary *diary = state;
    world.was_inside = adapter_is_inside();
    world.seen = *entry;
    ck_assert_uint_lt(diary->size + size, TEXT_MAX);
    if (size > 0)
        memcpy(diary->text + diary->size, command, size);
    diary->size += size;
    say(answer, diary->text, diary->size);
}

static void diary_read(void *state, const struct mailraft_entry *entry, const void *question,
                       size_t size, struct mailraft_writer *answer)
{
    const struct diary *diary = state;
    ck_assert_uint_eq(size, 1);
    ck_assert_int_eq(*(const char *)question, '?');
    world.seen = *entry;
    say(answer, diary->text, diary->size);
}

static void diary_save(void *state, struct mailraft_writer *to)
{
    const struct diary *diary = state;
    for (size_t i = 0; i < diary->size; i++)
        to->write(to, &diary->text[i], 1);
}

static bool diary_restore(void *state, struct mailraft_reader *from)
{
    struct diary *diary = state;
    size_t size_max = world.reads_half ? 3 : TEXT_MAX;
    while (diary->size < size_max) {
        size_t size = from->read(from, diary->text + diary->size, 3);
        diary->size += size;
        if (size < 3)
            break;
    }
    return !world.refuses;
}

static void diary_save_begin(void *state)
{
    struct diary *diary = state;
    diary->saved_size = diary->size;
    diary->saved_at = 0;
}

/* Now nothing, now more than is wanted. */
static bool diary_save_next(void *state, size_t bytes_max, struct mailraft_writer *to)
{
    struct diary *diary = state;
    size_t size = diary->saved_at % 2 == 0 ? u64_min(bytes_max + 1, diary->saved_size) : 0;
    size = u64_min(size, diary->saved_size - diary->saved_at);
    to->write(to, diary->text + diary->saved_at, size);
    diary->saved_at += size;
    if (size == 0 && diary->saved_at < diary->saved_size) {
        to->write(to, diary->text + diary->saved_at, 1);
        diary->saved_at++;
    }
    return diary->saved_at < diary->saved_size;
}

static void diary_save_end(void *state)
{
    (void)state;
    world.ended++;
}

static bool diary_restore_next(void *state, const void *data, size_t size)
{
    struct diary *diary = state;
    if (data == NULL)
        return !world.refuses;
    ck_assert_uint_gt(size, 0);
    memcpy(diary->text + diary->size, data, size);
    diary->size += size;
    return true;
}

#define DIARY                                                                           \
    .size = sizeof(struct mailraft_machine), .context = &world, .create = diary_create, \
    .destroy = diary_destroy, .apply = diary_apply, .read = diary_read

static const struct mailraft_machine without = {DIARY};
static const struct mailraft_machine simple = {DIARY, .save = diary_save, .restore = diary_restore};
static const struct mailraft_machine large = {
    DIARY, .save_begin = diary_save_begin, .save_next = diary_save_next, .save_end = diary_save_end,
    .restore_next = diary_restore_next};

/* ---- to use them ---- */

static struct buffer answer;
static u64 next_index;

static struct machine *begin(const struct mailraft_machine *own)
{
    memset(&world, 0, sizeof(world));
    buffer_init(&answer);
    next_index = 1;
    ck_assert_ptr_null(adapter_check(own));
    return adapter_create(own);
}

static void end(struct machine *machine)
{
    machine->ops->destroy(machine);
    buffer_deinit(&answer);
    ck_assert_uint_eq(world.alive, 0);
    ck_assert(!adapter_is_inside());
}

static void tell(struct machine *machine, const char *text, struct buffer *to)
{
    struct machine_context context = {
        .id = {3, next_index++}, .time_ns = 5000, .level = 9, .taker = 2};
    machine->ops->apply(machine, &context, (const u8 *)text, strlen(text), to);
}

static void ask(struct machine *machine, const char *question)
{
    struct machine_context context = {.id.index = next_index - 1, .time_ns = 6000};
    buffer_clear(&answer);
    machine->ops->read(machine, &context, (const u8 *)question, strlen(question), &answer);
}

/* The answer, which is one value, is these bytes. */
static void check_value(enum value_kind kind, const char *text)
{
    struct value value;
    ck_assert_uint_eq(value_read(answer.data, answer.size, &value), answer.size);
    ck_assert_int_eq(value.kind, kind);
    ck_assert_uint_eq(value.size, strlen(text));
    if (value.size > 0)
        ck_assert_mem_eq(value.data, text, value.size);
}

static u64 digest_of(const struct machine *machine)
{
    return machine->ops->digest(machine);
}

/* Takes its state in pieces of so many bytes; commands may come between them. */
static void take(struct machine *machine, u64 bytes_max, const char *meanwhile, struct buffer *to)
{
    bool more = true;
    buffer_init(to);
    machine->ops->snapshot_begin(machine);
    while (more) {
        size_t before = to->size;
        more = machine->ops->snapshot_next(machine, bytes_max, to);
        ck_assert_uint_le(to->size - before, bytes_max);
        if (*meanwhile != '\0')
            tell(machine, meanwhile, NULL);
    }
    machine->ops->snapshot_end(machine);
}

/* Puts these bytes into an empty machine of the kind; NULL: they are no state. */
static struct machine *restored(const struct machine *kind, const struct buffer *from, size_t piece)
{
    struct machine *machine = kind->ops->create_empty(kind);
    bool right = true;
    for (size_t at = 0; at < from->size && right; at += piece)
        right = machine->ops->restore(machine, from->data + at, u64_min(piece, from->size - at));
    if (right && machine->ops->restore_end(machine))
        return machine;
    machine->ops->destroy(machine);
    return NULL;
}

/* ---- adapter_check ---- */

START_TEST(adapter_check__tells_what_is_missing)
{
    struct mailraft_machine own = without;
    own.size = 0;
    ck_assert_ptr_nonnull(strstr(adapter_check(&own), "sizeof(struct mailraft_machine)"));
    own = without;
    own.apply = NULL;
    ck_assert_ptr_nonnull(strstr(adapter_check(&own), "apply"));
    own = simple;
    own.restore = NULL;
    ck_assert_ptr_nonnull(strstr(adapter_check(&own), "both, or neither"));
    own = large;
    own.restore_next = NULL;
    ck_assert_ptr_nonnull(strstr(adapter_check(&own), "both, or neither"));
    own = large;
    own.save_end = NULL;
    ck_assert_ptr_nonnull(strstr(adapter_check(&own), "define all or none"));
    own = without;
    own.restore = diary_restore;
    ck_assert_ptr_nonnull(strstr(adapter_check(&own), "both, or neither"));
    ck_assert_ptr_null(adapter_check(&without));
    ck_assert_ptr_null(adapter_check(&simple));
    ck_assert_ptr_null(adapter_check(&large));
}
END_TEST

/* Programs may be older than the library, or newer if they ask for nothing new. */
START_TEST(adapter_check__versions)
{
    struct {
        struct mailraft_machine own;
        void *unknown;
    } newer = {.own = large};
    newer.own.size = sizeof(newer);
    ck_assert_ptr_null(adapter_check(&newer.own));
    newer.unknown = &newer;
    ck_assert_ptr_nonnull(strstr(adapter_check(&newer.own), "newer version"));
    struct mailraft_machine older = large; /* from before there were large states */
    older.size = offsetof(struct mailraft_machine, save_begin);
    struct machine *machine = begin(&older);
    ck_assert(machine->ops->snapshot_begin == NULL);
    end(machine);
}
END_TEST

/* ---- commands ---- */

START_TEST(adapter_apply__commands_and_answers_are_bytes)
{
    struct machine *machine = begin(&without);
    tell(machine, "a", &answer);
    check_value(VALUE_BYTES, "a");
    buffer_clear(&answer);
    tell(machine, "\r\n-", &answer);
    check_value(VALUE_BYTES, "a\r\n-");
    ck_assert(world.was_inside);
    ck_assert(!adapter_is_inside());
    ck_assert_uint_eq(world.seen.size, sizeof(struct mailraft_entry));
    ck_assert_uint_eq(world.seen.term, 3);
    ck_assert_uint_eq(world.seen.index, 2);
    ck_assert_uint_eq(world.seen.time_ns, 5000);
    ck_assert_uint_eq(world.seen.server, 2);
    end(machine);
}
END_TEST

START_TEST(adapter_apply__appends_its_answer)
{
    struct machine *machine = begin(&without);
    tell(machine, "a", &answer);
    tell(machine, "b", &answer);
    ck_assert_uint_eq(answer.size, strlen("$1\r\na\r\n$2\r\nab\r\n"));
    ck_assert_mem_eq(answer.data, "$1\r\na\r\n$2\r\nab\r\n", answer.size);
    end(machine);
}
END_TEST

START_TEST(adapter_apply__no_answer_is_an_empty_one)
{
    struct machine *machine = begin(&without);
    world.silent = true;
    tell(machine, "a", &answer);
    check_value(VALUE_BYTES, "");
    end(machine);
}
END_TEST

/* It is executed all the same, and counts for the digest as everywhere. */
START_TEST(adapter_apply__a_huge_answer_is_an_error)
{
    struct machine *machine = begin(&without);
    struct machine *other = adapter_create(&without);
    world.answers = (size_t)ADAPTER_ANSWER_MAX + 1;
    tell(machine, "a", &answer);
    check_value(VALUE_ERROR, "ERR the command was executed, but its reply is larger than 64 MiB");
    tell(other, "a", NULL);
    ck_assert_uint_eq(digest_of(machine), digest_of(other));
    world.answers = 0;
    buffer_clear(&answer);
    tell(machine, "b", &answer);
    check_value(VALUE_BYTES, "ab");
    world.answers = (size_t)ADAPTER_ANSWER_MAX + 1;
    ask(machine, "?");
    check_value(VALUE_ERROR, "ERR the reply is larger than 64 MiB");
    other->ops->destroy(other);
    end(machine);
}
END_TEST

/* ---- the digest ---- */

START_TEST(adapter_digest__of_commands_and_answers_whoever_waits)
{
    struct machine *one = begin(&without);
    struct machine *two = adapter_create(&without);
    ck_assert_uint_eq(digest_of(one), digest_of(two));
    u64 empty = digest_of(one);
    tell(one, "a", &answer);
    ck_assert_uint_ne(digest_of(one), empty);
    tell(two, "a", NULL);
    ck_assert_uint_eq(digest_of(one), digest_of(two));
    ask(one, "?"); /* that changes nothing */
    ck_assert_uint_eq(digest_of(one), digest_of(two));
    tell(one, "b", NULL);
    tell(one, "c", NULL);
    tell(two, "c", NULL);
    tell(two, "b", NULL);
    ck_assert_uint_ne(digest_of(one), digest_of(two));
    two->ops->destroy(two);
    end(one);
}
END_TEST

/* The same commands, but one machine answers otherwise: its state has parted from the other's. */
START_TEST(adapter_digest__another_answer_is_another_digest)
{
    struct machine *one = begin(&without);
    struct machine *two = adapter_create(&without);
    tell(one, "a", NULL);
    world.silent = true;
    tell(two, "a", NULL);
    ck_assert_uint_ne(digest_of(one), digest_of(two));
    world.silent = false;
    tell(one, "b", NULL);
    tell(two, "b", NULL);
    ck_assert_uint_ne(digest_of(one), digest_of(two)); /* it does not heal */
    two->ops->destroy(two);
    end(one);
}
END_TEST

/* ---- questions ---- */

START_TEST(adapter_read__answers_from_the_state)
{
    struct machine *machine = begin(&without);
    tell(machine, "abc", NULL);
    ask(machine, "?");
    check_value(VALUE_BYTES, "abc");
    ck_assert_uint_eq(world.seen.index, 1);
    ck_assert_uint_eq(world.seen.time_ns, 6000);
    ck_assert_uint_eq(world.seen.server, 0);
    ask(machine, ""); /* the machine would fail the test */
    check_value(VALUE_BYTES, "");
    end(machine);
}
END_TEST

START_TEST(adapter_read__may_be_missing)
{
    struct mailraft_machine own = without;
    own.read = NULL;
    struct machine *machine = begin(&own);
    ask(machine, "?");
    check_value(VALUE_ERROR, "ERR this state machine does not support queries");
    ask(machine, "");
    check_value(VALUE_BYTES, "");
    end(machine);
}
END_TEST

/* ---- snapshots ---- */

START_TEST(adapter_snapshot__without)
{
    struct machine *machine = begin(&without);
    ck_assert(machine->ops->snapshot_begin == NULL);
    ck_assert(machine->ops->restore == NULL);
    ck_assert(machine->ops->create_empty == NULL);
    end(machine);
}
END_TEST

static const struct mailraft_machine *const savers[] = {&simple, &large};

/* Whatever the pieces are, and whatever comes meanwhile. */
START_TEST(adapter_snapshot__what_is_restored_is_what_was_taken)
{
    static const u64 pieces[] = {1, 2, 7, 1000};
    for (size_t i = 0; i < ARRAY_LENGTH(pieces) * ARRAY_LENGTH(pieces); i++) {
        struct machine *machine = begin(savers[_i]);
        struct buffer state;
        tell(machine, "the state of ", NULL);
        tell(machine, "this moment", NULL);
        u64 digest = digest_of(machine);
        take(machine, pieces[i / ARRAY_LENGTH(pieces)], ", and later", &state);
        ck_assert_uint_ne(digest_of(machine), digest);
        struct machine *copy = restored(machine, &state, pieces[i % ARRAY_LENGTH(pieces)]);
        ck_assert_ptr_nonnull(copy);
        ck_assert_uint_eq(digest_of(copy), digest);
        ask(copy, "?");
        check_value(VALUE_BYTES, "the state of this moment");
        copy->ops->destroy(copy);
        buffer_deinit(&state);
        end(machine);
    }
}
END_TEST

START_TEST(adapter_snapshot__of_an_empty_state)
{
    struct machine *machine = begin(savers[_i]);
    struct buffer state;
    take(machine, 100, "", &state);
    struct machine *copy = restored(machine, &state, 100);
    ck_assert_ptr_nonnull(copy);
    ck_assert_uint_eq(digest_of(copy), digest_of(machine));
    copy->ops->destroy(copy);
    buffer_deinit(&state);
    end(machine);
}
END_TEST

/* Another one can be taken afterwards; and a machine may go in the middle of one. */
START_TEST(adapter_snapshot__given_up)
{
    struct machine *machine = begin(savers[_i]);
    struct buffer state;
    tell(machine, "long enough for several pieces", NULL);
    buffer_init(&state);
    machine->ops->snapshot_begin(machine);
    ck_assert(machine->ops->snapshot_next(machine, 2, &state));
    machine->ops->snapshot_end(machine);
    ck_assert_uint_eq(world.ended, savers[_i] == &large);
    buffer_deinit(&state);
    take(machine, 5, "", &state);
    struct machine *copy = restored(machine, &state, 9);
    ck_assert_ptr_nonnull(copy);
    ask(copy, "?");
    check_value(VALUE_BYTES, "long enough for several pieces");
    copy->ops->snapshot_begin(copy);
    copy->ops->destroy(copy);
    ck_assert_uint_eq(world.ended, savers[_i] == &large ? 3 : 0);
    buffer_deinit(&state);
    end(machine);
}
END_TEST

START_TEST(adapter_restore__refuses_what_is_no_state)
{
    struct machine *machine = begin(savers[_i]);
    struct buffer state;
    tell(machine, "abcdef", NULL);
    take(machine, 100, "", &state);
    size_t size = state.size;
    for (state.size = 0; state.size < 16; state.size++) /* cut within what the library adds */
        ck_assert_ptr_null(restored(machine, &state, 3));
    state.size = size;
    state.data[0] ^= 1; /* another machine's */
    ck_assert_ptr_null(restored(machine, &state, 3));
    state.data[0] ^= 1;
    world.refuses = true;
    ck_assert_ptr_null(restored(machine, &state, 3));
    world.refuses = false;
    struct machine *copy = restored(machine, &state, 3);
    ck_assert_ptr_nonnull(copy);
    copy->ops->destroy(copy);
    buffer_deinit(&state);
    end(machine);
}
END_TEST

/* It says that all is well, and has looked at a part. */
START_TEST(adapter_restore__refuses_a_machine_that_leaves_bytes_over)
{
    struct machine *machine = begin(&simple);
    struct buffer state;
    tell(machine, "abcdef", NULL);
    take(machine, 100, "", &state);
    world.reads_half = true;
    ck_assert_ptr_null(restored(machine, &state, 3));
    buffer_deinit(&state);
    end(machine);
}
END_TEST

/* ---- suite ---- */

int main(void)
{
    Suite *suite = suite_create("adapter");
    TCase *tcase = tcase_create("adapter");
    int forms = (int)ARRAY_LENGTH(savers);
    tcase_set_timeout(tcase, UNIT_TIMEOUT_S);
    tcase_add_test(tcase, adapter_check__tells_what_is_missing);
    tcase_add_test(tcase, adapter_check__versions);
    tcase_add_test(tcase, adapter_apply__commands_and_answers_are_bytes);
    tcase_add_test(tcase, adapter_apply__appends_its_answer);
    tcase_add_test(tcase, adapter_apply__no_answer_is_an_empty_one);
    tcase_add_test(tcase, adapter_apply__a_huge_answer_is_an_error);
    tcase_add_test(tcase, adapter_digest__of_commands_and_answers_whoever_waits);
    tcase_add_test(tcase, adapter_digest__another_answer_is_another_digest);
    tcase_add_test(tcase, adapter_read__answers_from_the_state);
    tcase_add_test(tcase, adapter_read__may_be_missing);
    tcase_add_test(tcase, adapter_snapshot__without);
    tcase_add_loop_test(tcase, adapter_snapshot__what_is_restored_is_what_was_taken, 0, forms);
    tcase_add_loop_test(tcase, adapter_snapshot__of_an_empty_state, 0, forms);
    tcase_add_loop_test(tcase, adapter_snapshot__given_up, 0, forms);
    tcase_add_loop_test(tcase, adapter_restore__refuses_what_is_no_state, 0, forms);
    tcase_add_test(tcase, adapter_restore__refuses_a_machine_that_leaves_bytes_over);
    suite_add_tcase(suite, tcase);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed == 0 ? EXIT_SUCCESS : EXIT_FAILURE;
}
