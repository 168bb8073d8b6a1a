/* snapshots.c - the part of raftdump that shows and verifies snapshot files. */
#include "common/memory.h"
#include "server/storage/snapshot_scan.h"
#include "tools/raftdump/say.h"

static void show_snapshot(const struct dump *dump, const struct snapshot_scan *scan, bool ended)
{
    static char members[TEXT_SIZE], safe[TEXT_SIZE * TEXT_ESCAPE_FACTOR];
    const struct snapshot_head *head = &scan->head;
    bool whole = ended && !scan->skipped;
    if (dump->json)
        describe_members(&head->configuration, members, sizeof(members));
    else
        describe_identities(&head->configuration, members, sizeof(members));
    escaped(members, strlen(members), safe, sizeof(safe));
    if (dump->json)
        json_print(JSON_FIELDS(
            {"kind", json_text("snapshot")}, {"index", json_u64(head->last.index)},
            {"term", json_u64(head->last.term)}, {"time_ns", json_u64(head->time_ns)},
            {"cluster_id", json_text(head->cluster_id)},
            {"bytes", json_u64(scan->window.file_size)}, {"blocks", json_u64(scan->blocks)},
            {"state_bytes", json_u64(scan->state_bytes)},
            {"configuration_index", json_u64(head->configuration.index)},
            {"members", json_text(members)}, {"checksum", json_hex(scan->info.checksum, 8)},
            {"incarnation", json_hex(head->configuration.incarnation, 16)},
            {"whole", json_boolean(whole)}, {"file", json_text(scan->path)}));
    else
        printf("snapshot  %s: through entry %" PRIu64 " of term %" PRIu64 ", cluster %s, %" PRIu64
               " bytes, %" PRIu64 " blocks, %" PRIu64 " bytes of state, checksum %08x, "
               "configuration of entry %" PRIu64 ": %s\n",
               scan->path, head->last.index, head->last.term, head->cluster_id,
               scan->window.file_size, scan->blocks, scan->state_bytes, scan->info.checksum,
               head->configuration.index, safe);
}

static void snapshot_damage(void *context, const struct snapshot_scan *scan)
{
    damage(context, scan->path, scan->offset, "%s", scan->why);
}

enum error_code dump_snapshot(struct dump *dump, struct vfs *vfs, const char *path,
                              const struct entry_id *named, struct error *error)
{
    struct snapshot_scan scan;
    bool ended;
    const struct snapshot_head *head = &scan.head;
    enum error_code code =
        snapshot_scan_all(&scan, vfs, path, snapshot_damage, dump, &ended, error);
    dump->snapshot_count++;
    if (scan.head_valid && named != NULL &&
        (head->last.index != named->index || head->last.term != named->term))
        damage(dump, path, 16, "it is the snapshot through entry %" PRIu64 " of term %" PRIu64,
               head->last.index, head->last.term);
    if (scan.head_valid && dump->cluster_id[0] != '\0' &&
        strcmp(head->cluster_id, dump->cluster_id) != 0)
        damage(dump, path, 48, "the snapshot belongs to cluster %s", head->cluster_id);
    if (code == ERROR_NONE && scan.head_valid)
        show_snapshot(dump, &scan, ended);
    if (ended && !scan.skipped && head->last.index > dump->snapshot.index)
        dump->snapshot = head->last;
    snapshot_scan_close(&scan);
    return code;
}

enum error_code dump_snapshots(struct dump *dump, struct error *error)
{
    struct entry_id *ids = NULL;
    size_t count = 0;
    enum error_code code = snapshot_list(dump->vfs, &ids, &count, error);
    for (size_t i = 0; i < count && code == ERROR_NONE; i++) {
        char path[SNAPSHOT_PATH_SIZE];
        snapshot_path(ids[i], path);
        code = dump_snapshot(dump, dump->vfs, path, &ids[i], error);
        if (code == ERROR_MISSING) /* the server has a newer one */
            code = ERROR_NONE;
    }
    memory_free(ids);
    return code;
}
