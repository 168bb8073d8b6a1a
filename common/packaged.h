/* packaged.h - where the Debian package keeps a server's files, and how raftd is run there. */
#ifndef MAILRAFT_COMMON_PACKAGED_H
#define MAILRAFT_COMMON_PACKAGED_H

#define PACKAGED_CONFIG "/etc/mailraft/cluster.conf"
#define PACKAGED_DATA   "/var/lib/mailraft/"
#define PACKAGED_RAFTD  "runuser -u mailraft -- raftd -c " PACKAGED_CONFIG

#endif
