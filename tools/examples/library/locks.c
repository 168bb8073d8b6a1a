/* locks.c - a lock service: whoever gets a lock has it for a time, and a number with it that only
 * rises, so that a resource can refuse whoever comes with an old one.
 *
 *     cc locks.c -o locks $(pkg-config --cflags --libs mailraft)
 *     ./locks 1     # and in two more terminals ./locks 2 and ./locks 3
 *
 *     lock NAME OWNER SECONDS     gives the number, or says who has it
 *     free NAME OWNER
 *
 * A second argument names a cluster.conf. With "admin-port yes" in it, raftctl works too.
 *
 * Time is the log's: the same on all servers, and no clock that somebody sets can end a lock. */
#include <mailraft.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { LOCKS = 1000 };

struct lock {
    char name[32], owner[32];
    uint64_t number; /* of the log's entry that gave it */
    uint64_t until_ns;
};

static void *create(void *context)
{
    (void)context;
    return calloc(LOCKS, sizeof(struct lock));
}

/* The lock of that name, or a place for it: one that nobody has any more. */
static struct lock *find(struct lock *locks, const char *name, uint64_t now_ns)
{
    struct lock *unused = NULL;
    for (struct lock *lock = locks; lock < locks + LOCKS; lock++) {
        if (strcmp(lock->name, name) == 0)
            return lock;
        if (unused == NULL && lock->until_ns <= now_ns)
            unused = lock;
    }
    return unused;
}

static void apply(void *locks, const struct mailraft_entry *entry, const void *command, size_t size,
                  struct mailraft_writer *answer)
{
    char text[128], name[32], owner[32];
    unsigned seconds = 0;
    snprintf(text, sizeof(text), "%.*s", (int)size, (const char *)command);
    int lock_words = sscanf(text, "lock %31s %31s %u", name, owner, &seconds);
    int free_words = sscanf(text, "free %31s %31s", name, owner);
    struct lock *lock = NULL;
    if (lock_words == 3 || free_words == 2)
        lock = find(locks, name, entry->time_ns);
    if (lock == NULL) {
        snprintf(text, sizeof(text), "what? lock NAME OWNER SECONDS, or free NAME OWNER");
    } else if (lock->until_ns > entry->time_ns && strcmp(lock->owner, owner) != 0) {
        snprintf(text, sizeof(text), "no: %s has it", lock->owner);
    } else if (free_words == 2) {
        lock->until_ns = 0;
        snprintf(text, sizeof(text), "free");
    } else {
        bool renewed = lock->until_ns > entry->time_ns;
        memcpy(lock->name, name, sizeof(name));
        memcpy(lock->owner, owner, sizeof(owner));
        lock->number = renewed ? lock->number : entry->index;
        lock->until_ns = entry->time_ns + seconds * 1000000000ull;
        snprintf(text, sizeof(text), "yes: %llu", (unsigned long long)lock->number);
    }
    answer->write(answer, text, strlen(text));
}

/* With these two the log can be cut now and then, and a newcomer gets the state instead of it. */
static void save(void *locks, struct mailraft_writer *to)
{
    to->write(to, locks, LOCKS * sizeof(struct lock));
}

static bool restore(void *locks, struct mailraft_reader *from)
{
    return from->read(from, locks, LOCKS * sizeof(struct lock)) == LOCKS * sizeof(struct lock);
}

int main(int argc, char **argv)
{
    const struct mailraft_machine machine = {.size = sizeof(machine),
                                             .create = create,
                                             .destroy = free,
                                             .apply = apply,
                                             .save = save,
                                             .restore = restore};
    struct mailraft_options options = MAILRAFT_OPTIONS;
    struct mailraft_answer answer = MAILRAFT_ANSWER;
    struct mailraft_error error = MAILRAFT_ERROR;
    struct mailraft *server;
    char data[32], line[128];
    options.id = argc > 1 ? (uint32_t)atoi(argv[1]) : 1;
    if (argc > 2)
        options.config_file = argv[2];
    else
        options.config =
            "server 1 127.0.0.1:7221\nserver 2 127.0.0.1:7222\nserver 3 127.0.0.1:7223\n";
    snprintf(data, sizeof(data), "locks.data/%u", options.id);
    options.data = data;
    options.founding = MAILRAFT_AUTO;
    options.machine = &machine;
    if (mailraft_create(&options, &server, &error) || mailraft_start(server, &error)) {
        fprintf(stderr, "locks: %s\n", error.text);
        return 1;
    }
    while (fgets(line, sizeof(line), stdin)) {
        if (mailraft_do(server, line, strlen(line), &answer, &error))
            printf("%s: %s\n", mailraft_result_word(error.result), error.text);
        else
            printf("%s\n", (const char *)answer.data);
        fflush(stdout);
    }
    mailraft_answer_free(&answer);
    mailraft_destroy(server);
}
