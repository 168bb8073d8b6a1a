/* primer_unit.h - runs server 1 of a primer cluster, and plays its peers, clients and clock.
 *
 * The real control flow runs on its own thread, in lockstep with the test: time passes only in
 * pass_ms, and each helper returns when the flow waits again. The storage is real, too. Whenever a
 * message leaves, the harness records what a power failure at that moment would leave on disk. */
#ifndef MAILRAFT_TEST_PRIMER_UNIT_H
#define MAILRAFT_TEST_PRIMER_UNIT_H

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "test/unit/support/unit.h"
#include "tools/primer/network.h"
#include "tools/primer/rules.h"
#include "tools/primer/system.h"

enum { TEXT_SIZE = 128, LONGEST_TIMEOUT_MS = 2 * ELECTION_TIMEOUT_MS };

/* Persistent state, with the log as the terms of its entries: "1 1 2". */
struct state_on_disk {
    uint64_t term;
    uint32_t voted_for;
    char log[TEXT_SIZE];
};

/* The latest message to a peer. */
struct sent {
    unsigned count; /* of all messages to that peer */
    Message message;
    struct state_on_disk durable; /* when it left */
};

static struct server server;
static struct sent sent[SERVERS_MAX + 1];
static char directory[] = "/tmp/check_primer-XXXXXX";
static off_t synced_size;

static uint64_t now_ms = 1000;
static uint64_t awaited_ms; /* the deadline of the flow's current wait */
static bool is_signalled;   /* since that wait began */
static sem_t flow_turn, test_turn;

/* ---- the disk ---- */

UNIT_HELPER const char *journal_of(uint32_t id)
{
    static char path[TEXT_SIZE];
    snprintf(path, sizeof path, "%s/primer-%u.journal", directory, id);
    return path;
}

UNIT_HELPER struct state_on_disk describe(const struct storage *storage)
{
    struct state_on_disk state = {storage->current_term, storage->voted_for, ""};
    for (uint64_t index = 1; index <= storage->last_index; index++) {
        size_t used = strlen(state.log);
        snprintf(state.log + used, sizeof state.log - used, "%s%u", index > 1 ? " " : "",
                 (unsigned)storage->log[index].term);
    }
    return state;
}

UNIT_HELPER void close_storage(struct storage *storage)
{
    close(storage->fd);
    free(storage->log);
}

/* Recovers a copy of the first `size` bytes of the journal. */
UNIT_HELPER struct state_on_disk recover_prefix(off_t size)
{
    int copy = open(journal_of(0), O_WRONLY | O_CREAT | O_TRUNC, 0600);
    char *bytes = allocated(malloc((size_t)size + 1));
    ck_assert_int_eq(pread(server.storage.fd, bytes, (size_t)size, 0), size);
    ck_assert(write_all(copy, bytes, (size_t)size));
    free(bytes);
    close(copy);

    struct storage storage;
    storage_open(&storage, directory, 0);
    struct state_on_disk state = describe(&storage);
    close_storage(&storage);
    return state;
}

UNIT_HELPER void remove_directory(void)
{
    unlink(journal_of(0));
    unlink(journal_of(1));
    rmdir(directory);
}

UNIT_HELPER Command set(const char *key, const char *value)
{
    Command command = {.operation = SET};
    snprintf(command.key, sizeof command.key, "%s", key);
    snprintf(command.value, sizeof command.value, "%s", value);
    return command;
}

/* Returns the number of entries. Each sets the key "k" to "old". */
UNIT_HELPER pb_size_t parse_entries(const char *terms, Entry entries[])
{
    pb_size_t count = 0;
    for (char *end; *terms != '\0'; terms = end)
        entries[count++] = (Entry){strtoull(terms, &end, 10), set("k", "old")};
    return count;
}

UNIT_HELPER void reopen_storage(void)
{
    close_storage(&server.storage);
    storage_open(&server.storage, directory, 1);
    synced_size = lseek(server.storage.fd, 0, SEEK_END);
}

/* Gives the server this state, as if it had restarted with it. */
UNIT_HELPER void write_journal(struct state_on_disk state)
{
    ck_assert_ptr_nonnull(mkdtemp(directory));
    atexit(remove_directory);
    storage_open(&server.storage, directory, 1);
    storage_set_term_and_vote(&server.storage, state.term, state.voted_for);
    Entry entries[TEXT_SIZE / 2];
    pb_size_t count = parse_entries(state.log, entries);
    for (pb_size_t i = 0; i < count; i++)
        storage_set_last_entry(&server.storage, i + 1U, &entries[i]);
    reopen_storage();
}

/* ---- what replaces the primer's environment ---- */

/* NOLINTBEGIN(bugprone-reserved-identifier): the linker's --wrap chooses these names. */
uint64_t __wrap_clock_ms(void);
void __wrap_wait_until(pthread_cond_t *condition, pthread_mutex_t *lock, uint64_t deadline_ms);
int __wrap_pthread_cond_signal(pthread_cond_t *condition);
int __wrap_fdatasync(int fd);

uint64_t __wrap_clock_ms(void)
{
    return now_ms;
}

void __wrap_wait_until(pthread_cond_t *condition, pthread_mutex_t *lock, uint64_t deadline_ms)
{
    (void)condition;
    awaited_ms = deadline_ms;
    is_signalled = false;
    pthread_mutex_unlock(lock);
    sem_post(&test_turn);
    sem_wait(&flow_turn);
    pthread_mutex_lock(lock);
}

int __wrap_pthread_cond_signal(pthread_cond_t *condition)
{
    (void)condition;
    is_signalled = true;
    return 0;
}

int __wrap_fdatasync(int fd)
{
    synced_size = lseek(fd, 0, SEEK_END);
    return 0;
}
/* NOLINTEND(bugprone-reserved-identifier) */

void network_send(const Message *message)
{
    struct sent *latest = &sent[message->to];
    *latest = (struct sent){latest->count + 1, *message, recover_prefix(synced_size)};
}

void client_answer(struct client *client, enum outcome outcome, const char *value)
{
    static const char *const names[] = {"executed", "not leader", "unknown"};
    ck_assert_msg(client->reply[0] == '\0', "a second answer after \"%s\"", client->reply);
    snprintf(client->reply, sizeof client->reply, "%s%s%s", names[outcome], value ? ": " : "",
             value ? value : "");
}

/* ---- what a test does ---- */

/* Wakes the flow only if a real condition variable would. */
UNIT_HELPER void settle(void)
{
    while (is_signalled || now_ms >= awaited_ms) {
        sem_post(&flow_turn);
        sem_wait(&test_turn);
    }
}

UNIT_HELPER void *run_flow(void *unused)
{
    server.flow->run(&server);
    return unused;
}

/* Flow 0 is per-state, and flow 1 is dispatch. */
UNIT_HELPER void start(int flow, uint32_t count, struct state_on_disk state)
{
    server.id = 1;
    server.count = count;
    server.flow = flow == 0 ? &per_state_flow : &dispatch_flow;
    write_journal(state);
    reset_election_timer(&server);
    sem_init(&flow_turn, 0, 0);
    sem_init(&test_turn, 0, 0);
    start_thread(run_flow, NULL);
    sem_wait(&test_turn);
}

UNIT_HELPER void pass_ms(uint64_t ms)
{
    for (; ms > 0; ms--) {
        now_ms++;
        settle();
    }
}

/* Returns the latest message to the sender. */
UNIT_HELPER const Message *receive(uint32_t from, uint64_t term, Message message)
{
    message.from = from;
    message.to = 1;
    message.term = term;
    server.flow->on_message(&server, &message);
    settle();
    return &sent[from].message;
}

UNIT_HELPER const Message *ask(uint32_t from, uint64_t term, Message request, Type reply_type)
{
    unsigned count = sent[from].count;
    const Message *reply = receive(from, term, request);
    ck_assert_msg(sent[from].count == count + 1 && reply->type == reply_type, "no single reply");
    return reply;
}

UNIT_HELPER bool grants_vote(uint32_t from, uint64_t term, uint64_t last_index, uint64_t last_term)
{
    Message request = {
        .type = REQUEST_VOTE, .last_log_index = last_index, .last_log_term = last_term};
    return ask(from, term, request, VOTE_REPLY)->vote_granted;
}

UNIT_HELPER bool accepts(uint32_t from, uint64_t term, uint64_t prev_index, uint64_t prev_term,
                         const char *entries, uint64_t commit)
{
    Message request = {.type = APPEND_ENTRIES,
                       .prev_log_index = prev_index,
                       .prev_log_term = prev_term,
                       .leader_commit = commit};
    request.entries_count = parse_entries(entries, request.entries);
    return ask(from, term, request, APPEND_REPLY)->success;
}

UNIT_HELPER void receive_vote(uint32_t from, uint64_t term, bool granted)
{
    receive(from, term, (Message){.type = VOTE_REPLY, .vote_granted = granted});
}

UNIT_HELPER void receive_success(uint32_t from, uint64_t term, uint64_t match_index)
{
    receive(from, term,
            (Message){.type = APPEND_REPLY, .success = true, .match_index = match_index});
}

UNIT_HELPER void submit(struct client *client, Command command)
{
    *client = (struct client){.command = command};
    server.flow->on_command(&server, client);
    settle();
}

/* Returns how long the server took to start an election. */
UNIT_HELPER uint64_t await_election(void)
{
    uint64_t term = server.storage.current_term, start_ms = now_ms;
    while (server.storage.current_term == term) {
        ck_assert_msg(now_ms - start_ms < LONGEST_TIMEOUT_MS, "no election");
        pass_ms(1);
    }
    return now_ms - start_ms;
}

UNIT_HELPER bool has_sent_heartbeat(void)
{
    return sent[2].message.type == APPEND_ENTRIES &&
           sent[2].message.term == server.storage.current_term;
}

UNIT_HELPER void win_election(void)
{
    await_election();
    for (uint32_t voter = 2; voter <= server.count; voter++)
        receive_vote(voter, server.storage.current_term, true);
    ck_assert(has_sent_heartbeat());
}

#define CK_LOG(terms)                                         \
    do {                                                      \
        struct state_on_disk now = describe(&server.storage); \
        ck_assert_str_eq(now.log, terms);                     \
    } while (0)

#endif
