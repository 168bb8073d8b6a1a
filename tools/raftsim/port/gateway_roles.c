/* gateway_roles.c - actors whose connection keeps state between turns, which a move must carry. */
#include "tools/raftsim/port/commands.h"
#include "tools/raftsim/port/gateway_host.h"

static u64 draw(struct actor *actor, u64 low, u64 high)
{
    return rng_range(&actor->rng, low, high);
}

/* ---- optimistic transactions ---- */

/* Until EXEC is sent, a queued command belongs to its MULTI, which must have no effect. */
static void enqueue(struct actor *actor, struct request *request)
{
    request->exec = actor->multi;
    actor->multi->ban = BAN_REJECTED;
}

static void take_step(struct actor *actor)
{
    const struct request *read = actor->watch != nullptr ? actor->watch->next : nullptr;
    if (actor->watch == nullptr) {
        u8 key = (u8)draw(actor, 0, SMALL_REGISTERS - 1);
        actor->watch = request_send(actor, REQUEST_OK, 0, "WATCH r%u", key);
        actor->watch->key = key;
    } else if (read == nullptr) {
        (void)send_get(actor, actor->watch->key);
    } else if (actor->multi == nullptr) {
        actor->multi = send_multi(actor);
    } else if (actor->multi == actor->last) {
        enqueue(actor, send_set(actor, actor->watch->key, 0));
    } else if (draw(actor, 0, 11) == 0) { /* EXEC must then refuse the transaction */
        struct request *mistake = request_send(actor, REQUEST_ERROR, 0, "NOSUCH");
        mistake->error = "ERR unknown command";
        request_send(actor, REQUEST_ERROR, 0, "EXEC")->error = "EXECABORT";
        actor->watch = actor->multi = nullptr;
    } else if (draw(actor, 0, 2) == 0) {
        enqueue(actor, send_get(actor, (u8)draw(actor, 0, SMALL_REGISTERS - 1)));
    } else if (read->settled_ns != 0) {
        send_exec(actor->multi)->watch = actor->watch;
        actor->watch = actor->multi = nullptr;
    }
}

/* WATCH, a read, and a transaction that sets the same key, a few commands at a time. */
void gateway_roles_transact(struct actor *actor)
{
    if (actor->is_readonly)
        send_read_mode(actor, false);
    if (actor->turn == 0 && draw(actor, 0, 1) == 0)
        send_select(actor, 1);
    for (u64 count = draw(actor, 1, 3); count > 0; count--)
        take_step(actor);
}

/* ---- XREAD ---- */

void gateway_roles_follow(struct actor *actor)
{
    u32 length = actor->workload->feed_length;
    if (draw(actor, 0, 2) == 0) {
        actor->last_write = request_send(actor, REQUEST_APPEND, 0, "XADD feed 1-* f $");
        return;
    }
    u32 ms = (u32)draw(actor, 1, 900);
    u32 wanted = length - (u32)draw(actor, 0, length > 0);
    struct request *request =
        request_send(actor, REQUEST_FOLLOW, 0, "XREAD COUNT 1 BLOCK %u STREAMS feed %u-%u", ms,
                     wanted > 0, wanted > 0 ? wanted - 1 : 0);
    request->length = wanted;
    request->timeout_ns = ms * NS_PER_MS;
    if (draw(actor, 0, 2) == 0)
        (void)send_set(actor, 2, 0);
}

/* ---- CLIENT REPLY OFF ---- */

/* It writes so slowly that a move can come between any two of these commands. */
void gateway_roles_mute(struct actor *actor)
{
    actor->client.socket.latency_ns = 10 * NS_PER_MS;
    actor->client.write_bytes_max = 100;
    if (actor->is_served) {
        send_ok(actor, "CLIENT REPLY OFF")->is_muted = true;
        for (u64 count = draw(actor, 1, 6); count > 0; count--)
            send_set(actor, 3, 0)->is_muted = true;
        (void)send_ok(actor, "CLIENT REPLY ON");
    }
    (void)send_get(actor, 3);
}

/* ---- direct messages ---- */

/* Its channel has so few messages that it survives moves, and it stays long enough to miss one.
 * Its barriers show that it is still served. */
void gateway_roles_attend(struct actor *actor)
{
    if (actor->turn == 0) {
        (void)request_send(actor, REQUEST_HELLO, 0, "HELLO 3");
        send_subscribe(actor, TOPIC_RARE);
        actor->leaves_ns += 6 * NS_PER_S;
        return;
    }
    if (actor->last->has_succeeded && actor_has_gateway(actor))
        gateway_directs_check(actor, actor->last->created_ns);
    (void)request_send(actor, REQUEST_BARRIER, 0, "RAFT.BARRIER");
}

/* A login cannot be confirmed during a partition, so it publishes a while after its first read. */
void gateway_roles_announce(struct actor *actor)
{
    if (actor->turn == 0) {
        (void)send_get(actor, 0);
    } else if (draw(actor, 0, 3) == 0) {
        (void)send_publish(actor, TOPIC_RARE, 0);
        actor->leaves_ns = 0;
    }
}
