/* check_status.c - what a server tells of itself: each key once, with a value that makes sense, and
 * none that docs/metrics.md does not explain. */
#include "server/replica/reporting/status.h"

#include <ctype.h>

#include "server/clients/commands/status_text.h"
#include "server/clients/requests/state.h"
#include "server/replica/elections.h"
#include "server/replica/long_work.h"
#include "test/unit/support/server_unit.h"

enum { KEYS_MAX = 256, KEY_SIZE = 64 };

/* ---- keys: as the manual writes them, "raft_peer_N" and "raft_sync_us_*" ---- */

struct keys {
    char names[KEYS_MAX][KEY_SIZE];
    u32 count;
};

static bool keys_have(const struct keys *keys, const char *name)
{
    for (u32 i = 0; i < keys->count; i++) {
        if (strcmp(keys->names[i], name) == 0)
            return true;
    }
    return false;
}

static void keys_add(struct keys *keys, const char *name)
{
    ck_assert_uint_lt(strlen(name), KEY_SIZE);
    if (keys_have(keys, name))
        return;
    ck_assert_uint_lt(keys->count, KEYS_MAX);
    strcpy(keys->names[keys->count++], name);
}

static const char *const durations[] = {"mean", "p50", "p99", "p999", "max"};

/* "raft_peer_2" is raft_peer_N in the table, and the p50 of a kind of durations is its *. */
static void generalise(char *name)
{
    char *end = name + strlen(name);
    char *digits = end;
    while (isdigit((unsigned char)digits[-1]))
        digits--;
    if (digits < end && digits[-1] == '_') {
        strcpy(digits, "N");
        return;
    }
    for (size_t i = 0; i < ARRAY_LENGTH(durations); i++) {
        size_t size = strlen(durations[i]);
        if ((size_t)(end - name) > size + 4 && strcmp(end - size, durations[i]) == 0 &&
            strncmp(end - size - 4, "_us_", 4) == 0)
            strcpy(end - size, "*");
    }
}

/* What stands in the first column of the manual's tables of INFO raft. */
static struct keys of_readme(void)
{
    struct keys keys = {0};
    static char line[4096];
    FILE *file = fopen("docs/metrics.md", "r");
    ck_assert_msg(file != NULL, "run it from the repository's root");
    while (fgets(line, sizeof(line), file) != NULL) {
        if (strncmp(line, "| `raft_", 8) != 0 && strncmp(line, "| `machine_", 11) != 0)
            continue;
        if (strstr(line, "`raft_certificate_") != NULL) /* the client port adds it */
            continue;
        char *cell_end = strstr(line + 1, " |");
        ck_assert_ptr_nonnull(cell_end);
        *cell_end = '\0';
        for (char *at = strtok(line + 1, " "); at != NULL; at = strtok(NULL, " ")) {
            ck_assert_msg(at[0] == '`' && at[strlen(at) - 1] == '`', "no key: %s", at);
            at[strlen(at) - 1] = '\0';
            ck_assert_msg(!keys_have(&keys, at + 1), "explained twice: %s", at + 1);
            keys_add(&keys, at + 1);
        }
    }
    (void)fclose(file);
    ck_assert_uint_gt(keys.count, 50);
    return keys;
}

/* ---- a status, taken apart ---- */

static struct buffer text;
static struct keys exact;  /* of the last status */
static struct keys so_far; /* of all of them, generalised */

static bool is_number(const char *value)
{
    size_t size = strspn(value, "0123456789");
    return size > 0 && size < 20 && value[size] == '\0';
}

static bool is_hexadecimal(const char *value)
{
    return strlen(value) == 16 && strspn(value, "0123456789abcdef") == 16;
}

/* Whose value is no plain number. */
static void check_value(const char *key, const char *name, const char *value)
{
    static const char *const hexadecimal[] = {"raft_incarnation", "raft_directory_id",
                                              "raft_machine_digest"};
    static const char *const words[] = {
        "raft_read_lease",   "raft_cluster_id", "raft_design",
        "raft_state",        "raft_stalled_on", "raft_change_end",
        "raft_state_repair", "raft_last_entry", "raft_memory_quota_source"};
    static const char *const rows[] = {"raft_member_N",       "raft_peer_N",
                                       "raft_unrecognised_N", "raft_vote_N",
                                       "raft_state_why",      "raft_acked_through_index",
                                       "raft_missing_entries"};
    for (size_t i = 0; i < ARRAY_LENGTH(hexadecimal); i++) {
        if (strcmp(name, hexadecimal[i]) == 0) {
            ck_assert_msg(is_hexadecimal(value), "%s:%s", key, value);
            return;
        }
    }
    for (size_t i = 0; i < ARRAY_LENGTH(words); i++) {
        if (strcmp(name, words[i]) == 0) {
            ck_assert_msg(strspn(value, "abcdefghijklmnopqrstuvwxyz-") == strlen(value) &&
                              value[0] != '\0',
                          "%s:%s", key, value);
            return;
        }
    }
    for (size_t i = 0; i < ARRAY_LENGTH(rows); i++) {
        if (strcmp(name, rows[i]) == 0)
            return; /* asked for by name, below */
    }
    ck_assert_msg(is_number(value), "%s:%s", key, value);
}

/* Takes `text` apart: each line is "key:value", and no key comes twice. */
static void look(void)
{
    exact.count = 0;
    buffer_append(&text, "", 1);
    char *copy = strdup((const char *)text.data);
    char *next;
    for (char *line = copy; *line != '\0'; line = next) {
        char *end = strstr(line, "\r\n");
        ck_assert_msg(end != NULL, "no end of the line: %s", line);
        *end = '\0';
        next = end + 2;
        char *colon = strchr(line, ':');
        ck_assert_msg(colon != NULL, "no key: %s", line);
        *colon = '\0';
        ck_assert_msg(!keys_have(&exact, line), "twice: %s", line);
        keys_add(&exact, line);
        char name[KEY_SIZE];
        strcpy(name, line);
        generalise(name);
        keys_add(&so_far, name);
        check_value(line, name, colon + 1);
    }
    free(copy);
}

static void describe(const struct leader_pending *lead)
{
    buffer_clear(&text);
    struct server_status status;
    server_take_status(server, lead, &status);
    status_write(&status, &text);
    look();
}

/* What another thread tells of a server that has stalled. */
static void describe_stall(void)
{
    struct server_status status;
    status_take_stalled(&server->liveness, clock_monotonic_ns(), &status);
    buffer_clear(&text);
    status_write(&status, &text);
    look();
}

/* The value of a key that must be there. */
static const char *value_of(const char *key)
{
    static char value[512];
    char start[KEY_SIZE + 3];
    (void)snprintf(start, sizeof(start), "\r\n%s:", key);
    const char *found = strstr((const char *)text.data, start);
    ck_assert_msg(found != NULL, "missing: %s", key);
    found += strlen(start);
    size_t size = strcspn(found, "\r");
    ck_assert_uint_lt(size, sizeof(value));
    memcpy(value, found, size);
    value[size] = '\0';
    return value;
}

#define CK_VALUE(key, wanted) ck_assert_str_eq(value_of(key), (wanted))

/* ---- a leader ---- */

static struct leader_pending lead;

static void begin_leading(void)
{
    with_kv = true;
    begin("1");
    server->raft.commit_index = server->raft.log.last_index;
    adopt_term(&server->raft, 2);
    server->raft.leader = 1;
    pending_begin(&server->raft, &lead, clock_monotonic_ns());
    lead.room_bytes = lead.room_soon_bytes = MIB;
    ck_assert(server_save(server));
    server_enter(server, RAFT_LEADER, "a test");
}

static void end_leading(void)
{
    command_list_fail(&lead.writes, COMMAND_STOPPING);
    command_list_fail(&lead.reads, COMMAND_STOPPING);
    if (lead.order != NULL)
        command_fail(lead.order, COMMAND_STOPPING);
    end();
    with_kv = false;
}

static void write_two_read_one(void)
{
    enum command_failure why;
    for (u64 slot = 1; slot <= 2; slot++)
        ck_assert_int_eq(pending_take_write(&server->raft, &lead,
                                            command_of('A', COMMAND_WRITE, slot, "x"), &why),
                         PENDING_APPENDED);
    pending_take_read(&server->raft, &lead, command_of('B', COMMAND_READ, 1, "x"), 0);
}

static void send_peer_2_a_snapshot(void)
{
    struct progress *progress = leadership_peer(&lead.leadership, 2);
    progress->mode = PROGRESS_SNAPSHOT;
    progress->snapshot = (struct snapshot_name){{1, 1}, 500, 77};
    progress->snapshot_offset = 100;
}

/* ---- server_take_status ---- */

START_TEST(server_take_status__masks_control_characters_in_addresses)
{
    begin("1 1");
    struct member *member = &server->raft.configuration.members[1];
    (void)snprintf(member->peer_address, ADDRESS_SIZE, "a\r\nb:1");
    (void)snprintf(member->client_address, ADDRESS_SIZE, "\033[7m:2");
    describe(NULL);
    ck_assert_ptr_nonnull(strstr(value_of("raft_member_2"), "peer=a??b:1,client=?[7m:2,"));
    end();
}
END_TEST

START_TEST(server_take_status__of_a_follower)
{
    begin("1 1");
    server->raft.leader = 3;
    server->raft.voted_for = 2;
    struct command *command = command_of('A', COMMAND_WRITE, 1, "x");
    command_list_put(&server->parked, command);
    describe(NULL);
    CK_VALUE("raft_id", "1");
    CK_VALUE("raft_design", "per-state");
    CK_VALUE("raft_state", "follower");
    CK_VALUE("raft_current_term", "1");
    CK_VALUE("raft_voted_for", "2");
    CK_VALUE("raft_leader_id", "3");
    CK_VALUE("raft_start_count", "1");
    CK_VALUE("raft_directory_id", "000000000000004d");
    CK_VALUE("raft_parked_commands", "1");
    CK_VALUE("raft_machine_digest", "0000000000001234");
    CK_VALUE("raft_commit_index", "1");
    CK_VALUE("raft_last_applied", "1");
    CK_VALUE("raft_last_index", "2");
    CK_VALUE("raft_last_term", "1");
    CK_VALUE("raft_last_entry", "command");
    CK_VALUE("raft_durable_index", "2");
    u64 segments = strtoull(value_of("raft_log_segments"), NULL, 10); /* the next one may be made */
    ck_assert(segments == 1 || segments == 2);
    ck_assert_uint_eq(strtoull(value_of("raft_log_disk_bytes"), NULL, 10), segments * 64 * KIB);
    ck_assert_uint_eq(strtoull(value_of("raft_disk_bytes"), NULL, 10), segments * 64 * KIB);
    CK_VALUE("raft_full", "0");
    CK_VALUE("raft_repairing", "0");
    CK_VALUE("raft_may_vote", "1");
    CK_VALUE("raft_unrecognised_servers", "0");
    CK_VALUE("raft_members", "3");
    CK_VALUE("raft_member_2", "peer=host:1,client=host:2,voter=1,directory=0000000000000000,"
                              "readmitted=0,change=0,becomes=-");
    CK_VALUE("raft_snapshot_index", "0");
    CK_VALUE("raft_snapshot_going_on", "0");
    ck_assert(!keys_have(&exact, "raft_waiting_writes")); /* a leader's */
    ck_assert(!keys_have(&exact, "raft_peer_2"));
    ck_assert(!keys_have(&exact, "raft_acked_through_index"));
    end();
}
END_TEST

static u64 trails_ms(void)
{
    describe(NULL);
    return strtoull(value_of("raft_trails_ms"), NULL, 10);
}

/* Waits until the clock has gone on by so much. */
static void pass_ms(u64 ms)
{
    u64 until_ns = clock_monotonic_ns() + ms * NS_PER_MS;
    while (clock_monotonic_ns() < until_ns)
        continue;
}

START_TEST(server_take_status__for_how_long_it_trails)
{
    begin("1 1");
    server->raft.heard_commit_index = 5;
    server->raft.last_applied = 1;
    (void)trails_ms();
    pass_ms(20);
    ck_assert_uint_ge(trails_ms(), 20);
    /* What was committed then is applied: what came since is new. */
    server->raft.heard_commit_index = 9;
    server->raft.last_applied = 5;
    pass_ms(20);
    ck_assert_uint_eq(trails_ms(), 0);
    CK_VALUE("raft_known_commit_index", "9");
    pass_ms(20);
    ck_assert_uint_ge(trails_ms(), 20);
    server->raft.last_applied = 9;
    ck_assert_uint_eq(trails_ms(), 0);
    server->raft.last_applied = 1; /* as it is */
    end();
}
END_TEST

START_TEST(server_take_status__of_a_leader)
{
    begin_leading();
    write_two_read_one();
    describe(&lead);
    CK_VALUE("raft_state", "leader");
    CK_VALUE("raft_leader_id", "1");
    CK_VALUE("raft_last_index", "4");
    CK_VALUE("raft_durable_index", "2");
    CK_VALUE("raft_waiting_writes", "2");
    CK_VALUE("raft_waiting_reads", "1");
    CK_VALUE("machine_keys", "0");
    ck_assert(!keys_have(&exact, "raft_peer_1")); /* itself */
    ck_assert(!keys_have(&exact, "raft_transfer_to"));
    const char *peer = value_of("raft_peer_2");
    static const char *const wanted[] = {
        "mode=probe", "match=0",    "next=2", "trails=4",   "in_flight_bytes=0", "contact_ms=",
        "gone=0",     "no_space=0", "full=0", "set_back=0", "recognised=1"};
    for (size_t i = 0; i < ARRAY_LENGTH(wanted); i++)
        ck_assert_msg(strstr(peer, wanted[i]) != NULL, "no %s in %s", wanted[i], peer);
    ck_assert_ptr_null(strstr(peer, "snapshot_offset"));
    end_leading();
}
END_TEST

START_TEST(server_take_status__of_a_peer_that_gets_a_snapshot_and_of_a_transfer)
{
    begin_leading();
    send_peer_2_a_snapshot();
    lead.transfer.target = 3;
    describe(&lead);
    const char *peer = value_of("raft_peer_2");
    ck_assert_ptr_nonnull(strstr(peer, "mode=snapshot"));
    ck_assert_ptr_nonnull(strstr(peer, ",snapshot_offset=100,snapshot_bytes=500"));
    CK_VALUE("raft_transfer_to", "3");
    end_leading();
}
END_TEST

START_TEST(server_take_status__while_the_log_is_repaired)
{
    begin("1 1");
    server->raft.acked_through = (struct entry_id){7, 5};
    describe(NULL);
    CK_VALUE("raft_repairing", "1");
    CK_VALUE("raft_acked_through_term", "7");
    CK_VALUE("raft_acked_through_index", "5");
    CK_VALUE("raft_missing_entries", "3");
    server->raft.acked_through.index = 1; /* the log is long enough, and of an older term */
    describe(NULL);
    CK_VALUE("raft_missing_entries", "0");
    server->raft.acked_through.index = LOST_INDEX;
    describe(NULL);
    CK_VALUE("raft_acked_through_index", "unknown");
    CK_VALUE("raft_missing_entries", "unknown");
    end();
}
END_TEST

START_TEST(server_take_status__while_and_after_a_snapshot_is_taken)
{
    begin_leading();
    server->snapshot.wanted = true;
    ck_assert(server_flush(server, NULL));
    describe(&lead);
    CK_VALUE("raft_snapshot_going_on", "1");
    ck_assert_uint_eq(strtoull(value_of("raft_snapshot_written_bytes"), NULL, 10),
                      server->snapshot.pace.handed_bytes);
    take_snapshot();
    describe(&lead);
    CK_VALUE("raft_snapshot_going_on", "0");
    CK_VALUE("raft_snapshot_written_bytes", "0");
    CK_VALUE("raft_snapshots_taken", "1");
    CK_VALUE("raft_snapshot_index", "1");
    CK_VALUE("raft_snapshot_term", "1");
    ck_assert_str_ne(value_of("raft_snapshot_bytes"), "0");
    ck_assert_str_ne(value_of("raft_snapshot_syncs"), "0");
    u64 disk_bytes = strtoull(value_of("raft_log_disk_bytes"), NULL, 10);
    ck_assert_uint_eq(strtoull(value_of("raft_disk_bytes"), NULL, 10),
                      disk_bytes + server->raft.snapshot.size);
    end_leading();
}
END_TEST

START_TEST(server_take_status__of_a_snapshot_that_comes_in)
{
    begin("1");
    server->raft.incoming = (struct incoming_snapshot){.name = {{2, 9}, 400, 1}, .received = 150};
    describe(NULL);
    CK_VALUE("raft_snapshot_incoming_bytes", "150");
    CK_VALUE("raft_snapshot_incoming_size", "400");
    end();
}
END_TEST

/* Both sides of distrust: whom it does not recognise, and that others do not recognise it. */
START_TEST(server_take_status__of_servers_that_are_not_recognised)
{
    begin("1");
    struct identity shown = {.directory_id = 33, .start_count = 1, .starts = {5}};
    (void)trust_meet(&server->raft, 3, &shown);
    (void)trust_lost(&server->raft, 3, DISTRUST_LOST_ENTRIES);
    server->raft.trust.own.non_voter = true;
    describe(NULL);
    CK_VALUE("raft_may_vote", "0");
    CK_VALUE("raft_unrecognised_servers", "1");
    CK_VALUE("raft_unrecognised_3", distrust_words(DISTRUST_LOST_ENTRIES));
    end();
}
END_TEST

START_TEST(server_take_status__durations_are_counted_in_us)
{
    begin("1");
    server_begin_round(server);
    log_add(&server->raft.log, "1");
    ck_assert(server_save(server));
    server_end_round(server);
    describe(NULL);
    ck_assert_uint_ge(strtoull(value_of("raft_syncs"), NULL, 10), 1);
    CK_VALUE("raft_loop_rounds", "1");
    u64 mean = strtoull(value_of("raft_loop_us_mean"), NULL, 10);
    u64 max = strtoull(value_of("raft_loop_us_max"), NULL, 10);
    ck_assert_uint_eq(max, server->loop_time.rounds.max_ns / NS_PER_US);
    ck_assert_uint_le(mean, max);
    for (size_t i = 0; i < ARRAY_LENGTH(durations); i++) {
        char key[KEY_SIZE];
        (void)snprintf(key, sizeof(key), "raft_metadata_us_%s", durations[i]);
        (void)value_of(key);
    }
    end();
}
END_TEST

/* ---- the manual ---- */

/* Everything that a server may say, said once, against everything that is explained. */
START_TEST(readme__explains_each_key_and_no_other)
{
    begin_leading();
    write_two_read_one();
    send_peer_2_a_snapshot();
    lead.transfer.target = 3;
    struct identity shown = {.directory_id = 33, .start_count = 1, .starts = {5}};
    (void)trust_meet(&server->raft, 3, &shown);
    (void)trust_lost(&server->raft, 3, DISTRUST_LOST_ENTRIES);
    server->raft.acked_through = (struct entry_id){7, 5};
    struct election_news news = {.kind = NEWS_VOTE_GIVEN, .peer = 3, .why = "its log is behind"};
    elections_tell(server, &news);
    describe(&lead);
    describe_stall();
    struct keys explained = of_readme();
    for (u32 i = 0; i < so_far.count; i++)
        ck_assert_msg(keys_have(&explained, so_far.names[i]), "docs/metrics.md lacks %s",
                      so_far.names[i]);
    for (u32 i = 0; i < explained.count; i++)
        ck_assert_msg(keys_have(&so_far, explained.names[i]), "docs/metrics.md explains %s",
                      explained.names[i]);
    end_leading();
}
END_TEST

/* ---- server_note_status ---- */

START_TEST(server_note_status__leaves_a_copy_when_somebody_looks)
{
    begin("1");
    server_note_status(server, NULL);
    describe_stall();
    ck_assert(!keys_have(&exact, "raft_id")); /* nobody does */
    atomic_store(&server->liveness.watched, true);
    server_note_status(server, NULL);
    describe_stall();
    CK_VALUE("raft_id", "1");
    CK_VALUE("raft_stalled_on", "work");
    end();
}
END_TEST

START_TEST(server_note_status__pauses_cannot_keep_a_stuck_follower_fresh)
{
    begin("1");
    server->raft.heard_commit_index = 9; /* it never stores these entries */
    server_note_status(server, NULL);
    u64 stale_ns = atomic_load(&server->liveness.stale_ns);
    u64 now_ns = stale_ns - NS_PER_MS;
    for (u32 seconds = 0; seconds < 100; seconds++, now_ns += NS_PER_S) {
        long_work_pause_clients(server, NS_PER_S, now_ns);
        server_note_status(server, NULL);
    }
    ck_assert_uint_eq(atomic_load(&server->liveness.stale_ns), stale_ns + PAUSE_NS_MAX);
    end();
}
END_TEST

START_TEST(server_note_status__a_pause_counts_only_after_the_state_was_fresh)
{
    begin("1");
    u64 fresh_ns = 100 * NS_PER_S;
    server->loop_time.began_ns = fresh_ns;
    server->raft.heard_commit_index = 9; /* it never stores these entries */
    server_note_status(server, NULL);
    u64 stale_ns = atomic_load(&server->liveness.stale_ns);
    long_work_pause_clients(server, 30 * NS_PER_S, fresh_ns + 2 * NS_PER_MS);
    server_note_status(server, NULL);
    ck_assert_uint_eq(atomic_load(&server->liveness.stale_ns), stale_ns + 2 * NS_PER_MS);
    end();
}
END_TEST

UNIT_MAIN("status")
