/* ssh_paths.c - see ssh_paths.h. */
#include "tools/raftctl/deploy/ssh_paths.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <unistd.h>

#include "server/settings/overrides.h"

#define LETTERS_WITH_VALUE "BbcDEeFIiJLlmOopQRSWw"
#define LETTERS_WITH_PATH  "EFiS"
#define UNUSABLE           " \t\r\n'\"%$" /* these would split the options, or ssh expands them */

/* Both are absolute, and end with a slash. */
struct places {
    char caller[PATH_MAX + 1];
    char directory[PATH_MAX + 1];
};

/* The path in the value of the option -LETTER, or NULL. */
static const char *find_path(char letter, const char *value)
{
    static const char *const keys[] = {
        "CertificateFile=", "ControlPath=",     "GlobalKnownHostsFile=", "IdentityAgent=",
        "IdentityFile=",    "RevokedHostKeys=", "UserKnownHostsFile="};
    if (strchr(LETTERS_WITH_PATH, letter) != NULL)
        return value;
    for (size_t i = 0; letter == 'o' && i < ARRAY_LENGTH(keys); i++) {
        if (strncasecmp(value, keys[i], strlen(keys[i])) == 0)
            return value + strlen(keys[i]);
    }
    return NULL;
}

static bool is_relative(const char *path)
{
    return strchr("/~%$", path[0]) == NULL && strcasecmp(path, "none") != 0 &&
           strcmp(path, "SSH_AUTH_SOCK") != 0;
}

static bool exists_in(const char *directory, const char *path)
{
    char whole[PATH_MAX + SSH_OPTIONS_SIZE];
    (void)snprintf(whole, sizeof(whole), "%s%s", directory, path);
    return access(whole, F_OK) == 0;
}

/* An absolute path still works after the directory has moved, unless the file moves with it. */
static void append_path(struct buffer *to, const struct places *places, const char *path)
{
    char whole[PATH_MAX + SSH_OPTIONS_SIZE];
    size_t shared = 0;
    (void)snprintf(whole, sizeof(whole), "%s%s", places->caller, path);
    for (size_t i = 0; whole[i] != '\0' && whole[i] == places->directory[i]; i++)
        shared = whole[i] == '/' ? i + 1 : shared;
    if (places->directory[shared] != '\0' && strpbrk(places->caller, UNUSABLE) == NULL)
        shared = 0;
    for (const char *at = places->directory + shared; shared > 0 && *at != '\0'; at++)
        buffer_append_string(to, *at == '/' ? "../" : "");
    buffer_append_string(to, whole + shared);
}

/* `path` is the end of `word`, or NULL. */
static enum error_code append_word(struct buffer *to, const struct places *places, const char *word,
                                   const char *path, struct error *error)
{
    buffer_append_string(to, to->size > 0 ? " " : "");
    if (path == NULL || !is_relative(path) ||
        (!exists_in(places->caller, path) && exists_in(places->directory, path))) {
        buffer_append_string(to, word);
        return ERROR_NONE;
    }
    buffer_append(to, word, (size_t)(path - word));
    size_t start = to->size;
    append_path(to, places, path);
    size_t usable = strcspn(overrides_text(to) + start, UNUSABLE);
    if (start + usable + strlen(path) >= to->size)
        return ERROR_NONE;
    return error_set(error, ERROR_USAGE,
                     "--ssh: the way to %s has a space, a quote, %% or $. Name that file in "
                     "~/.ssh/config instead",
                     path);
}

static bool locate(const char *path, char place[PATH_MAX + 1])
{
    if (realpath(path, place) == NULL)
        return false;
    if (strcmp(place, "/") != 0)
        memcpy(place + strlen(place), "/", 2);
    return true;
}

enum error_code ssh_paths_resolve(char options[SSH_OPTIONS_SIZE], const char *directory,
                                  struct error *error)
{
    struct places places;
    if (options[0] == '\0')
        return ERROR_NONE;
    if (!locate(".", places.caller) || !locate(directory, places.directory))
        return error_set_errno(error, ERROR_IO, errno, "--ssh: find the working directory");
    struct buffer resolved = {0};
    enum error_code code = ERROR_NONE;
    char letter = '\0'; /* of the option whose value is the next word */
    char *position;
    for (const char *word = strtok_r(options, " ", &position); word != NULL && code == ERROR_NONE;
         word = strtok_r(NULL, " ", &position)) {
        const char *value = word;
        if (letter == '\0' && word[0] == '-') {
            value += strcspn(word, LETTERS_WITH_VALUE);
            letter = *value;
            value += letter != '\0';
        }
        bool has_value = letter != '\0' && value[0] != '\0';
        code = append_word(&resolved, &places, word, has_value ? find_path(letter, value) : NULL,
                           error);
        if (has_value)
            letter = '\0';
    }
    if (code == ERROR_NONE && resolved.size >= SSH_OPTIONS_SIZE)
        code = error_set(error, ERROR_USAGE, "--ssh: too long. Use ~/.ssh/config instead");
    (void)snprintf(options, SSH_OPTIONS_SIZE, "%s", overrides_text(&resolved));
    buffer_deinit(&resolved);
    return code;
}
