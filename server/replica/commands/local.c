/* local.c - see local.h. */
#include "server/replica/commands/local.h"

#include "common/value.h"
#include "server/replica/commands/answers.h"
#include "server/replica/reporting/loop_time.h"
#include "server/replica/reporting/status.h"
#include "server/replica/snapshots/repair.h"
#include "server/replica/snapshots/snapshot.h"

static void change_settings(struct server *server, const struct span *body, struct buffer *answer)
{
    struct error error = {0};
    const char *change = (const char *)body->data;
    enum error_code code =
        server->world.set != NULL
            ? server->world.set(server->world.set_context, change, body->size, &server->options,
                                &error)
            : error_set(&error, ERROR_CONFIG, "%s: this server does not support changing settings",
                        change);
    if (code == ERROR_NONE) {
        server_apply_options(server);
        server->settings_changed = true;
        value_ok(answer);
    } else {
        value_error(answer, "ERR %s", error.text);
    }
}

static void reset_statistics(struct server *server, struct buffer *answer)
{
    storage_reset_timing(server->storage);
    loop_time_reset(&server->loop_time);
    latency_reset(&server->latency);
    server_snapshot_reset_syncs(server);
    value_ok(answer);
}

static void begin_repair(struct server *server, bool force, struct buffer *answer)
{
    const char *refusal = repair_begin(server, force);
    if (refusal != NULL)
        value_error(answer, "ERR %s", refusal);
    else
        value_ok(answer);
}

static void tell_status(struct server *server, const struct leader_pending *lead,
                        struct command *command)
{
    struct server_status status;
    server_take_status(server, lead, &status);
    server_tell_status(server, command, &status);
}

void server_answer_local(struct server *server, struct leader_pending *lead,
                         struct command *command)
{
    if (command->class == COMMAND_SNAPSHOT) {
        server_snapshot_ask(server, command);
        return;
    }
    if (command->class == COMMAND_BACKUP) {
        server_snapshot_pin(server, command);
        return;
    }
    if (command->class == COMMAND_STATUS) {
        tell_status(server, lead, command);
        return;
    }
    buffer_clear(&server->answer);
    if (command->class == COMMAND_RESET_STATISTICS)
        reset_statistics(server, &server->answer);
    else if (command->class == COMMAND_REPAIR)
        begin_repair(server, command->body.size != 0, &server->answer);
    else
        change_settings(server, &command->body, &server->answer);
    server_answer(server, command, server->answer.data, server->answer.size);
}
