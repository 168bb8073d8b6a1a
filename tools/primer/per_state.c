/* per_state.c - the first control flow: one loop for each state.
 *
 * The state is a position in the program. Each state is a function that runs for as long as the
 * server is in that state, and returns the next one. What only one state needs is a local variable.
 *
 * Only the main thread touches the server. The other threads leave mail in the mailbox. Every loop
 * flushes, moves that mail to its pile, and handles the pile. A loop that returns in the middle of
 * the pile leaves the rest, including the current mail, to the next state. */
#include <err.h>

#include "tools/primer/rules.h"
#include "tools/primer/system.h"

static struct mailbox mailbox = {PTHREAD_MUTEX_INITIALIZER, PTHREAD_COND_INITIALIZER, {0}};

enum input {
    INPUT_NEWER_TERM, /* any message of a newer term */
    INPUT_STALE_TERM, /* any message of an older term */
    INPUT_REQUEST_VOTE,
    INPUT_VOTE_REPLY,
    INPUT_APPEND_ENTRIES,
    INPUT_APPEND_REPLY,
    INPUT_COMMAND,
};

static enum input input_of(const struct server *server, const struct mail *mail)
{
    static const enum input by_type[] = {[REQUEST_VOTE] = INPUT_REQUEST_VOTE,
                                         [VOTE_REPLY] = INPUT_VOTE_REPLY,
                                         [APPEND_ENTRIES] = INPUT_APPEND_ENTRIES,
                                         [APPEND_REPLY] = INPUT_APPEND_REPLY};
    if (mail->client != NULL)
        return INPUT_COMMAND;
    if (mail->message.term > server->storage.current_term)
        return INPUT_NEWER_TERM;
    if (mail->message.term < server->storage.current_term)
        return INPUT_STALE_TERM;
    return by_type[mail->message.type];
}

/* The election deadline is not a local variable, because it must outlive this loop. If a newer term
 * restarted the timer, a candidate that cannot win could keep all others from campaigning. */
static enum state follower(struct server *server, struct pile *pile)
{
    server_announce(server, FOLLOWER);
    for (;;) {
        server_flush(server);
        mailbox_collect(&mailbox, pile, server->election_deadline_ms);
        for (; pile->first != NULL; pile_drop_first(pile)) {
            const Message *message = &pile->first->message;
            switch (input_of(server, pile->first)) {
            case INPUT_NEWER_TERM: /* [All Servers 2, §5.1] */
                adopt_term(server, message->term);
                return FOLLOWER;
            case INPUT_STALE_TERM:
                refuse(server, message);
                break;
            case INPUT_REQUEST_VOTE: /* [Followers 1, §5.2] */
                if (answer_request_vote(server, message))
                    reset_election_timer(server);
                break;
            case INPUT_APPEND_ENTRIES: /* [Followers 1, §5.2] */
                answer_append_entries(server, message);
                reset_election_timer(server);
                break;
            case INPUT_VOTE_REPLY: /* late replies to an earlier state */
            case INPUT_APPEND_REPLY:
                break;
            case INPUT_COMMAND:
                client_answer(pile->first->client, NOT_LEADER, NULL);
                break;
            }
        }
        if (clock_ms() >= server->election_deadline_ms) /* [Followers 2, §5.2] */
            return CANDIDATE;
    }
}

static enum state candidate(struct server *server, struct pile *pile)
{
    struct votes votes = start_election(server);
    server_announce(server, CANDIDATE);
    while (!is_elected(server, &votes)) {
        if (clock_ms() >= server->election_deadline_ms) /* [Candidates 4, §5.2] */
            return CANDIDATE;
        server_flush(server);
        mailbox_collect(&mailbox, pile, server->election_deadline_ms);
        for (; pile->first != NULL; pile_drop_first(pile)) {
            const Message *message = &pile->first->message;
            switch (input_of(server, pile->first)) {
            case INPUT_NEWER_TERM: /* [All Servers 2, §5.1] */
                adopt_term(server, message->term);
                return FOLLOWER;
            case INPUT_STALE_TERM:
            case INPUT_REQUEST_VOTE: /* it has voted for itself */
                refuse(server, message);
                break;
            case INPUT_VOTE_REPLY:
                count_vote(&votes, message);
                break;
            case INPUT_APPEND_ENTRIES: /* [Candidates 3, §5.2] another server has won */
                return FOLLOWER;
            case INPUT_APPEND_REPLY: /* a late reply to an earlier state */
                break;
            case INPUT_COMMAND:
                client_answer(pile->first->client, NOT_LEADER, NULL);
                break;
            }
        }
    }
    return LEADER; /* [Candidates 2, §5.2] */
}

static enum state leader(struct server *server, struct pile *pile)
{
    struct progress progress = start_leading(server);
    uint64_t heartbeat_deadline_ms = clock_ms() + HEARTBEAT_MS;
    server_announce(server, LEADER);
    for (;;) {
        server_flush(server);
        mailbox_collect(&mailbox, pile, heartbeat_deadline_ms);
        for (; pile->first != NULL; pile_drop_first(pile)) {
            const Message *message = &pile->first->message;
            switch (input_of(server, pile->first)) {
            case INPUT_NEWER_TERM: /* [All Servers 2, §5.1] */
                adopt_term(server, message->term);
                server_abandon_clients(server);
                reset_election_timer(server); /* it does not run while the server leads */
                return FOLLOWER;
            case INPUT_STALE_TERM:
            case INPUT_REQUEST_VOTE: /* it has voted for itself */
                refuse(server, message);
                break;
            case INPUT_VOTE_REPLY: /* more votes than it needed */
                break;
            case INPUT_APPEND_ENTRIES: /* Election Safety (Figure 3) rules this out */
                errx(1, "two leaders in one term");
            case INPUT_APPEND_REPLY:
                track_follower(server, &progress, message);
                break;
            case INPUT_COMMAND:
                append_command(server, &progress, pile->first->client);
                break;
            }
        }
        if (clock_ms() >= heartbeat_deadline_ms) { /* [Leaders 1, §5.2] */
            send_heartbeats(server, &progress);
            heartbeat_deadline_ms = clock_ms() + HEARTBEAT_MS;
        }
    }
}

static void run(struct server *server)
{
    static enum state (*const loop_of[])(struct server *, struct pile *) = {
        [FOLLOWER] = follower, [CANDIDATE] = candidate, [LEADER] = leader};
    struct pile pile = {0};
    enum state state = FOLLOWER;
    for (;;)
        state = loop_of[state](server, &pile);
}

static void on_message(struct server *server, const Message *message)
{
    (void)server; /* it belongs to the main thread */
    mailbox_put(&mailbox, &(struct mail){.message = *message});
}

static void on_command(struct server *server, struct client *client)
{
    (void)server;
    mailbox_put(&mailbox, &(struct mail){.client = client});
}

const struct flow per_state_flow = {on_message, on_command, run};
