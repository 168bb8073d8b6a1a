/* config.h - a configuration file of lines "key value...", typed by a table.
 *
 * Knows nothing of Raft: which keys there are, of which type, in which bounds and with which
 * defaults is a `struct config_table` of the caller, and the values land in a struct of the
 * caller's. The same table types the file, the command line, CONFIG SET and CONFIG GET, so that
 * all of them take the same words and refuse with the same sentence.
 *
 * The file: one key a line, then its value. `#` at the beginning of a word starts a comment, except
 * for a password hash in a `user` line. Words are separated by blanks; "..." and '...' keep blanks,
 * and take the escapes \" \\ \n \r \t \a \b \xHH in double quotes, \' in single ones. A key that is
 * unknown or given two different values is refused: a setting that silently has no effect is worse
 * than a server that does not start. A line that repeats an earlier one is ignored.
 *
 * Every error is ERROR_CONFIG, and says "file:line: key: what is wrong; what was expected".
 * Thread: any, one at a time for the same values. */
#ifndef MAILRAFT_COMMON_CONFIG_H
#define MAILRAFT_COMMON_CONFIG_H

#include "common/bytes.h"
#include "common/error.h"
#include "common/quantity.h"
#include "common/types.h"

enum {
    CONFIG_KEYS_MAX = 128,         /* keys in one table */
    CONFIG_LINE_SIZE = 4096,       /* bytes in one line of a file */
    CONFIG_WORDS_MAX = 64,         /* words in one line, the key included */
    CONFIG_FILE_SIZE = 1024 * 1024 /* bytes in a file; more is surely the wrong file */
};

/* The type of a value, and of the caller's field for it. */
enum config_type {
    CONFIG_U64,            /* u64 or u32 */
    CONFIG_BYTES,          /* u64 or u32: bytes */
    CONFIG_DURATION,       /* u64: nanoseconds */
    CONFIG_DURATION_RANGE, /* struct quantity_range: nanoseconds */
    CONFIG_BOOL,           /* bool: yes, true, on; no, false, off */
    CONFIG_WORD,           /* u32: which one of `words`, from 0 */
    CONFIG_STRING,         /* char *, owned; freed by config_deinit */
    CONFIG_LINE            /* any type: the key's `syntax` parses the words. With CONFIG_RUNTIME
                              config_set takes the words of all its lines in one text */
};

enum {
    CONFIG_RUNTIME = 1 << 0,  /* may be set while the server runs */
    CONFIG_REPEATED = 1 << 1, /* may stand in several lines; for CONFIG_LINE */
    CONFIG_REQUIRED = 1 << 2, /* the file must have it */
    CONFIG_SECRET = 1 << 3,   /* the value is shown nowhere, in no error either */
    CONFIG_AUTO = 1 << 4      /* a number or size may be "auto", which is stored as 0 */
};

/* One line of a file, while it is parsed. */
struct config_line {
    const char *file;
    u32 number;                    /* from 1; 0: from config_set, in place of all lines before */
    size_t count;                  /* words, at least 1 */
    char *words[CONFIG_WORDS_MAX]; /* words[0] is the key */
    bool has_separator;            /* it was written "key = value" */
};

/* How a key of type CONFIG_LINE is parsed and printed. */
struct config_syntax {
    /* The caller prefixes an error with "file:line: key: ". */
    enum error_code (*parse)(void *field, const struct config_line *line, struct error *error);
    void (*format)(const void *field, struct buffer *text); /* NULL: the value cannot be shown */
};

struct config_key {
    const char *name; /* lower case, at most 63 bytes; found in either case */
    enum config_type type;
    unsigned flags;
    size_t offset; /* of the field in the caller's struct: see CONFIG_FIELD */
    size_t size;
    u64 min;                            /* inclusive; both ends of a range; bytes of a string */
    u64 max;                            /* inclusive; 0: no bound */
    const char *fallback;               /* the default, as text; optional for CONFIG_LINE */
    const char *const *words;           /* CONFIG_WORD: what it may be, NULL-terminated */
    const struct config_syntax *syntax; /* CONFIG_LINE */
};

#define CONFIG_FIELD(type, field) \
    .offset = offsetof(type, field), .size = sizeof(((type *)0)->field)

struct config_table {
    const struct config_key *keys;
    size_t count;
    /* Advice for another program's key, or NULL. The function may be NULL. */
    const char *(*hint)(const char *name);
};

/* Fills every field with its default; the fields may hold anything before. ASSERTs that the table
 * is sound (names, field sizes, defaults within their bounds). */
void config_init(const struct config_table *table, void *values);
/* Frees the strings. */
void config_deinit(const struct config_table *table, void *values);

/* Reads `text`; `file` is for messages. After an error the values are a mixture and good for
 * config_deinit only. */
WARN_UNUSED enum error_code config_parse(const struct config_table *table, void *values,
                                         const char *file, const char *text, size_t size,
                                         struct error *error);
/* Reads more lines over what there is: a value that stands there is replaced, and nothing need be
 * there. */
WARN_UNUSED enum error_code config_parse_more(const struct config_table *table, void *values,
                                              const char *file, const char *text, size_t size,
                                              struct error *error);
/* The same for a file. Errors: ERROR_MISSING, ERROR_IO too. Blocks. */
WARN_UNUSED enum error_code config_load(const struct config_table *table, void *values,
                                        const char *path, struct error *error);

/* Appends the file's text. Errors: as config_load; more bytes than a file may have. Blocks. */
WARN_UNUSED enum error_code config_read(const char *path, struct buffer *text, struct error *error);

/* Sets one value from its text. With `running`, only a key with CONFIG_RUNTIME. On error nothing
 * changes. */
WARN_UNUSED enum error_code config_set(const struct config_table *table, void *values,
                                       const char *name, const char *text, bool running,
                                       struct error *error);

/* NULL when there is none. */
const struct config_key *config_find(const struct config_table *table, const char *name);
/* The key whose name is most like `name`, or NULL when none is much like it. */
const struct config_key *config_nearest(const struct config_table *table, const char *name);

/* Appends the key's value in the form that config_set takes; nothing for CONFIG_SECRET, or
 * for a syntax without `format`. */
void config_format(const struct config_key *key, const void *values, struct buffer *text);
/* Appends what the key's value may be: "a duration from 1ms to 1h, such as 250ms". */
void config_describe(const struct config_key *key, struct buffer *text);

/* The value of a word "name=value", or NULL when the word is not of that name. */
const char *config_word_value(const char *word, const char *name);

/* Whether one of these lines, which may be NULL, sets that key. */
bool config_has_key(const char *lines, const char *key);

/* The "=" that separates a key from its value, or NULL; `after_key` points just past the key. In
 * "key =value" it belongs to the value, because a password may start with it. */
const char *config_separator(const char *after_key, const char *end);

/* As config_split_words for a whole line, which may have the form "key = value". */
WARN_UNUSED enum error_code config_split_line(char *text, struct config_line *line,
                                              struct error *error);

/* Cuts `text` into words in place. ERROR_FORMAT says what is wrong with quotes or escapes. */
WARN_UNUSED enum error_code config_split_words(char *text, char *words[], size_t words_max,
                                               size_t *count, struct error *error);

#endif
