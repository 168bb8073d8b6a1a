/* listings.c - raftctl servers and raftctl data-files: lists for scripts, one item a line. */
#include <stdio.h>

#include "server/storage/data_files.h"
#include "tools/raftctl/subcommand.h"

static enum error_code run_servers(struct raftctl *raftctl, struct error *error)
{
    const struct configuration *configuration = &raftctl->settings.values.configuration;
    if (raftctl->standalone)
        return error_set(error, ERROR_MISSING, "no cluster.conf here; name the file with -c FILE");
    if (configuration->count == 0)
        return error_set(error, ERROR_USAGE, "servers: reads cluster.conf, not -s");
    for (u32 i = 0; i < configuration->count; i++) {
        const struct member *member = &configuration->members[i];
        printf("%u %s %s\n", member->id, member->peer_address, member->client_address);
    }
    return ERROR_NONE;
}

const struct subcommand servers_command = {
    .name = "servers",
    .summary = "list the configured servers",
    .run = run_servers,
    .argp = {.parser = parse_no_arguments,
             .doc = "Print the ID, peer address and client address of each configured server.",
             .children = connection_options}};

static enum error_code run_data_files(struct raftctl *raftctl, struct error *error)
{
    static const char *const names[] = {DATA_FILES};
    (void)raftctl;
    (void)error;
    for (size_t i = 0; i < ARRAY_LENGTH(names); i++)
        puts(names[i]);
    return ERROR_NONE;
}

const struct subcommand data_files_command = {
    .name = "data-files",
    .summary = "list the names in a data directory",
    .run = run_data_files,
    .is_offline = always_offline,
    .argp = {.parser = parse_no_arguments,
             .doc = "Print the names that a server may create in its data directory.",
             .children = connection_options}};
