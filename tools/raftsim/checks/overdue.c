/* overdue.c - see overdue.h. */
#include "tools/raftsim/checks/overdue.h"

#include "server/rules/safeguards/reserve.h"
#include "tools/raftsim/checks/checks_see.h"
#include "tools/raftsim/checks/model_state.h"

enum { ROUNDING_MS = 2, TRANSFER_MS_MAX = 2000 };

static struct term_leader *find_term(const struct checks *checks, u64 term)
{
    for (u64 i = checks->leader_count; i > 0; i--) {
        if (checks->leaders[i - 1].term == term)
            return &checks->leaders[i - 1];
    }
    return NULL;
}

static bool lacks_space(const struct server *server)
{
    const struct leadership *leadership = &server->lead->leadership;
    return server->raft.room_bytes < ROOM_TO_LEAD || reserve_is_in_use(&server->raft, leadership) ||
           leadership_lacks_disks(&server->raft, leadership);
}

void overdue_see_message(const struct sim_server *server, const struct message *message)
{
    if (message->kind != MESSAGE_TIMEOUT_NOW)
        return;
    struct term_leader *term = find_term(&server->cluster->checks, message->term);
    if (term == NULL || term->leader != message->from)
        return;
    term->transferred_to |= cluster_set_of(server->id);
    term->transfer_date_ms = u64_max(term->transfer_date_ms, message->as.serving_date_ms);
}

/* By what the network has delivered, not by what the server concludes from it. */
static bool was_handed_over(const struct sim_server *server, const struct term_leader *previous)
{
    return previous != NULL && cluster_set_has(previous->transferred_to, server->id) &&
           server->server->raft.date_ms < previous->transfer_date_ms + TRANSFER_MS_MAX;
}

void overdue_see_leader(const struct sim_server *server, bool is_new)
{
    const struct cluster *cluster = server->cluster;
    struct term_leader *term = find_term(&cluster->checks, server->server->raft.current_term);
    if (term == NULL || server->server->lead == NULL)
        return;
    term->is_exempt |= lacks_space(server->server);
    if (!is_new)
        return;
    term->elected_ns = server->server->lead->leadership.began_ns;
    for (server_id id = 1; id <= cluster->count; id++) {
        u64 local_ns = skewed_clock_local_ns(&cluster->servers[id].clock, cluster->world.now_ns);
        term->elected_ns = u64_min(term->elected_ns, local_ns);
    }
    /* A transfer continues the service of the previous term. */
    const struct term_leader *previous = find_term(&cluster->checks, term->term - 1);
    if (was_handed_over(server, previous)) {
        term->elected_ns = previous->elected_ns;
        term->is_exempt |= previous->is_exempt;
    }
}

/* No wall clock has shown an earlier date since the election. */
static u64 earliest_date_ms(const struct cluster *cluster, const struct term_leader *term)
{
    u64 back_ns = 0;
    for (server_id id = 1; id <= cluster->count; id++)
        back_ns = u64_max(back_ns, (u64)-cluster->servers[id].wall_offset_ns_min);
    u64 date_ns = SIM_WALL_BEGIN_NS + term->elected_ns;
    return (date_ns - u64_min(date_ns, back_ns)) / NS_PER_MS;
}

/* The term of the leader that has admitted a read. */
static u64 admitting_term(const struct server *server)
{
    return server->lead != NULL ? server->raft.current_term
                                : server->forwarding.read_index.applied.term;
}

/* Of the key or its fields; 0: none. */
static u64 first_visible_date_ms(const struct model *model, const struct model_item *item)
{
    if (model_is_due(model, item))
        return 0;
    u64 field_ms = model_first_field_ms(item, true, model->passed_date_ms);
    return item->date_ms != 0 && (field_ms == 0 || item->date_ms < field_ms) ? item->date_ms
                                                                             : field_ms;
}

void overdue_check(const struct sim_server *server, const struct machine_context *context,
                   const struct model *model)
{
    struct cluster *cluster = server->cluster;
    /* Below that level, a new date can be compared with its origin's outdated clock. */
    if (context->level < FEATURE_REFUSALS || server->stray)
        return;
    bool is_read = context->id.term == 0;
    if (is_read) /* the leader may have run out of space within this step */
        overdue_see_leader(server, false);
    struct term_leader *term =
        find_term(&cluster->checks, is_read ? admitting_term(server->server) : context->id.term);
    if (term == NULL || term->is_exempt ||
        (term->clean_index != 0 && context->id.index >= term->clean_index))
        return;
    u64 elected_ms = earliest_date_ms(cluster, term);
    for (u32 i = 0; i < model->capacity; i++) {
        const struct model_item *item = &model->items[i];
        u64 date_ms = first_visible_date_ms(model, item);
        if (date_ms == 0 || date_ms + ROUNDING_MS > elected_ms)
            continue;
        cluster_fail(
            cluster, "overdue dates expire first", cluster_set_of(server->id),
            "server %u executes a %s at index " U64 " although a date of \"%.*s\" passed " U64
            " ms before the election of term " U64,
            server->id, is_read ? "read" : "command", context->id.index, (int)item->key_size,
            (const char *)item->key, elected_ms - date_ms, term->term);
        return;
    }
    term->clean_index = context->id.index;
}
