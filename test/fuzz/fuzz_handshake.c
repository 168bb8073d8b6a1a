/* fuzz_handshake.c - a sequence of hellos to the real acceptor, over socket pairs.
 *
 * The first byte configures server 1 (enum mode). Each further four bytes are one message: its
 * connection and sender, its kind of proof, its defects, and a position in the frame. Only an
 * authenticated caller is accepted, and a faultless one always is. Until one has called there is no
 * mail, no new peer and no new limit; a non-member never sets a limit. */
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

#include "server/peers/peer.h"
#include "test/fuzz/fuzz.h"

enum { LINKS = 2, INCARNATION = 7, VALUE_BYTES = 1000 };
enum mode { MODE_SECRET = 1, MODE_TLS_ONLY = 2, MODE_BLANK = 4 };
enum proof {
    PROOF_NONE,
    PROOF_VALID,
    PROOF_WRONG_KEY,
    PROOF_REFLECTED,
    PROOF_REPLAYED,
    PROOF_OF_OTHER,
    PROOFS
};
enum defect {
    BAD_NAME = 1,
    BAD_RECIPIENT = 2,
    BAD_INCARNATION = 4,
    BAD_VERSION = 8,
    BAD_TYPE = 16,
    BAD_BYTE = 32,
    TRUNCATED = 64,
    DEFECTS = 127
};

struct link {
    int socket;
    u8 challenge[CHALLENGE_SIZE]; /* received on this connection */
};

struct world {
    struct mail_slot slot;
    _Atomic u32 mails;
    u8 mode;
    bool any_authenticated;
    bool member_accepted;
    mailraft_take *take;
    void *taker;
    struct peers *peers;
    struct link links[LINKS];
    u8 old_challenge[CHALLENGE_SIZE]; /* of a closed connection */
};

static bool count_mail(struct mail_slot *slot, struct mail *mail)
{
    CONTAINER_OF(slot, struct world, slot)->mails++;
    mail_destroy(mail);
    return true;
}

static bool mock_listen(void *context, const char *address, mailraft_take *take, void *taker,
                        void **port, char *trouble)
{
    struct world *world = context;
    (void)address;
    trouble[0] = '\0';
    world->take = take;
    world->taker = taker;
    *port = world;
    return true;
}

static void mock_unlisten(void *context, void *port)
{
    ASSERT(context == port);
}

static int mock_connect(void *context, const char *caller, const char *address, int timeout_ms,
                        int cancel, char *trouble)
{
    (void)context, (void)caller, (void)address, (void)timeout_ms, (void)cancel;
    (void)snprintf(trouble, MAILRAFT_TROUBLE_SIZE, "unreachable");
    return -1;
}

static struct hello make_hello(server_id from, u8 defects)
{
    struct hello hello = {.cluster_id = "fuzz",
                          .address = "caller:1",
                          .from = from,
                          .to = (defects & BAD_RECIPIENT) != 0 ? 9 : 1,
                          .directory_id = from,
                          .start_count = 1,
                          .incarnation = INCARNATION + (defects & BAD_INCARNATION),
                          .feature = FEATURE_NEWEST,
                          .version_min = (defects & BAD_VERSION) != 0 ? 99 : 1,
                          .version_max = 99,
                          .limits.value_bytes = 1};
    if ((defects & BAD_NAME) != 0)
        hello.cluster_id[0] = 'b';
    return hello;
}

static void prove(const struct world *world, const struct link *link, enum proof proof,
                  struct hello *hello)
{
    if (proof == PROOF_NONE)
        return;
    const struct digest key = sha256_of(proof == PROOF_WRONG_KEY ? "wrong" : "right", 5);
    hello->challenge[0] = 1;
    secret_prove(&key, proof == PROOF_REFLECTED, hello,
                 proof == PROOF_REPLAYED ? world->old_challenge : link->challenge);
    hello->directory_id += proof == PROOF_OF_OTHER;
}

/* Sends the hello in two parts. Returns false if the server closes the connection instead. */
static bool exchange(int socket, const struct hello *hello, u8 defects, u8 position,
                     struct hello *answer)
{
    struct frame_head frame;
    hello_encode(hello, (defects & BAD_TYPE) != 0, &frame);
    u32 split = position % frame.size;
    if ((defects & BAD_BYTE) != 0)
        frame.bytes[split] ^= 1U;
    (void)send(socket, frame.bytes, split, MSG_NOSIGNAL);
    if ((defects & TRUNCATED) == 0)
        (void)send(socket, frame.bytes + split, frame.size - split, MSG_NOSIGNAL);
    if ((defects & (BAD_BYTE | TRUNCATED)) != 0)
        (void)shutdown(socket, SHUT_WR);
    struct greeting greeting = {.have = 0};
    struct error error;
    enum error_code code = ERROR_BUSY;
    while (code == ERROR_BUSY) {
        u8 first = 0;
        (void)!recv(socket, &first, 1, MSG_PEEK); /* waits */
        code = greeting_receive(&greeting, socket, NULL, true, answer, &error);
    }
    ASSERT(code == ERROR_NONE || code == ERROR_UNAVAILABLE);
    return code == ERROR_NONE;
}

static void play(struct world *world, const u8 step[4])
{
    struct link *link = &world->links[step[0] % LINKS];
    enum proof proof = step[1] % PROOFS;
    u8 defects = step[2] & DEFECTS;
    if (link->socket < 0) {
        int ends[2];
        int failed = socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends);
        ASSERT(failed == 0);
        *link = (struct link){.socket = ends[0]};
        world->take(world->taker, ends[1], "caller");
    }
    struct hello hello = make_hello(1 + (u32)step[0] / LINKS % 4, defects);
    prove(world, link, proof, &hello);
    bool challenged = challenge_is_given(link->challenge);
    bool authenticated = (world->mode & MODE_TLS_ONLY) == 0 &&
                         ((world->mode & MODE_SECRET) == 0 || (challenged && proof == PROOF_VALID));
    struct hello answer = {0};
    bool answered = exchange(link->socket, &hello, defects, step[3], &answer);
    bool accepted = answered && answer.version != 0;
    ASSERT(accepted ==
           (authenticated && defects == 0 && hello.from != 1 && (world->mode & MODE_BLANK) == 0));
    ASSERT(authenticated || digest_equal(&answer.proof, &(struct digest){{0}}));
    world->any_authenticated |= authenticated;
    world->member_accepted |= accepted && hello.from == 2;
    ASSERT(world->any_authenticated || world->peers->count == 1);
    if (answered && !challenged && proof != PROOF_NONE && challenge_is_given(answer.challenge)) {
        memcpy(link->challenge, answer.challenge, CHALLENGE_SIZE);
        return;
    }
    memcpy(world->old_challenge, link->challenge, CHALLENGE_SIZE);
    door_hang_up(&link->socket);
}

static void run(const u8 *data, size_t size)
{
    static const struct mail_slot_ops slot_ops = {count_mail, count_mail};
    struct world world = {.slot.ops = &slot_ops,
                          .mode = fuzz_take_byte(&data, &size),
                          .links = {{.socket = -1}, {.socket = -1}}};
    const struct mailraft_transport transport = {.size = sizeof(transport),
                                                 .context = &world,
                                                 .listen = mock_listen,
                                                 .unlisten = mock_unlisten,
                                                 .connect = mock_connect};
    const struct configuration members = {
        .count = 2,
        .members = {{.id = 1, .peer_address = "one:1"}, {.id = 2, .peer_address = "two:1"}}};
    struct limits limits;
    limits_init(&limits, &(struct member_limits){.value_bytes = VALUE_BYTES});
    const u64 never_ns = 3600 * NS_PER_S;
    struct peers_options options = {
        .identity = make_hello(1, 0),
        .configuration = &members,
        .secrets = {.count = world.mode & MODE_SECRET, .keys = {sha256_of("right", 5)}},
        .transport = &transport,
        .limits = &limits,
        .frame_bytes_max = MIB,
        .queue_bytes_max = MIB,
        .reconnect_ns_min = never_ns,
        .reconnect_ns_max = never_ns,
        .handshake_ns_max = never_ns};
    options.identity.blank = (world.mode & MODE_BLANK) != 0;
    options.identity.incarnation = options.identity.blank ? 0 : INCARNATION;
    struct report report;
    struct error error;
    fuzz_report_init(&report);
    enum error_code code = peers_create(&options, &world.slot, &report, &world.peers, &error);
    ASSERT(code == ERROR_NONE);
    if ((world.mode & MODE_TLS_ONLY) != 0) /* no caller speaks TLS, so it needs no certificate */
        world.peers->tls_mode = TLS_REQUIRE;
    for (size_t at = 0; at + 4 <= size; at += 4)
        play(&world, data + at);
    for (u32 i = 0; i < LINKS; i++)
        door_hang_up(&world.links[i].socket);
    peers_destroy(world.peers);
    ASSERT(world.any_authenticated || world.mails == 0);
    ASSERT(limits_value_bytes(&limits) == (world.member_accepted ? 1 : VALUE_BYTES));
    limits_deinit(&limits);
}

const struct fuzz_target fuzz_handshake = {
    .name = "handshake", .input_max = 129, .run = run, .memory_base = MIB};
