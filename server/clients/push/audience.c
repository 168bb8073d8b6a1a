/* audience.c - see audience.h. */
#include "server/clients/push/audience.h"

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

const u8 *audience_of_script(const struct census *census, const struct kv_argument *arguments,
                             u32 count, struct kv_audience *storage)
{
    kv_audience_init(storage);
    add_kind(&(struct survey){census, storage, false}, arguments, count);
    add_kind(&(struct survey){census, storage, true}, arguments, count);
    return kv_audience_encoded(storage);
}
