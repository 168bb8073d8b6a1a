/* fan_out.h - runs CLIENT LIST, KILL and UNBLOCK on the other servers, in redis-mode standalone.
 *
 * The client's server checks the command and runs it, sends its words to the peers, and adds their
 * results to its own. It omits a peer that is not connected, or has not replied within three
 * election timeouts. Later calls do not wait for such a peer until it replies to a probe, which is
 * a request without words. Requests are never resent, and need no leader.
 *
 * A control message (push/control.h) is, in little-endian: u8 type, u32 sender, u32 receiver or 0
 * for all, u64 request number.
 * A request continues with u32 size and bytes for each word, and a result with u64 count and the
 * text.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_FAN_OUT_H
#define MAILRAFT_CLIENTS_FAN_OUT_H

#include "server/clients/commands/commands.h"

/* What the client receives. */
enum fan_out_form {
    FAN_OUT_TEXT,  /* the texts, concatenated */
    FAN_OUT_COUNT, /* the sum of the counts */
    FAN_OUT_FOUND  /* OK, or an error if that sum is 0 */
};

struct fan_out_result {
    enum fan_out_form form;
    u64 count;
    struct buffer text;
};

/* `run` executes a peer's request, as a call without a connection. */
void fan_out_init(struct clients *clients, void (*run)(struct call *call));
/* Handles a peer's request or result. */
void fan_out_take(struct clients *clients, const struct kv_argument *message);

/* Completes a call whose local result is `own`, now or when the peers have replied. `only` is the
 * one server that the command concerns; SERVER_NONE: all. Consumes the text. */
void fan_out_finish(struct call *call, server_id only, struct fan_out_result own);

/* Replies to the calls that need not wait any longer. Call it in each round. */
void fan_out_work(struct clients *clients);
/* Time until fan_out_work is due without an event; -1: never. */
int fan_out_timeout_ms(struct clients *clients);

#endif
