/* url.h - the URLs and connection strings by which applications name a Redis server.
 *
 * They can contain a password, so no message quotes one. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_URL_H
#define MAILRAFT_TOOLS_RAFTCTL_URL_H

#include "common/credentials.h"
#include "server/rules/membership/configuration.h"

struct tls;

struct server_url {
    char address[ADDRESS_SIZE];
    struct credentials credentials; /* an empty user: AUTH with the password alone */
    const char *socket_path;        /* replaces the address, which is then only a name; or NULL */
    bool uses_tls;
    bool insecure;   /* accept any certificate */
    i64 database;    /* -1: not given */
    struct tls *tls; /* borrowed; set by the caller if uses_tls */
};

/* What differs between the arguments that take a URL. */
struct url_use {
    const char *password_variable; /* supplies a password that the URL lacks */
    const char *tls_options;       /* the options that name certificate files, for a message */
    const char *expected;          /* begins the message about text that is no URL */
};

/* Takes a URL, HOST:PORT, or HOST:PORT,NAME=VALUE,... Errors: ERROR_USAGE. */
WARN_UNUSED enum error_code url_parse(const char *given, const struct url_use *use,
                                      struct server_url *url, struct error *error);

/* Removes the user and password from every URL in a message. */
void url_mask(char *text);

/* Whether the text is more than a name or HOST:PORT, and so must not be quoted. */
bool url_is_meant(const char *text);

#endif
