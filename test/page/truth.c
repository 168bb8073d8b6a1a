/* truth.c - see truth.h. */
#include "test/page/truth.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "tools/raftsim/world/inside.h"

struct seen {
    u64 state, term, commit, base, last, last_term;
};

static struct seen printed[CLUSTER_SERVERS_MAX + 1];

static void print_server(server_id id, const struct server *server)
{
    struct seen now = {.state = RAFT_STOPPED};
    /* A server gets its transport when it has loaded its log and begins to run. */
    if (server == NULL || server->transport == NULL || server->state == RAFT_STOPPED) {
        if (memcmp(&printed[id], &now, sizeof(now)) != 0)
            printf("={\"id\":%u,\"role\":\"down\"}\n", id);
        printed[id] = now;
        return;
    }
    const struct raft *raft = &server->raft;
    const struct log *log = &raft->log;
    now = (struct seen){server->state,   raft->current_term, raft->commit_index,
                        log->base.index, log->last_index,    log_last(log).term};
    if (memcmp(&printed[id], &now, sizeof(now)) == 0)
        return;
    printed[id] = now;
    printf("={\"id\":%u,\"role\":\"%s\",\"term\":%" PRIu64 ",\"commit\":%" PRIu64
           ",\"base\":%" PRIu64 ",\"last\":%" PRIu64 ",\"terms\":[",
           id, raft_state_word(server->state), now.term, now.commit, now.base, now.last);
    for (u64 index = now.last; index > now.base;) {
        u64 first = log_first_index_of_term_at(log, index);
        printf("%s[%" PRIu64 ",%" PRIu64 "]", index == now.last ? "" : ",", first,
               log_term_at(log, index));
        index = first - 1;
    }
    printf("]}\n");
}

void truth_print_line([[maybe_unused]] void *context, const char *line, size_t size)
{
    const struct cluster *cluster = CONTAINER_OF(world_current(), struct cluster, world);
    for (server_id id = 1; id <= cluster->count; id++)
        print_server(id, cluster->servers[id].server);
    (void)fwrite(line, 1, size, stdout);
}
