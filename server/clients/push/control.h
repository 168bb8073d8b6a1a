/* control.h - the types of the control messages between the servers' client ports.
 *
 * The type is a message's first byte. pubsub_send_control sends one to all peers, where
 * port/control.c passes it to its module. It can be lost, and an unknown type is ignored. */
#ifndef MAILRAFT_CLIENTS_CONTROL_H
#define MAILRAFT_CLIENTS_CONTROL_H

enum control_type {
    CONTROL_CENSUS_CHANGES = 0, /* census.h */
    CONTROL_CENSUS_ALL = 1,
    CONTROL_CENSUS_REQUEST = 2,
    CONTROL_FAN_OUT_REQUEST = 128, /* commands/fan_out.h */
    CONTROL_FAN_OUT_RESULT = 129,
    CONTROL_HEALTH = 140, /* requests/peer_health.h */
    CONTROL_SILENT = 141,
    CONTROL_RELEASE = 192 /* requests/master_switch.h */
};

#endif
