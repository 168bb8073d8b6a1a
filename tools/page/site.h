/* site.h - serves a page to the browsers of this machine, and to no other site.
 *
 * It listens on loopback only, refuses requests that call it by another name (DNS rebinding), and
 * lets no other page frame it. An order needs a token, which is part of the printed address and
 * nowhere in the page. `raftctl web` and `raftsim live` are such sites.
 *
 * Thread: everything happens on the one that calls site_serve. */
#ifndef MAILRAFT_TOOLS_PAGE_SITE_H
#define MAILRAFT_TOOLS_PAGE_SITE_H

#include "common/bytes.h"
#include "common/error.h"

enum site_status { SITE_OK = 200, SITE_FORBIDDEN = 403, SITE_NOT_FOUND = 404, SITE_CONFLICT = 409 };

/* Begins as SITE_OK with an empty plain text. */
struct site_answer {
    enum site_status status;
    const char *type;
    struct buffer text;
};

struct site {
    u16 port;                    /* 0: any that is free */
    const char *page, *page_end; /* the HTML at "/" */
    bool takes_orders;
    size_t order_size_max; /* a longer one ends its connection */
    const char *refusal;   /* the answer to an order without the token */
    /* Answers any other request. `order` is the body of a POST with the right token; else NULL. */
    void (*answer)(void *context, const char *path, const char *order, struct site_answer *answer);
    void *context;
};

/* Prints the address, and serves until a signal ends the process. Errors: ERROR_SYSTEM (the port is
 * taken), ERROR_UNAVAILABLE (built without libmicrohttpd). Blocks. */
enum error_code site_serve(const struct site *site, struct error *error);

#endif
