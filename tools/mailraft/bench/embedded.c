/* embedded.c - see embedded.h: writes through mailraft.h, from within a program. */
#include "tools/mailraft/bench/embedded.h"

#include <pthread.h>

#include "server/include/mailraft.h"

static struct run run;
static struct mailraft *server;
static char *value;
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static pthread_cond_t over = PTHREAD_COND_INITIALIZER;
static unsigned left;

static void *create(void *context)
{
    (void)context;
    return malloc(1);
}

static void apply(void *state, const struct mailraft_entry *entry, const void *command, size_t size,
                  struct mailraft_writer *answer)
{
    (void)state;
    (void)entry;
    (void)command;
    (void)size;
    (void)answer;
}

static void done(void *context, enum mailraft_result result, const struct mailraft_answer *answer,
                 const struct mailraft_error *error)
{
    uint64_t *begun_ns = context;
    (void)answer;
    if (result != MAILRAFT_OK) {
        fprintf(stderr, "embedded: %s\n", error->text);
        exit(1);
    }
    if (note(&run, *begun_ns)) {
        *begun_ns = now_ns();
        if (mailraft_submit(server, value, run.size, done, begun_ns) == MAILRAFT_OK)
            return;
    }
    free(begun_ns);
    pthread_mutex_lock(&lock);
    left--;
    pthread_cond_signal(&over);
    pthread_mutex_unlock(&lock);
}

static struct mailraft *start(unsigned id)
{
    static const struct mailraft_machine nothing = {
        .size = sizeof(nothing), .create = create, .destroy = free, .apply = apply};
    struct mailraft_options options = MAILRAFT_OPTIONS;
    struct mailraft_error error = MAILRAFT_ERROR;
    struct mailraft *made;
    char data[1000];
    (void)snprintf(data, sizeof(data), "%s/%u", run.directory, id);
    options.id = id;
    options.config =
        "server 1 127.0.0.1:11921\nserver 2 127.0.0.1:11922\nserver 3 127.0.0.1:11923\n";
    options.data = data;
    options.founding = id == 1 ? MAILRAFT_FOUND : MAILRAFT_JOIN;
    options.machine = &nothing;
    if (mailraft_create(&options, &made, &error) != MAILRAFT_OK ||
        mailraft_start(made, &error) != MAILRAFT_OK) {
        fprintf(stderr, "embedded: %s\n", error.text);
        exit(1);
    }
    return made;
}

int main(int argc, char **argv)
{
    run = read_run(argc, argv);
    unsigned id = spread(&run);
    server = start(id);
    if (id != 1)
        pause();
    for (id = 2; !run.three && id <= 3; id++)
        (void)start(id);
    value = calloc(1, run.size + 1);
    while (mailraft_do(server, value, run.size, NULL, NULL) != MAILRAFT_OK)
        continue;
    (void)mailraft_transfer(server, 1, NULL); /* as the other library's server 1 leads */
    begin_run(&run);
    left = run.window;
    for (unsigned i = 0; i < run.window; i++) {
        uint64_t *begun_ns = malloc(sizeof(*begun_ns));
        *begun_ns = now_ns();
        if (mailraft_submit(server, value, run.size, done, begun_ns) != MAILRAFT_OK)
            return 1;
    }
    pthread_mutex_lock(&lock);
    while (left > 0)
        pthread_cond_wait(&over, &lock);
    pthread_mutex_unlock(&lock);
    print_run(&run);
    fflush(stdout);
    _exit(0); /* the others end with this one */
}
