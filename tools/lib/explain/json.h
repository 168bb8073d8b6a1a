/* json.h - strings in raftctl's JSON. Whatever a server or a user has said goes through here. */
#ifndef MAILRAFT_RAFTCTL_JSON_H
#define MAILRAFT_RAFTCTL_JSON_H

#include "common/bytes.h"

/* Appends the text, or its first `size_max` bytes, as a JSON string. */
void json_append_string(struct buffer *to, const char *text, size_t size_max);

/* Prints ,"name":"value" on standard output. */
void json_print_field(const char *name, const char *value);

#endif
