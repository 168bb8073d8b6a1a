/* deploy.c - raftctl deploy: the command line, and the actions that only edit the directory. */
#include <errno.h>
#include <fcntl.h>
#include <glob.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/config_edit.h"
#include "common/nearest.h"
#include "server/settings/overrides.h"
#include "server/storage/metadata.h"
#include "tools/raftctl/deploy/action.h"
#include "tools/raftctl/deploy/adopt.h"
#include "tools/raftctl/deploy/restore.h"
#include "tools/raftctl/deploy/sharing.h"
#include "tools/raftctl/deploy/ssh_paths.h"
#include "tools/raftctl/subcommand.h"

enum {
    OPTION_NAME = 256,
    OPTION_BALANCER,
    OPTION_EXTRA_BALANCER,
    OPTION_ARCHIVER,
    OPTION_PROMETHEUS,
    OPTION_SSH,
    OPTION_REPLACE,
    OPTION_LEARNER,
    OPTION_DRY_RUN,
    OPTION_CHECK,
    OPTION_SKIP,
    OPTION_FORCE,
    OPTION_RETIRE_PASSWORD,
    OPTION_YES
};

static struct deploy_options options;

static const char advised_settings[] = "redis-mode standalone\n"
                                       "redis-version 7.4\n"
                                       "sentinel-port +20000\n"
                                       "shed-clients yes\n"
                                       "peer-tls require\n"
                                       "client-tls require\n\n"
                                       "# raftctl deploy sets these paths for each host.\n"
                                       "requirepass-file password\n"
                                       "http-token-file token\n"
                                       "tls-ca-cert-file ca.crt\n"
                                       "tls-cert-file server-{id}/etc/mailraft/tls/server.pem\n"
                                       "tls-key-file server-{id}/etc/mailraft/tls/server.pem\n\n";

static void add_copy(struct files *files, const char *name, const struct buffer *content)
{
    buffer_append(files_add(files, ".", name), content->data, content->size);
}

static void add_new_server(struct deployment *deployment, server_id id, const struct host *host,
                           struct files *files)
{
    char line[CONFIG_LINE_SIZE];
    char bundle[BUNDLE_NAME_SIZE];
    (void)snprintf(line, sizeof(line), "server %u %s:7001 client=%s:6001", id, host->bracketed,
                   host->bracketed);
    config_append_line(&deployment->config, line);
    (void)snprintf(bundle, sizeof(bundle), SERVER_BUNDLE, id);
    if (options.replaces)
        buffer_append_format(files_add(files, bundle, "join"), "--replace %u\n",
                             options.leaving.ids[0]);
    else if (options.action == ADD)
        buffer_append_string(files_add(files, bundle, "join"),
                             options.learner ? "--learner\n" : "--voter\n");
    buffer_append_string(files_add(files, bundle, "first-start"),
                         "This file lets install initialise the data directory, once.\n");
}

static enum error_code create(struct deployment *deployment, struct files *files,
                              struct error *error)
{
    char path[PATH_MAX];
    char subject[sizeof(deployment->id) + 16];
    const char *name = options.name;
    if (name == NULL)
        name = getcwd(path, sizeof(path)) != NULL ? basename(path) : "";
    struct host as_dns_name;
    (void)snprintf(subject, sizeof(subject), "%.64s.x", name);
    if (!metadata_cluster_id_valid(name) || host_parse(subject, &as_dns_name, error) != ERROR_NONE)
        return error_set(error, ERROR_USAGE,
                         "\"%.70s\" cannot name a cluster: give --name with up to %d letters, "
                         "digits and inner hyphens or dots",
                         name, CLUSTER_ID_SIZE - 1);
    if (!ca_random_hex(deployment->id, 8) || !ca_random_hex(deployment->password, 24) ||
        !ca_random_hex(deployment->token, 24))
        return error_set(error, ERROR_SYSTEM, "OpenSSL has no source of random numbers");
    (void)snprintf(subject, sizeof(subject), "mailraft CA %s", deployment->id);
    if (ca_generate(&deployment->ca, subject, error) != ERROR_NONE)
        return error->code;
    add_copy(files, "ca.key", &deployment->ca.key);
    add_copy(files, "ca.crt", &deployment->ca.certificates);
    buffer_append_format(files_add(files, ".", "password"), "%s\n", deployment->password);
    buffer_append_format(files_add(files, ".", "token"), "%s\n", deployment->token);
    buffer_append_format(files_add(files, "state", "id"), "%s\n", deployment->id);
    buffer_append_format(&deployment->config,
                         "# Edit this file in the deployment's directory, not on a host. Then run\n"
                         "# raftctl deploy apply. See cluster.conf(5).\n"
                         "cluster-id %s\n%s",
                         name, advised_settings);
    for (u32 i = 0; i < options.servers.count; i++)
        add_new_server(deployment, i + 1, &options.servers.items[i], files);
    return host_parse("localhost", &deployment->roles.archiver, error);
}

/* A priority that is already listed for the successor stays. */
static void pass_on_priority(struct deployment *deployment, server_id from, server_id to)
{
    struct priority_setting *setting = &deployment->settings.values.server.priorities;
    u32 position = setting->count;
    for (u32 i = 0; i < setting->count; i++) {
        if (setting->listed[i].id == to)
            return;
        if (setting->listed[i].id == from)
            position = i;
    }
    if (position == setting->count)
        return;
    struct buffer value = {0};
    setting->listed[position].id = to;
    config_format(config_find(settings_table(), "leader-priority"), &deployment->settings.values,
                  &value);
    config_edit(&deployment->config, "leader-priority", overrides_text(&value));
    buffer_deinit(&value);
}

static enum error_code add(struct deployment *deployment, struct files *files, struct error *error)
{
    const struct configuration *members = &deployment->settings.values.configuration;
    const struct host *host = &options.servers.items[0];
    for (u32 i = 0; i < members->count; i++) {
        struct host used;
        if (host_of_address(members->members[i].peer_address, &used, error) != ERROR_NONE)
            return error->code;
        if (strcmp(used.text, host->text) == 0)
            return error_set(error, ERROR_EXISTS,
                             "%s is already server %u. If it has lost its data, see "
                             "runbooks.md#a-data-directory-is-lost-or-stale",
                             host->text, members->members[i].id);
    }
    u64 highest = config_highest_number(&deployment->config, "server");
    if (highest >= UINT32_MAX)
        return error_set(error, ERROR_CONFIG, "cluster.conf leaves no higher server ID");
    add_new_server(deployment, (server_id)highest + 1, host, files);
    if (options.replaces)
        pass_on_priority(deployment, options.leaving.ids[0], (server_id)highest + 1);
    return ERROR_NONE;
}

static enum error_code change(struct deployment *deployment, struct files *files,
                              struct error *error)
{
    if (directory_load(deployment, error) != ERROR_NONE ||
        (options.action == ADD && add(deployment, files, error) != ERROR_NONE))
        return error->code;
    if (options.leaving.count == 0)
        return ERROR_NONE;
    server_id id = options.leaving.ids[0];
    const struct member *member =
        configuration_member(&deployment->settings.values.configuration, id);
    if (member == NULL || !config_comment_out(&deployment->config, "server", id))
        return error_set(error, ERROR_USAGE, "cluster.conf has no server %u", id);
    if (deployment->settings.values.configuration.count == 1)
        return error_set(error, ERROR_USAGE,
                         "server %u is the only one. If it is lost, restore a backup", id);
    char path[32];
    struct host host;
    (void)snprintf(path, sizeof(path), LEAVING_FILE, id);
    if (host_of_address(member->peer_address, &host, error) != ERROR_NONE)
        return error->code;
    buffer_append_format(files_add(files, ".", path), "%s\n", host.text);
    return ERROR_NONE;
}

static bool is_empty(void)
{
    glob_t found = {0};
    bool empty = glob("{*,.[!.]*,..?*}", GLOB_BRACE | GLOB_ERR, NULL, &found) == GLOB_NOMATCH;
    globfree(&found);
    return empty;
}

static void print_gateway_command(const struct configuration *members)
{
    printf("Then give each application's host ca.crt, and run the gateway there (see gateway.md):\n"
           "  raftgate --cacert ca.crt");
    for (u32 i = 0; i < members->count; i++)
        printf(" %s", members->members[i].client_address);
    printf("\n");
}

static void print_next_steps(const struct deployment *deployment)
{
    printf("Wrote the files of cluster %s:\n", deployment->settings.values.cluster_id);
    inventory_print(&deployment->roles, deployment->nodes, deployment->node_count);
    printf("No host has changed yet. To change them, run:\n"
           "  raftctl deploy apply %s%s\n",
           options.directory,
           options.action == CREATE || options.action == ADD ? " PACKAGE.deb" : "");
    if (options.action == CREATE || options.action == ADD || options.action == REMOVE)
        print_gateway_command(&deployment->settings.values.configuration);
    if (options.action != CREATE)
        return;
    if (deployment->settings.values.configuration.count < 3)
        printf("Warning: a cluster of fewer than three servers tolerates no failure.\n");
    printf(
        "Keep this directory private, and back it up: it holds the password and the CA's key.\n");
}

/* The actions that contact no host. */
static enum error_code edit(const struct deploy_options *given, struct deployment *deployment,
                            struct error *error)
{
    struct files files = {0};
    struct error ignored;
    bool creates = given->action == CREATE;
    enum error_code code = (creates ? create : change)(deployment, &files, error);
    if (code == ERROR_NONE)
        code = directory_compose(deployment, &given->roles, given->action == RENEW, &files, error);
    if (code == ERROR_NONE)
        code = directory_write(deployment, given->action == RENEW, &files, error);
    if (code == ERROR_NONE)
        print_next_steps(deployment);
    else if (creates)
        (void)!files_remove(".", &ignored);
    files_deinit(&files);
    return code;
}

static const struct {
    const char *name;
    deploy_action *run;
    bool creates; /* it needs an empty directory, and makes a missing one */
} actions[] = {
    [CREATE] = {"create", edit, true},           [ADD] = {"add", edit, false},
    [REMOVE] = {"remove", edit, false},          [RENEW] = {"renew", edit, false},
    [UPDATE] = {"update", edit, false},          [APPLY] = {"apply", apply_run, false},
    [RESTORE] = {"restore", restore_run, false}, [ADOPT] = {"adopt", adopt_run, true},
};

static enum error_code run_in_directory(bool starts_in_git, struct error *error)
{
    bool resumes = options.action == ADOPT && access(ADOPT_MARKER, F_OK) == 0;
    if (actions[options.action].creates && !resumes && !is_empty())
        return error_set(error, ERROR_EXISTS,
                         "the directory is not empty. Choose another, or change an existing "
                         "deployment with raftctl deploy add, renew or update");
    struct deployment *deployment = deployment_create();
    /* The clone has a secrets.conf, although the hosts may have got its lines in cluster.conf. */
    deployment->is_fetched_for_git = options.action == ADOPT && starts_in_git;
    enum error_code code = actions[options.action].run(&options, deployment, error);
    deployment_destroy(deployment);
    return code;
}

static enum error_code deploy_run(struct raftctl *raftctl, struct error *error)
{
    (void)raftctl;
    const char *path = options.directory;
    bool creates = actions[options.action].creates;
    bool starts_in_git = sharing_uses_git();
    if (creates && mkdir(path, 0700) != 0 && errno != EEXIST)
        return error_set_errno(error, ERROR_IO, errno, "create %s", path);
    int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0)
        return error_set_errno(error, creates ? ERROR_EXISTS : ERROR_MISSING, errno, "open %s",
                               path);
    enum error_code code;
    if (flock(directory, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
        code = error_set(error, ERROR_LOCKED, "another raftctl deploy is changing it");
    else if (ssh_paths_resolve(options.roles.ssh, path, error) != ERROR_NONE)
        code = error->code;
    else if (fchdir(directory) != 0)
        code = error_set_errno(error, ERROR_IO, errno, "enter the directory");
    else
        code = run_in_directory(starts_in_git, error);
    (void)close(directory);
    return code == ERROR_NONE || strcmp(path, ".") == 0 ? code : error_add(error, "%s", path);
}

static void fail_unknown_action(const char *word, struct argp_state *state)
{
    struct nearest nearest = nearest_begin(word);
    for (size_t i = 0; i < ARRAY_LENGTH(actions); i++)
        nearest_offer(&nearest, actions[i].name);
    if (nearest.name != NULL)
        argp_error(state, "unknown action \"%s\"; did you mean \"%s\"?", word, nearest.name);
    argp_error(state, "unknown action \"%s\"", word);
}

static void parse_argument(const char *value, struct argp_state *state)
{
    struct error error;
    if (state->arg_num == 0) {
        size_t i = 0;
        while (i < ARRAY_LENGTH(actions) && strcmp(value, actions[i].name) != 0)
            i++;
        if (i == ARRAY_LENGTH(actions))
            fail_unknown_action(value, state);
        options.action = (enum deploy_verb)i;
    } else if (state->arg_num == 1) {
        options.directory = value;
    } else if (options.action == RESTORE && state->arg_num == 2) {
        restore_set_file(&options.restore, value, state);
    } else if (options.action == REMOVE) {
        argument_add_id(&options.leaving, "remove", value, state);
    } else if (options.action == APPLY && options.package == NULL) {
        static char path[PATH_MAX];
        options.package = realpath(value, path);
        if (options.package == NULL)
            argp_failure(state, error_exit_code(ERROR_MISSING), errno, "%s", value);
    } else if (!actions[options.action].creates && options.action != ADD) {
        argp_error(state,
                   options.action == APPLY ? "apply takes one package" : "too many arguments");
    } else if (hosts_add(&options.servers, value, &error) != ERROR_NONE) {
        argp_error(state, "%s", error.text);
    }
}

static void check_arguments(const struct argp_state *state)
{
    struct host host;
    struct error ignored;
    enum deploy_verb action = options.action;
    if (options.directory == NULL)
        argp_error(state, "expected an action and a directory, such as: create prod HOST...");
    else if (actions[action].creates &&
             host_parse(options.directory, &host, &ignored) == ERROR_NONE && host.kind != HOST_NAME)
        argp_error(state, "expected a directory before the hosts");
    else if (action == CREATE && options.servers.count == 0)
        argp_error(state, "create needs the servers' hosts");
    else if (action == ADOPT && options.servers.count == 0)
        argp_error(state, "adopt needs the host of a server, such as: adopt prod 10.0.0.1");
    else if (action == ADD && options.servers.count != 1)
        argp_error(state, "add takes one host");
    else if (action != CREATE && options.name != NULL)
        argp_error(state, "--name is only for create: a cluster cannot be renamed");
    else if (action != ADD && (options.replaces || options.learner))
        argp_error(state, "--replace and --learner are only for add");
    else if (action != APPLY &&
             (options.dry_run || options.skipped_count > 0 || options.retires_password))
        argp_error(state, "--dry-run, --check, --skip and --retire-password are only for apply");
    else if (action != APPLY && action != RESTORE && options.force)
        argp_error(state, "--force is only for apply and restore");
    else if (options.retires_password && options.skipped_count > 0)
        argp_error(state, "--retire-password excludes --skip: a skipped host may need the old one");
    else if (options.replaces && options.learner)
        argp_error(state, "--replace excludes --learner");
    else if ((action == REMOVE || options.replaces) && options.leaving.count != 1)
        argp_error(state, "expected the ID of one server");
}

static error_t parse_apply_option(int key, char *value, const struct argp_state *state)
{
    switch (key) {
    case OPTION_CHECK:
        options.checks = options.dry_run = true;
        return 0;
    case OPTION_DRY_RUN:
        options.dry_run = true;
        return 0;
    case OPTION_SKIP:
        for (const char *name; (name = strsep(&value, ",")) != NULL;) {
            if (options.skipped_count == NODES_MAX)
                argp_error(state, "--skip: more than %d hosts", NODES_MAX);
            options.skipped[options.skipped_count++] = name;
        }
        return 0;
    case OPTION_FORCE:
        options.force = true;
        return 0;
    case OPTION_RETIRE_PASSWORD:
        options.retires_password = true;
        return 0;
    case OPTION_YES:
        options.yes = true;
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    struct error error;
    switch (key) {
    case OPTION_NAME:
        options.name = value;
        return 0;
    case OPTION_BALANCER:
        if (options.roles.balancer_count > 0)
            argp_error(state, "--balancer is given twice. For another balancer, use "
                              "--extra-balancer; for another name of the same one, --balancer A,B");
        if (roles_add_balancer(&options.roles, value, &error) != ERROR_NONE)
            argp_error(state, "--balancer: %s", error.text);
        return 0;
    case OPTION_EXTRA_BALANCER:
        if (options.roles.balancer_count == 0)
            argp_error(state, "give --balancer before --extra-balancer: together they replace "
                              "the list of balancers");
        if (roles_add_balancer(&options.roles, value, &error) != ERROR_NONE)
            argp_error(state, "--extra-balancer: %s", error.text);
        return 0;
    case OPTION_ARCHIVER:
        if (host_parse(value, &options.roles.archiver, &error) != ERROR_NONE)
            argp_error(state, "--archiver: %s", error.text);
        return 0;
    case OPTION_PROMETHEUS:
        if (host_parse(value, &options.roles.prometheus, &error) != ERROR_NONE)
            argp_error(state, "--prometheus: %s", error.text);
        return 0;
    case OPTION_SSH:
        if (roles_set_ssh(&options.roles, value, &error) != ERROR_NONE)
            argp_error(state, "--ssh: %s", error.text);
        return 0;
    case OPTION_REPLACE:
        options.replaces = true;
        argument_add_id(&options.leaving, "--replace", value, state);
        return 0;
    case OPTION_LEARNER:
        options.learner = true;
        return 0;
    case ARGP_KEY_INIT:
        state->child_inputs[0] = &options;
        return 0;
    case ARGP_KEY_ARG:
        parse_argument(value, state);
        return 0;
    case ARGP_KEY_END:
        check_arguments(state);
        return 0;
    default:
        return parse_apply_option(key, value, state);
    }
}

static const struct argp_option option_table[] = {
    {"name", OPTION_NAME, "NAME", 0, "create: the cluster's name (default: the name of DIR)", 0},
    {"balancer", OPTION_BALANCER, "HOST,...", 0,
     "all names and addresses by which clients reach the load balancer", 0},
    {"extra-balancer", OPTION_EXTRA_BALANCER, "HOST,...", 0,
     "the names and addresses of another balancer; repeat it for each one", 0},
    {"prometheus", OPTION_PROMETHEUS, "HOST", 0, "the host of Prometheus", 0},
    {"ssh", OPTION_SSH, "OPTIONS", 0, "options for ssh, such as \"-l root -p 2222\"", 0},
    {"archiver", OPTION_ARCHIVER, "HOST", 0,
     "the archiver's host (default: the host of Prometheus)", 0},
    {"replace", OPTION_REPLACE, "N", 0, "add: take the place of server N", 0},
    {"learner", OPTION_LEARNER, NULL, 0, "add: join without a vote", 0},
    {"dry-run", OPTION_DRY_RUN, NULL, 0, "apply: show the plan, and change nothing", 0},
    {"check", OPTION_CHECK, NULL, 0, "apply: a dry run that exits with 1 if changes are pending",
     0},
    {"skip", OPTION_SKIP, "HOST,...", 0,
     "apply: leave out these hosts, or roles such as server-2 or balancer", 0},
    {"force", OPTION_FORCE, NULL, 0,
     "overwrite what another copy of DIR has installed, or an unfinished restore", 0},
    {"retire-password", OPTION_RETIRE_PASSWORD, NULL, 0,
     "apply: make DIR/password the only password of the user default", 0},
    {"yes", OPTION_YES, NULL, 0, "confirm the printed plan", 0},
    {0}};

const struct subcommand deploy_command = {
    .name = "deploy",
    .summary = "set up, change and upgrade the hosts of a cluster",
    .run = deploy_run,
    .is_offline = always_offline,
    .argp = {
        .options = option_table,
        .parser = parse_option,
        .children = restore_option_group,
        .args_doc = "create DIR HOST...\napply DIR [PACKAGE]\nadd DIR HOST\nremove DIR N\nrenew "
                    "DIR\nupdate DIR\nrestore DIR [FILE]\nadopt DIR HOST...",
        .doc =
            "Deploy a cluster with TLS, a password, metrics and backups.\v"
            "create starts a deployment in an empty directory. add prepares a new server, remove "
            "drops one, and renew issues new certificates, valid for a year. These change only "
            "DIR, which remembers the balancers, --prometheus, --archiver and --ssh. "
            "Applications connect through raftgate, so a balancer is optional.\n\n"
            "apply brings every host to the state of DIR through ssh, and checks the result. It "
            "restarts servers only if a change needs that, one at a time. With the file of a "
            "Debian PACKAGE, it also installs, upgrades or rolls back. If it fails or is "
            "interrupted, repeat it.\n\n"
            "restore stops the cluster, moves its data aside, and creates it again from the "
            "archive "
            "or a backup FILE. It first shows what will be lost, and asks. If it is interrupted, "
            "repeat it. adopt rebuilds a lost DIR from the servers, or takes over a cluster that "
            "was set up by hand. It needs one server's HOST, and changes no host.\n\n"
            "update only rewrites each host's subdirectory after you have edited DIR. Its script "
            "\"install\" takes an SSH destination, or --local on the host itself.\n\n"
            "Examples:\n"
            "  $ raftctl deploy create prod 10.0.0.1 10.0.0.2 10.0.0.3\n"
            "  $ raftctl deploy apply prod mailraft_*.deb --ssh \"-l root\"\n"
            "  $ raftctl deploy add prod 10.0.0.4 --replace 3\n\n"
            "Exit status: 0 success; 1 changes are pending; 64 usage error, or not confirmed; 65 "
            "corrupt backup; 66 "
            "missing file or data; 69 "
            "a host or the cluster is unavailable; 73 DIR is not empty or is an older copy, or a "
            "host is in other use; 74 cannot write; 75 DIR or a host is in use, a restore is "
            "unfinished, or "
            "a server is still "
            "catching up; 78 invalid configuration or CA."}};
