/* check_kv_audience.c - subscriber counts in the extended header. */
#include "common/memory.h"
#include "server/kv/kv_store.h"
#include "test/unit/support/unit.h"

START_TEST(encoding__keeps_the_counts_and_rejects_every_prefix)
{
    const struct kv_argument words[] = {{(const u8 *)"news", 4}, {(const u8 *)"0", 1}};
    struct kv_audience audience;
    kv_audience_init(&audience);
    kv_audience_add(&audience, &words[0], false, 7);
    kv_audience_mark_partial(&audience, true);
    const struct kv_origin origin = {
        .user = words[0], .extended = true, .audience = kv_audience_encoded(&audience)};
    u8 bytes[128];
    size_t size = kv_origin_encoded_size(&origin, words, 2);
    kv_origin_encode(&(struct kv_limits){0}, &origin, KV_EVAL, words, 2, bytes);

    const struct kv_origin found = kv_origin_of(bytes);
    ck_assert(kv_argument_equals(&found.user, &origin.user) && !found.any_session);
    ck_assert_uint_eq(kv_encoding_level(bytes), FEATURE_VOLUME);
    ck_assert_uint_eq(kv_audience_count(found.audience, &words[0], false), 7);
    ck_assert_uint_eq(kv_audience_count(found.audience, &words[1], false), 0);
    ck_assert_uint_eq(kv_audience_count(found.audience, &words[0], true), 1);
    for (size_t cut = 1; cut <= size; cut++) {
        enum kv_command command = KV_NONE;
        u8 *prefix = memcpy(memory_alloc(cut), bytes, cut);
        ck_assert_int_eq(kv_command_decode(prefix, cut, &command, NULL, 0), cut < size ? -1 : 0);
        memory_free(prefix);
    }
}
END_TEST

UNIT_MAIN("kv_audience")
