/* redis_hints.c - see redis_hints.h. */
#include "common/redis_hints.h"

#include <fnmatch.h>
#include <stdio.h>
#include <string.h>

#include "common/types.h"

enum { NAME_SIZE = 48 };

/* The names are glob patterns, separated by spaces. */
static const struct {
    const char *settings;
    const char *commands;
    const char *advice;
} hints[] = {
    {"bind", "", "write client-bind, and peer-bind for the peer port"},
    {"port cluster-port", "",
     "ports are part of the server line: server 1 HOST:7001 client=HOST:6379"},
    {"replica-announce-* cluster-announce-*", "", "write announce ID HOST:PORT for each server"},
    {"unixsocket*", "", "there is no Unix socket; connect to the client port on 127.0.0.1"},
    {"tls-port", "", "TLS shares the client port: use client-tls offer or client-tls require"},
    {"tls-replication tls-cluster", "", "use peer-tls require"},
    {"masterauth masteruser primaryauth primaryuser", "",
     "peers authenticate with cluster-secret or peer-tls"},
    {"maxclients", "", "use max-clients"},
    {"cluster-enabled cluster-config-file", "", "use redis-mode cluster or redis-mode standalone"},
    {"cluster-node-timeout", "", "use election-timeout"},
    {"sentinel", "sentinel", "set sentinel-port, and connect Sentinel clients to that port"},
    {"maxmemory-clients", "", "use clients-memory-bytes"},
    {"client-output-buffer-limit", "", "use client-output-bytes"},
    {"client-query-buffer-limit", "", "use client-input-bytes"},
    {"proto-max-bulk-len", "", "use max-value-bytes"},
    {"lua-time-limit busy-reply-threshold", "", "use script-max-steps"},
    {"oom-score-adj", "", "set OOMScoreAdjust in the systemd unit, or start raftd with choom"},
    {"appendonly appendfsync aof-* no-appendfsync-on-rewrite min-replicas-* min-slaves-*", "",
     "remove it: a majority always syncs a write to disk before the reply"},
    {"save auto-aof-* rdb* stop-writes-on-bgsave-error", "",
     "remove it: snapshots are automatic (snapshot-log-bytes); for a copy, run raftctl backup"},
    {"", "bgrewriteaof", "snapshots compact the log; BGSAVE starts one"},
    {"dir dbfilename appendfilename appenddirname", "", "start raftd with --data DIR"},
    {"loglevel", "", "use log-level: error, warn, info or debug"},
    {"logfile syslog-*", "", "raftd logs to standard error, or to --log-file FILE"},
    {"daemonize pidfile supervised", "",
     "remove it: raftd runs in the foreground, and detects systemd"},
    {"databases", "", "remove it: there are always 16 databases"},
    {"rename-command", "", "withdraw the command with an ACL rule, such as -flushall"},
    {"acllog-max-len", "", "remove it: ACL LOG keeps 128 entries"},
    {"maxmemory-samples lfu-*", "", "remove it: eviction is by LRU, and has no such tuning"},
    {"hz dynamic-hz io-threads* tcp-* lazyfree-* active* *-max-*list* set-max-* repl-*", "",
     "remove it: mailraft has no such tuning"},
    {"replicaof slaveof", "replicaof slaveof cluster|meet cluster|forget cluster|replicate",
     "change the members with raftctl member, or copy a Redis with raftctl import"},
    {"loadmodule", "module", "modules are not supported"},
    {"", "sync psync replconf",
     "there is no RDB or replication stream; use raftctl backup or raftctl export"},
    {"", "dump restore migrate", "copy keys with raftctl import or raftctl export"},
    {"", "failover cluster|failover sentinel|failover",
     "move the leadership with raftctl transfer"},
    {"", "shutdown", "stop raftd with SIGTERM or through its service manager"},
    {"", "function fcall fcall_ro", "use SCRIPT LOAD and EVALSHA; cached scripts are durable"},
    {"", "sort sort_ro", "use a sorted set, or sort in a script or in the client"},
    {"", "swapdb", "use MOVE or RENAME inside MULTI"},
    {"", "memory|stats memory|doctor memory|malloc-stats", "use INFO memory"},
    {"", "latency|doctor latency|history latency|graph", "use LATENCY HISTOGRAM or raftctl why"},
};

static bool is_listed(const char *patterns, const char *name)
{
    while (*patterns != '\0') {
        char pattern[NAME_SIZE];
        size_t size = strcspn(patterns, " ");
        (void)snprintf(pattern, sizeof(pattern), "%.*s", (int)size, patterns);
        if (fnmatch(pattern, name, FNM_CASEFOLD) == 0)
            return true;
        patterns += size + (patterns[size] == ' ');
    }
    return false;
}

const char *redis_hint_for_setting(const char *name)
{
    for (size_t i = 0; i < ARRAY_LENGTH(hints) && strlen(name) < NAME_SIZE; i++)
        if (is_listed(hints[i].settings, name))
            return hints[i].advice;
    return NULL;
}

const char *redis_hint_for_command(const char *name)
{
    for (size_t i = 0; i < ARRAY_LENGTH(hints); i++)
        if (is_listed(hints[i].commands, name))
            return hints[i].advice;
    return NULL;
}
