/* kv_score.h - the scores of sorted sets: parsing, formatting, arithmetic and storage.
 *
 * Scores are IEEE 754 doubles, never NaN. No result depends on the C library, the locale or the
 * compiler's options, because every server must compute the same bits.
 *
 * Thread: any. */
#ifndef MAILRAFT_KV_SCORE_H
#define MAILRAFT_KV_SCORE_H

#include "server/kv/kv.h"

enum {
    KV_SCORE_SIZE = 8,      /* stored */
    KV_SCORE_TEXT_SIZE = 24 /* -1.2345678901234567e-308 */
};

/* Reads a score or a weight. Both parsers add their cost in bytes to `*work`. */
bool kv_score_parse(const struct kv_argument *text, double *score, u64 *work);

/* Reads one end of a range. Like Redis, it also accepts leading white space, an empty text and
 * numbers out of range, and stops at a NUL byte. */
bool kv_score_parse_bound(const struct kv_argument *text, double *score, u64 *work);

/* Writes what "%.17g" prints in the C locale, and returns its size. */
u32 kv_score_format(double score, u8 text[KV_SCORE_TEXT_SIZE]);

/* The product, rounded before any addition can use it. */
double kv_score_multiply(double score, double weight);

/* Stored scores compare with memcmp as their numbers do. -0 is stored as 0. */
void kv_score_store(double score, u8 to[KV_SCORE_SIZE]);
double kv_score_load(const u8 from[KV_SCORE_SIZE]);
/* Whether kv_score_store can have written these bytes. */
bool kv_score_is_stored(const struct kv_argument *bytes);

/* Whether the text is short and has no exponent, so that parsing it is cheap. */
bool kv_score_is_plain(const struct kv_argument *text);

#endif
