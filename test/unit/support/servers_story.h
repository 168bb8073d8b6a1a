/* servers_story.h - whole servers that reach each other over a transport (HOUSE_WAY, peers_unit.h):
 * the window of a leader, snapshots, and a server that has forgotten who it was. Whoever includes
 * it lists SERVERS_STORY among its tests. */
#ifndef MAILRAFT_TEST_UNIT_SERVERS_STORY_H
#define MAILRAFT_TEST_UNIT_SERVERS_STORY_H

#include "common/bytes.h"
#include "common/crc32c.h"
#include "server/include/mailraft.h"
#include "server/include/mailraft_transport.h"
#include "test/unit/support/directory.h"
#include "test/unit/support/peers_unit.h"

enum { SERVERS = 3, COMMAND_BYTES = 20000 };

/* ---- a machine that keeps every command ---- */

static void *story_create(void *context)
{
    (void)context;
    struct buffer *kept = malloc(sizeof(*kept));
    buffer_init(kept);
    return kept;
}

static void story_destroy(void *state)
{
    buffer_deinit(state);
    free(state);
}

/* "BYTES:CHECKSUM" of all that is kept. */
static void story_read(void *state, const struct mailraft_entry *entry, const void *question,
                       size_t size, struct mailraft_writer *answer)
{
    const struct buffer *kept = state;
    char text[64];
    (void)entry, (void)question, (void)size;
    (void)snprintf(text, sizeof(text), "%zu:%08x", kept->size, crc32c(0, kept->data, kept->size));
    answer->write(answer, text, strlen(text));
}

static void story_apply(void *state, const struct mailraft_entry *entry, const void *command,
                        size_t size, struct mailraft_writer *answer)
{
    (void)entry, (void)answer;
    buffer_append(state, command, size);
}

static void story_save(void *state, struct mailraft_writer *to)
{
    const struct buffer *kept = state;
    to->write(to, kept->data, kept->size);
}

static bool story_restore(void *state, struct mailraft_reader *from)
{
    u8 some[4096];
    size_t got;
    while ((got = from->read(from, some, sizeof(some))) > 0)
        buffer_append(state, some, got);
    return true;
}

static const struct mailraft_machine story_machine = {.size = sizeof(story_machine),
                                                      .create = story_create,
                                                      .destroy = story_destroy,
                                                      .apply = story_apply,
                                                      .read = story_read,
                                                      .save = story_save,
                                                      .restore = story_restore};

/* ---- a cluster ---- */

/* What a server has said. */
struct said_lines {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    struct buffer text;
};

struct cluster {
    struct mailraft_transport *transport;
    char *directory;
    char data[SERVERS][300];
    char address[SERVERS][64];
    char config[2048];
    struct said_lines said[SERVERS];
    struct mailraft *servers[SERVERS];
    struct mailraft_answer answer;
    struct mailraft_error error;
    int given; /* commands so far, */
    int done;  /* and those that were certainly executed: all but where a leader was lost */
};

static void story_say(void *context, enum mailraft_level level, const char *line)
{
    struct said_lines *said = context;
    (void)level;
    if (getenv("MAILRAFT_TEST_LINES") != NULL)
        fprintf(stderr, "%s\n", line);
    pthread_mutex_lock(&said->lock);
    buffer_append(&said->text, line, strlen(line));
    pthread_cond_broadcast(&said->changed);
    pthread_mutex_unlock(&said->lock);
}

/* Waits until the server has said so: the suite's limit ends what never comes. */
static void await_said(struct cluster *cluster, u32 which, const char *text)
{
    struct said_lines *said = &cluster->said[which];
    pthread_mutex_lock(&said->lock);
    while (memmem(said->text.data, said->text.size, text, strlen(text)) == NULL)
        pthread_cond_wait(&said->changed, &said->lock);
    pthread_mutex_unlock(&said->lock);
}

static void cluster_start(struct cluster *cluster, u32 which)
{
    struct mailraft_options options = MAILRAFT_OPTIONS;
    options.id = which + 1;
    options.config = cluster->config;
    options.data = cluster->data[which];
    options.founding = which == 0 ? MAILRAFT_FOUND : MAILRAFT_JOIN;
    options.machine = &story_machine;
    options.transport = cluster->transport;
    options.say = story_say;
    options.context = &cluster->said[which];
    ck_assert_msg(mailraft_create(&options, &cluster->servers[which], &cluster->error) ==
                          MAILRAFT_OK &&
                      mailraft_start(cluster->servers[which], &cluster->error) == MAILRAFT_OK,
                  "%s", cluster->error.text);
}

static void cluster_end(struct cluster *cluster, u32 which)
{
    mailraft_destroy(cluster->servers[which]);
    cluster->servers[which] = NULL;
}

/* With a window of three commands, and a log that is cut soon. */
static struct cluster *cluster_create(void)
{
    struct cluster *cluster = calloc(1, sizeof(*cluster));
    struct buffer config;
    buffer_init(&config);
    cluster->transport = house_way.create != NULL ? house_way.create() : NULL;
    cluster->directory = directory_make();
    cluster->answer = (struct mailraft_answer)MAILRAFT_ANSWER;
    cluster->error = (struct mailraft_error)MAILRAFT_ERROR;
    for (u32 i = 0; i < SERVERS; i++) {
        pthread_mutex_init(&cluster->said[i].lock, NULL);
        pthread_cond_init(&cluster->said[i].changed, NULL);
        buffer_init(&cluster->said[i].text);
        (void)snprintf(cluster->data[i], sizeof(cluster->data[i]), "%s/%u", cluster->directory, i);
        (void)snprintf(cluster->address[i], sizeof(cluster->address[i]), "127.0.0.1:%u",
                       free_port());
        buffer_append_format(&config, "server %u %s\n", i + 1, cluster->address[i]);
    }
    buffer_append_string(&config,
                         "election-timeout 1s..2s\nstop-timeout 0s\nforward-timeout 5m\n"
                         "message-bytes 32KiB\nwindow-bytes 64KiB\n"
                         "client-input-bytes 1MiB\nsegment-bytes 2MiB\n"
                         "max-value-bytes 512KiB\nmax-answer-bytes 1MiB\n"
                         "log-memory-bytes 0B\n"
                         "snapshot-log-bytes 256KiB\nsnapshot-ratio 0\ntrailing-entries 1\n");
    (void)snprintf(cluster->config, sizeof(cluster->config), "%.*s", (int)config.size,
                   (const char *)config.data);
    buffer_deinit(&config);
    for (u32 i = 0; i < SERVERS; i++)
        cluster_start(cluster, i);
    return cluster;
}

static void cluster_destroy(struct cluster *cluster)
{
    for (u32 i = 0; i < SERVERS; i++) {
        cluster_end(cluster, i);
        buffer_deinit(&cluster->said[i].text);
    }
    if (house_way.destroy != NULL)
        house_way.destroy(cluster->transport);
    mailraft_answer_free(&cluster->answer);
    directory_remove(cluster->directory);
    free(cluster);
}

/* What the server answers: of its own, once it has all that the leader had. */
static const char *cluster_read(struct cluster *cluster, u32 which)
{
    while (mailraft_read(cluster->servers[which], "?", 1, &cluster->answer, &cluster->error) !=
           MAILRAFT_OK)
        usleep(1000);
    return cluster->answer.data;
}

struct counted {
    pthread_mutex_t lock;
    pthread_cond_t changed;
    int answered;
    int done;
};

static void story_done(void *context, enum mailraft_result result,
                       const struct mailraft_answer *answer, const struct mailraft_error *error)
{
    struct counted *counted = context;
    (void)answer;
    ck_assert_msg(result == MAILRAFT_OK || result == MAILRAFT_UNKNOWN ||
                      result == MAILRAFT_NO_LEADER,
                  "%s", error->text);
    pthread_mutex_lock(&counted->lock);
    counted->answered++;
    counted->done += result == MAILRAFT_OK;
    pthread_cond_signal(&counted->changed);
    pthread_mutex_unlock(&counted->lock);
}

/* Has so many commands executed by way of that server, all at once. On a busy machine a leader may
 * be lost meanwhile: what was not certainly done is given once more. */
static void cluster_do(struct cluster *cluster, u32 which, int count)
{
    static char command[COMMAND_BYTES];
    struct counted counted = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_COND_INITIALIZER, 0, 0};
    for (int given = 0; counted.done < count;) {
        (void)cluster_read(cluster, which); /* there is a leader */
        for (int left = count - counted.done; left > 0; left--, given++, cluster->given++) {
            memset(command, 'a' + given % 26, sizeof(command));
            ck_assert_int_eq(mailraft_submit(cluster->servers[which], command, sizeof(command),
                                             story_done, &counted),
                             MAILRAFT_OK);
        }
        pthread_mutex_lock(&counted.lock);
        while (counted.answered < given)
            pthread_cond_wait(&counted.changed, &counted.lock);
        pthread_mutex_unlock(&counted.lock);
    }
    cluster->done += count;
}

/* All servers that run have the same, and all that was done. */
static void cluster_expect_all(struct cluster *cluster)
{
    char expected[64] = "";
    for (u32 i = 0; i < SERVERS; i++) {
        if (cluster->servers[i] == NULL)
            continue;
        const char *text = cluster_read(cluster, i);
        if (expected[0] == '\0')
            (void)snprintf(expected, sizeof(expected), "%s", text);
        ck_assert_str_eq(text, expected);
    }
    ck_assert_int_ge(atoi(expected), cluster->done * COMMAND_BYTES);
    ck_assert_int_le(atoi(expected), cluster->given * COMMAND_BYTES);
}

/* ---- the story ---- */

START_TEST(servers__many_commands_through_a_small_window)
{
    enum { COUNT = 100 };
    struct cluster *cluster = cluster_create();
    for (u32 i = 0; i < SERVERS; i++)
        cluster_do(cluster, i, COUNT);
    cluster_expect_all(cluster);
    cluster_destroy(cluster);
}
END_TEST

/* Its log ends where the others' no longer begins. */
START_TEST(servers__a_snapshot_for_one_that_was_away)
{
    enum { COUNT = 200 };
    struct cluster *cluster = cluster_create();
    cluster_do(cluster, 2, 1);
    cluster_end(cluster, 2);
    cluster_do(cluster, 0, COUNT);
    for (u32 i = 0; i < 2; i++) {
        ck_assert_msg(mailraft_snapshot(cluster->servers[i], &cluster->error) == MAILRAFT_OK, "%s",
                      cluster->error.text);
    }
    cluster_start(cluster, 2);
    await_said(cluster, 2, "installed the snapshot of entry");
    cluster_expect_all(cluster);
    /* From now on it is needed for a majority. */
    cluster_end(cluster, 1);
    cluster_do(cluster, 2, 1);
    cluster_expect_all(cluster);
    cluster_destroy(cluster);
}
END_TEST

/* It may have forgotten a vote: it gets the log, and counts for nothing. */
START_TEST(servers__one_that_comes_back_without_its_directory)
{
    struct cluster *cluster = cluster_create();
    for (u32 i = 0; i < SERVERS; i++)
        cluster_do(cluster, i, 1);
    cluster_end(cluster, 2);
    directory_remove(strdup(cluster->data[2]));
    cluster_start(cluster, 2);
    await_said(cluster, 2, "reports an identity mismatch for this server");
    cluster_do(cluster, 0, 1);
    cluster_expect_all(cluster);
    cluster_destroy(cluster);
}
END_TEST

#endif
