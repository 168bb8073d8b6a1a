/* end_mark.c - see end_mark.h. */
#include "server/storage/end_mark.h"

#include "common/bytes.h"
#include "common/crc32c.h"

enum {
    AT_VERSION = 16,
    AT_SEQUENCE = 272,
    AT_TERM = 280,
    AT_INDEX = 288,
    AT_FINAL = 296,
    AT_CRC = 300
};

static u32 checksum(const u8 *slot)
{
    return crc32c(crc32c(0, slot + AT_VERSION, 8), slot + AT_SEQUENCE, AT_CRC - AT_SEQUENCE);
}

void end_mark_encode(const struct end_mark *mark, u8 slot[END_MARK_LIMIT])
{
    if (mark->sequence == 0)
        return;
    store_u64(slot + AT_SEQUENCE, mark->sequence);
    store_u64(slot + AT_TERM, mark->last.term);
    store_u64(slot + AT_INDEX, mark->last.index);
    store_u32(slot + AT_FINAL, mark->is_final);
    store_u32(slot + AT_CRC, checksum(slot));
}

struct end_mark end_mark_decode(const u8 slot[END_MARK_LIMIT])
{
    if (load_u32(slot + AT_CRC) != checksum(slot))
        return (struct end_mark){0};
    return (struct end_mark){
        .sequence = load_u64(slot + AT_SEQUENCE),
        .is_final = load_u32(slot + AT_FINAL) == 1,
        .last = {.term = load_u64(slot + AT_TERM), .index = load_u64(slot + AT_INDEX)}};
}
