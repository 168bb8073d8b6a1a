/* kv_execute_save.c - RAFT.SAVE records a request for a snapshot. Each server then takes one
 * (replica/snapshots/snapshot.c). */
#include "common/value.h"
#include "server/kv/kv_clock.h"
#include "server/kv/kv_execute.h"

void kv_execute_save(struct execution *execution)
{
    struct kv *kv = execution->kv;
    u64 now_s = kv_clock_now_us(kv) / (NS_PER_S / NS_PER_US);
    /* Scripts wait for LASTSAVE to change, even after two requests within a second. */
    kv->save = (struct machine_save){.index = kv->now.id.index,
                                     .date_s = u64_max(now_s, kv->save.date_s + 1),
                                     .previous_s = kv->save.date_s};
    value_word(execution->answer, "Background saving started");
}
