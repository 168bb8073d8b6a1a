/* import_source.c - see import_source.h. */
#include "tools/raftctl/migrate/import_source.h"

#include <stdio.h>

enum error_code source_connect(const struct server_url *source, u64 timeout_ns,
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
