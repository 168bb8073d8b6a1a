/* message_ring.h - the recent messages of the log, for subscribers that move to this server.
 *
 * The store numbers the messages that entries publish, equally on all servers. A subscriber that
 * has been served through number n is at *count* n. The ring holds the messages above its *floor*,
 * which rises when the ring is full, and jumps when a snapshot replaces entries. Tables of channels
 * (kv_channels.h) tell whether a subscriber below the floor lacks anything.
 *
 * Direct messages have no number and are not kept. The ring notes the time at which each channel
 * last had one, and for each logged message a time at which it was not committed yet. A subscriber
 * may have missed any direct message that came after that time of its count.
 *
 * The ring costs no time before the first message, and never wakes the port.
 *
 * Thread: any, except where noted. Locks: its own, a leaf. */
#ifndef MAILRAFT_CLIENTS_MESSAGE_RING_H
#define MAILRAFT_CLIENTS_MESSAGE_RING_H

#include "common/sync.h"
#include "server/clients/connection/subscriber.h"
#include "server/kv/kv_channels.h"

constexpr u64 MESSAGE_RING_BYTES = 16 * 1024 * 1024;

struct ring_message {
    struct block *block; /* the channel, then the text */
    u64 uncommitted_ns;  /* it was committed after this time; 0: unknown */
    u32 channel_size;
    bool sharded;
    bool is_whole; /* otherwise the text was too large to keep */
};

struct message_ring {
    struct mutex lock;             /* guards all below */
    u64 bytes_max;                 /* of `bytes` */
    u64 bytes;                     /* of the messages, with their overhead */
    struct ring_message *messages; /* by number modulo `capacity` */
    u32 capacity;                  /* a power of two, or 0 */
    u64 floor;                     /* the newest number that is gone */
    u64 floor_uncommitted_ns;      /* as in that message */
    u64 count;                     /* the newest number */
    struct kv_channels all;        /* stamped with numbers */
    struct kv_channels gone;       /* the same, through `floor` */
    struct kv_channels direct;     /* stamped with times */
    u64 direct_lost_ns;            /* direct messages on unknown channels were lost until then */
};

void message_ring_init(struct message_ring *ring, u64 bytes_max);
void message_ring_deinit(struct message_ring *ring);

/* A server replays its log before it has a port. This creates a ring that receives the store's
 * messages until the port replaces the store's callbacks. */
struct message_ring *message_ring_create_for_replay(struct kv_view *store);
/* NULL is a no-op. */
void message_ring_destroy(struct message_ring *ring);
/* Moves the logged messages into a ring that has had none. Thread: the only user of `from`. */
void message_ring_take(struct message_ring *ring, struct message_ring *from);

/* Continues from a state whose messages this ring has not seen. Thread: the server's. */
void message_ring_restart(struct message_ring *ring, const struct kv_messages *state);
/* Adds the next message. Its block is borrowed. Thread: the server's. */
void message_ring_add(struct message_ring *ring, struct ring_message message);
void message_ring_note_direct(struct message_ring *ring, const struct kv_argument *channel,
                              bool sharded, u64 now_ns);
void message_ring_note_direct_loss(struct message_ring *ring, u64 lost_ns);

u64 message_ring_count(struct message_ring *ring);

/* A time at which the message with this number was not committed yet; 0: unknown. */
u64 message_ring_uncommitted_ns(struct message_ring *ring, u64 number);
/* Until when this server has lost direct messages; 0: never. */
u64 message_ring_direct_lost_ns(struct message_ring *ring);

/* What a subscriber at the newest count may still have missed. */
enum ring_doubt : u8 {
    DOUBT_NONE,
    DOUBT_CHANNELS, /* direct messages on some channels */
    DOUBT_ALL       /* direct messages that this server has lost, on any channel */
};

enum ring_doubt message_ring_doubt(struct message_ring *ring);

/* Copies up to `max` messages that follow `*after`, each with a reference, and returns their
 * number. If some are gone, it raises `*after` to the floor first. */
u32 message_ring_read(struct message_ring *ring, u64 *after, struct ring_message *to, u32 max);

enum ring_question : u8 {
    RING_LOGGED, /* a logged message after a count */
    RING_GONE,   /* the same, which the ring does not hold */
    RING_DIRECT  /* a direct message after a time */
};

/* Whether there may be such a message for this channel or pattern. A pattern that needs too
 * many steps may match. */
bool message_ring_may_have(struct message_ring *ring, enum ring_question question, u64 after,
                           enum topic_kind kind, const struct kv_argument *name, u64 *steps_left);

#endif
