/* free_port.h - a port of this machine for a server that a test starts. */
#ifndef MAILRAFT_TEST_UNIT_FREE_PORT_H
#define MAILRAFT_TEST_UNIT_FREE_PORT_H

#include <arpa/inet.h>
#include <netinet/in.h>
#include <stddef.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <unistd.h>

#include "common/types.h"
#include "test/unit/support/unit.h"

/* Reserves the port until this process exits, by the abstract socket name that the process tests
 * use too. A port stays unbound while its server is down, and another test's server could take it
 * then, or dial this test's server as its own peer. */
UNIT_HELPER bool claim_port(u16 port)
{
    struct sockaddr_un name = {.sun_family = AF_UNIX};
    int size =
        snprintf(name.sun_path + 1, sizeof(name.sun_path) - 1, "mailraft-test-port-%u", port);
    size_t name_size = offsetof(struct sockaddr_un, sun_path) + 1 + (size_t)size;
    int fd = socket(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0);
    ck_assert_int_ge(fd, 0);
    if (bind(fd, (struct sockaddr *)&name, (socklen_t)name_size) == 0)
        return true;
    close(fd);
    return false;
}

/* Nobody listens there. Below the ports that the system lends to connections that go out: a server
 * that tries to reach one not yet started would else be lent, now and then, that very port. */
UNIT_HELPER u16 free_port(void)
{
    enum { LOWEST = 12000, COUNT = 20000 };
    static u32 tried;
    for (u32 i = 0; i < COUNT; i++) {
        u16 port = (u16)(LOWEST + ((u32)getpid() * 37 + tried++) % COUNT);
        if (!claim_port(port)) /* first, because the probe would keep its owner from binding it */
            continue;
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
