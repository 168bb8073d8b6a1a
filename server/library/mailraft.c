/* mailraft.c - a server before and after its life: options, results, words. See mailraft.h. */
#include "server/include/mailraft.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "common/address.h"
#include "common/memory.h"
#include "common/signal_guard.h"
#include "server/include/mailraft_transport.h"
#include "server/kv/lua/script.h"
#include "server/library/misuse.h"
#include "server/library/opening.h"
#include "server/machine/adapter.h"
#include "server/settings/next_start.h"

const char *mailraft_version(void)
{
    return MAILRAFT_VERSION;
}

unsigned mailraft_lua_fingerprint(unsigned level)
{
    return script_fingerprint(level);
}

void mailraft_on_fatal(void (*handler)(const char *sentence))
{
    check_tell(handler);
}

/* ---- results ---- */

void answer_say(struct mailraft_answer *answer, const char *format, ...)
{
    char text[1024];
    va_list arguments;
    va_start(arguments, format);
    (void)vsnprintf(text, sizeof(text), format, arguments);
    va_end(arguments);
    answer_put(answer, text, strlen(text));
}

/* ---- what a server says ---- */

static void say_line(void *context, enum report_level level, const char *line, size_t size)
{
    const struct mailraft_options *options = context;
    char text[OUTLET_LINE_MAX];
    size_t kept = size > 0 && size <= sizeof(text) ? size - 1 : 0; /* without its newline */
    memcpy(text, line, kept);
    text[kept] = '\0';
    options->say(options->context, (enum mailraft_level)level, text);
}

static void say_nothing(void *context, enum report_level level, const char *line, size_t size)
{
    (void)context;
    (void)level;
    (void)line;
    (void)size;
}

void mailraft_say_stderr(void *context, enum mailraft_level level, const char *line)
{
    (void)context;
    (void)level;
    char text[OUTLET_LINE_MAX];
    int size = snprintf(text, sizeof(text), "%s\n", line);
    check_last_words(text, u64_min((u64)size, sizeof(text) - 1));
}

static void begin_report(struct mailraft *server)
{
    const struct settings_values *values = &server->settings.values;
    report_init_stderr(&server->report, (enum report_level)values->log_level,
                       (enum report_format)values->log_format, server->options.id);
    server->settings.report = &server->report;
    if (server->options.say == mailraft_say_stderr)
        return;
    server->report.journal = false;
    server->report.write = server->options.say != NULL ? say_line : say_nothing;
    server->report.context = &server->options;
}

/* A second server of the process says its lines one by one. */
static enum error_code open_stderr(struct mailraft *server, struct error *error)
{
    enum error_code code = report_open(&server->report, error);
    return error_forgive(error, code, ERROR_EXISTS);
}

void mailraft_say(struct mailraft *server, enum mailraft_level level, const char *sentence)
{
    if (misuse_server(server, NULL) || sentence == NULL || (u32)level > MAILRAFT_SAY_DEBUG)
        return;
    report_say_own(&server->report, (enum report_level)level, "raftd", sentence);
}

/* ---- options ---- */

/* A program that was built with an older header gives fewer of them. */
static bool take_options(struct mailraft *server, const struct mailraft_options *options)
{
    size_t least = offsetof(struct mailraft_options, config_file) + sizeof(const char *);
    if (options->size < least || options->size > sizeof(*options))
        return false;
    struct mailraft_options *own = &server->options;
    memcpy(own, options, options->size);
    own->size = sizeof(*own);
    const char **texts[OPTION_TEXTS] = {&own->data, &own->config, &own->config_file,
                                        &own->from, &own->trace,  &own->design};
    for (size_t i = 0; i < OPTION_TEXTS; i++) {
        if (*texts[i] != NULL)
            *texts[i] = server->texts[i] = memory_copy_string(*texts[i]);
    }
    server->data = server->texts[0];
    return true;
}

static enum error_code check_options(const struct mailraft_options *options, struct error *error)
{
    const struct mailraft_transport *transport = options->transport;
    const char *fault = options->machine != NULL ? adapter_check(options->machine) : NULL;
    if (fault != NULL)
        return error_set(error, ERROR_CONFIG, "options.machine %s", fault);
    if (transport != NULL &&
        (transport->listen == NULL || transport->unlisten == NULL || transport->connect == NULL))
        return error_set(error, ERROR_CONFIG,
                         "options.transport needs listen, unlisten and connect");
    if ((u32)options->founding > MAILRAFT_AUTO)
        return error_set(error, ERROR_CONFIG, "options.founding is not an enum mailraft_founding");
    return ERROR_NONE;
}

/* The texts say nothing yet of who this server is. */
static enum error_code read_settings(struct mailraft *server, struct error *error)
{
    const struct mailraft_options *options = &server->options;
    struct settings *settings = &server->settings;
    settings->values.faults_allowed = options->allow_faults;
    settings->values.no_clients = options->machine != NULL;
    if (options->config == NULL && options->config_file == NULL)
        return error_set(error, ERROR_CONFIG, "options.config or options.config_file is required");
    enum error_code code =
        settings_load_all(settings, options->config_file, options->config, error);
    if (code == ERROR_MISSING)
        return error_add(error, "no configuration (specify --config FILE)");
    if (code == ERROR_NONE && options->design != NULL &&
        !server_design_parse(options->design, &settings->design))
        code = error_set(error, ERROR_CONFIG,
                         "design \"%s\": expected per-state, dispatch, dispatch-mailbox or step",
                         options->design);
    return code;
}

static enum error_code find_self(struct mailraft *server, struct error *error)
{
    const struct mailraft_options *options = &server->options;
    server->self = configuration_member(&server->settings.values.configuration, options->id);
    if (server->self != NULL) {
        const struct settings_values *values = &server->settings.values;
        const struct member *written = configuration_member(&server->settings.written, options->id);
        if (values->admin_port && written->client_address[0] == '\0')
            return error_set(error, ERROR_CONFIG, SETTINGS_ADMIN_PORT_NEEDS_ADDRESS, options->id);
        next_start_begin(&server->settings, options->id, options->transport != NULL);
        address_complete(values->peer_bind, written->peer_address, server->bind.peer_address,
                         ADDRESS_SIZE);
        address_complete(values->client_bind, written->client_address, server->bind.client_address,
                         ADDRESS_SIZE);
        return ERROR_NONE;
    }
    return error_set(error, ERROR_CONFIG, "%s: there is no line \"server %u ...\", but --id is %u",
                     options->config_file != NULL ? options->config_file : "options.config",
                     options->id, options->id);
}

/* ---- made and freed ---- */

enum mailraft_result mailraft_create(const struct mailraft_options *options,
                                     struct mailraft **server, struct mailraft_error *error)
{
    if (MISUSE_NULL(server, error))
        return MAILRAFT_MISUSE;
    *server = NULL;
    if (MISUSE_NULL(options, error))
        return MAILRAFT_MISUSE;
    struct mailraft *made = memory_alloc_zero(1, sizeof(*made));
    if (!take_options(made, options)) {
        memory_free(made);
        return error_say(error, MAILRAFT_MISUSE,
                         "options.size is %zu, which matches no supported version: initialise with "
                         "MAILRAFT_OPTIONS",
                         options->size);
    }
    settings_init(&made->settings);
    hand_over_init(&made->hand_over);
    requests_init(&made->requests);
    listeners_init(&made->listeners);
    leader_notice_init(&made->leader_notice, &made->listeners, options->id);
    mutex_init(&made->lock);
    condition_init(&made->changed);
    struct error failure = {0};
    enum error_code code = check_options(&made->options, &failure);
    if (code == ERROR_NONE)
        code = read_settings(made, &failure);
    if (code == ERROR_NONE)
        code = find_self(made, &failure);
    if (code == ERROR_NONE) {
        begin_report(made);
        if (made->options.say == mailraft_say_stderr)
            code = open_stderr(made, &failure);
    }
    if (code != ERROR_NONE) {
        mailraft_destroy(made);
        return error_give(error, code, &failure);
    }
    *server = made;
    return error_give(error, code, &failure);
}

void mailraft_destroy(struct mailraft *server)
{
    /* What a stalled disk still holds up uses all this, for as long as the process lives. */
    if (server == NULL || mailraft_stop(server, NULL) == MAILRAFT_MISUSE ||
        server->phase == PHASE_GIVEN_UP)
        return;
    if (server->options.say == mailraft_say_stderr && server->report.write != NULL)
        report_close(&server->report);
    leader_notice_deinit(&server->leader_notice);
    listeners_deinit(&server->listeners);
    requests_deinit(&server->requests);
    hand_over_deinit(&server->hand_over);
    settings_deinit(&server->settings);
    condition_deinit(&server->changed);
    mutex_deinit(&server->lock);
    for (size_t i = 0; i < OPTION_TEXTS; i++)
        memory_free(server->texts[i]);
    memory_free(server);
}

/* ---- without running ---- */

/* Does `work` on the data directory of a server that is not started. */
static enum mailraft_result work_offline(const struct mailraft_options *options,
                                         enum error_code (*work)(struct mailraft *, struct buffer *,
                                                                 struct error *),
                                         struct mailraft_answer *told, struct mailraft_error *error)
{
    struct mailraft *server;
    enum mailraft_result result = mailraft_create(options, &server, error);
    if (server == NULL)
        return result;
    struct buffer text;
    struct error failure = {0};
    buffer_init(&text);
    struct signal_guard guard;
    signal_guard_begin(&guard);
    enum error_code code =
        server->data != NULL
            ? work(server, &text, &failure)
            : error_set(&failure, ERROR_CONFIG, "options.data is missing: the data directory");
    signal_guard_end(&guard);
    answer_put(told, text.data, text.size);
    buffer_deinit(&text);
    mailraft_destroy(server);
    return error_give(error, code, &failure);
}

enum mailraft_result mailraft_make(const struct mailraft_options *options,
                                   struct mailraft_answer *told, struct mailraft_error *error)
{
    return work_offline(options, opening_make, told, error);
}

enum mailraft_result mailraft_rescue(const struct mailraft_options *options,
                                     struct mailraft_answer *password, struct mailraft_error *error)
{
    return work_offline(options, opening_rescue, password, error);
}
