/* kv_history.h - the changes of late, in the order of the log, for whoever wants to miss none.
 *
 * The machine notes each change at its doors: what was set, removed, or emptied, by the entry of
 * which index: its *revision*. The history holds as many of them as fit into its bound, the newest;
 * so each server has its own oldest one, but all agree on what a revision has changed. The changes
 * of one revision belong together: they are seen when all of them are there, and go together.
 *
 * Readers are places in the history, nothing else: there may be thousands, and none has a queue.
 * Who is slower than the history forgets finds out that its place is gone.
 *
 * Small values are copied, large ones are blocks that the machine shares (kv_item.h).
 *
 * Thread: the server's writes, any others read. The writer takes the lock once for each chunk of
 * CHUNK_BYTES, never for a change. */
#ifndef MAILRAFT_MACHINE_KV_HISTORY_H
#define MAILRAFT_MACHINE_KV_HISTORY_H

#include "server/kv/kv.h"

enum kv_change_kind {
    KV_CHANGE_SET = 1,  /* the key has this value */
    KV_CHANGE_REMOVED,  /* it is gone */
    KV_CHANGE_ENDED,    /* the same; its time was over */
    KV_CHANGE_EVICTED,  /* the same; it was evicted */
    KV_CHANGE_CLEARED,  /* all keys of the database are gone */
    KV_CHANGE_MODIFIED, /* its collection or paged string changed; `value` names the event */
    /* Of these there are none unless they are wanted: kv_history_mark_wanted and
     * kv_history_track_expiry. */
    KV_CHANGE_EXPIRES, /* the key was given a time at which it ends */
    KV_CHANGE_PERSISTS /* it does not end by itself any more */
};

struct kv_change {
    u64 revision;
    enum kv_change_kind kind;
    enum kv_command command; /* that did it; KV_NONE: none did */
    bool is_new;             /* there was no such key before */
    struct kv_argument key;
    struct kv_argument value;
    u32 wanted; /* of kv_history_mark_wanted, when it was noted */
    u8 database;
    enum kv_type type; /* of KV_CHANGE_MODIFIED */
};

struct kv_history;

/* `bytes_max`: of changes, with large values that they share. Thread: any. */
struct kv_history *kv_history_create(u64 bytes_max);
void kv_history_destroy(struct kv_history *history);

/* From now on `wake` is called, by the server thread, when there are changes that somebody awaits.
 * With NULL it never is again when this has returned. It must not block. */
void kv_history_serve(struct kv_history *history, void (*wake)(void *context), void *context);

/* ---- the machine's ---- */

/* Notes a change. `block` is where its value is, if it is large; NULL: it is copied. */
void kv_history_note(struct kv_history *history, const struct kv_change *change,
                     struct block *block);
/* All changes from now on have this with them, so that readers know what was wanted of each at its
 * time. With 0, as at first, it is not noted when keys end: that shortens what else is remembered.
 */
void kv_history_mark_wanted(struct kv_history *history, u32 wanted);
/* All changes through this revision have been noted. */
void kv_history_publish(struct kv_history *history, u64 through);
/* The state has become that of this revision, and nobody knows by which changes. */
void kv_history_begin(struct kv_history *history, u64 revision);

/* ---- readers' ---- */

/* Whether changes of a TTL are noted even if no notification is wanted. An entry that misses the
 * switch was committed before it, so a read that is submitted afterwards sees that entry. */
void kv_history_track_expiry(struct kv_history *history, bool on);

/* Changes after this revision have not been read yet, so they are kept beyond the limit: up to
 * eight times the limit plus two entries. Earlier ones are compacted now. UINT64_MAX, as at first:
 * all are. */
void kv_history_hold(struct kv_history *history, u64 read_through);
/* Whether changes are kept only because of that. */
bool kv_history_is_overfull(const struct kv_history *history);

/* Between two changes. */
struct kv_mark {
    u64 chunk;
    u32 offset;
};

/* Through which revision there is anything to be read. */
u64 kv_history_through(const struct kv_history *history);
/* The changes of later revisions than this one are all there. */
u64 kv_history_oldest(struct kv_history *history);
/* The place behind that revision. Returns false when later changes are gone already. */
bool kv_history_find(struct kv_history *history, u64 revision, struct kv_mark *mark);
/* Requests one call of `wake`, and returns whether `through` is still the last revision. The call
 * can come without a new revision, so a reader must repeat the request before every sleep. */
bool kv_history_await(struct kv_history *history, u64 through);

struct kv_reader {
    struct kv_history *history;
    struct kv_chunk *chunk; /* holds a reference; NULL: there is none at that place yet */
    struct kv_mark mark;
    u32 last_size; /* bytes of the last change */
    u64 through;
    bool gone; /* what comes next has been forgotten */
};

/* Begins at the place; false: what is behind it has been forgotten. To be ended in any case. */
bool kv_reader_begin(struct kv_reader *reader, struct kv_history *history, struct kv_mark mark);
/* The next change; false: there is none yet, or it is `gone`. What it points to stays until the
 * next call. */
bool kv_reader_next(struct kv_reader *reader, struct kv_change *change);
/* The last change that it has returned comes next again. Not after it has returned none. */
void kv_reader_back(struct kv_reader *reader);
void kv_reader_end(struct kv_reader *reader);

#endif
