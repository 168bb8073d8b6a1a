/* secure.c - see secure.h. */
#include "tools/raftctl/secure.h"

#include <pthread.h>
#include <string.h>

#include "common/tls_client.h"

enum { OPTION_CACERT = 1024, OPTION_CERT, OPTION_KEY, OPTION_TLS_NAME, OPTION_NO_VERIFY_NAME };

static struct tool_tls chosen;

static const struct argp_option options[] = {
    {"cacert", OPTION_CACERT, "FILE", 0,
     "use TLS and trust this CA (default: the configured CA, if client-tls is on or the server "
     "requires TLS)",
     0},
    {"cert", OPTION_CERT, "FILE", 0,
     "client certificate, for tls-auth-clients (default: $MAILRAFT_CERT)", 0},
    {"key", OPTION_KEY, "FILE", 0, "private key of the client certificate (default: $MAILRAFT_KEY)",
     0},
    {"tls-name", OPTION_TLS_NAME, "NAME", 0,
     "expect NAME in the servers' certificates instead of their host (default: $MAILRAFT_TLS_NAME)",
     0},
    {"no-verify-name", OPTION_NO_VERIFY_NAME, NULL, 0,
     "accept any name in the servers' certificates, but still check their CA (or set "
     "MAILRAFT_NO_VERIFY_NAME=yes)",
     0},
    {0}};

static void set_server_name(struct tls_files *files, const char *name, struct argp_state *state)
{
    if (files->server_name != NULL && (files->server_name[0] == '\0') != (name[0] == '\0'))
        argp_error(state, "--tls-name and --no-verify-name are mutually exclusive");
    files->server_name = name;
}

static error_t parse(int key, char *value, struct argp_state *state)
{
    struct raftctl *raftctl = state->input;
    switch (key) {
    case OPTION_CACERT:
        raftctl->tls.authorities = value;
        return 0;
    case OPTION_CERT:
        raftctl->tls.certificate = value;
        return 0;
    case OPTION_KEY:
        raftctl->tls.key = value;
        return 0;
    case OPTION_TLS_NAME:
        if (value[0] == '\0' || value[0] == '.' || strlen(value) >= TLS_NAME_SIZE)
            argp_error(state, "--tls-name: expected a host name or an IP address");
        set_server_name(&raftctl->tls, value, state);
        return 0;
    case OPTION_NO_VERIFY_NAME:
        set_server_name(&raftctl->tls, "", state);
        return 0;
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp argp = {options, parse, NULL, NULL, NULL, NULL, NULL};
const struct argp_child secure_options[] = {{&argp, 0, NULL, 0}, {0}};

enum error_code secure_begin(const struct raftctl *raftctl, bool has_password, struct error *error)
{
    if (raftctl->requires_tls) {
        struct tls_files files = raftctl->tls;
        tls_files_find(&files);
        chosen = (struct tool_tls){.at_once = true, .server_name = files.server_name};
        return tls_create(&files, nullptr, &chosen.tls, error);
    }
    return settings_tool_tls(&raftctl->settings.values, raftctl->tls, SERVER_NONE, has_password,
                             &chosen, error);
}

/* The archiver runs for longer than a certificate is valid. It connects from two threads. */
static void reload_certificates(void)
{
    static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
    static struct error last;
    struct error error = {0};
    pthread_mutex_lock(&lock);
    if (tls_refresh(chosen.tls, &error) != ERROR_NONE) {
        (void)error_add(&error, "certificate reload failed; the old certificates stay in use");
        if (strcmp(error.text, last.text) != 0)
            error_print("raftctl", &error);
    }
    last = error;
    pthread_mutex_unlock(&lock);
}

void secure_caller(struct caller *caller, bool is_own_host)
{
    struct tool_tls choice = chosen;
    if (is_own_host && choice.server_name == NULL)
        choice.server_name = "";
    if (chosen.tls != NULL)
        reload_certificates();
    caller_secure_tool(caller, &choice);
}
