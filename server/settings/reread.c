/* reread.c - see reread.h. */
#include "server/settings/reread.h"

#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "common/memory.h"
#include "server/settings/next_start.h"

enum { CHANGES_MAX = CONFIG_KEYS_MAX };

struct change {
    const char *key;
    char *wanted; /* NULL: done with */
};

struct changes {
    struct report *report;
    const char *path;
    const char *given;
    struct buffer pending; /* the settings that only a restart applies */
    u32 count;
    struct change change[CHANGES_MAX];
};

/* ---- what the file says otherwise ---- */

static const char *shown(const char *value)
{
    return value[0] == '\0' ? "\"\"" : value;
}

static void note_difference(void *context, const struct config_key *key, const char *now,
                            const char *wanted)
{
    struct changes *changes = context;
    if (strcmp(key->name, "user") == 0) {
        REPORT(changes->report, REPORT_WARN, "raftd",
               "%s has changed user lines: a reload does not apply them; use raftctl deploy apply, "
               "ACL SETUSER, or ACL LOAD for an aclfile",
               changes->path);
    } else if (now == NULL) {
        next_start_add(&changes->pending, key->name);
        REPORT(changes->report, REPORT_WARN, "raftd",
               "%s changes %s: the old value applies until restart%s", changes->path, key->name,
               strcmp(key->name, "requirepass") == 0
                   ? "; passwords set by ACL SETUSER can only be changed by ACL SETUSER"
                   : "");
    } else if (config_has_key(changes->given, key->name)) {
        REPORT(changes->report, REPORT_INFO, "raftd",
               "%s sets %s %s; it stays %s, because the command line takes precedence",
               changes->path, key->name, shown(wanted), shown(now));
    } else if (strcmp(key->name, "hold-feature-level") == 0 && strcmp(wanted, "no") == 0) {
        /* A rollback removes the line, and raising the level cannot be undone. */
        REPORT(changes->report, REPORT_WARN, "raftd",
               "%s no longer sets hold-feature-level; it stays yes until restart. To raise the "
               "level, run raftctl upgrade",
               changes->path);
    } else if ((key->flags & CONFIG_RUNTIME) == 0) {
        next_start_add(&changes->pending, key->name);
        REPORT(changes->report, REPORT_WARN, "raftd", "%s sets %s %s; it stays %s until restart",
               changes->path, key->name, shown(wanted), shown(now));
    } else {
        changes->change[changes->count++] = (struct change){key->name, memory_copy_string(wanted)};
    }
}

/* ---- one key ---- */

static enum error_code check_one(struct settings *settings, const struct change *change,
                                 struct error *error)
{
    struct buffer text;
    const char *key;
    buffer_init(&text);
    settings_change(&text, change->key, change->wanted, "");
    enum error_code code =
        settings_check(settings, (const char *)text.data, text.size, &key, error);
    buffer_deinit(&text);
    return code;
}

/* Sets what can be set now; values must fit together at each moment, so that the order in which
 * they change may matter. Returns how many were. */
static u32 set_some(struct settings *settings, struct changes *changes,
                    const struct reread_set *set)
{
    u32 count = 0;
    for (u32 i = 0; i < changes->count; i++) {
        struct change *change = &changes->change[i];
        struct error error;
        if (change->wanted == NULL || check_one(settings, change, &error) != ERROR_NONE)
            continue;
        bool done = set->set(set->context, change->key, change->wanted, &error) == ERROR_NONE;
        if (!done)
            REPORT(changes->report, REPORT_ERROR, "raftd", "%s: %s %s: %s", changes->path,
                   change->key, change->wanted, error.text);
        memory_free(change->wanted);
        change->wanted = NULL;
        count += done;
    }
    return count;
}

enum error_code reread(struct settings *settings, const char *path, const char *given,
                       const struct reread_set *set, struct report *report, struct error *error)
{
    struct changes changes = {.report = report, .path = path, .given = given};
    bool is_refused =
        next_start_check(settings, path, given, &changes.pending, error) != ERROR_NONE ||
        settings_compare(settings, path, given, note_difference, &changes, error) != ERROR_NONE;
    next_start_record(settings, &changes.pending, is_refused ? error : NULL);
    buffer_deinit(&changes.pending);
    if (is_refused) {
        REPORT(report, REPORT_ERROR, "raftd", "SIGHUP: reload failed, nothing changed: %s",
               error->text);
        return error->code;
    }
    u32 count = 0;
    u32 more;
    do {
        more = set_some(settings, &changes, set);
        count += more;
    } while (more > 0);
    for (u32 i = 0; i < changes.count; i++) {
        struct change *change = &changes.change[i];
        if (change->wanted == NULL || check_one(settings, change, error) == ERROR_NONE)
            continue;
        REPORT(report, REPORT_ERROR, "raftd", "%s: %s %s was rejected: %s", path, change->key,
               change->wanted, error->text);
        memory_free(change->wanted);
    }
    REPORT(report, REPORT_INFO, "raftd", "SIGHUP: %s reloaded, changed %u settings", path, count);
    if (count < changes.count)
        return error_set(error, ERROR_CONFIG, "%s: %u of %u changes were rejected; see the log",
                         path, changes.count - count, changes.count);
    error_clear(error);
    return ERROR_NONE;
}
