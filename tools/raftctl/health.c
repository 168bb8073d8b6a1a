/* health.c - `raftctl health`: whether servers serve as they should, for scripts.
 *
 * A server says itself how it is (RAFT.HEALTH), also while its disk does not answer. */
#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "common/clock.h"
#include "common/memory.h"
#include "tools/lib/explain/advice.h"
#include "tools/raftctl/assessment.h"
#include "tools/raftctl/subcommand.h"

static struct {
    bool voter; /* the server must also be a caught-up voter */
    u64 wait_ns;
} options;

enum { AGAIN_MS = 200 }; /* pause between two rounds of --wait */

static struct buffer output; /* of the latest round */

/* "disk:warn the disk is slow" as "  disk    warn  the disk is slow"; nothing for what is ok. */
static void print_check(const char *line, size_t size)
{
    const char *verdict = memchr(line, ':', size);
    if (verdict == NULL ||
        (strncmp(verdict, ":warn ", 6) != 0 && strncmp(verdict, ":fail ", 6) != 0))
        return;
    buffer_append_format(&output, "  %-10.*s  %.4s  %.*s\n", (int)(verdict - line), line,
                         verdict + 1, (int)(size - (size_t)(verdict + 6 - line)), verdict + 6);
}

/* A server cannot tell that its replies are lost while its connections stay open. */
static bool is_unheard(const struct target *target, const struct target *leader)
{
    return leader != NULL && target_is_valid(target) && target->leader == leader->answered_id &&
           stalled_ms(target) == 0 && !answers_leader(target, leader);
}

/* Whether the server is healthy. With full disks, it can be ready although a check fails. */
static bool print_health(const struct target *target, const char *text, bool lacks_vote,
                         bool unheard)
{
    bool ready = !lacks_vote && !unheard && strstr(text, "\r\nready:1\r\n") != NULL;
    bool fails = strstr(text, ":fail ") != NULL;
    buffer_append_format(&output, "%s %s\n", target->address,
                         !ready  ? "NOT READY"
                         : fails ? "DEGRADED"
                                 : "ready");
    if (unheard)
        buffer_append_format(
            &output, "  replies     fail  the leader receives no replies from this server\n");
    if (lacks_vote)
        buffer_append_format(&output,
                             "  voter       fail  this server has no vote, or has not caught up\n");
    for (const char *at = text; *at != '\0';) {
        size_t size = strcspn(at, "\r\n");
        print_check(at, size);
        at += size + strspn(at + size, "\r\n");
    }
    return ready && !fails;
}

static bool is_meant(const struct raftctl *raftctl, const struct target *target)
{
    u64 id = 0;
    if (raftctl->where == NULL)
        return true;
    return quantity_parse_u64(raftctl->where, &id) ? target_known_id(target) == id
                                                   : strcmp(target->address, raftctl->where) == 0;
}

static bool ask_health(const struct raftctl *raftctl, struct target *target,
                       const struct target *leader)
{
    const char *words[] = {"RAFT.HEALTH"};
    struct error error = {0};
    struct answer *reply;
    memory_free(target->health);
    target->health = NULL;
    if (ask_one(target, raftctl->timeout_ns, 1, words, &reply, &error) != ERROR_NONE) {
        buffer_append_format(&output, "%s NOT READY\n  unreachable: %s\n", target->address,
                             error.text);
        return false;
    }
    bool ready = print_health(target, reply->text, options.voter && !is_voting(target),
                              is_unheard(target, leader));
    target->health = memory_copy_string(reply->text);
    answer_free(reply);
    return ready;
}

/* A probe of given addresses, or of one configured server, must not wait for other servers. */
static bool needs_members(const struct raftctl *raftctl)
{
    if (raftctl->where == NULL)
        return raftctl->targets[0].id != SERVER_NONE;
    for (u32 i = 0; i < raftctl->target_count; i++) {
        if (is_meant(raftctl, &raftctl->targets[i]))
            return false;
    }
    return true;
}

/* Adds the members that the file lacks. Returns the leader, whose list is current, or NULL. */
static const struct target *find_members(struct raftctl *raftctl)
{
    ask_follow_members(raftctl, raftctl->target_count);
    ask_members(raftctl);
    return ask_leader(raftctl);
}

static enum error_code check_once(struct raftctl *raftctl, struct reasons *findings,
                                  struct error *error)
{
    u32 asked = 0;
    u32 ready = 0;
    const struct target *leader = NULL;
    if (needs_members(raftctl))
        leader = find_members(raftctl);
    else if (options.voter)
        ask_all(raftctl);
    for (u32 i = 0; i < raftctl->target_count; i++) {
        struct target *target = &raftctl->targets[i];
        if (!is_meant(raftctl, target))
            continue;
        if (leader != NULL && target->id != SERVER_NONE && !is_member(leader, target->id)) {
            buffer_append_format(&output, "%s skipped: server %u is not a member\n",
                                 target->address, target->id);
            continue;
        }
        asked++;
        ready += ask_health(raftctl, target, leader);
        if (target->info != NULL || target->trouble[0] != '\0') { /* it was asked for INFO */
            struct verdict verdict = judge(raftctl);
            explain_server(raftctl, &verdict, target, findings);
        }
        explain_checks(target, findings);
    }
    if (asked == 0)
        return error_set(error, ERROR_USAGE, "%s: there is no such server", raftctl->where);
    if (ready < asked)
        return error_set(error, ERROR_UNAVAILABLE, "%u of %u servers are unhealthy", asked - ready,
                         asked);
    return ERROR_NONE;
}

static enum error_code health_run(struct raftctl *raftctl, struct error *error)
{
    static struct reasons findings; /* large */
    u64 deadline_ns = clock_monotonic_ns() + options.wait_ns;
    enum error_code code;
    while ((code = check_once(raftctl, &findings, error)) != ERROR_NONE &&
           clock_monotonic_ns() < deadline_ns) {
        (void)poll(NULL, 0, AGAIN_MS);
        buffer_clear(&output);
        error_clear(error);
        findings.count = 0;
    }
    if (output.size > 0)
        (void)fwrite(output.data, output.size, 1, stdout);
    buffer_deinit(&output);
    advice_print(&findings);
    return code;
}

enum { OPTION_VOTER = 256, OPTION_WAIT };

static const struct argp_option option_table[] = {
    {"voter", OPTION_VOTER, NULL, 0, "also require a caught-up voter whose vote counts", 0},
    {"wait", OPTION_WAIT, "TIME", OPTION_ARG_OPTIONAL,
     "wait up to TIME for the checks to pass (default: 10s)", 0},
    {0}};

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    if (key == OPTION_VOTER)
        options.voter = true;
    else if (key == OPTION_WAIT)
        options.wait_ns = argument_wait(value, state);
    else
        return parse_server_argument(key, value, state);
    return 0;
}

const struct subcommand health_command = {
    .name = "health",
    .summary = "run health checks",
    .run = health_run,
    .argp = {
        .options = option_table,
        .parser = parse_option,
        .args_doc = "[SERVER]",
        .doc =
            "Run health checks and print any problems.\v"
            "SERVER is an ID or HOST:PORT (default: all members, or the servers given with -s).\n\n"
            "Exit status: 0 healthy, possibly with warnings; 69 a server is unhealthy or "
            "unreachable; 64 "
            "usage error; 78 invalid configuration.",
        .children = connection_options}};
