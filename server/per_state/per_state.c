/* per_state.c - the loop around the loops. */
#include "server/per_state/per_state.h"

#include "server/replica/housekeeping.h"
#include "server/replica/round.h"

static void run(struct server *server)
{
    enum raft_state state = RAFT_FOLLOWER;
    while (state != RAFT_STOPPED) {
        switch (state) {
        case RAFT_FOLLOWER:
            state = follower_run(server);
            break;
        case RAFT_CANDIDATE:
            state = candidate_run(server);
            break;
        case RAFT_LEADER:
            state = leader_run(server);
            break;
        case RAFT_STOPPED:
            break;
        }
    }
    server_enter(server, RAFT_STOPPED,
                 server->failure.code == ERROR_NONE ? "it was told to" : "an error");
}

struct mail *loop_next_mail(struct server *server, struct leader_pending *lead, u64 now_ns,
                            enum term_verdict *term)
{
    struct mail *mail;
    while ((mail = server_next_mail(server)) != NULL) {
        *term = housekeeping(server, lead, mail, now_ns);
        if (*term == TERM_CURRENT)
            return mail;
        if (*term == TERM_NEWER) {
            server_put_back(server);
            return NULL;
        }
    }
    *term = TERM_CURRENT;
    return NULL;
}

const struct design per_state_design = {.run = run};
