/* rules.c - Figure 2 of the Raft paper, without its control flow. */
#include "tools/primer/rules.h"

#include <assert.h>
#include <stdlib.h>
#include <sys/param.h>

#include "tools/primer/system.h"

/* ---- All servers ---- */

/* [All Servers 2, §5.1] A vote belongs to one term, so a newer term starts without one. */
void adopt_term(struct server *server, uint64_t term)
{
    storage_set_term_and_vote(&server->storage, term, NOBODY);
}

/* [AppendEntries 1, §5.1] [RequestVote 1, §5.1] Says no to a request, and ignores a reply. The
 * refusal carries this server's term, from which an outdated sender learns that it is outdated. */
void refuse(struct server *server, const Message *message)
{
    if (message->type == REQUEST_VOTE)
        server_send(server, message->from, (Message){.type = VOTE_REPLY, .vote_granted = false});
    if (message->type == APPEND_ENTRIES)
        server_send(server, message->from, (Message){.type = APPEND_REPLY, .success = false});
}

/* §5.2: timeouts are random, so that one server usually times out well before the others. */
void reset_election_timer(struct server *server)
{
    uint64_t timeout_ms = ELECTION_TIMEOUT_MS + (uint64_t)random() % ELECTION_TIMEOUT_MS;
    server->election_deadline_ms = clock_ms() + timeout_ms;
}

/* Any two majorities have a server in common. Every safety argument rests on that. */
static bool is_majority(const struct server *server, uint32_t count)
{
    return 2 * count > server->count;
}

/* ---- Followers ---- */

/* §5.4.1: the log whose last entry has the later term wins. Length only breaks a tie. */
static bool is_up_to_date(const struct storage *storage, const Message *request)
{
    uint64_t last_term = storage->log[storage->last_index].term;
    if (request->last_log_term != last_term)
        return request->last_log_term > last_term;
    return request->last_log_index >= storage->last_index;
}

/* [RequestVote 2, §5.2, §5.4] One vote in each term allows one leader in each term. Comparing the
 * logs ensures that this leader has every committed entry. Returns whether the vote is granted. */
bool answer_request_vote(struct server *server, const Message *request)
{
    struct storage *storage = &server->storage;
    bool may_vote = storage->voted_for == NOBODY || storage->voted_for == request->from;
    bool granted = may_vote && is_up_to_date(storage, request);
    if (granted)
        storage_set_term_and_vote(storage, storage->current_term, request->from);
    server_send(server, request->from, (Message){.type = VOTE_REPLY, .vote_granted = granted});
    return granted;
}

static bool has_entry(const struct storage *storage, uint64_t index, uint64_t term)
{
    return index <= storage->last_index && storage->log[index].term == term;
}

void answer_append_entries(struct server *server, const Message *request)
{
    struct storage *storage = &server->storage;
    uint64_t index = request->prev_log_index;

    /* [AppendEntries 2, §5.3] The consistency check. If both logs have this entry, they also agree
     * on all earlier ones, because each of those passed the same check. */
    if (!has_entry(storage, index, request->prev_log_term)) {
        server_send(server, request->from,
                    (Message){.type = APPEND_REPLY, .success = false, .mismatch_index = index});
        return;
    }

    /* [AppendEntries 3, 4, §5.3] Storing an entry deletes all later ones, so skip those that are
     * already there: a delayed request must not delete what a newer one has added. */
    for (size_t i = 0; i < request->entries_count; i++) {
        index++;
        if (!has_entry(storage, index, request->entries[i].term))
            storage_set_last_entry(storage, index, &request->entries[i]);
    }

    /* [AppendEntries 5, §5.3] Entries after `index` may still differ from the leader's. */
    server->commit_index = MAX(server->commit_index, MIN(request->leader_commit, index));
    server_send(server, request->from,
                (Message){.type = APPEND_REPLY, .success = true, .match_index = index});
}

/* ---- Candidates ---- */

/* [Candidates 1, §5.2] Start a new term, vote for yourself, and ask all others for their votes. */
struct votes start_election(struct server *server)
{
    struct storage *storage = &server->storage;
    storage_set_term_and_vote(storage, storage->current_term + 1, server->id);
    reset_election_timer(server);

    Message request = {.type = REQUEST_VOTE,
                       .last_log_index = storage->last_index,
                       .last_log_term = storage->log[storage->last_index].term};
    for (uint32_t peer = 1; peer <= server->count; peer++)
        if (peer != server->id)
            server_send(server, peer, request);

    struct votes votes = {0};
    votes.granted[server->id] = true;
    return votes;
}

/* Votes are a set and not a counter, so a repeated reply counts once. */
void count_vote(struct votes *votes, const Message *reply)
{
    if (reply->vote_granted)
        votes->granted[reply->from] = true;
}

bool is_elected(const struct server *server, const struct votes *votes)
{
    uint32_t count = 0;
    for (uint32_t voter = 1; voter <= server->count; voter++)
        if (votes->granted[voter])
            count++;
    return is_majority(server, count);
}

/* ---- Leaders ---- */

/* [Leaders 3, §5.3] Sends the entries from `next_index` on, as many as a message holds. */
static void send_entries(struct server *server, uint32_t peer, uint64_t next_index)
{
    const struct storage *storage = &server->storage;
    assert(1 <= next_index && next_index <= storage->last_index + 1);
    Message request = {.type = APPEND_ENTRIES,
                       .prev_log_index = next_index - 1,
                       .prev_log_term = storage->log[next_index - 1].term,
                       .leader_commit = server->commit_index};
    size_t count_max = sizeof request.entries / sizeof request.entries[0];
    while (next_index <= storage->last_index && request.entries_count < count_max)
        request.entries[request.entries_count++] = storage->log[next_index++];
    server_send(server, peer, request);
}

/* [Leaders 1, §5.2] A heartbeat also repeats unacknowledged entries, in case they were lost. */
void send_heartbeats(struct server *server, const struct progress *progress)
{
    for (uint32_t peer = 1; peer <= server->count; peer++)
        if (peer != server->id)
            send_entries(server, peer, progress->next_index[peer]);
}

/* A new leader guesses that every follower has its whole log, and lets refusals correct it. */
struct progress start_leading(struct server *server)
{
    struct progress progress = {0};
    for (uint32_t peer = 1; peer <= server->count; peer++)
        progress.next_index[peer] = server->storage.last_index + 1;
    send_heartbeats(server, &progress);
    return progress;
}

static bool is_on_majority(const struct server *server, const struct progress *progress,
                           uint64_t index)
{
    uint32_t count = 1; /* the leader's own copy, which is synced before any effect is visible */
    for (uint32_t peer = 1; peer <= server->count; peer++)
        if (peer != server->id && progress->match_index[peer] >= index)
            count++;
    return is_majority(server, count);
}

/* [Leaders 4, §5.3, §5.4.2] A majority commits an entry only if it is of the current term. An older
 * entry can be on a majority and still be overwritten, because a server whose log ends in a later
 * term can win an election without it (Figure 8). It is committed with the next current entry. */
static void advance_commit_index(struct server *server, const struct progress *progress)
{
    const struct storage *storage = &server->storage;
    for (uint64_t index = server->commit_index + 1; index <= storage->last_index; index++) {
        if (storage->log[index].term != storage->current_term)
            continue;
        if (is_on_majority(server, progress, index))
            server->commit_index = index;
    }
}

/* [Leaders 2, §5.3] The client waits until its entry is applied. A GET goes through the log like a
 * SET, because a leader that has been replaced may not know it yet, and its store may be stale. */
void append_command(struct server *server, const struct progress *progress, struct client *client)
{
    struct storage *storage = &server->storage;
    uint64_t index = storage->last_index + 1;
    storage_set_last_entry(storage, index, &(Entry){storage->current_term, client->command});
    client->index = index;
    client->next = server->waiting;
    server->waiting = client;

    /* A follower that still lacks earlier entries gets this one after it has acknowledged them. */
    for (uint32_t peer = 1; peer <= server->count; peer++)
        if (peer != server->id && progress->next_index[peer] == index)
            send_entries(server, peer, index);
    advance_commit_index(server, progress); /* a single server is its own majority */
}

/* [Leaders 3, §5.3] Move forward after a success, and back by one entry after a refusal. */
void track_follower(struct server *server, struct progress *progress, const Message *reply)
{
    uint64_t *next_index = &progress->next_index[reply->from];
    uint64_t *match_index = &progress->match_index[reply->from];
    if (reply->success && reply->match_index > *match_index) {
        *match_index = reply->match_index;
        *next_index = *match_index + 1;
        advance_commit_index(server, progress);
    } else if (!reply->success && reply->mismatch_index > *match_index &&
               reply->mismatch_index < *next_index) {
        *next_index = reply->mismatch_index;
    } else {
        return; /* a late or repeated reply, which says nothing new */
    }
    if (*next_index <= server->storage.last_index)
        send_entries(server, reply->from, *next_index);
}
