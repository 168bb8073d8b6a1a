/* store.c - see store.h. */
#include "tools/raftctl/web/store.h"

#include <stdio.h>
#include <string.h>

#include "common/memory.h"
#include "tools/raftctl/slow.h"

static json_t *field_json(const char *row, const char *name)
{
    u64 number;
    return field_number(row, name, &number) ? json_u64(number) : json_null();
}

/* Totals: the page computes rates from two samples. */
static json_t *commands_json(const struct target *stats)
{
    static const char prefix[] = "\ncmdstat_";
    json_t *list = json_array();
    for (const char *at = stats->info; (at = strstr(at, prefix)) != NULL;) {
        char name[64];
        char key[96];
        char totals[WORD_SIZE];
        char quantiles[WORD_SIZE];
        at += strlen(prefix);
        (void)snprintf(name, sizeof(name), "%.*s", (int)strcspn(at, ":"), at);
        (void)snprintf(key, sizeof(key), "cmdstat_%s", name);
        (void)info_value(stats, key, totals);
        (void)snprintf(key, sizeof(key), "latency_percentiles_usec_%s", name);
        (void)info_value(stats, key, quantiles);
        json_array_append_new(list, JSON_FIELDS({"name", json_text(name)},
                                                {"calls", field_json(totals, "calls")},
                                                {"failed", field_json(totals, "failed_calls")},
                                                {"us", field_json(totals, "usec")},
                                                {"p99_us", field_json(quantiles, "p99")}));
    }
    return list;
}

void store_add_json(const struct raftctl *raftctl, const struct target *target, json_t *to)
{
    static const char *const words[] = {"INFO", "clients", "memory", "commandstats",
                                        "latencystats"};
    static const char *const keys[][2] = {{"clients", "connected_clients"},
                                          {"blocked", "blocked_clients"},
                                          {"resident", "used_memory_rss"}};
    struct error ignored;
    struct answer *reply;
    if (ask_one(target, raftctl->timeout_ns, ARRAY_LENGTH(words), words, &reply, &ignored) !=
        ERROR_NONE)
        return;
    if (reply->kind == VALUE_BYTES) {
        struct target stats = {.info = memory_copy_string(reply->text)};
        for (size_t i = 0; i < ARRAY_LENGTH(keys); i++)
            json_object_set_new(to, keys[i][0], json_u64(info_number(&stats, keys[i][1])));
        json_object_set_new(to, "commands", commands_json(&stats));
        json_object_set_new(to, "slow", slow_json(raftctl, target));
        memory_free(stats.info);
    }
    answer_free(reply);
}
