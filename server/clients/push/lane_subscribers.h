/* lane_subscribers.h - delivers logged messages to a gateway's lanes, so that they can move.
 *
 * Each subscribed lane has a count (message_ring.h): it has been sent all that it must get of the
 * messages through that number. The gateway keeps the count as the lane's *position*, and the next
 * server continues there. Three rules make that exact:
 *
 *   - All pushes that one message causes for a lane travel in one record, with the position.
 *   - Before its subscriptions change, a lane catches up with the ring and is sent its position.
 *     So the position and the subscriptions that the gateway holds always belong together.
 *   - A lane that would skip a message ends with END_MOVED. The next attachment asks the ring.
 *
 * Direct messages cannot be resumed, so a lane that may have missed one is disconnected. The next
 * server suspects those that it has seen or lost since about the time of the lane's position. It
 * relies on two flags in the position where that is not enough:
 *
 *   - POSITION_UNSURE: a link to a member was down, so older direct messages may be missing too.
 *   - POSITION_DIRECT: the lane gets direct messages. A server that has started since the position
 *     cannot vouch for it then, because their senders may have restarted too.
 *
 * A message costs a lane nothing unless it matches. Idle lanes learn their position periodically.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_LANE_SUBSCRIBERS_H
#define MAILRAFT_CLIENTS_LANE_SUBSCRIBERS_H

#include "server/clients/push/message_ring.h"
#include "server/clients/push/push.h"
#include "server/clients/push/subscribers.h"

/* A position is the count plus one, followed by these bits. The protocol reserves 0 for "none". */
enum position_flag : u8 { POSITION_UNSURE = 1, POSITION_DIRECT = 2 };
constexpr u32 POSITION_FLAG_BITS = 2;

struct lane_subscribers {
    struct message_ring ring;
    struct push *push;
    const struct subscribers *subscribers;
    struct connection *first; /* the lanes that are subscribed, and not resuming */
    u32 count;                /* of those */
    u64 through;              /* the count of each is at least this */
    u64 reported;             /* each has been sent a position for at least this count */
    u64 report_ns;            /* when idle lanes may next be sent theirs */
    struct buffer matched;    /* the connections that the current message matches */
    bool lacks_link;          /* to a member, whose direct messages may be lost unnoticed */
};

void lane_subscribers_init(struct lane_subscribers *lanes, struct push *push,
                           const struct subscribers *subscribers);
void lane_subscribers_deinit(struct lane_subscribers *lanes);

/* ---- a message from the log ---- */

/* Ends the lanes that lack a message through this number, since none will be delivered any more. */
void lane_subscribers_skip(struct lane_subscribers *lanes, u64 number);
/* Notes that the current message matches a subscription. `pattern` is NULL for a channel, and is
 * borrowed until lane_subscribers_send. */
void lane_subscribers_match(struct lane_subscribers *lanes, struct connection *connection,
                            const struct kv_argument *pattern);
/* Sends the message to the lanes that it has matched. `tail` is NULL, or its encoded channel and
 * text. */
void lane_subscribers_send(struct lane_subscribers *lanes, const struct kv_message *message,
                           struct shared_bytes *tail);

/* ---- direct messages ---- */

/* Call it before the lane is sent a message without a number. */
void lane_subscribers_note_direct(struct lane_subscribers *lanes, struct connection *connection);
/* Ends the lane if it may lack a message that this server has lost until `lost_ns`. */
void lane_subscribers_note_gap(struct lane_subscribers *lanes, struct connection *connection,
                               u64 lost_ns);

/* ---- one lane ---- */

/* Call it before the lane's subscriptions change. Returns false if it has ended the lane. */
bool lane_subscribers_prepare(struct lane_subscribers *lanes, struct connection *connection);
/* Call it after they have changed. */
void lane_subscribers_update(struct lane_subscribers *lanes, struct connection *connection);
/* Sends what a moved lane has missed. Returns false if that is not possible. */
bool lane_subscribers_resume(struct lane_subscribers *lanes, struct connection *connection);

/* ---- each round ---- */

/* Ends all subscribed lanes, because this server cannot deliver. */
void lane_subscribers_move_all(struct lane_subscribers *lanes);
void lane_subscribers_report(struct lane_subscribers *lanes, u64 now_ns);
/* Time until that is due without an event; -1: never. */
int lane_subscribers_timeout_ms(const struct lane_subscribers *lanes, u64 now_ns);

#endif
