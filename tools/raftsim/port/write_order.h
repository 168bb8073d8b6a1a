/* write_order.h - checks the order of direct messages against writes.
 *
 * A write *precedes* a direct message if its connection sent it earlier, or if the publisher's
 * server had acknowledged it when the message was sent. Without faults, a subscriber then receives
 * that write's messages, keyspace events and invalidations first. */
#ifndef MAILRAFT_SIM_PORT_WRITE_ORDER_H
#define MAILRAFT_SIM_PORT_WRITE_ORDER_H

#include "tools/raftsim/port/workload.h"

/* The subscriber has received a message or keyspace event of this write's entry. */
void write_order_take_logged(const struct actor *subscriber, const struct request *write);
/* The subscriber has received this direct message. */
void write_order_take_direct(const struct actor *subscriber, const struct request *message);

#endif
