/* check_kv_random.c - random numbers are independent and uniform, however calls share their index,
 * their time or their entry. */
#include "test/unit/support/kv_log_unit.h"

constexpr u32 CALLS = 2000;
constexpr u32 CELLS = 8;
/* A chi-squared value with 63 degrees of freedom exceeds this once in 10^6. */
constexpr double CHI_SQUARED_MAX = 132;

static const struct kv_limits ample = {KIB, MIB, MIB};
static u64 wall_us;
static struct buffer reply;

/* The ways in which consecutive calls can relate to each other. */
enum spacing : u8 { IN_STEP, SAME_TIME, ONE_ENTRY, ONE_READ_ROUND, TWO_SERVERS, SPACINGS };

static void encode_call(struct buffer *to, const char *text, bool is_queued)
{
    const struct kv_origin origin = {
        .extended = true, .wall_us = wall_us, .script = {KIB, MIB, KV_STEPS_LEAST, 64 * MIB}};
    struct kv_argument words[ARGUMENTS_MAX];
    u32 count = 0;
    for (size_t size; *text != '\0'; text += size + (text[size] == '|')) {
        size = strcspn(text, "|");
        words[count++] = (struct kv_argument){(const u8 *)text, (u32)size};
    }
    enum kv_command command = kv_command_find(words->data, words->size)->command;
    if (is_queued) {
        kv_transaction_add_from(to, &ample, &origin, command, words + 1, count - 1);
        return;
    }
    size_t size = kv_origin_encoded_size(&origin, words + 1, count - 1);
    kv_origin_encode(&ample, &origin, command, words + 1, count - 1, buffer_reserve(to, size));
    to->size += size;
}

/* The words of `text` are separated by '|'. Appends to `reply`. */
static void write_to(struct machine *machine, const char *text)
{
    struct buffer entry = {0};
    encode_call(&entry, text, false);
    machine->ops->apply(machine, &context, entry.data, entry.size, &reply);
    buffer_deinit(&entry);
}

static void read_at(struct machine *machine, server_id server, const char *text)
{
    struct machine_context now = context;
    struct buffer request = {0};
    now.id.term = 0;
    now.taker = server;
    encode_call(&request, text, false);
    machine->ops->read(machine, &now, request.data, request.size, &reply);
    buffer_deinit(&request);
}

static void write_transaction(const char *text)
{
    struct buffer commands = {0};
    struct buffer entry = {0};
    for (u32 i = 0; i < CALLS; i++)
        encode_call(&commands, text, true);
    size_t size = kv_transaction_size(&(struct buffer){0}, &commands);
    kv_transaction_encode(&ample, &(struct buffer){0}, &commands, buffer_reserve(&entry, size));
    store->ops->apply(store, &context, entry.data, size, &reply);
    buffer_deinit(&commands);
    buffer_deinit(&entry);
}

/* Database 0 gets the eight keys "#a" to "#h". The first three are collections of those names. */
static struct machine *filled_store(void)
{
    struct machine *machine = kv_create();
    write_to(machine, "eval|for i = 0, 7 do local name = '#' .. string.char(97 + i) "
                      "redis.call('sadd', '#a', name) redis.call('hset', '#b', name, 1) "
                      "redis.call('zadd', '#c', i, name) "
                      "if i > 2 then redis.call('set', name, 1) end end|0");
    return machine;
}

static void begin(u32 level)
{
    context = (struct machine_context){.id = {1, 4096}, .time_ns = 1 << 20, .level = level};
    wall_us = 1 << 30;
    store = filled_store();
    buffer_clear(&reply);
}

static void call_repeatedly(const char *text, enum spacing spacing)
{
    struct machine *second = filled_store();
    buffer_clear(&reply);
    if (spacing == ONE_ENTRY)
        write_transaction(text);
    for (u32 i = 0; i < CALLS && spacing != ONE_ENTRY; i++) {
        context.id.index += spacing == IN_STEP || spacing == SAME_TIME;
        context.time_ns += spacing == IN_STEP;
        wall_us += spacing == IN_STEP;
        if (spacing == IN_STEP || spacing == SAME_TIME)
            write_to(store, text);
        else if (spacing == TWO_SERVERS && i % 2 == 1)
            read_at(second, 2, text);
        else
            read_at(store, 1, text);
    }
    second->ops->destroy(second);
}

/* Of the pairs of consecutive names in `reply`. It is large if they are biased or correlated. */
static double chi_squared(u32 expected_count)
{
    u32 pairs[CELLS * CELLS] = {0};
    u32 count = 0;
    u32 pair = 0;
    for (size_t at = 0; at < reply.size; at++) {
        if (reply.data[at] != '#')
            continue;
        ck_assert_uint_lt((u32)reply.data[at + 1] - 'a', CELLS);
        pair = pair % CELLS * CELLS + reply.data[at + 1] - 'a';
        pairs[pair] += count++ % 2;
    }
    ck_assert_uint_eq(count, expected_count);
    double mean = count / 2.0 / (CELLS * CELLS);
    double sum = 0;
    for (u32 i = 0; i < CELLS * CELLS; i++)
        sum += (pairs[i] - mean) * (pairs[i] - mean) / mean;
    return sum;
}

START_TEST(draws__are_independent_and_uniform)
{
    static const char *const calls[] = {
        "eval_ro|return '#' .. string.char(96 + math.random(8))|0",
        "eval|return '#' .. string.char(97 + math.floor(math.random() * 8))|0",
        "eval_ro|return redis.call('randomkey')|0",
        "eval_ro|return redis.call('srandmember', '#a')|0",
        "eval|local name = redis.call('spop', '#a') redis.call('sadd', '#a', name) return name|0",
        "randomkey",
        "srandmember|#a",
        "srandmember|#a|1",
        "hrandfield|#b|-1",
        "zrandmember|#c"};
    for (size_t i = 0; i < ARRAY_LENGTH(calls); i++) {
        bool writes = strncmp(calls[i], "eval|", 5) == 0;
        enum spacing end = writes ? ONE_READ_ROUND : SPACINGS;
        for (enum spacing spacing = 0; spacing < end; spacing++) {
            begin(FEATURE_NEWEST);
            call_repeatedly(calls[i], spacing);
            double value = chi_squared(CALLS);
            ck_assert_msg(value < CHI_SQUARED_MAX, "%s, spacing %u: %.0f", calls[i], spacing,
                          value);
            close_store();
        }
    }
    buffer_deinit(&reply);
}
END_TEST

static u64 distinct_ids(u32 level, u32 calls)
{
    begin(level);
    for (u32 i = 0; i < calls; i++) {
        context.id.index++;
        wall_us++;
        buffer_clear(&reply);
        write_to(store, "eval|redis.call('set', ('%.17g'):format(math.random()), 1)|0");
    }
    u64 count = kv_key_count(store) - CELLS;
    close_store();
    buffer_deinit(&reply);
    return count;
}

/* A seed of 32 bits would repeat about five times in so many calls. */
START_TEST(math_random__repeats_only_at_earlier_levels)
{
    ck_assert_uint_eq(distinct_ids(FEATURE_NEWEST, 200000), 200000);
    ck_assert_uint_eq(distinct_ids(FEATURE_DUE_KEYS, 1000), 1);
}
END_TEST

START_TEST(math_randomseed__selects_the_sequence_of_redis_for_one_script)
{
    static const char seeded[] = ":171\r\n";
    begin(FEATURE_NEWEST);
    for (u32 i = 0; i < 2; i++) {
        context.id.index++;
        buffer_clear(&reply);
        write_to(store, "eval|math.random() math.randomseed(0) return math.random(1000)|0");
        ck_assert_uint_eq(reply.size, strlen(seeded));
        ck_assert_mem_eq(reply.data, seeded, reply.size);
    }
    call_repeatedly("eval|return '#' .. string.char(96 + math.random(8))|0", ONE_ENTRY);
    ck_assert(chi_squared(CALLS) < CHI_SQUARED_MAX);
    close_store();
    buffer_deinit(&reply);
}
END_TEST

/* A key that follows many due ones in its table must not inherit their share. */
START_TEST(randomkey__is_uniform_during_a_backlog)
{
    begin(FEATURE_NEWEST);
    context.id.index++;
    write_to(store, "eval|for i = 1, 100 do redis.call('set', i, 1, 'px', 1) end|0");
    context.id.index++;
    context.time_ns += NS_PER_S;
    write_to(store, "del|missing");
    ck_assert(kv_has_backlog(kv_of(store)));
    call_repeatedly("randomkey", ONE_READ_ROUND);
    ck_assert(chi_squared(CALLS) < CHI_SQUARED_MAX);
    close_store();
    buffer_deinit(&reply);
}
END_TEST

UNIT_MAIN("kv_random")
