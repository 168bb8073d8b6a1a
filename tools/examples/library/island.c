/* island.c - three servers in one process, with neither disk nor network: to see what becomes of
 * one that nobody reaches.
 *
 *     cc island.c -o island $(pkg-config --cflags --libs mailraft)
 *     ./island
 *     1 5       # server 1 adds 5: 5
 *     cut 1     # nothing comes to server 1 any more, nor from it
 *     1 5       # it cannot do anything alone: no-leader, or unknown
 *     2 1       # the others go on: 6
 *     heal
 *     1 1       # 7, or 12 where the second 5 was only late */
#include <mailraft.h>
#include <mailraft_transport.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void *create(void *context)
{
    (void)context;
    return calloc(1, sizeof(long));
}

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

int main(void)
{
    const struct mailraft_machine counter = {
        .size = sizeof(counter), .create = create, .destroy = free, .apply = apply};
    const char *const names[] = {"", "one:1", "two:2", "three:3"};
    struct mailraft_transport *sea = mailraft_local_create();
    struct mailraft *servers[4] = {NULL};
    struct mailraft_answer sum = MAILRAFT_ANSWER;
    struct mailraft_error error = MAILRAFT_ERROR;
    char line[64], number[32];
    unsigned which;
    for (unsigned id = 1; id <= 3; id++) {
        struct mailraft_options options = MAILRAFT_OPTIONS;
        options.id = id;
        options.config = "server 1 one:1\nserver 2 two:2\nserver 3 three:3\nforward-timeout 1s\n";
        options.founding = MAILRAFT_AUTO; /* no data: all in memory */
        options.machine = &counter;
        options.transport = sea;
        if (mailraft_create(&options, &servers[id], &error) ||
            mailraft_start(servers[id], &error)) {
            fprintf(stderr, "island: %s\n", error.text);
            return 1;
        }
    }
    while (fgets(line, sizeof(line), stdin)) {
        if (sscanf(line, "cut %u", &which) == 1 && which >= 1 && which <= 3) {
            mailraft_local_cut(sea, names[which], NULL);
            mailraft_local_cut(sea, NULL, names[which]);
            puts("cut");
        } else if (strcmp(line, "heal\n") == 0) {
            mailraft_local_heal(sea);
            puts("healed");
        } else if (sscanf(line, "%u %31s", &which, number) != 2 || which < 1 || which > 3) {
            puts("what?");
        } else if (mailraft_do(servers[which], number, strlen(number), &sum, &error)) {
            printf("%s: %s\n", mailraft_result_word(error.result), error.text);
        } else {
            puts(sum.data);
        }
        fflush(stdout);
    }
    mailraft_answer_free(&sum);
    for (unsigned id = 1; id <= 3; id++)
        mailraft_destroy(servers[id]);
    mailraft_local_destroy(sea);
}
