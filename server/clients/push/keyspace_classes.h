/* keyspace_classes.h - the value of notify-keyspace-events. It does not depend on the port, so
 * that a program can link the settings table alone. */
#ifndef MAILRAFT_CLIENTS_KEYSPACE_CLASSES_H
#define MAILRAFT_CLIENTS_KEYSPACE_CLASSES_H

#include "common/bytes.h"

enum {
    CLASS_GENERIC = 1 << 0,
    CLASS_STRING = 1 << 1,
    CLASS_LIST = 1 << 2,
    CLASS_SET = 1 << 3,
    CLASS_HASH = 1 << 4,
    CLASS_ZSET = 1 << 5,
    CLASS_EXPIRED = 1 << 6,
    CLASS_EVICTED = 1 << 7,
    CLASS_STREAM = 1 << 8,
    CLASS_ALL = (1 << 10) - 1, /* A */
    CLASS_NEW = 1 << 10,
    CLASS_KEYSPACE = 1 << 11, /* where they are told */
    CLASS_KEYEVENT = 1 << 12
};

/* What Redis says of letters that it does not know. */
#define KEYSPACE_LETTERS_ERROR "Invalid event class character. Use 'Ag$lshzxeKEtmdn'."

/* Sets of classes: a bit for each of Redis' letters. */
bool keyspace_classes_parse(const char *letters, u32 *classes);
/* In Redis' order, with A where it fits. But n is there beside A, too, which Redis leaves out:
 * what is shown can be set again. */
void keyspace_classes_format(u32 classes, struct buffer *to);

#endif
