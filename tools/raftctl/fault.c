/* fault.c - see fault.h.
 *
 * The words are those of the scenarios (tools/lib/scenario/scenario.h), so that what was tried by
 * hand can be written down and played. Each server is told what happens to its clocks and to the
 * messages that it sends: all of it, each time. */
#include "tools/raftctl/fault.h"

#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/memory.h"
#include "common/skew.h"
#include "tools/lib/explain/judge.h"
#include "tools/lib/scenario/scenario.h"
#include "tools/raftctl/subcommand.h"

static struct {
    char fault[FAULT_TEXT_SIZE]; /* the arguments, joined by spaces */
} options;

/* A server, and what it does to messages. */
struct party {
    const struct target *target;
    server_id id;
    struct faults faults;
};

struct network {
    const struct raftctl *raftctl;
    struct party parties[SERVERS_MAX];
    u32 count;
    server_id leader; /* SERVER_NONE: nobody is known to lead */
};

/* ---- what there is ---- */

static enum error_code read_faults(const struct raftctl *raftctl, struct party *party,
                                   struct error *error)
{
    const char *words[] = {"CONFIG", "GET", "fault"};
    struct answer *reply;
    enum error_code code = ask_one(party->target, raftctl->timeout_ns, 3, words, &reply, error);
    if (code != ERROR_NONE)
        return code;
    if (reply->kind == VALUE_ARRAY && reply->count == 2 && reply->items[1].kind == VALUE_BYTES) {
        char *found[CONFIG_WORDS_MAX];
        size_t count;
        char *text = memory_copy_string(reply->items[1].text);
        code = config_split_words(text, found, CONFIG_WORDS_MAX, &count, error);
        if (code == ERROR_NONE)
            code = faults_parse(found, count, &party->faults, error);
        memory_free(text);
    } else {
        code = error_set(error, ERROR_UNAVAILABLE, "%s does not report the setting \"fault\"",
                         party->target->address);
    }
    answer_free(reply);
    return code;
}

static enum error_code look(struct raftctl *raftctl, struct network *network, struct error *error)
{
    ask_members(raftctl);
    const struct target *leader = ask_leader(raftctl);
    network->raftctl = raftctl;
    network->leader = leader != NULL ? leader->answered_id : SERVER_NONE;
    for (u32 i = 0; i < raftctl->target_count; i++) {
        const struct target *target = &raftctl->targets[i];
        if (!target_is_valid(target))
            continue;
        struct party *party = &network->parties[network->count++];
        *party = (struct party){.target = target, .id = target->answered_id};
        enum error_code code = read_faults(raftctl, party, error);
        if (code != ERROR_NONE)
            return code;
    }
    return network->count > 0 ? ERROR_NONE : no_leader_error(raftctl, error);
}

/* A server that is not running has no faults. One that is frozen or unreachable may have some. */
static enum error_code check_none_missed(const struct raftctl *raftctl, struct error *error)
{
    for (u32 i = 0; i < raftctl->target_count; i++) {
        const struct target *target = &raftctl->targets[i];
        if (!target_is_valid(target) && strstr(target->trouble, strerror(ECONNREFUSED)) == NULL)
            return error_set(error, ERROR_UNAVAILABLE,
                             "the faults of the server at %s are unknown and unchanged: %s",
                             target->address, target->trouble);
    }
    return ERROR_NONE;
}

/* ---- who is meant ---- */

static u32 bit_of(server_id id)
{
    return 1U << (id - 1);
}

static u32 everybody(const struct network *network)
{
    u32 all = 0;
    for (u32 i = 0; i < network->count; i++)
        all |= bit_of(network->parties[i].id);
    return all;
}

/* The smallest majority, the leader in it. */
static u32 majority(const struct network *network)
{
    u32 chosen = network->leader != SERVER_NONE ? bit_of(network->leader) : 0;
    u32 wanted = network->count / 2 + 1;
    for (u32 i = 0; i < network->count && (u32)__builtin_popcount(chosen) < wanted; i++)
        chosen |= bit_of(network->parties[i].id);
    return chosen;
}

static u32 random_others(const struct network *network, u32 chosen, u32 count)
{
    struct rng rng;
    rng_init(&rng, rng_entropy());
    u32 left = everybody(network) & ~chosen;
    for (; count > 0 && left != 0; count--) {
        u32 skip = (u32)rng_range(&rng, 0, (u64)__builtin_popcount(left) - 1);
        u32 rest = left;
        while (skip-- > 0)
            rest &= rest - 1;
        chosen |= rest & -rest;
        left &= ~(rest & -rest);
    }
    return chosen;
}

/* Errors: ERROR_UNAVAILABLE, there is no leader, or a server that was named does not answer. */
static enum error_code resolve(const struct network *network, const struct server_list *list,
                               u32 *set, struct error *error)
{
    u32 all = everybody(network);
    u32 leader = network->leader != SERVER_NONE ? bit_of(network->leader) : 0;
    if ((list->words & (SERVERS_LEADER | SERVERS_FOLLOWERS)) != 0 && leader == 0)
        return no_leader_error(network->raftctl, error);
    *set = list->numbers;
    if ((list->words & SERVERS_ALL) != 0)
        *set |= all;
    if ((list->words & SERVERS_LEADER) != 0)
        *set |= leader;
    if ((list->words & SERVERS_FOLLOWERS) != 0)
        *set |= all & ~leader;
    if ((list->words & SERVERS_MAJORITY) != 0)
        *set |= majority(network);
    if ((list->words & SERVERS_MINORITY) != 0)
        *set |= all & ~majority(network);
    *set = random_others(network, *set, list->randoms);
    if ((*set & ~all) != 0)
        return error_set(error, ERROR_UNAVAILABLE, "server %d is unreachable",
                         __builtin_ctz(*set & ~all) + 1);
    return ERROR_NONE;
}

/* ---- what happens to whom ---- */

/* The fault of one link, which is there from now on. */
static struct link_fault *link_of(struct party *from, server_id to)
{
    struct faults *faults = &from->faults;
    for (u32 i = 0; i < faults->count; i++) {
        if (faults->links[i].to == to)
            return &faults->links[i];
    }
    faults->links[faults->count] = (struct link_fault){.to = to};
    return &faults->links[faults->count++];
}

static void change_link(struct link_fault *fault, const struct statement *order)
{
    switch ((int)order->kind) {
    case STATEMENT_CUT:
        fault->cut = true;
        break;
    case STATEMENT_JOIN:
        fault->cut = false;
        break;
    case STATEMENT_DELAY:
        fault->delay = (struct quantity_range){order->delay.min_ns, order->delay.max_ns};
        break;
    case STATEMENT_LOSS:
        fault->loss = order->ppm;
        break;
    case STATEMENT_DUPLICATE:
        fault->duplicate = order->ppm;
        break;
    case STATEMENT_REORDER:
        fault->reorder = order->ppm;
        break;
    case STATEMENT_CORRUPT:
        fault->corrupt = order->ppm;
        break;
    default:
        UNREACHABLE();
    }
}

static void change_links(struct network *network, const struct statement *order, u32 from, u32 to)
{
    for (u32 i = 0; i < network->count; i++) {
        struct party *party = &network->parties[i];
        for (u32 j = 0; j < network->count && (from & bit_of(party->id)) != 0; j++) {
            server_id other = network->parties[j].id;
            if (other != party->id && (to & bit_of(other)) != 0)
                change_link(link_of(party, other), order);
        }
    }
}

static enum error_code change_named(struct network *network, const struct statement *order,
                                    struct error *error)
{
    u32 from;
    u32 to;
    enum error_code code = resolve(network, &order->links.from, &from, error);
    if (code != ERROR_NONE)
        return code;
    if (!server_list_is_empty(&order->links.to)) {
        code = resolve(network, &order->links.to, &to, error);
        if (code == ERROR_NONE)
            change_links(network, order, from, to);
        return code;
    }
    u32 all = everybody(network);
    change_links(network, order, from, all);
    change_links(network, order, all & ~from, from);
    return ERROR_NONE;
}

static const struct statement cut = {.kind = STATEMENT_CUT};
static const struct statement join = {.kind = STATEMENT_JOIN};

static void separate(struct network *network, u32 group)
{
    u32 others = everybody(network) & ~group;
    change_links(network, &cut, group, others);
    change_links(network, &cut, others, group);
    change_links(network, &join, group, group);
}

/* Who is in no group is in one with the rest. */
static enum error_code partition(struct network *network, const struct statement *order,
                                 struct error *error)
{
    u32 rest = everybody(network);
    for (u32 i = 0; i < order->group_count; i++) {
        u32 group;
        enum error_code code = resolve(network, &order->groups[i], &group, error);
        if (code != ERROR_NONE)
            return code;
        separate(network, group);
        rest &= ~group;
    }
    separate(network, rest);
    return ERROR_NONE;
}

/* Each hears the one before it and the one behind it. */
static void make_ring(struct network *network)
{
    u32 count = network->count;
    for (u32 i = 0; i < count; i++) {
        u32 self = bit_of(network->parties[i].id);
        u32 next = bit_of(network->parties[(i + 1) % count].id);
        u32 before = bit_of(network->parties[(i + count - 1) % count].id);
        change_links(network, &cut, self, everybody(network) & ~(next | before));
        change_links(network, &join, self, next | before);
    }
}

/* One alone hears both halves. */
static void make_bridge(struct network *network, u32 bridge)
{
    u32 others = everybody(network) & ~bridge;
    u32 half = 0;
    while (__builtin_popcount(half) < __builtin_popcount(others) / 2)
        half |= (others & ~half) & -(others & ~half);
    change_links(network, &cut, half, others & ~half);
    change_links(network, &cut, others & ~half, half);
}

/* Jumps add up. */
static void change_clocks(struct network *network, const struct statement *order, u32 who)
{
    for (u32 i = 0; i < network->count; i++) {
        struct clock_fault *clock = &network->parties[i].faults.clock;
        if ((who & bit_of(network->parties[i].id)) == 0)
            continue;
        clock->jump_ns += order->jump_ns;
        if (order->jump_ns == 0)
            clock->rate_ppm = order->ppm == CLOCK_RATE_TRUE ? 0 : order->ppm;
    }
}

static enum error_code change(struct network *network, const struct statement *order,
                              struct error *error)
{
    u32 who = 0;
    enum error_code code = resolve(network, &order->who, &who, error);
    if (code != ERROR_NONE)
        return code;
    switch ((int)order->kind) {
    case STATEMENT_PARTITION:
        return partition(network, order, error);
    case STATEMENT_ISOLATE:
        separate(network, who);
        for (; who != 0; who &= who - 1) /* from each other, too */
            separate(network, who & -who);
        return ERROR_NONE;
    case STATEMENT_BRIDGE:
        make_bridge(network, who);
        return ERROR_NONE;
    case STATEMENT_RING:
        make_ring(network);
        return ERROR_NONE;
    case STATEMENT_HEAL:
        for (u32 i = 0; i < network->count; i++)
            network->parties[i].faults = (struct faults){0};
        return ERROR_NONE;
    case STATEMENT_CLOCK:
        change_clocks(network, order, who);
        return ERROR_NONE;
    case STATEMENT_CUT:
    case STATEMENT_JOIN:
    case STATEMENT_DELAY:
    case STATEMENT_LOSS:
    case STATEMENT_DUPLICATE:
    case STATEMENT_REORDER:
    case STATEMENT_CORRUPT:
        return change_named(network, order, error);
    default:
        return error_set(
            error, ERROR_USAGE,
            "%s: only network and clock faults are supported: partition, isolate, cut, join, ring, "
            "bridge, delay, loss, duplicate, reorder, corrupt, clock, heal",
            order->text);
    }
}

/* ---- orders ---- */

/* `1 to 3` is `1 -> 3`, of which a shell would make something else. */
static void write_order(const char *words, struct buffer *text)
{
    const char *to = strstr(words, " to ");
    if (to == NULL)
        buffer_append_string(text, words);
    else
        buffer_append_format(text, "%.*s -> %s", (int)(to - words), words, to + 4);
}

/* There is but one line, which the user has just written: its place says nothing. */
static enum error_code without_place(struct error *error)
{
    const char *rest = strstr(error->text, ": ");
    if (rest != NULL)
        memmove(error->text, rest + 2, strlen(rest + 2) + 1);
    error->code = ERROR_USAGE;
    return error->code;
}

static enum error_code parse_order(const struct network *network, const char *words,
                                   struct scenario **scenario, struct error *error)
{
    struct buffer text;
    buffer_init(&text);
    u32 all = everybody(network);
    buffer_append_format(&text, "cluster %d\n", 32 - __builtin_clz(all));
    write_order(words, &text);
    enum error_code code =
        scenario_parse((const char *)text.data, text.size, "fault", scenario, error);
    buffer_deinit(&text);
    return code == ERROR_NONE ? code : without_place(error);
}

static enum error_code tell(const struct raftctl *raftctl, struct party *party, struct error *error)
{
    struct faults *faults = &party->faults;
    u32 kept = 0;
    for (u32 i = 0; i < faults->count; i++) {
        if (fault_is_any(&faults->links[i]))
            faults->links[kept++] = faults->links[i];
    }
    faults->count = kept;
    struct buffer text;
    buffer_init(&text);
    faults_format(faults, &text);
    buffer_append(&text, "", 1);
    const char *words[] = {"CONFIG", "SET", "fault", (const char *)text.data};
    struct answer *reply;
    enum error_code code = ask_one(party->target, raftctl->timeout_ns, 4, words, &reply, error);
    if (code == ERROR_NONE)
        answer_free(reply);
    buffer_deinit(&text);
    return code;
}

/* Returns whether anything is wrong with it. */
static bool show_clock(const struct party *party)
{
    struct buffer text;
    buffer_init(&text);
    faults_format_clock(&party->faults.clock, &text);
    bool any = text.size > 0;
    if (any)
        printf("%u %.*s\n", party->id, (int)text.size, (const char *)text.data);
    buffer_deinit(&text);
    return any;
}

static void show(const struct network *network, bool is_complete)
{
    bool any = false;
    for (u32 i = 0; i < network->count; i++) {
        const struct party *party = &network->parties[i];
        any = show_clock(party) || any;
        for (u32 j = 0; j < party->faults.count; j++) {
            struct faults one = {.count = 1, .links = {party->faults.links[j]}};
            struct buffer text;
            buffer_init(&text);
            faults_format(&one, &text);
            printf("%u -> %.*s\n", party->id, (int)text.size, (const char *)text.data);
            buffer_deinit(&text);
            any = true;
        }
    }
    if (!any && is_complete)
        printf("no faults\n");
}

/* `network` is given what is in force then. */
static enum error_code carry_out(struct raftctl *raftctl, const char *text, struct network *network,
                                 struct error *error)
{
    struct scenario *scenario = NULL;
    enum error_code code = look(raftctl, network, error);
    bool orders = text[0] != '\0' && strcmp(text, "status") != 0;
    if (code != ERROR_NONE || !orders)
        return code;
    code = parse_order(network, text, &scenario, error);
    for (const struct statement *order = scenario != NULL ? scenario->first : NULL;
         order != NULL && code == ERROR_NONE; order = order->next)
        code = change(network, order, error);
    for (u32 i = 0; i < network->count && code == ERROR_NONE; i++)
        code = tell(raftctl, &network->parties[i], error);
    if (scenario != NULL)
        scenario_destroy(scenario);
    return code;
}

enum error_code fault_order(struct raftctl *raftctl, const char *text, struct error *error)
{
    struct network network = {0};
    enum error_code code = carry_out(raftctl, text, &network, error);
    return code == ERROR_NONE ? check_none_missed(raftctl, error) : code;
}

static enum error_code fault_run(struct raftctl *raftctl, struct error *error)
{
    struct network network = {0};
    enum error_code code = carry_out(raftctl, options.fault, &network, error);
    if (code != ERROR_NONE)
        return code;
    code = check_none_missed(raftctl, error);
    show(&network, code == ERROR_NONE);
    return code;
}

static error_t parse_option(int key, char *value, struct argp_state *state)
{
    if (key == ARGP_KEY_INIT) {
        state->child_inputs[0] = state->input;
        return 0;
    }
    if (key != ARGP_KEY_ARG)
        return ARGP_ERR_UNKNOWN;
    size_t used = strlen(options.fault);
    size_t left = sizeof(options.fault) - used;
    if ((size_t)snprintf(options.fault + used, left, "%s%s", used > 0 ? " " : "", value) >= left)
        argp_error(state, "too many arguments");
    return 0;
}

const struct subcommand fault_command = {
    .name = "fault",
    .summary = "inject network and clock faults",
    .run = fault_run,
    .argp = {
        .parser = parse_option,
        .args_doc = "[status]\npartition 1,2 / 3,4,5\nisolate leader\ncut 1 to 3\njoin 1 to "
                    "3\nring\nbridge 3\n"
                    "delay all 5ms..20ms\nloss 2 to 4 10%\nduplicate all 2%\nreorder all "
                    "10%\ncorrupt 2 1%\n"
                    "clock 2 rate 1.2\n-- clock 2 jump -10s\nheal",
        .doc =
            "Inject, list or clear network and clock faults in a test cluster.\v"
            "The servers must run with --allow-faults. The syntax is that of raftsim scenarios. "
            "Name "
            "servers by ID, or as leader, followers, majority, minority, random or all. Client "
            "connections are unaffected. A server that is not running is skipped.\n\n"
            "Exit status: 0 success; 69 a server is unreachable or does not allow faults; 64 usage "
            "error; 78 invalid configuration.",
        .children = connection_options}};
