/* local.c - see local.h. Streams go through memory files, so no pipe can fill up. */
#include "tools/raftctl/deploy/local.h"

#include <errno.h>
#include <signal.h>
#include <spawn.h>
#include <stdio.h>
#include <string.h>
#include <strings.h>
#include <sys/mman.h>
#include <sys/wait.h>
#include <unistd.h>

#include "server/settings/overrides.h"

enum { READ_SIZE = 65536, QUOTED_ERRORS_SIZE = 560 };

void append_file(struct buffer *to, int file)
{
    ssize_t size;
    for (off_t at = 0; (size = pread(file, buffer_reserve(to, READ_SIZE), READ_SIZE, at)) > 0;
         at += size)
        to->size += (size_t)size;
}

int local_start(const char *const *words, const int files[3], pid_t *child)
{
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t signals;
    char *const *arguments;
    memcpy(&arguments, &words, sizeof(arguments));
    (void)posix_spawn_file_actions_init(&actions);
    for (int i = 0; i < 3; i++)
        (void)posix_spawn_file_actions_adddup2(&actions, files[i], i);
    (void)posix_spawnattr_init(&attributes);
    (void)sigemptyset(&signals);
    (void)sigaddset(&signals, SIGPIPE);
    (void)posix_spawnattr_setsigdefault(&attributes, &signals);
    (void)posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGDEF);
    const char *program = strcmp(words[0], "raftctl") == 0 ? "/proc/self/exe" : words[0];
    int failure = posix_spawnp(child, program, &actions, &attributes, arguments, environ);
    (void)posix_spawnattr_destroy(&attributes);
    (void)posix_spawn_file_actions_destroy(&actions);
    return failure;
}

enum error_code explain_exit(const char *program, int status, struct buffer *text,
                             struct error *error)
{
    static const enum error_code codes[] = {ERROR_MISSING, ERROR_EXISTS, ERROR_IO,
                                            ERROR_BUSY,    ERROR_CONFIG, ERROR_FORMAT};
    enum error_code code = ERROR_UNAVAILABLE;
    for (size_t i = 0; i < ARRAY_LENGTH(codes); i++) {
        if (error_exit_code(codes[i]) == status)
            code = codes[i];
    }
    while (text->size > 0 && text->data[text->size - 1] <= ' ')
        text->size--;
    size_t start = text->size > QUOTED_ERRORS_SIZE ? text->size - QUOTED_ERRORS_SIZE : 0;
    const u8 *line_end = start > 0 ? memchr(text->data + start, '\n', text->size - start) : NULL;
    buffer_drop_front(text, line_end != NULL ? (size_t)(line_end + 1 - text->data) : start);
    for (size_t i = 0; i < text->size; i++)
        text->data[i] = text->data[i] < ' ' ? ' ' : text->data[i];
    if (text->size == 0)
        buffer_append_format(text, "%s exited with status %d", program, status);
    return error_set(error, code, "%s", overrides_text(text));
}

enum error_code local_run(const char *const *words, struct buffer *output, struct error *error)
{
    int files[3] = {memfd_create("input", MFD_CLOEXEC), memfd_create("output", MFD_CLOEXEC),
                    memfd_create("errors", MFD_CLOEXEC)};
    struct buffer errors = {0};
    int status = 0;
    pid_t child = 0;
    (void)fflush(stdout);
    bool is_open = files[0] >= 0 && files[1] >= 0 && files[2] >= 0;
    int failure = is_open ? local_start(words, files, &child) : errno;
    while (failure == 0 && waitpid(child, &status, 0) < 0)
        failure = errno == EINTR ? 0 : errno;
    append_file(&errors, files[2]);
    enum error_code code = ERROR_NONE;
    if (failure != 0)
        code = error_set_errno(error, ERROR_SYSTEM, failure, "run %s", words[0]);
    else if (status != 0)
        code =
            explain_exit(words[0], WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status),
                         &errors, error);
    if (output != NULL)
        append_file(output, files[1]);
    for (size_t i = 0; i < ARRAY_LENGTH(files); i++) {
        if (files[i] >= 0)
            (void)close(files[i]);
    }
    buffer_deinit(&errors);
    return code;
}

enum error_code confirm(const char *question, struct error *error)
{
    char answer[16];
    printf("%s [y/N] ", question);
    (void)fflush(stdout);
    if (fgets(answer, sizeof(answer), stdin) == NULL)
        answer[0] = '\0';
    if (!isatty(STDIN_FILENO) || answer[0] == '\0')
        printf("\n");
    answer[strcspn(answer, "\r\n")] = '\0';
    if (strcasecmp(answer, "y") == 0 || strcasecmp(answer, "yes") == 0)
        return ERROR_NONE;
    return error_set(error, ERROR_USAGE, "not confirmed");
}
