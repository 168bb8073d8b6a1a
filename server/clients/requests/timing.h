/* timing.h - records how long commands have taken, for the statistics and the slow log. */
#ifndef MAILRAFT_CLIENTS_TIMING_H
#define MAILRAFT_CLIENTS_TIMING_H

#include "server/clients/requests/call.h"

/* These commands get their replies now. Thread: any. */
void clients_note_answers(struct clients *clients, const struct command_list *commands,
                          const u8 *answers);
void clients_note_answer(struct clients *clients, const struct command *command, bool failed);
/* The port has executed the command itself. `began_ns` is 0 for one that is not timed. */
void call_note(struct call *call, u64 began_ns);

#endif
