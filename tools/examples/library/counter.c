/* counter.c - a number that three processes count up together, and that outlives any one of them.
 *
 *     cc counter.c -o counter $(pkg-config --cflags --libs mailraft)
 *     ./counter 1     # and in two more terminals ./counter 2 and ./counter 3
 *
 * Type numbers: each is added, and the sum comes back, in whichever terminal. */
#include <mailraft.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void *create(void *context)
{
    (void)context;
    return calloc(1, sizeof(long));
}

/* Every server does this with the same numbers in the same order. */
static void apply(void *state, const struct mailraft_entry *entry, const void *command, size_t size,
                  struct mailraft_writer *answer)
{
    long *sum = state;
    char text[32];
    (void)entry;
    snprintf(text, sizeof(text), "%.*s", (int)size, (const char *)command);
    *sum += atol(text);
    answer->write(answer, text, (size_t)snprintf(text, sizeof(text), "%ld", *sum));
}

int main(int argc, char **argv)
{
    const struct mailraft_machine counter = {
        .size = sizeof(counter), .create = create, .destroy = free, .apply = apply};
    struct mailraft_options options = MAILRAFT_OPTIONS;
    struct mailraft_answer sum = MAILRAFT_ANSWER;
    struct mailraft_error error = MAILRAFT_ERROR;
    struct mailraft *server;
    char data[32], line[32];
    options.id = argc > 1 ? (uint32_t)atoi(argv[1]) : 1;
    options.config = "server 1 127.0.0.1:7201\nserver 2 127.0.0.1:7202\nserver 3 127.0.0.1:7203\n";
    snprintf(data, sizeof(data), "counter.data/%u", options.id);
    options.data = data;
    options.founding = MAILRAFT_AUTO;
    options.machine = &counter;
    if (mailraft_create(&options, &server, &error) || mailraft_start(server, &error)) {
        fprintf(stderr, "counter: %s\n", error.text);
        return 1;
    }
    while (fgets(line, sizeof(line), stdin)) {
        if (mailraft_do(server, line, strlen(line), &sum, &error))
            printf("%s: %s\n", mailraft_result_word(error.result), error.text);
        else
            printf("%s\n", (const char *)sum.data);
        fflush(stdout);
    }
    mailraft_answer_free(&sum);
    mailraft_destroy(server);
}
