/* member.h - raftctl member: who the members are, and orders to change that.
 *
 * The words go to the leader as they are (RAFT.MEMBER, server/clients/commands/member_commands.c).
 * A change goes on by itself, whatever becomes of whoever ordered it: here it is followed to its
 * end, and how far a new server has come is printed. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_MEMBER_H
#define MAILRAFT_TOOLS_RAFTCTL_MEMBER_H

#include <argp.h>

#include "tools/raftctl/ask.h"

/* Whether there is such an order. */
bool member_knows_order(const char *order);
/* Ends the program where the words, which begin with an order, do not fit it. */
void member_check_words(const char *const *words, u32 word_count, struct argp_state *state);

#endif
