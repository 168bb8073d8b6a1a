/* join.c - see join.h. */
#include "server/library/join.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#include "common/address.h"
#include "common/caller.h"
#include "common/clock.h"
#include "common/permissions.h"
#include "server/peers/socket.h"

#define CONNECT_NS  (5 * NS_PER_S)
#define ANSWER_NS   (15 * NS_PER_S) /* a change must be committed before it is answered */
#define PATIENCE_NS (20 * NS_PER_S) /* while other changes are in the way */
#define AGAIN_NS    (100 * NS_PER_MS)

enum { WORDS_MAX = 8 };

struct link {
    struct caller *caller;
    const char *name; /* whom it goes to */
};

/* ---- one command, one answer ---- */

/* The answer is a text in `answer`, whatever its type. An error among them is one here:
 * ERROR_BUSY, when the same may do better soon, or ERROR_UNAVAILABLE. */
static enum error_code ask(const struct link *link, const char *const *words, struct buffer *answer,
                           struct error *error)
{
    struct answer *got;
    u32 count = 0;
    while (words[count] != NULL)
        count++;
    if (caller_ask(link->caller, count, words, &got, error) != ERROR_NONE) {
        (void)error_add(error, "%s: %s (is that the client address?)", link->name, words[0]);
        return ERROR_UNAVAILABLE;
    }
    enum error_code code = ERROR_NONE;
    if (got->kind == VALUE_ERROR)
        code =
            error_set(error, strncmp(got->text, "BUSY ", 5) == 0 ? ERROR_BUSY : ERROR_UNAVAILABLE,
                      "%s: %s", link->name, got->text);
    buffer_clear(answer);
    buffer_append(answer, got->text, got->size);
    buffer_append(answer, "", 1);
    answer_free(got);
    return code;
}

/* ---- what INFO says ---- */

/* What stands behind "key:" on a line of its own, up to the line's end; "" if there is none. */
static const char *info_value(const char *info, const char *key, char *value, size_t value_size)
{
    size_t size = strlen(key);
    value[0] = '\0';
    for (const char *line = info; *line != '\0'; line += strspn(line, "\r\n")) {
        size_t length = strcspn(line, "\r\n");
        if (length > size && strncmp(line, key, size) == 0 && line[size] == ':')
            (void)snprintf(value, value_size, "%.*s", (int)(length - size - 1), line + size + 1);
        line += length;
    }
    return value;
}

/* What stands behind "name=" between the commas of a value. */
static void field(const char *value, const char *name, char text[ADDRESS_SIZE])
{
    size_t size = strlen(name);
    text[0] = '\0';
    for (const char *at = value; at != NULL; at = strchr(at, ',')) {
        at += *at == ',';
        if (strncmp(at, name, size) == 0 && at[size] == '=')
            (void)snprintf(text, ADDRESS_SIZE, "%.*s", (int)strcspn(at + size + 1, ","),
                           at + size + 1);
    }
}

/* A member that INFO names, as it stands in the log. */
struct seen {
    server_id id;
    char peer[ADDRESS_SIZE];
    char client[ADDRESS_SIZE];
    bool has_run; /* the log names its directory */
};

/* The next one from `*at` on, which is the info at first. */
static bool next_seen(const char **at, struct seen *seen)
{
    static const char key[] = "raft_member_";
    char line[4 * ADDRESS_SIZE];
    char directory[ADDRESS_SIZE];
    *at = strstr(*at, key);
    if (*at == NULL)
        return false;
    *at += sizeof(key) - 1;
    (void)snprintf(line, sizeof(line), "%.*s", (int)strcspn(*at, "\r\n"), *at);
    const char *value = strchr(line, ':');
    value = value != NULL ? value + 1 : "";
    seen->id = (server_id)strtoul(line, NULL, 10);
    field(value, "peer", seen->peer);
    field(value, "client", seen->client);
    field(value, "directory", directory);
    seen->has_run = strspn(directory, "0") != strlen(directory);
    return true;
}

/* ---- joining ---- */

/* Which cluster answers, and whether it can change its members. */
static enum error_code check_cluster(struct joining *joining, const char *name, const char *info,
                                     struct error *error)
{
    char cluster_id[CLUSTER_ID_SIZE];
    char leader[16];
    if (info_value(info, "raft_cluster_id", cluster_id, sizeof(cluster_id))[0] == '\0')
        return error_set(error, ERROR_MISMATCH, "%s: not a mailraft server", name);
    if (joining->cluster_id[0] != '\0' && strcmp(joining->cluster_id, cluster_id) != 0)
        return error_set(error, ERROR_MISMATCH,
                         "%s: it belongs to cluster %s, but the configuration specifies %s", name,
                         cluster_id, joining->cluster_id);
    if (strtoul(info_value(info, "raft_leader_id", leader, sizeof(leader)), NULL, 10) == 0)
        return error_set(
            error, ERROR_UNAVAILABLE,
            "%s: the cluster has no leader and cannot add a member: see raftctl status", name);
    memcpy(joining->cluster_id, cluster_id, sizeof(cluster_id));
    return ERROR_NONE;
}

/* The host with the port of that address. */
static void make_address(const char *host, const char *like, char address[])
{
    const char *colon = strrchr(like, ':');
    bool v6 = strchr(host, ':') != NULL;
    (void)snprintf(address, ADDRESS_SIZE, "%s%s%s%s", v6 ? "[" : "", host, v6 ? "]" : "",
                   colon != NULL ? colon : "");
}

/* This machine's address on the way to the member, with that one's ports. */
static enum error_code choose_addresses(const struct link *link, const char *info, char peer[],
                                        char client[], struct error *error)
{
    struct sockaddr_storage own;
    socklen_t size = sizeof(own);
    char host[SOCKET_NAME_SIZE] = "";
    char key[32];
    char id[16];
    char value[4 * ADDRESS_SIZE];
    struct seen seen = {.id = SERVER_NONE};
    (void)snprintf(key, sizeof(key), "raft_member_%s", info_value(info, "raft_id", id, sizeof(id)));
    field(info_value(info, key, value, sizeof(value)), "peer", seen.peer);
    field(value, "client", seen.client);
    if (getsockname(caller_socket(link->caller), (struct sockaddr *)&own, &size) != 0 ||
        getnameinfo((struct sockaddr *)&own, size, host, sizeof(host), NULL, 0, NI_NUMERICHOST) !=
            0 ||
        seen.peer[0] == '\0' || seen.client[0] == '\0')
        return error_set(
            error, ERROR_USAGE,
            "specify this server's peer and client addresses: --listen HOST:PORT,HOST:PORT");
    make_address(host, seen.peer, peer);
    make_address(host, seen.client, client);
    return ERROR_NONE;
}

static enum error_code split_listen(const char *listen, char peer[], char client[],
                                    struct error *error)
{
    const char *comma = strchr(listen, ',');
    size_t first = comma != NULL ? (size_t)(comma - listen) : 0;
    if (first == 0 || first >= ADDRESS_SIZE || strlen(comma + 1) >= ADDRESS_SIZE)
        return error_set(error, ERROR_USAGE,
                         "--listen %s: expected HOST:PORT,HOST:PORT (peer address, client address)",
                         listen);
    (void)snprintf(peer, ADDRESS_SIZE, "%.*s", (int)first, listen);
    (void)snprintf(client, ADDRESS_SIZE, "%s", comma + 1);
    return address_replace_wildcards(peer, client, ADDRESS_SIZE, error);
}

/* Whether a member is at this address; ERROR_EXISTS: another one than this server. */
static enum error_code find_own(struct joining *joining, const char *info, const char *peer,
                                bool *found, struct error *error)
{
    struct seen seen;
    *found = false;
    for (const char *at = info; next_seen(&at, &seen) && !*found;) {
        if (strcmp(seen.peer, peer) != 0)
            continue;
        bool returns = joining->may_be_member && joining->id == seen.id;
        if ((seen.has_run && !returns) || (joining->id != SERVER_NONE && joining->id != seen.id))
            return error_set(error, ERROR_EXISTS,
                             "server %" PRIu32 " of the cluster is at %s: specify this server's "
                             "addresses (--listen HOST:PORT,HOST:PORT)",
                             seen.id, peer);
        joining->id = seen.id;
        *found = true;
    }
    return ERROR_NONE;
}

static enum error_code take_members(struct joining *joining, const char *info, struct error *error)
{
    struct seen seen;
    enum error_code code = ERROR_NONE;
    joining->configuration = (struct configuration){0};
    for (const char *at = info; code == ERROR_NONE && next_seen(&at, &seen);)
        code = configuration_add(&joining->configuration, seen.id, seen.peer, seen.client, error);
    return code;
}

static void rest(void)
{
    const struct timespec pause = {.tv_nsec = AGAIN_NS};
    (void)nanosleep(&pause, NULL);
}

/* Asks for this server to be added, unless it is there, until the member that is asked shows it. */
static enum error_code add(struct joining *joining, struct link *link, const char *peer,
                           const char *client, struct buffer *info, struct error *error)
{
    static const char *const inform[] = {"INFO", "raft", NULL};
    struct buffer answer;
    char id[16];
    u64 deadline_ns = clock_monotonic_ns() + PATIENCE_NS;
    bool found = false;
    bool asked = false;
    buffer_init(&answer);
    enum error_code code = find_own(joining, (const char *)info->data, peer, &found, error);
    while (code == ERROR_NONE && !found && clock_monotonic_ns() < deadline_ns) {
        (void)snprintf(id, sizeof(id), "%" PRIu32, joining->id);
        const char *words[WORDS_MAX] = {"RAFT.MEMBER", "ADD"};
        u32 count = 2;
        if (joining->id != SERVER_NONE)
            words[count++] = id;
        words[count++] = peer;
        words[count++] = client;
        if (joining->learner)
            words[count++] = "LEARNER";
        if (!asked)
            code = ask(link, words, &answer, error);
        asked = asked || code == ERROR_NONE;
        if (code == ERROR_BUSY) /* a change, or the leader, has just begun */
            code = ERROR_NONE;
        if (code == ERROR_NONE)
            code = ask(link, inform, info, error);
        if (code == ERROR_NONE)
            code = find_own(joining, (const char *)info->data, peer, &found, error);
        if (code == ERROR_NONE && !found)
            rest();
    }
    if (code == ERROR_NONE && !found)
        code = error_set(
            error, ERROR_UNAVAILABLE,
            "%s: another membership change is in progress, or a voter is catching up: try again",
            link->name);
    buffer_deinit(&answer);
    return code;
}

static enum error_code join_through(struct joining *joining, struct link *link, struct error *error)
{
    static const char *const inform[] = {"INFO", "raft", NULL};
    char peer[ADDRESS_SIZE];
    char client[ADDRESS_SIZE];
    struct buffer info;
    buffer_init(&info);
    enum error_code code = ask(link, inform, &info, error);
    if (code == ERROR_NONE)
        code = check_cluster(joining, link->name, (const char *)info.data, error);
    if (code == ERROR_NONE)
        code = joining->listen != NULL
                   ? split_listen(joining->listen, peer, client, error)
                   : choose_addresses(link, (const char *)info.data, peer, client, error);
    if (code == ERROR_NONE)
        code = add(joining, link, peer, client, &info, error);
    if (code == ERROR_NONE)
        code = take_members(joining, (const char *)info.data, error);
    buffer_deinit(&info);
    return code;
}

enum error_code join_cluster(struct joining *joining, struct error *error)
{
    enum error_code code = error_set(
        error, ERROR_USAGE, "--join %s: expected HOST:PORT[,HOST:PORT...]", joining->through);
    for (const char *at = joining->through; *at != '\0'; at += strspn(at, ",")) {
        char address[ADDRESS_SIZE];
        size_t size = strcspn(at, ",");
        (void)snprintf(address, sizeof(address), "%.*s", (int)size, at);
        at += size;
        struct link link = {.name = address};
        struct credentials credentials;
        if (credentials_find(&credentials, joining->password, error) != ERROR_NONE)
            return error_add(error, "--join");
        code = caller_begin(address, ANSWER_NS, &link.caller, error);
        if (code == ERROR_NONE) {
            if (joining->tls_at_once)
                caller_secure(link.caller, joining->tls);
            else
                caller_secure_if_told(link.caller, joining->tls);
            code = caller_connect(link.caller, CONNECT_NS, error);
        }
        if (code != ERROR_NONE) {
            (void)error_add(error, "connect to %s", address);
        } else {
            caller_say_who(link.caller, &credentials);
            code = join_through(joining, &link, error);
        }
        caller_end(link.caller);
        if (code != ERROR_UNAVAILABLE && code != ERROR_CONFIG)
            break; /* else another one may do better */
    }
    return code == ERROR_NONE ? code : error_add(error, "--join");
}

static bool write_line(int file, const struct member *member)
{
    return dprintf(file, "server %" PRIu32 " %s client=%s\n", member->id, member->peer_address,
                   member->client_address) > 0;
}

static enum error_code end_file(int file, bool written, const char *path, struct error *error)
{
    written = written && fsync(file) == 0;
    int why = errno;
    written = close(file) == 0 && written;
    return written ? ERROR_NONE : error_set_errno(error, ERROR_IO, why, "write %s", path);
}

enum error_code join_write_config(const struct joining *joining, const char *path,
                                  struct error *error)
{
    int file = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    if (file < 0)
        return permissions_fail(error, errno == EEXIST ? ERROR_EXISTS : ERROR_IO, "make", path);
    const struct configuration *members = &joining->configuration;
    bool written = dprintf(file, "cluster-id %s\n", joining->cluster_id) > 0;
    for (u32 i = 0; i < members->count && written; i++)
        written = write_line(file, &members->members[i]);
    return end_file(file, written, path, error);
}

enum error_code join_add_line(const struct joining *joining, const char *path, struct error *error)
{
    const struct member *own = configuration_member(&joining->configuration, joining->id);
    int file = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
    if (file < 0)
        return permissions_fail(error, ERROR_IO, "open", path);
    /* What stands before it may have no end of its own. */
    bool written = write(file, "\n", 1) == 1 && write_line(file, own);
    return end_file(file, written, path, error);
}
