/* check_replica_install.c - a leader's snapshot takes the place of log and machine, with a real
 * file, thread and store. The rule of each piece is check_install.c's. */
#include "server/replica/snapshots/install.h"

#include "test/unit/support/server_unit.h"

enum { PIECE = 100 };

static const struct kv_limits limits = {
    .key_bytes_max = 1000, .value_bytes_max = 1000, .answer_bytes_max = 1000};

static struct snapshot_name name; /* of the leader's snapshot */
static struct buffer file;        /* its bytes */
static u64 digest;                /* of the state in it */

static u64 digest_now(void)
{
    return server->machine->ops->digest(server->machine);
}

/* SET key x, committed and applied. */
static void set(const char *key)
{
    struct kv_argument arguments[] = {{(const u8 *)key, (u32)strlen(key)}, {(const u8 *)"x", 1}};
    u8 bytes[256];
    kv_command_encode(&limits, KV_SET, arguments, 2, bytes);
    struct entry entry = {.id.term = 1,
                          .type = ENTRY_COMMAND,
                          .version = ENTRY_VERSION,
                          .payload = bytes,
                          .payload_size = (u32)kv_command_size(arguments, 2)};
    server->raft.commit_index = log_append(&server->raft.log, &entry, NULL, 0);
    ck_assert(server_flush(server, NULL));
}

/* A server has taken a snapshot of its entries 1 to 4, and is gone; a follower begins, with these
 * entries. */
static void begin_with_file(const char *terms)
{
    char path[SNAPSHOT_PATH_SIZE];
    with_kv = true;
    begin("1");
    set("a");
    set("b");
    set("c");
    take_snapshot();
    name = server->raft.snapshot;
    digest = digest_now();
    snapshot_path(name.last, path);
    const struct memory_content *content = memory_content_of(disk, path);
    buffer_init(&file);
    buffer_append(&file, content->data, content->size);
    ck_assert_uint_eq(file.size, name.size);
    end();
    begin(terms);
    ck_assert_uint_ne(digest_now(), digest);
}

static void end_with_file(void)
{
    end();
    buffer_deinit(&file);
    with_kv = false;
}

/* Server 2, the leader, sends what comes next; returns the reply. */
static struct install_reply send_from(u64 offset)
{
    const char *why = "";
    u32 size = (u32)u64_min(PIECE, file.size - offset);
    struct message piece = {.kind = MESSAGE_INSTALL_SNAPSHOT, .from = 2, .to = 1, .term = 1};
    piece.as.install_request = (struct install_request){
        .last = name.last, .size = name.size, .checksum = name.checksum, .offset = offset};
    struct block *block = block_create_copy(file.data + offset, size);
    piece.spans[piece.span_count++] = span_of(block, block->data, size);
    block_release(block);
    ck_assert_msg(server_take_piece(server, &piece, clock_monotonic_ns(), &why), "%s", why);
    message_release(&piece);
    outbox_send_all(&server->outbox, &transport);
    return newest(MESSAGE_INSTALL_SNAPSHOT_REPLY)->as.install_reply;
}

/* The next news of the snapshots' thread, and what the server makes of it. */
static enum snapshot_news take_news(void)
{
    u64 now_ns;
    u64 deadline_ns = clock_monotonic_ns() + 20 * NS_PER_S;
    const struct mail *mail;
    do {
        (void)server_collect(server, deadline_ns, &now_ns);
        ck_assert_msg(now_ns < deadline_ns, "no news; said: %s", said);
    } while ((mail = server_next_mail(server)) == NULL);
    ck_assert_int_eq(mail->kind, MAIL_SNAPSHOT);
    enum snapshot_news news = mail->as.snapshot.news;
    server_take_snapshot_news(server, &mail->as.snapshot);
    return news;
}

static enum snapshot_news send_all(void)
{
    for (u64 offset = 0; offset < file.size; offset += PIECE)
        (void)send_from(offset);
    return take_news();
}

/* ---- server_take_piece ---- */

START_TEST(server_take_piece__each_reply_says_which_byte_is_wanted_next)
{
    begin_with_file("1");
    ck_assert_uint_gt(file.size, 2 * PIECE);
    ck_assert_uint_eq(send_from(0).next_offset, PIECE);
    ck_assert_uint_eq(send_from(PIECE).next_offset, 2 * PIECE);
    ck_assert_uint_eq(send_from(0).next_offset, 2 * PIECE); /* a copy that came late */
    ck_assert_uint_eq(server->raft.leader, 2);
    end_with_file();
}
END_TEST

/* ---- server_take_snapshot_news ---- */

START_TEST(server_take_snapshot_news__the_snapshot_takes_the_place_of_log_and_machine)
{
    begin_with_file("1");
    ck_assert_int_eq(send_all(), SNAPSHOT_RECEIVED);
    ck_assert_uint_eq(digest_now(), digest);
    ck_assert_uint_eq(server->raft.last_applied, 4);
    ck_assert_uint_eq(server->raft.log.base.index, 4);
    ck_assert_str_eq(terms_of(&server->raft.log), "");
    CK_SAID("installed the snapshot of entry 4 of term 1");
    ck_assert_uint_eq(server->snapshot.installed, 1);
    end_with_file();
}
END_TEST

/* The log on disk begins anew, so that a crash right then finds a snapshot and what follows it. */
START_TEST(server_take_snapshot_news__a_power_cut_behind_it_finds_the_new_state)
{
    struct server_options options = founded_options(DESIGN_PER_STATE);
    begin_with_file("1");
    ck_assert_int_eq(send_all(), SNAPSHOT_RECEIVED);
    struct memory_vfs *after = memory_crash(disk, NULL, NULL, false);
    end();
    disk = after;
    disk->vfs.ops = &disk_ops;
    start(&options);
    ck_assert_uint_eq(digest_now(), digest);
    ck_assert_uint_eq(server->raft.log.last_index, 4);
    end_with_file();
}
END_TEST

START_TEST(server_take_snapshot_news__a_log_that_goes_on_behind_it_stays)
{
    begin_with_file("1 1 1 1 1 1");
    ck_assert_int_eq(send_all(), SNAPSHOT_RECEIVED);
    ck_assert_uint_eq(digest_now(), digest);
    ck_assert_uint_eq(server->raft.log.last_index, 6);
    ck_assert_uint_eq(server->raft.last_applied, 4);
    end_with_file();
}
END_TEST

/* It was deposed, elected and had all entries, while the file was verified. */
START_TEST(server_take_snapshot_news__a_leader_needs_nobodys_snapshot)
{
    begin_with_file("1");
    u64 before = digest_now();
    server->state = RAFT_LEADER;
    ck_assert_int_eq(send_all(), SNAPSHOT_RECEIVED);
    ck_assert_uint_eq(digest_now(), before);
    ck_assert_uint_eq(server->snapshot.installed, 0);
    server->state = RAFT_FOLLOWER;
    end_with_file();
}
END_TEST

START_TEST(server_take_snapshot_news__a_damaged_file_is_wanted_from_its_beginning)
{
    begin_with_file("1");
    u64 before = digest_now();
    file.data[file.size / 2] ^= 1;
    ck_assert_int_eq(send_all(), SNAPSHOT_NOT_RECEIVED);
    ck_assert_uint_eq(digest_now(), before);
    file.data[file.size / 2] ^= 1;
    ck_assert_uint_eq(send_from(PIECE).next_offset, 0);
    end_with_file();
}
END_TEST

START_TEST(server_take_snapshot_news__a_disk_that_cannot_begin_the_log_anew_stops_it)
{
    begin_with_file("1");
    disk_fails = "sync log";
    ck_assert_int_eq(send_all(), SNAPSHOT_RECEIVED);
    CK_SAID("stopping: ");
    ck_assert(!server_flush(server, NULL));
    end_with_file();
}
END_TEST

/* ---- server_write_piece ---- */

START_TEST(server_write_piece__a_machine_without_snapshots_takes_none)
{
    begin_with_file("1");
    end();
    with_kv = false;
    begin("1");
    ck_assert_uint_eq(send_from(0).next_offset, PIECE);
    ck_assert_uint_eq(send_from(PIECE).next_offset, 0);
    end_with_file();
}
END_TEST

/* ---- when memory is short ---- */

static void begin_short_of_memory(void)
{
    begin_with_file("1");
    set("old");
    server->raft.capacity.memory_bytes = MIB;
}

/* Receives the file, lets `change` alter it on disk, and only then installs it. */
static void install_after(void (*change)(struct memory_content *content))
{
    char path[SNAPSHOT_PATH_SIZE];
    u64 now_ns;
    const struct mail *mail;
    for (u64 offset = 0; offset < file.size; offset += PIECE)
        (void)send_from(offset);
    while ((mail = server_next_mail(server)) == NULL)
        (void)server_collect(server, UINT64_MAX, &now_ns);
    ck_assert_int_eq(mail->as.snapshot.news, SNAPSHOT_RECEIVED);
    ck_assert_uint_eq(kv_key_count(server->snapshot.thread.machine), 0);
    ck_assert_uint_eq(kv_key_count(server->machine), 1);
    snapshot_path(name.last, path);
    if (change != NULL)
        change(memory_content_of(disk, path));
    server_take_snapshot_news(server, &mail->as.snapshot);
}

static void corrupt_header(struct memory_content *content)
{
    content->data[0] ^= 1;
}

static void corrupt_end(struct memory_content *content)
{
    content->data[content->size - 1] ^= 1;
}

START_TEST(reload__loads_only_after_the_file_is_durable)
{
    begin_short_of_memory();
    install_after(NULL);
    ck_assert_uint_eq(digest_now(), digest);
    end_with_file();
}
END_TEST

START_TEST(reload__a_corrupt_transfer_keeps_the_state)
{
    begin_short_of_memory();
    file.data[file.size - 1] ^= 1;
    ck_assert_int_eq(send_all(), SNAPSHOT_NOT_RECEIVED);
    ck_assert_uint_eq(kv_key_count(server->machine), 1);
    end_with_file();
}
END_TEST

START_TEST(reload__an_unreadable_file_is_requested_again)
{
    begin_short_of_memory();
    install_after(corrupt_header);
    ck_assert(server_flush(server, NULL));
    install_after(NULL);
    ck_assert_uint_eq(digest_now(), digest);
    end_with_file();
}
END_TEST

START_TEST(reload__an_error_after_freeing_stops_the_server)
{
    begin_short_of_memory();
    install_after(corrupt_end);
    ck_assert(!server_flush(server, NULL));
    CK_SAID("stopping: load the received snapshot");
    end_with_file();
}
END_TEST

UNIT_MAIN("replica_install")
