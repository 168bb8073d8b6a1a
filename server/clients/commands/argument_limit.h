/* argument_limit.h - the few port commands that take fewer arguments than the parser accepts.
 *
 * Their arguments name settings, commands or ACL rules, of which there are only a few hundred, and
 * each costs a search of a table or kilobytes of reply. Commands that take channels, keys or IDs
 * have no such limit, so their cost must be about linear in their size. Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_ARGUMENT_LIMIT_H
#define MAILRAFT_CLIENTS_ARGUMENT_LIMIT_H

#include "server/clients/commands/commands.h"

/* Returns false after replying with an error. */
bool argument_limit_check(struct call *call);

#endif
