/* kv_execute_sessions.c - RAFT.SESSION and RAFT.BIND, session ownership and expiry (kv_sessions.h).
 */
#include "server/kv/kv_execute.h"
#include "server/kv/kv_wording.h"

enum {
    LIST_MAX = 100, /* sessions that one answer names */
    /* Ending a session costs something for each answer and each key, so an entry ends no more when
     * it has ended those with so many. */
    ENDED_PARTS_MAX = 1024,
    ENDED_MAX = 16,
    /* Bytes touched for a session that is looked up. */
    SESSION_WORK = 1024
};

/* ---- their ends ---- */

/* The session with the keys that are bound to it. */
static void end_session(struct kv *kv, struct kv_session *session)
{
    while (session->bound.count > 0) {
        struct kv_item *item = session->bound.items[0];
        const struct kv_argument key = {item->data, item->key_size};
        kv_note_work(kv, KV_KEY_WORK);
        kv_remove(kv, item, kv_hash(kv->machine.seed, &key));
    }
    kv_sessions_end(&kv->sessions, session);
}

void kv_end_due_sessions(struct kv *kv)
{
    u32 parts = 0;
    for (u32 i = 0; i < ENDED_MAX && parts < ENDED_PARTS_MAX; i++) {
        struct kv_session *session = kv_sessions_first_due(&kv->sessions);
        if (session == NULL || session->due_ns > kv->now.time_ns)
            return;
        parts += session->answers.count + session->bound.count;
        end_session(kv, session);
    }
}

/* ---- whose they are ---- */

/* Whether the user who gives the command, if it says so, is still there; if not, the answer says
 * so. Between the port, which has let him in, and this entry he may have been deleted. */
static bool knows_user(const struct kv *kv, struct buffer *answer)
{
    if (kv->user.size == 0)
        return true;
    if (!kv_require(kv_level(kv)->has_session_owners, answer))
        return false;
    if (kv->users == NULL || kv_users_find(kv->users, &kv->user) != NULL)
        return true;
    value_error(answer, "NOPERM this user has been deleted");
    return false;
}

/* What was opened before there were users is for those who may touch all keys, as it was then. */
static bool may_use(const struct kv *kv, const struct kv_session *session)
{
    static const struct kv_argument everything = {(const u8 *)"*", 1};
    if (kv->user.size == 0 || kv_session_is_of(session, &kv->user))
        return true;
    const struct kv_user *user = kv_users_find(kv->users, &kv->user);
    return session->owner_size == 0 &&
           (user == NULL || kv_user_may_match(user, KV_SCOPE_KEYS, &everything));
}

/* The session, if there is one that may be used; if not, the answer says why. `serial`: 0 for
 * none. */
static struct kv_session *find_session(const struct kv *kv, u64 number, u64 serial,
                                       struct buffer *answer)
{
    struct kv_session *session = kv_sessions_find(&kv->sessions, number);
    bool is_over = session == NULL || kv_session_is_over(kv, session);
    if (!is_over && may_use(kv, session))
        return session;
    if (!is_over)
        value_error(answer,
                    KV_WORDING(kv, "NOPERM session %llu belongs to another user",
                               "NOPERM session %llu is not this user's"),
                    (unsigned long long)number);
    else if (serial == 0)
        value_error(answer,
                    KV_WORDING(kv,
                               "NOSESSION session %llu has expired, was closed or never existed",
                               "NOSESSION session %llu has ended, or never was"),
                    (unsigned long long)number);
    else
        value_error(answer,
                    "NOSESSION session %llu has expired, was closed or never existed; the outcome "
                    "of sequence number %llu is unknown",
                    (unsigned long long)number, (unsigned long long)serial);
    return NULL;
}

struct kv_session *kv_session_use(struct kv *kv, u64 number, u64 serial, struct buffer *answer)
{
    kv_note_work(kv, SESSION_WORK);
    if (!knows_user(kv, answer))
        return NULL;
    struct kv_session *session = find_session(kv, number, serial, answer);
    if (session != NULL && kv->journal.active)
        kv_journal_renewed(kv, session);
    if (session != NULL)
        kv_sessions_renew(&kv->sessions, session, kv->now.time_ns);
    return session;
}

/* ---- RAFT.SESSION ---- */

static void open_session(struct kv *kv, u64 ttl_ms, struct buffer *answer)
{
    const struct kv_session *session = kv_sessions_open(&kv->sessions, kv->now.id.index, &kv->user,
                                                        ttl_ms * NS_PER_MS, kv->now.time_ns);
    if (session == NULL)
        value_error(answer,
                    "ERR max number of sessions reached (%d); close one, or wait until one expires",
                    KV_SESSIONS_MAX);
    else
        value_integer(answer, (i64)session->number);
}

static void answer_pair(struct buffer *answer, const char *name, u64 number)
{
    value_string(answer, name);
    value_integer(answer, (i64)number);
}

static void list_sessions(const struct kv *kv, u64 after, struct buffer *answer)
{
    const struct kv_sessions *sessions = &kv->sessions;
    const struct kv_session *found[LIST_MAX];
    u32 count = 0;
    for (u32 i = kv_sessions_behind(sessions, after); i < sessions->count && count < LIST_MAX;
         i++) {
        const struct kv_session *session = sessions->slots[i].session;
        if (!kv_session_is_over(kv, session) && may_use(kv, session))
            found[count++] = session;
    }
    value_array(answer, count);
    for (u32 i = 0; i < count; i++) {
        const struct kv_session *session = found[i];
        u64 left_ns = session->due_ns - u64_min(session->due_ns, kv->now.time_ns);
        value_array(answer, 14);
        answer_pair(answer, "session", session->number);
        answer_pair(answer, "ttl-ms", session->ttl_ns / NS_PER_MS);
        answer_pair(answer, "ends-in-ms", left_ns / NS_PER_MS);
        answer_pair(answer, "forgotten-up-to", session->floor);
        answer_pair(answer, "answers", session->answers.count);
        answer_pair(answer, "keys", session->bound.count);
        value_string(answer, "user");
        value_bytes(answer, session->owner, session->owner_size);
    }
}

void kv_execute_session(struct execution *execution)
{
    struct kv *kv = execution->kv;
    struct buffer *answer = execution->answer;
    struct kv_session_call call;
    const char *error = kv_session_parse(execution->arguments, execution->count, &call);
    if (error != NULL) {
        value_error(answer, "%s", error);
        return;
    }
    kv_note_work(kv, SESSION_WORK);
    if (!knows_user(kv, answer))
        return;
    if (call.verb == KV_SESSION_OPEN) {
        open_session(kv, call.number, answer);
        return;
    }
    if (call.verb == KV_SESSION_LIST) {
        list_sessions(kv, call.session, answer);
        return;
    }
    struct kv_session *session = find_session(kv, call.session, 0, answer);
    if (session == NULL)
        return;
    if (call.verb == KV_SESSION_CLOSE) {
        end_session(kv, session);
    } else {
        kv_sessions_renew(&kv->sessions, session, kv->now.time_ns);
        kv_sessions_forget(&kv->sessions, session, call.number);
    }
    value_ok(answer);
}

/* ---- RAFT.BIND ---- */

bool kv_session_can_bind(struct kv *kv, const struct kv_session *session,
                         const struct kv_item *item, struct buffer *answer)
{
    if (session->bound.count < KV_BOUND_KEYS_MAX ||
        (item != NULL && kv_item_due(item) == KV_DUE_BOUND + session->number))
        return true;
    kv_refuse(kv, answer,
              KV_WORDING(kv, "ERR session %llu has reached the limit of %d keys",
                         "ERR session %llu has %d keys, and may have no more"),
              (unsigned long long)session->number, KV_BOUND_KEYS_MAX);
    return false;
}

/* Like a due time, it ends when the key is set anew, or is given another one. */
void kv_execute_bind(struct execution *execution)
{
    struct kv *kv = execution->kv;
    u64 number;
    const char *error = kv_bind_parse(execution->arguments, &number);
    if (error != NULL) {
        value_error(execution->answer, "%s",
                    KV_WORDING(kv, error,
                               "ERR RAFT.BIND key session: the session is a number of 1 and up"));
        return;
    }
    struct kv_session *session = kv_session_use(kv, number, 0, execution->answer);
    if (session == NULL)
        return;
    const struct kv_place place = kv_place_of(execution, 0);
    u64 due_ms = KV_DUE_BOUND + number;
    bool is_new = place.item != NULL && kv_item_due(place.item) != due_ms;
    if (is_new && !kv_session_can_bind(kv, session, place.item, execution->answer))
        return;
    if (is_new)
        kv_set_due(kv, place.hash, place.item, due_ms);
    value_integer(execution->answer, place.item != NULL);
}
