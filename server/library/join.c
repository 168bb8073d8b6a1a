/* join.c - see join.h. */
#include "server/library/join.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/address.h"
#include "common/caller.h"
#include "common/clock.h"
#include "common/permissions.h"
#include "server/library/join_link.h"
#include "server/library/join_replace.h"
#include "server/peers/socket.h"

#define PATIENCE_NS (20 * NS_PER_S) /* while other changes are in the way */

enum { WORDS_MAX = 8 };

/* ---- joining ---- */

/* Which cluster answers, and whether it can change its members. */
static enum error_code check_cluster(struct joining *joining, const char *name, const char *info,
                                     struct error *error)
{
    char cluster_id[CLUSTER_ID_SIZE];
    if (join_info_value(info, "raft_cluster_id", cluster_id, sizeof(cluster_id))[0] == '\0')
        return error_set(error, ERROR_MISMATCH, "%s: not a mailraft server", name);
    if (joining->cluster_id[0] != '\0' && strcmp(joining->cluster_id, cluster_id) != 0)
        return error_set(error, ERROR_MISMATCH,
                         "%s: it belongs to cluster %s, but the configuration specifies %s", name,
                         cluster_id, joining->cluster_id);
    if (join_info_number(info, "raft_leader_id") == 0)
        return error_set(
            error, ERROR_BUSY,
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
static enum error_code choose_addresses(const struct join_link *link, const char *info, char peer[],
                                        char client[], struct error *error)
{
    struct sockaddr_storage own;
    socklen_t size = sizeof(own);
    char host[SOCKET_NAME_SIZE] = "";
    struct join_member seen = join_info_member(info, (server_id)join_info_number(info, "raft_id"));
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
    struct join_member seen;
    *found = false;
    for (const char *at = info; join_info_next_member(&at, &seen) && !*found;) {
        if (strcmp(seen.peer, peer) != 0)
            continue;
        if (seen.id == joining->replaces)
            return error_set(error, ERROR_EXISTS,
                             "server %u is at %s, and its replacement needs another address. To "
                             "keep the address, start raftd --id %u --auto-init there, and run "
                             "raftctl member readmit %u",
                             seen.id, peer, seen.id, seen.id);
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
    struct join_member seen;
    enum error_code code = ERROR_NONE;
    joining->configuration = (struct configuration){0};
    for (const char *at = info; code == ERROR_NONE && join_info_next_member(&at, &seen);)
        code = configuration_add(&joining->configuration, seen.id, seen.peer, seen.client, error);
    return code;
}

/* Asks for this server to be added, unless it is there, until the member that is asked shows it. */
static enum error_code add(struct joining *joining, struct join_link *link, const char *peer,
                           const char *client, struct buffer *info, struct error *error)
{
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
            code = join_link_ask(link, words, &answer, error);
        asked = asked || code == ERROR_NONE;
        if (code == ERROR_BUSY) /* a change, or the leader, has just begun */
            code = ERROR_NONE;
        if (code == ERROR_NONE)
            code = join_link_info(link, info, error);
        if (code == ERROR_NONE)
            code = find_own(joining, (const char *)info->data, peer, &found, error);
        if (code == ERROR_NONE && !found)
            join_pause();
    }
    if (code == ERROR_NONE && !found)
        code = error_set(
            error, ERROR_UNAVAILABLE,
            "%s: another membership change is in progress, or a voter is catching up: try again",
            link->name);
    buffer_deinit(&answer);
    return code;
}

/* Leaves the leader's INFO in `info`. A repetition finds the change of an earlier attempt. */
static enum error_code replace(struct joining *joining, struct join_link *link, const char *peer,
                               const char *client, struct buffer *info, struct error *error)
{
    struct join_link leader = {0};
    bool found = false;
    enum error_code code = join_link_open_leader(&leader, joining, link, info, error);
    if (code == ERROR_NONE)
        code = find_own(joining, (const char *)info->data, peer, &found, error);
    if (code == ERROR_NONE && found)
        code = join_replace_resume(joining, &leader, info, error);
    else if (code == ERROR_NONE)
        code = join_replace_begin(joining, &leader, peer, client, info, error);
    if (code == ERROR_NONE)
        code = find_own(joining, (const char *)info->data, peer, &found, error);
    if (code == ERROR_NONE && !found)
        code = error_set(error, ERROR_BUSY, "%s: this server is not listed yet", leader.name);
    caller_end(leader.caller);
    link->has_refused = leader.has_refused;
    /* Any other failure to talk to the leader may be its crash. */
    return code == ERROR_UNAVAILABLE && !leader.has_refused ? ERROR_BUSY : code;
}

static enum error_code join_through(struct joining *joining, struct join_link *link,
                                    struct error *error)
{
    char peer[ADDRESS_SIZE];
    char client[ADDRESS_SIZE];
    struct buffer info;
    buffer_init(&info);
    enum error_code code = join_link_info(link, &info, error);
    if (code == ERROR_NONE)
        code = check_cluster(joining, link->name, (const char *)info.data, error);
    if (code == ERROR_NONE)
        code = joining->listen != NULL
                   ? split_listen(joining->listen, peer, client, error)
                   : choose_addresses(link, (const char *)info.data, peer, client, error);
    if (code == ERROR_NONE)
        code = joining->replaces != SERVER_NONE ? replace(joining, link, peer, client, &info, error)
                                                : add(joining, link, peer, client, &info, error);
    if (code == ERROR_NONE)
        code = take_members(joining, (const char *)info.data, error);
    if (code == ERROR_NONE)
        join_warn_of_dead_voters(joining, link, &info);
    buffer_deinit(&info);
    return code;
}

/* Tries each address once. `*may_retry`: one of the failures was due to a change of leader. */
static enum error_code join_any(struct joining *joining, bool *may_retry, struct error *error)
{
    enum error_code code = error_set(error, ERROR_USAGE, "expected HOST:PORT[,HOST:PORT...]");
    *may_retry = false;
    for (const char *at = joining->through; *at != '\0'; at += strspn(at, ",")) {
        struct join_link link = {0};
        struct error failure = {0};
        size_t size = strcspn(at, ",");
        (void)snprintf(link.name, sizeof(link.name), "%.*s", (int)size, at);
        at += size;
        code = join_link_open(&link, joining, &failure);
        if (code == ERROR_NONE)
            code = join_through(joining, &link, &failure);
        caller_end(link.caller);
        bool is_final = link.has_refused ||
                        (code != ERROR_UNAVAILABLE && code != ERROR_CONFIG && code != ERROR_BUSY);
        if (is_final || !*may_retry)
            *error = failure;
        *may_retry = !is_final && (*may_retry || code == ERROR_BUSY);
        if (is_final)
            break;
    }
    if (*may_retry)
        code = error->code = ERROR_UNAVAILABLE;
    return code;
}

/* A replacement waits for an election, because the dead server may have been the leader. */
enum error_code join_cluster(struct joining *joining, struct error *error)
{
    u64 deadline_ns = clock_monotonic_ns() + (joining->replaces != SERVER_NONE ? PATIENCE_NS : 0);
    for (;; join_pause()) {
        bool is_last = clock_monotonic_ns() >= deadline_ns;
        bool may_retry;
        if (join_any(joining, &may_retry, error) == ERROR_NONE)
            return ERROR_NONE;
        if (!may_retry || is_last)
            return error_add(error, "--join");
    }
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

enum error_code join_add_lines(const struct joining *joining, const char *path, bool own,
                               bool others, struct error *error)
{
    const struct configuration *members = &joining->configuration;
    int file = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
    if (file < 0)
        return permissions_fail(error, ERROR_IO, "open", path);
    /* What stands before it may have no end of its own. */
    bool written = write(file, "\n", 1) == 1;
    for (u32 i = 0; i < members->count && written; i++) {
        if (members->members[i].id == joining->id ? own : others)
            written = write_line(file, &members->members[i]);
    }
    return end_file(file, written, path, error);
}
