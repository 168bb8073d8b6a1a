/* remote.c - see remote.h. Streams go through memory files, so no pipe can fill up. */
#include "tools/raftctl/deploy/remote.h"

#include <errno.h>
#include <fcntl.h>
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

static int open_input(const struct run_io *io)
{
    if (io->input_path != NULL)
        return open(io->input_path, O_RDONLY | O_CLOEXEC);
    const struct buffer *input = io->input;
    int file = memfd_create("input", MFD_CLOEXEC);
    if (file < 0 || input == NULL ||
        pwrite(file, input->data, input->size, 0) == (ssize_t)input->size)
        return file;
    (void)close(file);
    return -1;
}

static int open_output(const struct run_io *io)
{
    if (io->output_path == NULL)
        return memfd_create("output", MFD_CLOEXEC);
    (void)unlink(io->output_path);
    return open(io->output_path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
}

static void append_file(struct buffer *to, int file)
{
    ssize_t size;
    for (off_t at = 0; (size = pread(file, buffer_reserve(to, READ_SIZE), READ_SIZE, at)) > 0;
         at += size)
        to->size += (size_t)size;
}

/* Returns 0 or an error number. */
static int spawn_and_wait(const char *const *words, const int files[3], int *status)
{
    posix_spawn_file_actions_t actions;
    posix_spawnattr_t attributes;
    sigset_t signals;
    pid_t child;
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
    int failure = posix_spawnp(&child, program, &actions, &attributes, arguments, environ);
    (void)posix_spawnattr_destroy(&attributes);
    (void)posix_spawn_file_actions_destroy(&actions);
    while (failure == 0 && waitpid(child, status, 0) < 0)
        failure = errno == EINTR ? 0 : errno;
    return failure;
}

static enum error_code explain_failure(const char *program, int status, int errors,
                                       struct error *error)
{
    static const enum error_code codes[] = {ERROR_MISSING, ERROR_EXISTS, ERROR_IO,
                                            ERROR_BUSY,    ERROR_CONFIG, ERROR_FORMAT};
    enum error_code code = ERROR_UNAVAILABLE;
    for (size_t i = 0; i < ARRAY_LENGTH(codes); i++) {
        if (error_exit_code(codes[i]) == status)
            code = codes[i];
    }
    struct buffer text = {0};
    append_file(&text, errors);
    while (text.size > 0 && text.data[text.size - 1] <= ' ')
        text.size--;
    size_t start = text.size > QUOTED_ERRORS_SIZE ? text.size - QUOTED_ERRORS_SIZE : 0;
    const u8 *line_end = start > 0 ? memchr(text.data + start, '\n', text.size - start) : NULL;
    buffer_drop_front(&text, line_end != NULL ? (size_t)(line_end + 1 - text.data) : start);
    for (size_t i = 0; i < text.size; i++)
        text.data[i] = text.data[i] < ' ' ? ' ' : text.data[i];
    if (text.size == 0)
        buffer_append_format(&text, "%s exited with status %d", program, status);
    (void)error_set(error, code, "%s", overrides_text(&text));
    buffer_deinit(&text);
    return code;
}

enum error_code local_run(const char *const *words, struct run_io *io, struct error *error)
{
    struct run_io none = {0};
    io = io != NULL ? io : &none;
    int files[3] = {open_input(io), open_output(io), memfd_create("errors", MFD_CLOEXEC)};
    int status = 0;
    (void)fflush(stdout);
    bool is_open = files[0] >= 0 && files[1] >= 0 && files[2] >= 0;
    int failure = is_open ? spawn_and_wait(words, files, &status) : errno;
    io->status = WIFEXITED(status) ? WEXITSTATUS(status) : 128 + WTERMSIG(status);
    enum error_code code = ERROR_NONE;
    if (failure != 0)
        code = error_set_errno(error, ERROR_SYSTEM, failure, "run %s", words[0]);
    else if (io->status != 0)
        code = explain_failure(words[0], io->status, files[2], error);
    else if (io->output_path != NULL && fsync(files[1]) != 0)
        code = error_set_errno(error, ERROR_IO, errno, "write %s", io->output_path);
    if (code == ERROR_NONE)
        io->output_size = (u64)lseek(files[1], 0, SEEK_END);
    if (io->output != NULL)
        append_file(io->output, files[1]);
    if (io->errors != NULL)
        append_file(io->errors, files[2]);
    for (size_t i = 0; i < ARRAY_LENGTH(files); i++) {
        if (files[i] >= 0)
            (void)close(files[i]);
    }
    return code;
}

void shell_quote(struct buffer *to, const char *word)
{
    buffer_append_string(to, "'");
    for (; *word != '\0'; word++) {
        if (*word == '\'')
            buffer_append_string(to, "'\\''");
        else
            buffer_append(to, word, 1);
    }
    buffer_append_string(to, "'");
}

enum error_code remote_run(const struct roles *roles, const struct host *host, const char *script,
                           struct run_io *io, struct error *error)
{
    /* ssh takes the first value of an option, so the user's come first. */
    static const char *const defaults[] = {"-T", "-oConnectTimeout=10", "-oServerAliveInterval=10"};
    const char *words[SSH_OPTIONS_SIZE / 2 + ARRAY_LENGTH(defaults) + 4] = {"ssh"};
    size_t count = 1;
    char options[SSH_OPTIONS_SIZE];
    char *position;
    memcpy(options, roles->ssh, sizeof(options));
    for (char *word = strtok_r(options, " ", &position); word != NULL;
         word = strtok_r(NULL, " ", &position))
        words[count++] = word;
    for (size_t i = 0; i < ARRAY_LENGTH(defaults); i++)
        words[count++] = defaults[i];
    struct buffer command = {0};
    buffer_append_string(&command, "$([ \"$(id -u)\" = 0 ] || echo sudo -n) sh -euc "
                                   "'umask 077; PATH=$PATH:/usr/sbin:/sbin; cd /\n'");
    shell_quote(&command, script);
    words[count++] = host->text;
    words[count] = overrides_text(&command);
    enum error_code code = local_run(words, io, error);
    buffer_deinit(&command);
    return code == ERROR_NONE ? code : error_add(error, "%s", host->text);
}

enum error_code remote_run_in_bundle(const struct roles *roles, const struct node *node,
                                     const char *script, struct run_io *io, struct error *error)
{
    struct run_io none = {0};
    struct buffer archive = {0};
    struct buffer whole = {0};
    io = io != NULL ? io : &none;
    const char *const pack[] = {"tar", "-C",         node->parent != NULL ? node->parent : ".",
                                "-C",  node->bundle, "-cf",
                                "-",   ".",          NULL};
    enum error_code code = local_run(pack, &(struct run_io){.output = &archive}, error);
    /* The subshell may set traps of its own. */
    buffer_append_format(&whole,
                         "copy=$(mktemp -d); trap 'rm -rf \"$copy\"' EXIT\n"
                         "trap 'exit 1' HUP INT PIPE TERM\n"
                         "mkdir \"$copy/files\"; cd \"$copy/files\"; tar -xmof -\n"
                         "(functions_only=1; . ./install\n%s\n) </dev/null",
                         script);
    io->input = &archive;
    if (code == ERROR_NONE)
        code = remote_run(roles, &node->host, overrides_text(&whole), io, error);
    io->input = NULL;
    buffer_deinit(&whole);
    buffer_deinit(&archive);
    return code;
}

enum error_code confirm(bool yes, const char *question, struct error *error)
{
    char answer[16];
    if (yes)
        return ERROR_NONE;
    printf("%s [y/N] ", question);
    (void)fflush(stdout);
    if (fgets(answer, sizeof(answer), stdin) == NULL)
        answer[0] = '\0';
    if (!isatty(STDIN_FILENO) || answer[0] == '\0')
        printf("\n");
    answer[strcspn(answer, "\r\n")] = '\0';
    if (strcasecmp(answer, "y") == 0 || strcasecmp(answer, "yes") == 0)
        return ERROR_NONE;
    return error_set(error, ERROR_USAGE, "not confirmed. To skip the question, give --yes");
}
