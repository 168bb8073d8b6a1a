/* revisions.c - see revisions.h. */
#include "tools/raftctl/deploy/revisions.h"

#include <limits.h>
#include <openssl/sha.h>
#include <stdio.h>
#include <unistd.h>

#include "server/settings/overrides.h"

#define HISTORY "state/revisions"

enum { SHORT_HASH_BYTES = 8, SHORT_HASH_DIGITS = 2 * SHORT_HASH_BYTES };

static void append_hash(struct buffer *to, const struct buffer *content, size_t byte_count)
{
    u8 digest[SHA256_DIGEST_LENGTH] = {0};
    (void)SHA256(content->data, content->size, digest);
    for (size_t i = 0; i < byte_count; i++)
        buffer_append_format(to, "%02x", digest[i]);
}

/* Appends the hash that the file has once `files` are written, if it then exists. */
static void append_file_hash(struct buffer *to, const struct files *files, const char *path)
{
    struct buffer text = {0};
    struct error ignored;
    const struct buffer *planned = files_find(files, path);
    if (planned != NULL)
        buffer_append(&text, planned->data, planned->size);
    if (planned != NULL || config_read(path, &text, &ignored) == ERROR_NONE) {
        files_normalise_text(&text);
        append_hash(to, &text, SHA256_DIGEST_LENGTH);
    }
    buffer_deinit(&text);
}

struct buffer *revisions_begin(struct files *files)
{
    return files_add(files, "state", "revisions");
}

static const char *const roles[] = {"state/balancer", "state/archiver", "state/prometheus"};

static void describe_sources(const struct deployment *deployment, const struct files *files,
                             struct buffer *to)
{
    append_hash(to, &deployment->config, SHA256_DIGEST_LENGTH);
    append_hash(to, &deployment->ca.certificates, SHA256_DIGEST_LENGTH);
    buffer_append_format(to, "%s\n%s\n%s\n", deployment->id, deployment->password,
                         deployment->token);
    for (size_t i = 0; i < ARRAY_LENGTH(roles); i++)
        append_file_hash(to, files, roles[i]);
    for (u32 i = 0; i < deployment->settings.values.configuration.count; i++) {
        char path[PATH_MAX];
        (void)snprintf(path, sizeof(path), "%s/etc/mailraft/tls/server.pem",
                       deployment->nodes[i].bundle);
        append_file_hash(to, files, path);
    }
}

static void extend(struct buffer *history, const struct buffer *sources)
{
    struct buffer ending = {0};
    buffer_append_string(&ending, " ");
    append_hash(&ending, sources, SHORT_HASH_BYTES);
    buffer_append_string(&ending, "\n");
    if (history->size < ending.size ||
        memcmp(history->data + history->size - ending.size, ending.data, ending.size) != 0) {
        struct buffer chained = {0};
        size_t last_size = u64_min(history->size, SHORT_HASH_DIGITS + ending.size);
        buffer_append_string(&chained, overrides_text(history) + history->size - last_size);
        buffer_append(&chained, ending.data, ending.size);
        append_hash(history, &chained, SHORT_HASH_BYTES);
        buffer_append(history, ending.data, ending.size);
        buffer_deinit(&chained);
    }
    buffer_deinit(&ending);
}

static void add_history(const char *bundle, const struct buffer *history, struct files *files)
{
    buffer_append(files_add(files, bundle, "revisions"), history->data, history->size);
}

/* A server's host keeps these beside the history, so that a lost directory can be rebuilt. */
static void add_roles(const char *bundle, struct files *files)
{
    for (size_t i = 0; i < ARRAY_LENGTH(roles); i++) {
        char name[32];
        const struct buffer *text = files_find(files, roles[i]);
        (void)snprintf(name, sizeof(name), "revisions.%s", roles[i] + strlen("state/"));
        if (text != NULL)
            buffer_append(files_add(files, bundle, name), text->data, text->size);
    }
}

enum error_code revisions_finish(const struct deployment *deployment, struct buffer *history,
                                 struct files *files, struct error *error)
{
    if (access(HISTORY, F_OK) == 0 && config_read(HISTORY, history, error) != ERROR_NONE)
        return error->code;
    files_normalise_text(history);
    struct buffer sources = {0};
    describe_sources(deployment, files, &sources);
    extend(history, &sources);
    buffer_deinit(&sources);

    for (u32 i = 0; i < deployment->settings.values.configuration.count; i++) {
        add_roles(deployment->nodes[i].bundle, files);
        add_history(deployment->nodes[i].bundle, history, files);
    }
    for (u32 i = 0; i == 0 || i < deployment->roles.balancer_count; i++) {
        char bundle[BUNDLE_NAME_SIZE];
        balancer_bundle(i, bundle);
        add_history(bundle, history, files);
    }
    add_history("archiver", history, files);
    add_history("prometheus", history, files);
    return ERROR_NONE;
}
