/* isolation.c - see isolation.h. */
#include "tools/lib/history/isolation.h"

#include <ctype.h>

#include "tools/lib/history/analysis.h"

const char *isolation_name(enum isolation level)
{
    static const char *const names[ISOLATION_COUNT] = {"read committed", "snapshot isolation",
                                                       "serializable", "strictly serializable"};
    return names[level];
}

static bool is_spelling_of(const char *given, const char *name)
{
    for (; *given != '\0' && *name != '\0'; given++, name++)
        if ((*given == '-' || *given == '_' ? ' ' : tolower((u8)*given)) != *name)
            return false;
    return *given == *name;
}

bool isolation_parse(const char *name, enum isolation *level)
{
    static const struct {
        const char *name;
        enum isolation level;
    } synonyms[] = {{"pl 2", ISOLATION_READ_COMMITTED},
                    {"pl si", ISOLATION_SNAPSHOT},
                    {"pl 3", ISOLATION_SERIALIZABLE},
                    {"conflict serializable", ISOLATION_SERIALIZABLE},
                    {"pl ss", ISOLATION_STRICT},
                    {"strict serializable", ISOLATION_STRICT},
                    {"strong serializable", ISOLATION_STRICT}};
    name += name[0] == ':';
    for (*level = 0; *level < ISOLATION_COUNT; (*level)++)
        if (is_spelling_of(name, isolation_name(*level)))
            return true;
    for (size_t i = 0; i < ARRAY_LENGTH(synonyms); i++) {
        *level = synonyms[i].level;
        if (is_spelling_of(name, synonyms[i].name))
            return true;
    }
    return false;
}

static const struct {
    enum isolation level;
    const char *title;
} anomalies[] = {
#define X(name, level, title) [name] = {level, title},
    ANOMALIES(X)
#undef X
};

enum isolation anomaly_level(enum anomaly anomaly)
{
    return anomalies[anomaly].level;
}

const char *anomaly_title(enum anomaly anomaly)
{
    return anomalies[anomaly].title;
}

static bool exceeds_memory(const struct analysis *analysis, size_t memory_max)
{
    enum { BYTES_AN_OPERATION = 72, BYTES_A_TRANSACTION = 200 }; /* indexes, edges and one graph */
    size_t needed = analysis->history->count * BYTES_AN_OPERATION +
                    (size_t)analysis->transaction_count * BYTES_A_TRANSACTION;
    return memory_max != 0 && needed > memory_max;
}

static enum isolation_verdict decide(struct analysis *analysis, enum isolation level,
                                     const struct linearizability_limits *limits,
                                     struct isolation_result *result)
{
    if (!analysis_index(analysis))
        return ISOLATION_NOT_LISTS;
    if (exceeds_memory(analysis, limits->memory_max)) {
        result->limit = "memory";
        return ISOLATION_GAVE_UP;
    }
    if (!versions_infer(analysis))
        return ISOLATION_NOT_LISTS;
    dependencies_infer(analysis);
    cycles_find(analysis);
    /* A serial order is also a valid order of the unread appends. */
    if (level == ISOLATION_SNAPSHOT && !analysis_rules_out(analysis, level) &&
        analysis_rules_out(analysis, ISOLATION_SERIALIZABLE) &&
        !unread_appends_order(analysis, limits)) {
        result->limit = "time";
        return ISOLATION_GAVE_UP;
    }
    anomalies_describe(analysis, level, &result->text);
    return analysis_rules_out(analysis, level) ? ISOLATION_VIOLATED : ISOLATION_KEPT;
}

void isolation_check(const struct history *history, enum isolation level,
                     const struct linearizability_limits *limits, struct isolation_result *result)
{
    struct analysis analysis = {.history = history};
    *result = (struct isolation_result){0};
    result->verdict = decide(&analysis, level, limits, result);
    result->anomalies = analysis.anomalies;
    for (u32 i = 0; i < analysis.transaction_count; i++)
        result->committed += analysis.transactions[i].known_at != UINT64_MAX;
    if (result->verdict == ISOLATION_NOT_LISTS) {
        result->line = analysis.misfit_line;
        buffer_append_string(&result->text, analysis.misfit);
    }
    analysis_deinit(&analysis);
}

void isolation_result_deinit(struct isolation_result *result)
{
    buffer_deinit(&result->text);
}
