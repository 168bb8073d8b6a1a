/* status_text.h - a server's status as lines "key:value", as INFO shows it.
 *
 * Thread: any. */
#ifndef MAILRAFT_CLIENTS_STATUS_TEXT_H
#define MAILRAFT_CLIENTS_STATUS_TEXT_H

#include "common/bytes.h"
#include "server/status/status.h"

/* Appends all that the status has, a line each, in the order of its tables. */
void status_write(const struct server_status *status, struct buffer *to);
/* The same for any table of fields. */
void status_write_table(const struct status_table *table, const struct status_head *of,
                        struct buffer *to);

/* One line, "key:number". */
void status_write_number(const char *key, u64 number, struct buffer *to);
/* The number alone. */
void status_write_decimal(u64 number, struct buffer *to);

#endif
