/* file_server.c - see file_server.h. */
#include "tools/raftctl/migrate/file_server.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <libgen.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "common/text.h"
#include "common/vfs.h"
#include "tools/raftctl/migrate/source_file.h"

enum { NOT_INSTALLED = 127, POLL_MS = 20, LINES_SHOWN = 12, JOINED_SIZE = PATH_MAX + NAME_MAX + 2 };

static const char manifest_suffix[] = ".manifest";

static const char *join(char to[JOINED_SIZE], const char *directory, const char *name)
{
    (void)snprintf(to, JOINED_SIZE, "%s/%s", directory, name);
    return to;
}

static bool ends_with(const char *text, const char *suffix)
{
    return strlen(text) >= strlen(suffix) &&
           strcmp(text + strlen(text) - strlen(suffix), suffix) == 0;
}

static enum error_code file_error(const char *path, struct error *error)
{
    return error_set_errno(error, vfs_error_code(errno), errno, "%s", path);
}

/* ---- the private directory ---- */

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *walk)
{
    (void)status, (void)kind, (void)walk;
    (void)remove(path);
    return 0;
}

static void run_cleaner(const char *directory, const int lifeline[2])
{
    sigset_t all;
    char byte;
    (void)sigfillset(&all);
    (void)sigprocmask(SIG_SETMASK, &all, NULL);
    (void)setsid();
    (void)close(lifeline[1]);
    (void)!read(lifeline[0], &byte, 1);
    (void)nftw(directory, remove_entry, 8, FTW_DEPTH | FTW_PHYS);
    _exit(0);
}

static enum error_code create_directory(struct file_server *server, struct error *error)
{
    const char *parent = getenv("TMPDIR");
    int lifeline[2];
    parent = parent != NULL && parent[0] != '\0' ? parent : "/tmp";
    if (snprintf(server->directory, sizeof(server->directory), "%s/raftctl.XXXXXX", parent) >=
        (int)sizeof(server->directory))
        return error_set(error, ERROR_USAGE,
                         "TMPDIR is too long for a socket: choose a shorter path");
    if (mkdtemp(server->directory) == NULL)
        return file_error(parent, error);
    (void)snprintf(server->socket_path, sizeof(server->socket_path), "%s/socket",
                   server->directory);
    if (pipe(lifeline) != 0 || (server->cleaner = fork()) < 0) {
        (void)error_set_errno(error, ERROR_SYSTEM, errno, "start a process");
        (void)rmdir(server->directory);
        return ERROR_SYSTEM;
    }
    if (server->cleaner == 0)
        run_cleaner(server->directory, lifeline);
    (void)close(lifeline[0]);
    server->lifeline = lifeline[1];
    return ERROR_NONE;
}

/* ---- the copy ---- */

static enum error_code copy_file(const char *from, const char *to, struct error *error)
{
    char bytes[64 * 1024];
    FILE *in = fopen(from, "re");
    if (in == NULL)
        return file_error(from, error);
    FILE *out = fopen(to, "wxe");
    bool written = out != NULL;
    for (size_t size; written && (size = fread(bytes, 1, sizeof(bytes), in)) > 0;)
        written = fwrite(bytes, 1, size, out) == size;
    enum error_code code = ferror(in) ? file_error(from, error) : ERROR_NONE;
    if (out == NULL || fclose(out) != 0 || !written)
        code = error_set_errno(error, vfs_error_code(errno), errno,
                               "copy to %s (TMPDIR selects another place)", to);
    (void)fclose(in);
    return code;
}

/* Returns the number of manifests, and stores the name that the files of one begin with. */
static u32 find_manifests(const char *directory, char name[NAME_MAX + 1])
{
    u32 count = 0;
    DIR *listing = opendir(directory);
    if (listing == NULL)
        return 0;
    for (const struct dirent *entry; (entry = readdir(listing)) != NULL;) {
        const char *found = entry->d_name;
        if (found[0] == '.' || strncmp(found, "temp-", 5) == 0 ||
            !ends_with(found, manifest_suffix))
            continue;
        (void)snprintf(name, NAME_MAX + 1, "%.*s", (int)(strlen(found) - strlen(manifest_suffix)),
                       found);
        count++;
    }
    (void)closedir(listing);
    return count;
}

static enum error_code copy_directory(struct file_server *server, const char *path,
                                      struct error *error)
{
    char directory[FILE_SERVER_DIRECTORY_SIZE + 16];
    char from[JOINED_SIZE];
    char to[JOINED_SIZE];
    DIR *listing = opendir(path);
    if (listing == NULL)
        return file_error(path, error);
    enum error_code code = ERROR_NONE;
    u32 manifests = find_manifests(path, server->aof_name);
    (void)snprintf(directory, sizeof(directory), "%s/appendonlydir", server->directory);
    if (manifests != 1)
        code = error_set(
            error, ERROR_USAGE,
            "%s has %u *.manifest files instead of one: name Redis' appendonlydir, or its RDB file",
            path, manifests);
    else if (mkdir(directory, S_IRWXU) != 0)
        code = file_error(directory, error);
    for (const struct dirent *entry; code == ERROR_NONE && (entry = readdir(listing)) != NULL;) {
        struct stat status;
        if (stat(join(from, path, entry->d_name), &status) != 0 || !S_ISREG(status.st_mode))
            continue;
        /* A server would skip it. Unlike an AOF, even an RDB file without keys has a header. */
        if (status.st_size == 0 && ends_with(from, ".base.rdb"))
            code = error_set(error, ERROR_FORMAT, "%s is empty: copy the directory again", from);
        else
            code = copy_file(from, join(to, directory, entry->d_name), error);
    }
    (void)closedir(listing);
    return code;
}

/* An AOF may begin like an RDB file, and an RDB file is a valid AOF. So it is loaded as an AOF,
 * unless both its name and its header say otherwise. */
static enum error_code copy_single_file(struct file_server *server, const char *path,
                                        struct source_file *file, struct error *error)
{
    char scratch[JOINED_SIZE];
    char name[NAME_MAX + 1];
    const char *slash = strrchr(path, '/');
    (void)snprintf(scratch, sizeof(scratch), "%s", path);
    if (find_manifests(dirname(scratch), name) > 0 &&
        strncmp(slash != NULL ? slash + 1 : path, name, strlen(name)) == 0)
        return error_set(error, ERROR_USAGE, "%s is only a part of an AOF: name its directory",
                         path);
    const char *copy = join(scratch, server->directory, "dump.rdb");
    if (copy_file(path, copy, error) != ERROR_NONE ||
        source_file_identify(file, copy, path, error) != ERROR_NONE)
        return error->code;
    if (file->kind == SOURCE_RDB && ends_with(path, ".rdb"))
        return ERROR_NONE;
    char aof[JOINED_SIZE];
    (void)snprintf(server->aof_name, sizeof(server->aof_name), "appendonly.aof");
    return rename(copy, join(aof, server->directory, server->aof_name)) == 0
               ? ERROR_NONE
               : file_error(aof, error);
}

/* ---- the server ---- */

static enum error_code write_configuration(const struct file_server *server, struct error *error)
{
    /* An AOF is executed, and must not open a port or reach another host. */
    static const char *const disabled[] = {"CONFIG", "DEBUG",     "MIGRATE",
                                           "MODULE", "REPLICAOF", "SLAVEOF"};
    char path[JOINED_SIZE];
    FILE *file = fopen(join(path, server->directory, "server.conf"), "wxe");
    if (file == NULL)
        return file_error(path, error);
    (void)fputs(
        "port 0\nunixsocket socket\nunixsocketperm 700\nsave \"\"\ndatabases 1024\n"
        "loglevel notice\nappendfsync no\naof-load-truncated no\nauto-aof-rewrite-percentage 0\n",
        file);
    for (size_t i = 0; i < ARRAY_LENGTH(disabled); i++)
        (void)fprintf(file, "rename-command %s \"\"\n", disabled[i]);
    if (server->aof_name[0] != '\0') {
        (void)fputs("appendonly yes\nappendfilename \"", file);
        for (const char *at = server->aof_name; *at != '\0'; at++)
            (void)fprintf(file, "\\x%02x", (u8)*at);
        (void)fputs("\"\n", file);
    }
    return fclose(file) == 0 ? ERROR_NONE : file_error(path, error);
}

static void run_server(const struct file_server *server, const char *program, pid_t parent)
{
    char here[PATH_MAX];
    char path[JOINED_SIZE];
    if (program[0] != '/' && strchr(program, '/') != NULL && getcwd(here, sizeof(here)) != NULL)
        program = join(path, here, program);
    if (prctl(PR_SET_PDEATHSIG, SIGKILL) != 0 || getppid() != parent ||
        chdir(server->directory) != 0)
        _exit(1);
    int log = open("server.log", O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, S_IRUSR | S_IWUSR);
    if (log < 0 || dup2(log, STDOUT_FILENO) < 0 || dup2(log, STDERR_FILENO) < 0)
        _exit(1);
    (void)setenv("LC_ALL", "C", 1); /* Redis exits if the user's locale is not installed */
    (void)execlp(program, program, "server.conf", (char *)NULL);
    _exit(NOT_INSTALLED);
}

static bool has_loaded(const struct server_url *source)
{
    struct endpoint endpoint = {0};
    struct error ignored = {0};
    bool loaded = source_connect(source, NS_PER_S, &endpoint, &ignored) == ERROR_NONE &&
                  endpoint_ask(&endpoint, "EXISTS", "", NULL, &ignored) == ERROR_NONE;
    endpoint_close(&endpoint);
    return loaded;
}

/* A module's commands have a dot, as in JSON.SET. */
static bool names_missing_module(const char *line)
{
    static const char unknown[] = "Unknown command '";
    const char *command = strcasestr(line, unknown); /* Valkey 9.1 writes it in lower case */
    if (command == NULL)
        return strstr(line, "no matching module") != NULL;
    command += strlen(unknown);
    return command[strcspn(command, ".'")] == '.';
}

static void print_log(struct file_server *server, const char *program)
{
    char line[JOINED_SIZE];
    FILE *log = fopen(join(line, server->directory, "server.log"), "re");
    if (log == NULL)
        return;
    for (u32 count = 0; count < LINES_SHOWN && fgets(line, sizeof(line), log) != NULL;) {
        line[strcspn(line, "\n")] = '\0';
        text_mask_controls(line);
        server->lacks_module |= names_missing_module(line);
        const char *message = strstr(line, " # ");
        bool is_notice = message == NULL && strstr(line, " * ") != NULL;
        if (is_notice || strstr(line, "WARNING") != NULL) /* advice on kernel settings */
            continue;
        count++;
        (void)fprintf(stderr, "%s: %s\n", program, message != NULL ? message + 3 : line);
    }
    (void)fclose(log);
}

/* A server starts empty if it finds no file that it knows. It also continues after an AOF command
 * that fails, such as one with a newer option. Only its log shows either. */
static bool has_loaded_all(const struct file_server *server, const char *program)
{
    char line[JOINED_SIZE];
    bool loaded = false;
    bool skipped = false;
    FILE *log = fopen(join(line, server->directory, "server.log"), "re");
    if (log == NULL)
        return false;
    while (fgets(line, sizeof(line), log) != NULL) {
        loaded |= strstr(line, "DB loaded from") != NULL;
        skipped |= strstr(line, "AOF-loading-client") != NULL;
    }
    (void)fclose(log);
    if (!loaded)
        (void)fprintf(stderr,
                      "raftctl: %s started without loading the data (an AOF directory needs Redis "
                      "7 or later)\n",
                      program);
    return loaded && !skipped;
}

/* Returns whether the program is installed. If it has loaded the file, it keeps running. */
static bool try_program(struct file_server *server, const char *program,
                        const struct server_url *source)
{
    pid_t parent = getpid();
    int status = 0;
    server->server = fork();
    if (server->server == 0)
        run_server(server, program, parent);
    if (server->server < 0)
        return false;
    while (waitpid(server->server, &status, WNOHANG) == 0) {
        if (has_loaded(source)) {
            if (has_loaded_all(server, program))
                return true;
            (void)kill(server->server, SIGKILL);
            (void)waitpid(server->server, &status, 0);
            break;
        }
        (void)poll(NULL, 0, POLL_MS);
    }
    server->server = 0;
    print_log(server, program);
    return !WIFEXITED(status) || WEXITSTATUS(status) != NOT_INSTALLED;
}

enum error_code file_server_start(struct file_server *server, const char *path, const char *program,
                                  struct server_url *source, struct error *error)
{
    struct source_file file = {.kind = SOURCE_AOF_DIRECTORY};
    struct stat status;
    if (stat(path, &status) != 0)
        return file_error(path, error);
    if (S_ISCHR(status.st_mode) || S_ISBLK(status.st_mode) || S_ISSOCK(status.st_mode))
        return error_set(error, ERROR_USAGE, "%s is not a file or a directory", path);
    enum error_code code = create_directory(server, error);
    if (code == ERROR_NONE)
        code = S_ISDIR(status.st_mode) ? copy_directory(server, path, error)
                                       : copy_single_file(server, path, &file, error);
    if (code == ERROR_NONE)
        code = write_configuration(server, error);
    if (code != ERROR_NONE)
        return code;
    source_file_print(&file, path);
    (void)fflush(stdout);
    *source = (struct server_url){.socket_path = server->socket_path, .database = -1};
    (void)snprintf(source->address, sizeof(source->address), "%s", path);
    bool is_installed = try_program(server, program != NULL ? program : "redis-server", source);
    if (server->server <= 0 && program == NULL)
        is_installed |= try_program(server, "valkey-server", source);
    if (server->server > 0)
        return ERROR_NONE;
    if (!is_installed)
        return error_set(
            error, ERROR_UNAVAILABLE,
            "cannot run %s to load %s: install it, or give its path with --redis-server",
            program != NULL ? program : "redis-server or valkey-server", path);
    if (server->lacks_module)
        return error_set(error, ERROR_FORMAT,
                         "%s could not be loaded, because it has data of a Redis module, which may "
                         "belong to no key. Import from the URL of the original server, or of one "
                         "that has this module and has loaded a copy of the file",
                         path);
    return error_set(error, ERROR_FORMAT,
                     "%s could not be loaded, see above. If a newer server wrote it, give that "
                     "program with --redis-server",
                     path);
}

void file_server_stop(struct file_server *server)
{
    if (server->server > 0) {
        (void)kill(server->server, SIGKILL);
        (void)waitpid(server->server, NULL, 0);
    }
    if (server->cleaner > 0) {
        (void)close(server->lifeline);
        (void)waitpid(server->cleaner, NULL, 0);
    }
    *server = (struct file_server){0};
}
