/* secure.c - see secure.h. */
#include "tools/raftctl/secure.h"

enum { OPTION_CACERT = 1024, OPTION_CERT, OPTION_KEY };

static struct tls *tls; /* NULL: nobody is known who signs the servers' certificates */
static bool at_once;    /* it is used before a server asks for it */

static const struct argp_option options[] = {
    {"cacert", OPTION_CACERT, "FILE", 0,
     "use TLS and trust this CA (default: the configured CA, if the configuration or the server "
     "requires TLS)",
     0},
    {"cert", OPTION_CERT, "FILE", 0,
     "client certificate, for tls-auth-clients (default: $MAILRAFT_CERT)", 0},
    {"key", OPTION_KEY, "FILE", 0, "private key of the client certificate (default: $MAILRAFT_KEY)",
     0},
    {0}};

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
    default:
        return ARGP_ERR_UNKNOWN;
    }
}

static const struct argp argp = {options, parse, NULL, NULL, NULL, NULL, NULL};
const struct argp_child secure_options[] = {{&argp, 0, NULL, 0}, {0}};

enum error_code secure_begin(const struct raftctl *raftctl, struct error *error)
{
    const struct settings_values *values = &raftctl->settings.values;
    struct tls_files files = raftctl->tls;
    tls_files_find(&files);
    at_once = files.authorities != NULL || values->client_tls == TLS_REQUIRE;
    if (files.authorities == NULL)
        files.authorities = values->tls_ca_cert_file;
    if (at_once)
        return tls_create(&files, NULL, &tls, error);
    /* It may never be needed: then it does not matter that files cannot be read. */
    struct error ignored;
    if (files.authorities != NULL && files.authorities[0] != '\0')
        (void)!tls_create(&files, NULL, &tls, &ignored);
    return ERROR_NONE;
}

void secure_caller(struct caller *caller)
{
    if (at_once)
        caller_secure(caller, tls);
    else
        caller_secure_if_told(caller, tls);
}
