/* arguments.h - raftgate's command line. */
#ifndef MAILRAFT_RAFTGATE_ARGUMENTS_H
#define MAILRAFT_RAFTGATE_ARGUMENTS_H

#include "common/tls.h"
#include "tools/raftgate/endpoint.h"

constexpr u32 HOSTS_MAX = SERVERS_MAX;

struct arguments {
    struct endpoint hosts[HOSTS_MAX];
    u32 host_count;
    struct endpoint listens[GATEWAY_LISTENERS_MAX];
    u32 listen_count;
    u32 socket_mode;
    struct endpoint http; /* an empty text: none */
    bool prefers_first;
    u64 memory_bytes;
    bool uses_tls;
    struct tls_files tls;
};

/* Exits after --help and --version, and with status 64 after an error. */
void arguments_parse(int count, char **words, struct arguments *arguments);

#endif
