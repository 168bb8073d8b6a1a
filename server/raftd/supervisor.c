/* supervisor.c - see supervisor.h. */
#include "server/raftd/supervisor.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/quantity.h"

enum { SENTENCE_SIZE = 200 };

/* A server that has stalled is looked at this often, until it goes on. */
#define STALLED_LOOK_NS NS_PER_S

/* ---- what is said ---- */

/* Whether it was taken: who hears has a short queue, and may be busy itself. */
static bool tell(const struct supervisor *supervisor, const char *text)
{
    return notify_socket_send(&supervisor->manager, text);
}

static void describe_stall(const struct mailraft_status *status, char *sentence)
{
    char lasts[QUANTITY_TEXT_SIZE];
    (void)quantity_format_duration(u64_max(status->stalled_ns / NS_PER_S, 1) * NS_PER_S, lasts);
    (void)snprintf(sentence, SENTENCE_SIZE,
                   status->stalled_on_disk
                       ? "the disk has been stalled for %s: nothing is saved or acknowledged"
                       : "busy for %s, not responding",
                   lasts);
}

static void describe(const struct mailraft_status *status, char *sentence)
{
    if (status->stalled_ns != 0)
        describe_stall(status, sentence);
    else if (status->state == MAILRAFT_STATE_LEADER)
        (void)snprintf(sentence, SENTENCE_SIZE, "leader in term %" PRIu64 ", %u members",
                       status->term, status->member_count);
    else if (status->leader != 0)
        (void)snprintf(sentence, SENTENCE_SIZE, "following server %u in term %" PRIu64,
                       status->leader, status->term);
    else
        (void)snprintf(sentence, SENTENCE_SIZE, "no leader is known in term %" PRIu64,
                       status->term);
}

/* Says how the server is, if that is another sentence than `said`, but not over the last one, that
 * it stops; and feeds the watchdog if it may be fed. Returns after how long to look again, at the
 * latest. */
static u64 look(const struct supervisor *supervisor, bool stopping, char *said)
{
    struct mailraft_status status = MAILRAFT_STATUS;
    char sentence[SENTENCE_SIZE];
    char text[SENTENCE_SIZE + 8];
    if (mailraft_status(supervisor->server, &status, NULL) == MAILRAFT_OK && !stopping) {
        describe(&status, sentence);
        (void)snprintf(text, sizeof(text), "STATUS=%s", sentence);
        if (strcmp(sentence, said) != 0 && tell(supervisor, text))
            memcpy(said, sentence, SENTENCE_SIZE);
    }
    bool goes_on = status.stalled_ns == 0 || status.stalled_on_disk;
    if (goes_on && supervisor->watchdog_ns != 0)
        (void)tell(supervisor, "WATCHDOG=1");
    u64 pause_ns = supervisor->watchdog_ns != 0 ? supervisor->watchdog_ns / 3 : 10 * NS_PER_S;
    return status.stalled_ns == 0 ? pause_ns : u64_min(pause_ns, STALLED_LOOK_NS);
}

/* ---- the thread ---- */

/* Whoever starts this server may wait for it, without an end. */
static void say_ready(struct supervisor *supervisor)
{
    mutex_lock(&supervisor->lock);
    bool due = supervisor->ready && !supervisor->stopping;
    supervisor->ready = false;
    mutex_unlock(&supervisor->lock);
    if (!due || tell(supervisor, "READY=1"))
        return;
    mutex_lock(&supervisor->lock);
    supervisor->ready = true;
    mutex_unlock(&supervisor->lock);
}

static void follow(void *context)
{
    struct supervisor *supervisor = context;
    char said[SENTENCE_SIZE] = "";
    mutex_lock(&supervisor->lock);
    while (!supervisor->ended) {
        supervisor->news = false;
        bool stopping = supervisor->stopping;
        mutex_unlock(&supervisor->lock);
        u64 next_ns = clock_monotonic_ns();
        say_ready(supervisor);
        next_ns += look(supervisor, stopping, said);
        mutex_lock(&supervisor->lock);
        next_ns = supervisor->ready ? u64_min(next_ns, clock_monotonic_ns() + NS_PER_S) : next_ns;
        while (!supervisor->ended && !supervisor->news &&
               condition_wait_until(&supervisor->changed, &supervisor->lock, next_ns))
            ;
    }
    mutex_unlock(&supervisor->lock);
}

static void wake(struct supervisor *supervisor, bool ready)
{
    mutex_lock(&supervisor->lock);
    supervisor->news = true;
    supervisor->ready = supervisor->ready || ready;
    condition_broadcast(&supervisor->changed);
    mutex_unlock(&supervisor->lock);
}

static void hear(void *context, const struct mailraft_event *event)
{
    (void)event;
    wake(context, false);
}

/* ---- for main ---- */

/* The watchdog is meant for one process, and not for those that it starts. */
static u64 take_watchdog(void)
{
    const char *usec = getenv("WATCHDOG_USEC");
    const char *pid = getenv("WATCHDOG_PID");
    u64 us = 0;
    u64 whose = 0;
    bool ours = pid == NULL || (quantity_parse_u64(pid, &whose) && whose == (u64)getpid());
    if (usec == NULL || !ours || !quantity_parse_u64(usec, &us) || us > UINT64_MAX / NS_PER_US)
        us = 0;
    return us * NS_PER_US;
}

static void write_line(const struct supervisor *supervisor, const char *name, const char *line)
{
    char path[PATH_MAX];
    if (supervisor->runtime_directory == NULL)
        return;
    (void)snprintf(path, sizeof(path), "%s/%s", supervisor->runtime_directory, name);
    FILE *file = fopen(path, "we");
    if (file == NULL)
        return;
    (void)fprintf(file, "%s\n", line);
    (void)fclose(file);
}

void supervisor_begin(struct supervisor *supervisor)
{
    *supervisor = (struct supervisor){0};
    mutex_init(&supervisor->lock);
    condition_init(&supervisor->changed);
    notify_socket_open(&supervisor->manager);
    if (supervisor->manager.socket >= 0) {
        supervisor->runtime_directory = getenv("RUNTIME_DIRECTORY");
        supervisor->watchdog_ns = take_watchdog();
    }
    (void)unsetenv("NOTIFY_SOCKET");
    (void)unsetenv("WATCHDOG_USEC");
    (void)unsetenv("WATCHDOG_PID");
}

enum error_code supervisor_ready(struct supervisor *supervisor, struct mailraft *server,
                                 struct error *error)
{
    error_clear(error);
    if (supervisor->manager.socket < 0)
        return ERROR_NONE;
    write_line(supervisor, "pending-restart", "");
    write_line(supervisor, "reload-result", "none");
    supervisor->server = server;
    wake(supervisor, true);
    uint64_t kinds = 1U << MAILRAFT_EVENT_STATE | 1U << MAILRAFT_EVENT_LEADER |
                     1U << MAILRAFT_EVENT_MEMBER_ADDED | 1U << MAILRAFT_EVENT_MEMBER_REMOVED;
    if (mailraft_listen(server, kinds, hear, supervisor, &supervisor->listener) != MAILRAFT_OK)
        supervisor->listener = NULL; /* the sentence comes later then */
    return thread_start(&supervisor->thread, "supervisor", follow, supervisor, error);
}

void supervisor_reloading(struct supervisor *supervisor)
{
    char text[64];
    (void)snprintf(text, sizeof(text), "RELOADING=1\nMONOTONIC_USEC=%" PRIu64,
                   clock_monotonic_ns() / NS_PER_US);
    (void)tell(supervisor, text);
}

void supervisor_reloaded(struct supervisor *supervisor, const struct mailraft_error *outcome)
{
    bool succeeded = outcome->result == MAILRAFT_OK;
    if (succeeded)
        write_line(supervisor, "pending-restart", outcome->text);
    write_line(supervisor, "reload-result", succeeded ? "ok" : "refused");
    wake(supervisor, true);
}

void supervisor_stopping(struct supervisor *supervisor)
{
    mutex_lock(&supervisor->lock);
    supervisor->stopping = true;
    mutex_unlock(&supervisor->lock);
    (void)tell(supervisor,
               "STOPPING=1\nSTATUS=stopping: transferring leadership and draining requests");
}

void supervisor_end(struct supervisor *supervisor)
{
    mailraft_unlisten(supervisor->listener);
    mutex_lock(&supervisor->lock);
    supervisor->ended = true;
    condition_broadcast(&supervisor->changed);
    mutex_unlock(&supervisor->lock);
    thread_join(&supervisor->thread);
    notify_socket_close(&supervisor->manager);
    condition_deinit(&supervisor->changed);
    mutex_deinit(&supervisor->lock);
}
