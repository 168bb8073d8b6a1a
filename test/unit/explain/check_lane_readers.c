/* check_lane_readers.c - whatever reads the log finds a command inside a lane's envelope. */
#include <unistd.h>

#include "common/value.h"
#include "server/clients/access/redact.h"
#include "test/unit/support/kv_transaction_unit.h"
#include "tools/lib/explain/entries.h"
#include "tools/raftctl/backup/logged_write.h"

/* The text is a command, a transaction if it contains ';', or empty. Valid until the next call. */
static struct entry entry_of(enum kv_lane_use use, const char *text)
{
    static u8 payload[512];
    struct buffer body = encode(text);
    size_t skipped = strchr(text, ';') != nullptr ? 0 : KV_TRANSACTION_HEAD_SIZE + sizeof(u32);
    size_t size = body.size - u64_min(skipped, body.size);
    kv_lane_entry_encode(&(struct kv_lane_entry){.use = use, .lane = 255, .epoch = 2, .offset = 9},
                         payload);
    memcpy(payload + KV_LANE_SIZE, body.data + body.size - size, size);
    buffer_deinit(&body);
    return (struct entry){.id = {1, 1},
                          .type = ENTRY_COMMAND,
                          .payload = payload,
                          .payload_size = KV_LANE_SIZE + (u32)size};
}

static void assert_shown(struct entry entry, const char *expected)
{
    static struct takers takers;
    char line[512] = "";
    int ends[2];
    int saved = dup(STDOUT_FILENO);
    ck_assert(saved >= 0 && fflush(stdout) == 0 && pipe(ends) == 0);
    ck_assert_int_ge(dup2(ends[1], STDOUT_FILENO), 0);
    show_entry(&entry, &takers, false);
    ck_assert(fflush(stdout) == 0 && dup2(saved, STDOUT_FILENO) >= 0);
    ck_assert_int_gt(read(ends[0], line, sizeof(line) - 1), 0);
    ck_assert_msg(strstr(line, expected) != nullptr, "got %s", line);
    close(ends[0]);
    close(ends[1]);
    close(saved);
}

START_TEST(show_entry__names_the_command_and_its_lane)
{
    assert_shown(entry_of(KV_LANE_ONCE, "set k 1"),
                 "set \"k\" \"1\" (lane 00000000000000ff, epoch 2, position 0, offset 9)");
    assert_shown(entry_of(KV_LANE_ATTEMPT, "lpop q;"), "multi 1: lpop \"q\" (lane ");
    assert_shown(entry_of(KV_LANE_OPEN, ""), "attach (lane ");
}
END_TEST

static void note_write(void *names, const struct logged_write *write)
{
    buffer_append_format(names, "%s ", write->call.info->name);
}

START_TEST(logged_writes_visit__finds_the_writes)
{
    static const char *const texts[] = {"flushall", "", "get k; del k; set k 1"};
    struct buffer names = {};
    for (size_t i = 0; i < ARRAY_LENGTH(texts); i++) {
        const struct entry entry =
            entry_of(texts[i][0] != '\0' ? KV_LANE_ONCE : KV_LANE_OPEN, texts[i]);
        logged_writes_visit(&entry, note_write, &names);
    }
    buffer_append(&names, "", 1);
    ck_assert_str_eq((const char *)names.data, "flushall del set ");
    buffer_deinit(&names);
}
END_TEST

START_TEST(redact_log_reply__hides_a_password_hash)
{
    char hash[KV_PASSWORD_TEXT_SIZE + 1] = "";
    char text[256];
    memset(hash, 'a', KV_PASSWORD_TEXT_SIZE);
    (void)snprintf(text, sizeof(text), "raft.user set bob #%s", hash);
    const struct entry entry = entry_of(KV_LANE_ONCE, text);
    struct buffer reply = {};
    record_encode(&entry, value_bytes_reserve(&reply, record_size_of(&entry)));
    ck_assert_ptr_nonnull(memmem(reply.data, reply.size, hash, 16));
    redact_log_reply(reply.data, reply.size);
    ck_assert_ptr_null(memmem(reply.data, reply.size, hash, 16));
    buffer_deinit(&reply);
}
END_TEST

UNIT_MAIN("lane_readers")
