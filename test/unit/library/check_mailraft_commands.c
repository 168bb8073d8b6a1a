/* check_mailraft_commands.c - commands with names, through a machine that is made of them. */
#include "server/include/mailraft_commands.h"

#include "common/value.h"
#include "server/machine/adapter.h"
#include "test/unit/support/unit.h"

static void add(void *state, const struct mailraft_entry *entry, const void *arguments, size_t size,
                struct mailraft_writer *answer)
{
    u8 *sum = state;
    ck_assert_uint_eq(entry->index, 5);
    for (size_t i = 0; i < size; i++)
        *sum = (u8)(*sum + ((const u8 *)arguments)[i]);
    answer->write(answer, sum, 1);
}

static void reset(void *state, const struct mailraft_entry *entry, const void *arguments,
                  size_t size, struct mailraft_writer *answer)
{
    (void)entry, (void)arguments, (void)answer;
    ck_assert_uint_eq(size, 0);
    *(u8 *)state = 0;
}

static const struct mailraft_command commands[] = {{"add", add}, {"reset", reset}};

static void *create(void *context)
{
    (void)context;
    return calloc(1, 1);
}

static void apply(void *state, const struct mailraft_entry *entry, const void *command, size_t size,
                  struct mailraft_writer *answer)
{
    bool known = mailraft_command_apply(commands, ARRAY_LENGTH(commands), state, entry, command,
                                        size, answer);
    const char *name = mailraft_command_name(command, size);
    ck_assert(known == (name != NULL && (strcmp(name, "add") == 0 || strcmp(name, "reset") == 0)));
}

static const struct mailraft_machine machine = {
    .size = sizeof(machine), .create = create, .destroy = free, .apply = apply};

/* What the machine answers to these bytes. */
static void check_answer(struct machine *adapter, const void *command, size_t size,
                         const char *wanted, size_t wanted_size)
{
    const struct machine_context context = {.id = {1, 5}};
    struct buffer answer;
    struct value value;
    buffer_init(&answer);
    adapter->ops->apply(adapter, &context, command, size, &answer);
    ck_assert_uint_eq(value_read(answer.data, answer.size, &value), answer.size);
    ck_assert_uint_eq(value.size, wanted_size);
    if (wanted_size > 0)
        ck_assert_mem_eq(value.data, wanted, wanted_size);
    buffer_deinit(&answer);
}

START_TEST(mailraft_command_make__needs_room_for_all_of_it)
{
    char command[8] = "-------";
    ck_assert_uint_eq(mailraft_command_make("add", "\1\2", 2, command, 5), 6);
    ck_assert_str_eq(command, "-------");
    ck_assert_uint_eq(mailraft_command_make("add", "\1\2", 2, command, 6), 6);
    ck_assert_mem_eq(command, "add\0\1\2-", 7);
    ck_assert_uint_eq(mailraft_command_make("", NULL, 0, command, 1), 1);
    ck_assert_mem_eq(command, "\0dd", 3);
}
END_TEST

START_TEST(mailraft_command_name__of_what_has_one)
{
    ck_assert_str_eq(mailraft_command_name("add\0\1", 5), "add");
    ck_assert_str_eq(mailraft_command_name("reset", 6), "reset");
    ck_assert_ptr_null(mailraft_command_name("reset", 5));
    ck_assert_ptr_null(mailraft_command_name("", 0));
}
END_TEST

START_TEST(mailraft_command_apply__by_name)
{
    struct machine *adapter = adapter_create(&machine);
    check_answer(adapter, "add\0\1\2", 6, "\3", 1);
    check_answer(adapter, "add", 4, "\3", 1);
    check_answer(adapter, "reset", 6, "", 0);
    check_answer(adapter, "add\0\7", 5, "\7", 1);
    adapter->ops->destroy(adapter);
}
END_TEST

START_TEST(mailraft_command_apply__others_change_nothing)
{
    struct machine *adapter = adapter_create(&machine);
    check_answer(adapter, "add\0\5", 5, "\5", 1);
    check_answer(adapter, "ad\0\5", 4, "unknown command ad", 18);
    check_answer(adapter, "addd", 5, "unknown command addd", 20);
    check_answer(adapter, "add", 3, "unknown command ", 16);
    check_answer(adapter, "", 0, "unknown command ", 16);
    check_answer(adapter, "add", 4, "\5", 1);
    adapter->ops->destroy(adapter);
}
END_TEST

UNIT_MAIN("mailraft_commands")
