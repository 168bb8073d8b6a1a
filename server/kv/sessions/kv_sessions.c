/* kv_sessions.c - see kv_sessions.h. */
#include "server/kv/sessions/kv_sessions.h"

#include "common/memory.h"

#define XXH_INLINE_ALL
#include <xxhash.h>

enum {
    HEAD_SIZE = 40,      /* of a session in a snapshot */
    OWNER_HEAD_SIZE = 9, /* of its owner */
    CAPACITY_MIN = 16
};

/* ---- the heaps ---- */

static bool goes_before(enum kv_session_order order, const struct kv_session *a,
                        const struct kv_session *b)
{
    switch (order) {
    case KV_FIRST_DUE:
        return a->due_ns != b->due_ns ? a->due_ns < b->due_ns : a->number < b->number;
    case KV_MOST_KEPT:
        return a->answers.cost != b->answers.cost ? a->answers.cost > b->answers.cost
                                                  : a->number < b->number;
    case KV_SESSION_ORDERS:
        break;
    }
    UNREACHABLE();
}

static void place(struct kv_sessions *sessions, enum kv_session_order order,
                  struct kv_session *session, u32 at)
{
    sessions->heaps[order][at] = session;
    session->places[order] = at;
}

/* Puts the session, for which `at` is free, where it belongs. */
static void sift(struct kv_sessions *sessions, enum kv_session_order order,
                 struct kv_session *session, u32 at)
{
    struct kv_session **heap = sessions->heaps[order];
    while (at > 0 && goes_before(order, session, heap[(at - 1) / 2])) {
        place(sessions, order, heap[(at - 1) / 2], at);
        at = (at - 1) / 2;
    }
    for (;;) {
        u32 child = 2 * at + 1;
        if (child + 1 < sessions->count && goes_before(order, heap[child + 1], heap[child]))
            child++;
        if (child >= sessions->count || !goes_before(order, heap[child], session))
            break;
        place(sessions, order, heap[child], at);
        at = child;
    }
    place(sessions, order, session, at);
}

static void moved(struct kv_sessions *sessions, enum kv_session_order order,
                  struct kv_session *session)
{
    sift(sessions, order, session, session->places[order]);
}

/* ---- the digest: the sum of what is here, so it does not depend on the order ---- */

static u64 digest_of_session(const struct kv_session *session)
{
    u8 bytes[32];
    store_u64(bytes, session->number);
    store_u64(bytes + 8, session->ttl_ns);
    store_u64(bytes + 16, session->due_ns);
    store_u64(bytes + 24, session->floor);
    u64 digest = XXH3_64bits(bytes, sizeof(bytes));
    return session->owner_size == 0
               ? digest
               : XXH3_64bits_withSeed(session->owner, session->owner_size, digest);
}

/* An error's text does not count: it may differ between the servers' versions. */
static u64 digest_of_answer(const struct kv_session *session, const struct kv_answer *answer)
{
    u8 bytes[16];
    store_u64(bytes, session->number);
    store_u64(bytes + 8, answer->serial);
    u64 seed = XXH3_64bits(bytes, sizeof(bytes));
    if (kv_answer_is_error(answer))
        return seed;
    return XXH3_64bits_withSeed(answer->data, answer->size, seed + 1 + answer->is_missing);
}

/* ---- sessions ---- */

void kv_sessions_deinit(struct kv_sessions *sessions)
{
    for (u32 i = 0; i < sessions->count; i++) {
        kv_answers_deinit(&sessions->slots[i].session->answers);
        kv_bound_deinit(&sessions->slots[i].session->bound);
        memory_free(sessions->slots[i].session);
    }
    memory_free(sessions->slots);
    for (u32 order = 0; order < KV_SESSION_ORDERS; order++)
        memory_free(sessions->heaps[order]);
    *sessions = (struct kv_sessions){0};
}

static void grow(struct kv_sessions *sessions)
{
    u32 capacity = sessions->capacity == 0 ? CAPACITY_MIN : 2 * sessions->capacity;
    sessions->slots = memory_resize(sessions->slots, capacity * sizeof(*sessions->slots));
    for (u32 order = 0; order < KV_SESSION_ORDERS; order++)
        sessions->heaps[order] =
            memory_resize(sessions->heaps[order], capacity * sizeof(*sessions->heaps[order]));
    sessions->capacity = capacity;
}

static u64 last_number(const struct kv_sessions *sessions)
{
    return sessions->count == 0 ? 0 : sessions->slots[sessions->count - 1].number;
}

/* Adds a session without answers, behind all others. */
static struct kv_session *add(struct kv_sessions *sessions, const struct kv_session *as)
{
    if (sessions->count == sessions->capacity)
        grow(sessions);
    struct kv_session *session = memory_alloc(sizeof(*session));
    *session = *as;
    ASSERT(session->number > last_number(sessions));
    u32 last = sessions->count++;
    sessions->slots[last] = (struct kv_session_slot){session->number, session};
    for (u32 order = 0; order < KV_SESSION_ORDERS; order++)
        sift(sessions, (enum kv_session_order)order, session, last);
    sessions->digest += digest_of_session(session);
    return session;
}

static void set_owner(struct kv_session *session, const struct kv_argument *owner)
{
    ASSERT(owner->size <= sizeof(session->owner));
    session->owner_size = (u8)owner->size;
    if (owner->size > 0)
        memcpy(session->owner, owner->data, owner->size);
}

struct kv_session *kv_sessions_open(struct kv_sessions *sessions, u64 index,
                                    const struct kv_argument *owner, u64 ttl_ns, u64 now_ns)
{
    if (sessions->count >= KV_SESSIONS_MAX)
        return NULL;
    /* The state may come from another log, which had got further. */
    struct kv_session session = {.number = u64_max(index, last_number(sessions) + 1),
                                 .ttl_ns = ttl_ns,
                                 .due_ns = now_ns + ttl_ns};
    set_owner(&session, owner);
    return add(sessions, &session);
}

bool kv_session_is_of(const struct kv_session *session, const struct kv_argument *user)
{
    const struct kv_argument owner = {session->owner, session->owner_size};
    return kv_argument_equals(&owner, user);
}

u32 kv_sessions_behind(const struct kv_sessions *sessions, u64 number)
{
    u32 low = 0;
    u32 high = sessions->count;
    while (low < high) {
        u32 middle = low + (high - low) / 2;
        if (sessions->slots[middle].number <= number)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

struct kv_session *kv_sessions_find(const struct kv_sessions *sessions, u64 number)
{
    u32 behind = kv_sessions_behind(sessions, number);
    if (behind == 0 || sessions->slots[behind - 1].number != number)
        return NULL;
    return sessions->slots[behind - 1].session;
}

static void set_due(struct kv_sessions *sessions, struct kv_session *session, u64 due_ns)
{
    sessions->digest -= digest_of_session(session);
    session->due_ns = due_ns;
    sessions->digest += digest_of_session(session);
    moved(sessions, KV_FIRST_DUE, session);
}

void kv_sessions_renew(struct kv_sessions *sessions, struct kv_session *session, u64 now_ns)
{
    set_due(sessions, session, now_ns + session->ttl_ns);
}

void kv_sessions_postpone(struct kv_sessions *sessions, u64 by_ns)
{
    for (u32 i = 0; by_ns != 0 && i < sessions->count; i++) {
        struct kv_session *session = sessions->slots[i].session;
        if (session->due_ns != KV_SESSION_OVER)
            set_due(sessions, session, session->due_ns + by_ns);
    }
}

u32 kv_sessions_disown(struct kv_sessions *sessions, const struct kv_argument *user)
{
    u32 count = 0;
    for (u32 i = 0; i < sessions->count; i++) {
        struct kv_session *session = sessions->slots[i].session;
        if (!kv_session_is_of(session, user))
            continue;
        set_due(sessions, session, KV_SESSION_OVER);
        count++;
    }
    return count;
}

struct kv_session *kv_sessions_first_due(const struct kv_sessions *sessions)
{
    return sessions->count == 0 ? NULL : sessions->heaps[KV_FIRST_DUE][0];
}

/* ---- their answers ---- */

/* Forgets the answers to all serials up to this one. */
static void drop_answers(struct kv_sessions *sessions, struct kv_session *session, u64 serial)
{
    while (session->answers.count > 0) {
        struct kv_answer answer = kv_answers_first(&session->answers);
        if (answer.serial > serial)
            break;
        sessions->digest -= digest_of_answer(session, &answer);
        sessions->cost -= kv_answer_cost(&answer);
        kv_answers_forget_first(&session->answers);
    }
}

void kv_sessions_forget(struct kv_sessions *sessions, struct kv_session *session, u64 serial)
{
    if (serial <= session->floor)
        return;
    drop_answers(sessions, session, serial);
    moved(sessions, KV_MOST_KEPT, session);
    sessions->digest -= digest_of_session(session);
    session->floor = serial;
    sessions->digest += digest_of_session(session);
}

static void forget_first(struct kv_sessions *sessions, struct kv_session *session)
{
    kv_sessions_forget(sessions, session, kv_answers_first(&session->answers).serial);
}

void kv_sessions_end(struct kv_sessions *sessions, struct kv_session *session)
{
    drop_answers(sessions, session, UINT64_MAX);
    kv_answers_deinit(&session->answers);
    ASSERT(session->bound.count == 0);
    kv_bound_deinit(&session->bound);
    sessions->digest -= digest_of_session(session);
    u32 behind = kv_sessions_behind(sessions, session->number);
    memmove(sessions->slots + behind - 1, sessions->slots + behind,
            (sessions->count - behind) * sizeof(*sessions->slots));
    sessions->count--;
    for (u32 order = 0; order < KV_SESSION_ORDERS; order++) {
        struct kv_session *last = sessions->heaps[order][sessions->count];
        if (last != session)
            sift(sessions, (enum kv_session_order)order, last, session->places[order]);
    }
    memory_free(session);
}

void kv_sessions_keep(struct kv_sessions *sessions, struct kv_session *session, u64 serial,
                      const void *data, size_t size)
{
    ASSERT(serial > session->floor);
    struct kv_answer answer = kv_answers_keep(&session->answers, serial, data, size);
    sessions->cost += kv_answer_cost(&answer);
    sessions->digest += digest_of_answer(session, &answer);
    moved(sessions, KV_MOST_KEPT, session);
    while (session->answers.count > KV_SESSION_ANSWERS_MAX ||
           session->answers.cost > KV_SESSION_COST_MAX)
        forget_first(sessions, session);
    while (sessions->cost > KV_SESSIONS_COST_MAX)
        forget_first(sessions, sessions->heaps[KV_MOST_KEPT][0]);
}

/* ---- in a snapshot ---- */

void kv_sessions_encode(const struct kv_sessions *sessions, struct buffer *to)
{
    size_t size = sizeof(u32);
    for (u32 i = 0; i < sessions->count; i++) {
        const struct kv_answers *answers = &sessions->slots[i].session->answers;
        size += HEAD_SIZE + (answers->end - answers->begin);
    }
    u8 *at = buffer_reserve(to, size);
    to->size += size;
    store_u32(at, sessions->count);
    at += sizeof(u32);
    for (u32 i = 0; i < sessions->count; i++) {
        const struct kv_session *session = sessions->slots[i].session;
        const struct kv_answers *answers = &session->answers;
        u32 bytes = answers->end - answers->begin;
        store_u64(at, session->number);
        store_u64(at + 8, session->ttl_ns);
        store_u64(at + 16, session->due_ns);
        store_u64(at + 24, session->floor);
        store_u32(at + 32, answers->count);
        store_u32(at + 36, bytes);
        if (bytes > 0)
            memcpy(at + HEAD_SIZE, answers->data + answers->begin, bytes);
        at += HEAD_SIZE + bytes;
    }
}

/* Reads one session. Returns the bytes that it has there; 0: they are none. */
static size_t decode_session(struct kv_sessions *sessions, const u8 *data, size_t size)
{
    if (size < HEAD_SIZE)
        return 0;
    const struct kv_session as = {.number = load_u64(data),
                                  .ttl_ns = load_u64(data + 8),
                                  .due_ns = load_u64(data + 16),
                                  .floor = load_u64(data + 24)};
    u32 count = load_u32(data + 32);
    u32 bytes = load_u32(data + 36);
    if (as.number <= last_number(sessions) || count > KV_SESSION_ANSWERS_MAX ||
        bytes > size - HEAD_SIZE)
        return 0;
    struct kv_session *session = add(sessions, &as);
    size_t at = 0;
    for (u32 i = 0; i < count; i++) {
        struct kv_answer answer;
        size_t taken = kv_answers_restore(&session->answers, as.floor, data + HEAD_SIZE + at,
                                          bytes - at, &answer);
        if (taken == 0)
            return 0;
        sessions->digest += digest_of_answer(session, &answer);
        at += taken;
    }
    sessions->cost += session->answers.cost;
    moved(sessions, KV_MOST_KEPT, session);
    return at == bytes ? HEAD_SIZE + at : 0;
}

bool kv_sessions_decode(struct kv_sessions *sessions, const u8 *data, size_t size)
{
    if (size < sizeof(u32))
        return false;
    u32 count = load_u32(data);
    size_t at = sizeof(u32);
    for (u32 i = 0; i < count; i++) {
        size_t taken = decode_session(sessions, data + at, size - at);
        if (taken == 0)
            return false;
        at += taken;
    }
    return at == size && count <= KV_SESSIONS_MAX && sessions->cost <= KV_SESSIONS_COST_MAX;
}

void kv_sessions_encode_owners(const struct kv_sessions *sessions, struct buffer *to)
{
    for (u32 i = 0; i < sessions->count; i++) {
        const struct kv_session *session = sessions->slots[i].session;
        u8 head[OWNER_HEAD_SIZE];
        if (session->owner_size == 0)
            continue;
        store_u64(head, session->number);
        head[8] = session->owner_size;
        buffer_append(to, head, sizeof(head));
        buffer_append(to, session->owner, session->owner_size);
    }
}

bool kv_sessions_decode_owners(struct kv_sessions *sessions, const u8 *data, size_t size)
{
    u64 last = 0;
    while (size > 0) {
        if (size < OWNER_HEAD_SIZE || size - OWNER_HEAD_SIZE < data[8])
            return false;
        const struct kv_argument owner = {data + OWNER_HEAD_SIZE, data[8]};
        struct kv_session *session = kv_sessions_find(sessions, load_u64(data));
        if (session == NULL || session->number <= last || !kv_user_name_is_sound(&owner))
            return false;
        last = session->number;
        sessions->digest -= digest_of_session(session);
        set_owner(session, &owner);
        sessions->digest += digest_of_session(session);
        data += OWNER_HEAD_SIZE + owner.size;
        size -= OWNER_HEAD_SIZE + owner.size;
    }
    return true;
}
