/* predict.h - how fast a cluster would be on some network and some disks.
 *
 * The shipped servers, in virtual time, on processors, disks and links that take time by the table
 * of costs.h; and clients as raftbench's load. In a closed loop each sends some writes at once, and
 * the next ones when all are answered; in an open one so many writes a second are due, whatever was
 * answered. The leader is asked. The judge looks on, as always. */
#ifndef MAILRAFT_TEST_SIM_PREDICT_H
#define MAILRAFT_TEST_SIM_PREDICT_H

#include "tools/raftsim/world/cluster.h"
#include "tools/raftsim/world/costs.h"

struct predict_options {
    struct costs costs;
    u32 servers;
    enum cluster_design design;
    u64 seed;
    u32 processors;     /* of each machine */
    bool one_machine;   /* for all servers and the clients */
    u64 round_trip_ns;  /* between servers */
    u64 client_trip_ns; /* between clients and servers */
    u64 bytes_per_s;    /* of each link between servers; 0: any number */
    u32 clients;
    u32 pipeline; /* writes that each sends at once */
    u64 rate;     /* writes a second that are due, whatever was answered; 0: a closed loop */
    u32 value_bytes;
    u64 window_bytes; /* as in cluster.conf */
    u64 message_bytes;
    u64 duration_ns; /* of what is measured, after a warm-up */
};

struct prediction {
    double rate; /* commands a second */
    u64 p50_ns;  /* from when a command was sent to its answer */
    u64 p99_ns;
    u64 p999_ns;
    u64 longest_ns;
    double commands_a_frame; /* that went to followers with any */
    double busy;             /* processors of the leader's machine, on average */
};

/* What raftbench's own run would be: three servers of the per-state design and 64 clients on one
 * machine of two processors. */
void predict_options_init(struct predict_options *options);

/* Lets the cluster run. Errors: ERROR_CONFIG; ERROR_BROKEN, the judge has found something, or a
 * command was refused. Blocks. */
WARN_UNUSED enum error_code predict(const struct predict_options *options,
                                    struct prediction *prediction, struct error *error);

#endif
