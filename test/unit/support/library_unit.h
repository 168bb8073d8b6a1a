/* library_unit.h - real servers in the test's process, by mailraft.h alone: each with a directory,
 * threads and connections of its own, and a machine that keeps something of all that it is told.
 *
 *     cluster_begin(3);
 *     ck_assert_int_eq(mailraft_do(cluster[0], "a", 1, NULL, NULL), MAILRAFT_OK);
 *     cluster_end();
 *
 * Each server has another design. */
#ifndef MAILRAFT_TEST_UNIT_LIBRARY_UNIT_H
#define MAILRAFT_TEST_UNIT_LIBRARY_UNIT_H

#include <stdatomic.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/clock.h"
#include "server/include/mailraft.h"
#include "test/unit/support/directory.h"
#include "test/unit/support/free_port.h"
#include "test/unit/support/unit.h"

enum { CLUSTER_MAX = 4, TOLD_MAX = 4096 };
#define CLUSTER_PATIENCE_NS (60 * NS_PER_S)

UNIT_HELPER struct mailraft *cluster[CLUSTER_MAX];
static struct mailraft_machine cluster_machines[CLUSTER_MAX];
static u32 cluster_count;
UNIT_HELPER u32 cluster_first_design;                /* that server 1 has */
UNIT_HELPER enum mailraft_founding cluster_founding; /* of all; EXISTING: 1 founds, others join */
UNIT_HELPER const char *cluster_from;
UNIT_HELPER bool cluster_in_memory;
UNIT_HELPER bool cluster_stops_when_diverged;
UNIT_HELPER bool cluster_rebuilds_state;
UNIT_HELPER const char *cluster_settings = "";
UNIT_HELPER void (*cluster_ended)(void *context);
static char *cluster_root;
static char cluster_config[1024];

/* ---- a machine ---- */

struct told {
    char text[TOLD_MAX]; /* "abc": the first letter of each command */
    size_t size;
};

/* The newest state of each server: to be looked at while nothing is done. */
UNIT_HELPER struct told *cluster_told[CLUSTER_MAX];

static void *told_create(void *context)
{
    struct told **newest = context;
    *newest = calloc(1, sizeof(**newest));
    return *newest;
}

static void told_apply(void *state, const struct mailraft_entry *entry, const void *command,
                       size_t size, struct mailraft_writer *answer)
{
    struct told *told = state;
    (void)entry;
    ck_assert_uint_gt(size, 0);
    ck_assert_uint_lt(told->size + 1, TOLD_MAX);
    told->text[told->size++] = *(const char *)command;
    answer->write(answer, told->text, told->size);
}

static void told_read(void *state, const struct mailraft_entry *entry, const void *question,
                      size_t size, struct mailraft_writer *answer)
{
    const struct told *told = state;
    (void)entry, (void)question, (void)size;
    answer->write(answer, told->text, told->size);
}

static void told_save(void *state, struct mailraft_writer *to)
{
    const struct told *told = state;
    to->write(to, told->text, told->size);
}

static bool told_restore(void *state, struct mailraft_reader *from)
{
    struct told *told = state;
    told->size = from->read(from, told->text, TOLD_MAX);
    return told->size < TOLD_MAX;
}

/* A test may put functions of its own in, before it begins. */
UNIT_HELPER struct mailraft_machine cluster_machine = {.size = sizeof(struct mailraft_machine),
                                                       .create = told_create,
                                                       .destroy = free,
                                                       .apply = told_apply,
                                                       .read = told_read,
                                                       .save = told_save,
                                                       .restore = told_restore};

/* ---- servers ---- */

/* Valid until the next call. */
static struct mailraft_options cluster_options(u32 id, const struct mailraft_machine *machine)
{
    static const char *const designs[] = {"per-state", "dispatch", "step"};
    static thread_local char data[1200];
    struct mailraft_options options = MAILRAFT_OPTIONS;
    (void)snprintf(data, sizeof(data), "%s/%u", cluster_root, id);
    options.id = id;
    options.config = cluster_config;
    options.data = cluster_in_memory ? NULL : data;
    options.stop_when_diverged = cluster_stops_when_diverged;
    options.rebuild_state = cluster_rebuilds_state;
    options.design = designs[(cluster_first_design + id - 1) % ARRAY_LENGTH(designs)];
    options.founding = id == 1 ? MAILRAFT_FOUND : MAILRAFT_JOIN;
    if (cluster_founding != MAILRAFT_EXISTING)
        options.founding = cluster_founding;
    options.ended = cluster_ended;
    options.from = cluster_from;
    options.consent = MAILRAFT_MAY_LOSE;
    if (machine != NULL) {
        cluster_machines[id - 1] = *machine;
        cluster_machines[id - 1].context = &cluster_told[id - 1];
        options.machine = &cluster_machines[id - 1];
    }
    return options;
}

static struct mailraft *cluster_create(u32 id, const struct mailraft_machine *machine)
{
    struct mailraft *server;
    struct mailraft_error error = MAILRAFT_ERROR;
    const struct mailraft_options options = cluster_options(id, machine);
    ck_assert_msg(mailraft_create(&options, &server, &error) == MAILRAFT_OK, "%s", error.text);
    return server;
}

UNIT_HELPER void cluster_start(u32 place)
{
    struct mailraft_error error = MAILRAFT_ERROR;
    ck_assert_msg(mailraft_start(cluster[place], &error) == MAILRAFT_OK, "%s", error.text);
}

/* Stops a server, and creates it again with this machine and the present options. */
UNIT_HELPER void cluster_recreate(u32 place, const struct mailraft_machine *machine)
{
    mailraft_destroy(cluster[place]);
    cluster[place] = cluster_create(place + 1, machine);
}

/* Makes so many servers, 1 to `count`, that do not run yet. NULL: with the key-value store. */
UNIT_HELPER void cluster_make(u32 count, const struct mailraft_machine *machine)
{
    cluster_root = directory_make();
    /* A log of small files, of which a snapshot lets most go. */
    (void)snprintf(cluster_config, sizeof(cluster_config),
                   "trailing-entries 1\nsegment-bytes 1MiB\nmax-value-bytes 64KiB\n"
                   "max-key-bytes 1KiB\nclient-input-bytes 128KiB\nmessage-bytes 128KiB\n%s",
                   cluster_settings);
    for (u32 i = 0; i < count; i++) {
        size_t used = strlen(cluster_config);
        (void)snprintf(cluster_config + used, sizeof(cluster_config) - used,
                       "server %u 127.0.0.1:%u client=127.0.0.1:%u\n", i + 1, free_port(),
                       free_port());
    }
    cluster_count = count;
    for (u32 i = 0; i < count; i++)
        cluster[i] = cluster_create(i + 1, machine);
}

#define CLUSTER_AWAIT(condition)                                                                \
    for (u64 until_ns = clock_monotonic_ns() + CLUSTER_PATIENCE_NS; !(condition); usleep(5000)) \
        if (clock_monotonic_ns() > until_ns)                                                    \
    ck_abort_msg("timed out: %s", #condition)

static bool count_session(void *count, const struct mailraft_log_entry *entry)
{
    *(u32 *)count += strcmp(entry->type, "session") == 0;
    return true;
}

static u32 sessions_in_log(u32 place)
{
    u32 count = 0;
    (void)mailraft_log(cluster[place], 0, count_session, &count, NULL);
    return count;
}

/* Waits until every start is registered. Before that, an election leaves the outcome of a write
 * unknown. */
UNIT_HELPER void cluster_start_all(void)
{
    for (u32 i = 0; i < cluster_count; i++)
        cluster_start(i);
    for (u32 i = 0; i < cluster_count; i++)
        CLUSTER_AWAIT(sessions_in_log(i) >= cluster_count);
}

UNIT_HELPER void cluster_begin(u32 count)
{
    cluster_make(count, &cluster_machine);
    cluster_start_all();
}

UNIT_HELPER void cluster_end(void)
{
    for (u32 i = 0; i < cluster_count; i++)
        mailraft_destroy(cluster[i]);
    directory_remove(cluster_root);
}

/* Has the command executed, however long it takes until there is a leader. */
UNIT_HELPER void cluster_do(u32 place, const char *command)
{
    struct mailraft_error error = MAILRAFT_ERROR;
    u64 deadline_ns = clock_monotonic_ns() + CLUSTER_PATIENCE_NS;
    enum mailraft_result result;
    do {
        result = mailraft_do(cluster[place], command, strlen(command), NULL, &error);
    } while (result == MAILRAFT_NO_LEADER && clock_monotonic_ns() < deadline_ns);
    ck_assert_msg(result == MAILRAFT_OK, "\"%s\" at server %u: %s: %s", command, place + 1,
                  mailraft_result_word(result), error.text);
}

UNIT_HELPER struct mailraft_status cluster_status(u32 place)
{
    struct mailraft_status status = MAILRAFT_STATUS;
    (void)mailraft_status(cluster[place], &status, NULL);
    return status;
}

/* Whether a read at this server succeeds, and gives `text`. */
UNIT_HELPER bool cluster_reads(u32 place, const char *text)
{
    struct mailraft_answer answer = MAILRAFT_ANSWER;
    bool is_equal = mailraft_read(cluster[place], "?", 1, &answer, NULL) == MAILRAFT_OK &&
                    strcmp(answer.data, text) == 0;
    mailraft_answer_free(&answer);
    return is_equal;
}

/* Whether the health check "digest" gives a reason that contains `words`; for "", none at all. */
UNIT_HELPER bool cluster_digest_says(u32 place, const char *words)
{
    struct mailraft_health health = MAILRAFT_HEALTH;
    (void)mailraft_health(cluster[place], &health, NULL);
    for (u32 i = 0; i < health.check_count; i++) {
        const char *why = health.checks[i].why;
        if (strcmp(health.checks[i].name, "digest") == 0)
            return words[0] != '\0' ? strstr(why, words) != NULL : why[0] == '\0';
    }
    return false;
}

/* Whether all servers report one digest at one index, and none has a complaint about it. */
UNIT_HELPER bool cluster_digests_agree(void)
{
    const struct mailraft_status first = cluster_status(0);
    for (u32 i = 0; i < cluster_count; i++) {
        const struct mailraft_status status = cluster_status(i);
        if (status.digest == 0 || status.digest != first.digest ||
            status.applied_index != first.applied_index || !cluster_digest_says(i, ""))
            return false;
    }
    return true;
}

/* Stops the server and moves its data directory away. */
UNIT_HELPER void cluster_wipe(u32 place)
{
    char lost[1200];
    (void)mailraft_stop(cluster[place], NULL);
    const struct mailraft_status status = cluster_status(place);
    (void)snprintf(lost, sizeof(lost), "%s.lost", status.data);
    ck_assert_int_eq(rename(status.data, lost), 0);
}

#endif
