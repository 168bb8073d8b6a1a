/* leader_notice.h - tells the program that it no longer leads, even if the server thread is stuck.
 *
 * Other servers can elect a new leader once a stall has lasted an election timeout. The watcher
 * then reports this server as a follower without a leader. The server's own events pass through
 * here, so that listeners see one consistent series. If the server still leads an election timeout
 * after the stall, by when it would have noticed a successor, it is reported as the leader again.
 *
 * Thread: any. Never blocks. */
#ifndef MAILRAFT_LIBRARY_LEADER_NOTICE_H
#define MAILRAFT_LIBRARY_LEADER_NOTICE_H

#include "common/liveness.h"
#include "server/library/listeners.h"

struct leader_notice {
    struct listeners *listeners;
    server_id self;
    struct mutex lock; /* taken before that of the listeners; guards the rest */
    bool leads;        /* according to the server's latest event, */
    u64 term;          /* in this term */
    bool hides_state;  /* listeners were told "follower" instead */
    bool hides_leader; /* and "no leader" */
    u64 stuck_ns;      /* when the server thread was last seen stuck */
};

void leader_notice_init(struct leader_notice *notice, struct listeners *listeners, server_id self);
void leader_notice_deinit(struct leader_notice *notice);

/* Passes an event of the server on to the listeners. */
void leader_notice_tell(struct leader_notice *notice, const struct mailraft_event *event);

/* Call regularly, after the watcher has updated `liveness`. */
void leader_notice_look(struct leader_notice *notice, const struct liveness *liveness, u64 now_ns);

/* Whether the server takes itself for the leader, but is reported as a follower. */
bool leader_notice_hides(struct leader_notice *notice);

#endif
