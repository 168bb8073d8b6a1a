/* checks_see.h - the judge's eyes and memory, for checks.c alone. */
#ifndef MAILRAFT_TEST_SIM_CHECKS_SEE_H
#define MAILRAFT_TEST_SIM_CHECKS_SEE_H

#include <inttypes.h>

#include "tools/raftsim/world/inside.h"

#define U64 "%" PRIu64

/* Tables that grow as needed; the pointers hold until the next call for the same table. */
server_id *checks_leader_of(struct checks *checks, u64 term);
struct committed_entry *checks_committed(struct checks *checks, u64 index);
u64 *checks_digest(struct checks *checks, u64 index);
/* What is known of this entry; index 0: nothing yet, to be filled in. */
struct known_entry *checks_known(struct checks *checks, u64 index, u64 term);
/* The same, or NULL when nothing is known. */
const struct known_entry *checks_find(const struct checks *checks, u64 index, u64 term);

/* The term of this entry in the server's log at the last look. */
static inline u64 seen_term(const struct cluster *cluster, const struct judged *judged, u64 index)
{
    return judged->terms[checks_slot(&cluster->checks, index)];
}

/* The last index where the log is as it was at the last look: by Log Matching within one server,
 * all before it is unchanged, too. */
u64 checks_common_index(const struct checks *checks, const struct judged *judged,
                        const struct log *log);
/* Notes and returns whether a snapshot has replaced the log since the last look. The server
 * acknowledges that snapshot only after it has synced the mark that resets the log. */
bool checks_note_reset(struct cluster *cluster, const struct sim_server *server,
                       struct judged *judged);
/* Takes over the terms of the log behind `common`. */
void checks_set_log(const struct checks *checks, struct judged *judged, const struct log *log,
                    u64 common);
/* The checksum of the record at `index`, if the server has it in memory. */
u32 checks_record_crc(const struct sim_server *server, u64 index, bool *known);

/* Of a live server's machine and sessions, as `digests` holds it. Never 0. */
u64 checks_state_digest(const struct sim_server *server);

/* Notes the term and vote that a power cut would leave on the server's disk. */
void checks_note_saved(const struct sim_server *server, struct judged *judged);

void checks_begins_to_lead(struct cluster *cluster, struct judged *judged);
/* When this leader had last heard from a quorum, itself included. */
u64 checks_quorum_heard_ns(const struct cluster *cluster, const struct sim_server *server);
u64 checks_progress_bound_ns(const struct cluster *cluster);

/* For the story. */
void checks_tell_state(struct cluster *cluster, const struct sim_server *server,
                       const struct judged *judged);
void checks_tell_log(struct cluster *cluster, const struct sim_server *server, u64 common);
void checks_tell_commit(struct cluster *cluster, const struct sim_server *server);

/* checks_figures.c: after every step. `first`: of the log's entries that are new. */
void checks_campaign(struct cluster *cluster, const struct sim_server *server,
                     struct judged *judged);
void checks_entries(struct cluster *cluster, const struct sim_server *server, u64 first);
/* Checks the time of a new entry, and sets its `ahead_ns` and `commands_ahead_ns`. */
void checks_entry_time(struct cluster *cluster, const struct sim_server *server,
                       struct known_entry *known);
/* And the term of the last entry. */
void checks_counters(struct cluster *cluster, const struct sim_server *server);

/* Whether the server counts as holding this entry on its disk. */
bool checks_holds(const struct checks *checks, const struct judged *judged, u64 index, u64 term);

/* Takes note when the server was made a voter again. */
void checks_readmission(struct cluster *cluster, const struct sim_server *server,
                        struct judged *judged);

#endif
