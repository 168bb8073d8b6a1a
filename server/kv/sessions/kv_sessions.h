/* kv_sessions.h - clients' sessions: so that a write whose answer was lost can be sent again, to
 * any server, and is executed once. Private to this room.
 *
 * A client opens a session and numbers its writes in it. Of each serial that was executed the
 * answer is kept, and whoever sends the serial again gets that. Serials need not come in their
 * order. What is kept is bounded, so the lowest serials are forgotten some time: the session's
 * *floor* rises. At or below it nobody knows any more what was executed, and nothing is.
 *
 *     above the floor, with an answer     executed: the first answer again
 *     above the floor, without one        never executed: it is now
 *     at the floor or below               not known: refused
 *
 * When all sessions together keep too much, whichever keeps most forgets first: so one that keeps
 * little is safe from those that keep much.
 *
 * A session ends when it was not used for its time to live, by the log's clock.
 *
 * It belongs to the user who opened it; to nobody if that was before there were users. When he is
 * deleted it is over at once: whoever gets his name must not get his answers. It is taken away a
 * little later, as those that are due.
 *
 * All of this is part of the replicated state: what it does is a function of the log alone. (These
 * are not the sessions of servers, rules/requests/sessions.h, which see to it that a write that one
 * server hands to another is executed once.)
 *
 * As it stands in a snapshot, little-endian: u32 number of sessions, then for each, by rising
 * number: u64 number, u64 time to live, u64 due time, u64 floor, u32 number of answers, u32 their
 * bytes, and these (kv_answers.h). Owners stand in a section of their own, which older servers
 * never meet: for each session that has one, by rising number, u64 number, u8 size of the name, the
 * name.
 *
 * Thread: the machine's. */
#ifndef MAILRAFT_MACHINE_KV_SESSIONS_H
#define MAILRAFT_MACHINE_KV_SESSIONS_H

#include "server/kv/acl/kv_users.h"
#include "server/kv/sessions/kv_answers.h"
#include "server/kv/sessions/kv_bound.h"

/* These bounds decide which writes are executed: another value needs a feature level of its own. */
enum {
    KV_SESSIONS_MAX = 10000,
    KV_SESSION_ANSWERS_MAX = 1024,          /* of one session */
    KV_SESSION_COST_MAX = 1024 * 1024,      /* of one session's answers (kv_answer_cost) */
    KV_SESSIONS_COST_MAX = 8 * 1024 * 1024, /* of all */
};

/* Due then: it has ended for whoever asks, and is only still to be taken away. */
enum { KV_SESSION_OVER = 1 };

/* What a session is found by, besides its number. */
enum kv_session_order { KV_FIRST_DUE, KV_MOST_KEPT, KV_SESSION_ORDERS };

struct kv_session {
    u64 number;    /* index of the entry that opened it */
    u64 ttl_ns;    /* since it was last used */
    u64 due_ns;    /* the log's time at which it ends; may have passed; KV_SESSION_OVER */
    u64 floor;     /* serials up to this one are forgotten; 0: none */
    u8 owner_size; /* 0: nobody's */
    u8 owner[KV_USER_NAME_MAX];
    struct kv_answers answers;
    struct kv_bound bound;         /* keys, which tell themselves in a snapshot that they are */
    u32 places[KV_SESSION_ORDERS]; /* in the heaps */
};

struct kv_session_slot {
    u64 number;
    struct kv_session *session;
};

struct kv_sessions {
    u32 count;
    u32 capacity;                                 /* of each of the arrays */
    struct kv_session_slot *slots;                /* by rising number */
    struct kv_session **heaps[KV_SESSION_ORDERS]; /* the first of each order at 0 */
    u64 cost;                                     /* of all answers */
    u64 digest;                                   /* changes with all that is here; 0: nothing is */
};

/* All zeros: none. Frees all sessions. */
void kv_sessions_deinit(struct kv_sessions *sessions);

/* A new session, opened by the entry at `index`, given by this user (of size 0: nobody). NULL:
 * there are too many. Borrowed until it ends, as all that are returned here. */
struct kv_session *kv_sessions_open(struct kv_sessions *sessions, u64 index,
                                    const struct kv_argument *owner, u64 ttl_ns, u64 now_ns);
/* NULL: it has ended, or never was. */
struct kv_session *kv_sessions_find(const struct kv_sessions *sessions, u64 number);
/* The position in `slots` of the first session with a higher number. */
u32 kv_sessions_behind(const struct kv_sessions *sessions, u64 number);
/* It lives for its whole time again. */
void kv_sessions_renew(struct kv_sessions *sessions, struct kv_session *session, u64 now_ns);
/* Delays the expiry of all open sessions. */
void kv_sessions_postpone(struct kv_sessions *sessions, u64 by_ns);
bool kv_session_is_of(const struct kv_session *session, const struct kv_argument *user);
/* The user is gone: all of his are over. Returns how many. */
u32 kv_sessions_disown(struct kv_sessions *sessions, const struct kv_argument *user);
/* No key may be bound to it any more. */
void kv_sessions_end(struct kv_sessions *sessions, struct kv_session *session);
/* The one that ends first, of several the one with the lowest number; NULL: there is none. */
struct kv_session *kv_sessions_first_due(const struct kv_sessions *sessions);

/* Keeps the answer to a serial above the floor that was not executed before. */
void kv_sessions_keep(struct kv_sessions *sessions, struct kv_session *session, u64 serial,
                      const void *answer, size_t size);
/* Forgets all serials up to this one, also those that are still to come. */
void kv_sessions_forget(struct kv_sessions *sessions, struct kv_session *session, u64 serial);

void kv_sessions_encode(const struct kv_sessions *sessions, struct buffer *to);
/* `sessions` is empty before. Returns false when the bytes are no sessions: then it is good for
 * nothing but kv_sessions_deinit. */
WARN_UNUSED bool kv_sessions_decode(struct kv_sessions *sessions, const u8 *data, size_t size);
/* The same of whose they are; nothing when all are nobody's. */
void kv_sessions_encode_owners(const struct kv_sessions *sessions, struct buffer *to);
WARN_UNUSED bool kv_sessions_decode_owners(struct kv_sessions *sessions, const u8 *data,
                                           size_t size);

#endif
