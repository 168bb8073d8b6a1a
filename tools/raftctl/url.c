/* url.c - see url.h. */
#include "tools/raftctl/url.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/memory.h"
#include "common/quantity.h"

#define URL_FORM "redis[s]://[[USER]:PASSWORD@]HOST[:PORT][/DB]"

/* Copies the text before `end`, and decodes %XX. */
static bool decode(const char *from, const char *end, char to[CREDENTIAL_SIZE])
{
    size_t size = 0;
    for (; from < end && size + 1 < CREDENTIAL_SIZE; from++) {
        char next = *from;
        if (next == '%') {
            if (end - from < 3 || !isxdigit((u8)from[1]) || !isxdigit((u8)from[2]))
                return false;
            const char digits[] = {from[1], from[2], '\0'};
            next = (char)strtoul(digits, NULL, 16);
            from += 2;
        }
        if (next == '\0')
            return false;
        to[size++] = next;
    }
    to[size] = '\0';
    return from == end;
}

static bool parse_credentials(const char *from, const char *end, const char *variable,
                              struct credentials *credentials)
{
    const char *colon = memchr(from, ':', (size_t)(end - from));
    bool has_variable = variable != NULL && variable[0] != '\0';
    bool good;
    if (colon != NULL)
        good =
            decode(from, colon, credentials->user) && decode(colon + 1, end, credentials->password);
    else /* a lone word is the password, as for redis-cli, unless that is given otherwise */
        good = decode(from, end, has_variable ? credentials->user : credentials->password);
    if (credentials->password[0] == '\0' && has_variable)
        good = good &&
               snprintf(credentials->password, CREDENTIAL_SIZE, "%s", variable) < CREDENTIAL_SIZE;
    credentials->are_given = credentials->password[0] != '\0' || credentials->user[0] != '\0';
    return good;
}

static bool parse_address(const char *from, size_t size, char address[ADDRESS_SIZE])
{
    if (size == 0 || size + sizeof(":6379") > ADDRESS_SIZE)
        return false;
    memcpy(address, from, size);
    address[size] = '\0';
    const char *host_end = address[0] == '[' ? strchr(address, ']') : address;
    const char *colon = host_end != NULL ? strchr(host_end, ':') : NULL;
    u64 port;
    if (colon != NULL)
        return colon != address && quantity_parse_u64(colon + 1, &port) && port > 0 && port < 65536;
    memcpy(address + size, ":6379", sizeof(":6379"));
    return host_end != NULL;
}

/* `words` is a list such as "|a|b|". */
static bool is_one_of(const char *word, const char *words)
{
    char wanted[64];
    return snprintf(wanted, sizeof(wanted), "|%s|", word) < (int)sizeof(wanted) &&
           strcasestr(words, wanted) != NULL;
}

static enum error_code invalid_credentials(struct error *error)
{
    return error_set(
        error, ERROR_USAGE,
        "invalid user or password: at most %d bytes each, and %% in a URL is written %%25",
        CREDENTIAL_SIZE - 1);
}

static enum error_code set_database(struct server_url *url, const char *text, struct error *error)
{
    u64 database = 0;
    if (!quantity_parse_u64(text, &database) || database > INT32_MAX)
        return error_set(error, ERROR_USAGE, "the URL's database must be a number");
    url->database = (i64)database;
    return ERROR_NONE;
}

/* The names are those of the common client libraries. Others, such as timeouts, are ignored. */
static enum error_code set_parameter(const struct url_use *use, struct server_url *url,
                                     const char *name, const char *value, bool is_encoded,
                                     struct error *error)
{
    bool is_off = is_one_of(value, "|false|no|0|none|cert_none|");
    if (is_one_of(name, "|db|database|defaultdatabase|"))
        return set_database(url, value, error);
    if (is_one_of(name, "|ssl|tls|")) {
        url->uses_tls |= !is_off;
    } else if (is_one_of(name, "|ssl_cert_reqs|verifypeer|")) {
        url->insecure = is_off;
    } else if (is_one_of(name, "|insecure|skip_verify|")) {
        url->insecure = is_one_of(value, "||true|yes|1|");
    } else if (is_one_of(name, "|ssl_ca_certs|ssl_certfile|ssl_keyfile|")) {
        return error_set(error, ERROR_USAGE, "replace the URL's %s with %s", name,
                         use->tls_options);
    } else if (is_one_of(name, "|password|user|username|")) {
        struct credentials *credentials = &url->credentials;
        char *to = is_one_of(name, "|password|") ? credentials->password : credentials->user;
        credentials->are_given = true;
        if (is_encoded ? !decode(value, strchr(value, '\0'), to)
                       : snprintf(to, CREDENTIAL_SIZE, "%s", value) >= CREDENTIAL_SIZE)
            return invalid_credentials(error);
    }
    return ERROR_NONE;
}

/* The last @, unless it belongs to a password among the parameters. */
static char *find_end_of_login(char *text)
{
    const char *query = strchr(text, '?');
    const char *password = query != nullptr ? strcasestr(query, "password=") : nullptr;
    return memrchr(text, '@', password != nullptr ? (size_t)(password - text) : strlen(text));
}

/* `text` follows the scheme, if there is one. */
static enum error_code parse_location(const struct url_use *use, char *text, bool is_url,
                                      struct server_url *url, struct error *error)
{
    char *at = is_url ? find_end_of_login(text) : NULL;
    if (!parse_credentials(text, at != NULL ? at : text, getenv(use->password_variable),
                           &url->credentials))
        return invalid_credentials(error);
    char *parameters = at != NULL ? at + 1 : text;
    char *path = strsep(&parameters, is_url ? "?#" : ",");
    const char *host = strsep(&path, "/");
    if (strchr(host, '@') != NULL || !parse_address(host, strlen(host), url->address))
        return error_set(error, ERROR_USAGE, "invalid host or port: expected " URL_FORM);
    enum error_code code =
        path != NULL && *path != '\0' ? set_database(url, path, error) : ERROR_NONE;
    while (code == ERROR_NONE && parameters != NULL) {
        char *value = strsep(&parameters, is_url ? "&#" : ",");
        const char *name = strsep(&value, "=");
        code = set_parameter(use, url, name + strspn(name, " "), value != NULL ? value : "", is_url,
                             error);
    }
    return code;
}

enum error_code url_parse(const char *given, const struct url_use *use, struct server_url *url,
                          struct error *error)
{
    char *text = memory_copy_string(given + strspn(given, " \t\r\n"));
    for (size_t size = strlen(text); size > 0 && isspace((u8)text[size - 1]);)
        text[--size] = '\0';
    char *separator = strstr(text, "://");
    enum error_code code;
    *url = (struct server_url){.database = -1};
    if (separator != NULL) {
        *separator = '\0';
        url->uses_tls = is_one_of(text, "|rediss|valkeys|tls|");
        code = url->uses_tls || is_one_of(text, "|redis|valkey|tcp|")
                   ? parse_location(use, separator + 3, true, url, error)
                   : error_set(error, ERROR_USAGE, "unknown scheme: expected " URL_FORM);
    } else if (text[strcspn(text, ":/")] == ':') {
        code = parse_location(use, text, false, url, error);
    } else {
        code = error_set(error, ERROR_USAGE, "%s or " URL_FORM, use->expected);
    }
    memory_free(text);
    return code;
}

static void cut(char *from, const char *end)
{
    memmove(from, end, strlen(end) + 1);
}

void url_mask(char *text)
{
    while ((text = strstr(text, "://")) != nullptr) {
        text += strlen("://");
        if (strncmp(text, "[[", 2) == 0)
            continue; /* URL_FORM */
        char *password = strcasestr(text, "password=");
        if (password != nullptr && password < text + strcspn(text, " \n"))
            cut(password + strlen("password="), password + strcspn(password, "& \n"));
        const char *at = memrchr(text, '@', strcspn(text, " \n"));
        if (at != nullptr)
            cut(text, at + 1);
    }
}

bool url_is_meant(const char *text)
{
    return strpbrk(text, "@,") != nullptr || strstr(text, "://") != nullptr;
}
