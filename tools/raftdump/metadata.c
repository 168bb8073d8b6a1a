/* metadata.c - the part of raftdump that shows and verifies the two slots of `metadata`. */
#include "server/storage/metadata.h"
#include "tools/raftdump/say.h"

static void show_slot(const struct dump *dump, int slot, const struct metadata *metadata,
                      u64 version)
{
    if (dump->json)
        json_print(JSON_FIELDS(
            {"kind", json_text("metadata")}, {"slot", json_sprintf("%c", 'A' + slot)},
            {"version", json_u64(version)}, {"cluster_id", json_text(metadata->cluster_id)},
            {"server", json_u64(metadata->self)},
            {"directory_id", json_hex(metadata->directory_id, 16)},
            {"starts", json_u64(metadata->start_count)}, {"term", json_u64(metadata->current_term)},
            {"voted_for", json_u64(metadata->voted_for)},
            {"seed_crc", json_hex(metadata->seed_crc, 8)},
            {"non_voter", json_boolean(metadata->non_voter)},
            {"promised_term", json_u64(metadata->acked_through.term)},
            {"promised_index", json_u64(metadata->acked_through.index)},
            {"incarnation", json_hex(metadata->incarnation, 16)},
            {"blank", json_boolean(metadata->blank)},
            {"readmitted", json_u64(metadata->readmitted)},
            {"voter_id",
             json_hex(metadata->voter_id != 0 ? metadata->voter_id : metadata->directory_id, 16)},
            {"joined_through", json_hex(metadata->joined_through, 16)}));
    else
        printf("metadata  slot %c: version %" PRIu64 ", cluster %s (%016" PRIx64
               "), server %u, directory %016" PRIx64 ", %" PRIu64 " starts, term %" PRIu64
               ", voted for %u%s%s\n",
               'A' + slot, version, metadata->cluster_id, metadata->incarnation, metadata->self,
               metadata->directory_id, metadata->start_count, metadata->current_term,
               metadata->voted_for, metadata->non_voter ? ", may not vote" : "",
               metadata->blank ? ", not yet joined" : "");
}

enum error_code dump_metadata(struct dump *dump, struct error *error)
{
    struct vfs_file *file = NULL;
    u64 newest = 0;
    enum error_code code = vfs_open(dump->vfs, "metadata", VFS_READ, &file, error);
    for (int slot = 0; slot < METADATA_SLOTS && code == ERROR_NONE; slot++) {
        u8 bytes[END_MARK_LIMIT] = {0};
        size_t got;
        u64 offset = (u64)slot * METADATA_SLOT_PLACE, version;
        struct metadata metadata;
        const char *why;
        code = vfs_read_at(file, bytes, sizeof(bytes), offset, &got, error);
        if (code != ERROR_NONE)
            break;
        if (metadata_slot_decode(bytes, &metadata, &version, &why) != ERROR_NONE) {
            damage(dump, "metadata", offset, "slot %c is not valid: %s", 'A' + slot, why);
            continue;
        }
        show_slot(dump, slot, &metadata, version);
        if (version > newest || (version == newest && dump->end_mark.sequence == 0)) {
            newest = version;
            dump->directory_id = metadata.directory_id;
            dump->incarnation = metadata.incarnation;
            dump->end_mark = end_mark_decode(bytes);
            dump->acked_through = metadata.acked_through;
            memcpy(dump->cluster_id, metadata.cluster_id, CLUSTER_ID_SIZE);
        }
    }
    vfs_close(file);
    return code;
}
