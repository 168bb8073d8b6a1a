/* catch_up.c - see catch_up.h. */
#include "server/rules/membership/catch_up.h"

#include "server/rules/identity/trust.h"

enum { ROUNDS_MAX = 10 }; /* after so many slow ones in a row they must get shorter */

/* How long a round may take. What it takes to ask and be answered is nobody's fault: where that is
 * longer than an election timeout, elections wait for it, too (replication.h). */
static u64 round_ns_max(const struct raft *raft, const struct progress *progress)
{
    return raft->election_timeout_ns_min +
           u64_min(progress->trip_ns, 2 * raft->election_timeout_ns_max);
}

static void begin_round(const struct raft *raft, struct catch_up *catch_up, u64 now_ns)
{
    catch_up->target = raft->log.last_index;
    catch_up->began_ns = now_ns;
}

void catch_up_look(const struct raft *raft, struct progress *progress, u64 now_ns)
{
    struct catch_up *catch_up = &progress->catch_up;
    if (catch_up->target == 0)
        begin_round(raft, catch_up, now_ns);
    if (progress->match_index < catch_up->target)
        return;
    catch_up->before_ns = catch_up->took_ns;
    catch_up->took_ns = now_ns - catch_up->began_ns;
    catch_up->rounds++;
    catch_up->slow_rounds =
        catch_up->took_ns < round_ns_max(raft, progress) ? 0 : catch_up->slow_rounds + 1;
    begin_round(raft, catch_up, now_ns);
}

bool catch_up_is_ready(const struct raft *raft, const struct progress *progress, u64 now_ns)
{
    const struct catch_up *catch_up = &progress->catch_up;
    u64 longest_ns = round_ns_max(raft, progress);
    RULE("[Changes 2, thesis §4.2.1]");
    if (catch_up->rounds == 0 || catch_up->took_ns >= longest_ns ||
        now_ns >= catch_up->began_ns + longest_ns)
        return false;
    return progress->mode == PROGRESS_PIPELINE && !progress->gone && !progress->lost_acked &&
           !progress->repairing && !progress->no_space && !progress->full &&
           !progress_is_silent(raft, progress, now_ns) && trust_counts(raft, progress->id);
}

bool catch_up_is_hopeless(const struct progress *progress)
{
    const struct catch_up *catch_up = &progress->catch_up;
    return catch_up->slow_rounds >= ROUNDS_MAX && catch_up->took_ns >= catch_up->before_ns;
}
