/* check_machine_owner.c - a directory or backup of one state machine is refused by another. */
#include <glob.h>

#include "common/caller.h"
#include "test/unit/support/library_unit.h"

enum { PATH_SIZE = 1400 };

/* What the loop tests vary. */
enum { WITH_SNAPSHOT = 1, WITHOUT_RECORD = 2, WRITTEN_BY_STORE = 4, VARIANTS = 8 };

static struct mailraft_error failure = MAILRAFT_ERROR;

static const char *path_of(const char *name, char path[PATH_SIZE])
{
    (void)snprintf(path, PATH_SIZE, "%s/%s", cluster_root, name);
    return path;
}

static void set_a_key(void)
{
    static const char *const words[] = {"SET", "k", "v"};
    char address[32];
    struct caller *caller = NULL;
    struct answer *answer = NULL;
    struct error error = {0};
    CLUSTER_AWAIT(mailraft_barrier(cluster[0], NULL) == MAILRAFT_OK);
    ck_assert_int_eq(sscanf(strstr(cluster_config, "client="), "client=%31s", address), 1);
    ck_assert_int_eq(caller_begin(address, CLUSTER_PATIENCE_NS, &caller, &error), ERROR_NONE);
    ck_assert_int_eq(caller_ask(caller, 3, words, &answer, &error), ERROR_NONE);
    ck_assert_str_eq(answer->text, "OK");
    answer_free(answer);
    caller_end(caller);
}

/* Leaves the directory "1" with one write. `machine` NULL: the key-value store. */
static void write_directory(const struct mailraft_machine *machine, int variant)
{
    char path[PATH_SIZE];
    cluster_make(1, machine);
    cluster_start_all();
    if (machine != NULL)
        cluster_do(0, "a");
    else
        set_a_key();
    if ((variant & WITH_SNAPSHOT) != 0)
        ck_assert_int_eq(mailraft_snapshot(cluster[0], NULL), MAILRAFT_OK);
    ck_assert_int_eq(mailraft_stop(cluster[0], NULL), MAILRAFT_OK);
    if ((variant & WITHOUT_RECORD) != 0)
        ck_assert_int_eq(unlink(path_of("1/machine", path)), 0);
}

static enum mailraft_result try_start(const struct mailraft_machine *machine)
{
    mailraft_destroy(cluster[0]);
    cluster[0] = cluster_create(1, machine);
    enum mailraft_result result = mailraft_start(cluster[0], &failure);
    (void)mailraft_stop(cluster[0], NULL);
    return result;
}

/* Creates the directory "new". */
static enum mailraft_result try_make(const struct mailraft_machine *machine,
                                     enum mailraft_founding founding, const char *from)
{
    char data[PATH_SIZE];
    struct mailraft_machine own = machine != NULL ? *machine : cluster_machine;
    struct mailraft_options options = MAILRAFT_OPTIONS;
    own.context = &cluster_told[1];
    options.id = 1;
    options.config = cluster_config;
    options.data = path_of("new", data);
    options.machine = machine != NULL ? &own : NULL;
    options.founding = founding;
    options.from = from;
    options.consent = MAILRAFT_MAY_LOSE | MAILRAFT_MAY_LACK;
    return mailraft_make(&options, NULL, &failure);
}

static void must_be_refused(enum mailraft_result result, const char *owner)
{
    char path[PATH_SIZE];
    ck_assert_int_ne(result, MAILRAFT_OK);
    ck_assert_msg(strstr(failure.text, owner) != NULL, "%s", failure.text);
    ck_assert_int_ne(access(path_of("new", path), F_OK), 0);
}

static void must_record(const char *name, const char *expected)
{
    char path[PATH_SIZE];
    char line[100] = "";
    FILE *file = fopen(path_of(name, path), "r");
    ck_assert_ptr_nonnull(file);
    ck_assert_ptr_nonnull(fgets(line, sizeof(line), file));
    ck_assert_int_eq(fclose(file), 0);
    ck_assert_str_eq(line, expected);
}

static void check_other_kind(int variant)
{
    char source[PATH_SIZE];
    bool is_store = (variant & WRITTEN_BY_STORE) != 0;
    const struct mailraft_machine *owner = is_store ? NULL : &cluster_machine;
    const struct mailraft_machine *other = is_store ? &cluster_machine : NULL;
    const char *text = is_store ? "belongs to the key-value store" : "belongs to a custom state";
    write_directory(owner, variant);
    must_be_refused(try_start(other), text);
    must_be_refused(try_make(other, MAILRAFT_SALVAGE, path_of("1", source)), text);
    if ((variant & WITH_SNAPSHOT) != 0) {
        glob_t found;
        ck_assert_int_eq(glob(path_of("1/snapshots/*.snap", source), 0, NULL, &found), 0);
        must_be_refused(try_make(other, MAILRAFT_RESTORE, found.gl_pathv[0]), text);
        globfree(&found);
    }
    ck_assert_int_eq(try_make(owner, MAILRAFT_SALVAGE, path_of("1", source)), MAILRAFT_OK);
    ck_assert_int_eq(try_start(owner), MAILRAFT_OK);
    must_record("1/machine", is_store ? "key-value\n" : "custom\n");
    must_record("new/machine", is_store ? "key-value\n" : "custom\n");
    cluster_end();
}

START_TEST(check__refuses_the_other_kind_with_or_without_a_record)
{
    for (int variant = 0; variant < VARIANTS; variant++)
        check_other_kind(variant);
}
END_TEST

START_TEST(check__compares_names_if_both_have_one)
{
    char source[PATH_SIZE];
    struct mailraft_machine locks = cluster_machine;
    struct mailraft_machine queue = cluster_machine;
    locks.name = "locks";
    queue.name = "queue";
    write_directory(&cluster_machine, 0);
    ck_assert_int_eq(try_start(&locks), MAILRAFT_OK);
    ck_assert_int_eq(try_start(&cluster_machine), MAILRAFT_OK);
    must_record("1/machine", "custom locks\n");
    must_be_refused(try_start(&queue), "belongs to the state machine \"locks\"");
    must_be_refused(try_make(&queue, MAILRAFT_SALVAGE, path_of("1", source)), "\"locks\"");
    queue.size = offsetof(struct mailraft_machine, name); /* built before there were names */
    ck_assert_int_eq(try_start(&queue), MAILRAFT_OK);
    locks.name = "two words";
    must_be_refused(try_make(&locks, MAILRAFT_FOUND, NULL), "invalid name");
    cluster_end();
}
END_TEST

START_TEST(check__a_corrupt_record_is_replaced)
{
    char path[PATH_SIZE];
    write_directory(&cluster_machine, 0);
    ck_assert_int_eq(truncate(path_of("1/machine", path), 3), 0);
    must_be_refused(try_start(NULL), "belongs to a custom state");
    ck_assert_int_eq(try_start(&cluster_machine), MAILRAFT_OK);
    must_record("1/machine", "custom\n");
    cluster_end();
}
END_TEST

START_TEST(check__a_command_that_fits_both_kinds_decides_nothing)
{
    static const u8 number[8] = {17}; /* also the store's FLUSHALL */
    char path[PATH_SIZE];
    cluster_begin(1);
    CLUSTER_AWAIT(mailraft_do(cluster[0], number, sizeof(number), NULL, NULL) == MAILRAFT_OK);
    ck_assert_int_eq(mailraft_stop(cluster[0], NULL), MAILRAFT_OK);
    ck_assert_int_eq(unlink(path_of("1/machine", path)), 0);
    ck_assert_int_eq(try_start(NULL), MAILRAFT_OK);
    ck_assert_int_eq(try_start(&cluster_machine), MAILRAFT_OK);
    cluster_end();
}
END_TEST

START_TEST(check__a_new_directory_belongs_to_its_first_server)
{
    char made[PATH_SIZE];
    char data[PATH_SIZE];
    cluster_make(1, NULL);
    ck_assert_int_eq(try_make(NULL, MAILRAFT_FOUND, NULL), MAILRAFT_OK);
    ck_assert_int_eq(rename(path_of("new", made), path_of("1", data)), 0);
    ck_assert_int_eq(try_start(&cluster_machine), MAILRAFT_OK);
    must_be_refused(try_start(NULL), "belongs to a custom state");
    cluster_end();
}
END_TEST

UNIT_MAIN("machine_owner")
