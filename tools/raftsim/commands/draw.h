/* draw.h - draws random calls of the store's commands from the syntax in their rows.
 *
 * In a syntax, brackets enclose an option, "..." repeats its brackets, and '|' separates
 * alternatives. A word that begins with a lower-case letter is a placeholder (placeholders.c).
 * All repetitions within one call have the same length, which is also its numkeys or numfields. */
#ifndef MAILRAFT_SIM_COMMANDS_DRAW_H
#define MAILRAFT_SIM_COMMANDS_DRAW_H

#include "common/rng.h"
#include "server/kv/kv.h"

/* A key is a letter and a digit. The letters stand for string, HyperLogLog, list, hash, set, sorted
 * set and stream, but a key can come to hold any type. */
#define DRAW_KEY_LETTERS "vplhszx"
constexpr u32 DRAW_KEY_KINDS = sizeof(DRAW_KEY_LETTERS) - 1;
constexpr u32 DRAW_KEY_DIGITS = 3;

constexpr u32 DRAW_WORDS_MAX = 8192;
constexpr u32 DRAW_BYTES_MAX = 1024 * 1024;

struct drawer {
    struct rng rng;

    /* What the placeholders refer to. The caller sets these. */
    u64 date_ms;
    u64 index;       /* of the last entry */
    u64 sessions[2]; /* the first is the newest */
    u32 span;        /* members are numbers below this, */
    u32 padding;     /* padded with letters to this size */
    bool is_tight;   /* `bytes` is a quota that the data can exceed */
    char subject[3]; /* the key that `subject` stands for */
    u64 next;        /* `next` and `marked` count up from here */

    /* The call that is being drawn. */
    const struct kv_command_info *info;
    u32 repeats; /* at least 1 */
    char letter; /* of most of its keys */
    u64 serial;

    /* The words of all calls since draw_clear, each beginning with its name. */
    u32 count;
    u32 used_bytes;
    struct kv_argument words[DRAW_WORDS_MAX];
    u8 bytes[DRAW_BYTES_MAX];
};

/* Begins the names of keys and fields that are due before the first call can see them. */
#define DRAW_DUE_MARK "!due"

void draw_clear(struct drawer *drawer);
/* Any command of the table; half of the time one of this group, unless that is NULL. */
const struct kv_command_info *draw_command(struct drawer *drawer, const char *group);
/* Appends a call of the command. It may be invalid. */
void draw_call(struct drawer *drawer, const struct kv_command_info *info);
/* Appends a call in this form, which is a command's name and a syntax. */
void draw_form(struct drawer *drawer, const char *form, u32 repeats);
/* Appends a word, and returns its bytes for the caller to write. */
u8 *draw_reserve(struct drawer *drawer, size_t size);
void draw_word(struct drawer *drawer, const char *format, ...) PRINTF_LIKE(2, 3);

/* Appends a value for the placeholder. An unknown one is a small number. In placeholders.c. */
void draw_placeholder(struct drawer *drawer, const struct kv_argument *name);

#define DRAW_FROM(drawer, array) (array)[rng_range(&(drawer)->rng, 0, ARRAY_LENGTH(array) - 1)]

#endif
