/* command_times.c - see command_times.h. */
#include "server/clients/statistics/command_times.h"

#include <stdio.h>
#include <string.h>

void command_times_init(struct command_times *times)
{
    memset(times, 0, sizeof(*times));
    mutex_init(&times->lock);
    times->count = 1;
}

void command_times_deinit(struct command_times *times)
{
    mutex_deinit(&times->lock);
}

void command_times_reset(struct command_times *times)
{
    mutex_lock(&times->lock);
    memset(times->commands, 0, sizeof(times->commands));
    mutex_unlock(&times->lock);
}

static u16 name_locked(struct command_times *times, const char *name)
{
    if (times->count == COMMAND_NUMBERS)
        return 0;
    (void)snprintf(times->names[times->count], COMMAND_NAME_SIZE, "%s", name);
    return (u16)times->count++;
}

u16 command_times_name(struct command_times *times, const char *name)
{
    mutex_lock(&times->lock);
    u16 number = name_locked(times, name);
    mutex_unlock(&times->lock);
    return number;
}

u16 command_times_find(struct command_times *times, const char *name)
{
    u16 found = 0;
    mutex_lock(&times->lock);
    for (u32 i = times->count - 1; i > 0 && found == 0; i--)
        if (strcmp(times->names[i], name) == 0)
            found = (u16)i;
    if (found == 0)
        found = name_locked(times, name);
    mutex_unlock(&times->lock);
    return found;
}

static u32 bucket_of(u64 ns)
{
    u64 us = ns / NS_PER_US;
    u32 bits = us == 0 ? 0 : 64 - (u32)__builtin_clzll(us);
    return bits < TIME_BUCKETS ? bits : TIME_BUCKETS - 1;
}

static void note_locked(struct command_times *times, u16 number, u64 took_ns, bool failed)
{
    struct command_time *time = &times->commands[number];
    time->calls++;
    time->total_ns += took_ns;
    time->failed += failed;
    time->buckets[bucket_of(took_ns)]++;
}

u64 command_times_note_all(struct command_times *times, const struct command_list *commands,
                           const u8 *answers, u64 now_ns)
{
    u64 longest_ns = 0;
    mutex_lock(&times->lock);
    for (const struct command *command = commands->first; command != NULL;
         command = command->next) {
        u64 took_ns = now_ns - u64_min(now_ns, command->arrived_ns);
        note_locked(times, command->number, took_ns, command->answer_size > 0 && *answers == '-');
        longest_ns = u64_max(longest_ns, took_ns);
        answers += command->answer_size;
    }
    mutex_unlock(&times->lock);
    return longest_ns;
}

void command_times_note(struct command_times *times, u16 number, u64 took_ns, bool failed)
{
    mutex_lock(&times->lock);
    note_locked(times, number, took_ns, failed);
    mutex_unlock(&times->lock);
}

void command_times_note_rejected(struct command_times *times, u16 number)
{
    mutex_lock(&times->lock);
    times->commands[number].rejected++;
    mutex_unlock(&times->lock);
}
