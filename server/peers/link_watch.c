/* link_watch.c - see link_watch.h. */
#include "server/peers/link_watch.h"

#include "common/tcp.h"

#define SILENCE_NS_MAX (5 * NS_PER_S)
#define LOSSY_NS       (30 * NS_PER_S)
#define AT_ONCE_NS     (100 * NS_PER_MS)

enum { HANDSHAKE_TRIPS = 5 /* TCP, TLS, the secret's challenge and the hello, and one to spare */ };

bool link_watch_gives_up(struct link_watch *watch, int socket, u64 patience_ns, u64 now_ns)
{
    bool backs_off = tcp_is_backing_off(socket, patience_ns);
    bool is_lossy = now_ns < watch->lossy_until_ns;
    if (backs_off && is_lossy)
        watch->lossy_until_ns = now_ns + LOSSY_NS;
    if ((!backs_off || is_lossy) && !tcp_host_is_gone(socket, SILENCE_NS_MAX))
        return false;
    watch->gave_up_ns = now_ns;
    return true;
}

void link_watch_connected(struct link_watch *watch, int socket, u64 now_ns)
{
    if (watch->gave_up_ns == 0)
        return;
    u64 at_once_ns = AT_ONCE_NS + HANDSHAKE_TRIPS * tcp_round_trip_ns(socket);
    bool is_at_once = now_ns - watch->gave_up_ns < at_once_ns;
    bool is_suspect = now_ns < u64_max(watch->suspect_until_ns, watch->lossy_until_ns);
    watch->lossy_until_ns = is_at_once && is_suspect ? now_ns + LOSSY_NS : 0;
    if (is_at_once)
        watch->suspect_until_ns = now_ns + LOSSY_NS;
    watch->gave_up_ns = 0;
}
