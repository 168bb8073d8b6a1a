/* local.h - what the library knows of the in-process transport (mailraft_transport.h). */
#ifndef MAILRAFT_LIBRARY_LOCAL_H
#define MAILRAFT_LIBRARY_LOCAL_H

#include "server/include/mailraft_transport.h"

/* Whether mailraft_local_create made it. NULL is TCP. */
bool local_is_transport(const struct mailraft_transport *transport);

#endif
