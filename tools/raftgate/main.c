/* main.c - raftgate: the gateway of tools/lib/gateway as a program.
 *
 * The main thread runs the event loop, and serves all clients. Name lookups, the log, HTTP and the
 * watch on certificate files have helper threads, so that none of them can block it. */
#include <errno.h>
#include <signal.h>
#include <unistd.h>

#include "common/notify_socket.h"
#include "common/process.h"
#include "server/include/mailraft.h"
#include "tools/raftgate/arguments.h"
#include "tools/raftgate/hosts.h"
#include "tools/raftgate/http/http.h"
#include "tools/raftgate/listen.h"

#define PROGRAM "raftgate"
#define ROOM    "gateway"

struct raftgate {
    struct arguments arguments;
    struct report report;
    struct tls *tls;
    struct gateway *gateway;
    struct listeners listeners[GATEWAY_LISTENERS_MAX];
    u32 listener_count; /* that are open */
    struct pages *pages;
    struct http *http;
};

/* ---- signals ---- */

static struct gateway *_Atomic signalled_gateway;
static atomic_bool wants_stop, wants_reload;

static void take_signal(int number)
{
    int saved = errno;
    struct gateway *gateway = signalled_gateway;
    atomic_store(number == SIGHUP ? &wants_reload : &wants_stop, true);
    if (gateway != nullptr)
        gateway_wake(gateway);
    errno = saved;
}

static void catch_signals(void)
{
    const struct sigaction action = {.sa_handler = take_signal, .sa_flags = SA_RESTART};
    (void)sigaction(SIGTERM, &action, nullptr);
    (void)sigaction(SIGINT, &action, nullptr);
    (void)sigaction(SIGHUP, &action, nullptr);
    (void)signal(SIGPIPE, SIG_IGN);
}

/* ---- beginning and end ---- */

static enum error_code open_listeners(struct raftgate *raftgate, struct error *error)
{
    const struct arguments *arguments = &raftgate->arguments;
    for (u32 i = 0; i < arguments->listen_count; i++) {
        struct listeners *listeners = &raftgate->listeners[i];
        if (listen_open(&arguments->listens[i], arguments->socket_mode,
                        "probably by Redis, HAProxy, raftd or another raftgate; stop that program, "
                        "or choose another port with --listen",
                        listeners, error) != ERROR_NONE)
            return error->code;
        raftgate->listener_count++;
        if (gateway_listen(raftgate->gateway, listeners, error) != ERROR_NONE)
            return error->code;
    }
    return ERROR_NONE;
}

/* This precedes the close, after which a successor may create the same files. */
static void remove_socket_files(struct raftgate *raftgate)
{
    for (u32 i = 0; i < raftgate->listener_count; i++) {
        if (raftgate->arguments.listens[i].is_path)
            (void)unlink(raftgate->arguments.listens[i].text);
    }
    raftgate->listener_count = 0;
}

static enum error_code open_http(struct raftgate *raftgate, struct error *error)
{
    struct listeners listeners;
    enum error_code code =
        listen_open(&raftgate->arguments.http, 0, "so choose another one", &listeners, error);
    if (code == ERROR_NONE) {
        code = http_open(&listeners, raftgate->pages, &raftgate->http, error);
        listeners_close(&listeners);
    }
    return code == ERROR_NONE ? code : error_add(error, "--http");
}

static enum error_code start(struct raftgate *raftgate, struct error *error)
{
    const struct arguments *arguments = &raftgate->arguments;
    if (report_open(&raftgate->report, error) != ERROR_NONE ||
        (arguments->uses_tls &&
         tls_create(&arguments->tls, &raftgate->report, &raftgate->tls, error) != ERROR_NONE))
        return error->code;
    const struct gateway_options options = {.dial = hosts_dial,
                                            .report = &raftgate->report,
                                            .tls = raftgate->tls,
                                            .tls_name = arguments->tls.server_name,
                                            .prefers_first = arguments->prefers_first,
                                            .memory_bytes = arguments->memory_bytes};
    if (gateway_create(&options, &raftgate->gateway, error) != ERROR_NONE)
        return error->code;
    raftgate->pages = pages_create(raftgate->gateway, arguments->memory_bytes);
    signalled_gateway = raftgate->gateway;
    if (open_listeners(raftgate, error) != ERROR_NONE ||
        (arguments->http.text[0] != '\0' && open_http(raftgate, error) != ERROR_NONE))
        return error->code;
    for (u32 i = 0; i < arguments->listen_count; i++)
        REPORT(&raftgate->report, REPORT_INFO, ROOM, "listening on %s version=%s",
               arguments->listens[i].text, MAILRAFT_VERSION);
    if (raftgate->http != nullptr)
        REPORT(&raftgate->report, REPORT_INFO, ROOM, "serving HTTP at %s", arguments->http.text);
    return ERROR_NONE;
}

static void finish(struct raftgate *raftgate)
{
    remove_socket_files(raftgate);
    http_close(raftgate->http);
    signalled_gateway = nullptr;
    if (raftgate->pages != nullptr)
        pages_destroy(raftgate->pages);
    gateway_destroy(raftgate->gateway);
    tls_destroy(raftgate->tls);
    report_close(&raftgate->report);
}

/* ---- the loop ---- */

static void run(struct raftgate *raftgate)
{
    const struct arguments *arguments = &raftgate->arguments;
    struct hosts *hosts = hosts_create(arguments->hosts, arguments->host_count, &raftgate->report);
    struct notify_socket manager;
    bool is_stopping = false;
    notify_socket_open(&manager);
    (void)notify_socket_send(&manager, "READY=1");
    do {
        if (wants_stop && !is_stopping) {
            is_stopping = true;
            REPORT(&raftgate->report, REPORT_INFO, ROOM, "stopping");
            (void)notify_socket_send(&manager, "STOPPING=1");
            remove_socket_files(raftgate);
            gateway_stop(raftgate->gateway);
        }
        if (wants_reload) {
            struct error error;
            wants_reload = false;
            (void)!tls_reload(raftgate->tls, &error); /* logs a failure */
        }
        pages_update(raftgate->pages);
    } while (gateway_run(raftgate->gateway, hosts_refresh(hosts, raftgate->gateway)));
    REPORT(&raftgate->report, REPORT_INFO, ROOM, "stopped");
    notify_socket_close(&manager);
    hosts_destroy(hosts);
}

int main(int count, char **words)
{
    static struct raftgate raftgate;
    struct error error = {};
    process_begin(PROGRAM);
    arguments_parse(count, words, &raftgate.arguments);
    report_init_stderr(&raftgate.report, REPORT_INFO, REPORT_LOGFMT, SERVER_NONE);
    catch_signals();
    enum error_code code = start(&raftgate, &error);
    if (code == ERROR_NONE)
        run(&raftgate);
    finish(&raftgate);
    if (code != ERROR_NONE)
        error_print(PROGRAM, &error);
    return error_exit_code(code);
}
