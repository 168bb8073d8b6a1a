/* bench_collections.c - speed and pauses of large collections, without a server.
 *
 *   bench_collections time COUNT ADD REMOVE   grows the key "k" to COUNT elements
 *
 * ADD and REMOVE are commands such as "sadd k member:#", where # becomes a running number. Times
 * are the thread's CPU time. tools/mailraft/bench/value_types.py runs this for every type. */
#include <inttypes.h>
#include <malloc.h>
#include <stdio.h>
#include <stdlib.h>
#include <sysexits.h>
#include <time.h>

#include "common/value.h"
#include "server/kv/kv.h"

enum { SLICE_BYTES = 128 * 1024, SAMPLES = 50000, WORDS_MAX = 64, LINE_SIZE = 1024 };

static struct machine_context entry = {.id = {1, 1}, .time_ns = 1, .level = FEATURE_NEWEST};

[[noreturn]] static void fail(const char *what, const char *detail)
{
    fprintf(stderr, "bench_collections: %s%s\n", what, detail);
    exit(EX_USAGE);
}

static u64 cpu_ns(void)
{
    struct timespec time;
    clock_gettime(CLOCK_THREAD_CPUTIME_ID, &time);
    return (u64)time.tv_sec * NS_PER_S + (u64)time.tv_nsec;
}

static void run(struct machine *store, const char *pattern, u64 number)
{
    static const struct kv_limits limits = {64 * KIB, 8 * MIB, 16 * MIB};
    static struct buffer reply;
    u8 line[LINE_SIZE + VALUE_NUMBER_SIZE];
    u8 encoded[2 * LINE_SIZE];
    struct kv_argument words[WORDS_MAX] = {{line, 0}};
    u32 last = 0;
    u32 size = 0;
    for (const char *at = pattern; *at != '\0'; at++) {
        if (size >= LINE_SIZE || last + 1 == WORDS_MAX)
            fail("the command is too long: ", pattern);
        if (*at == ' ')
            words[++last] = (struct kv_argument){line + size, 0};
        else if (*at == '#')
            size += value_format_number((i64)number, line + size);
        else
            line[size++] = (u8)*at;
        words[last].size = (u32)(line + size - words[last].data);
    }
    const struct kv_command_info *info = kv_command_find(words[0].data, words[0].size);
    if (info == NULL)
        fail("unknown command: ", pattern);
    kv_command_encode(&limits, info->command, words + 1, last, encoded);
    entry.id.index++;
    buffer_clear(&reply);
    store->ops->apply(store, &entry, encoded, kv_command_size(words + 1, last), &reply);
    if (reply.data[0] == '-')
        fail("the command failed: ", pattern);
}

/* Keeps the longest time since `from`. */
static void keep_longest(u64 *longest_ns, u64 from)
{
    *longest_ns = u64_max(*longest_ns, cpu_ns() - from);
}

static void print_step(const char *name, u64 ns)
{
    printf("step %s %.3f\n", name, (double)ns / NS_PER_MS);
}

static void take_snapshot(struct machine *store, const char *add, u64 *number, struct buffer *state)
{
    struct buffer slice = {0};
    u64 write_ns = 0;
    u64 slice_ns = 0;
    u64 from = cpu_ns();
    store->ops->snapshot_begin(store);
    keep_longest(&slice_ns, from);
    for (bool more = true; more;) {
        from = cpu_ns();
        run(store, add, ++*number);
        keep_longest(&write_ns, from);
        from = cpu_ns();
        more = store->ops->snapshot_next(store, SLICE_BYTES, &slice);
        keep_longest(&slice_ns, from);
        buffer_append(state, slice.data, slice.size);
        buffer_clear(&slice);
    }
    from = cpu_ns();
    store->ops->snapshot_end(store);
    keep_longest(&slice_ns, from);
    print_step("write", write_ns);
    print_step("snapshot", slice_ns);
    buffer_deinit(&slice);
}

static struct machine *restore(const struct buffer *state)
{
    struct machine *store = kv_create();
    u64 longest_ns = 0;
    for (size_t at = 0; at < state->size; at += SLICE_BYTES) {
        u64 from = cpu_ns();
        (void)store->ops->restore(store, state->data + at, u64_min(state->size - at, SLICE_BYTES));
        keep_longest(&longest_ns, from);
    }
    if (!store->ops->restore_end(store))
        fail("the snapshot could not be restored", "");
    print_step("restore", longest_ns);
    return store;
}

/* Prints the longest of the step that began at `from` and the steps that free its garbage. */
static void tidy(struct machine *store, const char *name, u64 from)
{
    u64 longest_ns = cpu_ns() - from;
    for (bool more = true; more;) {
        from = cpu_ns();
        more = store->ops->tidy(store);
        keep_longest(&longest_ns, from);
    }
    print_step(name, longest_ns);
}

static void measure_pauses(struct machine *store, const char *add, u64 number)
{
    struct buffer state = {0};
    take_snapshot(store, add, &number, &state);
    struct machine *installed = restore(&state);
    u64 from = cpu_ns();
    installed->ops->replace(installed, store);
    tidy(installed, "install", from);
    from = cpu_ns();
    run(installed, "del k", 0);
    tidy(installed, "del", from);
    installed->ops->destroy(installed);

    store = restore(&state);
    run(store, "pexpire k 1", 0);
    entry.time_ns += NS_PER_S;
    from = cpu_ns();
    store->ops->pass_time(store, &entry);
    tidy(store, "expiry", from);
    if (kv_key_count(store) != 0)
        fail("the key did not expire", "");
    store->ops->destroy(store);
    buffer_deinit(&state);
}

static void measure_times(u64 count, const char *add, const char *remove)
{
    struct machine *store = kv_create();
    u64 number = 0;
    for (u64 size = 1, filled = 0; filled < count; size = u64_min(size * 10, count)) {
        for (; filled < size; filled++)
            run(store, add, ++number);
        u64 from = cpu_ns();
        for (u32 i = 0; i < SAMPLES; i++) {
            run(store, add, ++number);
            run(store, remove, number);
        }
        printf("size %" PRIu64 " %" PRIu64 "\n", size, (cpu_ns() - from) / (2 * SAMPLES));
    }
    measure_pauses(store, add, number);
}

int main(int argc, char **argv)
{
    u64 count = argc > 2 ? strtoull(argv[2], NULL, 10) : 0;
    (void)mallopt(M_MXFAST, 0); /* as in raftd */
    if (count > 0 && argc == 5 && strcmp(argv[1], "time") == 0)
        measure_times(count, argv[3], argv[4]);
    else
        fail("usage: time COUNT ADD REMOVE", "");
    return 0;
}
