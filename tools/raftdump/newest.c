/* newest.c - the part of raftdump that says which of several directories has the most of a
 * cluster's log.
 *
 * The order is that of votes (§5.4.1): the later term of the last entry counts, and with the same
 * term the higher index. So the newest holds every committed entry that any of them holds: whoever
 * led in a later term had all that were committed before, and the log that ends in that term is the
 * beginning of that leader's. Whether anything is committed that none of them holds, nobody can
 * say, unless they are a majority. */
#include <stdlib.h>

#include "tools/raftdump/say.h"

/* Where its log ends, which a snapshot may have overtaken. */
static struct entry_id last_of(const struct dump *dump)
{
    return entry_id_is_up_to_date(dump->snapshot, dump->last) ? dump->snapshot : dump->last;
}

struct standing standing_of(const struct dump *dump, bool damaged)
{
    struct standing standing = {.path = dump->path,
                                .incarnation = dump->incarnation,
                                .last = last_of(dump),
                                .commit_hint = u64_max(dump->commit_hint, dump->snapshot.index),
                                .damaged = damaged};
    memcpy(standing.cluster_id, dump->cluster_id, CLUSTER_ID_SIZE);
    return standing;
}

static int compare_standings(const void *left, const void *right)
{
    const struct standing *a = left, *b = right;
    if (a->damaged != b->damaged)
        return a->damaged - b->damaged;
    bool up = entry_id_is_up_to_date(a->last, b->last);
    bool down = entry_id_is_up_to_date(b->last, a->last);
    if (up != down)
        return down - up;
    return (b->commit_hint > a->commit_hint) - (b->commit_hint < a->commit_hint);
}

static enum error_code check_one_cluster(const struct standing *standings, size_t count,
                                         struct error *error)
{
    const struct standing *a = &standings[0];
    for (size_t i = 1; i < count; i++) {
        const struct standing *b = &standings[i];
        bool founded = a->incarnation != 0 && b->incarnation != 0;
        if (strcmp(a->cluster_id, b->cluster_id) != 0 ||
            (founded && a->incarnation != b->incarnation))
            return error_set(
                error, ERROR_MISMATCH,
                "%s belongs to cluster %s (%016" PRIx64 "), %s to cluster %s (%016" PRIx64
                "): only directories of one cluster can be compared",
                a->path, a->cluster_id, a->incarnation, b->path, b->cluster_id, b->incarnation);
    }
    return ERROR_NONE;
}

/* How another one stands to the newest. */
static const char *compared_words(const struct standing *newest, const struct standing *other,
                                  char words[TEXT_SIZE])
{
    bool same = !other->damaged && other->last.index == newest->last.index &&
                other->last.term == newest->last.term;
    (void)snprintf(words, TEXT_SIZE, "ends with entry %" PRIu64 " of term %" PRIu64 "%s",
                   other->last.index, other->last.term, other->damaged ? ", but corrupt" : "");
    return same ? "is equally recent" : words;
}

enum error_code show_newest(struct standing *standings, size_t count, bool json,
                            struct error *error)
{
    char words[TEXT_SIZE];
    enum error_code code = check_one_cluster(standings, count, error);
    if (code != ERROR_NONE)
        return code;
    qsort(standings, count, sizeof(standings[0]), compare_standings);
    const struct standing *newest = &standings[0];
    if (json) {
        json_print(JSON_FIELDS({"kind", json_text("newest")}, {"path", json_text(newest->path)},
                               {"last_index", json_u64(newest->last.index)},
                               {"last_term", json_u64(newest->last.term)},
                               {"commit_hint", json_u64(newest->commit_hint)},
                               {"damaged", json_boolean(newest->damaged)}));
        return ERROR_NONE;
    }
    printf("newest    %s: it ends with entry %" PRIu64 " of term %" PRIu64
           "%s, committed through %" PRIu64 " at least; ",
           newest->path, newest->last.index, newest->last.term,
           newest->damaged ? ", if it can be recovered" : "", newest->commit_hint);
    for (size_t i = 1; i < count; i++)
        printf("%s%s %s", i == 1 ? "" : ", ", standings[i].path,
               compared_words(newest, &standings[i], words));
    printf(" (the later term counts, then the higher entry)\n");
    return ERROR_NONE;
}
