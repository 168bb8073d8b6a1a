/* message_fields.h - encodes and decodes a Message field by field.
 *
 * The results are those of pb_encode and pb_decode, which check_message_fields.c verifies. Those
 * two interpret a descriptor for every field, set or not, and encode a nested message twice per
 * level: more than half of the instructions of a read round. Here the compiler expands the field
 * lists that nanopb generates from raft.proto into calls of nanopb's primitives. A new field needs
 * no change; a new nested message or field type does not compile until it is added.
 *
 * Thread: any. Never blocks. */
#ifndef MAILRAFT_PEERS_MESSAGE_FIELDS_H
#define MAILRAFT_PEERS_MESSAGE_FIELDS_H

#include "common/error.h"
#include "raft.pb.h"

/* Returns false if the stream is too small. */
WARN_UNUSED bool message_fields_encode(pb_ostream_t *stream, const mailraft_Message *message);

/* Reads the whole stream, which must be from pb_istream_from_buffer, and skips unknown fields. On
 * false, PB_GET_ERROR says why. */
WARN_UNUSED bool message_fields_decode(pb_istream_t *stream, mailraft_Message *message);

#endif
