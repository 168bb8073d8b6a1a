/* conf.c - see conf.h. */
#include "tools/raftctl/conf.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "common/config_edit.h"
#include "common/text.h"
#include "server/settings/overrides.h"
#include "server/settings/rewrite.h"
#include "tools/lib/explain/installation.h"
#include "tools/raftctl/locate.h"
#include "tools/raftctl/subcommand.h"

static struct {
    const char *words[WORDS_MAX];
    u32 word_count;
} options;

static const char default_path[] = "cluster.conf";

/* Whether neither the working directory nor the environment lists servers. */
static bool is_unconfigured(void)
{
    struct buffer given;
    struct error ignored;
    if (access(default_path, F_OK) == 0 || errno != ENOENT)
        return false;
    buffer_init(&given);
    bool unconfigured = overrides_add_environment(&given, &ignored) == ERROR_NONE &&
                        !config_has_key(overrides_text(&given), "server");
    buffer_deinit(&given);
    return unconfigured;
}

const char *conf_path(const struct raftctl *raftctl)
{
    static const char *found; /* searched for once */
    const char *variable = getenv("MAILRAFT_CONFIG");
    if (raftctl->config != NULL)
        return raftctl->config;
    if (variable != NULL && variable[0] != '\0')
        return variable;
    if (found == NULL)
        found = is_unconfigured() && locate_packaged_config() ? PACKAGED_CONFIG : default_path;
    return found;
}

static enum error_code load_as_written(struct raftctl *raftctl, struct error *error)
{
    struct buffer given;
    const char *path = conf_path(raftctl);
    if (path == default_path && access(path, F_OK) != 0 && errno == ENOENT)
        path = NULL;
    buffer_init(&given);
    raftctl->settings.is_tool = true;
    enum error_code code = overrides_add_environment(&given, error);
    raftctl->standalone = path == NULL && !config_has_key(overrides_text(&given), "server");
    if (raftctl->standalone)
        buffer_append_string(&given, STANDALONE_LINE);
    if (code == ERROR_NONE)
        code = settings_load_all(&raftctl->settings, path, overrides_text(&given), error);
    if (raftctl->standalone) /* as with -s, the server says who the members are */
        raftctl->settings.values.configuration = (struct configuration){0};
    buffer_deinit(&given);
    return code;
}

enum error_code conf_load(struct raftctl *raftctl, struct error *error)
{
    enum error_code code = load_as_written(raftctl, error);
    installation_detect(conf_path(raftctl));
    if (code == ERROR_NONE)
        locate_named_files(&raftctl->settings.values, conf_path(raftctl));
    return code;
}

enum error_code conf_load_environment(struct raftctl *raftctl, struct error *error)
{
    struct buffer given;
    buffer_init(&given);
    raftctl->settings.is_tool = true;
    enum error_code code = overrides_add_environment(&given, error);
    if (code == ERROR_NONE)
        code = settings_load_client(&raftctl->settings, overrides_text(&given), error);
    buffer_deinit(&given);
    return code;
}

static enum error_code set_values(const void *context, struct buffer *text, struct error *error)
{
    (void)context;
    const char *const *words = options.words;
    for (u32 i = 1; i < options.word_count; i += 2) {
        const struct config_key *key = config_find(settings_table(), words[i]);
        const char *value = words[i + 1];
        struct buffer quoted;
        if (key == NULL || (key->flags & CONFIG_REPEATED) != 0)
            return error_set(error, ERROR_USAGE, "conf set: \"%.64s\" is not a single-line setting",
                             words[i]);
        buffer_init(&quoted);
        config_quote(&quoted, value);
        bool is_bare = key->type != CONFIG_STRING && text_is_plain_word(value);
        config_edit(text, key->name, is_bare ? value : overrides_text(&quoted));
        buffer_deinit(&quoted);
    }
    return ERROR_NONE;
}

static enum error_code add_server(const void *context, struct buffer *text, struct error *error)
{
    (void)context;
    const char *const *words = options.words;
    char line[CONFIG_LINE_SIZE];
    if (!text_is_plain_word(words[1]) || !text_is_plain_word(words[2]) ||
        !text_is_plain_word(words[3]))
        return error_set(error, ERROR_USAGE, "conf add-server: expected N HOST:PORT HOST:PORT");
    (void)snprintf(line, sizeof(line), "server %s %s client=%s", words[1], words[2], words[3]);
    config_append_line(text, line);
    return ERROR_NONE;
}

static enum error_code remove_server(const void *context, struct buffer *text, struct error *error)
{
    const struct raftctl *raftctl = context;
    const char *const *words = options.words;
    u64 id;
    if (quantity_parse_u64(words[1], &id) && id > 0 && config_comment_out(text, "server", id))
        return ERROR_NONE;
    return error_set(error, ERROR_USAGE, "%s has no server %.32s", conf_path(raftctl), words[1]);
}

static enum error_code edit(struct raftctl *raftctl, rewrite_editor *editor, struct error *error)
{
    struct buffer given;
    buffer_init(&given);
    raftctl->settings.is_tool = true;
    enum error_code code = overrides_add_environment(&given, error);
    if (code == ERROR_NONE)
        code = rewrite_with(&raftctl->settings, conf_path(raftctl), overrides_text(&given), editor,
                            raftctl, error);
    buffer_deinit(&given);
    return code;
}

static enum error_code print_value(struct raftctl *raftctl, struct error *error)
{
    char value[CONFIG_LINE_SIZE];
    enum error_code code = load_as_written(raftctl, error);
    if (code == ERROR_NONE)
        code = settings_get(&raftctl->settings, options.words[1], value, sizeof(value), error);
    if (code == ERROR_NONE)
        printf("%s\n", value);
    return code;
}

static enum error_code print_next_id(const struct raftctl *raftctl, struct error *error)
{
    struct buffer text;
    buffer_init(&text);
    enum error_code code = config_read(conf_path(raftctl), &text, error);
    if (code == ERROR_NONE)
        printf("%" PRIu64 "\n", config_highest_number(&text, "server") + 1);
    buffer_deinit(&text);
    return code;
}

static enum error_code conf_run(struct raftctl *raftctl, struct error *error)
{
    u32 count = options.word_count;
    const char *action = count > 0 ? options.words[0] : "";
    if (raftctl->target_count > 0)
        return error_set(error, ERROR_USAGE, "conf works on the file; for a server use CONFIG GET");
    if (strcmp(action, "get") == 0 && count == 2)
        return print_value(raftctl, error);
    if (strcmp(action, "next-id") == 0 && count == 1)
        return print_next_id(raftctl, error);
    if (strcmp(action, "set") == 0 && count >= 3 && count % 2 == 1)
        return edit(raftctl, set_values, error);
    if (strcmp(action, "add-server") == 0 && count == 4)
        return edit(raftctl, add_server, error);
    if (strcmp(action, "remove-server") == 0 && count == 2)
        return edit(raftctl, remove_server, error);
    return error_set(error, ERROR_USAGE,
                     "conf: expected get KEY, set KEY VALUE..., add-server N PEER CLIENT, "
                     "remove-server N or next-id");
}

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    if (key != ARGP_KEY_ARG)
        return parse_no_arguments(key, value, state);
    if (options.word_count == ARRAY_LENGTH(options.words))
        argp_error(state, "too many arguments");
    else
        options.words[options.word_count++] = value;
    return 0;
}

const struct subcommand conf_command = {
    .name = "conf",
    .summary = "read or edit the configuration file",
    .run = conf_run,
    .is_offline = always_offline,
    .argp = {
        .parser = parse_option,
        .args_doc = "get KEY\nset KEY VALUE [KEY VALUE...]\nadd-server N PEER "
                    "CLIENT\nremove-server N\nnext-id",
        .doc =
            "Read or edit the configuration file, without contacting a server.\v"
            "An edit keeps all other lines, and is refused if the result is invalid. remove-server "
            "turns "
            "the line into a comment; next-id prints an ID above all servers, including those.\n\n"
            "Exit status: 0 success; 64 usage error; 66 missing file; 74 cannot write; 78 invalid "
            "configuration.",
        .children = connection_options}};
