/* field_ttls.c - see field_ttls.h. */
#include "tools/raftctl/migrate/field_ttls.h"

enum { COMMAND_FIELDS = 256, COMMAND_BYTES = 8 * 1024, HEAD_WORDS = 4 };

enum error_code field_ttls_probe(struct endpoint *endpoint, struct kv_argument name,
                                 struct error *error)
{
    const struct kv_argument words[] = {word_of("HPTTL"), name, word_of("FIELDS"), word_of("1"),
                                        word_of("")};
    struct answer *reply = NULL;
    if (endpoint->field_ttls != FIELD_TTLS_UNKNOWN)
        return ERROR_NONE;
    endpoint_put(endpoint, words, ARRAY_LENGTH(words));
    enum error_code code = endpoint_take_optional(endpoint, &reply, error);
    if (code != ERROR_NONE)
        return code;
    bool works = reply->kind != VALUE_ERROR || strncmp(reply->text, "WRONGTYPE", 9) == 0;
    endpoint->field_ttls = works ? FIELD_TTLS_SUPPORTED : FIELD_TTLS_UNSUPPORTED;
    answer_free(reply);
    return ERROR_NONE;
}

/* The number of fields, from `first` on, that one command asks about. */
static u32 count_in_command(const struct answer *fields, size_t first)
{
    u32 count = 0;
    u64 bytes = 0;
    while (first + count < fields->count / 2 && count < COMMAND_FIELDS) {
        bytes += fields->items[2 * (first + count)].size + VALUE_AROUND_SIZE;
        if (count > 0 && bytes > COMMAND_BYTES)
            break;
        count++;
    }
    return count;
}

void field_ttls_request(struct endpoint *endpoint, const struct key *key,
                        const struct answer *fields)
{
    u32 count;
    for (size_t first = 0; (count = count_in_command(fields, first)) > 0; first += count) {
        u8 digits[VALUE_NUMBER_SIZE];
        struct kv_argument words[HEAD_WORDS + COMMAND_FIELDS] = {
            word_of("HPTTL"),
            key->name,
            word_of("FIELDS"),
            {digits, value_format_number(count, digits)}};
        for (u32 i = 0; i < count; i++)
            words[HEAD_WORDS + i] = word_of_reply(&fields->items[2 * (first + i)]);
        endpoint_put(endpoint, words, HEAD_WORDS + count);
    }
}

enum error_code field_ttls_take(struct endpoint *endpoint, struct key *key,
                                const struct answer *fields, i64 *ttls_ms, struct error *error)
{
    u32 count;
    for (size_t first = 0; (count = count_in_command(fields, first)) > 0; first += count) {
        struct answer *reply = NULL;
        enum error_code code = endpoint_take(endpoint, &reply, error);
        if (code != ERROR_NONE)
            return code;
        if (reply->count != count) {
            key->is_unreadable = true;
            key_set_problem(key, "the TTLs of its fields cannot be read: %s",
                            reply->kind == VALUE_ERROR ? reply->text : "unexpected reply");
        }
        u64 age_ms = key_age_ms(key);
        for (u32 i = 0; i < count && i < reply->count; i++) {
            i64 ttl_ms = reply->items[i].integer;
            if (ttl_ms > 0)
                ttls_ms[first + i] = (i64)(u64_min((u64)ttl_ms, FIELD_TTL_MS_MAX) + age_ms);
            else
                ttls_ms[first + i] = ttl_ms == -1 ? -1 : -2;
        }
        answer_free(reply);
    }
    return ERROR_NONE;
}

/* No command tells the two apart, but only a TTL depends on the log's clock. */
u64 field_ttls_date(struct endpoint *endpoint, const struct key *key, struct kv_argument field)
{
    const struct kv_argument words[] = {word_of("HPEXPIRETIME"), key->name, word_of("FIELDS"),
                                        word_of("1"), field};
    u64 time_ns = endpoint->context.time_ns;
    i64 dates_ms[2] = {0};
    for (size_t i = 0; i < ARRAY_LENGTH(dates_ms); i++) {
        struct answer *reply = NULL;
        struct error ignored;
        endpoint->context.time_ns = time_ns + i * 3600 * NS_PER_S;
        endpoint_put(endpoint, words, ARRAY_LENGTH(words));
        if (endpoint_take(endpoint, &reply, &ignored) == ERROR_NONE && reply->count == 1)
            dates_ms[i] = reply->items[0].integer;
        answer_free(reply);
    }
    endpoint->context.time_ns = time_ns;
    return dates_ms[0] > 0 && dates_ms[0] == dates_ms[1] ? (u64)dates_ms[0] : 0;
}
