/* gateway_marks.h - marks the end of each command of a lane, and describes its state in cookies.
 *
 *   GATEWAY_BETWEEN --gateway_begin_command--> GATEWAY_RUNNING or GATEWAY_REPLAYING
 *         ^  ^                                     |           |
 *         |  +-------gateway_end_command-----------+           | gateway_end_command
 *         +----------gateway_settle------- GATEWAY_UNMARKED <--+
 *
 * A mark carries the state after its command. Most commands have changed all of that when they are
 * dispatched. The others, such as WATCH or a blocking pop, hold up the input until they have ended.
 *
 * An open transaction has no cookie. Its marks say MARK_KEEP, so it is queued again after a move.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_GATEWAY_MARKS_H
#define MAILRAFT_CLIENTS_GATEWAY_MARKS_H

#include "server/clients/connection/gateway_lane.h"
#include "server/clients/requests/state.h"

/* Commands that only a preamble can hold. Their arguments are untrusted. */
#define LANE_WATCH "lane.watch" /* a part of struct watched; an empty one: a WATCH has failed */
#define LANE_ABORT "lane.abort"
#define LANE_STREAM_IDS "lane.ids" /* as blocking_steps_write_ids gives them */
#define LANE_RESUME     "lane.resume"

/* Marks the latest command if that is due. Returns whether it did. */
bool gateway_settle(struct connection *connection);
/* Whether the next command may be parsed. If not, the connection waits. */
bool gateway_may_parse(struct connection *connection);

/* The next command ends this many bytes after `lane->parsed`. */
void gateway_begin_command(struct connection *connection, size_t end);
/* `name` is NULL for an empty command. `is_done`: it is not dispatched again. */
void gateway_end_command(const struct clients *clients, struct connection *connection,
                         const struct kv_argument *name, bool is_done);
/* Ends the preamble: the connection's state is now what the gateway's cookies say. */
void gateway_end_preamble(struct connection *connection);

/* The client has logged in. Inside MULTI, that lasts only if the transaction is executed. */
void gateway_note_login(struct connection *connection, const struct kv_argument *user,
                        const struct kv_argument *password);
void gateway_end_transaction(struct connection *connection, bool was_executed);
/* A blocked XREAD has resolved each `$`, and must continue from the same entries after a move. */
void gateway_note_stream_ids(struct connection *connection, const struct buffer *ids);

#endif
