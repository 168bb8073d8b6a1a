/* check_faults.c - tests of server/peers/faults.c, and of what peers do when told of faults. */
#include "server/peers/faults.h"

#include "common/config.h"
#include "test/unit/support/peers_unit.h"

static enum error_code parse(const char *text, struct faults *faults, struct error *error)
{
    char copy[256];
    char *words[CONFIG_WORDS_MAX];
    size_t count;
    (void)snprintf(copy, sizeof(copy), "%s", text);
    ck_assert_int_eq(config_split_words(copy, words, CONFIG_WORDS_MAX, &count, error), ERROR_NONE);
    return faults_parse(words, count, faults, error);
}

START_TEST(faults_parse__reads_what_faults_format_writes)
{
    static const char *const texts[] = {
        "",
        "3 cut",
        "1 loss=5% 2 cut delay=5ms..20ms",
        "clock-rate=1.2",
        "clock-rate=0.01 clock-jump=-1500ms 3 cut",
        "clock-jump=1h 2 cut",
        "2 loss=0.5% duplicate=1% reorder=33.25% corrupt=100% delay=10ms only=append-reply"};
    for (size_t i = 0; i < ARRAY_LENGTH(texts); i++) {
        struct faults faults;
        struct error error;
        struct buffer text;
        buffer_init(&text);
        ck_assert_msg(parse(texts[i], &faults, &error) == ERROR_NONE, "%s", error.text);
        faults_format(&faults, &text);
        buffer_append(&text, "", 1);
        ck_assert_str_eq((const char *)text.data, texts[i]);
        buffer_deinit(&text);
    }
}
END_TEST

START_TEST(faults_parse__says_what_is_wrong)
{
    static const struct {
        const char *text;
        const char *why;
    } wrong[] = {{"cut", "a server ID"},
                 {"0 cut", "a server ID"},
                 {"1 cut 1 cut", "twice"},
                 {"1 loss=101%", "from 0% to 100%"},
                 {"1 loss=5", "from 0% to 100%"},
                 {"1 delay=soon", "a range like"},
                 {"1 delay=2m", "up to 60s"},
                 {"1 only=love", "kind of message"},
                 {"1 noise=3%", "is not a fault"},
                 {"clock-rate=0", "from 0.01 to 100"},
                 {"clock-jump=400000h", "a year"},
                 {"clock-stop", "clock-rate="},
                 {"1 clock-rate=2", "is not a fault"}};
    for (size_t i = 0; i < ARRAY_LENGTH(wrong); i++) {
        struct faults faults;
        struct error error;
        ck_assert_int_eq(parse(wrong[i].text, &faults, &error), ERROR_CONFIG);
        ck_assert_msg(strstr(error.text, wrong[i].why) != NULL, "%s", error.text);
    }
}
END_TEST

START_TEST(fault_draw__follows_the_chances)
{
    enum { DRAWN = 100000 };
    struct link_fault fault = {
        .to = 2, .loss = 100000, .duplicate = 200000, .corrupt = 10000, .only = MESSAGE_FORWARD};
    struct rng rng;
    rng_init(&rng, 1);
    u64 order_ns = 0;
    u32 lost = 0, twice = 0, damaged = 0;
    for (int i = 0; i < DRAWN; i++) {
        struct fate fate = fault_draw(&fault, &rng, MESSAGE_FORWARD, 5, &order_ns);
        lost += fate.lost;
        twice += fate.twice;
        damaged += fate.damaged;
        ck_assert_uint_eq(fate.due_ns, 0);
        fate = fault_draw(&fault, &rng, MESSAGE_APPEND_ENTRIES, 5, &order_ns);
        ck_assert(!fate.lost && !fate.twice && !fate.damaged);
    }
    ck_assert_uint_ge(lost, DRAWN / 11);
    ck_assert_uint_le(lost, DRAWN / 9);
    ck_assert_uint_ge(twice, DRAWN / 6); /* of those that are not lost */
    ck_assert_uint_le(twice, DRAWN / 5);
    ck_assert_uint_gt(damaged, 0);
    fault.cut = true;
    ck_assert(fault_draw(&fault, &rng, MESSAGE_APPEND_ENTRIES, 5, &order_ns).lost);
}
END_TEST

START_TEST(fault_draw__keeps_the_order_but_of_those_overtaken)
{
    struct link_fault fault = {.to = 2, .delay = {10, 1000000}};
    struct rng rng;
    rng_init(&rng, 1);
    u64 order_ns = 0, before_ns = 0, behind = 0;
    for (u64 now_ns = 1; now_ns < 10000; now_ns++) {
        struct fate fate = fault_draw(&fault, &rng, MESSAGE_FORWARD, now_ns, &order_ns);
        ck_assert_uint_ge(fate.due_ns, u64_max(before_ns, now_ns + 10));
        ck_assert_uint_le(fate.due_ns, now_ns + 1000000);
        before_ns = fate.due_ns;
    }
    fault.reorder = 500000;
    for (u64 now_ns = 1; now_ns < 1000; now_ns++) {
        struct fate fate = fault_draw(&fault, &rng, MESSAGE_FORWARD, now_ns, &order_ns);
        behind += fate.due_ns > order_ns;
    }
    ck_assert_uint_gt(behind, 400);
    ck_assert_uint_lt(behind, 600);
}
END_TEST

static void order(struct node *node, const char *text)
{
    struct faults faults;
    struct error error;
    ck_assert_int_eq(parse(text, &faults, &error), ERROR_NONE);
    peers_spoil(node->peers, &faults);
}

/* The queue fills if its writer gets no CPU meanwhile. */
static void send_when_there_is_room(struct house *house, u64 number)
{
    u64 deadline_ns = clock_monotonic_ns() + 20 * NS_PER_S;
    while (!send_numbered(&house->node[0], 2, number, 100)) {
        ck_assert_uint_lt(clock_monotonic_ns(), deadline_ns);
        usleep(1000);
    }
}

/* Sends the numbers from..to, and takes what comes: how many, and how often one came behind a
 * larger one. The last is sent again until it comes. */
static u32 exchange(struct house *house, u64 count, u32 *overtaken)
{
    u32 came = 0;
    u64 highest = 0;
    for (u64 n = 1; n <= count; n++)
        send_when_there_is_room(house, n);
    order(&house->node[0], "");
    send_when_there_is_room(house, count + 1);
    *overtaken = 0;
    for (u64 n = 0; n != count + 1; came++) {
        n = take_numbered(&house->node[1], 100);
        *overtaken += n < highest;
        highest = u64_max(n, highest);
    }
    return came - 1;
}

START_TEST(peers_spoil__does_what_it_is_told)
{
    struct house *house = house_of_two();
    u32 overtaken;
    order(&house->node[0], "2 cut");
    ck_assert_uint_eq(exchange(house, 100, &overtaken), 0);
    order(&house->node[0], "1 cut 2 duplicate=100%");
    ck_assert_uint_eq(exchange(house, 100, &overtaken), 200);
    ck_assert_uint_eq(overtaken, 0);
    order(&house->node[0], "2 reorder=30%");
    ck_assert_uint_eq(exchange(house, 100, &overtaken), 100);
    ck_assert_uint_gt(overtaken, 0);
    order(&house->node[0], "2 loss=50%");
    u32 came = exchange(house, 1000, &overtaken);
    ck_assert_uint_gt(came, 400);
    ck_assert_uint_lt(came, 600);
    house_destroy(house);
}
END_TEST

START_TEST(peers_spoil__holds_messages_back)
{
    struct house *house = house_of_two();
    order(&house->node[0], "2 delay=50ms..60ms");
    u64 begun_ns = clock_monotonic_ns();
    ck_assert(send_numbered(&house->node[0], 2, 1, 100));
    ck_assert(send_numbered(&house->node[0], 2, 2, 100));
    ck_assert_uint_eq(take_numbered(&house->node[1], 100), 1);
    ck_assert_uint_eq(take_numbered(&house->node[1], 100), 2);
    ck_assert_uint_ge(clock_monotonic_ns(), begun_ns + 50 * NS_PER_MS);
    /* What waits for long goes out when all is well again. */
    order(&house->node[0], "2 delay=60s");
    ck_assert(send_numbered(&house->node[0], 2, 3, 100));
    order(&house->node[0], "");
    ck_assert_uint_eq(take_numbered(&house->node[1], 100), 3);
    house_destroy(house);
}
END_TEST

START_TEST(peers_spoil__damage_ends_the_connection_and_no_more)
{
    struct house *house = house_of_two();
    order(&house->node[0], "2 corrupt=100%");
    ck_assert(send_numbered(&house->node[0], 2, 1, 100));
    mail_destroy(node_take(&house->node[1], MAIL_DISCONNECTED));
    order(&house->node[0], "");
    mail_destroy(node_take(&house->node[0], MAIL_CONNECTED));
    ck_assert(send_numbered(&house->node[0], 2, 2, 100));
    ck_assert_uint_eq(take_numbered(&house->node[1], 100), 2);
    house_destroy(house);
}
END_TEST

UNIT_MAIN("faults")
