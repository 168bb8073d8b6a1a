/* embedded_raft.c - see embedded.h: writes through canonical/raft (libraft-dev), from within a
 * program. Each server has a thread with a loop of libuv, as the library wants it. */
#include "tools/mailraft/bench/embedded.h"

#include <pthread.h>
#include <raft.h>
#include <raft/uv.h>
#include <sys/stat.h>
#include <uv.h>

struct node {
    unsigned id;
    struct uv_loop_s loop;
    struct uv_timer_s timer;
    struct raft_uv_transport transport;
    struct raft_io io;
    struct raft_fsm fsm;
    struct raft raft;
    bool running;
};

struct write {
    struct raft_apply request;
    uint64_t begun_ns;
};

static struct run run;
static const char *const addresses[] = {"", "127.0.0.1:11931", "127.0.0.1:11932",
                                        "127.0.0.1:11933"};
static unsigned left;

static void check(int result, const char *what)
{
    if (result == 0)
        return;
    fprintf(stderr, "embedded_raft: %s: %s\n", what, raft_strerror(result));
    exit(1);
}

static int apply(struct raft_fsm *fsm, const struct raft_buffer *buffer, void **result)
{
    (void)fsm;
    (void)buffer;
    *result = NULL;
    return 0;
}

static int save(struct raft_fsm *fsm, struct raft_buffer *buffers[], unsigned *count)
{
    (void)fsm;
    *count = 1;
    *buffers = raft_malloc(sizeof(**buffers));
    (*buffers)[0].len = 8;
    (*buffers)[0].base = raft_calloc(1, 8);
    return 0;
}

static int restore(struct raft_fsm *fsm, struct raft_buffer *buffer)
{
    (void)fsm;
    raft_free(buffer->base);
    return 0;
}

static void done(struct raft_apply *request, int status, void *result);

static void submit(struct node *node, struct write *write)
{
    struct raft_buffer buffer = {.len = (run.size + 7) / 8 * 8};
    buffer.base = raft_calloc(1, buffer.len);
    write->begun_ns = now_ns();
    write->request.data = node;
    check(raft_apply(&node->raft, &write->request, &buffer, 1, done), "apply");
}

static void done(struct raft_apply *request, int status, void *result)
{
    struct write *write = (struct write *)request;
    (void)result;
    check(status, "write");
    if (note(&run, write->begun_ns)) {
        submit(request->data, write);
        return;
    }
    free(write);
    if (--left > 0)
        return;
    print_run(&run);
    fflush(stdout);
    _exit(0); /* the others end with this one */
}

/* Begins when server 1 leads; it is asked to, since it alone has a short timer. */
static void look(struct uv_timer_s *timer)
{
    struct node *node = timer->data;
    if (node->running || raft_state(&node->raft) != RAFT_LEADER)
        return;
    node->running = true;
    begin_run(&run);
    left = run.window;
    for (unsigned i = 0; i < run.window; i++)
        submit(node, calloc(1, sizeof(struct write)));
}

static void *serve(void *argument)
{
    struct node *node = argument;
    struct raft_configuration configuration;
    char directory[1000];
    (void)snprintf(directory, sizeof(directory), "%s/%u", run.directory, node->id);
    (void)mkdir(run.directory, 0700);
    (void)mkdir(directory, 0700);
    node->fsm =
        (struct raft_fsm){.version = 1, .apply = apply, .snapshot = save, .restore = restore};
    check(uv_loop_init(&node->loop), "loop");
    check(raft_uv_tcp_init(&node->transport, &node->loop), "transport");
    check(raft_uv_init(&node->io, &node->loop, directory, &node->transport), "io");
    check(raft_init(&node->raft, &node->io, &node->fsm, node->id, addresses[node->id]), "init");
    raft_configuration_init(&configuration);
    for (unsigned id = 1; id <= 3; id++)
        check(raft_configuration_add(&configuration, id, addresses[id], RAFT_VOTER), "members");
    check(raft_bootstrap(&node->raft, &configuration), "bootstrap");
    raft_configuration_close(&configuration);
    raft_set_election_timeout(&node->raft, node->id == 1 ? 300 : 2000);
    raft_set_heartbeat_timeout(&node->raft, 50);
    raft_set_snapshot_threshold(&node->raft, 1u << 30);
    check(raft_start(&node->raft), raft_errmsg(&node->raft));
    node->timer.data = node;
    check(uv_timer_init(&node->loop, &node->timer), "timer");
    if (node->id == 1)
        check(uv_timer_start(&node->timer, look, 10, 10), "timer");
    uv_run(&node->loop, UV_RUN_DEFAULT);
    return NULL;
}

int main(int argc, char **argv)
{
    static struct node nodes[4];
    pthread_t thread;
    run = read_run(argc, argv);
    unsigned id = spread(&run);
    nodes[id].id = id;
    for (unsigned other = 2; !run.three && other <= 3; other++) {
        nodes[other].id = other;
        if (pthread_create(&thread, NULL, serve, &nodes[other]) != 0)
            return 1;
    }
    (void)serve(&nodes[id]);
}
