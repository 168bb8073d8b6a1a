/* web_absent.c - raftd without libmicrohttpd: see web.h. */
#include "server/raftd/web.h"

enum error_code web_open(struct mailraft *server, u32 id, struct web **web, struct error *error)
{
    char base[MAILRAFT_ADDRESS_SIZE] = "";
    (void)id;
    *web = NULL;
    (void)mailraft_get(server, "http-base", base, sizeof(base), NULL);
    if (base[0] == '\0')
        (void)mailraft_get(server, "http-bind", base, sizeof(base), NULL);
    return base[0] == '\0'
               ? ERROR_NONE
               : error_set(error, ERROR_CONFIG,
                           "HTTP at %s: this raftd was built without libmicrohttpd", base);
}

void web_close(struct web *web)
{
    (void)web;
}
