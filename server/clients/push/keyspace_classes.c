/* keyspace_classes.c - see keyspace_classes.h. */
#include "server/clients/push/keyspace_classes.h"

#include <string.h>

/* By bit, in the order in which Redis shows them. */
static const char class_letters[] = "g$lshzxetdnKEm";

bool keyspace_classes_parse(const char *letters, u32 *classes)
{
    u32 found = 0;
    for (; *letters != '\0'; letters++) {
        const char *at = strchr(class_letters, *letters);
        if (at == NULL && *letters != 'A')
            return false;
        found |= at == NULL ? (u32)CLASS_ALL : 1U << (at - class_letters);
    }
    *classes = found;
    return true;
}

void keyspace_classes_format(u32 classes, struct buffer *to)
{
    if ((classes & CLASS_ALL) == CLASS_ALL) {
        buffer_append(to, "A", 1);
        classes &= ~(u32)CLASS_ALL;
    }
    for (u32 i = 0; class_letters[i] != '\0'; i++) {
        if ((classes & 1U << i) != 0)
            buffer_append(to, &class_letters[i], 1);
    }
}
