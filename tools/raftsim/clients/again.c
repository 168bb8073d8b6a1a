/* again.c - see again.h. */
#include "tools/raftsim/clients/again.h"

#include <errno.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/bytes.h"

enum { LINE_SIZE = 4096 };

static const char mark[] = "came to ";

static struct buffer noted; /* lines, each with its newline */

void again_note(const char *what, u64 digest)
{
    buffer_append_format(&noted, "%s%016" PRIx64 ": %s\n", mark, digest, what);
}

void again_print(FILE *to)
{
    (void)fwrite(noted.data, 1, noted.size, to);
}

/* The other process; what it prints comes out of `*output`. */
static pid_t start(char *const *arguments, int count, FILE **output)
{
    int ends[2];
    ASSERT(pipe(ends) == 0);
    (void)fflush(NULL);
    pid_t pid = fork();
    ASSERT(pid >= 0);
    if (pid == 0) {
        char once[] = "--once";
        char **words = calloc((size_t)count + 2, sizeof(*words));
        ASSERT(words != NULL);
        memcpy(words, arguments, (size_t)count * sizeof(*words));
        words[count] = once;
        (void)dup2(ends[1], STDOUT_FILENO);
        (void)close(ends[0]);
        (void)close(ends[1]);
        (void)execv("/proc/self/exe", words);
        _exit(71);
    }
    (void)close(ends[1]);
    *output = fdopen(ends[0], "r");
    ASSERT(*output != NULL);
    return pid;
}

static u32 lines_of(const struct buffer *text)
{
    u32 count = 0;
    for (size_t i = 0; i < text->size; i++)
        count += text->data[i] == '\n';
    return count;
}

bool again_run(char *const *arguments, int count, FILE *to)
{
    FILE *output;
    char line[LINE_SIZE];
    u32 same = 0;
    bool differ = false;
    int status = 0;
    pid_t pid = start(arguments, count, &output);
    while (fgets(line, sizeof(line), output) != NULL) {
        if (strncmp(line, mark, strlen(mark)) != 0)
            continue;
        if (memmem(noted.data, noted.size, line, strlen(line)) != NULL) {
            same++;
            continue;
        }
        differ = true;
        (void)fprintf(to,
                      "FAILED  deterministic reruns: the state machine replied "
                      "differently when rerun in another process\nreplay: %s",
                      strchr(line, ':') + 2);
        break;
    }
    (void)fclose(output);
    while (waitpid(pid, &status, 0) < 0 && errno == EINTR)
        continue;
    if (!differ && same < lines_of(&noted)) {
        differ = true;
        (void)fprintf(to, "FAILED  deterministic reruns: a passing run failed when rerun "
                          "in another process\n");
    }
    if (!differ)
        (void)fprintf(to, "%u run twice, in two processes, with the same replies\n", same);
    return !differ;
}
