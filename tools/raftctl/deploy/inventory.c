/* inventory.c - see inventory.h. */
#include "tools/raftctl/deploy/inventory.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "common/text_file.h"
#include "server/settings/overrides.h"

enum error_code roles_add_balancer(struct roles *roles, const char *names, struct error *error)
{
    if (roles->balancer_count == BALANCERS_MAX)
        return error_set(error, ERROR_USAGE, "more than %d balancers", BALANCERS_MAX);
    struct hosts *added = &roles->balancers[roles->balancer_count];
    if (hosts_add(added, names, error) != ERROR_NONE)
        return error->code;
    for (u32 i = 0; i < roles->balancer_count; i++) {
        if (strcmp(roles->balancers[i].items[0].text, added->items[0].text) == 0)
            return error_set(error, ERROR_USAGE,
                             "%s is given twice. Begin each balancer's names with its own host",
                             added->items[0].text);
    }
    roles->balancer_count++;
    return ERROR_NONE;
}

enum error_code roles_set_ssh(struct roles *roles, const char *options, struct error *error)
{
    options += strspn(options, " ");
    if (strlen(options) >= sizeof(roles->ssh) || strpbrk(options, "\r\n'\"") != NULL ||
        (options[0] != '\0' && options[0] != '-'))
        return error_set(error, ERROR_USAGE,
                         "expected options without inner quotes, such as \"-l root -p 2222\". Put "
                         "anything more complex in ~/.ssh/config");
    (void)snprintf(roles->ssh, sizeof(roles->ssh), "%s", options);
    roles->has_ssh = true;
    return ERROR_NONE;
}

void roles_override(struct roles *roles, const struct roles *given)
{
    if (given->balancer_count > 0) {
        memcpy(roles->balancers, given->balancers, sizeof(roles->balancers));
        roles->balancer_count = given->balancer_count;
    }
    if (given->prometheus.text[0] != '\0')
        roles->prometheus = given->prometheus;
    if (given->archiver.text[0] != '\0')
        roles->archiver = given->archiver;
    if (given->has_ssh) {
        memcpy(roles->ssh, given->ssh, sizeof(roles->ssh));
        roles->has_ssh = true;
    }
}

static enum error_code load_balancers(struct roles *roles, struct error *error)
{
    struct buffer text = {0};
    enum error_code code = config_read("state/balancer", &text, error);
    (void)overrides_text(&text);
    char *rest = (char *)text.data;
    for (const char *line; code == ERROR_NONE && (line = strsep(&rest, "\r\n")) != NULL;) {
        if (line[0] != '\0')
            code = roles_add_balancer(roles, line, error);
    }
    buffer_deinit(&text);
    return code;
}

/* raftctl deploy adopt writes only the files that it can recover. */
static enum error_code read_optional(const char *path, char line[SSH_OPTIONS_SIZE],
                                     struct error *error)
{
    line[0] = '\0';
    return access(path, F_OK) != 0 ? ERROR_NONE
                                   : text_file_first_line(path, line, SSH_OPTIONS_SIZE, error);
}

enum error_code roles_load(struct roles *roles, struct error *error)
{
    char line[SSH_OPTIONS_SIZE];
    if (text_file_first_line("state/archiver", line, sizeof(line), error) != ERROR_NONE ||
        host_parse(line, &roles->archiver, error) != ERROR_NONE ||
        read_optional("state/prometheus", line, error) != ERROR_NONE ||
        (line[0] != '\0' && host_parse(line, &roles->prometheus, error) != ERROR_NONE) ||
        read_optional("state/ssh", line, error) != ERROR_NONE ||
        roles_set_ssh(roles, line, error) != ERROR_NONE)
        return error->code;
    return load_balancers(roles, error);
}

void roles_save(const struct roles *roles, struct files *files)
{
    buffer_append_format(files_add(files, "state", "archiver"), "%s\n", roles->archiver.text);
    buffer_append_format(files_add(files, "state", "prometheus"), "%s\n", roles->prometheus.text);
    buffer_append_format(files_add(files, "state", "ssh"), "%s\n", roles->ssh);
    struct buffer *text = files_add(files, "state", "balancer");
    for (u32 i = 0; i == 0 || i < roles->balancer_count; i++) {
        const struct hosts *names = &roles->balancers[i];
        for (u32 j = 0; j < names->count; j++)
            buffer_append_format(text, "%s%s", j > 0 ? "," : "", names->items[j].text);
        buffer_append_string(text, "\n");
    }
}

void balancer_bundle(u32 index, char name[BUNDLE_NAME_SIZE])
{
    if (index == 0)
        (void)snprintf(name, BUNDLE_NAME_SIZE, "balancer");
    else
        (void)snprintf(name, BUNDLE_NAME_SIZE, "balancer-%u", index + 1);
}

enum error_code inventory_list(const struct configuration *members, const struct roles *roles,
                               struct node nodes[NODES_MAX], u32 *count, struct error *error)
{
    *count = 0;
    for (u32 i = 0; i < members->count; i++) {
        struct node *node = &nodes[(*count)++];
        *node = (struct node){.role = NODE_SERVER, .id = members->members[i].id};
        (void)snprintf(node->bundle, sizeof(node->bundle), SERVER_BUNDLE, node->id);
        if (host_of_address(members->members[i].peer_address, &node->host, error) != ERROR_NONE)
            return error->code;
    }
    for (u32 i = 0; i < roles->balancer_count; i++) {
        struct node *node = &nodes[(*count)++];
        *node = (struct node){.role = NODE_BALANCER, .host = roles->balancers[i].items[0]};
        balancer_bundle(i, node->bundle);
    }
    const struct host *archiver =
        strcmp(roles->archiver.text, "localhost") == 0 ? &roles->prometheus : &roles->archiver;
    if (archiver->text[0] != '\0')
        nodes[(*count)++] = (struct node){NODE_ARCHIVER, SERVER_NONE, "archiver", *archiver};
    if (roles->prometheus.text[0] != '\0')
        nodes[(*count)++] =
            (struct node){NODE_PROMETHEUS, SERVER_NONE, "prometheus", roles->prometheus};
    return ERROR_NONE;
}

void inventory_print(const struct roles *roles, const struct node *nodes, u32 count)
{
    const struct hosts *names = roles->balancers;
    for (u32 i = 0; i < count; i++) {
        printf("  %-11s %s", nodes[i].bundle, nodes[i].host.text);
        if (nodes[i].role == NODE_BALANCER) {
            for (u32 j = 1; j < names->count; j++)
                printf("%s%s", j == 1 ? ", also named " : ", ", names->items[j].text);
            names++;
        }
        printf("\n");
    }
}
