/* free_port.h - a port of this machine for a server that a test starts. */
#ifndef MAILRAFT_TEST_UNIT_FREE_PORT_H
#define MAILRAFT_TEST_UNIT_FREE_PORT_H

#include <arpa/inet.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/types.h"
#include "test/unit/support/unit.h"

/* Nobody listens there. Below the ports that the system lends to connections that go out: a server
 * that tries to reach one not yet started would else be lent, now and then, that very port. */
UNIT_HELPER u16 free_port(void)
{
    enum { LOWEST = 12000, COUNT = 20000 };
    static u32 tried;
    for (u32 i = 0; i < COUNT; i++) {
        u16 port = (u16)(LOWEST + ((u32)getpid() * 37 + tried++) % COUNT);
        struct sockaddr_in address = {.sin_family = AF_INET, .sin_port = htons(port)};
        address.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        int fd = socket(AF_INET, SOCK_STREAM, 0);
        ck_assert_int_ge(fd, 0);
        bool is_free = bind(fd, (struct sockaddr *)&address, sizeof(address)) == 0;
        close(fd);
        if (is_free)
            return port;
    }
    ck_abort_msg("no port is free");
}

#endif
