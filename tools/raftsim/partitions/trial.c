/* trial.c - see trial.h. */
#include "tools/raftsim/partitions/trial.h"

#include <inttypes.h>
#include <string.h>

#include "tools/raftsim/play/scenario_play.h"
#include "tools/raftsim/why.h"

enum {
    SERVED_MS = 1000,    /* a server served if it acknowledged a write in this last part */
    PREFERRED_MS = 5000, /* more than a leader waits for a preferred server */
    REJOIN_MS_MAX = 5000
};

struct trial;

/* The client of one server. */
struct probe {
    struct trial *trial;
    u64 first_ack_ns; /* 0: none */
    u64 last_ack_ns;
};

struct trial {
    const struct pattern *pattern;
    const struct trial_options *options;
    struct buffer text; /* of the scenario so far */
    size_t head_size;
    size_t played_size;
    struct player *player;
    struct cluster *cluster;
    u64 limit_ns; /* of an outage */
    struct probe during[PATTERN_SERVERS_MAX + 1];
    struct probe after[PATTERN_SERVERS_MAX + 1];
    u64 last_ack_ns; /* by any server */
    u64 outage_ns;
};

/* ---- the scenario ---- */

/* The head, with the statements that have not been played. */
static struct scenario *parse_rest(struct trial *trial)
{
    struct buffer text = {0};
    struct scenario *scenario = NULL;
    struct error error = {0};
    buffer_append(&text, trial->text.data, trial->head_size);
    buffer_append(&text, trial->text.data + trial->played_size,
                  trial->text.size - trial->played_size);
    enum error_code code =
        scenario_parse((const char *)text.data, text.size, trial->pattern->name, &scenario, &error);
    ASSERT(code == ERROR_NONE);
    trial->played_size = trial->text.size;
    buffer_deinit(&text);
    return scenario;
}

static void play_rest(struct trial *trial)
{
    struct scenario *scenario = parse_rest(trial);
    player_play(trial->player, scenario->first);
    scenario_destroy(scenario);
}

static void note_progress(struct trial *trial)
{
    u64 now_ns = cluster_now_ns(trial->cluster);
    trial->outage_ns = u64_max(trial->outage_ns, now_ns - trial->last_ack_ns);
    trial->last_ack_ns = now_ns;
}

static void note_reply(void *context, struct client *client)
{
    struct probe *probe = context;
    if (client_answer(client)->kind != ANSWER_OK)
        return;
    note_progress(probe->trial);
    probe->last_ack_ns = probe->trial->last_ack_ns;
    if (probe->first_ack_ns == 0)
        probe->first_ack_ns = probe->last_ack_ns;
}

/* Clients named by `letter` write at every server. Returns the servers that acknowledged a write in
 * the last SERVED_MS. */
static cluster_set write_everywhere(struct trial *trial, char letter, struct probe *probes,
                                    u32 duration_ms)
{
    for (server_id id = 1; id <= trial->pattern->servers; id++) {
        const char name[] = {letter, (char)('0' + id), '\0'};
        probes[id].trial = trial;
        client_watch(cluster_client(trial->cluster, name), note_reply, &probes[id]);
    }
    for (u32 ms = 0; ms < duration_ms; ms += TRIAL_WRITE_EVERY_MS) {
        for (server_id id = 1; id <= trial->pattern->servers; id++)
            buffer_append_format(&trial->text, "async %c%u incr %c%u via %u\n", letter, id, letter,
                                 id, id);
        buffer_append_format(&trial->text, "run %dms\n", TRIAL_WRITE_EVERY_MS);
    }
    play_rest(trial);
    cluster_set served = 0;
    for (server_id id = 1; id <= trial->pattern->servers; id++) {
        if (probes[id].last_ack_ns != 0 &&
            probes[id].last_ack_ns + SERVED_MS * NS_PER_MS >= cluster_now_ns(trial->cluster))
            served |= cluster_set_of(id);
    }
    return served;
}

/* Elects server 1, and commits a write that the lagging servers miss. */
static void prepare_logs(struct trial *trial)
{
    const struct pattern *pattern = trial->pattern;
    buffer_append_string(&trial->text, "timers off\nrun 300ms\ntimeout 1\nrun 200ms\ntimers on\n");
    if (pattern->lagging != 0)
        buffer_append_format(&trial->text, "isolate %u-%u\n", cluster_set_first(pattern->lagging),
                             pattern->servers);
    buffer_append_string(&trial->text, "async first set k a via 1\nrun 40ms\nheal\n");
    play_rest(trial);
    if (cluster_leader(trial->cluster) != 1 ||
        client_answer(cluster_client(trial->cluster, "first"))->kind != ANSWER_OK)
        cluster_fail(trial->cluster, "availability", 0,
                     "server 1 did not lead and commit a write before the partition");
}

static void break_links(struct trial *trial)
{
    const struct pattern *pattern = trial->pattern;
    for (server_id from = 1; from <= pattern->servers; from++) {
        for (server_id to = 1; to <= pattern->servers; to++) {
            if (pattern_cuts(pattern, from, to))
                buffer_append_format(&trial->text, "cut %u -> %u\n", from, to);
        }
    }
    play_rest(trial);
}

/* Returns the milliseconds until every server has acknowledged a new client's write, or null. */
static json_t *heal(struct trial *trial)
{
    const u32 step_ms = 500;
    u64 healed_ns = cluster_now_ns(trial->cluster);
    buffer_append_string(&trial->text, "heal\n");
    for (u32 ms = 0; ms < REJOIN_MS_MAX && cluster_failure(trial->cluster) == NULL; ms += step_ms) {
        if (cluster_set_count(write_everywhere(trial, 'b', trial->after, step_ms)) <
            trial->pattern->servers)
            continue;
        u64 last_ns = healed_ns;
        for (server_id id = 1; id <= trial->pattern->servers; id++)
            last_ns = u64_max(last_ns, trial->after[id].first_ack_ns);
        return json_u64((last_ns - healed_ns) / NS_PER_MS);
    }
    if (!trial->options->paper)
        cluster_fail(trial->cluster, "availability", 0, "a server does not serve after healing");
    return json_null();
}

/* ---- the verdict ---- */

static bool is_ready(struct cluster *cluster, server_id id)
{
    struct cluster_answers answers = {0};
    (void)cluster_ask(cluster, id, &answers);
    buffer_append(&answers.health, "", 1);
    bool ready = strstr((const char *)answers.health.data, "\nready:1") != NULL;
    buffer_deinit(&answers.info);
    buffer_deinit(&answers.health);
    buffer_deinit(&answers.faults);
    return ready;
}

static void judge_service(const struct trial *trial, cluster_set served)
{
    struct cluster *cluster = trial->cluster;
    server_id leader = cluster_leader(cluster);
    if (pattern_must_serve(trial->pattern) &&
        (leader == SERVER_NONE || trial->outage_ns > trial->limit_ns))
        cluster_fail(cluster, "availability", 0,
                     "a majority is connected, but had no leader in time (%" PRIu64
                     " ms without a write)",
                     trial->outage_ns / NS_PER_MS);
    cluster_set linked = leader != SERVER_NONE ? pattern_neighbours(trial->pattern, leader) : 0;
    for (server_id id = 1; id <= trial->pattern->servers; id++) {
        bool serves = cluster_set_has(served, id);
        if (cluster_set_has(linked, id) && !serves)
            cluster_fail(cluster, "availability", cluster_set_of(id),
                         "server %u has a two-way link to the leader, but does not serve", id);
        if (is_ready(cluster, id) != serves)
            cluster_fail(cluster, "readiness", cluster_set_of(id), "server %u %s", id,
                         serves ? "serves, but is not ready" : "is ready, but does not serve");
    }
}

static void judge_diagnosis(const struct trial *trial, cluster_set served,
                            const struct reasons *reasons)
{
    bool names_link = false;
    for (u32 i = 0; i < reasons->count; i++)
        names_link |= reasons->list[i].kind == REASON_OLD_LOGS;
    if (names_link != (served == 0 && pattern_may_serve(trial->pattern)))
        cluster_fail(trial->cluster, "diagnosis", 0, "raftsim why %s",
                     names_link ? "wrongly blames old logs" : "does not name the link to repair");
}

static json_t *diagnosis(struct cluster *cluster, struct reasons *reasons)
{
    static const struct past no_past;
    struct buffer text = {0};
    why_answer(cluster, &no_past, &(struct question){.kind = WHY_ANYTHING}, reasons);
    reasons_write(reasons, &text);
    buffer_append(&text, "", 1);
    json_t *json = json_text((const char *)text.data);
    buffer_deinit(&text);
    return json;
}

/* Raises one server's priority while the partition continues. Priorities decide no vote, so they
 * would not have changed the elections before. */
static void judge_priority(struct trial *trial, cluster_set served)
{
    struct cluster *cluster = trial->cluster;
    server_id preferred = (server_id)trial->options->preferred;
    server_id leader = cluster_leader(cluster);
    buffer_append_format(&trial->text, "config %u leader-priority 10\n", preferred);
    cluster_set lost = served & ~write_everywhere(trial, 'a', trial->during, PREFERRED_MS);
    if (lost != 0)
        cluster_fail(cluster, "availability", lost, "server %u has stopped serving",
                     cluster_set_first(lost));
    if (leader == SERVER_NONE || served == 0)
        return;
    cluster_set linked = pattern_neighbours(trial->pattern, leader);
    bool should_lead = (linked & ~pattern_neighbours(trial->pattern, preferred)) == 0 &&
                       cluster_set_has(linked, preferred);
    if (cluster_leader(cluster) != (should_lead ? preferred : leader))
        cluster_fail(cluster, "availability", 0, "server %u leads instead of server %u",
                     cluster_leader(cluster), should_lead ? preferred : leader);
}

static json_t *observe_partition(struct trial *trial)
{
    struct cluster *cluster = trial->cluster;
    static struct reasons reasons; /* large */
    prepare_logs(trial);
    break_links(trial);
    u64 cut_ns = trial->last_ack_ns = cluster_now_ns(cluster);
    u64 first_term = cluster_term(cluster, 1);
    cluster_set served = write_everywhere(trial, 'a', trial->during, TRIAL_PARTITION_MS);
    note_progress(trial);
    u64 term = first_term;
    for (server_id id = 1; id <= trial->pattern->servers; id++)
        term = u64_max(term, cluster_term(cluster, id));
    json_t *result = JSON_FIELDS(
        {"leader", json_u64(cluster_leader(cluster))}, {"served", pattern_set_json(served)},
        {"outage_ms", json_u64(trial->outage_ns / NS_PER_MS)},
        {"terms", json_u64(term - first_term)}, {"why", diagnosis(cluster, &reasons)},
        {"cut_ns", json_u64(cut_ns)});
    if (!trial->options->paper) {
        if (pattern_keeps_leader(trial->pattern) && term != first_term)
            cluster_fail(cluster, "availability", 0,
                         "the leader kept a majority, but a new term began");
        judge_service(trial, served);
        judge_diagnosis(trial, served, &reasons);
        if (trial->options->preferred != 0 && trial->options->preferred <= trial->pattern->servers)
            judge_priority(trial, served);
    }
    return result;
}

json_t *trial_run(const struct pattern *pattern, const struct trial_options *options)
{
    struct trial trial = {.pattern = pattern, .options = options};
    const struct play_options play = {
        .design = options->design, .seed = options->seed, .skip_protobuf = true};
    struct error error = {0};
    buffer_append_format(&trial.text, "cluster %u\ndesign %s\nseed %" PRIu64 "\n%s",
                         pattern->servers, play_design_word(options->design), options->seed,
                         options->paper ? "paper strict\n" : "");
    trial.head_size = trial.played_size = trial.text.size;
    struct scenario *head = parse_rest(&trial);
    enum error_code code = player_create(head, &play, &trial.player, &error);
    ASSERT(code == ERROR_NONE);
    trial.cluster = player_cluster(trial.player);
    trial.limit_ns = TRIAL_TIMEOUTS_MAX * head->election_timeout.max_ns;

    json_t *result = observe_partition(&trial);
    (void)json_object_set_new(result, "rejoin_ms", heal(&trial));
    ASSERT(error.code == ERROR_NONE);
    if (cluster_failure(trial.cluster) == NULL)
        cluster_finish(trial.cluster);
    const struct cluster_failure *failure = cluster_failure(trial.cluster);
    if (failure != NULL)
        (void)json_object_set_new(result, "failure", json_text(failure->text));
    (void)json_object_set_new(result, "scenario",
                              json_stringn((const char *)trial.text.data, trial.text.size));
    player_destroy(trial.player);
    scenario_destroy(head);
    buffer_deinit(&trial.text);
    return result;
}
