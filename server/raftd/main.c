/* main.c - raftd: a key-value store of mailraft.h as a program, with a command line and signals.
 *
 * main waits for signals; the server has threads of its own, and is started by another one, so that
 * a signal can end it before it runs. That thread then runs the trimmer. */
#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sysexits.h>
#include <unistd.h>

#include "common/backup_date.h"
#include "common/clock.h"
#include "common/packaged.h"
#include "common/process.h"
#include "common/progress_bar.h"
#include "common/report.h"
#include "common/resolver.h"
#include "common/sync.h"
#include "server/include/mailraft.h"
#include "server/raftd/arguments.h"
#include "server/raftd/crash.h"
#include "server/raftd/defaults.h"
#include "server/raftd/heap.h"
#include "server/raftd/log_file.h"
#include "server/raftd/signals.h"
#include "server/raftd/supervisor.h"
#include "server/raftd/trimmer.h"
#include "server/raftd/web.h"
#include "server/settings/overrides.h"

struct raftd {
    struct arguments arguments;
    struct mailraft_options options;
    char data[DATA_PATH_SIZE];
    struct signals signals;
    struct supervisor supervisor;
    bool is_supervised;
    struct trimmer trimmer;
    struct mailraft *server;
    struct web *web;              /* NULL: nothing is answered by HTTP */
    struct mailraft_error error;  /* why it does not run */
    struct progress_bar progress; /* of a restore */
    char join_warning[256];       /* "": none */
};

/* What a process that ends so gives to exit(). */
static int exit_code(enum mailraft_result result)
{
    switch (result) {
    case MAILRAFT_OK:
    case MAILRAFT_STOPPED: /* by a signal, before it ran */
        return EX_OK;
    case MAILRAFT_CORRUPT:
        return EX_DATAERR;
    case MAILRAFT_MISSING:
        return EX_NOINPUT;
    case MAILRAFT_UNAVAILABLE:
    case MAILRAFT_NO_LEADER:
        return EX_UNAVAILABLE;
    case MAILRAFT_SYSTEM:
        return EX_OSERR;
    case MAILRAFT_EXISTS:
        return EX_CANTCREAT;
    case MAILRAFT_IO:
    case MAILRAFT_NO_SPACE:
        return EX_IOERR;
    case MAILRAFT_LOCKED:
    case MAILRAFT_BUSY:
        return EX_TEMPFAIL;
    case MAILRAFT_REMOVED:
        return EX_NOPERM;
    case MAILRAFT_WRONG:
    case MAILRAFT_MISMATCH:
        return EX_CONFIG;
    case MAILRAFT_REFUSED:
    case MAILRAFT_MISUSE:
        return EX_USAGE;
    case MAILRAFT_TOO_LARGE:
    case MAILRAFT_UNKNOWN:
        break; /* results of commands */
    }
    return EX_SOFTWARE;
}

static bool is_packaged(const struct raftd *raftd)
{
    return raftd->arguments.config != NULL && strcmp(raftd->arguments.config, PACKAGED_CONFIG) == 0;
}

/* The library's advice names only raftd's option. Alone, that would use other files and a wrong
 * owner on a packaged host. */
static void complete_advice(const struct raftd *raftd)
{
    const char *advice = raftd->error.text;
    char text[PATH_MAX + 256];
    if (!is_packaged(raftd) || raftd->options.data == NULL ||
        (strstr(advice, "raftd --") == NULL && strstr(advice, "--init") == NULL))
        return;
    int size = snprintf(text, sizeof(text),
                        "raftd: on this host, see runbooks.md, and run raftd as: " PACKAGED_RAFTD
                        " --id %u --data %.*s OPTION...\n",
                        raftd->options.id, PATH_MAX, raftd->options.data);
    check_last_words(text, (size_t)size);
}

static int fail(const struct raftd *raftd)
{
    if (exit_code(raftd->error.result) != EX_OK) {
        char text[sizeof(raftd->error.text) + 16];
        int size = snprintf(text, sizeof(text), "raftd: %s\n", raftd->error.text);
        check_last_words(text, (size_t)size);
        complete_advice(raftd);
    }
    /* systemd does not restart after EX_CONFIG, but the name may be registered later in the boot.
     */
    if (raftd->is_supervised && raftd->error.result == MAILRAFT_WRONG &&
        strstr(raftd->error.text, RESOLVER_UNKNOWN_NAME) != NULL)
        return EX_UNAVAILABLE;
    return exit_code(raftd->error.result);
}

/* ---- the command line ---- */

static bool take_words(struct raftd *raftd)
{
    const struct arguments *arguments = &raftd->arguments;
    enum report_level level;
    const char *format = arguments->log_format;
    struct mailraft_error *error = &raftd->error;
    if (arguments->log_level != NULL && !report_level_parse(arguments->log_level, &level)) {
        error->result = MAILRAFT_MISUSE;
        (void)snprintf(error->text, sizeof(error->text),
                       "--log-level %s: expected error, warn, info or debug", arguments->log_level);
        return false;
    }
    if (format != NULL && strcmp(format, "logfmt") != 0 && strcmp(format, "json") != 0) {
        error->result = MAILRAFT_MISUSE;
        (void)snprintf(error->text, sizeof(error->text), "--log-format %s: expected logfmt or json",
                       format);
        return false;
    }
    if (arguments->log_level != NULL)
        buffer_append_format(&raftd->arguments.settings, "log-level %s\n", arguments->log_level);
    if (format != NULL)
        buffer_append_format(&raftd->arguments.settings, "log-format %s\n", format);
    return true;
}

static void tell_end(void *context)
{
    struct raftd *raftd = context;
    signals_ended(&raftd->signals);
}

static void show_progress(void *context, uint64_t done, uint64_t total)
{
    struct raftd *raftd = context;
    if (raftd->progress.total != total)
        progress_bar_begin(&raftd->progress, "restore", 0, total);
    progress_bar_note(&raftd->progress, done);
}

static void choose(struct raftd *raftd)
{
    const struct arguments *arguments = &raftd->arguments;
    struct mailraft_options *options = &raftd->options;
    options->id = (uint32_t)arguments->id;
    options->config_file = arguments->config;
    options->config = overrides_text(&raftd->arguments.settings);
    options->data = arguments->data;
    options->design = arguments->design;
    options->trace = arguments->trace;
    options->allow_faults = arguments->allow_faults;
    options->replaces = arguments->replace;
    options->consent = arguments->consent;
    options->say = mailraft_say_stderr;
    options->ended = tell_end;
    options->progress = show_progress;
    options->context = raftd;
    if (arguments->auto_init)
        options->founding = arguments->standalone ? MAILRAFT_FOUND : MAILRAFT_AUTO;
    else if (arguments->bootstrap)
        options->founding = MAILRAFT_FOUND;
    if (arguments->init)
        options->founding = arguments->join != NULL ? MAILRAFT_JOIN : MAILRAFT_AUTO;
    if (arguments->restore != NULL)
        options->founding = MAILRAFT_RESTORE;
    if (arguments->force_new_cluster != NULL)
        options->founding = MAILRAFT_SALVAGE;
    options->restore_age_ms = arguments->restore_age_ms;
    options->from = arguments->restore != NULL ? arguments->restore : arguments->force_new_cluster;
}

/* data/N, unless the command line names another. */
static void choose_data(struct raftd *raftd)
{
    if (raftd->options.data == NULL) {
        (void)snprintf(raftd->data, sizeof(raftd->data), "data/%u", raftd->options.id);
        raftd->options.data = raftd->data;
    }
}

/* ---- making ---- */

static void print_backup_date(const char *path)
{
    struct backup_date date;
    char text[BACKUP_DATE_TEXT_SIZE];
    if (backup_date_read(path, &date))
        printf("The restored state is %s. It has no later writes.\n",
               backup_date_describe(&date, clock_wall_ns() / NS_PER_MS, text));
}

static int make(struct raftd *raftd)
{
    struct mailraft_answer told = MAILRAFT_ANSWER;
    choose_data(raftd);
    bool made = mailraft_make(&raftd->options, &told, &raftd->error) == MAILRAFT_OK;
    progress_bar_end(&raftd->progress);
    if (told.data_size > 0)
        (void)fwrite(told.data, told.data_size, 1, stdout);
    mailraft_answer_free(&told);
    if (made && raftd->arguments.restore != NULL)
        print_backup_date(raftd->arguments.restore);
    return fail(raftd);
}

/* Copies the warning that may follow mailraft_join's summary, and frees `told`. */
static void keep_join_warning(struct raftd *raftd, struct mailraft_answer *told)
{
    const char *end = strchr((const char *)told->data, '\n');
    if (end != NULL)
        (void)snprintf(raftd->join_warning, sizeof(raftd->join_warning), "%s", end + 1);
    mailraft_answer_free(told);
}

/* Makes this server a member, and then its directory. */
static int join(struct raftd *raftd)
{
    const struct arguments *arguments = &raftd->arguments;
    struct mailraft_options *options = &raftd->options;
    if (arguments->id != 0)
        choose_data(raftd);
    bool has_config = arguments->config == NULL || access(arguments->config, F_OK) == 0;
    struct mailraft_answer told = MAILRAFT_ANSWER;
    if (mailraft_join(options, arguments->join, arguments->listen, arguments->learner, &options->id,
                      &told, &raftd->error) != MAILRAFT_OK)
        return fail(raftd);
    const char *summary = (const char *)told.data;
    printf("%.*s, and ", (int)strcspn(summary, "\n"), summary);
    if (arguments->replace != 0)
        printf("replaces server %u, after catching up,", arguments->replace);
    else
        printf("%s",
               arguments->learner ? "remains a learner" : "becomes a voter, after catching up,");
    keep_join_warning(raftd, &told);
    choose_data(raftd);
    if (is_packaged(raftd) && strncmp(options->data, PACKAGED_DATA, strlen(PACKAGED_DATA)) == 0)
        printf(" when it runs: systemctl enable --now mailraft@%u\n", options->id);
    else
        printf(" when it runs: raftd%s%s --id %u --data %s\n",
               arguments->config != NULL ? " --config " : "",
               arguments->config != NULL ? arguments->config : "", options->id, options->data);
    if (raftd->join_warning[0] != '\0')
        printf("warning: %s\n", raftd->join_warning);
    if (!has_config)
        printf("%s lists only the members: first copy any cluster-secret, requirepass, tls-*, "
               "client-tls and peer-tls settings from an existing server\n",
               arguments->config);
    return make(raftd);
}

/* For --auto-init with --join, whose directory may never bootstrap, or with --bootstrap. The latter
 * is repeated after a lost disk, so it counts as automatic (rules/membership/bootstrap.h). */
static bool create_if_empty(struct raftd *raftd)
{
    const struct arguments *arguments = &raftd->arguments;
    char metadata[DATA_PATH_SIZE + sizeof("/metadata")];
    choose_data(raftd);
    struct mailraft_options options = raftd->options;
    (void)snprintf(metadata, sizeof(metadata), "%s/metadata", options.data);
    if (access(metadata, F_OK) == 0 || errno != ENOENT) /* the start reports any other error */
        return true;
    if (arguments->join == NULL)
        return !arguments->bootstrap || mailraft_make(&options, NULL, &raftd->error) == MAILRAFT_OK;
    options.data = NULL; /* mailraft_make checks it, and resumes after an interrupted attempt */
    struct mailraft_answer told = MAILRAFT_ANSWER;
    if (mailraft_join(&options, arguments->join, arguments->listen, arguments->learner, &options.id,
                      &told, &raftd->error) != MAILRAFT_OK) {
        mailraft_answer_free(&told);
        return false;
    }
    keep_join_warning(raftd, &told);
    options.data = raftd->options.data;
    options.founding = MAILRAFT_JOIN;
    return mailraft_make(&options, NULL, &raftd->error) == MAILRAFT_OK;
}

/* The password goes to the one who asks, and nowhere else. */
static int make_rescue(struct raftd *raftd)
{
    struct mailraft_answer password = MAILRAFT_ANSWER;
    choose_data(raftd);
    if (mailraft_rescue(&raftd->options, &password, &raftd->error) == MAILRAFT_OK)
        printf("start or restart server %u: user rescue then has full access to it, with the "
               "password %s\n",
               raftd->options.id, (const char *)password.data);
    mailraft_answer_free(&password);
    return fail(raftd);
}

/* ---- running ---- */

static void print_standalone(const struct raftd *raftd)
{
    char path[PATH_MAX];
    const char *data = realpath(raftd->options.data, path);
    printf("No cluster.conf here: running server 1 on " STANDALONE_CLIENT_ADDRESS ".\n"
           "  Data:     %s\n"
           "  Connect:  redis-cli -p " STANDALONE_CLIENT_PORT "\n"
           "  Inspect:  raftctl status\n"
           "  Grow, from another directory:\n"
           "            raftd --id 2 --auto-init --join " STANDALONE_CLIENT_ADDRESS
           " --listen 127.0.0.1:7002,127.0.0.1:6002\n",
           data != NULL ? data : raftd->options.data);
    (void)fflush(stdout);
}

static void start(void *argument)
{
    struct raftd *raftd = argument;
    struct error error;
    if (raftd->join_warning[0] != '\0')
        mailraft_say(raftd->server, MAILRAFT_SAY_WARN, raftd->join_warning);
    if (mailraft_start(raftd->server, &raftd->error) != MAILRAFT_OK)
        signals_ended(&raftd->signals);
    else if (supervisor_ready(&raftd->supervisor, raftd->server, &error) != ERROR_NONE)
        mailraft_say(raftd->server, MAILRAFT_SAY_ERROR, error.text);
    else if (raftd->arguments.standalone)
        print_standalone(raftd);
    trimmer_run(&raftd->trimmer, raftd->server);
}

static void read_again(struct raftd *raftd)
{
    supervisor_reloading(&raftd->supervisor);
    struct mailraft_error outcome = MAILRAFT_ERROR;
    (void)mailraft_reload(raftd->server, &outcome); /* logs the reason for a refusal */
    if (outcome.result == MAILRAFT_OK && outcome.text[0] != '\0')
        mailraft_say(raftd->server, MAILRAFT_SAY_WARN, outcome.text);
    supervisor_reloaded(&raftd->supervisor, &outcome);
}

static void open_log_again(struct raftd *raftd)
{
    struct error error;
    const char *path = raftd->arguments.log_file;
    if (log_file_open(path, &error) != ERROR_NONE)
        mailraft_say(raftd->server, MAILRAFT_SAY_ERROR, error.text);
    else
        mailraft_say(raftd->server, MAILRAFT_SAY_INFO, "SIGUSR1: log file reopened");
}

/* Until a signal ends it, or it ends by itself. */
static void attend(struct raftd *raftd)
{
    int number = 0;
    enum signal_event event;
    do {
        event = signals_wait(&raftd->signals, raftd->server, &number);
        if (event == SIGNAL_READ_AGAIN)
            read_again(raftd);
        else if (event == SIGNAL_OPEN_LOG)
            open_log_again(raftd);
    } while (event == SIGNAL_READ_AGAIN || event == SIGNAL_OPEN_LOG);
    supervisor_stopping(&raftd->supervisor);
    if (event != SIGNAL_STOP)
        return;
    char sentence[160];
    (void)snprintf(sentence, sizeof(sentence),
                   "stopping because of SIG%s: draining requests in flight; another SIGTERM or "
                   "SIGINT exits immediately",
                   sigabbrev_np(number));
    mailraft_say(raftd->server, MAILRAFT_SAY_INFO, sentence);
}

static bool open_log(struct raftd *raftd)
{
    struct error error;
    if (raftd->arguments.log_file == NULL ||
        log_file_open(raftd->arguments.log_file, &error) == ERROR_NONE)
        return true;
    raftd->error.result = MAILRAFT_IO;
    (void)snprintf(raftd->error.text, sizeof(raftd->error.text), "%s", error.text);
    return false;
}

static bool open_web(struct raftd *raftd)
{
    struct error error;
    enum error_code code = web_open(raftd->server, raftd->options.id, &raftd->web, &error);
    if (code == ERROR_NONE)
        return true;
    raftd->error.result = code == ERROR_UNAVAILABLE ? MAILRAFT_UNAVAILABLE
                          : code == ERROR_SYSTEM    ? MAILRAFT_SYSTEM
                                                    : MAILRAFT_WRONG;
    (void)snprintf(raftd->error.text, sizeof(raftd->error.text), "%s", error.text);
    return false;
}

static int serve(struct raftd *raftd)
{
    struct thread starter = {0};
    struct error error;
    choose_data(raftd);
    supervisor_begin(&raftd->supervisor);
    raftd->is_supervised = raftd->supervisor.manager.socket >= 0;
    if (!open_log(raftd))
        return fail(raftd);
    raftd->signals.has_log_file = raftd->arguments.log_file != NULL;
    if (mailraft_create(&raftd->options, &raftd->server, &raftd->error) != MAILRAFT_OK)
        return fail(raftd);
    if (!open_web(raftd)) {
        mailraft_destroy(raftd->server);
        return fail(raftd);
    }
    trimmer_init(&raftd->trimmer);
    if (thread_start(&starter, "start", start, raftd, &error) != ERROR_NONE) {
        raftd->error.result = MAILRAFT_SYSTEM;
        (void)snprintf(raftd->error.text, sizeof(raftd->error.text), "%s", error.text);
        return fail(raftd);
    }
    attend(raftd);
    signals_release(&raftd->signals);
    trimmer_stop(&raftd->trimmer);
    struct mailraft_error end = MAILRAFT_ERROR;
    (void)mailraft_stop(raftd->server, &end);
    thread_join(&starter);
    trimmer_deinit(&raftd->trimmer);
    supervisor_end(&raftd->supervisor);
    if (raftd->error.result == MAILRAFT_OK)
        raftd->error = end;
    web_close(raftd->web);
    mailraft_destroy(raftd->server);
    return fail(raftd);
}

int main(int argc, char **argv)
{
    static struct raftd raftd = {.options = MAILRAFT_OPTIONS, .error = MAILRAFT_ERROR};
    heap_begin(argv);
    process_begin("raftd");
    arguments_parse(argc, argv, &raftd.arguments);
    crash_begin(raftd.arguments.full_core);
    signals_begin(&raftd.signals);
    if (!take_words(&raftd))
        return fail(&raftd);
    struct error error;
    if (defaults_apply(&raftd.arguments, &error) != ERROR_NONE) {
        error_print("raftd", &error);
        return error_exit_code(error.code);
    }
    choose(&raftd);
    if (raftd.arguments.rescue)
        return make_rescue(&raftd);
    if (raftd.arguments.auto_init)
        return create_if_empty(&raftd) ? serve(&raftd) : fail(&raftd);
    if (raftd.arguments.join != NULL)
        return join(&raftd);
    return raftd.options.founding != MAILRAFT_EXISTING ? make(&raftd) : serve(&raftd);
}
