/* database_map.c - see database_map.h. */
#include "tools/raftctl/migrate/database_map.h"

#include <string.h>
#include <strings.h>

#include "common/memory.h"
#include "common/quantity.h"

static bool parse_number(const char *text, u64 limit, u32 *number)
{
    u64 value = 0;
    bool is_valid = quantity_parse_u64(text, &value) && value < limit;
    *number = (u32)value;
    return is_valid;
}

static bool parse_pair(char *text, struct database_pair *pair)
{
    char *separator = strpbrk(text, "=:");
    *pair = (struct database_pair){DATABASE_NONE, DATABASE_NONE};
    if (separator == nullptr)
        return parse_number(text, KV_DATABASES, &pair->destination);
    *separator = '\0';
    return parse_number(text, INT32_MAX, &pair->source) &&
           (strcasecmp(separator + 1, "none") == 0 ||
            parse_number(separator + 1, KV_DATABASES, &pair->destination));
}

enum error_code database_map_add(struct database_map *map, const char *text, struct error *error)
{
    char *copy = memory_copy_string(text);
    char *rest = nullptr;
    char *word = strtok_r(copy, ", ", &rest);
    bool is_valid = word != nullptr;
    for (; word != nullptr && is_valid; word = strtok_r(nullptr, ", ", &rest))
        is_valid = map->count < DATABASE_PAIRS_MAX && parse_pair(word, &map->pairs[map->count++]);
    memory_free(copy);
    if (is_valid)
        return ERROR_NONE;
    return error_set(error, ERROR_USAGE,
                     "--into-db: expected a database from 0 to %d, or up to %u pairs of a source "
                     "and a destination, such as 0=3,1=4,2=none",
                     KV_DATABASES - 1, DATABASE_PAIRS_MAX);
}

static enum error_code check_pairs(const struct database_map *map, struct error *error)
{
    bool copies = map->count == 0;
    for (const struct database_pair *pair = map->pairs; pair < map->pairs + map->count; pair++) {
        copies |= pair->destination != DATABASE_NONE;
        for (const struct database_pair *other = map->pairs; other < pair; other++) {
            if (other->source == pair->source)
                return error_set(error, ERROR_USAGE,
                                 "--into-db names db %u of the source twice; for several "
                                 "databases, write pairs such as 0=3,1=4",
                                 pair->source);
            if (other->destination == pair->destination && pair->destination != DATABASE_NONE)
                return error_set(error, ERROR_USAGE,
                                 "--into-db copies both db %u and db %u into db %u, where their "
                                 "keys could collide; give each its own",
                                 other->source, pair->source, pair->destination);
        }
    }
    return copies ? ERROR_NONE
                  : error_set(error, ERROR_USAGE, "--into-db gives no database a destination");
}

enum error_code database_map_finish(struct database_map *map, i64 url_database, struct error *error)
{
    map->omits_others = url_database >= 0;
    u32 named = map->omits_others ? (u32)url_database : 0;
    if (map->omits_others && map->count == 0) {
        if (named >= KV_DATABASES)
            return error_set(error, ERROR_USAGE,
                             "the URL's database must be a number from 0 to %d, unless --into-db "
                             "gives it another",
                             KV_DATABASES - 1);
        map->pairs[map->count++] = (struct database_pair){named, named};
    }
    for (struct database_pair *pair = map->pairs; pair < map->pairs + map->count; pair++) {
        if (pair->source == DATABASE_NONE)
            pair->source = named;
        if (map->omits_others && pair->source != named)
            return error_set(error, ERROR_USAGE,
                             "--into-db names db %u, but the URL selects only db %u; remove the "
                             "number from the URL",
                             pair->source, named);
    }
    return check_pairs(map, error);
}

u32 database_map_source(const struct database_map *map, u32 destination)
{
    for (u32 i = 0; i < map->count; i++) {
        if (map->pairs[i].destination == destination)
            return map->pairs[i].source;
    }
    return map->count == 0 ? destination : DATABASE_NONE;
}

bool database_map_lacks(const struct database_map *map, u64 source)
{
    for (u32 i = 0; i < map->count; i++) {
        if (map->pairs[i].source == source)
            return false;
    }
    return map->count == 0 ? source >= KV_DATABASES : !map->omits_others;
}
