/* subcommand.c - see subcommand.h. */
#include "tools/raftctl/subcommand.h"

#include <stdio.h>
#include <string.h>

#include "tools/raftctl/secure.h"
#include "tools/raftctl/url.h"

bool always_offline(void)
{
    return true;
}

static const struct argp_option option_table[] = {
    {"config", 'c', "FILE", 0,
     "configuration file (default: cluster.conf, here or in /etc/mailraft)", 0},
    {"server", 's', "HOST:PORT", 0,
     "client address or redis[s]:// URL to use instead of the configuration file; repeatable", 0},
    {"timeout", 't', "TIME", 0, "reply timeout (default: 1s)", 0},
    {0}};

/* Takes the login and the TLS setting of a URL, and returns its HOST:PORT. Returns any other text
 * as it is. The result is valid until the next call. */
static const char *take_url(struct raftctl *raftctl, const char *text, struct argp_state *state)
{
    static const struct url_use use = {"REDISCLI_AUTH", "--cacert, --cert or --key",
                                       "expected HOST:PORT"};
    static struct server_url url;
    struct error error = {};
    if (!url_is_meant(text))
        return text;
    if (strstr(text, "://") == nullptr)
        argp_error(state, "expected HOST:PORT, or a URL that begins with redis:// or rediss://; "
                          "repeat -s for several servers");
    if (url_parse(text, &use, &url, &error) != ERROR_NONE)
        argp_error(state, "%s", error.text);
    const struct credentials *earlier = &raftctl->login;
    if (earlier->are_given && url.credentials.are_given &&
        (strcmp(earlier->user, url.credentials.user) != 0 ||
         strcmp(earlier->password, url.credentials.password) != 0))
        argp_error(state,
                   "the URLs have different users or passwords; all servers share one login");
    if (url.credentials.are_given)
        raftctl->login = url.credentials;
    raftctl->requires_tls |= url.uses_tls;
    if (url.database > 0)
        raftctl->database = (u32)url.database;
    return url.address;
}

static void add_address(struct raftctl *raftctl, const char *address, struct argp_state *state)
{
    const char *colon = strrchr(address, ':');
    u64 port;
    if (colon == NULL || colon == address || strlen(address) >= ADDRESS_SIZE ||
        !quantity_parse_u64(colon + 1, &port) || port == 0 || port > 65535)
        argp_error(state, "\"%.130s\": expected HOST:PORT, with a port of 1..65535", address);
    if (raftctl->target_count == SERVERS_MAX)
        argp_error(state, "more than %d servers", SERVERS_MAX);
    struct target *target = &raftctl->targets[raftctl->target_count++];
    (void)snprintf(target->address, sizeof(target->address), "%s", address);
}

static u64 time_of(const char *text, const char *option, struct argp_state *state)
{
    u64 ns = 0;
    if (!quantity_parse_duration(text, &ns) || ns > 3600 * NS_PER_S)
        argp_error(state, "%s %s: expected a time up to 1h, such as 500ms or 10s", option, text);
    return ns;
}

static error_t parse_common(int key, char *value, struct argp_state *state)
{
    struct raftctl *raftctl = state->input;
    switch (key) {
    case 'c':
        if (strstr(value, "://") != nullptr)
            argp_error(state, "-c takes a configuration file; give a URL with -s");
        raftctl->config = value;
        return 0;
    case 's':
        add_address(raftctl, take_url(raftctl, value, state), state);
        return 0;
    case 't':
        raftctl->timeout_ns = time_of(value, "--timeout", state);
        return 0;
    case ARGP_KEY_INIT:
        state->child_inputs[0] = raftctl;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp common_argp = {option_table,   parse_common, NULL, NULL,
                                        secure_options, NULL,         NULL};
const struct argp_child connection_options[] = {{&common_argp, 0, "Connection:", 1}, {0}};

error_t parse_no_arguments(int key, char *value, struct argp_state *state)
{
    (void)value;
    if (key != ARGP_KEY_INIT)
        return ARGP_ERR_UNKNOWN;
    state->child_inputs[0] = state->input;
    return 0;
}

error_t parse_server_argument(int key, char *value, struct argp_state *state)
{
    struct raftctl *raftctl = state->input;
    switch (key) {
    case ARGP_KEY_ARG:
        if (raftctl->where != NULL)
            argp_error(state, "expected at most one server");
        /* The address is at most five bytes longer than the host, so it fits in place of a URL. */
        const char *address = take_url(raftctl, value, state);
        ASSERT(strlen(address) <= strlen(value));
        raftctl->where = memmove(value, address, strlen(address) + 1);
        return 0;
    case ARGP_KEY_INIT:
        state->child_inputs[0] = raftctl;
        return 0;
    case ARGP_KEY_END:
        /* An address needs no configuration file. */
        if (raftctl->where != NULL && strchr(raftctl->where, ':') != NULL &&
            raftctl->config == NULL && raftctl->target_count == 0)
            add_address(raftctl, raftctl->where, state);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

bool argument_is_json(const char *text, struct argp_state *state)
{
    bool json = strcmp(text, "json") == 0;
    if (!json && strcmp(text, "table") != 0)
        argp_error(state, "-w %s: expected table or json", text);
    return json;
}

u64 argument_wait(const char *text, struct argp_state *state)
{
    return text == NULL ? 10 * NS_PER_S : time_of(text, "--wait", state);
}

void argument_add_id(struct server_ids *set, const char *what, const char *text,
                     struct argp_state *state)
{
    u64 id = 0;
    if (!quantity_parse_u64(text, &id) || id == 0 || id > UINT32_MAX)
        argp_error(state, "%s %s: expected a server ID", what, text);
    for (u32 i = 0; i < set->count; i++) {
        if (set->ids[i] == id)
            return;
    }
    if (set->count == SERVERS_MAX)
        argp_error(state, "more than %d servers", SERVERS_MAX);
    set->ids[set->count++] = (server_id)id;
}

void argument_add_words(const char *words[WORDS_MAX], u32 *count, char *value,
                        struct argp_state *state)
{
    char *word;
    while ((word = strsep(&value, ",")) != NULL) {
        if (*count == WORDS_MAX)
            argp_error(state, "more than %d servers", SERVERS_MAX);
        if (word[0] != '\0')
            words[(*count)++] = word;
    }
}
