/* running.c - whether a server runs, and keeping it open during a call. See inside.h. */
#include "server/library/misuse.h"

bool server_hold(struct mailraft *server)
{
    mutex_lock(&server->lock);
    bool runs = server->phase == PHASE_RUNNING || server->phase == PHASE_STOPPING;
    runs = runs && !server->ended;
    server->posting += runs;
    mutex_unlock(&server->lock);
    return runs;
}

void server_release(struct mailraft *server)
{
    mutex_lock(&server->lock);
    server->posting--;
    condition_broadcast(&server->changed);
    mutex_unlock(&server->lock);
}

bool mailraft_running(struct mailraft *server)
{
    if (misuse_server(server, NULL))
        return false;
    mutex_lock(&server->lock);
    bool runs =
        server->reopening || (server->phase == PHASE_RUNNING && !server->ended && !server->removed);
    mutex_unlock(&server->lock);
    return runs;
}
