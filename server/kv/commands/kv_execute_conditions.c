/* kv_execute_conditions.c - conditions on a string's value or digest, and the handlers of DIGEST,
 * DELEX and DELIFEQ. */
#include "server/kv/commands/kv_execute_conditions.h"

#include "server/kv/commands/kv_execute_collections.h"
#include "server/kv/kv_xxh3.h"
#include "server/kv/types/kv_string.h"

enum { DIGEST_DIGITS = 16 };

/* As in Redis: the value's XXH3 in hexadecimal. Writes a C string. */
static bool compute_digest(const struct execution *execution, const struct kv_item *item,
                           char digits[DIGEST_DIGITS + 1])
{
    struct kv_string_reader reader;
    XXH3_state_t state;
    XXH3_INITSTATE(&state);
    (void)XXH3_64bits_reset(&state);
    kv_string_reader_open(&reader, item, 0);
    for (u64 offset = 0; offset < item->size; offset += KV_STRING_CHUNK_SIZE) {
        u8 chunk[KV_STRING_CHUNK_SIZE];
        u64 size = u64_min(item->size - offset, sizeof(chunk));
        if (!kv_afford_bytes(execution, size))
            return false;
        if (kv_item_is_apart(item))
            continue;
        kv_string_reader_copy(&reader, chunk, size);
        kv_xxh3_update(&state, chunk, size);
    }
    u64 hash = kv_item_is_apart(item) ? kv_item_value_hash(item) : XXH3_64bits_digest(&state);
    for (u32 i = DIGEST_DIGITS; i > 0; i--, hash >>= 4)
        digits[i - 1] = "0123456789abcdef"[hash & 15];
    digits[DIGEST_DIGITS] = '\0';
    return true;
}

bool kv_condition_check(const struct execution *execution, const struct kv_condition *condition,
                        const struct kv_item *item, bool *holds)
{
    char digits[DIGEST_DIGITS + 1];
    bool matches = false;
    if (!kv_has_type(execution, item, KV_TYPE_STRING))
        return false;
    if (item != NULL && condition->by_digest) {
        if (condition->operand->size != DIGEST_DIGITS)
            return kv_passes(execution, "ERR must be exactly 16 hexadecimal characters");
        if (!compute_digest(execution, item, digits))
            return false;
        matches = kv_word_is(condition->operand, digits);
    } else if (item != NULL) {
        matches = kv_string_equals(item, condition->operand);
    }
    *holds = matches != condition->negated;
    return true;
}

void kv_execute_digest(struct execution *execution)
{
    const struct kv_item *item = kv_place_of(execution, 0).item;
    char digits[DIGEST_DIGITS + 1];
    if (item == NULL)
        value_null(execution->answer);
    else if (kv_has_type(execution, item, KV_TYPE_STRING) &&
             compute_digest(execution, item, digits))
        value_string(execution->answer, digits);
}

static void delete_if(const struct execution *execution, const struct kv_place *place,
                      const struct kv_condition *condition)
{
    bool deletes = place->item != NULL;
    if (deletes && condition->operand != NULL &&
        !kv_condition_check(execution, condition, place->item, &deletes))
        return;
    if (deletes)
        kv_remove(execution->kv, place->item, place->hash);
    value_integer(execution->answer, deletes);
}

void kv_execute_delifeq(struct execution *execution)
{
    const struct kv_place place = kv_place_of(execution, 0);
    delete_if(execution, &place, &(const struct kv_condition){.operand = &execution->arguments[1]});
}

static const char *parse_delex(const struct execution *execution, const struct kv_item *item,
                               struct kv_condition *condition)
{
    if (execution->count != 1 && execution->count != 3)
        return "ERR wrong number of arguments for 'delex' command";
    if (item == NULL || execution->count == 1)
        return NULL;
    if (item->type != KV_TYPE_STRING)
        return "ERR Key should be of string type if conditions are specified";
    return kv_condition_parse(&execution->arguments[1], condition)
               ? NULL
               : "ERR Invalid condition. Use IFEQ, IFNE, IFDEQ, or IFDNE";
}

void kv_execute_delex(struct execution *execution)
{
    const struct kv_place place = kv_place_of(execution, 0);
    struct kv_condition condition = {0};
    if (kv_passes(execution, parse_delex(execution, place.item, &condition)))
        delete_if(execution, &place, &condition);
}
