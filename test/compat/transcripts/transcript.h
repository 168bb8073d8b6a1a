/* transcript.h - applies the entries of cases.txt to the store, and hashes what they did.
 *
 * This folder is also compiled against the builds in ../releases, from level 7 on. See README.md.
 * The working directory must be the top of the checkout. */
#ifndef MAILRAFT_TEST_TRANSCRIPTS_TRANSCRIPT_H
#define MAILRAFT_TEST_TRANSCRIPTS_TRANSCRIPT_H

#include <stdio.h>

#include "server/kv/kv.h"

#define TRANSCRIPTS "test/compat/transcripts"

/* Appends a line for each opcode of the level: its number, its name, and the hashes of its cases
 * alone, in MULTI, in RAFT.DO and in a script. An opcode without a case gets no line.
 * `log`, unless NULL, receives the hashed details of each entry. */
void transcript_write(u32 level, FILE *log, struct buffer *to);

#endif
