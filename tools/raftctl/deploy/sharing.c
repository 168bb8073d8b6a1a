/* sharing.c - see sharing.h. */
#include "tools/raftctl/deploy/sharing.h"

#include <limits.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/text_file.h"
#include "server/settings/overrides.h"
#include "tools/raftctl/deploy/local.h"
#include "tools/raftctl/deploy/secret_lines.h"

#define NAMES      "state/secret-files"
#define DIGEST     "state/secret-digest"
#define OWN_DIGEST "state/secret-digest.own"
#define RULES_END  "# Add your own rules below this line."
#define HOW_TO_GET                                                                             \
    "Git does not hold the secrets. Copy the files that " NAMES " lists from a colleague, or " \
    "from the hosts: see deployment.md#keep-the-directory-in-git"

enum { DIGEST_SIZE = 2 * SHA256_DIGEST_LENGTH + 1 };

static const char *const tracked[] = {".gitignore",
                                      ".gitattributes",
                                      "ca.crt",
                                      "state/",
                                      "state/id",
                                      "state/archiver",
                                      "state/balancer",
                                      "state/ssh",
                                      "state/prometheus",
                                      "state/revisions",
                                      "state/leaving-*",
                                      NAMES,
                                      DIGEST,
                                      "server-*/",
                                      "server-*/first-start",
                                      "server-*/join",
                                      "server-*/adopted-names"};

bool sharing_uses_git(void)
{
    char directory[PATH_MAX];
    char path[PATH_MAX + sizeof("/.git")];
    if (getcwd(directory, sizeof(directory)) == NULL)
        return false;
    for (char *end = strchr(directory, '\0'); end != NULL; end = strrchr(directory, '/')) {
        *end = '\0';
        (void)snprintf(path, sizeof(path), "%s/.git", directory);
        if (access(path, F_OK) == 0)
            return true;
    }
    return false;
}

/* Appends the content that the file has once `files` are written. False: it cannot be read. */
static bool append_content(struct buffer *to, const struct files *files, const char *path)
{
    char in_top[PATH_MAX];
    struct error ignored;
    (void)snprintf(in_top, sizeof(in_top), "./%s", path);
    const struct buffer *planned = files_find(files, strchr(path, '/') != NULL ? path : in_top);
    if (planned == NULL)
        return config_read(path, to, &ignored) == ERROR_NONE;
    buffer_append(to, planned->data, planned->size);
    return true;
}

/* Line endings and a byte order mark do not count: a host's copy of a password has neither. */
static bool append_secret(struct buffer *to, const struct files *files, const char *path)
{
    struct buffer content = {0};
    bool exists = append_content(&content, files, path);
    size_t start = text_file_bom_size(overrides_text(&content), content.size);
    bool is_one_line = strcmp(path, "password") == 0 || strcmp(path, "token") == 0;
    for (size_t i = start; i < content.size && !(is_one_line && content.data[i] == '\n'); i++) {
        if (content.data[i] != '\r' && content.data[i] != '\n')
            buffer_append(to, content.data + i, 1);
    }
    buffer_append_string(to, exists ? "\n" : "");
    buffer_deinit(&content);
    return exists;
}

static void format_digest(const struct buffer *secrets, char text[DIGEST_SIZE])
{
    u8 digest[SHA256_DIGEST_LENGTH] = {0};
    (void)SHA256(secrets->data, secrets->size, digest);
    for (size_t i = 0; i < sizeof(digest); i++)
        (void)snprintf(text + 2 * i, 3, "%02x", digest[i]);
}

/* Empty if the file cannot be read. */
static void read_digest(const char *path, char text[CONFIG_LINE_SIZE])
{
    struct error ignored;
    if (text_file_first_line(path, text, CONFIG_LINE_SIZE, &ignored) != ERROR_NONE)
        text[0] = '\0';
}

static enum error_code compare_secrets(char *names, const char *expected, struct error *error)
{
    struct buffer secrets = {0};
    struct buffer missing = {0};
    char found[DIGEST_SIZE];
    enum error_code code = ERROR_NONE;
    struct stat lines;
    if (strstr(names, SECRET_LINES_FILE) == NULL && stat(SECRET_LINES_FILE, &lines) == 0 &&
        lines.st_size > 0)
        return error_set(error, ERROR_MISSING,
                         "the copy that last changed the secrets has no " SECRET_LINES_FILE
                         ". Move yours aside, and run raftctl deploy update");
    for (const char *name; (name = strsep(&names, "\r\n")) != NULL;) {
        if (name[0] != '\0' && !append_secret(&secrets, &(struct files){0}, name))
            buffer_append_format(&missing, "%s%s", missing.size > 0 ? ", " : "", name);
    }
    format_digest(&secrets, found);
    if (missing.size > 0)
        code = error_set(error, ERROR_MISSING, "this copy lacks %.200s%s. " HOW_TO_GET,
                         overrides_text(&missing), missing.size > 200 ? "..." : "");
    else if (strcmp(found, expected) != 0)
        code = error_set(error, ERROR_MISSING,
                         "another copy has changed the secrets, and those of this copy differ. "
                         "%s. To replace the cluster's secrets with these instead, delete " DIGEST,
                         HOW_TO_GET);
    buffer_deinit(&missing);
    buffer_deinit(&secrets);
    return code;
}

/* Git keeps committing a file that it tracked before .gitignore excluded it. */
enum error_code sharing_check_index(struct error *error)
{
    static const char *const list[] = {
        "git",     "ls-files", "--cached", "--ignored", "--exclude-standard",
        "--",      "password", "token",    "ca.key",    SECRET_LINES_FILE,
        "*/etc/*", NULL};
    struct buffer names = {0};
    struct error ignored; /* a user who cannot run git here cannot commit either */
    enum error_code code = ERROR_NONE;
    if (sharing_uses_git() && local_run(list, &names, &ignored) == ERROR_NONE && names.size > 0) {
        const char *first = overrides_text(&names);
        code = error_set(error, ERROR_CONFIG,
                         "git still tracks files with secrets, such as %.*s. In the deployment's "
                         "directory, run `git rm -rq --cached . && git add .`, commit, and then "
                         "change the secrets. To keep them in git, append `!*` to .gitignore",
                         (int)strcspn(first, "\n"), first);
    }
    buffer_deinit(&names);
    return code;
}

enum error_code sharing_check_secrets(struct error *error)
{
    char shared[CONFIG_LINE_SIZE];
    char own[CONFIG_LINE_SIZE];
    read_digest(DIGEST, shared);
    read_digest(OWN_DIGEST, own);
    if (access(DIGEST, F_OK) != 0 || (own[0] != '\0' && strcmp(shared, own) == 0))
        return ERROR_NONE;
    struct buffer names = {0};
    enum error_code code = config_read(NAMES, &names, error);
    (void)overrides_text(&names);
    if (code == ERROR_NONE)
        code = compare_secrets((char *)names.data, shared, error);
    buffer_deinit(&names);
    return code;
}

static void add_rules(bool is_config_secret, struct files *files)
{
    struct buffer previous = {0};
    (void)append_content(&previous, files, ".gitignore");
    const char *own = strstr(overrides_text(&previous), RULES_END);
    own = own != NULL ? own + strlen(RULES_END) : overrides_text(&previous);
    struct buffer *text = files_add(files, ".", ".gitignore");
    buffer_append_string(text,
                         "# Written by raftctl deploy. All other files can hold secrets.\n*\n");
    buffer_append_string(text, is_config_secret ? "# cluster.conf holds secrets. After git init, "
                                                  "raftctl deploy update moves them out.\n"
                                                : "!/cluster.conf\n");
    for (size_t i = 0; i < ARRAY_LENGTH(tracked); i++)
        buffer_append_format(text, "!/%s\n", tracked[i]);
    buffer_append_format(text, RULES_END "\n%s", own + strspn(own, "\r\n"));
    buffer_deinit(&previous);
}

/* The secrets were checked, so a run that is interrupted while it changes them can be repeated. */
void sharing_begin(bool is_config_secret, struct files *files)
{
    add_rules(is_config_secret, files);
    if (access(".gitattributes", F_OK) != 0) /* tar and the shell read some files too */
        buffer_append_string(files_add(files, ".", ".gitattributes"), "* text=auto eol=lf\n");
    if (access(DIGEST, F_OK) == 0)
        (void)append_content(files_add(files, ".", OWN_DIGEST), &(struct files){0}, DIGEST);
}

static void record(const char *path, const struct files *files, struct buffer *names,
                   struct buffer *secrets)
{
    if (append_secret(secrets, files, path))
        buffer_append_format(names, "%s\n", path);
}

void sharing_finish(const struct deployment *deployment, struct files *files)
{
    struct buffer *names = files_add(files, ".", NAMES);
    struct buffer secrets = {0};
    char digest[DIGEST_SIZE];
    record("password", files, names, &secrets);
    record("token", files, names, &secrets);
    if (files_find(files, "./" SECRET_LINES_FILE) != NULL)
        record(SECRET_LINES_FILE, files, names, &secrets);
    for (u32 i = 0; i < deployment->settings.values.configuration.count; i++) {
        char path[PATH_MAX];
        (void)snprintf(path, sizeof(path), "%s/etc/mailraft/tls/server.pem",
                       deployment->nodes[i].bundle);
        record(path, files, names, &secrets);
    }
    format_digest(&secrets, digest);
    buffer_append_format(files_add(files, ".", DIGEST), "%s\n", digest);
    buffer_append_format(files_add(files, ".", OWN_DIGEST), "%s\n", digest);
    buffer_deinit(&secrets);
}
