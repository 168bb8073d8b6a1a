/* advice.c - see advice.h. The alert rules name the same runbooks. */
#include "tools/lib/explain/advice.h"

#include <stdio.h>
#include <string.h>

#include "common/caller.h"
#include "server/settings/next_start.h"
#include "server/status/health.h"
#include "tools/lib/explain/installation.h"

/* A row covers the health checks and the kinds of reason that it lists, each between blanks.
 * Steps are printed in this order: those that protect data come first, and symptoms last. */
static const struct {
    const char *words;
    struct advice advice;
} rows[] = {
    {" directory deleted ",
     {"restart nothing until you know that a majority still has its files",
      "runbooks.md#files-of-a-running-server-were-deleted"}},
    {" clusters ",
     {"delete nothing, choose the cluster to keep, and stop the servers of the other",
      "runbooks.md#two-clusters-share-a-name"}},
    {" history ",
     {"stop the writers, and choose which writes to keep", "runbooks.md#volume-snapshots"}},
    {" no-intact-log ",
     {"force a new cluster, or restore a backup", "runbooks.md#no-intact-copy-of-the-log"}},
    {" corrupt ",
     {"check that another server is healthy before you restart this one",
      "runbooks.md#memory-is-corrupt"}},
    {" digest diverged ",
     {"run raftctl repair for the server whose state is wrong",
      "runbooks.md#a-replica-has-diverged"}},
    {" faults ", {"run raftctl fault heal", "raftctl.md"}},
    {" tls-name ", {CALLER_ADVICE_NAME, "security.md#connect-raftctl-with-tls"}},
    {" tls-off ", {CALLER_ADVICE_NO_TLS, "security.md#turn-on-tls-in-a-running-cluster"}},
    {" tls-ca ", {"name the servers' CA with --cacert", "security.md#connect-raftctl-with-tls"}},
    {" refuses ", {"check raftctl's password, user and TLS options", "security.md#passwords"}},
    {" stranger members ",
     {"correct the server lines to match raftctl member list", "changes.md#addresses"}},
    {" address ",
     {"make each server listen on the address that the others use for it",
      "runbooks.md#a-name-leads-to-the-wrong-address"}},
    {" promotion ",
     {"enlarge the learner, delete keys, or promote it with --force",
      "membership.md#a-small-server"}},
    {" silent ",
     {"start the unreachable server, or replace it if its host is lost",
      "membership.md#replace-a-dead-server"}},
    {" vote recognised unrecognised ",
     {"put the server's latest data directory back, or run raftctl member readmit",
      "runbooks.md#a-data-directory-is-lost-or-stale"}},
    {" room full not-writable disk-quota ",
     {"free or add disk space, or raise the limit that is named", "runbooks.md#a-disk-is-full"}},
    {" disk stalled damaged ",
     {"check the disk and its other users", "runbooks.md#a-disk-is-corrupt-or-failing"}},
    {" memory memory-quota ",
     {"delete keys, add memory or correct the setting that is named",
      "runbooks.md#memory-is-full"}},
    {" links link old-logs unheard stuck ",
     {"check that the peer runs, both logs, and the firewall, routes and MTU between them",
      "monitoring.md#a-link-is-down"}},
    {" thread busy applied ",
     {"check raftctl slowlog, CPU limits and swapping", "monitoring.md#diagnosis"}},
    {" expiry ",
     {"wait: a restart or transfer only delays the expiry", "specification.md#key-expiry"}},
    {" clock ", {"check the hosts' time synchronisation", "monitoring.md#health-checks"}},
    {" certificate ", {"replace the certificate's files", "security.md#tls"}},
    {" clients ", {"close idle clients, or raise max-clients", "monitoring.md#health-checks"}},
    {" password ", {"make requirepass match the stored password", "security.md#passwords"}},
    {" user-line ",
     {"make the configured user match the stored one", "monitoring.md#health-checks"}},
    {" start-would-fail ",
     {"correct the file and reload it before this server restarts", "changes.md#change-a-setting"}},
    {" restart ",
     {"restart one server at a time, each after raftctl ok-to-stop",
      "monitoring.md#rolling-operations"}},
    {" no-quorum ",
     {"bring back a majority of the voters; force a new cluster only if they are permanently lost",
      "runbooks.md#a-majority-is-lost"}},
    {" leader no-leader not-followed ",
     {"if a server stays without a leader, run raftctl why leader", "monitoring.md#diagnosis"}},
};

/* A deployment's files are changed in its directory: an install refuses edits on a host. */
static const struct {
    const char *topic;
    const char *step;
} deployed_steps[] = {
    {"members", IN_DEPLOYMENT("make the server lines match raftctl member list")},
    {"certificate", IN_DEPLOYMENT("run raftctl deploy renew .")},
    {"password", IN_DEPLOYMENT("write the cluster's password to the file \"password\"")},
    {"user-line", IN_DEPLOYMENT("correct or delete the user line")},
    {"clients", "close idle clients; or " IN_DEPLOYMENT("raise max-clients")},
    {"start-would-fail", "do not restart it; " IN_DEPLOYMENT("correct cluster.conf")},
    {"restart", "run raftctl deploy apply . in the deployment's directory, which restarts one "
                "server at a time"},
};

static const struct advice *advice_for_topic(const char *topic)
{
    char word[32];
    (void)snprintf(word, sizeof(word), " %s ", topic);
    for (size_t i = 0; i < ARRAY_LENGTH(rows); i++) {
        if (strstr(rows[i].words, word) != NULL)
            return &rows[i].advice;
    }
    return NULL;
}

const struct advice *advice_for_tls(const char *refusal)
{
    if (strstr(refusal, "its certificate is for") != NULL)
        return advice_for_topic("tls-name");
    if (strstr(refusal, "does not offer TLS") != NULL)
        return advice_for_topic("tls-off");
    if (strstr(refusal, "TLS only") != NULL || strstr(refusal, "issuer certificate") != NULL ||
        strstr(refusal, "self-signed") != NULL)
        return advice_for_topic("tls-ca");
    return NULL;
}

const struct advice *advice_for_reason(const struct reason *reason)
{
    if (reason->kind == REASON_REFUSES && advice_for_tls(reason->text) != NULL)
        return advice_for_tls(reason->text);
    const char *topic = reason->check[0] != '\0' ? reason->check : reason_word(reason->kind);
    if (strcmp(reason->text, HEALTH_CORRUPT) == 0) /* shares its check and kind with divergence */
        topic = "corrupt";
    if (strncmp(reason->text, NEXT_START_FAILS, strlen(NEXT_START_FAILS)) == 0)
        topic = "start-would-fail";
    if (strcmp(topic, "password") == 0 && strstr(reason->text, "requirepass is not") == NULL)
        topic = "user-line";
    return advice_for_topic(topic);
}

const char *advice_step(const struct reason *reason)
{
    const struct advice *advice = advice_for_reason(reason);
    if (reason->step[0] != '\0' || advice == NULL)
        return reason->step;
    for (size_t i = 0; i < ARRAY_LENGTH(deployed_steps); i++) {
        if (installation_kind() == INSTALLATION_DEPLOYED &&
            advice == advice_for_topic(deployed_steps[i].topic))
            return deployed_steps[i].step;
    }
    return advice->step;
}

static bool repeats_step(const struct reasons *reasons, u32 position)
{
    for (u32 i = 0; i < position; i++) {
        if (strcmp(advice_step(&reasons->list[i]), advice_step(&reasons->list[position])) == 0)
            return true;
    }
    return false;
}

void advice_print(const struct reasons *reasons)
{
    for (size_t row = 0; row < ARRAY_LENGTH(rows); row++) {
        const struct advice *advice = &rows[row].advice;
        for (u32 i = 0; i < reasons->count; i++) {
            if (advice_for_reason(&reasons->list[i]) == advice && !repeats_step(reasons, i))
                printf("next: %s (see %s)\n", advice_step(&reasons->list[i]), advice->runbook);
        }
    }
}
