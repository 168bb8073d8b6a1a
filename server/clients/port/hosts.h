/* hosts.h - how many connections come from each address, so that one host cannot have them all.
 *
 * An IPv6 host has 2^64 addresses to choose from: there the network of that size counts. While
 * there is no bound nothing is counted.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_HOSTS_H
#define MAILRAFT_CLIENTS_HOSTS_H

#include "server/clients/push/topic_table.h"

struct host;

struct hosts {
    u32 connections_max; /* of each; 0: there is no bound */
    struct topic_table table;
};

void hosts_init(struct hosts *hosts, u32 connections_max);
/* When all have left. */
void hosts_deinit(struct hosts *hosts);

/* Counts the connection with this socket. Returns false when its host has too many; else `*host` is
 * for hosts_leave, NULL where nothing is counted. */
bool hosts_enter(struct hosts *hosts, int fd, struct host **host);
/* NULL is a no-op. */
void hosts_leave(struct hosts *hosts, struct host *host);

struct sockaddr_storage;
/* Whether it is a loopback address. */
bool hosts_is_local(const struct sockaddr_storage *peer);

#endif
