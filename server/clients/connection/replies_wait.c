/* replies_wait.c - whether a connection's next command may be taken, and what it waits for if not.
 * See replies.h. */
#include "server/clients/connection/replies_inside.h"

enum { PUBLISH_BYTES_MAX = 1024 * 1024 /* in slots; further messages stay in the socket */ };

/* Unsent replies, and the guess for those in flight. */
static u64 expected_output_locked(const struct replies *replies)
{
    u64 bytes = replies_unsent_locked(replies);
    for (u32 i = 0; i < LANE_COUNT; i++)
        bytes += (u64)replies->lanes[i].awaited * replies->lanes[i].guess_bytes;
    return bytes;
}

static enum connection_wait wait_for_locked(const struct replies *replies,
                                            enum connection_take take)
{
    if (replies->deferrals.count > 0)
        return WAIT_OUTPUT;
    if (take == TAKE_WRITE && !ordering_may_write(&replies->ordering))
        return WAIT_READS;
    if (take == TAKE_ALONE && replies->first != replies->end)
        return WAIT_ALL;
    if (replies->publishes > 0 && replies->stored_bytes > PUBLISH_BYTES_MAX)
        return WAIT_ALL;
    if (replies->end - replies->first >= SLOTS_MAX)
        return WAIT_SLOTS;
    if (expected_output_locked(replies) > account_output_max(replies->account))
        return WAIT_OUTPUT;
    return WAIT_NOTHING;
}

/* How many may be taken in a row, if one may: as many as have room for their replies. */
static struct allowance allowance_locked(const struct replies *replies, enum connection_take take)
{
    u32 slots = (u32)(SLOTS_MAX - (replies->end - replies->first));
    if (take != TAKE_READ && take != TAKE_WRITE)
        return (struct allowance){.count = 1};
    u64 max = account_output_max(replies->account);
    u64 room = max - u64_min(max, expected_output_locked(replies));
    bool is_logged = take == TAKE_WRITE || ordering_logs_read(&replies->ordering);
    u32 guess_bytes = replies->lanes[is_logged ? LANE_LOG : LANE_READS].guess_bytes;
    u32 with_data = (u32)u64_min(slots, room / u64_max(guess_bytes, 1) + 1);
    if (!is_logged)
        return (struct allowance){.count = with_data};
    return (struct allowance){
        .count = take == TAKE_READ ? with_data : slots, .logged = slots, .logged_data = with_data};
}

struct allowance replies_may_take(struct replies *replies, enum connection_take take,
                                  u32 reply_bytes_max)
{
    struct replies_lane *log = &replies->lanes[LANE_LOG];
    mutex_lock(&replies->lock);
    if (reply_bytes_max != 0) {
        replies->logged_bytes_max = reply_bytes_max;
        log->guess_bytes = (u32)u64_max(log->guess_bytes, replies_guess_min_locked(replies, log));
    }
    enum connection_wait wait = wait_for_locked(replies, take);
    replies->wait = wait;
    struct allowance allowance =
        wait == WAIT_NOTHING ? allowance_locked(replies, take) : (struct allowance){0};
    mutex_unlock(&replies->lock);
    return allowance;
}

enum read_path replies_choose_read_path(struct replies *replies, u64 confirmed_ns)
{
    mutex_lock(&replies->lock);
    enum read_path path = replies->watched.keys.size > 0
                              ? READ_LINEARIZABLE
                              : ordering_read_path(&replies->ordering, confirmed_ns);
    if (path == READ_LATER)
        replies->wait = WAIT_READS;
    mutex_unlock(&replies->lock);
    return path;
}

/* A good part of a limit must be free again, so that the port is not woken for each reply. */
bool replies_wait_is_over_locked(const struct replies *replies)
{
    /* A deferred read turns a wait for replies into WAIT_OUTPUT, in which input is read ahead. */
    bool defers = replies->deferrals.count > 0;
    switch (replies->wait) {
    case WAIT_NOTHING:
    case WAIT_TURN:
    case WAIT_BLOCKED:
        return false;
    case WAIT_OVER:
        return true;
    case WAIT_READS:
        return defers || ordering_may_write(&replies->ordering);
    case WAIT_ALL:
        return defers || replies->first == replies->end;
    case WAIT_SLOTS:
        return defers || replies->end - replies->first <= SLOTS_MAX - SLOTS_MAX / 4;
    case WAIT_OUTPUT:
        return !defers && (replies->gateway == NULL || !replies->gateway->awaits_delivery) &&
               expected_output_locked(replies) <= account_output_max(replies->account) / 2;
    }
    UNREACHABLE();
}

void replies_set_wait(struct replies *replies, enum connection_wait wait)
{
    mutex_lock(&replies->lock);
    replies->wait = wait;
    mutex_unlock(&replies->lock);
}

bool replies_end_wait(struct replies *replies)
{
    if (replies->wait == WAIT_NOTHING)
        return false;
    mutex_lock(&replies->lock);
    bool is_over = replies_wait_is_over_locked(replies);
    if (is_over)
        replies->wait = WAIT_NOTHING;
    mutex_unlock(&replies->lock);
    return is_over;
}

void replies_note_taken(struct replies *replies)
{
    mutex_lock(&replies->lock);
    replies->wants_port = false;
    mutex_unlock(&replies->lock);
}
