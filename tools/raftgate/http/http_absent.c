/* http_absent.c - raftgate without libmicrohttpd: see http.h. */
#include "tools/raftgate/http/http.h"

enum error_code http_open([[maybe_unused]] const struct listeners *listeners,
                          [[maybe_unused]] struct pages *pages, struct http **http,
                          struct error *error)
{
    *http = nullptr;
    return error_set(error, ERROR_CONFIG, "this raftgate was built without libmicrohttpd");
}

void http_close([[maybe_unused]] struct http *http)
{
}
