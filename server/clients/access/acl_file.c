/* acl_file.c - see acl_file.h. */
#include "server/clients/access/acl_file.h"

#include <string.h>
#include <strings.h>

#include "common/memory.h"
#include "common/text_file.h"
#include "server/clients/access/written_users.h"

static enum error_code read_line(char *line, struct kv_users **written, struct error *error)
{
    char **words = memory_alloc_zero(strlen(line) / 2 + 1, sizeof(*words));
    size_t count = 0;
    char *rest = NULL;
    for (char *word = strtok_r(line, " \t\r", &rest); word != NULL;
         word = strtok_r(NULL, " \t\r", &rest))
        words[count++] = word;
    enum error_code code = ERROR_NONE;
    if (count > 1 && strcasecmp(words[0], "user") == 0)
        code = written_users_add_redis(written, words, count, error);
    else if (count > 0 && words[0][0] != '#')
        code = error_set(error, ERROR_CONFIG, "expected: user NAME RULE...");
    memory_free(words);
    return code;
}

static enum error_code read_lines(const char *path, char *text, struct kv_users **written,
                                  struct error *error)
{
    for (u32 number = 1; text != NULL; number++) {
        char *end = strchr(text, '\n');
        if (end != NULL)
            *end++ = '\0';
        if (read_line(text, written, error) != ERROR_NONE)
            return error_add(error, "%s:%u", path, number);
        text = end;
    }
    return ERROR_NONE;
}

enum error_code acl_file_read(const char *path, struct kv_users **written, struct error *error)
{
    struct buffer file;
    buffer_init(&file);
    enum error_code code = config_read(path, &file, error);
    size_t size = file.size;
    buffer_append(&file, "", 1);
    char *text = (char *)file.data;
    if (code == ERROR_NONE)
        code = text_file_check(path, text, size, error);
    if (code == ERROR_NONE && strlen(text) != size)
        code = error_set(error, ERROR_CONFIG, "%s contains a zero byte; expected text", path);
    if (code == ERROR_NONE)
        code = read_lines(path, text + text_file_bom_size(text, size), written, error);
    buffer_deinit(&file);
    if (code == ERROR_NONE)
        return code;
    error->code = ERROR_CONFIG;
    return error_add(error, "aclfile");
}
