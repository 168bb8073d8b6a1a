/* joint.c - see joint.h.
 *
 * The search of Wing and Gong over all keys: from each situation (what took effect, and what the
 * keys hold) every candidate is tried, a situation is entered once, and reads that are right are
 * taken first, as in search.c. One more rule keeps keys apart that have nothing to do with each
 * other at the moment:
 *
 * The *front* is the operation that was answered first of those left. Only what shares a key with
 * it, or with something else that does, is tried. If there is an order, it has the front somewhere;
 * what stands before it there, and is not led to by shared keys, can stand right behind it as well:
 * that changes nothing for either, and nobody's time forbids it, for all that comes before the
 * front was invoked before the front was answered, and answered after that. */
#include "tools/lib/history/joint.h"

#include <stdlib.h>
#include <string.h>

#include "common/memory.h"
#include "tools/lib/history/problem.h"
#include "tools/lib/history/seen.h"

enum { STEPS_BETWEEN_ASKING = 1 << 14, GROWS_BY = 256 };

enum phase { PHASE_FRONT, PHASE_CHANGES, PHASE_UNKNOWN, DONE };

/* A transaction, or an operation that stands alone. */
struct unit {
    u32 first; /* of its parts, in problem.items */
    u32 count;
    u64 keys; /* a bit each, by number modulo 64: two may share one, which costs time alone */
    u64 t0;
    u64 t1;
    bool unknown;
    bool reads;
};

struct change {
    u32 key;
    u32 before;
};

struct frame {
    u32 taken; /* lengths of both trails here */
    u32 changes;
    u32 cursor; /* the last candidate tried on the phase's list */
    u64 keys;   /* of what is tried */
    enum phase phase;
};

struct joint {
    struct problem problem; /* its items and values alone */
    u32 *keys;              /* of each item: the number of its key */
    struct unit *units;     /* those with an outcome first, by their answers */
    u32 count;
    struct links answered; /* by t1; the others by t0 */
    struct links reads;
    struct links changing;
    struct links unknown;
    u32 *state; /* what each key holds */
    u32 key_count;
    struct seen seen;
    struct fingerprint situation;
    u32 *taken; /* units, in the order they took effect */
    u32 taken_count;
    struct change *changes;
    u32 change_count;
    u32 change_capacity;
    struct frame *frames;
    u32 frame_count;
    u32 frame_capacity;
    u64 steps;
    u64 ask_at;
    const struct linearizability_limits *limits;
    const char *limit;
};

/* ---- what takes effect ---- */

static struct fingerprint mark_of(u32 key, u32 value)
{
    return fingerprint_of((u64)(key + 1) << 32 | value);
}

static void set_key(struct joint *joint, u32 key, u32 value)
{
    struct fingerprint before = mark_of(key, joint->state[key]);
    joint->situation = fingerprint_xor(joint->situation, before);
    joint->situation = fingerprint_xor(joint->situation, mark_of(key, value));
    joint->state[key] = value;
}

static void undo_changes(struct joint *joint, u32 count)
{
    while (joint->change_count > count) {
        const struct change *change = &joint->changes[--joint->change_count];
        set_key(joint, change->key, change->before);
    }
}

static void note_change(struct joint *joint, u32 key)
{
    if (joint->change_count == joint->change_capacity) {
        joint->change_capacity = 2 * joint->change_capacity + GROWS_BY;
        joint->changes =
            memory_resize(joint->changes, joint->change_capacity * sizeof(*joint->changes));
    }
    joint->changes[joint->change_count++] = (struct change){key, joint->state[key]};
}

/* Lets all parts take effect. Returns false, with nothing changed, if an answer is not right. */
static bool carry_out(struct joint *joint, const struct unit *unit)
{
    u32 changes = joint->change_count;
    joint->steps++;
    for (u32 i = unit->first; i < unit->first + unit->count; i++) {
        u32 key = joint->keys[i];
        u32 after;
        if (unit->unknown && joint->problem.items[i].kind == OPERATION_GET)
            continue;
        if (!problem_step(&joint->problem, i, joint->state[key], &after)) {
            undo_changes(joint, changes);
            return false;
        }
        if (after == joint->state[key])
            continue;
        note_change(joint, key);
        set_key(joint, key, after);
    }
    return true;
}

static struct links *list_of(struct joint *joint, const struct unit *unit)
{
    return unit->unknown ? &joint->unknown : unit->reads ? &joint->reads : &joint->changing;
}

static void take(struct joint *joint, u32 number)
{
    const struct unit *unit = &joint->units[number];
    if (!unit->unknown)
        links_remove(&joint->answered, number);
    links_remove(list_of(joint, unit), number);
    joint->situation = fingerprint_xor(joint->situation, fingerprint_of(number));
    joint->taken[joint->taken_count++] = number;
}

static void rewind_to(struct joint *joint, const struct frame *frame)
{
    while (joint->taken_count > frame->taken) {
        u32 number = joint->taken[--joint->taken_count];
        const struct unit *unit = &joint->units[number];
        links_restore(list_of(joint, unit), number);
        if (!unit->unknown)
            links_restore(&joint->answered, number);
        joint->situation = fingerprint_xor(joint->situation, fingerprint_of(number));
    }
    undo_changes(joint, frame->changes);
}

/* ---- who may be next ---- */

/* The last instant at which a candidate may be invoked. */
static u64 candidates_until(const struct joint *joint)
{
    u32 front = links_first(&joint->answered);
    return front == joint->answered.head ? UINT64_MAX : joint->units[front].t1;
}

static void take_reads(struct joint *joint)
{
    u32 next;
    for (u32 at = links_first(&joint->reads);
         at != joint->reads.head && joint->units[at].t0 <= candidates_until(joint); at = next) {
        next = joint->reads.next[at];
        if (carry_out(joint, &joint->units[at]))
            take(joint, at);
    }
}

/* The keys that the front's lead to. */
static u64 keys_of_front(const struct joint *joint)
{
    const struct links *lists[] = {&joint->reads, &joint->changing, &joint->unknown};
    u64 until = candidates_until(joint);
    u32 front = links_first(&joint->answered);
    u64 keys = front == joint->answered.head ? 0 : joint->units[front].keys;
    for (u64 before = 0; before != keys;) {
        before = keys;
        for (size_t i = 0; i < ARRAY_LENGTH(lists); i++)
            for (u32 at = links_first(lists[i]);
                 at != lists[i]->head && joint->units[at].t0 <= until; at = lists[i]->next[at])
                keys |= (joint->units[at].keys & keys) != 0 ? joint->units[at].keys : 0;
    }
    return keys;
}

static u32 list_next(const struct joint *joint, struct frame *frame, const struct links *list)
{
    u64 until = candidates_until(joint);
    u32 front = links_first(&joint->answered);
    u32 at = frame->cursor == ITEM_NONE ? links_first(list) : list->next[frame->cursor];
    for (; at != list->head && joint->units[at].t0 <= until; at = list->next[at]) {
        if (at == front || (joint->units[at].keys & frame->keys) == 0)
            continue;
        frame->cursor = at;
        return at;
    }
    return ITEM_NONE;
}

static u32 candidate_next(struct joint *joint, struct frame *frame)
{
    while (frame->phase != DONE) {
        enum phase phase = frame->phase;
        u32 found = ITEM_NONE;
        if (phase == PHASE_FRONT) {
            frame->phase++;
            return links_first(&joint->answered);
        }
        found =
            list_next(joint, frame, phase == PHASE_CHANGES ? &joint->changing : &joint->unknown);
        if (found != ITEM_NONE)
            return found;
        frame->phase++;
        frame->cursor = ITEM_NONE;
    }
    return ITEM_NONE;
}

/* ---- the search ---- */

static void frame_push(struct joint *joint)
{
    if (joint->frame_count == joint->frame_capacity) {
        joint->frame_capacity = 2 * joint->frame_capacity + GROWS_BY;
        joint->frames =
            memory_resize(joint->frames, joint->frame_capacity * sizeof(*joint->frames));
    }
    joint->frames[joint->frame_count++] = (struct frame){.taken = joint->taken_count,
                                                         .changes = joint->change_count,
                                                         .cursor = ITEM_NONE,
                                                         .keys = keys_of_front(joint),
                                                         .phase = PHASE_FRONT};
}

/* Lets the candidate take effect, and enters the situation after it, unless that is known: then the
 * caller rewinds. */
static bool enter(struct joint *joint, u32 number)
{
    const struct unit *unit = &joint->units[number];
    u32 changes = joint->change_count;
    if (!carry_out(joint, unit) || (unit->unknown && joint->change_count == changes))
        return false;
    take(joint, number);
    take_reads(joint);
    if (!seen_add(&joint->seen, joint->situation))
        return false;
    frame_push(joint);
    return true;
}

static size_t memory_in_use(const struct joint *joint)
{
    return values_memory(&joint->problem.values) + seen_memory_next(&joint->seen) +
           joint->count * (sizeof(struct unit) + 9 * sizeof(u32)) +
           joint->change_capacity * sizeof(struct change) +
           joint->frame_capacity * sizeof(struct frame);
}

static bool is_over_limit(struct joint *joint)
{
    const struct linearizability_limits *limits = joint->limits;
    if (limits->memory_max > 0 && memory_in_use(joint) > limits->memory_max)
        joint->limit = "memory";
    else if (limits->joined_steps_max > 0 && joint->steps > limits->joined_steps_max)
        joint->limit = "steps";
    else if (limits->stop != NULL && joint->steps >= joint->ask_at) {
        joint->ask_at = joint->steps + STEPS_BETWEEN_ASKING;
        if (limits->stop(limits->context))
            joint->limit = "time";
    }
    return joint->limit != NULL;
}

static enum verdict search_all(struct joint *joint)
{
    take_reads(joint);
    frame_push(joint);
    while (joint->frame_count > 0) {
        if (links_first(&joint->answered) == joint->answered.head)
            return LINEARIZABLE;
        if (is_over_limit(joint))
            return GAVE_UP;
        struct frame *frame = &joint->frames[joint->frame_count - 1];
        u32 candidate = candidate_next(joint, frame);
        if (candidate == ITEM_NONE) {
            joint->frame_count--;
            if (joint->frame_count > 0)
                rewind_to(joint, &joint->frames[joint->frame_count - 1]);
        } else if (!enter(joint, candidate)) {
            rewind_to(joint, &joint->frames[joint->frame_count - 1]);
        }
    }
    return NOT_LINEARIZABLE;
}

/* ---- making it ready ---- */

/* Of operations of unknown outcome, those that can matter for the other operations on their key. */
static void mark_what_matters(const struct operation *operations, size_t count, const u32 *keys,
                              u32 key_count, bool *matters)
{
    struct operation *of_key = memory_alloc((count + 1) * sizeof(*of_key));
    size_t *positions = memory_alloc((count + 1) * sizeof(*positions));
    for (u32 key = 0; key < key_count; key++) {
        size_t size = 0;
        struct problem problem;
        for (size_t i = 0; i < count; i++) {
            if (keys[i] != key)
                continue;
            positions[size] = i;
            of_key[size++] = operations[i];
        }
        problem_init(&problem, of_key, size);
        for (u32 i = 0; i < problem.count; i++)
            matters[positions[problem.items[i].operation]] = true;
        problem_deinit(&problem);
    }
    memory_free(positions);
    memory_free(of_key);
}

/* Numbers the keys of the operations, from 0 up. Returns how many there are. */
static u32 number_keys(const struct operation *operations, size_t count, u32 *keys)
{
    u32 ids = 0;
    u32 key_count = 0;
    for (size_t i = 0; i < count; i++)
        ids = operations[i].key->id >= ids ? operations[i].key->id + 1 : ids;
    u32 *numbers = memory_alloc_zero((size_t)ids + 1, sizeof(*numbers));
    for (size_t i = 0; i < count; i++) {
        u32 *number = &numbers[operations[i].key->id];
        if (*number == 0)
            *number = ++key_count;
        keys[i] = *number - 1;
    }
    memory_free(numbers);
    return key_count;
}

static int compare_units(const void *left, const void *right)
{
    const struct unit *a = left;
    const struct unit *b = right;
    if (a->unknown != b->unknown)
        return a->unknown ? 1 : -1;
    if (a->t1 != b->t1)
        return a->t1 < b->t1 ? -1 : 1;
    if (a->t0 != b->t0)
        return a->t0 < b->t0 ? -1 : 1;
    return a->first < b->first ? -1 : a->first > b->first;
}

/* Reads the unit that begins at `*at`, and moves behind it. Returns false if it cannot matter. */
static bool unit_read(struct joint *joint, const struct operation *operations, size_t count,
                      const bool *matters, size_t *at, struct unit *unit)
{
    const struct operation *first = &operations[*at];
    bool any = false;
    *unit = (struct unit){.first = (u32)*at,
                          .t0 = first->t0,
                          .t1 = first->status == OPERATION_OK ? first->t1 : UINT64_MAX,
                          .unknown = first->status == OPERATION_UNKNOWN,
                          .reads = first->status == OPERATION_OK};
    do {
        const struct operation *part = &operations[*at];
        unit->count++;
        unit->keys |= (u64)1 << (joint->keys[*at] % 64);
        unit->reads &= operation_only_reads(part);
        any |= matters[*at];
        (*at)++;
    } while (first->transaction != 0 && *at < count &&
             operations[*at].transaction == first->transaction);
    return first->status != OPERATION_FAIL && (any || !unit->unknown);
}

static int compare_begins(const void *left, const void *right)
{
    const u64 *a = left;
    const u64 *b = right;
    if (a[0] != b[0])
        return a[0] < b[0] ? -1 : 1;
    return a[1] < b[1] ? -1 : a[1] > b[1];
}

static void lists_fill(struct joint *joint)
{
    struct links *all[] = {&joint->answered, &joint->reads, &joint->changing, &joint->unknown};
    u64(*order)[2] = memory_alloc(((size_t)joint->count + 1) * sizeof(*order));
    for (size_t i = 0; i < ARRAY_LENGTH(all); i++)
        links_init(all[i], joint->count);
    for (u32 i = 0; i < joint->count; i++) {
        order[i][0] = joint->units[i].t0;
        order[i][1] = i;
        if (!joint->units[i].unknown)
            links_push(&joint->answered, i);
    }
    qsort(order, joint->count, sizeof(*order), compare_begins);
    for (u32 i = 0; i < joint->count; i++) {
        u32 number = (u32)order[i][1];
        links_push(list_of(joint, &joint->units[number]), number);
    }
    memory_free(order);
}

static void joint_init(struct joint *joint, const struct operation *operations, size_t count,
                       const struct linearizability_limits *limits)
{
    ASSERT(count < UINT32_MAX / 4);
    memset(joint, 0, sizeof(*joint));
    joint->limits = limits;
    seen_init(&joint->seen);
    values_init(&joint->problem.values);
    joint->problem.items = memory_alloc_zero(count + 1, sizeof(*joint->problem.items));
    joint->keys = memory_alloc_zero(count + 1, sizeof(u32));
    joint->units = memory_alloc_zero(count + 1, sizeof(*joint->units));
    joint->taken = memory_alloc_zero(count + 1, sizeof(u32));
    joint->key_count = number_keys(operations, count, joint->keys);
    joint->state = memory_alloc_zero((size_t)joint->key_count + 1, sizeof(u32));
    bool *matters = memory_alloc_zero(count + 1, sizeof(bool));
    mark_what_matters(operations, count, joint->keys, joint->key_count, matters);
    for (size_t i = 0; i < count; i++)
        joint->problem.items[i] = item_of(&joint->problem.values, &operations[i]);
    for (size_t at = 0; at < count;)
        if (unit_read(joint, operations, count, matters, &at, &joint->units[joint->count]))
            joint->count++;
    memory_free(matters);
    qsort(joint->units, joint->count, sizeof(*joint->units), compare_units);
    lists_fill(joint);
}

static void joint_deinit(struct joint *joint)
{
    links_deinit(&joint->answered);
    links_deinit(&joint->reads);
    links_deinit(&joint->changing);
    links_deinit(&joint->unknown);
    seen_deinit(&joint->seen);
    values_deinit(&joint->problem.values);
    memory_free(joint->problem.items);
    memory_free(joint->keys);
    memory_free(joint->units);
    memory_free(joint->taken);
    memory_free(joint->state);
    memory_free(joint->changes);
    memory_free(joint->frames);
}

struct search_outcome joint_run(const struct operation *operations, size_t count,
                                const struct linearizability_limits *limits)
{
    struct joint joint;
    joint_init(&joint, operations, count, limits);
    struct search_outcome outcome = {.verdict = search_all(&joint)};
    outcome.steps = joint.steps;
    outcome.memory = memory_in_use(&joint);
    outcome.limit = joint.limit;
    joint_deinit(&joint);
    return outcome;
}
