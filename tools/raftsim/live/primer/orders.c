/* orders.c - the part of the scenario language that applies to the primer. */
#include <stdlib.h>

#include "tools/raftsim/live/primer/inside.h"

/* ---- the header ---- */

/* Reads FILE:LINE. Returns false unless that line has a switch. */
static bool find_switch(const char *place, u32 *file, u32 *line)
{
    for (const struct primer_switch *each = primer_switches; each->place != NULL; each++) {
        if (strcmp(each->place, place) == 0) {
            *file = each->file;
            *line = each->line;
            return true;
        }
    }
    return false;
}

enum error_code driver_check_header(const struct scenario *scenario, const char *header,
                                    struct error *error)
{
    u32 file, line;
    for (; *header != '\0'; header = strchr(header, '\n') + 1) {
        char word[32] = " ";
        if (sscanf(header, "%*[ \t]%29[^ \t\r\n#]", word + 1) < 1 &&
            sscanf(header, "%29[^ \t\r\n#]", word + 1) < 1)
            continue;
        word[strlen(word)] = ' ';
        if (strstr(" primer cluster design seed latency ", word) == NULL)
            return error_set(error, ERROR_FORMAT,
                             "%s: the primer has no setting%sin its header, expected only cluster, "
                             "design, seed and latency",
                             scenario->file, word);
    }
    if (scenario->servers > SERVERS_MAX)
        return error_set(error, ERROR_FORMAT, "%s: too many servers, expected at most %d",
                         scenario->file, SERVERS_MAX);
    if (scenario->design != SCENARIO_PER_STATE && scenario->design != SCENARIO_DISPATCH)
        return error_set(error, ERROR_FORMAT,
                         "%s: the primer has no design %s, expected per-state or dispatch",
                         scenario->file, scenario_design_word(scenario->design));
    if (scenario->struck != NULL && !find_switch(scenario->struck, &file, &line))
        return error_set(error, ERROR_FORMAT,
                         "%s: %.60s is not a line that can be struck out, expected FILE:LINE of a "
                         "statement or a condition",
                         scenario->file, scenario->struck);
    return ERROR_NONE;
}

static void heal(struct driver *driver)
{
    for (u32 from = 1; from <= driver->count; from++) {
        for (u32 to = 1; to <= driver->count; to++) {
            struct route *route = &driver->nodes[from].routes[to];
            *route = (struct route){
                .packet_count = route->packet_count, .latency = driver->latency, .rng = route->rng};
        }
    }
}

struct driver *driver_create(const struct scenario *scenario, const struct play_options *options)
{
    struct driver *driver = calloc(1, sizeof(*driver));
    ASSERT(driver != NULL);
    driver->options = *options;
    driver->latency = scenario->latency;
    driver->count = scenario->servers;
    if (scenario->struck != NULL)
        ASSERT(find_switch(scenario->struck, &driver->struck_file, &driver->struck_line));
    fiber_init_thread(&driver->fiber);
    heal(driver);
    struct rng seeds;
    rng_init(&seeds, options->seed);
    for (u32 id = 1; id <= driver->count; id++) {
        rng_init(&driver->nodes[id].rng, rng_next(&seeds));
        for (u32 to = 0; to <= driver->count; to++)
            rng_init(&driver->nodes[id].routes[to].rng, rng_next(&seeds));
        driver_boot(driver, id);
    }
    return driver;
}

void driver_destroy(struct driver *driver)
{
    for (u32 id = 1; id <= driver->count; id++) {
        driver_halt(driver, id);
        free(driver->nodes[id].process);
    }
    while (driver->packet_count > 0)
        free(driver_take_packet(driver, 0));
    fiber_deinit_thread(&driver->fiber);
    fiber_pool_deinit(&driver->pool);
    free(driver);
}

const struct driver_status *driver_status(const struct driver *driver)
{
    return &driver->status;
}

/* ---- statements ---- */

static void reject(struct driver *driver, const struct statement *statement, const char *why)
{
    driver_fail(driver, "action", "%s: %s", statement->text, why);
}

u32 driver_leader(const struct driver *driver)
{
    u32 leader = NOBODY;
    u64 term = 0;
    for (u32 id = 1; id <= driver->count; id++) {
        const struct process_state *process = driver->nodes[id].process;
        if (process->is_up && !process->is_paused && process->state == LEADER &&
            process->server.storage.current_term >= term) {
            leader = id;
            term = process->server.storage.current_term;
        }
    }
    return leader;
}

/* Returns a set with bit ID - 1 for each server. */
static u32 resolve(struct driver *driver, const struct statement *statement,
                   struct server_list list)
{
    u32 all = (1U << driver->count) - 1, leader = (1U << driver_leader(driver)) >> 1;
    if (list.randoms != 0 || (list.words & (SERVERS_MAJORITY | SERVERS_MINORITY)) != 0)
        reject(driver, statement, "with the primer, expected IDs, all, leader or followers");
    if ((list.words & SERVERS_LEADER) != 0 && leader == 0)
        reject(driver, statement, "there is no leader");
    return list.numbers | (list.words & SERVERS_ALL ? all : 0) |
           (list.words & SERVERS_LEADER ? leader : 0) |
           (list.words & SERVERS_FOLLOWERS ? all & ~leader : 0);
}

static bool has(u32 set, u32 id)
{
    return (set >> (id - 1) & 1) != 0;
}

static void disturb(struct driver *driver, const struct statement *statement, u32 from, u32 to)
{
    u64 nth = 0;
    for (u32 i = 0; i < driver->packet_count; i++) {
        struct packet *packet = driver->packets[i];
        if (packet->message.from != from || packet->message.to != to ||
            packet->arrives_ns < driver->status.now_ns || ++nth < statement->count)
            continue;
        packet->arrives_ns += statement->time_ns;
        if (statement->kind == STATEMENT_DROP)
            free(driver_take_packet(driver, i));
        return;
    }
    reject(driver, statement, "no such message is in flight");
}

static void act_on_route(struct driver *driver, const struct statement *statement, u32 from, u32 to)
{
    struct route *route = &driver->nodes[from].routes[to];
    if (statement->kind == STATEMENT_DELAY)
        route->latency = statement->delay;
    else if (statement->kind == STATEMENT_LOSS)
        route->loss_ppm = statement->ppm;
    else if (statement->kind == STATEMENT_DUPLICATE)
        route->duplicate_ppm = statement->ppm;
    else if (statement->kind == STATEMENT_DROP || statement->kind == STATEMENT_POSTPONE)
        disturb(driver, statement, from, to);
    else
        route->is_cut = statement->kind != STATEMENT_JOIN;
}

/* An empty `to` means all links of the servers in `from`, in both directions. */
static void act_on_routes(struct driver *driver, const struct statement *statement, u32 from,
                          u32 to)
{
    for (u32 one = 1; one <= driver->count; one++) {
        for (u32 other = 1; other <= driver->count; other++) {
            if (one != other &&
                (to != 0 ? has(from, one) && has(to, other) : has(from, one) || has(from, other)))
                act_on_route(driver, statement, one, other);
        }
    }
}

static void partition(struct driver *driver, const struct statement *statement)
{
    u32 sides[SERVERS_MAX + 1] = {0}; /* the servers that no group names are on side 0 */
    for (u32 i = 0; i < statement->group_count; i++) {
        u32 group = resolve(driver, statement, statement->groups[i]);
        for (u32 id = 1; id <= driver->count; id++)
            sides[id] = has(group, id) ? i + 1 : sides[id];
    }
    for (u32 from = 1; from <= driver->count; from++) {
        for (u32 to = 1; to <= driver->count; to++)
            driver->nodes[from].routes[to].is_cut = sides[from] != sides[to];
    }
}

static void act_on_server(struct driver *driver, const struct statement *statement, u32 id)
{
    struct node *node = &driver->nodes[id];
    struct process_state *process = node->process;
    if (statement->kind == STATEMENT_RESUME && process->is_paused)
        process->resumed_ns = driver->status.now_ns;
    if (statement->kind == STATEMENT_RESTART)
        driver_boot(driver, id);
    else if (statement->kind == STATEMENT_DISK)
        node->sync_ns = statement->disk == DISK_SLOW ? statement->time_ns : 0;
    else if (statement->kind == STATEMENT_PAUSE || statement->kind == STATEMENT_RESUME)
        process->is_paused = process->is_up && statement->kind == STATEMENT_PAUSE;
    else if (statement->kind != STATEMENT_TIMEOUT)
        driver_halt(driver, id);
    else if (process->state != LEADER)
        node->clock_ns = u64_max(node->clock_ns, process->server.election_deadline_ms * NS_PER_MS);
}

static void send_command(struct driver *driver, const struct statement *statement)
{
    const struct scenario_command *command = &statement->command;
    bool is_set = command->operation == OPERATION_SET;
    u32 via =
        resolve(driver, statement,
                server_list_is_empty(&command->via) ? (struct server_list){.words = SERVERS_LEADER}
                                                    : command->via);
    if (!is_set && command->operation != OPERATION_GET)
        reject(driver, statement, "the primer's only commands are set and get");
    if (driver->call_count == CALLS_MAX)
        reject(driver, statement, "this run has had 200 commands; start a new cluster");
    if (driver->status.failure.property != NULL)
        return;
    struct call *call = &driver->calls[driver->call_count++];
    Command *own = &call->client.command;
    *call = (struct call){.to = 1 + (u32)__builtin_ctz(via), .sent_ns = driver->status.now_ns};
    own->operation = is_set ? SET : GET;
    (void)snprintf(call->name, sizeof(call->name), "%s", statement->client);
    (void)snprintf(own->key, sizeof(own->key), "%s", command->key);
    (void)snprintf(own->value, sizeof(own->value), "%s", is_set ? command->value : "");
}

/* Each command has a client of its own, and goes to the server that leads now. */
static void send_load(struct driver *driver, const struct statement *statement)
{
    u32 leader = driver_leader(driver);
    u64 gap_ns = NS_PER_S / statement->per_second;
    u64 count = (statement->time_ns + gap_ns - 1) / gap_ns;
    if (leader == NOBODY)
        reject(driver, statement, "there is no leader");
    if (count > CALLS_MAX - driver->call_count)
        reject(driver, statement, "a run of the primer has at most 200 commands");
    for (u64 i = 0; i < count && driver->status.failure.property == NULL; i++) {
        struct call *call = &driver->calls[driver->call_count++];
        *call = (struct call){.client.command = {.operation = SET, .key = "n"},
                              .to = leader,
                              .sent_ns = driver->status.now_ns + i * gap_ns};
        (void)snprintf(call->client.command.value, sizeof(call->client.command.value), "%u",
                       (unsigned)i + 1);
    }
}

static bool is_answered(const struct driver *driver, const struct expectation *expected)
{
    static const char *const kinds[] = {[SAYS_OK] = "ok",
                                        [SAYS_ERROR] = "error",
                                        [SAYS_MOVED] = "moved",
                                        [SAYS_TIMEOUT] = "unknown"};
    for (u32 i = driver->call_count; i-- > 0;) {
        const struct call *call = &driver->calls[i];
        if (expected->client == NULL || strcmp(call->name, expected->client) == 0)
            return call->phase == CALL_DONE &&
                   (expected->answer == SAYS_TEXT
                        ? strcmp(call->client.reply, expected->text)
                        : strcmp(call->kind, kinds[expected->answer])) == 0;
    }
    return false;
}

static bool holds_on(const struct process_state *process, const struct expectation *expected)
{
    static const enum raft_state states[] = {RAFT_FOLLOWER, RAFT_CANDIDATE, RAFT_LEADER};
    if (expected->kind == EXPECT_STATE)
        return process->is_up && states[process->state] == expected->state;
    if (expected->kind == EXPECT_VALUE) {
        const char *value = driver_value(process, expected->key);
        return value != NULL && expected->text != NULL ? strcmp(value, expected->text) == 0
                                                       : value == expected->text;
    }
    bool is_same = process->server.storage.last_index == expected->term_count;
    for (u32 i = 0; is_same && i < expected->term_count; i++)
        is_same = process->log[i + 1].term == expected->terms[i];
    return is_same;
}

static void expect(struct driver *driver, const struct statement *statement)
{
    const struct expectation *expected = &statement->expectation;
    u32 who = resolve(driver, statement, expected->who);
    bool is_of_servers = expected->kind == EXPECT_STATE || expected->kind == EXPECT_LOG ||
                         (expected->kind == EXPECT_VALUE && who != 0);
    if (!is_of_servers && expected->kind != EXPECT_ANSWER) {
        reject(driver, statement, "with the primer, expected state, log, answer or value ... on");
        return;
    }
    bool holds = is_of_servers || is_answered(driver, expected);
    for (u32 id = 1; is_of_servers && id <= driver->count; id++)
        holds = holds && (!has(who, id) || holds_on(driver->nodes[id].process, expected));
    if (holds == expected->contrary)
        driver_fail(driver, "expectation", "%s", statement->text);
}

void driver_play(struct driver *driver, const struct statement *statement)
{
    view_tell(driver, "Scenario", 0, "%s", statement->text);
    if (statement->kind == STATEMENT_AFTER) /* by 0 ms: a session allows no other */
        statement = statement->inner;
    u32 who = resolve(driver, statement, statement->who);
    if (statement->kind == STATEMENT_DISK && statement->disk != DISK_SLOW &&
        statement->disk != DISK_HEAL) {
        reject(driver, statement, "with the primer, expected slow=TIME or heal");
        return;
    }
    switch ((int)statement->kind) {
    case STATEMENT_LOAD:
        send_load(driver, statement);
        break;
    case STATEMENT_EXPECT:
        expect(driver, statement);
        break;
    case STATEMENT_ASYNC:
        send_command(driver, statement);
        break;
    case STATEMENT_TIMERS:
        driver->timers_off = !statement->on;
        break;
    case STATEMENT_HEAL:
        heal(driver);
        break;
    case STATEMENT_ISOLATE:
        act_on_routes(driver, statement, who, 0);
        break;
    case STATEMENT_PARTITION:
        partition(driver, statement);
        break;
    case STATEMENT_CUT:
    case STATEMENT_JOIN:
    case STATEMENT_DELAY:
    case STATEMENT_LOSS:
    case STATEMENT_DUPLICATE:
    case STATEMENT_DROP:
    case STATEMENT_POSTPONE:
        act_on_routes(driver, statement, resolve(driver, statement, statement->links.from),
                      resolve(driver, statement, statement->links.to));
        break;
    case STATEMENT_DISK:
    case STATEMENT_CRASH:
    case STATEMENT_KILL:
    case STATEMENT_RESTART:
    case STATEMENT_PAUSE:
    case STATEMENT_RESUME:
    case STATEMENT_TIMEOUT:
        for (u32 id = 1; id <= driver->count; id++) {
            if (has(who, id))
                act_on_server(driver, statement, id);
        }
        break;
    default:
        reject(driver, statement,
               "the primer does not have this; choose the server in New cluster");
    }
}
