/* client_ids.c - see client_ids.h. */
#include "server/clients/commands/client_ids.h"

#define WIDE_SERVERS UINT64_C(9000)
#define WIDE_RANGE   UINT64_C(1000000000000)
#define NARROW_RANGE UINT64_C(2000000000)
#define NARROW_START (WIDE_SERVERS * WIDE_RANGE)

static u64 range_start(server_id server)
{
    return server < WIDE_SERVERS ? server * WIDE_RANGE
                                 : NARROW_START + (server - WIDE_SERVERS) * NARROW_RANGE;
}

u64 client_id_first(server_id server, u64 wall_ms)
{
    u64 range = server < WIDE_SERVERS ? WIDE_RANGE : NARROW_RANGE;
    return range_start(server) + wall_ms % (range / 2);
}

u64 client_id_next(u64 id)
{
    server_id server = client_id_server(id);
    return client_id_server(id + 1) == server ? id + 1 : range_start(server) + 1;
}

server_id client_id_server(u64 id)
{
    u64 server =
        id < NARROW_START ? id / WIDE_RANGE : WIDE_SERVERS + (id - NARROW_START) / NARROW_RANGE;
    return server <= UINT32_MAX ? (server_id)server : SERVER_NONE;
}
