/* field_ttls.h - reads the TTLs of hash fields with HPTTL, which Redis 7.4 introduced.
 *
 * `fields` is a reply of fields and values. Functions that take an error block, and fail as
 * endpoint_take does. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_FIELD_TTLS_H
#define MAILRAFT_TOOLS_RAFTCTL_FIELD_TTLS_H

#include "tools/raftctl/migrate/key_reader.h"

/* Sets endpoint->field_ttls if it is unknown. No reply may be outstanding. */
WARN_UNUSED enum error_code field_ttls_probe(struct endpoint *endpoint, struct kv_argument name,
                                             struct error *error);

void field_ttls_request(struct endpoint *endpoint, const struct key *key,
                        const struct answer *fields);

/* Stores a TTL for each field, as of key->described_ns; -1: it has none; -2: the field is gone. An
 * error reply becomes the key's problem. */
WARN_UNUSED enum error_code field_ttls_take(struct endpoint *endpoint, struct key *key,
                                            const struct answer *fields, i64 *ttls_ms,
                                            struct error *error);

/* For a machine: the field's expiry date, or 0 if it has a TTL instead. */
u64 field_ttls_date(struct endpoint *endpoint, const struct key *key, struct kv_argument field);

#endif
