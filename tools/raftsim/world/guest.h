/* guest.h - somebody's own state machine (mailraft_machine.h) in the simulator, in place of the
 * key-value store: loaded from a shared object, run by simulated servers, and judged.
 *
 * The judge has a machine of the same kind for itself, the *witness*: it is given every command
 * that any server's machine was given, once, in order, and never restarts nor restores. So
 *
 *   - each machine must answer each command as the witness did, after every restart, from every
 *     snapshot, whether a client waits for the answer or not;
 *   - what a client was told is an answer of its own command (acknowledged.h);
 *   - a state that was restored answers some questions as the one that was taken, and every server
 *     that is as far as the witness answers them as that does;
 *   - an answered question has seen all that was acknowledged before it was asked.
 *
 * The machine's memory is the process's own: what lives in a simulated process that ends is
 * destroyed here. It runs on the stack of a simulated thread, with a guard page below it.
 *
 * Thread: as cluster.h. */
#ifndef MAILRAFT_TEST_SIM_GUEST_H
#define MAILRAFT_TEST_SIM_GUEST_H

#include <stdio.h>

#include "common/bytes.h"
#include "common/error.h"
#include "server/include/mailraft_machine.h"
#include "server/machine/machine.h"
#include "tools/raftsim/world/guest_store.h"

struct cluster;
struct flight;
struct sim_server;

/* The kind of machine; the same for all servers and seeds. */
struct guest {
    struct mailraft_machine machine;
    /* mailraft_draw; NULL: clients say random bytes. */
    void (*draw)(uint64_t number, bool question, struct mailraft_writer *to);
    char words[1024]; /* of the command line that loads it again, with a space before them */
};

/* ---- guest_load.c ---- */

/* Loads the shared object for good, and complains about functions that it imports and that no
 * deterministic machine has a use for. Errors: ERROR_MISSING, ERROR_FORMAT. */
WARN_UNUSED enum error_code guest_load(const char *path, FILE *complaints, struct guest *guest,
                                       struct error *error);

/* Appends the names of imported functions of clocks, randomness, threads, files and the like, with
 * a comma between them. Errors: as guest_load. */
WARN_UNUSED enum error_code guest_imports(const char *path, struct buffer *names,
                                          struct error *error);

/* Ends a verdict with the callbacks that the simulator never calls, if any. `guest` may be NULL. */
void guest_print_untested(const struct guest *guest, FILE *to);

/* ---- guest.c ---- */

struct guest_state;

/* Whose states they are: a simulated process's, or the judge's. */
struct guest_host {
    const struct guest *guest;
    struct guest_state *states;
    struct sim_server *server; /* NULL: the judge's */
    struct guest_store store;
    u64 reopened_last; /* the last command in the state that was reopened last; 0: unknown */
};

/* What the witness answered to a command: for comparison and for people. */
struct guest_answer {
    u32 crc;
    u32 size;
    char text[24]; /* its beginning */
};

enum { GUEST_QUESTIONS = 32 };

/* A state that was taken. */
struct guest_taken {
    u64 digest;
    struct machine_context context; /* of the questions that it was asked then */
    u32 answers[GUEST_QUESTIONS];
};

/* A question that a machine has answered. */
struct guest_read {
    u32 question;
    u32 answer;
    u64 index; /* the newest entry that it had seen */
};

struct guest_judge {
    struct guest_host host;
    struct machine *witness;       /* NULL: the machines are key-value stores */
    struct machine_context newest; /* of what it was given */
    struct guest_answer *answers;
    u64 capacity;
    struct guest_taken *taken;
    u64 taken_capacity;
    u64 taken_count;
    struct guest_read *reads;
    u64 read_capacity;
    u64 read_count;
};

/* An empty machine that lives with `host`. */
struct machine *guest_create(struct guest_host *host);
/* The one that a server begins with: an empty key-value store, where there is no guest. */
struct machine *guest_machine(struct sim_server *server);
/* The process has ended: so do its states, wherever they were. */
void guest_end(struct guest_host *host);

/* Appends a command, or a question, that clients have for this number. */
void guest_draw(const struct guest *guest, u64 number, bool question, struct buffer *to);
/* Whether its machines can be asked anything. */
bool guest_answers_questions(const struct guest *guest);
/* Whether it keeps its state on disk (guest_store.h). False for NULL. */
bool guest_is_durable(const struct guest *guest);

void guest_judge_init(struct cluster *cluster);
void guest_judge_deinit(struct cluster *cluster);

/* The witness is given a command; returns its answer's checksum. `refused`: it is an error. */
u32 guest_witness(struct cluster *cluster, const struct machine_context *context, const u8 *command,
                  size_t size, bool *refused);
/* A server applies an ENTRY_MACHINE_VERSION. */
void guest_witness_version(struct cluster *cluster, u64 index, u32 version);
/* `server`'s machine has answered a command of which the witness knows. */
void guest_answered(const struct sim_server *server, const struct machine_context *context,
                    const u8 *command, size_t size, const struct buffer *answer);
/* It has answered a question. */
void guest_read_note(struct cluster *cluster, const struct machine_context *context,
                     const u8 *question, size_t size, const struct buffer *answer);
/* A client is told that answer. */
void guest_read_told(const struct sim_server *server, const struct flight *flight);
/* Its state is being taken; and this one was made of such a state. */
void guest_state_taken(struct cluster *cluster, struct machine *machine);
void guest_state_restored(const struct sim_server *server, struct machine *machine);
/* This server's own machine answers a question, in memory of the server's. */
void guest_ask(const struct sim_server *server, const char *question, struct buffer *answer);
/* It was given all that the witness was. */
void guest_compare(struct cluster *cluster, const struct sim_server *server);

#endif
