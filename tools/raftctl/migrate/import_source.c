/* import_source.c - see import_source.h. */
#include "tools/raftctl/migrate/import_source.h"

#include <ctype.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/memory.h"
#include "common/quantity.h"

#define URL_FORM "redis[s]://[[USER]:PASSWORD@]HOST[:PORT][/DB]"

/* ---- the URL ---- */

/* Copies the text before `end`, and decodes %XX. */
static bool decode(const char *from, const char *end, char to[CREDENTIAL_SIZE])
{
    size_t size = 0;
    for (; from < end && size + 1 < CREDENTIAL_SIZE; from++) {
        char next = *from;
        if (next == '%') {
            if (end - from < 3 || !isxdigit((u8)from[1]) || !isxdigit((u8)from[2]))
                return false;
            const char digits[] = {from[1], from[2], '\0'};
            next = (char)strtoul(digits, NULL, 16);
            from += 2;
        }
        if (next == '\0')
            return false;
        to[size++] = next;
    }
    to[size] = '\0';
    return from == end;
}

static bool parse_credentials(const char *from, const char *end, struct credentials *credentials)
{
    const char *colon = memchr(from, ':', (size_t)(end - from));
    const char *variable = getenv("MAILRAFT_SOURCE_PASSWORD");
    bool has_variable = variable != NULL && variable[0] != '\0';
    bool good;
    if (colon != NULL)
        good =
            decode(from, colon, credentials->user) && decode(colon + 1, end, credentials->password);
    else /* a lone word is the password, as for redis-cli, unless that is given otherwise */
        good = decode(from, end, has_variable ? credentials->user : credentials->password);
    if (credentials->password[0] == '\0' && has_variable)
        good = good &&
               snprintf(credentials->password, CREDENTIAL_SIZE, "%s", variable) < CREDENTIAL_SIZE;
    credentials->are_given = credentials->password[0] != '\0' || credentials->user[0] != '\0';
    return good;
}

static bool parse_address(const char *from, size_t size, char address[ADDRESS_SIZE])
{
    if (size == 0 || size + sizeof(":6379") > ADDRESS_SIZE)
        return false;
    memcpy(address, from, size);
    address[size] = '\0';
    const char *host_end = address[0] == '[' ? strchr(address, ']') : address;
    const char *colon = host_end != NULL ? strchr(host_end, ':') : NULL;
    u64 port;
    if (colon != NULL)
        return colon != address && quantity_parse_u64(colon + 1, &port) && port > 0 && port < 65536;
    memcpy(address + size, ":6379", sizeof(":6379"));
    return host_end != NULL;
}

/* `words` is a list such as "|a|b|". */
static bool is_one_of(const char *word, const char *words)
{
    char wanted[64];
    return snprintf(wanted, sizeof(wanted), "|%s|", word) < (int)sizeof(wanted) &&
           strcasestr(words, wanted) != NULL;
}

static enum error_code invalid_credentials(struct error *error)
{
    return error_set(
        error, ERROR_USAGE,
        "invalid user or password: at most %d bytes each, and %% in a URL is written %%25",
        CREDENTIAL_SIZE - 1);
}

static enum error_code set_database(struct source *source, const char *text, struct error *error)
{
    u64 database = 0;
    if (!quantity_parse_u64(text, &database) || database >= KV_DATABASES)
        return error_set(error, ERROR_USAGE, "the URL's database must be a number from 0 to %d",
                         KV_DATABASES - 1);
    source->database = (i64)database;
    return ERROR_NONE;
}

/* The names are those of the common client libraries. Others, such as timeouts, are ignored. */
static enum error_code set_parameter(struct source *source, const char *name, const char *value,
                                     bool is_encoded, struct error *error)
{
    bool is_off = is_one_of(value, "|false|no|0|none|cert_none|");
    if (is_one_of(name, "|db|database|defaultdatabase|"))
        return set_database(source, value, error);
    if (is_one_of(name, "|ssl|tls|")) {
        source->uses_tls |= !is_off;
    } else if (is_one_of(name, "|ssl_cert_reqs|verifypeer|")) {
        source->insecure = is_off;
    } else if (is_one_of(name, "|insecure|skip_verify|")) {
        source->insecure = is_one_of(value, "||true|yes|1|");
    } else if (is_one_of(name, "|ssl_ca_certs|ssl_certfile|ssl_keyfile|")) {
        return error_set(error, ERROR_USAGE,
                         "replace the URL's %s with --source-cacert, --source-cert or --source-key",
                         name);
    } else if (is_one_of(name, "|password|user|username|")) {
        struct credentials *credentials = &source->credentials;
        char *to = is_one_of(name, "|password|") ? credentials->password : credentials->user;
        credentials->are_given = true;
        if (is_encoded ? !decode(value, strchr(value, '\0'), to)
                       : snprintf(to, CREDENTIAL_SIZE, "%s", value) >= CREDENTIAL_SIZE)
            return invalid_credentials(error);
    }
    return ERROR_NONE;
}

/* `text` follows the scheme, if there is one. */
static enum error_code parse_location(char *text, bool is_url, struct source *source,
                                      struct error *error)
{
    char *at = is_url ? strrchr(text, '@') : NULL;
    if (!parse_credentials(text, at != NULL ? at : text, &source->credentials))
        return invalid_credentials(error);
    char *parameters = at != NULL ? at + 1 : text;
    char *path = strsep(&parameters, is_url ? "?#" : ",");
    const char *host = strsep(&path, "/");
    if (strchr(host, '@') != NULL || !parse_address(host, strlen(host), source->address))
        return error_set(error, ERROR_USAGE, "invalid host or port: expected " URL_FORM);
    enum error_code code =
        path != NULL && *path != '\0' ? set_database(source, path, error) : ERROR_NONE;
    while (code == ERROR_NONE && parameters != NULL) {
        char *value = strsep(&parameters, is_url ? "&#" : ",");
        const char *name = strsep(&value, "=");
        code = set_parameter(source, name + strspn(name, " "), value != NULL ? value : "", is_url,
                             error);
    }
    return code;
}

enum error_code source_parse(const char *url, struct source *source, struct error *error)
{
    char *text = memory_copy_string(url + strspn(url, " \t\r\n"));
    for (size_t size = strlen(text); size > 0 && isspace((u8)text[size - 1]);)
        text[--size] = '\0';
    char *separator = strstr(text, "://");
    enum error_code code;
    *source = (struct source){.database = -1};
    if (separator != NULL) {
        *separator = '\0';
        source->uses_tls = is_one_of(text, "|rediss|valkeys|tls|");
        code = source->uses_tls || is_one_of(text, "|redis|valkey|tcp|")
                   ? parse_location(separator + 3, true, source, error)
                   : error_set(error, ERROR_USAGE, "unknown scheme: expected " URL_FORM);
    } else if (text[strcspn(text, ":/")] == ':') {
        code = parse_location(text, false, source, error);
    } else {
        code = error_set(error, ERROR_USAGE,
                         "no such file: expected an RDB file, an AOF directory or " URL_FORM);
    }
    memory_free(text);
    return code;
}

enum error_code source_connect(const struct source *source, u64 timeout_ns,
                               struct endpoint *endpoint, struct error *error)
{
    memcpy(endpoint->name, source->address, ADDRESS_SIZE);
    enum error_code code =
        source->socket_path != NULL
            ? caller_begin_local(source->socket_path, timeout_ns, &endpoint->caller, error)
            : caller_begin(source->address, timeout_ns, &endpoint->caller, error);
    if (code == ERROR_NONE) {
        caller_secure(endpoint->caller, source->tls);
        if (source->insecure)
            caller_skip_verification(endpoint->caller);
        code = caller_connect(endpoint->caller, timeout_ns, error);
    }
    if (code != ERROR_NONE) {
        error->code = code == ERROR_UNAVAILABLE ? ERROR_BUSY : ERROR_UNAVAILABLE;
        if (!source->insecure && strstr(error->text, "certificate") != NULL)
            return error_add(error, "%s (see --source-cacert and --insecure)", source->address);
        return error_add(error, "%s", source->address);
    }
    const struct credentials *credentials = &source->credentials;
    if (!credentials->are_given)
        return ERROR_NONE;
    if (credentials->user[0] == '\0')
        return endpoint_ask(endpoint, "AUTH", credentials->password, NULL, error);
    const struct kv_argument words[] = {word_of("AUTH"), word_of(credentials->user),
                                        word_of(credentials->password)};
    endpoint_put(endpoint, words, ARRAY_LENGTH(words));
    return endpoint_expect(endpoint, NULL, error);
}

/* ---- commands in use ---- */

/* Sent by replicas and by import itself, not by applications. */
static bool is_ignored(const char *name)
{
    static const char *const names[] = {"psync", "sync", "replconf", "xinfo|stream", "hpttl"};
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++) {
        if (strcmp(names[i], name) == 0)
            return true;
    }
    return false;
}

static bool help_lists(const struct answer *help, const char *subcommand)
{
    size_t size = strlen(subcommand);
    for (u32 i = 0; i < help->count; i++) {
        const char *line = help->items[i].text;
        if (strncasecmp(line, subcommand, size) == 0 && (line[size] == ' ' || line[size] == '\0'))
            return true;
    }
    return false;
}

/* `subcommand` may be "". */
static enum error_code cluster_has(struct endpoint *cluster, const char *name,
                                   const char *subcommand, bool *has, struct error *error)
{
    const struct kv_argument info[] = {word_of("COMMAND"), word_of("INFO"), word_of(name)};
    const struct kv_argument help[] = {word_of(name), word_of("HELP")};
    struct answer *reply;
    endpoint_put(cluster, info, ARRAY_LENGTH(info));
    enum error_code code = endpoint_expect(cluster, &reply, error);
    *has = code == ERROR_NONE && reply->count == 1 && reply->items[0].kind == VALUE_ARRAY;
    answer_free(reply);
    if (!*has || subcommand[0] == '\0')
        return code;
    endpoint_put(cluster, help, ARRAY_LENGTH(help));
    code = endpoint_take(cluster, &reply, error);
    if (code == ERROR_NONE && reply->kind == VALUE_ARRAY)
        *has = help_lists(reply, subcommand);
    answer_free(reply);
    return code;
}

enum error_code source_list_missing_commands(struct endpoint *source, struct endpoint *cluster,
                                             u32 *count, struct error *error)
{
    static const char prefix[] = "\ncmdstat_";
    struct answer *stats;
    enum error_code code = endpoint_ask(source, "INFO", "commandstats", &stats, error);
    const char *line = code == ERROR_NONE ? strstr(stats->text, prefix) : NULL;
    for (; line != NULL && code == ERROR_NONE; line = strstr(line + 1, prefix)) {
        char name[64];
        char calls[24];
        if (sscanf(line + strlen(prefix), "%63[!-9;-~]:calls=%23[0-9]", name, calls) != 2 ||
            strcmp(calls, "0") == 0 || is_ignored(name))
            continue;
        char *subcommand = name + strcspn(name, "|");
        if (*subcommand == '|')
            *subcommand++ = '\0';
        bool has;
        code = cluster_has(cluster, name, subcommand, &has, error);
        if (code == ERROR_NONE && !has) {
            printf("unsupported command: %s%s%s (%s calls)\n", name, *subcommand != '\0' ? " " : "",
                   subcommand, calls);
            (*count)++;
        }
    }
    answer_free(stats);
    return code;
}
