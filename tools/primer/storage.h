/* storage.h - the state that survives a crash: the current term, the vote and the log.
 *
 * Read the fields directly, and change them only through these functions. A change is durable after
 * the next storage_sync. If the disk fails, the process exits: Raft is built to tolerate that. */
#ifndef PRIMER_STORAGE_H
#define PRIMER_STORAGE_H

#include "primer.pb.h"

struct storage {
    uint64_t current_term;
    uint32_t voted_for;  /* in the current term; 0 if the server has not voted */
    Entry *log;          /* log[0] is a placeholder of term 0, with which every log starts */
    uint64_t last_index; /* 0 if the log is empty */

    uint64_t capacity; /* of `log`, in entries */
    int fd;
    uint64_t written_count, synced_count; /* of records */
};

/* Recovers the state from the server's journal in `directory`, or creates an empty journal. */
void storage_open(struct storage *storage, const char *directory, uint32_t id);

void storage_set_term_and_vote(struct storage *storage, uint64_t term, uint32_t voted_for);

/* Stores the entry at `index`, which is at most last_index + 1, and deletes all later entries. */
void storage_set_last_entry(struct storage *storage, uint64_t index, const Entry *entry);

/* Waits until all changes are on disk. */
void storage_sync(struct storage *storage);

#endif
