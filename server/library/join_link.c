/* join_link.c - see join_link.h. */
#include "server/library/join_link.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define CONNECT_NS (5 * NS_PER_S)
#define REPLY_NS   (15 * NS_PER_S) /* a change is committed before its reply */
#define LEADER_NS  (5 * NS_PER_S)  /* shorter, because a leader that hangs has a successor */
#define PAUSE_NS   (100 * NS_PER_MS)

enum { LINE_SIZE = 4 * ADDRESS_SIZE };

static enum error_code open_link(struct join_link *link, const struct joining *joining,
                                 u64 reply_ns, struct error *error)
{
    if (credentials_find(&link->credentials, joining->password, error) != ERROR_NONE)
        return error->code;
    enum error_code code = caller_begin(link->name, reply_ns, &link->caller, error);
    if (code == ERROR_NONE) {
        caller_secure_tool(link->caller, &joining->secure);
        code = caller_connect(link->caller, CONNECT_NS, error);
    }
    char *advice = code == ERROR_MISMATCH ? strstr(error->text, CALLER_ADVICE_NAME) : NULL;
    if (advice != NULL) /* raftd lacks raftctl's flags */
        (void)snprintf(advice, sizeof(CALLER_ADVICE_NAME),
                       "set MAILRAFT_TLS_NAME, or MAILRAFT_NO_VERIFY_NAME=yes");
    if (code != ERROR_NONE)
        return error_add(error, "connect to %s", link->name);
    caller_say_who(link->caller, &link->credentials);
    return ERROR_NONE;
}

enum error_code join_link_open(struct join_link *link, const struct joining *joining,
                               struct error *error)
{
    return open_link(link, joining, REPLY_NS, error);
}

enum error_code join_link_open_leader(struct join_link *leader, const struct joining *joining,
                                      const struct join_link *member, struct buffer *info,
                                      struct error *error)
{
    char expected[32];
    char actual[32];
    const char *text = (const char *)info->data;
    struct join_member named =
        join_info_member(text, (server_id)join_info_number(text, "raft_leader_id"));
    memcpy(leader->name, join_info_leading_term(text) != 0 ? member->name : named.client,
           ADDRESS_SIZE);
    (void)join_info_value(text, "raft_incarnation", expected, sizeof(expected));
    if (open_link(leader, joining, LEADER_NS, error) != ERROR_NONE ||
        join_link_info(leader, info, error) != ERROR_NONE) {
        (void)error_add(error, "ask the leader, server %u", named.id);
        return ERROR_BUSY;
    }
    text = (const char *)info->data;
    if (join_info_leading_term(text) == 0 ||
        strcmp(join_info_value(text, "raft_incarnation", actual, sizeof(actual)), expected) != 0)
        return error_set(error, ERROR_BUSY, "%s does not lead this cluster: see raftctl status",
                         leader->name);
    return ERROR_NONE;
}

enum error_code join_link_ask(const struct join_link *link, const char *const *words,
                              struct buffer *reply, struct error *error)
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
    buffer_clear(reply);
    buffer_append(reply, got->text, got->size);
    buffer_append(reply, "", 1);
    answer_free(got);
    return code;
}

enum error_code join_link_info(const struct join_link *link, struct buffer *info,
                               struct error *error)
{
    static const char *const words[] = {"INFO", "raft", NULL};
    return join_link_ask(link, words, info, error);
}

void join_pause(void)
{
    const struct timespec pause = {.tv_nsec = PAUSE_NS};
    (void)nanosleep(&pause, NULL);
}

const char *join_info_value(const char *info, const char *key, char *value, size_t value_size)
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

u64 join_info_number(const char *info, const char *key)
{
    char value[24];
    return strtoull(join_info_value(info, key, value, sizeof(value)), NULL, 10);
}

u64 join_info_leading_term(const char *info)
{
    char state[16];
    bool leads = strcmp(join_info_value(info, "raft_state", state, sizeof(state)), "leader") == 0 &&
                 join_info_number(info, "raft_stalled_ms") == 0;
    return leads ? join_info_number(info, "raft_current_term") : 0;
}

/* Copies one field of "name=text,name=text". */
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

static u64 numeric_field(const char *value, const char *name, int base)
{
    char text[ADDRESS_SIZE];
    field(value, name, text);
    return strtoull(text, NULL, base);
}

u64 join_info_contact_ms(const char *info, server_id id)
{
    char key[32];
    char value[LINE_SIZE] = "";
    (void)snprintf(key, sizeof(key), "raft_peer_%u", id);
    return numeric_field(join_info_value(info, key, value, sizeof(value)), "contact_ms", 10);
}

bool join_info_next_member(const char **at, struct join_member *member)
{
    static const char key[] = "raft_member_";
    char line[LINE_SIZE];
    *at = strstr(*at, key);
    if (*at == NULL)
        return false;
    *at += sizeof(key) - 1;
    (void)snprintf(line, sizeof(line), "%.*s", (int)strcspn(*at, "\r\n"), *at);
    const char *value = strchr(line, ':');
    value = value != NULL ? value + 1 : "";
    *member = (struct join_member){.id = (server_id)strtoul(line, NULL, 10),
                                   .has_run = numeric_field(value, "directory", 16) != 0,
                                   .is_voter = numeric_field(value, "voter", 10) != 0,
                                   .change = numeric_field(value, "change", 10)};
    field(value, "peer", member->peer);
    field(value, "client", member->client);
    return true;
}

struct join_member join_info_member(const char *info, server_id id)
{
    struct join_member member;
    for (const char *at = info; join_info_next_member(&at, &member);) {
        if (member.id == id)
            return member;
    }
    return (struct join_member){.id = SERVER_NONE};
}
