/* check_kv_logged_reads.c - a store that executes a logged read equals one that skips it. */
#include "server/kv/kv_transaction.h"
#include "test/unit/support/kv_snapshot_unit.h"

static struct machine *executing;
static struct machine *skipping;

/* Applies "get k" to both stores. Returns whether the command is valid and succeeds. */
static bool apply_to_both(const char *text)
{
    static const struct kv_origin origin = {
        .extended = true, .wall_us = 1000000, .script = {KIB, MIB, 1000000, 16 * MIB}};
    static const struct kv_limits ample = {KIB, MIB, MIB};
    char words[256];
    struct kv_argument arguments[ARGUMENTS_MAX];
    u32 count = 0;
    (void)snprintf(words, sizeof(words), "%s", text);
    const char *name = strtok(words, " ");
    for (const char *word = strtok(NULL, " "); word != NULL; word = strtok(NULL, " "))
        arguments[count++] = (struct kv_argument){(const u8 *)word, (u32)strlen(word)};
    const struct kv_command_info *info = kv_command_find((const u8 *)name, strlen(name));
    struct buffer reply = {0};
    bool succeeds = kv_command_check(&ample, info, arguments, count, &reply);
    if (succeeds) {
        u8 entry[512];
        size_t size = kv_origin_encoded_size(&origin, arguments, count);
        kv_origin_encode(&ample, &origin, info->command, arguments, count, entry);
        context.id.index++;
        context.time_ns += NS_PER_MS;
        executing->ops->apply(executing, &context, entry, size, &reply);
        skipping->ops->apply(skipping, &context, entry, size, NULL);
        succeeds = reply.data[0] != '-';
    }
    buffer_deinit(&reply);
    return succeeds;
}

/* Some of these are random, and one key expires during the following reads. */
static void write_all_types(void)
{
    static const char *const writes[] = {"set string 1",
                                         "set brief 1 px 2",
                                         "rpush list 1 2",
                                         "hset hash 1 2",
                                         "sadd set 1 2 3 4 5 6 7 8",
                                         "spop set 4",
                                         "zadd zset 1 1 2 2",
                                         "xadd stream * 1 2",
                                         "pfadd hll 1",
                                         "eval return(1) 0",
                                         "xreadgroup group g c streams stream >"};
    for (size_t i = 0; i < ARRAY_LENGTH(writes); i++)
        ck_assert_msg(apply_to_both(writes[i]), "%s fails", writes[i]);
}

/* Tries each form of arguments with each key. Returns whether a call has succeeded. */
static bool read_in_all_forms(const char *name)
{
    static const char *const keys[] = {"string", "brief", "list",   "hash", "set",
                                       "zset",   "hll",   "stream", "none"};
    static const char *const forms[][2] = {
        {"", ""},
        {"", "0"},
        {"", "0 -1"},
        {"", "- +"},
        {"", "g"},
        {"", "get u8 0"},
        {"", "fields 1 1"},
        {"0", ""},
        {"1", ""},
        {"0 match", ""},
        {"stream", ""},
        {"groups", ""},
        {"encoding", ""},
        {"streams", "0"},
        {"group g c streams", ">"},
        {"return(redis.call('type',KEYS[1]).ok..math.random()) 1", ""},
        {"930269f31393d0be681588b6ab08dccee7d6bb67 1", ""}};
    bool succeeded = apply_to_both(name);
    for (size_t form = 0; form < ARRAY_LENGTH(forms); form++) {
        for (size_t key = 0; key < ARRAY_LENGTH(keys); key++) {
            char text[256];
            (void)snprintf(text, sizeof(text), "%s %s %s %s", name, forms[form][0], keys[key],
                           forms[form][1]);
            succeeded |= apply_to_both(text);
        }
    }
    return succeeded;
}

static void assert_equal_states(const char *name)
{
    struct buffer states[2] = {{0}};
    take_state(executing, MIB, &states[0]);
    take_state(skipping, MIB, &states[1]);
    ck_assert_msg(states[0].size == states[1].size &&
                      memcmp(states[0].data, states[1].data, states[0].size) == 0 &&
                      executing->ops->digest(executing) == skipping->ops->digest(skipping) &&
                      executing->ops->usage(executing).used_bytes ==
                          skipping->ops->usage(skipping).used_bytes,
                  "the stores differ after %s", name);
    buffer_deinit(&states[0]);
    buffer_deinit(&states[1]);
}

START_TEST(apply__no_read_changes_the_replicated_state)
{
    context.cluster = 7;
    executing = kv_create();
    skipping = kv_create();
    ck_assert(apply_to_both("xgroup create stream g 0 mkstream"));
    for (u32 command = KV_NONE + 1; command < KV_COMMAND_END; command++) {
        const struct kv_command_info *info = kv_command_info((enum kv_command)command);
        if (info->writes)
            continue;
        write_all_types();
        ck_assert_msg(read_in_all_forms(info->name), "no form fits %s", info->name);
        assert_equal_states(info->name);
    }
    executing->ops->destroy(executing);
    skipping->ops->destroy(skipping);
}
END_TEST

/* Reads a transaction of GET and this command. Returns the first byte of the reply. */
static u8 read_transaction_with(enum kv_command command, u32 count)
{
    static const struct kv_limits ample = {KIB, MIB, MIB};
    static const struct kv_origin origin = {.extended = true, .script = {KIB, MIB, MIB, MIB}};
    static const struct kv_argument words[] = {{(const u8 *)"return 1", 8}, {(const u8 *)"0", 1}};
    const struct buffer watched = {0};
    struct buffer commands = {0};
    struct buffer reply = {0};
    u8 body[512];
    kv_transaction_add(&commands, &ample, KV_GET, words, 1);
    kv_transaction_add_from(&commands, &ample, &origin, command, words, count);
    kv_transaction_encode(&ample, &watched, &commands, body);
    executing->ops->read(executing, &context, body, kv_transaction_size(&watched, &commands),
                         &reply);
    u8 first = reply.data[0];
    buffer_deinit(&commands);
    buffer_deinit(&reply);
    return first;
}

START_TEST(read__refuses_a_transaction_that_could_write)
{
    executing = kv_create();
    ck_assert_int_eq(read_transaction_with(KV_SUNION, 2), '*');
    ck_assert_int_eq(read_transaction_with(KV_SET, 2), '-');
    ck_assert_int_eq(read_transaction_with(KV_EVAL_RO, 2), '-');
    ck_assert_uint_eq(kv_key_count(executing), 0);
    executing->ops->destroy(executing);
}
END_TEST

UNIT_MAIN("kv_logged_reads")
