/* dispatch.c - the second control flow: one handler for each type of input, under one lock.
 *
 * The state is a variable. The thread that has read a message or a command takes the lock, runs the
 * handler and flushes. The main thread does the same for timeouts. There is no mailbox.
 *
 * Any input can arrive in any state, and the data of all states exists all the time. So a handler
 * must test the state before it uses a state's data, and each transition must reset that data. */
#include <err.h>

#include "tools/primer/rules.h"
#include "tools/primer/system.h"

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER; /* guards the server, and all of these */
static pthread_cond_t deadline_changed = PTHREAD_COND_INITIALIZER;
static enum state state = FOLLOWER;
static struct votes votes;             /* valid only while the state is CANDIDATE */
static struct progress progress;       /* valid only while the state is LEADER */
static uint64_t heartbeat_deadline_ms; /* valid only while the state is LEADER */

/* This returns to its caller, which then continues in a different state than it started in. */
static void become(struct server *server, enum state next)
{
    if (state == LEADER) {
        server_abandon_clients(server);
        reset_election_timer(server); /* it does not run while the server leads */
    }
    state = next;
    switch (next) {
    case FOLLOWER:
        break;
    case CANDIDATE:
        votes = start_election(server);
        break;
    case LEADER:
        progress = start_leading(server);
        heartbeat_deadline_ms = clock_ms() + HEARTBEAT_MS;
        break;
    }
    server_announce(server, state);
}

static void handle_message(struct server *server, const Message *message)
{
    if (message->term > server->storage.current_term) { /* [All Servers 2, §5.1] */
        adopt_term(server, message->term);
        become(server, FOLLOWER);
    }
    if (message->term < server->storage.current_term) {
        refuse(server, message);
        return;
    }

    switch (message->type) {
    case REQUEST_VOTE: /* a candidate or leader has voted for itself, so the rule refuses */
        if (answer_request_vote(server, message)) /* [Followers 1, §5.2] */
            reset_election_timer(server);
        break;

    case VOTE_REPLY:
        if (state != CANDIDATE) /* the election is over */
            break;
        count_vote(&votes, message);
        if (is_elected(server, &votes)) /* [Candidates 2, §5.2] */
            become(server, LEADER);
        break;

    case APPEND_ENTRIES:
        if (state == LEADER) /* Election Safety (Figure 3) rules this out */
            errx(1, "two leaders in one term");
        if (state == CANDIDATE) /* [Candidates 3, §5.2] another server has won */
            become(server, FOLLOWER);
        answer_append_entries(server, message); /* [Followers 1, §5.2] */
        reset_election_timer(server);
        break;

    case APPEND_REPLY:
        if (state != LEADER) /* a late reply to an earlier state */
            break;
        track_follower(server, &progress, message);
        break;
    }
}

static void handle_command(struct server *server, struct client *client)
{
    if (state == LEADER)
        append_command(server, &progress, client);
    else
        client_answer(client, NOT_LEADER, NULL);
}

static void handle_timeout(struct server *server)
{
    if (state == LEADER) { /* [Leaders 1, §5.2] */
        send_heartbeats(server, &progress);
        heartbeat_deadline_ms = clock_ms() + HEARTBEAT_MS;
    } else { /* [Followers 2, §5.2] [Candidates 4, §5.2] */
        become(server, CANDIDATE);
        if (is_elected(server, &votes)) /* a single server is its own majority */
            become(server, LEADER);
    }
}

/* Every handler ends with a flush, so the lock is held while the disk syncs. Releasing it earlier
 * would let another thread add a reply to the outbox that this sync does not cover. */
static void on_message(struct server *server, const Message *message)
{
    pthread_mutex_lock(&lock);
    handle_message(server, message);
    server_flush(server);
    pthread_cond_signal(&deadline_changed);
    pthread_mutex_unlock(&lock);
}

static void on_command(struct server *server, struct client *client)
{
    pthread_mutex_lock(&lock);
    handle_command(server, client);
    server_flush(server);
    pthread_mutex_unlock(&lock);
}

static uint64_t deadline_ms(const struct server *server)
{
    return state == LEADER ? heartbeat_deadline_ms : server->election_deadline_ms;
}

/* The timer. It releases the lock only while it waits, and the state can change during any wait. */
static void run(struct server *server)
{
    pthread_mutex_lock(&lock);
    server_announce(server, state);
    for (;;) {
        wait_until(&deadline_changed, &lock, deadline_ms(server));
        if (clock_ms() >= deadline_ms(server)) {
            handle_timeout(server);
            server_flush(server);
        }
    }
}

const struct flow dispatch_flow = {on_message, on_command, run};
