/* database_map.h - which database of the source an import copies into each of the cluster's.
 *
 * The import numbers its work by the cluster's databases, and translates a number only when it
 * addresses the source. So two databases are never merged, and a source may have more than the
 * cluster. A zeroed map copies each database to the same number. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DATABASE_MAP_H
#define MAILRAFT_TOOLS_RAFTCTL_DATABASE_MAP_H

#include "server/kv/kv.h"

constexpr u32 DATABASE_PAIRS_MAX = 64;
constexpr u32 DATABASE_NONE = UINT32_MAX;

struct database_map {
    u32 count; /* 0: each database keeps its number */
    struct database_pair {
        u32 source;      /* DATABASE_NONE: the URL's, until database_map_finish */
        u32 destination; /* DATABASE_NONE: it is left out */
    } pairs[DATABASE_PAIRS_MAX];
    bool omits_others; /* the URL names a database; otherwise keys in any other are an error */
};

/* Adds the value of one --into-db: N, or SOURCE=N and SOURCE=none, separated by commas.
 * Errors: ERROR_USAGE. */
WARN_UNUSED enum error_code database_map_add(struct database_map *map, const char *text,
                                             struct error *error);

/* Completes and checks the map. `url_database` is -1 if the URL has none. Errors: ERROR_USAGE. */
WARN_UNUSED enum error_code database_map_finish(struct database_map *map, i64 url_database,
                                                struct error *error);

/* The source of a database of the cluster, or DATABASE_NONE if the import leaves it alone. */
u32 database_map_source(const struct database_map *map, u32 destination);

/* Whether keys in this database of the source would be lost: it is neither copied nor left out on
 * request. */
bool database_map_lacks(const struct database_map *map, u64 source);

#endif
