/* check_publications.c - what clients publish on its way between servers: the queue
 * (server/mail/publications.c), the frame, and the way to the peers (server/peers/publication.c).
 */
#include "server/mail/publications.h"

#include "server/peers/peer.h"
#include "test/unit/support/peers_unit.h"

static struct publication *publication_of(const char *channel, const char *message)
{
    size_t channel_size = strlen(channel);
    size_t size = channel_size + strlen(message);
    struct block *block = block_create((u32)size);
    memcpy(block->data, channel, channel_size);
    memcpy(block->data + channel_size, message, size - channel_size);
    return publication_create((struct span){block, block->data, block->size}, (u32)channel_size);
}

static void check_publication(struct publication *publication, const char *channel,
                              const char *message)
{
    ck_assert_ptr_nonnull(publication);
    ck_assert_uint_eq(publication->channel_size, strlen(channel));
    ck_assert_uint_eq(publication->bytes.size, strlen(channel) + strlen(message));
    ck_assert_int_eq(memcmp(publication->bytes.data, channel, strlen(channel)), 0);
    ck_assert_int_eq(memcmp(publication->bytes.data + strlen(channel), message, strlen(message)),
                     0);
    publication_destroy(publication);
}

/* ---- the queue ---- */

static void count_call(void *context)
{
    (*(int *)context)++;
}

START_TEST(publications__wait_in_order_and_within_their_bound)
{
    struct publications publications;
    int calls = 0;
    publications_init(&publications, 3 * (sizeof(struct publication) + 2));
    publications_put(&publications,
                     publication_of("a", "0")); /* nobody is there, nobody misses it */
    publications_serve(&publications, count_call, &calls, NULL);
    ck_assert_ptr_null(publications_take(&publications));
    publications_put(&publications, publication_of("a", "1"));
    publications_put(&publications, publication_of("b", "2"));
    publications_put(&publications, publication_of("c", "3"));
    publications_put(&publications, publication_of("d", "4"));
    ck_assert_int_eq(calls, 1);
    ck_assert_uint_eq(publications_dropped(&publications), 1);
    struct publication *first = publications_take(&publications);
    struct publication *second = first->next;
    struct publication *third = second->next;
    ck_assert_uint_eq(third->next->kind, PUBLICATION_GAP);
    ck_assert_ptr_null(third->next->next);
    publication_destroy(third->next);
    check_publication(first, "a", "1");
    check_publication(second, "b", "2");
    check_publication(third, "c", "3");
    publications_put(&publications, publication_of("e", "5"));
    ck_assert_int_eq(calls, 2);
    publications_serve(&publications, NULL, NULL, NULL);
    ck_assert_ptr_null(publications_take(&publications));
    publications_deinit(&publications);
}
END_TEST

START_TEST(publications__control_messages_pass_a_full_queue)
{
    struct publications publications;
    int calls = 0;
    publications_init(&publications, 1);
    publications_serve(&publications, count_call, &calls, NULL);
    publications_put(&publications, publication_of("a", "1"));
    struct publication *control = publication_of("", "counts");
    control->counts = true;
    publications_put(&publications, control);
    ck_assert_int_eq(calls, 2);
    ck_assert_uint_eq(publications_dropped(&publications), 0);
    check_publication(publications_take_control(&publications), "", "counts");
    check_publication(publications_take(&publications), "a", "1");
    publications_deinit(&publications);
}
END_TEST

static void put_batch(struct publications *publications, const char *text, u64 receipt)
{
    struct publication *batch = publication_of("", text);
    batch->kind = PUBLICATION_BATCH;
    batch->receipt = receipt;
    publications_put(publications, batch);
}

START_TEST(publications__a_port_without_subscribers_is_woken_only_for_a_receipt)
{
    struct publications publications;
    int calls = 0;
    _Atomic bool has_subscribers = false;
    publications_init(&publications, MIB);
    publications_serve(&publications, count_call, &calls, &has_subscribers);
    put_batch(&publications, "needless", 0);
    ck_assert_int_eq(calls, 0);
    put_batch(&publications, "asks", 7);
    check_publication(publications_take(&publications), "", "asks");
    has_subscribers = true;
    put_batch(&publications, "wanted", 0);
    check_publication(publications_take(&publications), "", "wanted");
    ck_assert_int_eq(calls, 2);
    publications_deinit(&publications);
}
END_TEST

/* ---- the frame ---- */

static struct block *frame_with(struct publication *publication)
{
    struct frame_head head;
    publication_encode(publication, &head);
    struct block *frame = block_create(head.size + publication->bytes.size);
    memcpy(frame->data, head.bytes, head.size);
    memcpy(frame->data + head.size, publication->bytes.data, publication->bytes.size);
    publication_destroy(publication);
    return frame;
}

START_TEST(publication_decode__what_was_encoded)
{
    static const char *const texts[][2] = {{"a", "b"}, {"", "b"}, {"a", ""}, {"", ""}};
    for (size_t i = 0; i < ARRAY_LENGTH(texts); i++) {
        struct block *frame = frame_with(publication_of(texts[i][0], texts[i][1]));
        struct publication *got;
        struct error error;
        ck_assert_int_eq(publication_decode(frame, frame->data, frame->size, &got, &error),
                         ERROR_NONE);
        check_publication(got, texts[i][0], texts[i][1]);
        ck_assert_int_eq(publication_decode(NULL, frame->data, frame->size, &got, &error),
                         ERROR_NONE);
        ck_assert_uint_eq(atomic_load(&frame->references), 1);
        check_publication(got, texts[i][0], texts[i][1]);
        block_release(frame);
    }
}
END_TEST

START_TEST(publication_decode__every_damage)
{
    struct block *frame = frame_with(publication_of("channel", "message"));
    struct publication *got;
    struct error error;
    for (u32 i = 0; i < frame->size; i++) {
        frame->data[i] ^= 0x20;
        ck_assert_int_eq(publication_decode(NULL, frame->data, frame->size, &got, &error),
                         ERROR_FORMAT);
        frame->data[i] ^= 0x20;
        ck_assert_int_eq(publication_decode(NULL, frame->data, i, &got, &error), ERROR_FORMAT);
    }
    block_release(frame);
    struct publication *wrong = publication_of("channel", "message");
    wrong->channel_size = 100;
    frame = frame_with(wrong);
    ck_assert_int_eq(publication_decode(NULL, frame->data, frame->size, &got, &error),
                     ERROR_FORMAT);
    block_release(frame);
}
END_TEST

/* ---- to the peers ---- */

static u32 publish(struct node *node, const char *channel, const char *message)
{
    struct publication *publication = publication_of(channel, message);
    u32 lost = peers_publish(node->peers, publication);
    publication_destroy(publication);
    return lost;
}

static void note_call(void *context)
{
    atomic_store((_Atomic bool *)context, true);
}

START_TEST(peers_publish__arrives_among_the_messages)
{
    enum { LARGE = 300000 };
    struct publications publications;
    _Atomic bool called = false;
    struct house *house = house_create(2);
    publications_init(&publications, MIB);
    publications_serve(&publications, note_call, &called, NULL);
    house->options.publications = &publications;
    node_start(house, 0);
    node_start(house, 1);
    node_await(&house->node[0], MAIL_CONNECTED, 2);
    char *large = memory_alloc_zero(1, LARGE + 1);
    memset(large, 'x', LARGE);
    for (u64 n = 1; n <= 50; n++) {
        ck_assert_uint_eq(publish(&house->node[0], "news", n % 2 == 0 ? large : "small"), 0);
        ck_assert(send_numbered(&house->node[0], 2, n, 10));
        /* What was published before has come before. */
        ck_assert_uint_eq(take_numbered(&house->node[1], 10), n);
        ck_assert(atomic_exchange(&called, false));
        check_publication(publications_take(&publications), "news", n % 2 == 0 ? large : "small");
    }
    memory_free(large);
    house_destroy(house);
    publications_serve(&publications, NULL, NULL, NULL);
    publications_deinit(&publications);
}
END_TEST

START_TEST(peers_are_congested__while_a_receiver_asks_for_a_pause)
{
    struct publications publications;
    struct house *house = house_create(2);
    publications_init(&publications, MIB);
    house->options.publications = &publications;
    node_start(house, 0);
    node_start(house, 1);
    node_await(&house->node[0], MAIL_CONNECTED, 2);
    for (u8 kind = PUBLICATION_PAUSE; kind <= PUBLICATION_RESUME; kind++) {
        u64 end_ns = clock_monotonic_ns() + PUBLICATION_PAUSE_NS;
        (void)peers_publish(house->node[0].peers, &(struct publication){.kind = kind});
        ck_assert(send_numbered(&house->node[0], 2, kind, 10));
        ck_assert_uint_eq(take_numbered(&house->node[1], 10), kind);
        ck_assert(peers_are_congested(house->node[1].peers) == (kind == PUBLICATION_PAUSE) ||
                  clock_monotonic_ns() >= end_ns);
    }
    house_destroy(house);
    publications_deinit(&publications);
}
END_TEST

/* Who reads nothing loses publications; but they leave room for the messages. */
START_TEST(peers_publish__no_more_than_a_part_of_the_queue)
{
    enum { SIZE = 16 * 1024 };
    struct house *house = house_create(2);
    int listener = raw_listen(house->port[1]);
    node_start(house, 0);
    int fd = raw_accept(listener, house);
    node_await(&house->node[0], MAIL_CONNECTED, 2);
    char *message = memory_alloc_zero(1, SIZE + 1);
    memset(message, 'x', SIZE);
    while (publish(&house->node[0], "news", message) == 0)
        continue;
    struct peer_status status;
    status_of(&house->node[0], &status);
    ck_assert_uint_le(status.queue_bytes, house->options.queue_bytes_max / 2);
    ck_assert(send_numbered(&house->node[0], 2, 1, SIZE));
    memory_free(message);
    close(fd);
    close(listener);
    house_destroy(house);
}
END_TEST

UNIT_MAIN("publications")
