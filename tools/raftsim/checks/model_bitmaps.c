/* model_bitmaps.c - the model's commands on bitmaps and HyperLogLogs.
 *
 * It takes the format of a HyperLogLog from kv_hll.h, which the tests compare with Redis. */
#include "server/kv/types/kv_hll.h"
#include "tools/raftsim/checks/model_state.h"
#include "tools/raftsim/world/world.h"

/* Watchers do not get the value of a string so large that was changed in part. */
enum { PAGED_SIZE_MIN = 4096 };

static u8 bit_at(const struct model_item *item, u64 offset)
{
    return offset / 8 < item->value_size && (item->value[offset / 8] & 0x80U >> offset % 8) != 0;
}

/* Returns the old byte. Changes nothing if the byte exists and has this value. */
static u8 set_byte(struct model *model, struct model_item *item, u32 offset, u8 byte)
{
    u8 old = offset < item->value_size ? item->value[offset] : 0;
    if (offset < item->value_size && old == byte)
        return old;
    u32 size = (u32)u64_max(item->value_size, offset + 1);
    u8 *bytes = sim_alloc_zero(size, 1);
    if (item->value != NULL)
        memcpy(bytes, item->value, item->value_size);
    bytes[offset] = byte;
    model_write_part(model, item, 0, &(const struct kv_argument){bytes, size},
                     size >= PAGED_SIZE_MIN);
    sim_free(bytes);
    return old;
}

static i64 setbit(struct model *model, struct model_item *item, const struct model_call *call)
{
    u32 offset = (u32)model_argument(call, 1);
    u8 mask = (u8)(0x80 >> (offset % 8));
    u8 byte = offset / 8 < item->value_size ? item->value[offset / 8] : 0;
    byte = model_argument(call, 2) != 0 ? byte | mask : byte & (u8)~mask;
    return (set_byte(model, item, offset / 8, byte) & mask) != 0;
}

/* Only "BITFIELD key INCRBY u8 offset increment", at the start of a byte. */
static i64 bitfield(struct model *model, struct model_item *item, const struct model_call *call)
{
    u32 offset = (u32)model_argument(call, 3);
    ASSERT(call->count == 5 && offset % 8 == 0);
    u8 old = offset / 8 < item->value_size ? item->value[offset / 8] : 0;
    u8 sum = (u8)(old + model_argument(call, 4));
    (void)set_byte(model, item, offset / 8, sum);
    return model_answer_add(0, sum);
}

static i64 bitcount(const struct model_item *item)
{
    i64 ones = 0;
    for (u32 i = 0; i < item->value_size; i++)
        ones += __builtin_popcount(item->value[i]);
    return ones;
}

/* Only "BITOP OR destination key key". */
static i64 bitop(struct model *model, const struct model_call *call)
{
    struct model_item *target = model_item(model, &call->arguments[1]);
    const struct model_item *sources[] = {model_item(model, &call->arguments[2]),
                                          model_item(model, &call->arguments[3])};
    u32 size = (u32)u64_max(sources[0]->value_size, sources[1]->value_size);
    if (size == 0) {
        (void)model_remove(model, target);
        return 0;
    }
    u8 *bytes = sim_alloc_zero(size, 1);
    for (u32 i = 0; i < ARRAY_LENGTH(sources); i++)
        for (u32 at = 0; at < sources[i]->value_size; at++)
            bytes[at] |= sources[i]->value[at];
    model_write(model, target, 0, &(const struct kv_argument){bytes, size});
    model_set_expiry(model, target, 0, 0);
    sim_free(bytes);
    return size;
}

/* Unlike the store, this has no cache, and always unpacks the registers. */
static i64 estimate_of(const struct kv_hll *hll)
{
    struct kv_hll_histogram histogram = {{0}};
    u8 *ranks = sim_alloc_zero(KV_HLL_REGISTERS, 1);
    bool is_valid = kv_hll_merge(hll, ranks);
    for (u32 i = 0; i < KV_HLL_REGISTERS; i++)
        histogram.counts[ranks[i]]++;
    sim_free(ranks);
    return is_valid ? kv_hll_estimate(&histogram) : -1;
}

/* PFADD with one element, and PFCOUNT with one key. */
static i64 use_hll(struct model *model, struct model_item *item, const struct model_call *call)
{
    struct kv_hll *hll = sim_alloc(sizeof(*hll));
    i64 reply = 0;
    kv_hll_init(hll);
    if (item->value != NULL) {
        hll->size = item->value_size;
        memcpy(hll->bytes, item->value, hll->size);
    }
    bool was_dense = kv_hll_is_dense(hll->bytes);
    if (call->code == KV_PFCOUNT) {
        if (item->value != NULL && !kv_hll_cached(hll->bytes, &reply))
            reply = estimate_of(hll);
    } else if (kv_hll_raise(hll, kv_hll_register_of(&call->arguments[1])) == KV_HLL_CHANGED) {
        (void)kv_hll_invalidate(hll->bytes);
        model_write_part(model, item, 0, &(const struct kv_argument){hll->bytes, hll->size},
                         was_dense);
        reply = 1;
    }
    sim_free(hll);
    return reply;
}

struct model_answer model_bitmap_command(struct model *model, const struct model_call *call)
{
    if (model_is_too_new(model, call->code))
        return model_error("ERR");
    if (call->code == KV_BITOP)
        return model_number(bitop(model, call));
    struct model_item *item = model_item(model, &call->arguments[0]);
    switch ((int)call->code) {
    case KV_SETBIT:
        return model_number(setbit(model, item, call));
    case KV_GETBIT:
        return model_number(bit_at(item, model_argument(call, 1)));
    case KV_BITFIELD:
        return model_number(bitfield(model, item, call));
    case KV_BITCOUNT:
        return model_number(bitcount(item));
    default:
        ASSERT(call->code == KV_PFADD || call->code == KV_PFCOUNT);
        return model_number(use_hll(model, item, call));
    }
}
