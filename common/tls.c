/* tls.c - see tls.h. What concerns one connection stands in tls_stream.c. */
#include "common/tls.h"

#include <openssl/err.h>
#include <openssl/ssl.h>
#include <openssl/x509v3.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

#include "common/clock.h"
#include "common/memory.h"
#include "common/permissions.h"
#include "common/sync.h"
#include "common/tls_client.h"
#include "common/tls_inside.h"
#include "common/tls_system_cas.h"

#define LOOK_NS (5 * NS_PER_S) /* between two looks at the files */

enum {
    FILES = 4,
    DAY_S = 24 * 3600,
    WARN_DAYS = 30, /* before the end it is said each day */
    ALARM_DAYS = 7  /* and then as an error */
};

/* By what a file is known to be another than before. */
struct stamp {
    struct timespec changed;
    ino_t inode;
    off_t size;
};

struct tls {
    char *paths[FILES]; /* certificate, key, CAs, clients' CAs; "": none */
    char *own_name;     /* "": any */
    char *client_address;
    char *peer_address;
    _Atomic u32 roles;
    struct report *report;
    struct thread thread;
    struct mutex lock;
    struct condition wake;
    /* Guarded by lock. */
    SSL_CTX *context;       /* of new streams */
    X509_STORE *client_cas; /* NULL: those of the context */
    struct error unusable;  /* why the files in use fail a handshake; "": they pass */
    u64 expires_s;
    struct error refused; /* why changed files were not taken; "": they were */
    bool asked;           /* to look at once */
    u64 looks_begun;
    u64 looks_done;
    bool stopping;
    /* The thread's alone, and of the beginning. */
    struct stamp stamps[FILES];
    u32 checked_roles; /* in which the files in use were last checked */
    u64 said_day;      /* when the end was last said */
};

/* The thread that drops the last reference frees the certificates. This lock orders the release
 * after their use by other threads: OpenSSL's reference counts are invisible to ThreadSanitizer.
 * The lock is static because streams may outlive their struct tls. */
static pthread_mutex_t release_lock = PTHREAD_MUTEX_INITIALIZER;

static void release_certificates(SSL_CTX *context, X509_STORE *client_cas)
{
    pthread_mutex_lock(&release_lock);
    SSL_CTX_free(context);
    X509_STORE_free(client_cas);
    pthread_mutex_unlock(&release_lock);
}

/* ---- reading the files ---- */

/* What the system said to the first failure, or else the sentence that OpenSSL has for the last. */
static const char *last_failure(void)
{
    unsigned long first = ERR_peek_error();
    if (ERR_SYSTEM_ERROR(first) && strerrordesc_np(ERR_GET_REASON(first)) != NULL)
        return strerrordesc_np(ERR_GET_REASON(first));
    const char *reason = ERR_reason_error_string(ERR_peek_last_error());
    return reason != NULL ? reason : "failed";
}

static enum error_code fail_to_load(const char *what, const char *path, struct error *error)
{
    unsigned long first = ERR_peek_error();
    (void)error_set(error, ERROR_CONFIG, "%s %s: %s", what, path, last_failure());
    return permissions_explain(error, ERR_SYSTEM_ERROR(first) ? ERR_GET_REASON(first) : 0, path);
}

/* OpenSSL's default would prompt for it, and block. */
static int refuse_passphrase(char *buffer, int size, int writing, void *asked)
{
    (void)buffer;
    (void)size;
    (void)writing;
    if (asked != NULL)
        *(bool *)asked = true;
    return -1;
}

static enum error_code load_key(SSL_CTX *context, const char *path, struct error *error)
{
    bool encrypted = false;
    if (SSL_CTX_get_default_passwd_cb(context) != NULL)
        SSL_CTX_set_default_passwd_cb_userdata(context, &encrypted);
    int loaded = SSL_CTX_use_PrivateKey_file(context, path, SSL_FILETYPE_PEM);
    SSL_CTX_set_default_passwd_cb_userdata(context, NULL);
    if (loaded != 1 && encrypted)
        return error_set(error, ERROR_CONFIG,
                         "key %s: it is encrypted; remove the passphrase with openssl pkey", path);
    if (loaded != 1)
        return fail_to_load("key", path, error);
    /* Loading compares only keys of the certificate's own type. */
    if (SSL_CTX_check_private_key(context) != 1)
        return error_set(error, ERROR_CONFIG, "key %s does not match the certificate", path);
    return ERROR_NONE;
}

/* The caller frees `*store`, also after an error. */
static enum error_code load_client_cas(const char *path, X509_STORE **store, struct error *error)
{
    if (path[0] == '\0')
        return ERROR_NONE;
    *store = X509_STORE_new();
    ASSERT(*store != NULL);
    if (X509_STORE_load_file(*store, path) == 1)
        return ERROR_NONE;
    return fail_to_load("client CA file", path, error);
}

static enum error_code load_files(SSL_CTX *context, char *const paths[FILES], struct error *error)
{
    ERR_clear_error();
    if (paths[0][0] != '\0' && SSL_CTX_use_certificate_chain_file(context, paths[0]) != 1)
        return fail_to_load("certificate", paths[0], error);
    if (paths[1][0] != '\0' && load_key(context, paths[1], error) != ERROR_NONE)
        return error->code;
    if (paths[2][0] == '\0')
        tls_system_cas_load(context);
    else if (SSL_CTX_load_verify_locations(context, paths[2], NULL) != 1)
        return fail_to_load("CA file", paths[2], error);
    return ERROR_NONE;
}

/* A server's CA file must cover its own certificate, because peers and tools verify it with that
 * file. A client's covers the servers, and its own certificate may come from any CA. */
static enum error_code check_chain(const struct tls *tls, SSL_CTX *context, u64 *expires_s,
                                   struct error *error)
{
    const char *failure = tls_chain_expiry(context, expires_s);
    if (failure == NULL || tls->paths[2][0] == '\0' || tls->own_name[0] == '\0')
        return ERROR_NONE;
    return error_set(error, ERROR_CONFIG,
                     "no CA in %s signed the local certificate: %s; add its issuer to that file",
                     tls->paths[2], failure);
}

static enum error_code load(const struct tls *tls, SSL_CTX **result, u64 *expires_s,
                            struct error *error)
{
    SSL_CTX *context = SSL_CTX_new(TLS_method());
    if (context == NULL)
        return error_set(error, ERROR_SYSTEM, "OpenSSL: %s", last_failure());
    (void)SSL_CTX_set_min_proto_version(context, TLS1_2_VERSION);
    (void)SSL_CTX_set_options(context, SSL_OP_NO_TICKET | SSL_OP_NO_RENEGOTIATION |
                                           SSL_OP_NO_COMPRESSION | SSL_OP_CIPHER_SERVER_PREFERENCE);
    (void)SSL_CTX_set_session_cache_mode(context, SSL_SESS_CACHE_OFF);
    (void)SSL_CTX_set_num_tickets(context, 0);
    (void)SSL_CTX_set_mode(context, SSL_MODE_RELEASE_BUFFERS);
    /* Every CA in a CA file is trusted, with or without its root. On the store, this flag would
     * also shorten the chain that is sent. */
    (void)X509_VERIFY_PARAM_set_flags(SSL_CTX_get0_param(context), X509_V_FLAG_PARTIAL_CHAIN);
    if (tls->report != NULL) /* a tool may prompt at its terminal */
        SSL_CTX_set_default_passwd_cb(context, refuse_passphrase);
    enum error_code code = load_files(context, tls->paths, error);
    if (code == ERROR_NONE)
        code = check_chain(tls, context, expires_s, error);
    if (code == ERROR_NONE)
        *result = context;
    else
        SSL_CTX_free(context);
    ERR_clear_error();
    return code;
}

/* ---- whose it is ---- */

/* Whether these are the same but for the first number in them. */
static bool differ_in_number(const char *name, const char *own)
{
    static const char digits[] = "0123456789";
    size_t before = strcspn(own, digits);
    return strncmp(name, own, before) == 0 && strspn(name + before, digits) > 0 &&
           strcmp(name + before + strspn(name + before, digits),
                  own + before + strspn(own + before, digits)) == 0;
}

/* Whether the certificate names other servers, and not this one. */
static bool is_another_ones(const X509 *certificate, const char *own)
{
    GENERAL_NAMES *names = own[0] != '\0' && certificate != NULL
                               ? X509_get_ext_d2i(certificate, NID_subject_alt_name, NULL, NULL)
                               : NULL;
    bool names_others = false;
    bool names_own = false;
    for (int i = 0; i < sk_GENERAL_NAME_num(names); i++) {
        const GENERAL_NAME *name = sk_GENERAL_NAME_value(names, i);
        if (name->type != GEN_DNS)
            continue;
        const char *text = (const char *)ASN1_STRING_get0_data(name->d.dNSName);
        names_own |= strcmp(text, own) == 0;
        names_others |= differ_in_number(text, own);
    }
    GENERAL_NAMES_free(names);
    return names_others && !names_own;
}

/* ---- keeping them up to date ---- */

/* Whether any file is another than when it was last read. */
static bool have_changed(struct tls *tls)
{
    bool changed = false;
    for (u32 i = 0; i < FILES; i++) {
        struct stat found;
        struct stamp now = {0};
        if (tls->paths[i][0] != '\0' && stat(tls->paths[i], &found) == 0)
            now = (struct stamp){found.st_mtim, found.st_ino, found.st_size};
        struct stamp *known = &tls->stamps[i];
        if (now.changed.tv_sec != known->changed.tv_sec ||
            now.changed.tv_nsec != known->changed.tv_nsec || now.inode != known->inode ||
            now.size != known->size)
            changed = true;
        *known = now;
    }
    return changed;
}

static enum error_code verify_handshake(const struct tls *tls, SSL_CTX *context, u32 roles,
                                        struct error *error)
{
    bool has_ca = tls->paths[2][0] != '\0';
    return tls_verify_handshake(context, has_ca, (roles & TLS_ROLE_PEERS) != 0, error);
}

static bool identifies_peer(const struct tls *tls, X509 *certificate)
{
    return tls_certificate_has_name(certificate, tls->own_name) ||
           tls_certificate_covers(certificate, tls->peer_address);
}

static enum error_code verify_roles(const struct tls *tls, SSL_CTX *context, struct error *error)
{
    u32 roles = tls->roles;
    X509 *renewed = SSL_CTX_get0_certificate(context);
    X509 *old = SSL_CTX_get0_certificate(tls->context);
    if (verify_handshake(tls, context, roles, error) != ERROR_NONE)
        return error_add(error, "certificate %s", tls->paths[0]);
    if ((roles & TLS_ROLE_PEERS) != 0 && identifies_peer(tls, old) &&
        !identifies_peer(tls, renewed))
        return error_set(error, ERROR_CONFIG, "certificate %s names neither %s nor the host of %s",
                         tls->paths[0], tls->own_name, tls->peer_address);
    if ((roles & TLS_ROLE_CLIENTS) != 0 &&
        !tls_certificate_keeps_host(renewed, old, tls->client_address, tls->own_name))
        return error_set(error, ERROR_CONFIG,
                         "certificate %s is for another host than %s; restart to use it anyway",
                         tls->paths[0], tls->client_address);
    return ERROR_NONE;
}

/* Files given at start-up, or used in a new role, have no fallback: a failure is only reported. */
static void verify_current(struct tls *tls)
{
    u32 roles = tls->roles;
    struct error error = {0};
    if (roles == tls->checked_roles && tls->unusable.code == ERROR_NONE)
        return;
    tls->checked_roles = roles;
    if (roles != 0 && verify_handshake(tls, tls->context, roles, &error) != ERROR_NONE &&
        strcmp(error.text, tls->unusable.text) != 0)
        REPORT(tls->report, REPORT_ERROR, "tls", "the certificate %s is unusable: %s",
               tls->paths[0], error.text);
    mutex_lock(&tls->lock);
    tls->unusable = error;
    mutex_unlock(&tls->lock);
}

/* Whether new files would cut this server off, which the old ones do not. */
static enum error_code compare(const struct tls *tls, SSL_CTX *context, u64 expires_s,
                               struct error *error)
{
    u64 now_s = clock_wall_ns() / NS_PER_S;
    if (expires_s != 0 && expires_s <= now_s && tls->expires_s > now_s)
        return error_set(error, ERROR_CONFIG, "certificate %s, or one in its chain, has expired",
                         tls->paths[0]);
    if (is_another_ones(SSL_CTX_get0_certificate(context), tls->own_name) &&
        !is_another_ones(SSL_CTX_get0_certificate(tls->context), tls->own_name))
        return error_set(error, ERROR_CONFIG, "certificate %s is for another server, not for %s",
                         tls->paths[0], tls->own_name);
    return verify_roles(tls, context, error);
}

/* `changed`: otherwise this is a retry, whose failure is logged only if it is a new one. */
static void load_again(struct tls *tls, bool changed)
{
    X509_STORE *client_cas = NULL;
    SSL_CTX *context = NULL;
    u64 expires_s;
    struct error error;
    enum error_code code = load(tls, &context, &expires_s, &error);
    if (code == ERROR_NONE)
        code = load_client_cas(tls->paths[3], &client_cas, &error);
    if (code == ERROR_NONE)
        code = compare(tls, context, expires_s, &error);
    if (code != ERROR_NONE) {
        release_certificates(context, client_cas);
        if (!changed && strcmp(error.text, tls->refused.text) == 0)
            return;
        mutex_lock(&tls->lock);
        tls->refused = error;
        mutex_unlock(&tls->lock);
        REPORT(tls->report, REPORT_ERROR, "tls",
               "certificate reload failed; the old certificates stay in use: %s", error.text);
        return;
    }
    mutex_lock(&tls->lock);
    SSL_CTX *old = tls->context;
    X509_STORE *old_cas = tls->client_cas;
    tls->client_cas = client_cas;
    tls->context = context;
    tls->expires_s = expires_s;
    error_clear(&tls->refused);
    mutex_unlock(&tls->lock);
    release_certificates(old, old_cas);
    tls->said_day = 0;
    REPORT(tls->report, REPORT_INFO, "tls", "certificates reloaded: new connections use them");
}

/* Whether the end is near or past; then `words` says so, to follow "the certificate". */
static bool describe_expiry(u64 expires_s, u64 now_s, char *words, size_t size)
{
    if (expires_s == 0 || expires_s > now_s + WARN_DAYS * DAY_S)
        return false;
    if (expires_s <= now_s)
        (void)snprintf(words, size, "has expired: peers and clients that verify it cannot connect");
    else
        (void)snprintf(words, size, "expires in %llu days",
                       (unsigned long long)((expires_s - now_s) / DAY_S));
    return true;
}

/* Logs that once a day. */
static void say_expiry(struct tls *tls)
{
    char words[64];
    u64 now_s = clock_wall_ns() / NS_PER_S;
    u64 expires_s = tls_expires_s(tls);
    if (now_s / DAY_S == tls->said_day || !describe_expiry(expires_s, now_s, words, sizeof(words)))
        return;
    tls->said_day = now_s / DAY_S;
    REPORT(tls->report, expires_s <= now_s + ALARM_DAYS * DAY_S ? REPORT_ERROR : REPORT_WARN, "tls",
           "the certificate %s, or one in its chain, %s", tls->paths[0], words);
}

static void keep(void *argument)
{
    struct tls *tls = argument;
    bool stopping = false;
    while (!stopping) {
        say_expiry(tls);
        verify_current(tls);
        u64 until_ns = clock_monotonic_ns() + LOOK_NS;
        mutex_lock(&tls->lock);
        while (!tls->asked && !tls->stopping &&
               condition_wait_until(&tls->wake, &tls->lock, until_ns))
            continue;
        tls->asked = false;
        tls->looks_begun++;
        stopping = tls->stopping;
        mutex_unlock(&tls->lock);
        bool changed = have_changed(tls);
        if (!stopping && (changed || tls->refused.code != ERROR_NONE))
            load_again(tls, changed);
        mutex_lock(&tls->lock);
        tls->looks_done++;
        condition_broadcast(&tls->wake);
        mutex_unlock(&tls->lock);
    }
}

void tls_set_role(struct tls *tls, enum tls_role role, bool active)
{
    if (tls == NULL)
        return;
    u32 before = active ? atomic_fetch_or(&tls->roles, (u32)role)
                        : atomic_fetch_and(&tls->roles, ~(u32)role);
    if (before == tls->roles)
        return;
    mutex_lock(&tls->lock);
    tls->asked = true;
    condition_broadcast(&tls->wake);
    mutex_unlock(&tls->lock);
}

enum error_code tls_refresh(struct tls *tls, struct error *error)
{
    SSL_CTX *context = NULL;
    u64 expires_s = 0;
    ASSERT(tls->report == NULL);
    if (!have_changed(tls))
        return ERROR_NONE;
    if (load(tls, &context, &expires_s, error) != ERROR_NONE) {
        memset(tls->stamps, 0, sizeof(tls->stamps)); /* so that the next call tries again */
        return error->code;
    }
    mutex_lock(&tls->lock);
    SSL_CTX *old = tls->context;
    tls->context = context;
    tls->expires_s = expires_s;
    mutex_unlock(&tls->lock);
    release_certificates(old, NULL);
    return ERROR_NONE;
}

enum error_code tls_reload(struct tls *tls, struct error *error)
{
    if (tls == NULL)
        return ERROR_NONE;
    u64 until_ns = clock_monotonic_ns() + 2 * LOOK_NS;
    mutex_lock(&tls->lock);
    u64 look = tls->looks_begun + 1; /* one that is in progress may have missed a change */
    tls->asked = true;
    condition_broadcast(&tls->wake);
    while (tls->looks_done < look && condition_wait_until(&tls->wake, &tls->lock, until_ns))
        continue;
    *error = tls->refused;
    bool is_done = tls->looks_done >= look;
    mutex_unlock(&tls->lock);
    if (!is_done) {
        (void)error_set(error, ERROR_IO, "timed out reading the certificate files");
        REPORT(tls->report, REPORT_ERROR, "tls", "%s", error->text);
    }
    return error->code;
}

u64 tls_expires_s(struct tls *tls)
{
    mutex_lock(&tls->lock);
    u64 expires_s = tls->expires_s;
    mutex_unlock(&tls->lock);
    return expires_s;
}

bool tls_has_trouble(struct tls *tls, char *why, size_t size)
{
    u64 now_s = clock_wall_ns() / NS_PER_S;
    why[0] = '\0';
    mutex_lock(&tls->lock);
    if (tls->refused.code != ERROR_NONE)
        (void)snprintf(why, size, "has changed, but could not be reloaded: %s", tls->refused.text);
    else if (tls->unusable.code != ERROR_NONE && tls->expires_s > now_s)
        (void)snprintf(why, size, "is unusable: %s", tls->unusable.text);
    else
        (void)describe_expiry(tls->expires_s, now_s, why, size);
    mutex_unlock(&tls->lock);
    return why[0] != '\0';
}

/* ---- the beginning and the end ---- */

void tls_files_find(struct tls_files *files)
{
    if (files->authorities == NULL)
        files->authorities = getenv("MAILRAFT_CACERT");
    if (files->certificate == NULL)
        files->certificate = getenv("MAILRAFT_CERT");
    if (files->key == NULL)
        files->key = getenv("MAILRAFT_KEY");
    const char *name = getenv("MAILRAFT_TLS_NAME");
    const char *any_name = getenv("MAILRAFT_NO_VERIFY_NAME");
    if (files->server_name == NULL && name != NULL && name[0] != '\0')
        files->server_name = name;
    if (files->server_name == NULL && any_name != NULL && strcmp(any_name, "yes") == 0)
        files->server_name = "";
}

enum error_code tls_create(const struct tls_files *files, struct report *report,
                           struct tls **result, struct error *error)
{
    const char *const paths[FILES] = {files->certificate, files->key, files->authorities,
                                      files->client_authorities};
    struct tls *tls = memory_alloc_zero(1, sizeof(*tls));
    tls->report = report;
    mutex_init(&tls->lock);
    condition_init(&tls->wake);
    for (u32 i = 0; i < FILES; i++)
        tls->paths[i] = memory_copy_string(paths[i] != NULL ? paths[i] : "");
    tls->own_name = memory_copy_string(files->own_name != NULL ? files->own_name : "");
    tls->client_address =
        memory_copy_string(files->client_address != NULL ? files->client_address : "");
    tls->peer_address = memory_copy_string(files->peer_address != NULL ? files->peer_address : "");
    atomic_init(&tls->roles, files->roles);
    (void)have_changed(tls);
    enum error_code code = load(tls, &tls->context, &tls->expires_s, error);
    if (code == ERROR_NONE)
        code = load_client_cas(tls->paths[3], &tls->client_cas, error);
    if (code == ERROR_NONE && report != NULL)
        code = thread_start(&tls->thread, "tls", keep, tls, error);
    if (code != ERROR_NONE) {
        tls_destroy(tls);
        tls = NULL;
    }
    *result = tls;
    return code == ERROR_NONE ? code : error_add(error, "TLS");
}

void tls_destroy(struct tls *tls)
{
    if (tls == NULL)
        return;
    mutex_lock(&tls->lock);
    tls->stopping = true;
    condition_signal(&tls->wake);
    mutex_unlock(&tls->lock);
    thread_join(&tls->thread);
    release_certificates(tls->context, tls->client_cas);
    for (u32 i = 0; i < FILES; i++)
        memory_free(tls->paths[i]);
    memory_free(tls->own_name);
    memory_free(tls->client_address);
    memory_free(tls->peer_address);
    condition_deinit(&tls->wake);
    mutex_deinit(&tls->lock);
    memory_free(tls);
}

SSL *tls_make_ssl(struct tls *tls, enum tls_side side)
{
    mutex_lock(&tls->lock);
    SSL *ssl = SSL_new(tls->context);
    ASSERT(ssl != NULL);
    if (side == TLS_SERVER_ASKING_CLIENT && tls->client_cas != NULL)
        (void)SSL_set1_verify_cert_store(ssl, tls->client_cas);
    mutex_unlock(&tls->lock);
    return ssl;
}

void tls_free_ssl(SSL *ssl)
{
    pthread_mutex_lock(&release_lock);
    SSL_free(ssl);
    pthread_mutex_unlock(&release_lock);
}
