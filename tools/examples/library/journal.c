/* journal.c - three processes write the same journal: what is typed into any of them stands in all
 * three files, in the same order, whoever fails meanwhile.
 *
 *     cc journal.c -o journal $(pkg-config --cflags --libs mailraft)
 *     ./journal 1     # and in two more terminals ./journal 2 and ./journal 3
 *
 * The file is the machine's state. It has no snapshots, so at a start the log writes it anew. */
#include <mailraft.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void *create(void *path)
{
    return fopen(path, "w");
}

static void destroy(void *file)
{
    fclose(file);
}

static void apply(void *file, const struct mailraft_entry *entry, const void *line, size_t size,
                  struct mailraft_writer *answer)
{
    char number[32];
    fprintf(file, "%llu %.*s", (unsigned long long)entry->index, (int)size, (const char *)line);
    fflush(file);
    answer->write(
        answer, number,
        (size_t)snprintf(number, sizeof(number), "%llu", (unsigned long long)entry->index));
}

int main(int argc, char **argv)
{
    unsigned id = argc > 1 ? (unsigned)atoi(argv[1]) : 1;
    char data[32], path[32], line[1000];
    snprintf(data, sizeof(data), "journal.data/%u", id);
    snprintf(path, sizeof(path), "journal.%u.txt", id);
    const struct mailraft_machine journal = {.size = sizeof(journal),
                                             .context = path,
                                             .create = create,
                                             .destroy = destroy,
                                             .apply = apply};
    struct mailraft_options options = MAILRAFT_OPTIONS;
    struct mailraft_answer place = MAILRAFT_ANSWER;
    struct mailraft_error error = MAILRAFT_ERROR;
    struct mailraft *server;
    options.id = id;
    options.config = "server 1 127.0.0.1:7211\nserver 2 127.0.0.1:7212\nserver 3 127.0.0.1:7213\n";
    options.data = data;
    options.founding = MAILRAFT_AUTO;
    options.machine = &journal;
    if (mailraft_create(&options, &server, &error) || mailraft_start(server, &error)) {
        fprintf(stderr, "journal: %s\n", error.text);
        return 1;
    }
    while (fgets(line, sizeof(line), stdin)) {
        if (mailraft_do(server, line, strlen(line), &place, &error))
            printf("%s: %s\n", mailraft_result_word(error.result), error.text);
        else
            printf("written as %s\n", (const char *)place.data);
        fflush(stdout);
    }
    mailraft_answer_free(&place);
    mailraft_destroy(server);
}
