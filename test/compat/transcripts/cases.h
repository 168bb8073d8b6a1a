/* cases.h - reads cases.txt, whose first lines describe its syntax. */
#ifndef MAILRAFT_TEST_TRANSCRIPTS_CASES_H
#define MAILRAFT_TEST_TRANSCRIPTS_CASES_H

#include "server/kv/kv.h"

enum case_kind { CASE_KEY, CASE_USER, CASE_ONCE, CASE_EACH, CASE_VARY, CASE_READ, CASE_KINDS };

/* Commands with their names, separated by the word ";". */
struct words {
    struct kv_argument *at;
    u32 count;
};

struct case_line {
    enum case_kind kind;
    u32 number; /* in the file, from 1 */
    struct words words;
    struct buffer bytes; /* of the words */
};

struct cases {
    struct case_line *lines;
    u32 count;
};

/* The cases of a feature level. Exits with a message if the file is missing or malformed. */
struct cases cases_read(const char *path, u32 level);
void cases_deinit(struct cases *cases);

/* Moves the first command of `rest` to `command`. Returns false if there is none. */
bool words_take_command(struct words *rest, struct words *command);

#endif
