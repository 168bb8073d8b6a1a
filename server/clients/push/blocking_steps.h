/* blocking_steps.h - the decisions of a blocking command, without connections or I/O.
 *
 * blocking.h describes the steps. The client port submits them, and passes each reply back.
 * Times are on the server's monotonic clock.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_BLOCKING_STEPS_H
#define MAILRAFT_CLIENTS_BLOCKING_STEPS_H

#include "server/clients/push/blocking_form.h"
#include "server/clients/push/waiters.h"

enum blocking_step {
    STEP_RESOLVE, /* XREVRANGE, for the next `$` */
    STEP_PROBE,   /* EXISTS, or RAFT.XREADY */
    STEP_EXECUTE  /* the client's command */
};

struct blocking_steps {
    struct waiter waiter;
    const struct kv_command_info *info;
    struct blocking_form form;
    enum blocking_step step; /* in flight, or next */
    u32 resolved;            /* streams whose ID is known */
    u32 count;               /* of arguments */
    /* The name, then the arguments. Their bytes follow, with room for an ID in place of a `$`. */
    struct kv_argument *words;
};

/* A step, as a command for the store. */
struct blocking_request {
    enum kv_command command;
    const struct kv_argument *arguments; /* valid until the next reply is taken */
    u32 count;
    bool may_be_stale; /* a probe that need not be linearizable if it finds something */
    struct kv_argument storage[5];
};

/* Copies the command and queues its waiter; the first step must be submitted next. Returns the
 * bytes that this may allocate. */
u64 blocking_steps_begin(struct blocking_steps *steps, struct waiters *waiters, u8 database,
                         const struct kv_command_info *info, const struct kv_argument *arguments,
                         u32 count, const struct blocking_form *form, u64 now_ns);
/* Ends the command in any state. `served`: its last step has succeeded. */
void blocking_steps_end(struct blocking_steps *steps, struct waiters *waiters, bool served);

/* For XREAD: appends the ID of each stream and a space. */
void blocking_steps_write_ids(struct blocking_steps *steps, struct buffer *to);
/* Before the first step: replaces each `$` by its ID in such a list, which is untrusted. */
void blocking_steps_take_ids(struct blocking_steps *steps, const u8 *ids, size_t size);

/* The step to submit now. A waiter that is offered an element skips its probe, once. */
void blocking_steps_request(struct blocking_steps *steps, struct blocking_request *request);

enum blocking_next {
    BLOCKING_REPLY,  /* pass the reply to the client, and end the command */
    BLOCKING_SUBMIT, /* submit the next step */
    BLOCKING_WAIT    /* blocking_steps_round resumes the command */
};

/* Takes the reply to the step in flight, which must be one whole value. */
enum blocking_next blocking_steps_take_reply(struct blocking_steps *steps, struct waiters *waiters,
                                             const u8 *value, size_t size, u64 now_ns);

enum blocking_wake {
    BLOCKING_DUE,     /* submit the next step, or end the command */
    BLOCKING_EXPIRED, /* end it: its timeout has elapsed, or it was unblocked */
    BLOCKING_STALE    /* end it with an error: this server applies nothing, and has no leader */
};

struct blocking_clock {
    u64 now_ns;
    u64 stale_from_ns; /* when the applied state counts as stale; UINT64_MAX: never */
    bool is_failing;   /* the server cannot ask a leader either */
};

/* Resumes the commands that are due, after waiters_deliver. While the state is stale, no change
 * signals their keys, so they poll the leader each second, or end if the server is failing. */
void blocking_steps_round(struct waiters *waiters, struct blocking_clock clock,
                          void (*resume)(void *context, struct blocking_steps *steps,
                                         enum blocking_wake why),
                          void *context);
/* Time until the next round is due without a reply or a signal; -1: never. */
int blocking_steps_timeout_ms(struct waiters *waiters, struct blocking_clock clock);

#endif
