/* pattern.c - see pattern.h. */
#include "tools/raftsim/partitions/pattern.h"

#include <string.h>

static const struct {
    const char *name;
    u32 servers;
    const char *links; /* that are broken: pairs of digits, each followed by a space */
} shapes[] = {
    {"isolated-leader", 3, "12 13 "},
    {"isolated-follower", 3, "13 23 "},
    {"chain", 3, "13 "},
    {"isolated-leader", 5, "12 13 14 15 "},
    {"isolated-follower", 5, "15 25 35 45 "},
    {"leader-in-minority", 5, "13 14 15 23 24 25 "},
    {"leader-in-majority", 5, "14 15 24 25 34 35 "},
    {"bridge", 5, "14 15 24 25 "},
    {"ring", 5, "13 14 24 25 35 "},
    {"chain", 5, "13 14 15 24 25 35 "},
    {"star", 5, "12 13 14 23 24 34 "},
    {"star-without-leader", 5, "12 13 14 15 23 24 34 "},
};

static u32 direction(server_id from, server_id to)
{
    return 1U << ((from - 1) * PATTERN_SERVERS_MAX + to - 1);
}

static u32 both_directions(server_id one, server_id other)
{
    return direction(one, other) | direction(other, one);
}

bool pattern_cuts(const struct pattern *pattern, server_id from, server_id to)
{
    return (pattern->cut & direction(from, to)) != 0;
}

/* ---- enumeration ---- */

/* Reads `code` as the new names of servers 2 and up. Returns UINT32_MAX if that is no renaming. */
static u32 renamed(const struct pattern *pattern, u32 code)
{
    server_id names[PATTERN_SERVERS_MAX + 1] = {0, 1};
    cluster_set used = 0;
    for (server_id id = 2; id <= pattern->servers; id++, code /= pattern->servers - 1) {
        names[id] = 2 + code % (pattern->servers - 1);
        if (cluster_set_has(used, names[id]) ||
            cluster_set_has(pattern->lagging, id) != cluster_set_has(pattern->lagging, names[id]))
            return UINT32_MAX;
        used |= cluster_set_of(names[id]);
    }
    u32 cut = 0;
    for (server_id from = 1; from <= pattern->servers; from++) {
        for (server_id to = 1; to <= pattern->servers; to++)
            cut |= pattern_cuts(pattern, from, to) ? direction(names[from], names[to]) : 0;
    }
    return cut;
}

/* The smallest `cut` among all renamings. */
static u32 canonical(const struct pattern *pattern)
{
    u32 codes = 1;
    for (u32 i = 1; i < pattern->servers; i++)
        codes *= pattern->servers - 1;
    u64 smallest = pattern->cut;
    for (u32 code = 0; code < codes; code++)
        smallest = u64_min(smallest, renamed(pattern, code));
    return (u32)smallest;
}

static const char *shape_of(const struct pattern *pattern)
{
    for (size_t i = 0; i < ARRAY_LENGTH(shapes); i++) {
        struct pattern shape = {.servers = shapes[i].servers, .lagging = pattern->lagging};
        for (const char *at = shapes[i].links; *at != '\0'; at += 3)
            shape.cut |= both_directions((server_id)(at[0] - '0'), (server_id)(at[1] - '0'));
        if (shape.servers == pattern->servers && canonical(&shape) == pattern->cut)
            return shapes[i].name;
    }
    return "";
}

static void give_name(struct pattern *pattern)
{
    struct buffer links = {0};
    for (server_id from = 1; from <= pattern->servers; from++) {
        for (server_id to = 1; to <= pattern->servers; to++) {
            bool is_two_way = pattern_cuts(pattern, to, from);
            if (pattern_cuts(pattern, from, to) && (!is_two_way || from < to))
                buffer_append_format(&links, "%s%u%s%u", links.size > 0 ? "," : "", from,
                                     is_two_way ? "-" : "to", to);
        }
    }
    (void)snprintf(pattern->name, sizeof(pattern->name), "%u/%.*s%s", pattern->servers,
                   (int)links.size, (const char *)links.data, pattern->lagging != 0 ? "/lag" : "");
    buffer_deinit(&links);
    pattern->shape = shape_of(pattern);
}

static u32 add_family(struct pattern *patterns, u32 count, u32 servers, cluster_set lagging)
{
    u32 links[PATTERN_SERVERS_MAX * PATTERN_SERVERS_MAX] = {0};
    u32 link_count = 0;
    for (server_id from = 1; from <= servers; from++) {
        for (server_id to = 1; to <= servers; to++) {
            if (servers == 3 ? from != to : from < to)
                links[link_count++] =
                    servers == 3 ? direction(from, to) : both_directions(from, to);
        }
    }
    for (u32 chosen = 1; chosen < 1U << link_count; chosen++) {
        struct pattern pattern = {.servers = servers, .lagging = lagging};
        for (u32 i = 0; i < link_count; i++)
            pattern.cut |= (chosen >> i & 1) != 0 ? links[i] : 0;
        if (canonical(&pattern) != pattern.cut)
            continue;
        give_name(&pattern);
        ASSERT(count < PATTERNS_MAX);
        patterns[count++] = pattern;
    }
    return count;
}

u32 patterns_enumerate(struct pattern patterns[PATTERNS_MAX])
{
    u32 count = add_family(patterns, 0, 3, 0);
    count = add_family(patterns, count, 3, cluster_set_of(3));
    count = add_family(patterns, count, 5, 0);
    return add_family(patterns, count, 5, cluster_set_of(4) | cluster_set_of(5));
}

/* ---- what the links allow ---- */

cluster_set pattern_neighbours(const struct pattern *pattern, server_id server)
{
    cluster_set set = 0;
    for (server_id other = 1; other <= pattern->servers; other++)
        set |= (pattern->cut & both_directions(server, other)) == 0 ? cluster_set_of(other) : 0;
    return set;
}

static bool reaches_majority(const struct pattern *pattern, server_id server)
{
    return 2 * cluster_set_count(pattern_neighbours(pattern, server)) > pattern->servers;
}

static bool has_connected_majority(const struct pattern *pattern)
{
    for (cluster_set group = 2; group < cluster_set_of(pattern->servers + 1); group += 2) {
        cluster_set reached_by_all = group;
        for (server_id id = 1; id <= pattern->servers; id++) {
            if (cluster_set_has(group, id))
                reached_by_all &= pattern_neighbours(pattern, id);
        }
        if (reached_by_all == group && 2 * cluster_set_count(group) > pattern->servers)
            return true;
    }
    return false;
}

bool pattern_keeps_leader(const struct pattern *pattern)
{
    return reaches_majority(pattern, 1);
}

bool pattern_must_serve(const struct pattern *pattern)
{
    return pattern_keeps_leader(pattern) || has_connected_majority(pattern);
}

bool pattern_may_serve(const struct pattern *pattern)
{
    for (server_id id = 1; id <= pattern->servers; id++) {
        if (reaches_majority(pattern, id))
            return true;
    }
    return false;
}

const char *pattern_prospect(const struct pattern *pattern)
{
    if (pattern_keeps_leader(pattern))
        return "The leader keeps a majority.";
    if (has_connected_majority(pattern))
        return "The leader loses its majority. A fully connected majority can elect another.";
    if (pattern_may_serve(pattern))
        return "No majority is fully connected. A server that reaches one can win only if its "
               "log is not older than its voters' logs.";
    return "No server has two-way links to a majority.";
}

/* ---- JSON ---- */

json_t *pattern_set_json(cluster_set servers)
{
    json_t *list = json_array();
    for (server_id id = 1; id <= PATTERN_SERVERS_MAX; id++) {
        if (cluster_set_has(servers, id))
            (void)json_array_append_new(list, json_u64(id));
    }
    return list;
}

json_t *pattern_json(const struct pattern *pattern)
{
    json_t *cut = json_array();
    for (server_id from = 1; from <= pattern->servers; from++) {
        for (server_id to = 1; to <= pattern->servers; to++) {
            if (pattern_cuts(pattern, from, to))
                (void)json_array_append_new(cut, json_pack("[ii]", (int)from, (int)to));
        }
    }
    return JSON_FIELDS({"name", json_text(pattern->name)}, {"shape", json_text(pattern->shape)},
                       {"servers", json_u64(pattern->servers)}, {"cut", cut},
                       {"lagging", pattern_set_json(pattern->lagging)},
                       {"must_serve", json_boolean(pattern_must_serve(pattern))},
                       {"prospect", json_text(pattern_prospect(pattern))});
}
