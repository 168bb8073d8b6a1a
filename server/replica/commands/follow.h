/* follow.h - what a follower does for its clients.
 *
 * Thread: the one that runs the server's rules. Never blocks. */
#ifndef MAILRAFT_REPLICA_FOLLOW_H
#define MAILRAFT_REPLICA_FOLLOW_H

#include "server/replica/replica.h"

/* Takes a command: answers it here, parks it, redirects the client, or queues it for the leader. */
void follow_take_command(struct server *server, struct command *command);
/* The same for each of a list, which is emptied. */
void follow_take_commands(struct server *server, struct command_list *commands);

/* Takes the answers to a FORWARD. A leader that has stepped down says so when it is asked; until it
 * is heard again commands wait, instead of going to and fro. */
void follow_take_forward_reply(struct server *server, const struct message *reply, u64 now_ns);

/* The end of a follower's pile: what waits for a leader goes to it, once there is one; what has
 * waited too long fails. */
void follow_forward(struct server *server, u64 now_ns);

/* The leader has transferred leadership to this server (thesis §3.10). Returns whether it may
 * campaign at once. If not, it stops forwarding and waits for the replies in flight, until
 * follow_finish_takeover, which is called after each flush, returns true. */
bool follow_begin_takeover(struct server *server, u64 now_ns);
bool follow_finish_takeover(struct server *server, u64 heard_ns);

/* The state ends, and this is the next one. */
void follow_end(struct server *server, enum raft_state next, u64 now_ns);

/* The leader, or the connection to it, is lost. */
void follow_forwarding_lost(struct server *server);

/* The message with this call was certainly never sent. For outbox.unsent_forward, with the server
 * as its context. */
void follow_forward_unsent(void *context, u64 call);

/* To be called with every mail. A new connection to the leader may mean lost requests, so forwarded
 * commands are sent again at once. A new connection from it may mean lost replies, so they are sent
 * again once a message shows that it is in use. */
void follow_note_mail(struct server *server, const struct mail *mail, u64 now_ns);

#endif
