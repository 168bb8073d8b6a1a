/* clients_unit.h - a client port over real sockets, for the tests of server/clients/, with a server
 * of a few lines behind it: a thread that carries out commands on a machine of its own, and that
 * can be made to hold them, to answer them backwards, to refuse them and to redirect. And a
 * client's end. */
#ifndef MAILRAFT_TEST_UNIT_CLIENTS_UNIT_H
#define MAILRAFT_TEST_UNIT_CLIENTS_UNIT_H

#include <netinet/in.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <unistd.h>

#include "common/clock.h"
#include "common/memory.h"
#include "server/clients/clients.h"
#include "server/clients/commands/commands.h"
#include "server/clients/commands/status_text.h"
#include "server/rules/membership/membership.h"
#include "test/unit/support/unit.h"

enum { SECONDS_MAX = 120 };

struct rig {
    u32 level; /* at which the store executes */
    struct mail_slot slot;
    struct report report;
    struct liveness liveness;
    struct configuration configuration;
    struct clients *clients;
    struct machine *machine;
    struct kv_users_board *users;
    struct thread thread;
    struct mutex lock;
    struct condition changed;
    struct command_list answered; /* The thread's alone: their answers go together. */
    u64 index;                    /* The same: of the newest write */
    struct buffer answers;
    struct command_list waiting; /* Guarded by lock, as all below. */
    u32 posted;                  /* commands, since the beginning */
    char story[256];             /* of the first ones: W, R, r (a read after a write), s, S */
    bool held;
    bool backwards;
    bool refuses;
    bool redirects;
    bool ended;
    _Atomic bool shows_checks; /* barriers and checks of logins are posted like other reads */
};

/* Replies to a barrier or to the check of a login. Returns false for any other command. */
UNIT_HELPER bool rig_answer_check(struct rig *rig, struct command *command)
{
    if (command->class != COMMAND_READ || command->body.size > 1)
        return false;
    char reply[32];
    u64 changes;
    struct kv_users *users = kv_users_board_take(rig->users, &changes);
    int size = snprintf(reply, sizeof(reply), ":%lld\r\n", (long long)kv_users_version(users));
    kv_users_release(users);
    command_answer(command, (const u8 *)reply, (size_t)size);
    return true;
}

/* Confirms logins at once, so that tests hold and count only their own commands. */
UNIT_HELPER void rig_confirm_logins(struct rig *rig, struct command_list *commands)
{
    struct command_list all = {0};
    struct command *command;
    command_list_move(&all, commands);
    while ((command = command_list_take(&all)) != NULL) {
        if (rig->shows_checks || !rig_answer_check(rig, command))
            command_list_put(commands, command);
    }
}

UNIT_HELPER bool rig_try_post(struct mail_slot *slot, struct mail *mail)
{
    struct rig *rig = CONTAINER_OF(slot, struct rig, slot);
    rig_confirm_logins(rig, &mail->as.commands);
    mutex_lock(&rig->lock);
    bool takes = !rig->refuses;
    if (takes) {
        for (struct command *at = mail->as.commands.first; at != NULL; at = at->next) {
            char letter = at->class == COMMAND_WRITE    ? 'W'
                          : at->class == COMMAND_READ   ? (at->after_write ? 'r' : 'R')
                          : at->class == COMMAND_STATUS ? 's'
                                                        : 'S';
            if (rig->posted < sizeof(rig->story) - 1)
                rig->story[rig->posted] = letter;
            rig->posted++;
        }
        command_list_move(&rig->waiting, &mail->as.commands);
        condition_broadcast(&rig->changed);
    }
    mutex_unlock(&rig->lock);
    if (takes)
        mail_destroy(mail);
    return takes;
}

static const struct mail_slot_ops rig_slot_ops = {rig_try_post, rig_try_post};

UNIT_HELPER void rig_take_status(struct server_status *status)
{
    memset(status, 0, sizeof(*status));
    status->head.parts = STATUS_SERVER;
    status->raft_design = "test";
    status->raft_state = "follower";
    status->raft_state_why = "it was told to";
    status->raft_last_entry = "noop";
    status->raft_memory_quota_source = "none";
    status->raft_state_repair = "none";
    status->raft_change_end = "none";
    status->raft_current_term = 7;
    status->raft_leader_id = 2;
    status->raft_commit_index = 99;
}

UNIT_HELPER void rig_stall(struct rig *rig)
{
    struct server_status status;
    rig_take_status(&status);
    liveness_put_status(&rig->liveness, &status, status_size(&status), clock_monotonic_ns());
    atomic_store(&rig->liveness.stalled_ns, clock_monotonic_ns());
    clients_wake(rig->clients);
}

/* What RAFT.STATUS makes of that. */
UNIT_HELPER const char *rig_status_text(void)
{
    static struct buffer text;
    struct server_status status;
    rig_take_status(&status);
    buffer_clear(&text);
    status_write(&status, &text);
    buffer_append(&text, "", 1);
    return (const char *)text.data;
}

/* As server_answer: small answers of the machine go together. */
UNIT_HELPER void rig_answer(struct rig *rig, struct command *command, const struct buffer *answer)
{
    bool machine = command->class == COMMAND_WRITE || command->class == COMMAND_READ;
    if (!machine || answer->size > 4096 || command->sink->ops->answer_all == NULL) {
        command_answer(command, answer->data, answer->size);
        return;
    }
    command->answer_size = (u32)answer->size;
    command_list_put(&rig->answered, command);
    buffer_append(&rig->answers, answer->data, answer->size);
}

/* An order, as it was understood. */
UNIT_HELPER void rig_write_order(const struct command *command, struct buffer *answer)
{
    struct membership_order order;
    if (!command_member_order(command, &order)) {
        buffer_append_format(answer, ":%u\r\n", command_order_target(command));
        return;
    }
    buffer_append_format(answer, "+%d: %u for %u at '%s' '%s'%s%s", order.kind, order.server,
                         order.replaced, order.peer_address, order.client_address,
                         order.learner ? " learner" : "", order.force ? " force" : "");
    for (u32 i = 0; i < order.voter_count; i++)
        buffer_append_format(answer, " %u", order.voters[i]);
    buffer_append_string(answer, "\r\n");
}

UNIT_HELPER void rig_execute(struct rig *rig, struct command *command, bool redirects)
{
    rig->index += command->class == COMMAND_WRITE;
    const struct machine_context context = {
        .id = {.index = rig->index, .term = 1}, .time_ns = 1, .level = rig->level};
    struct buffer answer;
    buffer_init(&answer);
    if (redirects && command->may_redirect) {
        command_redirect(command, 2);
        return;
    }
    switch (command->class) {
    case COMMAND_WRITE:
        rig->machine->ops->apply(rig->machine, &context, command->body.data, command->body.size,
                                 &answer);
        break;
    case COMMAND_READ:
        rig->machine->ops->read(rig->machine, &context, command->body.data, command->body.size,
                                &answer);
        break;
    case COMMAND_STATUS: {
        struct server_status status;
        rig_take_status(&status);
        command_tell_status(command, &status);
        return;
    }
    case COMMAND_RESET_STATISTICS:
        buffer_append_string(&answer, "+reset\r\n");
        break;
    case COMMAND_SNAPSHOT:
    case COMMAND_REPAIR:
        buffer_append_string(&answer, ":17\r\n");
        break;
    case COMMAND_BACKUP: {
        struct backup_order order = command_backup_order(command);
        buffer_append_format(&answer, "*6\r\n:%llu\r\n:%llu\r\n:%llu\r\n:%u\r\n:%llu\r\n:%llu\r\n",
                             (unsigned long long)order.last.index,
                             (unsigned long long)order.last.term, (unsigned long long)order.size,
                             order.checksum, (unsigned long long)order.offset,
                             (unsigned long long)order.bytes_max);
        break;
    }
    case COMMAND_TRANSFER:
        rig_write_order(command, &answer);
        break;
    case COMMAND_SETTING:
        buffer_append_format(&answer, "+%s=%s\r\n", (const char *)command->body.data,
                             (const char *)command->body.data +
                                 strlen((const char *)command->body.data) + 1);
        break;
    }
    rig_answer(rig, command, &answer);
    buffer_deinit(&answer);
}

/* Gives the answers that are still gathered. */
UNIT_HELPER void rig_give(struct rig *rig)
{
    struct command_list *list = &rig->answered;
    if (list->first != NULL)
        list->first->sink->ops->answer_all(list->first->sink, list, rig->answers.data);
    ck_assert_ptr_null(list->first);
    buffer_deinit(&rig->answers);
}

/* Executes in order; answers in order, or the last one first. */
UNIT_HELPER void rig_work(struct rig *rig, struct command_list *list, bool backwards,
                          bool redirects)
{
    struct command *command;
    struct command *stack = NULL;
    while ((command = command_list_take(list)) != NULL) {
        if (!backwards) {
            rig_execute(rig, command, redirects);
        } else {
            command->next = stack;
            stack = command;
        }
    }
    while (stack != NULL) {
        command = stack;
        stack = command->next;
        command->next = NULL;
        rig_execute(rig, command, redirects);
    }
}

UNIT_HELPER void rig_run(void *context)
{
    struct rig *rig = context;
    mutex_lock(&rig->lock);
    while (!rig->ended) {
        while (!rig->ended && (rig->held || rig->waiting.count == 0))
            condition_wait(&rig->changed, &rig->lock);
        struct command_list list = {0};
        command_list_move(&list, &rig->waiting);
        bool backwards = rig->backwards;
        bool redirects = rig->redirects;
        mutex_unlock(&rig->lock);
        struct command_sink *sink = NULL; /* the port's own commands have one that sends nothing */
        for (const struct command *at = list.first; at != NULL; at = at->next)
            sink = sink == NULL || at->sink->ops->answer_all != NULL ? at->sink : sink;
        rig_work(rig, &list, backwards, redirects);
        rig_give(rig);
        if (sink != NULL)
            sink->ops->flush(sink);
        mutex_lock(&rig->lock);
    }
    mutex_unlock(&rig->lock);
}

UNIT_HELPER void rig_set(struct rig *rig, bool *flag, bool value)
{
    mutex_lock(&rig->lock);
    *flag = value;
    condition_broadcast(&rig->changed);
    mutex_unlock(&rig->lock);
}

UNIT_HELPER void rig_wait_posted(struct rig *rig, u32 count)
{
    mutex_lock(&rig->lock);
    while (rig->posted < count)
        condition_wait(&rig->changed, &rig->lock);
    mutex_unlock(&rig->lock);
}

UNIT_HELPER u32 rig_posted(struct rig *rig)
{
    mutex_lock(&rig->lock);
    u32 posted = rig->posted;
    mutex_unlock(&rig->lock);
    return posted;
}

UNIT_HELPER u32 rig_config_get(void *context, const char *pattern, struct buffer *to)
{
    (void)context;
    if (strcmp(pattern, "heartbeat") != 0)
        return 0;
    buffer_append_string(to, "$9\r\nheartbeat\r\n$4\r\n50ms\r\n");
    return 1;
}

/* Of the keys only "heartbeat" is known. */
UNIT_HELPER enum error_code rig_config_check(void *context, const char *change, size_t size,
                                             const char **key, struct error *error)
{
    (void)context;
    const char *value;
    for (*key = change; (value = *key + strlen(*key) + 1) < change + size;
         *key = value + strlen(value) + 1) {
        if (strcmp(*key, "heartbeat") != 0)
            return error_set(error, ERROR_CONFIG, "unknown key %s for %s", *key, value);
    }
    return ERROR_NONE;
}

UNIT_HELPER void drop_line(void *context, enum report_level level, const char *line, size_t size)
{
    (void)context;
    (void)level;
    (void)line;
    (void)size;
}

/* `options`: bounds, and what else is not usual. */
UNIT_HELPER struct rig *rig_create_from(struct clients_options options)
{
    struct rig *rig = memory_alloc_zero(1, sizeof(*rig));
    struct error error;
    error_clear(&error);
    options.is_audited = true;
    rig->level = FEATURE_NEWEST;
    rig->slot.ops = &rig_slot_ops;
    rig->report.write = drop_line;
    liveness_init(&rig->liveness);
    mutex_init(&rig->lock);
    condition_init(&rig->changed);
    for (server_id id = 1; id <= 3; id++) {
        char peer[ADDRESS_SIZE];
        char client[ADDRESS_SIZE];
        (void)snprintf(peer, sizeof(peer), "127.0.0.1:700%u", id);
        (void)snprintf(client, sizeof(client), "127.0.0.1:600%u", id);
        ck_assert_int_eq(configuration_add(&rig->configuration, id, peer, client, &error),
                         ERROR_NONE);
    }
    struct kv_limits limits = {
        .key_bytes_max = 1024, .value_bytes_max = 8U << 20, .answer_bytes_max = 16U << 20};
    rig->machine = kv_create();
    rig->users = kv_users_board_create();
    kv_show_users(rig->machine, rig->users);
    options.logins.users = rig->users;
    options.self = 1;
    options.configuration = &rig->configuration;
    options.listen_address = "127.0.0.1:0";
    options.limits = limits;
    options.input_bytes_max = 16 * MIB;
    options.arguments_max = 1024;
    options.config.get = rig_config_get;
    options.config.check = rig_config_check;
    options.liveness = &rig->liveness;
    options.window_bytes_max = 16 * MIB;
    options.window_period_ns = 600 * NS_PER_S;
    options.slow_log.us_min = -1;
    ck_assert_int_eq(thread_start(&rig->thread, "server", rig_run, rig, &error), ERROR_NONE);
    ck_assert_msg(clients_create(&options, &rig->slot, &rig->report, &rig->clients, &error) ==
                      ERROR_NONE,
                  "%s", error.text);
    return rig;
}

UNIT_HELPER struct rig *rig_create_bounded(u32 connections_max, u64 output_max, u64 memory_max,
                                           u64 stall_ns)
{
    return rig_create_from((struct clients_options){.connections_max = connections_max,
                                                    .output_bytes_max = output_max,
                                                    .memory_bytes_max = memory_max,
                                                    .stall_ns_max = stall_ns});
}

UNIT_HELPER void rig_destroy(struct rig *rig)
{
    clients_stop(rig->clients);
    /* As the server may go now, so does this. */
    liveness_deinit(&rig->liveness);
    memset(&rig->liveness, 0xee, sizeof(rig->liveness));
    rig_set(rig, &rig->ended, true);
    thread_join(&rig->thread);
    command_list_fail(&rig->waiting, COMMAND_STOPPING);
    clients_destroy(rig->clients);
    rig->machine->ops->destroy(rig->machine);
    kv_users_board_destroy(rig->users);
    condition_deinit(&rig->changed);
    mutex_deinit(&rig->lock);
    memory_free(rig);
}

UNIT_HELPER struct rig *rig_create(u32 connections_max, u64 output_max)
{
    return rig_create_bounded(connections_max, output_max, 512 * MIB, 600 * NS_PER_S);
}

UNIT_HELPER struct clients_options rig_usual_options(void)
{
    return (struct clients_options){.connections_max = 100,
                                    .output_bytes_max = 16 * MIB,
                                    .memory_bytes_max = 512 * MIB,
                                    .stall_ns_max = 600 * NS_PER_S};
}

UNIT_HELPER struct rig *rig_create_usual(void)
{
    return rig_create_from(rig_usual_options());
}

/* ---- a client ---- */

UNIT_HELPER void dial_with(struct rig *rig, int fd)
{
    struct timeval patience = {.tv_sec = SECONDS_MAX};
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_port = htons(clients_port(rig->clients)),
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    (void)setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &patience, sizeof(patience));
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&address, sizeof(address)), 0);
}

UNIT_HELPER int dial(struct rig *rig)
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_ge(fd, 0);
    dial_with(rig, fd);
    return fd;
}

UNIT_HELPER void say_bytes(int fd, const void *data, size_t size)
{
    const char *at = data;
    while (size > 0) {
        ssize_t sent = send(fd, at, size, MSG_NOSIGNAL);
        ck_assert_int_gt(sent, 0);
        at += sent;
        size -= (size_t)sent;
    }
}

UNIT_HELPER void say(int fd, const char *text)
{
    say_bytes(fd, text, strlen(text));
}

/* Receives between 1 and `size` bytes, and returns their number. */
UNIT_HELPER size_t hear_some(int fd, void *to, size_t size)
{
    ssize_t got = recv(fd, to, size, 0);
    ck_assert_msg(got > 0, "the connection ended %zu bytes too early", size);
    return (size_t)got;
}

UNIT_HELPER void hear_bytes(int fd, void *to, size_t size)
{
    for (size_t at = 0; at < size;)
        at += hear_some(fd, (char *)to + at, size - at);
}

UNIT_HELPER void expect(int fd, const char *text)
{
    size_t size = strlen(text);
    char *got = calloc(size + 1, 1);
    /* Stop at the first difference: the rest of a wrong, shorter reply never arrives. */
    for (size_t at = 0; at < size;) {
        size_t part = hear_some(fd, got + at, size - at);
        if (memcmp(got + at, text + at, part) != 0)
            break;
        at += part;
    }
    ck_assert_str_eq(got, text);
    free(got);
}

UNIT_HELPER void expect_end(int fd)
{
    char byte;
    ck_assert_int_le(recv(fd, &byte, 1, 0), 0);
    close(fd);
}

/* The contents of a bulk string, NUL-terminated; the caller frees. */
UNIT_HELPER char *hear_bulk(int fd)
{
    char line[32] = "";
    for (size_t i = 0; i < sizeof(line) - 1; i++) {
        hear_bytes(fd, line + i, 1);
        if (line[i] == '\n')
            break;
    }
    ck_assert_msg(line[0] == '$', "%s", line);
    size_t size = strtoul(line + 1, NULL, 10);
    ASSERT(size <= 1024 * MIB);
    char *text = malloc(size + 3);
    hear_bytes(fd, text, size + 2);
    text[size] = '\0';
    return text;
}

UNIT_HELPER void ask(int fd, const char *request, const char *answer)
{
    say(fd, request);
    expect(fd, answer);
}

#endif
