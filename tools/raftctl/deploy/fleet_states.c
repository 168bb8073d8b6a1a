/* fleet_states.c - the steps that fetch, change and install the state of a restore; see fleet.h. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <jansson.h>
#include <stdlib.h>
#include <time.h>
#include <unistd.h>

#include "common/clock.h"
#include "server/clients/access/access.h"
#include "server/kv/acl/kv_users.h"
#include "server/kv/kv.h"
#include "server/kv/snapshot/kv_verify.h"
#include "tools/raftctl/backup/backup.h"
#include "tools/raftctl/backup/log_dates.h"
#include "tools/raftctl/backup/recover.h"
#include "tools/raftctl/deploy/fleet.h"
#include "tools/raftctl/deploy/restoration_plan.h"

#define INCOMING RESTORE_STATE ".part"

enum { FOUNDING_INDEX = 1 }; /* the revision of the users that a cluster is created with */

void fleet_stamp(u64 date_ms, char stamp[STAMP_SIZE])
{
    const time_t seconds = (time_t)(date_ms / 1000);
    struct tm parts;
    if (gmtime_r(&seconds, &parts) == NULL ||
        strftime(stamp, STAMP_SIZE, "%Y%m%dT%H%M%SZ", &parts) == 0)
        stamp[0] = '\0';
}

/* ---- logs ---- */

static u64 number_of(const json_t *object, const char *key)
{
    return (u64)json_integer_value(json_object_get(object, key));
}

static bool has_text(const json_t *object, const char *key, const char *text)
{
    const char *value = json_string_value(json_object_get(object, key));
    return value != NULL && strcmp(value, text) == 0;
}

static void extend_log(struct log_end *log, struct entry_id last)
{
    log->last = entry_id_is_up_to_date(last, log->last) ? last : log->last;
}

/* A server that has lost its data, or was rolled back, has no vote until it has caught up. */
static void take_dump(const json_t *line, struct log_end *log, bool *may_lack)
{
    const char *incarnation = json_string_value(json_object_get(line, "incarnation"));
    if (has_text(line, "kind", "metadata") && incarnation != NULL) {
        log->incarnation |= log->incarnation == 0 ? strtoull(incarnation, NULL, 16) : 0;
        *may_lack |= json_is_true(json_object_get(line, "non_voter"));
    } else if (has_text(line, "kind", "entry")) {
        log->term_at = number_of(line, "term");
        log->time_at_ns = number_of(line, "time_ns");
    } else if (has_text(line, "kind", "snapshot")) {
        extend_log(log, (struct entry_id){.term = number_of(line, "term"),
                                          .index = number_of(line, "index")});
    } else if (has_text(line, "kind", "summary")) {
        extend_log(log, (struct entry_id){.term = number_of(line, "last_term"),
                                          .index = number_of(line, "last_index")});
        *may_lack |= has_text(line, "verdict", "damaged");
        log->is_read = true;
    }
    log->has_diverged |= has_text(line, "kind", "diverged");
}

static enum error_code read_log(struct fleet *fleet, const struct step *step, struct task *task,
                                struct error *error)
{
    struct log_end *log = &task->log;
    struct buffer output = {0};
    char index[24];
    bool may_lack = false;
    (void)snprintf(index, sizeof(index), "%" PRIu64, step->index);
    enum error_code code = fleet_call(fleet, task, "query", WORDS("log", index), &output, error);
    *log = (struct log_end){0};
    char *rest = (char *)output.data;
    for (const char *text; code == ERROR_NONE && (text = strsep(&rest, "\n")) != NULL;) {
        json_t *line = json_loads(text, JSON_ALLOW_NUL, NULL);
        take_dump(line, log, &may_lack);
        json_decref(line);
    }
    log->is_blank = log->is_read && log->incarnation == 0 && log->last.index <= FOUNDING_INDEX;
    log->is_complete = log->is_read && !may_lack;
    buffer_deinit(&output);
    return code;
}

/* ---- fetching ---- */

/* The age that --subtract-age asks for, as raftd takes it. The host's copy has another mtime. */
static enum error_code resolve_age(const struct fleet *fleet, char text[QUANTITY_TEXT_SIZE],
                                   struct error *error)
{
    const u64 skew_ms_max = 60000;
    const char *age = fleet->options->restore.age;
    u64 date_ms = fleet->run.survey.states[SLOT_RESTORED].date.date_ms;
    u64 now_ms = clock_wall_ns() / NS_PER_MS;
    (void)snprintf(text, QUANTITY_TEXT_SIZE, "%s", age != NULL ? age : "0s");
    if (strcmp(text, "file") != 0)
        return ERROR_NONE;
    if (date_ms == 0 || date_ms > now_ms + skew_ms_max)
        return error_set(error, ERROR_USAGE,
                         "--subtract-age file: the state's date is unknown or in the future. Give "
                         "the age as a duration");
    (void)snprintf(text, QUANTITY_TEXT_SIZE, "%" PRIu64 "ms", now_ms - u64_min(now_ms, date_ms));
    return ERROR_NONE;
}

/* Verifies a file, without holding its data in memory, and makes it the slot's state. */
static enum error_code take_state(struct fleet *fleet, const char *path, enum slot slot,
                                  struct error *error)
{
    struct saved_state state = {.exists = true};
    struct loaded_backup loaded = {.machine = kv_create_verifier(), .head = &state.head};
    bool is_copy = strcmp(path, INCOMING) == 0;
    enum error_code code = backup_read(path, &loaded, error);
    struct kv_users *users = kv_users_hold(kv_verifier_users(loaded.machine));
    state.keys = kv_verifier_key_count(loaded.machine);
    state.has_changed_users = users != NULL && users->revision > FOUNDING_INDEX;
    loaded.machine->ops->destroy(loaded.machine);
    if (code == ERROR_NONE && loaded.custom)
        code =
            error_set(error, ERROR_FORMAT,
                      "%s has the state of a custom state machine, which raftd cannot run", path);
    else if (code == ERROR_NONE && !backup_date_read(path, &state.date))
        code = error_set_errno(error, ERROR_IO, errno, "read %s", path);
    else if (code == ERROR_NONE && slot == SLOT_RESTORED &&
             ((!is_copy && symlink(path, INCOMING) != 0) || rename(INCOMING, RESTORE_STATE) != 0))
        code = error_set_errno(error, ERROR_IO, errno, "write " RESTORE_STATE);
    if (is_copy && !state.date.is_stored) /* its modification time means nothing */
        state.date.date_ms = 0;
    kv_users_release(code == ERROR_NONE ? fleet->users[slot] : users);
    if (code != ERROR_NONE)
        return code;
    fleet->users[slot] = users;
    fleet->run.survey.states[slot] = state;
    char age[QUANTITY_TEXT_SIZE];
    return slot == SLOT_RESTORED ? resolve_age(fleet, age, error) : ERROR_NONE;
}

static enum error_code open_file(struct fleet *fleet, const struct step *step, struct task *task,
                                 struct error *error)
{
    (void)step, (void)task;
    (void)unlink(INCOMING);
    return take_state(fleet, fleet->options->restore.file, SLOT_RESTORED, error);
}

static enum error_code download(struct fleet *fleet, const struct task *task, struct error *error)
{
    struct buffer chunk = {0};
    enum error_code code = ERROR_NONE;
    (void)unlink(INCOMING);
    int file = open(INCOMING, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    bool is_written = file >= 0;
    for (u64 at = 0; is_written && code == ERROR_NONE; at += chunk.size) {
        char offset[24];
        (void)snprintf(offset, sizeof(offset), "%" PRIu64, at);
        buffer_clear(&chunk);
        code = fleet_call(fleet, task, "get", WORDS(offset), &chunk, error);
        if (chunk.size == 0)
            break;
        errno = ENOSPC; /* for a short write */
        is_written = write(file, chunk.data, chunk.size) == (ssize_t)chunk.size;
    }
    if (code == ERROR_NONE && (!is_written || fsync(file) != 0))
        code = error_set_errno(error, ERROR_IO, errno, "write " INCOMING);
    if (file >= 0)
        (void)close(file);
    buffer_deinit(&chunk);
    return code;
}

static enum error_code export(struct fleet *fleet, const struct step *step, struct task *task,
                              struct error *error)
{
    const struct restore_options *options = &fleet->options->restore;
    bool has_point = options->point != NULL && step->slot == SLOT_RESTORED;
    char date[STAMP_SIZE] = "";
    u64 date_ms = 0;
    if (has_point && date_parse(options->point, &date_ms))
        fleet_stamp(date_ms, date);
    enum error_code code = fleet_call(
        fleet, task, "export",
        WORDS(has_point ? options->point_option : NULL, options->point, date), NULL, error);
    if (code == ERROR_NONE)
        code = download(fleet, task, error);
    if (code == ERROR_NONE)
        code = take_state(fleet, INCOMING, step->slot, error);
    (void)unlink(INCOMING);
    return code;
}

/* ---- users ---- */

static enum error_code rewrite(const struct saved_state *state, struct kv_users *users,
                               struct error *error)
{
    const struct backup_job job = {.file = RESTORE_STATE, .force = true};
    struct machine *empty = kv_create();
    struct salvage salvage = {0};
    struct snapshot_info info;
    struct vfs *vfs = NULL;
    enum error_code code = vfs_posix_create_read_only(".", &vfs, error);
    if (code == ERROR_NONE)
        code = salvage_load_file(&salvage, empty, vfs, RESTORE_STATE, &info, error);
    if (code == ERROR_NONE) {
        kv_give_users(salvage.machine, kv_users_hold(users));
        code =
            recover_write(&job, &salvage, state->date.is_stored ? state->date.date_ms : 0, error);
    }
    salvage_deinit(&salvage);
    empty->ops->destroy(empty);
    if (vfs != NULL)
        vfs_posix_destroy(vfs);
    return code == ERROR_NONE ? code : error_add(error, "write the users into " RESTORE_STATE);
}

static void print_users(const struct kv_users *users)
{
    printf("Restored users:");
    for (u32 i = 0; users != NULL && i < users->count; i++) {
        const struct kv_argument *name = &kv_users_at(users, i)->name;
        printf(" %.*s", (int)name->size, (const char *)name->data);
    }
    printf("%s\nThe user default has this directory's password.\n",
           users == NULL ? " default" : "");
}

/* A state without users leaves the user default to the servers' configuration. */
static enum error_code write_users(struct fleet *fleet, const struct step *step, struct task *task,
                                   struct error *error)
{
    (void)task;
    static const struct kv_argument name = {(const u8 *)"default", 7};
    const struct saved_state *state = &fleet->run.survey.states[SLOT_RESTORED];
    const struct kv_users *chosen = fleet->users[step->slot];
    const struct kv_user *found = kv_users_find(chosen, &name);
    const char *password = fleet->deployment->password;
    const struct digest digest = sha256_of(password, strlen(password));
    enum error_code code = ERROR_NONE;
    if (found != NULL &&
        (kv_users_version(chosen) != kv_users_version(fleet->users[SLOT_RESTORED]) ||
         !found->is_on || found->needs_no_password || found->password_count != 1 ||
         !kv_password_fits(&found->passwords[0], &digest))) {
        struct kv_user user = *found;
        user.is_on = true;
        user.needs_no_password = false;
        user.password_count = 1;
        user.passwords[0] = access_salt(&digest);
        struct kv_users *users = kv_users_with(chosen, &user, state->head.last.index);
        code = rewrite(state, users, error);
        kv_users_release(users);
    }
    if (code == ERROR_NONE)
        print_users(chosen);
    return code;
}

/* ---- installing ---- */

static enum error_code replace(struct fleet *fleet, const struct step *step, struct task *task,
                               struct error *error)
{
    const char *stamp = fleet->run.survey.stamp;
    bool restores = step->is_seed && !journal_has_moved(task, stamp);
    char age[QUANTITY_TEXT_SIZE] = "";
    struct buffer aside = {0};
    if (restores && (fleet_send(fleet, task, RESTORE_STATE, "state", error) != ERROR_NONE ||
                     resolve_age(fleet, age, error) != ERROR_NONE))
        return error->code;
    enum error_code code =
        fleet_call(fleet, task, "replace",
                   WORDS(stamp, restores ? "restore" : "init",
                         restoration_holds_level(&fleet->run.survey) ? "--hold-feature-level=yes"
                                                                     : "--hold-feature-level=no",
                         fleet->options->restore.age != NULL ? "--subtract-age" : NULL, age),
                   &aside, error);
    if (code == ERROR_NONE && task->node.role == NODE_SERVER)
        printf("%s (%s): %s%s%s\n", task->node.bundle, task->node.host.text,
               step->is_seed ? "restored" : "ready to copy the state",
               aside.size > 0 ? "; its old data is in " : "", text_of(&aside));
    else if (code == ERROR_NONE && aside.size > 0)
        printf("archiver (%s): the old archive is in %s\n", task->node.host.text, text_of(&aside));
    buffer_deinit(&aside);
    return code;
}

fleet_step *const fleet_state_steps[STEP_KIND_COUNT] = {
    [STEP_READ_LOG] = read_log,       [STEP_EXPORT] = export,   [STEP_OPEN_FILE] = open_file,
    [STEP_WRITE_USERS] = write_users, [STEP_REPLACE] = replace,
};
