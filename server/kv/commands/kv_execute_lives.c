/* kv_execute_lives.c - keys that end by themselves: the commands that say when, and their end.
 *
 * The time is that of the log, and the same on all servers. It has nanoseconds; due times have
 * milliseconds, which is what clients speak of, and reach as far as Redis' do. A key may live up to
 * one longer than it was given, and no less. */
#include <stdckdint.h>

#include "server/kv/kv_execute.h"
#include "server/kv/kv_field_expiry.h"
#include "server/kv/kv_lives.h"
#include "server/kv/kv_wording.h"

static void expire_through(struct kv *kv, u64 due_ms, u32 count_max)
{
    for (u32 i = 0; i < count_max; i++) {
        struct kv_item *item = kv_first_due(kv, due_ms >= KV_DUE_DATED);
        if (item == NULL || kv_item_due(item) > due_ms)
            break;
        const struct kv_argument key = {item->data, item->key_size};
        kv_note_work(kv, KV_KEY_WORK);
        kv_remove(kv, item, kv_hash(kv->machine.seed, &key));
    }
    kv_expire_fields(kv, due_ms, count_max);
}

void kv_lives_end(struct kv *kv, u32 count_max)
{
    u64 date_ms = u64_max(kv->now.date_ms, kv->passed.date_ms);
    kv->passed = kv_level(kv)->hides_due_keys ? (struct kv_passed){kv->now.time_ns, date_ms}
                                              : (struct kv_passed){0};
    expire_through(kv, kv->now.time_ns / NS_PER_MS, count_max);
    if (date_ms == 0)
        return;
    expire_through(kv, kv_due_at_date(date_ms), count_max);
    if (!kv_has_passed(kv, kv_first_due_ms(kv, true)))
        kv->passed.date_ms = 0;
}

/* The log's time in milliseconds, rounded up: so nothing that is counted from it ends early. */
static i64 now_ms(const struct kv *kv)
{
    return (i64)((kv->now.time_ns + NS_PER_MS - 1) / NS_PER_MS);
}

/* So many milliseconds from now, or the latest that there is. */
static i64 due_in(const struct kv *kv, i64 ms)
{
    i64 due_ms;
    return ckd_add(&due_ms, ms, now_ms(kv)) ? INT64_MAX : due_ms;
}

/* The majority's date: the leader stamps it into a write, and passes it along with a read. Log time
 * approximates it for a short header. */
static i64 date_ms(const struct kv *kv)
{
    if (!kv->origin.extended)
        return now_ms(kv);
    bool is_read = kv->now.id.term == 0; /* a logged command depends on its own bytes alone */
    return (i64)(is_read && kv->now.date_ms != 0 ? kv->now.date_ms : kv->origin.wall_us / 1000);
}

struct kv_instant kv_instant_of(const struct kv *kv)
{
    return (struct kv_instant){now_ms(kv), date_ms(kv)};
}

/* A date in log time; at least 1, because 0 means no expiry. */
static i64 log_time_of(const struct kv *kv, i64 date)
{
    i64 due_ms = date < 0 ? 1 : due_in(kv, date - date_ms(kv));
    return due_ms > 0 ? due_ms : 1;
}

u64 kv_due_of_date(const struct kv *kv, i64 date)
{
    u64 due_ms = kv_due_at_date((u64)date);
    return date > date_ms(kv) && kv_has_passed(kv, due_ms) ? (u64)log_time_of(kv, date) : due_ms;
}

/* When the item ends; with a session: when that does if nobody uses it until then. */
static i64 due_time(const struct kv *kv, const struct kv_item *item)
{
    u64 due_ms = kv_item_due(item);
    if (due_ms < KV_DUE_BOUND)
        return (i64)due_ms;
    if (due_ms >= KV_DUE_DATED)
        return log_time_of(kv, (i64)(due_ms - KV_DUE_DATED));
    const struct kv_session *session = kv_sessions_find(&kv->sessions, due_ms - KV_DUE_BOUND);
    return (i64)((session->due_ns + NS_PER_MS - 1) / NS_PER_MS);
}

bool kv_due_of(const struct kv *kv, const struct kv_due_option *option, const struct kv_item *item,
               u64 *due_ms)
{
    i64 ms = 0;
    *due_ms = 0;
    switch (option->kind) {
    case KV_DUE_NONE:
    case KV_DUE_PERSIST:
        return true;
    case KV_DUE_KEEP:
        *due_ms = item == NULL ? 0 : kv_item_due(item);
        return true;
    case KV_DUE_EX:
    case KV_DUE_PX:
        if (!kv_time_parse(option->time, option->kind == KV_DUE_EX, &ms) || ms <= 0)
            return false;
        *due_ms = (u64)due_in(kv, ms);
        return true;
    case KV_DUE_EXAT:
    case KV_DUE_PXAT:
        if (!kv->origin.extended ||
            !kv_time_parse(option->time, option->kind == KV_DUE_EXAT, &ms) || ms <= date_ms(kv))
            return false;
        *due_ms = kv_due_of_date(kv, ms);
        return true;
    }
    UNREACHABLE();
}

/* ---- EXPIRE and PERSIST ---- */

static bool is_met(const struct kv_expire_options *options, i64 due_before, i64 due_ms)
{
    if ((options->if_none && due_before != 0) || (options->if_any && due_before == 0))
        return false;
    if (options->if_later && (due_before == 0 || due_ms <= due_before))
        return false;
    return !options->if_sooner || due_before == 0 || due_ms < due_before;
}

static void expire(struct execution *execution, enum kv_command command)
{
    struct kv *kv = execution->kv;
    struct kv_expire_options options;
    if (!kv_expire_parse(command, execution->arguments, execution->count, &options,
                         execution->answer))
        return;
    const struct kv_place place = kv_place_of(execution, 0);
    bool dated = command == KV_EXPIREAT || command == KV_PEXPIREAT;
    i64 due_ms = dated ? log_time_of(kv, options.ms) : due_in(kv, options.ms);
    bool done = place.item != NULL && is_met(&options, due_time(kv, place.item), due_ms);
    value_integer(execution->answer, done);
    if (done && options.ms <= (dated ? date_ms(kv) : 0))
        kv_remove(kv, place.item, place.hash);
    else if (done)
        kv_set_due(kv, place.hash, place.item,
                   dated ? kv_due_of_date(kv, options.ms) : (u64)due_ms);
}

void kv_execute_expire(struct execution *execution)
{
    expire(execution, KV_EXPIRE);
}

void kv_execute_pexpire(struct execution *execution)
{
    expire(execution, KV_PEXPIRE);
}

/* With the short header, the client port has turned every valid call into PEXPIRE. */
static void expire_at(struct execution *execution, enum kv_command command)
{
    struct kv_expire_options options;
    if (execution->kv->origin.extended)
        expire(execution, command);
    else if (kv_expire_parse(command, execution->arguments, execution->count, &options,
                             execution->answer))
        value_error(execution->answer,
                    KV_WORDING(execution->kv,
                               "ERR the command has an absolute expiry time, but no origin clock",
                               "ERR the log has another clock: see kv_command_time"));
}

void kv_execute_expireat(struct execution *execution)
{
    expire_at(execution, KV_EXPIREAT);
}

void kv_execute_pexpireat(struct execution *execution)
{
    expire_at(execution, KV_PEXPIREAT);
}

void kv_execute_persist(struct execution *execution)
{
    const struct kv_place place = kv_place_of(execution, 0);
    bool ends = place.item != NULL && kv_item_due(place.item) != 0;
    value_integer(execution->answer, ends);
    if (ends)
        kv_set_due(execution->kv, place.hash, place.item, 0);
}

/* ---- TTL and its like ---- */

/* How long the key has to live; with a second argument, which is the time of the wall clock, until
 * when. -2: there is no such key; -1: it does not end by itself. */
static i64 time_to_live(const struct execution *execution)
{
    const struct kv_item *item = kv_place_of(execution, 0).item;
    i64 due_ms = item == NULL ? 0 : due_time(execution->kv, item);
    const struct kv *kv = execution->kv;
    bool wants_date = kv->executing == KV_EXPIRETIME || kv->executing == KV_PEXPIRETIME;
    i64 wall_ms = wants_date ? date_ms(kv) : 0;
    if (due_ms == 0)
        return item == NULL ? -2 : -1;
    if (wants_date && kv_item_due(item) >= KV_DUE_DATED)
        return (i64)(kv_item_due(item) - KV_DUE_DATED);
    i64 ms = due_ms > now_ms(execution->kv) ? due_ms - now_ms(execution->kv) : 0;
    if (execution->count == 2 && !kv_time_parse(&execution->arguments[1], false, &wall_ms))
        return ms;
    return ckd_add(&ms, ms, wall_ms) ? INT64_MAX : ms;
}

void kv_execute_ttl(struct execution *execution)
{
    i64 ms = time_to_live(execution);
    value_integer(execution->answer, ms < 0 ? ms : ms / 1000 + (ms % 1000 >= 500));
}

void kv_execute_pttl(struct execution *execution)
{
    value_integer(execution->answer, time_to_live(execution));
}

/* ---- SET and GET ---- */

static void set_for(struct execution *execution, enum kv_command command, enum kv_due_kind kind)
{
    const struct kv_due_option option = {kind, &execution->arguments[1]};
    const char *error = kv_due_option_error(command, &option);
    if (error != NULL) {
        value_error(execution->answer, "%s", error);
        return;
    }
    u64 due_ms;
    const struct kv_place place = kv_place_of(execution, 0);
    if (kv_due_of(execution->kv, &option, NULL, &due_ms)) {
        kv_put_due(execution->kv, place.key, place.hash, place.item, &execution->arguments[2],
                   due_ms);
        kv_note_due(execution->kv, place.key, true);
    }
    value_ok(execution->answer);
}

void kv_execute_setex(struct execution *execution)
{
    set_for(execution, KV_SETEX, KV_DUE_EX);
}

void kv_execute_psetex(struct execution *execution)
{
    set_for(execution, KV_PSETEX, KV_DUE_PX);
}

void kv_execute_setnx(struct execution *execution)
{
    const struct kv_place place = kv_place_of(execution, 0);
    value_integer(execution->answer, place.item == NULL);
    if (place.item == NULL)
        kv_place_put(execution, &place, &execution->arguments[1]);
}

void kv_execute_getex(struct execution *execution)
{
    const struct kv_place place = kv_place_of(execution, 0);
    struct kv_due_option option;
    const char *error =
        kv_getex_options_parse(execution->arguments + 1, execution->count - 1, &option);
    if (error == NULL && !kv_has_type(execution, place.item, KV_TYPE_STRING))
        return;
    if (error == NULL && place.item != NULL)
        error = kv_due_option_error(KV_GETEX, &option);
    if (error != NULL) {
        value_error(execution->answer, "%s", error);
        return;
    }
    kv_answer_value(execution->answer, place.item);
    u64 due_ms;
    if (place.item == NULL || option.kind == KV_DUE_NONE)
        return;
    if (kv_due_of(execution->kv, &option, place.item, &due_ms))
        kv_set_due(execution->kv, place.hash, place.item, due_ms);
    else
        kv_remove(execution->kv, place.item, place.hash);
}
