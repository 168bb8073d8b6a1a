/* roles.h - how actors behave. Each run enables its own subset of the roles.
 *
 * An actor takes a turn when all its requests have their replies, and a pause has passed. */
#ifndef MAILRAFT_SIM_PORT_ROLES_H
#define MAILRAFT_SIM_PORT_ROLES_H

#include "tools/raftsim/port/workload.h"

struct actor_role {
    const char *name;
    void (*turn)(struct actor *actor);
    u32 weight; /* among the enabled roles; 0: only other actors start it */
    u32 pause_ms_max;
    bool is_light;
};

enum role_id {
    ROLE_WORKER,
    ROLE_PIPER,
    ROLE_UPLOADER,
    ROLE_HOG,
    ROLE_DOWNLOADER,
    ROLE_BROWSER,
    ROLE_PRODUCER,
    ROLE_CONSUMER,
    ROLE_JOB_WORKER,
    ROLE_STREAM_PRODUCER,
    ROLE_STREAM_CONSUMER,
    ROLE_SUBSCRIBER,
    ROLE_BROADCASTER,
    ROLE_CACHE,
    ROLE_BUSY_CACHE,
    ROLE_LOADER,
    ROLE_ADMIN,
    ROLE_KILLER,
    ROLE_BROKEN,
    ROLE_SLEEPER,
    ROLE_LISTENER,
    ROLE_EDITOR,
    ROLE_LOGIN,
    ROLE_POOLED,
    ROLE_LOCAL_READER,
    ROLE_HERALD,
    ROLE_OPTIMIST, /* these four are only clients of the gateway */
    ROLE_FOLLOWER,
    ROLE_SILENT,
    ROLE_AUDIENCE,
    ROLE_COUNT
};

extern const struct actor_role roles[ROLE_COUNT];

/* ---- users.c ---- */

/* The turns of ROLE_ADMIN, ROLE_LOGIN and ROLE_POOLED. */
void users_administer(struct actor *actor);
void users_act(struct actor *actor);
void users_change_login(struct actor *actor);
/* The creation or revocation of a user has been acknowledged. */
void users_note_change(const struct request *request);

/* ---- workload.c ---- */

/* Lets time pass until `holds` does. At a deadline, fails with `what`. */
void workload_await(struct workload *workload, bool (*holds)(void *context), void *context,
                    const char *what);
/* Lets time pass until all actors have left. */
void workload_await_departure(struct workload *workload);

/* ---- actors.c ---- */

/* Connects an actor; `server` SERVER_NONE: to any, or to the gateway. Returns NULL if that does not
 * listen. */
struct actor *actor_start(struct workload *workload, enum role_id role, server_id server);
/* Connects an actor with one of the run's roles. */
void actor_start_any(struct workload *workload);
/* Periodically: makes it leave if its time is up. */
void actor_tick(struct actor *actor);

#endif
