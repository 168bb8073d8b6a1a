/* sessions.c - see sessions.h. */
#include "server/rules/requests/sessions.h"

#include "common/crc32c.h"

enum { ENCODED_SIZE = 28 }; /* of one session in a snapshot */

static struct session *find(struct sessions *sessions, u64 number)
{
    for (u32 i = 0; i < sessions->count; i++) {
        if (sessions->items[i].number == number)
            return &sessions->items[i];
    }
    return NULL;
}

static void drop(struct sessions *sessions, u32 place)
{
    sessions->count--;
    memmove(&sessions->items[place], &sessions->items[place + 1],
            (sessions->count - place) * sizeof(sessions->items[0]));
}

/* There are more places than a configuration has members, and each has one at most: when all are
 * taken, some are of servers that have left. */
static void make_room(struct sessions *sessions, const struct configuration *configuration)
{
    u32 place = 0;
    while (place + 1 < sessions->count &&
           configuration_position(configuration, sessions->items[place].taker) >= 0)
        place++;
    drop(sessions, place);
}

void sessions_register(struct sessions *sessions, const struct configuration *configuration,
                       const struct entry *entry)
{
    if (entry->payload_size != SESSION_PAYLOAD_SIZE)
        return;
    server_id taker = load_u32(entry->payload);
    for (u32 i = 0; i < sessions->count; i++) {
        if (sessions->items[i].taker == taker) {
            drop(sessions, i);
            break;
        }
    }
    if (sessions->count == SESSIONS_MAX)
        make_room(sessions, configuration);
    sessions->items[sessions->count++] = (struct session){
        .number = entry->id.index, .start_id = load_u64(entry->payload + 4), .taker = taker};
}

bool sessions_admit(struct sessions *sessions, const struct entry *entry, struct admitted *admitted)
{
    *admitted = (struct admitted){0};
    if (entry->session == 0)
        return true;
    struct session *session = find(sessions, entry->session);
    if (session == NULL || entry->serial <= session->last)
        return false;
    *admitted = (struct admitted){session, session->last, entry->serial};
    session->last = entry->serial;
    return true;
}

void sessions_take_back(const struct admitted *admitted)
{
    if (admitted->session != NULL)
        admitted->session->last = admitted->last;
}

const struct session *sessions_of(const struct sessions *sessions, server_id taker)
{
    for (u32 i = 0; i < sessions->count; i++) {
        if (sessions->items[i].taker == taker)
            return &sessions->items[i];
    }
    return NULL;
}

/* ---- as bytes ---- */

static void encode_one(const struct session *session, u8 to[ENCODED_SIZE])
{
    store_u64(to, session->number);
    store_u32(to + 8, session->taker);
    store_u64(to + 12, session->start_id);
    store_u64(to + 20, session->last);
}

u64 sessions_digest(const struct sessions *sessions)
{
    u64 digest = 0;
    for (u32 i = 0; i < sessions->count; i++) {
        u8 bytes[ENCODED_SIZE];
        encode_one(&sessions->items[i], bytes);
        digest = digest << 32 ^ digest >> 32 ^ crc32c((u32)digest, bytes, sizeof(bytes));
    }
    return digest;
}

void sessions_encode(const struct sessions *sessions, struct buffer *to)
{
    for (u32 i = 0; i < sessions->count; i++) {
        encode_one(&sessions->items[i], buffer_reserve(to, ENCODED_SIZE));
        to->size += ENCODED_SIZE;
    }
}

bool sessions_decode(const u8 *data, size_t size, struct sessions *sessions)
{
    *sessions = (struct sessions){0};
    if (size % ENCODED_SIZE != 0 || size / ENCODED_SIZE > SESSIONS_MAX)
        return false;
    u64 before = 0;
    for (; size > 0; data += ENCODED_SIZE, size -= ENCODED_SIZE) {
        struct session session = {.number = load_u64(data),
                                  .taker = load_u32(data + 8),
                                  .start_id = load_u64(data + 12),
                                  .last = load_u64(data + 20)};
        if (session.number <= before || session.start_id == 0 || session.taker == SERVER_NONE)
            return false;
        before = session.number;
        sessions->items[sessions->count++] = session;
    }
    return true;
}

void session_encode(server_id taker, u64 start_id, u8 to[SESSION_PAYLOAD_SIZE])
{
    store_u32(to, taker);
    store_u64(to + 4, start_id);
}
