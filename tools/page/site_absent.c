/* site_absent.c - a build without libmicrohttpd: see site.h. */
#include "tools/page/site.h"

enum error_code site_serve(const struct site *site, struct error *error)
{
    (void)site;
    return error_set(error, ERROR_UNAVAILABLE,
                     "this program was built without libmicrohttpd: install libmicrohttpd-dev and "
                     "build it again");
}
