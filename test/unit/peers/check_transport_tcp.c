/* check_transport_tcp.c - whole servers that reach each other by TCP. What holds between their
 * ports is in check_peers.c. */
#include "test/unit/support/servers_story.h"

UNIT_MAIN("transport_tcp")
