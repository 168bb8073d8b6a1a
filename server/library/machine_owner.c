/* machine_owner.c - see machine_owner.h. */
#include "server/library/machine_owner.h"

#include <stdio.h>

#include "common/memory.h"
#include "server/kv/eviction/kv_eviction_entry.h"
#include "server/kv/kv_transaction.h"
#include "server/storage/data_files.h"
#include "server/storage/metadata.h"
#include "server/storage/snapshot.h"

#define KEY_VALUE_WORD "key-value"
#define CUSTOM_WORD    "custom"

enum { LINE_SIZE = ADAPTER_NAME_SIZE + 32 };

struct machine_owner machine_owner_of(const struct mailraft_machine *machine)
{
    struct machine_owner owner = {.kind = machine != NULL ? MACHINE_CUSTOM : MACHINE_KEY_VALUE};
    if (machine != NULL)
        (void)snprintf(owner.name, sizeof(owner.name), "%s", adapter_name(machine));
    return owner;
}

/* ---- the record ---- */

/* Sets `error` if the record exists but cannot be read. */
static struct machine_owner read_record(struct vfs *vfs, struct error *error)
{
    struct machine_owner owner = {.kind = MACHINE_UNKNOWN};
    struct vfs_file *file = NULL;
    char line[LINE_SIZE] = "";
    size_t size = 0;
    bool was_read = vfs_open(vfs, DATA_MACHINE, VFS_READ, &file, error) == ERROR_NONE &&
                    vfs_read_at(file, line, sizeof(line) - 1, 0, &size, error) == ERROR_NONE;
    vfs_close(file);
    if (error->code == ERROR_MISSING)
        error_clear(error);
    if (!was_read || size == 0 || line[size - 1] != '\n' || strlen(line) != size)
        return owner;
    line[size - 1] = '\0';
    const char *name = line + sizeof(CUSTOM_WORD);
    if (strcmp(line, KEY_VALUE_WORD) == 0) {
        owner.kind = MACHINE_KEY_VALUE;
    } else if (strcmp(line, CUSTOM_WORD) == 0) {
        owner.kind = MACHINE_CUSTOM;
    } else if (strncmp(line, CUSTOM_WORD " ", sizeof(CUSTOM_WORD)) == 0 &&
               adapter_name_is_valid(name)) {
        owner.kind = MACHINE_CUSTOM;
        memcpy(owner.name, name, strlen(name) + 1);
    }
    return owner;
}

static enum error_code write_record(const struct machine_owner *owner, struct vfs *vfs,
                                    struct error *error)
{
    char line[LINE_SIZE];
    (void)snprintf(line, sizeof(line), "%s%s%s\n",
                   owner->kind == MACHINE_CUSTOM ? CUSTOM_WORD : KEY_VALUE_WORD,
                   owner->name[0] != '\0' ? " " : "", owner->name);
    const struct iovec piece = {.iov_base = line, .iov_len = strlen(line)};
    struct vfs_file *file = NULL;
    enum error_code code =
        error_forgive(error, vfs_remove(vfs, DATA_MACHINE_NEW, error), ERROR_MISSING);
    if (code == ERROR_NONE)
        code = vfs_open(vfs, DATA_MACHINE_NEW, VFS_CREATE, &file, error);
    if (code == ERROR_NONE)
        code = vfs_write_at(file, &piece, 1, 0, error);
    if (code == ERROR_NONE)
        code = vfs_sync(file, error);
    vfs_close(file);
    if (code == ERROR_NONE)
        code = vfs_rename(vfs, DATA_MACHINE_NEW, DATA_MACHINE, error);
    return code == ERROR_NONE ? vfs_sync_directory(vfs, ".", error) : code;
}

void machine_owner_record(const struct machine_owner *ours, struct vfs *vfs, struct report *report)
{
    struct error error = {0};
    if (write_record(ours, vfs, &error) != ERROR_NONE)
        REPORT(report, REPORT_WARN, "storage",
               "cannot record which state machine owns the data directory: %s", error.text);
}

/* ---- what the data shows ---- */

static bool skip_head(void *context, const struct snapshot_head *head)
{
    (void)context, (void)head;
    return true;
}

/* Ends the reading at the first chunk, whose checksum has been verified. */
static bool classify_state(void *context, const u8 *data, size_t size)
{
    enum machine_kind *kind = context;
    *kind = adapter_owns_state(data, size) ? MACHINE_CUSTOM : MACHINE_KEY_VALUE;
    return false;
}

static enum machine_kind kind_of_snapshot(struct vfs *vfs, const char *path)
{
    enum machine_kind kind = MACHINE_UNKNOWN;
    const struct snapshot_taker taker = {skip_head, classify_state, &kind};
    struct snapshot_info info;
    struct error ignored = {0};
    (void)!snapshot_load_file(vfs, path, &taker, &info, &ignored);
    return kind;
}

struct commands_seen {
    bool any;
    bool key_value; /* one is a command of the store, with arguments */
    bool foreign;   /* one is no command of the store */
};

/* A command without arguments proves nothing: an 8-byte integer can be one by chance. */
static bool has_arguments(const struct kv_argument *encoded)
{
    enum kv_command command;
    struct kv_argument argument;
    return kv_command_decode(encoded->data, encoded->size, &command, &argument, 1) > 0;
}

static bool is_eviction(const struct kv_argument *payload)
{
    struct kv_victim victim;
    size_t at = KV_EVICTION_HEAD_SIZE;
    if (!kv_eviction_is(payload->data, payload->size))
        return false;
    while (kv_eviction_next(payload->data, payload->size, &at, &victim))
        continue;
    return at == payload->size;
}

static void classify_entry(void *context, const struct entry *entry, const u8 *record, u32 size)
{
    struct commands_seen *seen = context;
    const struct kv_argument payload = kv_unwrap(entry->payload, entry->payload_size);
    struct kv_argument part;
    enum kv_command command;
    (void)record, (void)size;
    if (entry->type != ENTRY_COMMAND)
        return;
    seen->any = true;
    bool opens_lane = payload.size == 0 && entry->payload_size > 0;
    if (opens_lane || is_eviction(&payload))
        return;
    if (kv_transaction_is(payload.data, payload.size) && load_u32(payload.data) == KV_TRANSACTION) {
        size_t at = kv_transaction_first(payload.data, payload.size);
        while (kv_transaction_next(payload.data, payload.size, &at, &part))
            seen->key_value = seen->key_value || has_arguments(&part);
    } else if (has_arguments(&payload)) {
        seen->key_value = true;
    } else if (kv_command_decode(payload.data, payload.size, &command, NULL, 0) < 0) {
        seen->foreign = true;
    }
}

static void drop_line(void *context, enum report_level level, const char *line, size_t size)
{
    (void)context, (void)level, (void)line, (void)size;
}

static enum machine_kind kind_of_log(struct vfs *vfs)
{
    struct commands_seen seen = {0};
    const struct storage_loader loader = {.each = classify_entry, .context = &seen};
    struct report silent = {.write = drop_line}; /* opening the directory reports any corruption */
    struct storage_recovery recovery;
    struct error ignored = {0};
    if (metadata_read(vfs, &silent, &recovery.metadata, &ignored) == ERROR_NONE &&
        recovery.metadata.start_count == 0)
        return MACHINE_NONE;
    if (storage_inspect(vfs, &silent, &loader, &recovery, &ignored) != ERROR_NONE)
        return MACHINE_UNKNOWN;
    if (seen.key_value != seen.foreign)
        return seen.key_value ? MACHINE_KEY_VALUE : MACHINE_CUSTOM;
    return seen.any || recovery.metadata.acked_through.index != 0 ? MACHINE_UNKNOWN : MACHINE_NONE;
}

static enum machine_kind kind_of_data(struct vfs *vfs)
{
    enum machine_kind kind = MACHINE_UNKNOWN;
    struct entry_id *ids = NULL;
    struct error ignored = {0};
    size_t count = 0;
    if (snapshot_list(vfs, &ids, &count, &ignored) != ERROR_NONE)
        return MACHINE_UNKNOWN;
    for (size_t i = count; i > 0 && kind == MACHINE_UNKNOWN; i--) {
        char path[SNAPSHOT_PATH_SIZE];
        snapshot_path(ids[i - 1], path);
        kind = kind_of_snapshot(vfs, path);
    }
    memory_free(ids);
    if (kind != MACHINE_UNKNOWN)
        return kind;
    kind = kind_of_log(vfs);
    return kind == MACHINE_NONE && count > 0 ? MACHINE_UNKNOWN : kind;
}

/* ---- checks ---- */

static const char *describe(const struct machine_owner *owner, char text[LINE_SIZE])
{
    if (owner->kind == MACHINE_KEY_VALUE)
        return "the key-value store";
    if (owner->name[0] == '\0')
        return "a custom state machine";
    (void)snprintf(text, LINE_SIZE, "the state machine \"%s\"", owner->name);
    return text;
}

static enum error_code compare(const struct machine_owner *ours, const struct machine_owner *found,
                               const char *path, struct error *error)
{
    char our_text[LINE_SIZE];
    char found_text[LINE_SIZE];
    bool names_differ =
        ours->name[0] != '\0' && found->name[0] != '\0' && strcmp(ours->name, found->name) != 0;
    if (found->kind == MACHINE_UNKNOWN || found->kind == MACHINE_NONE ||
        (found->kind == ours->kind && !names_differ))
        return ERROR_NONE;
    return error_set(error, ERROR_MISMATCH,
                     "%s belongs to %s, but this program runs %s: use the program that wrote it. "
                     "Nothing was changed",
                     path, describe(found, found_text), describe(ours, our_text));
}

enum error_code machine_owner_check(const struct machine_owner *ours, const char *directory,
                                    bool *unrecorded, struct error *error)
{
    struct vfs *vfs = NULL;
    struct error ignored = {0};
    if (vfs_posix_create_read_only(directory, &vfs, &ignored) != ERROR_NONE)
        return ERROR_NONE;
    struct error failure = {0};
    struct machine_owner found = read_record(vfs, &failure);
    if (failure.code != ERROR_NONE && unrecorded != NULL) {
        vfs_posix_destroy(vfs);
        *error = failure;
        return error_add(error,
                         "cannot tell which state machine %s belongs to (make its file \"machine\" "
                         "readable, or remove that file to let the data decide)",
                         directory);
    }
    bool is_recorded =
        found.kind != MACHINE_UNKNOWN && (found.name[0] != '\0' || ours->name[0] == '\0');
    if (found.kind == MACHINE_UNKNOWN)
        found.kind = kind_of_data(vfs);
    vfs_posix_destroy(vfs);
    /* A wrong record would lock out the true owner, so unclear data gets none. */
    if (unrecorded != NULL)
        *unrecorded = !is_recorded && found.kind != MACHINE_UNKNOWN;
    return compare(ours, &found, directory, error);
}

enum error_code machine_owner_check_backup(const struct machine_owner *ours, struct vfs *vfs,
                                           const char *path, struct error *error)
{
    const struct machine_owner found = {.kind = kind_of_snapshot(vfs, path)};
    return compare(ours, &found, path, error);
}
