/* own_server.c - see own_server.h. */
#include "tools/raftctl/own_server.h"

#include <pthread.h>
#include <stdio.h>
#include <string.h>

#include "common/clock.h"
#include "common/memory.h"
#include "tools/raftctl/conf.h"
#include "tools/raftctl/own_port.h"
#include "tools/raftctl/secure.h"

#define PROBE_NS NS_PER_S
#define RETRY_NS (10 * NS_PER_S)

static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static struct {
    const char *config;
    char bind[ADDRESS_SIZE];
    char address[ADDRESS_SIZE]; /* the server's, as configured; "": none was found */
    u64 retry_ns;
} own; /* Guarded by lock. */

/* A copy of a cluster has the same name and IDs, so the address must match too. A server that has
 * not joined yet lists no members. */
static const struct member *member_of(const struct raftctl *raftctl, const struct target *server)
{
    const struct settings_values *values = &raftctl->settings.values;
    const struct member *member = configuration_member(&values->configuration, server->answered_id);
    char value[WORD_SIZE];
    char key[32];
    char field[ADDRESS_SIZE + 16];
    if (member == NULL ||
        strcmp(info_value(server, "raft_cluster_id", value), values->cluster_id) != 0)
        return NULL;
    (void)snprintf(key, sizeof(key), "raft_member_%u", member->id);
    (void)snprintf(field, sizeof(field), ",client=%s,", member->client_address);
    return info_value(server, key, value)[0] == '\0' || strstr(value, field) != NULL ? member
                                                                                     : NULL;
}

static const struct member *identify(const struct raftctl *raftctl, const char *local,
                                     const struct credentials *credentials)
{
    static const char *const words[] = {"INFO", "raft"};
    struct target server = {0};
    struct caller *caller = NULL;
    struct answer *reply = NULL;
    struct error ignored;
    const struct member *member = NULL;
    if (caller_begin(local, u64_min(raftctl->timeout_ns, PROBE_NS), &caller, &ignored) !=
        ERROR_NONE)
        return NULL;
    secure_caller(caller, true);
    caller_say_who(caller, credentials);
    if (caller_ask(caller, ARRAY_LENGTH(words), words, &reply, &ignored) == ERROR_NONE &&
        reply->kind == VALUE_BYTES) {
        target_take_info(&server, reply->text);
        member = member_of(raftctl, &server);
        memory_free(server.info);
    }
    answer_free(reply);
    caller_end(caller);
    return member;
}

void own_server_find(const struct raftctl *raftctl, const struct credentials *credentials)
{
    const struct configuration *members = &raftctl->settings.values.configuration;
    const char *bind = raftctl->settings.values.client_bind;
    char asked[ADDRESS_SIZE] = ""; /* servers usually share one port number */
    char local[ADDRESS_SIZE];
    pthread_mutex_lock(&lock);
    bool is_due = clock_monotonic_ns() >= own.retry_ns;
    for (u32 i = 0; is_due && own.address[0] == '\0' && i < members->count; i++) {
        if (!own_port_listens(conf_path(raftctl), bind, members->members[i].client_address,
                              local) ||
            strcmp(local, asked) == 0)
            continue;
        memcpy(asked, local, sizeof(asked));
        const struct member *member = identify(raftctl, local, credentials);
        own.retry_ns = clock_monotonic_ns() + RETRY_NS;
        if (member == NULL)
            continue;
        own.config = conf_path(raftctl);
        (void)snprintf(own.bind, sizeof(own.bind), "%s", bind);
        memcpy(own.address, member->client_address, sizeof(own.address));
    }
    pthread_mutex_unlock(&lock);
}

bool own_server_is(const char *address, char local[ADDRESS_SIZE])
{
    pthread_mutex_lock(&lock);
    /* The port is checked again, because another user may have taken it since. */
    bool is_own =
        strcmp(own.address, address) == 0 && own_port_listens(own.config, own.bind, address, local);
    pthread_mutex_unlock(&lock);
    return is_own;
}
