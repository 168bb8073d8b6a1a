/* import_survey.h - decides whether a source of raftctl import holds its data, and where.
 *
 * The key counts of INFO are a hint: some servers have none. A database counts as empty only if
 * SCAN finds nothing in it, or the source does not have it. All functions block. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_IMPORT_SURVEY_H
#define MAILRAFT_TOOLS_RAFTCTL_IMPORT_SURVEY_H

#include "tools/raftctl/migrate/database_map.h"
#include "tools/raftctl/migrate/endpoint.h"

struct survey {
    struct database_map map;
    char instance[64]; /* changes when the source restarts, and its cursors become invalid */
    struct {
        bool exists;           /* and is wanted */
        bool is_read;          /* by the passes; the others were listed as empty */
        u64 persistent;        /* keys without a TTL, according to INFO at the start */
        u64 scanned;           /* keys that the latest pass over the source has found */
    } databases[KV_DATABASES]; /* by their numbers in the cluster */
    u64 keys;                  /* according to INFO, for the progress bar */
    u64 unfit;                 /* keys in databases that mailraft lacks; at least 1 for each */
};

/* The text after "\nname:" in a reply to INFO, or "". */
const char *survey_field(const struct answer *info, const char *name);
u64 survey_number(const struct answer *info, const char *name);

struct key_counts {
    u64 all;
    u64 persistent;      /* without a TTL */
    u64 with_field_ttls; /* hashes that may expire although they have no TTL */
};
/* What a reply to INFO counts in these databases, both inclusive. */
struct key_counts survey_counts(const struct answer *info, u64 first, u64 last);
/* What the source's reply counts for a database of the cluster; zeros if it has no source. */
struct key_counts survey_source_counts(const struct database_map *map, const struct answer *info,
                                       u32 destination);
/* Errors: ERROR_USAGE if the source's reply counts keys in a database that --into-db omits. */
WARN_UNUSED enum error_code survey_check_map(const struct database_map *map,
                                             const struct answer *info, struct error *error);

/* `info` is the source's reply to INFO all. Prints the databases that do not fit.
 * Errors: ERROR_USAGE, ERROR_UNAVAILABLE, and as endpoint_take. */
WARN_UNUSED enum error_code survey_begin(struct survey *survey, struct endpoint *source,
                                         const struct answer *info, const struct database_map *map,
                                         struct error *error);

/* After a reconnection: fails unless the same instance still holds its data. */
WARN_UNUSED enum error_code survey_resume(const struct survey *survey, struct endpoint *source,
                                          struct error *error);

/* After a pass: the same, and fails with ERROR_FORMAT if the pass has missed keys. With `is_live`,
 * writers may be running, so the number of keys may change. Changes the selected database. */
WARN_UNUSED enum error_code survey_confirm(const struct survey *survey, struct endpoint *source,
                                           bool is_live, struct error *error);

#endif
