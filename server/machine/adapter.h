/* adapter.h - a machine of the program's own (mailraft_machine.h) as the server's rooms know
 * machines.
 *
 * It passes commands and questions on as the bytes that they are, and makes of each answer one
 * value (common/value.h). An empty question reaches no machine: its answer is empty, and says no
 * more than that everything before it was applied.
 *
 * The library keeps a digest beside the state: of all commands that were executed and of what they
 * were answered, whether anybody waited for that or not. So a machine whose answers are not the
 * same on all servers is found out by comparing digests, as a faulty one of mailraft's own would
 * be. The digest is in the bytes of a taken state, before the machine's own.
 *
 * Thread: as machine.h. */
#ifndef MAILRAFT_LIBRARY_ADAPTER_H
#define MAILRAFT_LIBRARY_ADAPTER_H

#include "server/include/mailraft_machine.h"
#include "server/machine/machine.h"

enum {
    ADAPTER_NAME_SIZE = 64,               /* with its NUL */
    ADAPTER_ANSWER_MAX = 64 * 1024 * 1024 /* bytes; who answers more is answered with an error */
};

/* What is wrong with this machine: a sentence without its subject, static; NULL: nothing is. */
const char *adapter_check(const struct mailraft_machine *machine);

bool adapter_name_is_valid(const char *name);
/* The machine's name, borrowed; "" if it has none, or was built before there were names. */
const char *adapter_name(const struct mailraft_machine *machine);

/* A machine with an empty state. What is wrong with `machine`, adapter_check has said. Ownership:
 * `machine` is copied, its context borrowed; the caller destroys what is returned through its ops.
 */
struct machine *adapter_create(const struct mailraft_machine *machine);

/* Whether a saved state that begins with these bytes was written by such a machine. */
bool adapter_owns_state(const u8 *data, size_t size);

/* Whether the calling thread is within a function of such a machine, which must not wait for its
 * own server. Thread: any. */
bool adapter_is_inside(void);

#endif
