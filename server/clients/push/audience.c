/* audience.c - see audience.h. */
#include "server/clients/push/audience.h"

#include "common/feature.h"

/* Every script call pays for the list, so these limit its size and the pattern matching. */
enum { CHANNELS_MAX = 8, ARGUMENTS_MAX = 16, PATTERNS_MAX = 16, NAME_BYTES_MAX = 256 };
enum { FIRST_KEY = 2 /* after the script and the number of keys */ };

static_assert(2 * (CHANNELS_MAX + ARGUMENTS_MAX) <= KV_AUDIENCE_RECORDS_MAX,
              "plain and shard channels fit");

struct survey {
    const struct census *census;
    struct kv_audience *audience;
    bool sharded;
};

u32 audience_count(const struct census *census, const struct kv_argument *channel, bool sharded)
{
    return pubsub_count(census->pubsub, channel, sharded) +
           census_match(census, channel, sharded).count;
}

static void add_channel(void *context, const struct kv_argument *name)
{
    const struct survey *survey = context;
    if (name->size > NAME_BYTES_MAX)
        kv_audience_mark_partial(survey->audience, survey->sharded);
    else
        kv_audience_add(survey->audience, name, survey->sharded,
                        audience_count(survey->census, name, survey->sharded));
}

/* A topic with subscribers both here and elsewhere counts twice. */
static u64 count_topics(const struct census *census, enum topic_kind kind)
{
    return (u64)subscribers_topics(&census->pubsub->subscribers, kind) +
           census_topics(census, kind);
}

static void add_kind(struct survey *survey, const struct kv_argument *arguments, u32 count)
{
    const struct census *census = survey->census;
    enum topic_kind kind = survey->sharded ? TOPIC_SHARD : TOPIC_CHANNEL;
    u64 channels = count_topics(census, kind);
    u64 patterns = survey->sharded ? 0 : count_topics(census, TOPIC_PATTERN);
    if (channels > 0 && channels <= CHANNELS_MAX && patterns <= PATTERNS_MAX) {
        subscribers_each_channel(&census->pubsub->subscribers, kind, add_channel, survey);
        census_each_remote_only(census, kind, add_channel, survey);
    }
    if (channels <= CHANNELS_MAX && patterns == 0)
        return;
    kv_audience_mark_partial(survey->audience, survey->sharded);
    for (u32 i = FIRST_KEY; patterns <= PATTERNS_MAX && i < count && i < FIRST_KEY + ARGUMENTS_MAX;
         i++)
        add_channel(survey, &arguments[i]);
}

/* ---- the table ---- */

struct table_visit {
    const struct census *census;
    struct buffer *table;
    enum topic_kind kind;
};

static void add_to_table(void *context, const struct kv_argument *name)
{
    const struct table_visit *visit = context;
    u32 count = subscribers_count(&visit->census->pubsub->subscribers, visit->kind, name) +
                census_count(visit->census, visit->kind, name);
    if (visit->kind == TOPIC_PATTERN)
        kv_audience_table_add_pattern(visit->table, name, count);
    else
        kv_audience_table_add_channel(visit->table, name, visit->kind == TOPIC_SHARD, count);
}

static void build_table(const struct census *census, struct buffer *table)
{
    static const enum topic_kind kinds[] = {TOPIC_CHANNEL, TOPIC_SHARD, TOPIC_PATTERN};
    u64 topics = 0;
    for (size_t i = 0; i < ARRAY_LENGTH(kinds); i++)
        topics += count_topics(census, kinds[i]);
    buffer_clear(table);
    if (topics / 2 * KV_AUDIENCE_RECORD > KV_AUDIENCE_TABLE_BYTES_MAX) /* not worth a visit */
        return;
    kv_audience_table_begin(table);
    for (size_t i = 0; i < ARRAY_LENGTH(kinds); i++) {
        struct table_visit visit = {census, table, kinds[i]};
        subscribers_each_channel(&census->pubsub->subscribers, kinds[i], add_to_table, &visit);
        census_each_remote_only(census, kinds[i], add_to_table, &visit);
    }
    kv_audience_table_end(table);
}

/* NULL if it would be too large. There has been a subscription, so `changes` is not 0. */
static const u8 *current_table(struct audience *audience, const struct census *census)
{
    if (audience->table_changes != census->changes)
        build_table(census, &audience->table);
    audience->table_changes = census->changes;
    return audience->table.size > 0 ? audience->table.data : NULL;
}

static bool may_use_count(const struct audience *audience, const struct audience_call *call)
{
    if (call->command == KV_EVAL)
        return counting_scripts_scan(&call->arguments[0]);
    return call->command == KV_EVALSHA &&
           counting_scripts_may_include(&audience->scripts, &call->arguments[0]);
}

const u8 *audience_of_script(struct audience *audience, const struct census *census,
                             const struct audience_call *call, struct kv_audience *storage)
{
    if (call->has_table != NULL && *call->has_table)
        return NULL;
    kv_audience_init(storage);
    add_kind(&(struct survey){census, storage, false}, call->arguments, call->count);
    add_kind(&(struct survey){census, storage, true}, call->arguments, call->count);
    bool wants_table = kv_audience_is_partial(storage) && call->level >= FEATURE_EVICTION &&
                       call->count > 0 && may_use_count(audience, call);
    const u8 *table = wants_table ? current_table(audience, census) : NULL;
    if (call->has_table != NULL)
        *call->has_table = table != NULL;
    return table != NULL ? table : kv_audience_encoded(storage);
}
