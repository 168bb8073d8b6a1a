/* latency.c - see latency.h. */
#include "server/replica/reporting/latency.h"

#include "common/clock.h"

enum { APPLIED_EACH = 16 };

/* Whatever is new since the last look came with this round's mail. */
static void follow(struct latency_mark *mark, u64 *last, u64 newest, u64 began_ns)
{
    if (mark->number == 0 && newest > *last)
        *mark = (struct latency_mark){newest, began_ns};
    *last = newest;
}

static void end(struct latency_mark *mark, struct histogram *to)
{
    u64 now_ns = clock_monotonic_ns();
    histogram_add(to, now_ns > mark->time_ns ? now_ns - mark->time_ns : 0);
    mark->number = 0;
}

void latency_look(struct latency *latency, const struct raft *raft,
                  const struct leadership *leadership, u64 began_ns)
{
    if (leadership == NULL || began_ns == 0) {
        latency->write.number = 0;
        latency->read.number = 0;
        latency->last_index = raft->log.last_index;
        latency->last_round = 0;
        return;
    }
    follow(&latency->write, &latency->last_index, raft->log.last_index, began_ns);
    follow(&latency->read, &latency->last_round, leadership->round, began_ns);
    if (latency->write.number != 0 && raft->commit_index >= latency->write.number)
        end(&latency->write, &latency->writes);
    if (latency->read.number != 0 &&
        reads_confirmed_round(raft, leadership) >= latency->read.number)
        end(&latency->read, &latency->reads);
}

void latency_note_apply(struct latency *latency, u64 took_ns)
{
    if (latency->applied++ % APPLIED_EACH == 0)
        histogram_add(&latency->applying, took_ns);
}

void latency_reset(struct latency *latency)
{
    latency->writes = (struct histogram){0};
    latency->reads = (struct histogram){0};
    latency->applying = (struct histogram){0};
}
