/* message_fields.h - encodes and decodes a Message or a Publication field by field.
 *
 * The results are those of pb_encode and pb_decode, which check_message_fields.c verifies. Those
 * two interpret a descriptor for every field, set or not, and encode a nested message twice per
 * level: more than half of the instructions of a read round. Here the compiler expands the field
 * lists that nanopb generates from raft.proto. A new field needs no change; a new nested message or
 * field type does not compile until it is added. Input that this version would not have written,
 * such as an unknown field, is left to pb_decode.
 *
 * Thread: any. Never blocks. */
#ifndef MAILRAFT_PEERS_MESSAGE_FIELDS_H
#define MAILRAFT_PEERS_MESSAGE_FIELDS_H

#include "common/error.h"
#include "common/types.h"
#include "raft.pb.h"

/* `to` must have room for mailraft_Message_size or mailraft_Publication_size bytes. Both return the
 * size of the encoding. */
size_t message_fields_encode(const mailraft_Message *message, u8 *to);
size_t publication_fields_encode(const mailraft_Publication *publication, u8 *to);

/* Both skip unknown fields. They return NULL, or the reason why the input is invalid. */
WARN_UNUSED const char *message_fields_decode(const u8 *data, size_t size, mailraft_Message *to);
WARN_UNUSED const char *publication_fields_decode(const u8 *data, size_t size,
                                                  mailraft_Publication *to);

#endif
