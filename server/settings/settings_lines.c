/* settings_lines.c - see settings_lines.h. */
#include "server/settings/settings_lines.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/address.h"
#include "common/text.h"
#include "server/clients/access/written_users.h"
#include "server/clients/push/keyspace_classes.h"
#include "server/settings/settings.h"

static enum error_code check_form(const char *address, struct error *error)
{
    if (text_has_controls(address))
        return error_set(error, ERROR_CONFIG, "an address must not contain control characters");
    if (!address_is_valid(address))
        return error_set(error, ERROR_CONFIG, "\"%s\" " ADDRESS_RULE, address);
    return ERROR_NONE;
}

/* Every address has one listener: a port given twice would be noticed late, and by one server only.
 * (The same one under two names, "localhost" and "127.0.0.1", is found when it is bound.) */
static enum error_code check_address(const struct configuration *configuration, const char *address,
                                     struct error *error)
{
    if (check_form(address, error) != ERROR_NONE)
        return error->code;
    for (u32 i = 0; i < configuration->count; i++) {
        const struct member *member = &configuration->members[i];
        if (strcmp(member->peer_address, address) == 0 ||
            strcmp(member->client_address, address) == 0)
            return error_set(error, ERROR_CONFIG,
                             "\"%s\" is already used by server %u; expected a unique address",
                             address, member->id);
    }
    return ERROR_NONE;
}

/* `server 1 127.0.0.1:7001 client=127.0.0.1:6001` */
static enum error_code take_server(void *field, const struct config_line *line, struct error *error)
{
    struct settings_values *values = field;
    static const char form[] = "expected: server NUMBER HOST:PORT client=HOST:PORT";
    u64 id;
    bool peers_alone = values->no_clients && line->count == 3;
    if ((line->count != 4 && !peers_alone) || !quantity_parse_u64(line->words[1], &id) || id == 0 ||
        id > UINT32_MAX)
        return error_set(error, ERROR_CONFIG, "%s, with an ID of 1 or more", form);
    const char *peer = line->words[2];
    const char *client = peers_alone ? "" : config_word_value(line->words[3], "client");
    if (client == NULL)
        return error_set(error, ERROR_CONFIG, "\"%s\" is not client=HOST:PORT; %s", line->words[3],
                         form);
    for (u32 i = 0; i < SERVERS_MAX; i++) {
        if (values->replaceable[i] != id)
            continue;
        values->replaceable[i] = SERVER_NONE;
        configuration_remove(&values->configuration,
                             (u32)configuration_position(&values->configuration, (server_id)id));
    }
    enum error_code code = check_address(&values->configuration, peer, error);
    if (code == ERROR_NONE && !peers_alone) /* a wildcard stands for each server's own host */
        code = address_is_wildcard(client) ? check_form(client, error)
                                           : check_address(&values->configuration, client, error);
    if (code != ERROR_NONE)
        return code;
    if (strcmp(peer, client) == 0)
        return error_set(error, ERROR_CONFIG,
                         "\"%s\" is both the peer and the client address; expected two addresses",
                         peer);
    return configuration_add(&values->configuration, (server_id)id, peer, client, error);
}

const struct config_syntax settings_server_syntax = {take_server, NULL};

static enum error_code take_dial(struct dials *dials, const char *number, const char *address,
                                 struct error *error)
{
    u64 id;
    if (!quantity_parse_u64(number, &id) || id == 0 || id > UINT32_MAX)
        return error_set(error, ERROR_CONFIG, "\"%s\" is not a server ID", number);
    if (check_form(address, error) != ERROR_NONE)
        return error->code;
    if (strlen(address) >= ADDRESS_SIZE)
        return error_set(error, ERROR_CONFIG, "server %s: address is longer than %d bytes", number,
                         ADDRESS_SIZE - 1);
    for (u32 i = 0; i < dials->count; i++) {
        if (dials->dial[i].id == id)
            return error_set(error, ERROR_CONFIG, "server %s is listed twice", number);
    }
    if (dials->count == SERVERS_MAX)
        return error_set(error, ERROR_CONFIG, "server %s exceeds the server limit: at most %d",
                         number, SERVERS_MAX);
    dials->dial[dials->count].id = (server_id)id;
    (void)snprintf(dials->dial[dials->count].address, ADDRESS_SIZE, "%s", address);
    dials->count++;
    return ERROR_NONE;
}

/* `dial 3 10.0.0.3:7003`; several pairs may stand in one line, and `dial ""` names nobody. */
static enum error_code take_dials(void *field, const struct config_line *line, struct error *error)
{
    struct dials *dials = field;
    bool none =
        line->count == 1 ? line->number == 0 : line->words[1][0] == '\0' && line->count == 2;
    if (line->number == 0)
        *dials = (struct dials){0};
    if (none)
        return ERROR_NONE;
    if (line->count % 2 == 0 || line->count == 1)
        return error_set(error, ERROR_CONFIG, "expected: dial NUMBER HOST:PORT");
    for (size_t i = 1; i < line->count; i += 2) {
        /* CONFIG REWRITE writes it unquoted. Files that 0.1.0 wrote must still load. */
        if (line->number == 0 && !text_is_plain_word(line->words[i + 1]))
            return error_set(error, ERROR_CONFIG, "an address " TEXT_PLAIN_WORD_RULE);
        if (take_dial(dials, line->words[i], line->words[i + 1], error) != ERROR_NONE)
            return error->code;
    }
    return ERROR_NONE;
}

static void format_dials(const void *field, struct buffer *text)
{
    const struct dials *dials = field;
    for (u32 i = 0; i < dials->count; i++)
        buffer_append_format(text, "%s%u %s", i == 0 ? "" : " ", dials->dial[i].id,
                             dials->dial[i].address);
}

const struct config_syntax settings_dial_syntax = {take_dials, format_dials};

/* `announce 1 203.0.113.7:6001`; `announce ""` adds nothing. */
static enum error_code take_announced(void *field, const struct config_line *line,
                                      struct error *error)
{
    struct announced_addresses *announced = field;
    u64 id;
    if (line->count == 1 ? line->number == 0 : line->count == 2 && line->words[1][0] == '\0')
        return ERROR_NONE;
    if (line->count != 3 || !quantity_parse_u64(line->words[1], &id) || id == 0 || id > UINT32_MAX)
        return error_set(error, ERROR_CONFIG, "expected: announce ID HOST:PORT");
    const char *address = line->words[2];
    if (check_form(address, error) != ERROR_NONE)
        return error->code;
    if (strlen(address) >= ADDRESS_SIZE || !text_is_plain_word(address) ||
        address_is_wildcard(address))
        return error_set(error, ERROR_CONFIG,
                         "server %u: expected an address that clients can connect to, of at most "
                         "%d bytes",
                         (server_id)id, ADDRESS_SIZE - 1);
    for (u32 i = 0; i < announced->count; i++) {
        if (announced->id[i] == id)
            return error_set(error, ERROR_CONFIG, "server %u is listed twice", (server_id)id);
    }
    if (announced->count == SERVERS_MAX)
        return error_set(error, ERROR_CONFIG, "at most %d servers can be listed", SERVERS_MAX);
    announced->id[announced->count] = (server_id)id;
    (void)snprintf(announced->address[announced->count++], ADDRESS_SIZE, "%s", address);
    return ERROR_NONE;
}

static void format_announced(const void *field, struct buffer *text)
{
    const struct announced_addresses *announced = field;
    for (u32 i = 0; i < announced->count; i++)
        buffer_append_format(text, "%s%u %s", i == 0 ? "" : " ", announced->id[i],
                             announced->address[i]);
}

const struct config_syntax settings_announce_syntax = {take_announced, format_announced};

/* `3 cut 2 delay=5ms..20ms`: all there are; "" heals. */
static enum error_code take_faults(void *field, const struct config_line *line, struct error *error)
{
    struct settings_values *values = field;
    bool none = line->count == 1 || (line->count == 2 && line->words[1][0] == '\0');
    if (line->number != 0 && !none)
        return error_set(error, ERROR_CONFIG,
                         "faults can only be injected at run time: use raftctl fault");
    if (!values->faults_allowed && !none)
        return error_set(error, ERROR_CONFIG,
                         "fault injection is disabled: start the server with --allow-faults");
    return faults_parse(line->words + 1, none ? 0 : line->count - 1, &values->faults, error);
}

static void format_faults(const void *field, struct buffer *text)
{
    faults_format(&((const struct settings_values *)field)->faults, text);
}

const struct config_syntax settings_fault_syntax = {take_faults, format_faults};

/* `notify-keyspace-events KEA` */
static enum error_code take_keyspace_classes(void *field, const struct config_line *line,
                                             struct error *error)
{
    if (line->count > 2 || !keyspace_classes_parse(line->count == 2 ? line->words[1] : "", field))
        return error_set(error, ERROR_CONFIG, "%s", KEYSPACE_LETTERS_ERROR);
    return ERROR_NONE;
}

static void format_keyspace_classes(const void *field, struct buffer *text)
{
    keyspace_classes_format(*(const u32 *)field, text);
}

const struct config_syntax settings_keyspace_syntax = {take_keyspace_classes,
                                                       format_keyspace_classes};

static enum error_code take_maxmemory(void *field, const struct config_line *line,
                                      struct error *error)
{
    if (line->count != 2 || !maxmemory_parse(line->words[1], field))
        return error_set(error, ERROR_CONFIG, MAXMEMORY_SYNTAX);
    return ERROR_NONE;
}

static void format_maxmemory(const void *field, struct buffer *text)
{
    maxmemory_format(*(const u64 *)field, text);
}

const struct config_syntax settings_maxmemory_syntax = {take_maxmemory, format_maxmemory};

static enum error_code take_policy(void *field, const struct config_line *line, struct error *error)
{
    const char *why = eviction_policy_parse(line->count == 2 ? line->words[1] : "", field);
    return why == NULL ? ERROR_NONE : error_set(error, ERROR_CONFIG, "%s", why);
}

static void format_policy(const void *field, struct buffer *text)
{
    buffer_append_string(text, eviction_policy_name(*(const enum eviction_policy *)field));
}

const struct config_syntax settings_policy_syntax = {take_policy, format_policy};

static enum error_code take_databases(void *field, const struct config_line *line,
                                      struct error *error)
{
    struct buffer text = {};
    for (size_t i = 1; i < line->count; i++)
        buffer_append_format(&text, i > 1 ? " %s" : "%s", line->words[i]);
    buffer_append(&text, "", 1);
    const char *why = eviction_databases_parse((const char *)text.data, field);
    buffer_deinit(&text);
    return why == NULL ? ERROR_NONE : error_set(error, ERROR_CONFIG, "%s", why);
}

static void format_databases(const void *field, struct buffer *text)
{
    eviction_databases_format(*(const u16 *)field, text);
}

const struct config_syntax settings_databases_syntax = {take_databases, format_databases};

static bool parse_priority(const char *word, u32 *priority)
{
    u64 number = 0;
    bool is_valid = quantity_parse_u64(word, &number) && number <= PRIORITY_MAX;
    *priority = (u32)number;
    return is_valid;
}

static enum error_code list_priority(struct priority_setting *setting, const char *word,
                                     const char *separator, struct error *error)
{
    char number[24];
    u64 id;
    u32 priority;
    int size = snprintf(number, sizeof(number), "%.*s", (int)(separator - word), word);
    if (size >= (int)sizeof(number) || !quantity_parse_u64(number, &id) || id == 0 ||
        id > UINT32_MAX || !parse_priority(separator + 1, &priority))
        return error_set(error, ERROR_CONFIG,
                         "\"%s\" is not ID=PRIORITY; expected a server ID and a priority from 0 to "
                         "%d, with spaces between servers, such as 1=10 3=0",
                         word, PRIORITY_MAX);
    for (u32 i = 0; i < setting->count; i++) {
        if (setting->listed[i].id == id)
            return error_set(error, ERROR_CONFIG, "server %u is listed twice", (server_id)id);
    }
    if (setting->count == SERVERS_MAX)
        return error_set(error, ERROR_CONFIG, "at most %d servers can be listed", SERVERS_MAX);
    setting->listed[setting->count].id = (server_id)id;
    setting->listed[setting->count++].priority = priority;
    return ERROR_NONE;
}

/* `leader-priority 10`, `leader-priority 1=10 3=0` or `leader-priority 5 3=0` */
static enum error_code take_priorities(void *field, const struct config_line *line,
                                       struct error *error)
{
    struct priority_setting setting = {.unlisted = PRIORITY_DEFAULT};
    bool is_valid = line->count > 1;
    for (size_t i = 1; i < line->count && is_valid; i++) {
        const char *separator = strchr(line->words[i], '=');
        if (separator == NULL)
            is_valid = i == 1 && parse_priority(line->words[i], &setting.unlisted);
        else if (list_priority(&setting, line->words[i], separator, error) != ERROR_NONE)
            return error->code;
    }
    if (!is_valid)
        return error_set(error, ERROR_CONFIG,
                         "expected a priority from 0 to %d, or ID=PRIORITY for each server, such "
                         "as 1=10 3=0",
                         PRIORITY_MAX);
    *(struct priority_setting *)field = setting;
    return ERROR_NONE;
}

static void format_priorities(const void *field, struct buffer *text)
{
    const struct priority_setting *setting = field;
    bool shows_unlisted = setting->count == 0 || setting->unlisted != PRIORITY_DEFAULT;
    if (shows_unlisted)
        buffer_append_format(text, "%u", setting->unlisted);
    for (u32 i = 0; i < setting->count; i++)
        buffer_append_format(text, "%s%u=%u", i == 0 && !shows_unlisted ? "" : " ",
                             setting->listed[i].id, setting->listed[i].priority);
}

const struct config_syntax settings_priority_syntax = {take_priorities, format_priorities};

/* `slowlog-log-slower-than 10000` */
static enum error_code take_slow(void *field, const struct config_line *line, struct error *error)
{
    i64 *us = field;
    const char *word = line->count == 2 ? line->words[1] : "";
    if (!kv_number_parse((const u8 *)word, strlen(word), us) || *us < -1)
        return error_set(error, ERROR_CONFIG,
                         "slowlog-log-slower-than takes a number of microseconds, or -1");
    return ERROR_NONE;
}

static void format_slow(const void *field, struct buffer *text)
{
    buffer_append_format(text, "%lld", (long long)*(const i64 *)field);
}

const struct config_syntax settings_slow_syntax = {take_slow, format_slow};

static const char *const mode_words[] = {[REDIS_MODE_STANDALONE] = "standalone",
                                         [REDIS_MODE_CLUSTER] = "cluster"};

static enum error_code take_mode(void *field, const struct config_line *line, struct error *error)
{
    const char *word = line->count == 2 ? line->words[1] : "";
    for (size_t i = 0; i < ARRAY_LENGTH(mode_words); i++) {
        if (strcasecmp(word, mode_words[i]) == 0) {
            *(enum redis_mode *)field = (enum redis_mode)i;
            return ERROR_NONE;
        }
    }
    if (strcasecmp(word, "all") == 0)
        return error_set(error, ERROR_CONFIG,
                         "\"all\" was removed in 0.8.0: write cluster if you have cluster clients, "
                         "and otherwise standalone; Sentinel clients need a sentinel-port");
    return error_set(error, ERROR_CONFIG, "expected standalone or cluster");
}

static void format_mode(const void *field, struct buffer *text)
{
    buffer_append_string(text, mode_words[*(const enum redis_mode *)field]);
}

const struct config_syntax settings_mode_syntax = {take_mode, format_mode};

/* `sentinel-port 26379` or `sentinel-port +20000` */
static enum error_code take_sentinel_port(void *field, const struct config_line *line,
                                          struct error *error)
{
    const char *word = line->count == 2 ? line->words[1] : "";
    bool is_offset = word[0] == '+';
    u64 number = 0;
    if (!quantity_parse_u64(word + is_offset, &number) || number > UINT16_MAX ||
        (is_offset && number == 0))
        return error_set(error, ERROR_CONFIG,
                         "expected a port up to 65535, an offset from the client port "
                         "such as +20000, or 0 for none");
    *(struct sentinel_port *)field = (struct sentinel_port){(u16)number, is_offset};
    return ERROR_NONE;
}

static void format_sentinel_port(const void *field, struct buffer *text)
{
    const struct sentinel_port *port = field;
    buffer_append_format(text, "%s%u", port->is_offset ? "+" : "", port->number);
}

const struct config_syntax settings_sentinel_port_syntax = {take_sentinel_port,
                                                            format_sentinel_port};

/* `cluster-secret NEW [OLD]`. What was given is never said. */
static enum error_code take_secrets(void *field, const struct config_line *line,
                                    struct error *error)
{
    struct settings_values *values = field;
    values->peers.secrets = (struct peer_secrets){0};
    values->has_short_secret = false;
    bool is_good = line->count == 2 || line->count == 3;
    for (size_t i = 1; i < line->count; i++) {
        if (strpbrk(line->words[i], " \t") != NULL)
            return error_set(
                error, ERROR_CONFIG,
                "a secret cannot contain spaces; write two secrets without enclosing quotes");
        size_t size = strlen(line->words[i]);
        /* Version 0.1.0 proves "=" for such a line, so accepting it would split a mixed cluster. */
        if (line->has_separator || (size > 0 && strspn(line->words[i], "=:") == size))
            return error_set(error, ERROR_CONFIG,
                             "expected: cluster-secret SECRET, without '=' or ':' between them");
        values->has_short_secret |= size > 0 && size < SECRET_SIZE_ADVISED;
    }
    for (size_t i = 1; i < line->count && is_good; i++)
        is_good = peer_secrets_add(&values->peers.secrets, line->words[i]);
    values->has_empty_secret = values->peers.secrets.count == 0;
    values->peers.secrets.is_optional &= !values->has_empty_secret;
    return is_good ? ERROR_NONE
                   : error_set(error, ERROR_CONFIG,
                               "expected: cluster-secret SECRET, optionally followed by a second "
                               "accepted secret");
}

const struct config_syntax settings_secret_syntax = {take_secrets, NULL};

static enum error_code take_user(void *field, const struct config_line *line, struct error *error)
{
    struct settings_values *values = field;
    return written_users_add(&values->users, line, error);
}

const struct config_syntax settings_user_syntax = {take_user, NULL};
