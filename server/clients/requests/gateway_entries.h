/* gateway_entries.h - makes each write of a lane take effect once, whichever servers get it.
 *
 * Every logged command of a lane has an envelope (kv/lanes/kv_lane_entry.h), so the store knows how
 * far the lane has come, and every server keeps the reply. After a move, the resent commands up to
 * that offset get their earlier replies, and the rest runs as usual.
 *
 * Other replies are not kept: those of unlogged reads, of the port's own commands and of refusals.
 * Repeating such a command after a later write could give another result. So a lane's command
 * enters the log only after the gateway has confirmed that it has all those replies.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_GATEWAY_ENTRIES_H
#define MAILRAFT_CLIENTS_GATEWAY_ENTRIES_H

#include "server/clients/connection/gateway_lane.h"
#include "server/clients/requests/state.h"
#include "server/kv/lanes/kv_lane_entry.h"

/* Whether the lane's next command may enter the log. If not, it waits for the confirmation. */
bool gateway_may_log(struct connection *connection);
/* `progress` has changed. The port must serve the connection afterwards. */
void gateway_note_progress(struct connection *connection);

/* Fills in the envelope of the lane's next entry. */
void gateway_seal(struct connection *connection, enum kv_lane_use use, u8 to[static KV_LANE_SIZE]);
/* Appends the reply that an earlier attachment has got for the current command, if it is kept. */
bool gateway_find_reply(const struct clients *clients, const struct connection *connection,
                        struct buffer *reply);

#endif
