/* disk_time.c - how long a simulated disk takes, and who waits for it. */
#include "tools/raftsim/world/disk_inside.h"

/* Waits until the device has time, and takes some of it. Returns how long that is from now. */
static u64 take_turn(struct disk *disk)
{
    if (disk->device == NULL)
        return 0;
    u64 now_ns = disk->world->now_ns;
    u64 begins_ns = u64_max(disk->device->free_ns, now_ns);
    disk->device->free_ns = begins_ns + disk->apart_ns;
    return begins_ns - now_ns;
}

void disk_pass_sync_time(struct disk *disk)
{
    struct world *world = disk->world;
    if (disk->instant || world->running == NULL)
        return;
    if (disk->waits != NULL)
        disk->waits(disk->context, true);
    u64 duration = take_turn(disk);
    duration += disk->slow_ns != 0
                    ? disk->slow_ns
                    : rng_range(&disk->rng, disk->settings.sync_ns_min, disk->settings.sync_ns_max);
    coroutine_sleep(world, duration);
    while (disk->stalled) {
        struct disk_wait *wait = sim_alloc(sizeof(*wait));
        *wait = (struct disk_wait){.next = disk->waiting, .coroutine = world->running};
        disk->waiting = wait;
        (void)coroutine_wait(world, TIME_NEVER);
    }
    if (disk->waits != NULL)
        disk->waits(disk->context, false);
}

void disk_transfer(struct disk *disk, u64 bytes)
{
    struct world *world = disk->world;
    if (disk->mib_ns == 0 || disk->instant || world->running == NULL)
        return;
    disk->occupied_until_ns =
        u64_max(disk->occupied_until_ns, world->now_ns) + bytes * disk->mib_ns / MIB;
    if (disk->occupied_until_ns > world->now_ns)
        coroutine_sleep(world, disk->occupied_until_ns - world->now_ns);
}

u64 disk_reading_time(const struct disk *disk)
{
    return disk->read_ns != 0 ? disk->read_ns : disk->settings.read_ns;
}

void disk_pass_reading_time(struct disk *disk)
{
    struct world *world = disk->world;
    u64 duration = disk_reading_time(disk);
    if (duration == 0 || disk->instant || world->running == NULL)
        return;
    struct disk_wait *wait = sim_alloc(sizeof(*wait));
    *wait = (struct disk_wait){.next = disk->reading, .coroutine = world->running, .reads = true};
    disk->reading = wait;
    u64 now_ns = skewed_clock_local_ns(world->running->process->clock, world->now_ns);
    (void)coroutine_wait(world, now_ns + duration);
    struct disk_wait **at = &disk->reading;
    while (*at != wait)
        at = &(*at)->next;
    *at = wait->next;
    sim_free(wait);
}

void disk_forget_waits(struct disk_wait **waiting, bool wake)
{
    while (*waiting != NULL) {
        struct disk_wait *wait = *waiting;
        if (wake)
            coroutine_wake(wait->coroutine);
        if (wake && wait->reads) {
            waiting = &wait->next;
            continue;
        }
        *waiting = wait->next;
        sim_free(wait);
    }
}

void disk_heal(struct disk *disk)
{
    disk->sync_fails = false;
    disk->write_fails = false;
    disk->full = false;
    disk->stalled = false;
    disk->slow_ns = 0;
    disk->read_ns = 0;
    disk->mib_ns = 0;
    disk->crash_at = 0;
    disk_forget_waits(&disk->waiting, true);
    disk_forget_waits(&disk->reading, true);
}
