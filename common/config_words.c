/* config_words.c - from one line of text to its words, quotes and escapes undone. */
#include <string.h>
#include <strings.h>

#include "common/config.h"
#include "common/text_file.h"

static bool is_blank(char byte)
{
    return byte == ' ' || byte == '\t' || byte == '\r';
}

static int hex_digit(char byte)
{
    if (byte >= '0' && byte <= '9')
        return byte - '0';
    byte = (char)(byte | 0x20);
    return byte >= 'a' && byte <= 'f' ? byte - 'a' + 10 : -1;
}

/* Undoes the escape whose backslash is at `from`. Returns what follows it, or NULL. */
static const char *take_escape(const char *from, char *byte, struct error *error)
{
    static const char letters[] = "nrtab\"\\";
    static const char meanings[] = "\n\r\t\a\b\"\\";
    if (from[1] == 'x') {
        int high = hex_digit(from[2]);
        int low = high < 0 ? -1 : hex_digit(from[3]);
        /* A value is text that ends at its NUL, so one inside would cut it unseen. */
        if (low < 0 || (high == 0 && low == 0)) {
            error_set(error, ERROR_FORMAT,
                      "bad escape \"\\x\"; expected two hexadecimal digits, not 00");
            return NULL;
        }
        *byte = (char)(high << 4 | low);
        return from + 4;
    }
    const char *letter = from[1] == '\0' ? NULL : strchr(letters, from[1]);
    if (letter == NULL) {
        error_set(error, ERROR_FORMAT,
                  "bad escape; expected one of \\\" \\\\ \\n \\r \\t \\a \\b \\xHH");
        return NULL;
    }
    *byte = meanings[letter - letters];
    return from + 2;
}

/* Copies the word whose opening quote is at `from` down to `to`, NUL-terminated. Returns what
 * follows the closing quote, or NULL. */
static const char *take_quoted(const char *from, char *to, struct error *error)
{
    char quote = *from++;
    while (*from != quote) {
        char byte = *from;
        if (byte == '\0') {
            error_set(error, ERROR_FORMAT, "unterminated quote; expected %c", quote);
            return NULL;
        }
        if (byte == '\\' && quote == '"') {
            from = take_escape(from, &byte, error);
            if (from == NULL)
                return NULL;
        } else if (byte == '\\' && from[1] == '\'') {
            byte = '\'';
            from += 2;
        } else {
            from++;
        }
        *to++ = byte;
    }
    from++;
    if (*from != '\0' && !is_blank(*from)) {
        error_set(error, ERROR_FORMAT, "text follows a closing quote; expected a space");
        return NULL;
    }
    /* The terminator goes at most where the closing quote stood, which has been read. */
    *to = '\0';
    return from;
}

/* Far fewer digits than a SHA-256 suffice, so that a truncated hash is reported. */
static bool is_hash(const char *word)
{
    return strspn(word + 1, "0123456789abcdefABCDEF") >= 16;
}

/* In a `user` line, a password hash in Redis' notation does not start a comment. A quote inside a
 * word is refused there: Redis would remove it, so either reading could give a wrong password. */
static enum error_code split(char *text, bool is_user, char *words[], size_t words_max,
                             size_t *count, struct error *error)
{
    char *at = text;
    for (*count = 0;;) {
        while (is_blank(*at))
            at++;
        if (*at == '\0' || (*at == '#' && !(is_user && is_hash(at))))
            return ERROR_NONE;
        if (*count == words_max)
            return error_set(error, ERROR_FORMAT, "more than %zu words", words_max);
        words[(*count)++] = at;
        if (*at == '"' || *at == '\'') {
            const char *end = take_quoted(at, at, error);
            if (end == NULL)
                return error->code;
            at = text + (end - text);
        } else {
            while (*at != '\0' && !is_blank(*at)) {
                if (is_user && (*at == '"' || *at == '\''))
                    return error_set(error, ERROR_FORMAT,
                                     "word %zu has a quote inside it; put quotes around the whole "
                                     "rule, as in \">PASSWORD\" or \"~PATTERN\"",
                                     *count);
                if ((is_user || at == words[*count - 1]) && text_file_is_curly_quote(at))
                    return error_set(error, ERROR_FORMAT,
                                     "word %zu has a curly quote; put straight quotes around the "
                                     "whole word, as in \"WORD\"",
                                     *count);
                at++;
            }
            if (*at != '\0')
                *at++ = '\0';
        }
    }
}

enum error_code config_split_words(char *text, char *words[], size_t words_max, size_t *count,
                                   struct error *error)
{
    return split(text, false, words, words_max, count, error);
}

const char *config_word_value(const char *word, const char *name)
{
    size_t size = strlen(name);
    return strncasecmp(word, name, size) == 0 && word[size] == '=' ? word + size + 1 : NULL;
}

const char *config_separator(const char *after_key, const char *end)
{
    const char *at = after_key;
    while (at < end && is_blank(*at))
        at++;
    bool separates =
        at < end && *at == '=' && (at == after_key || at + 1 == end || is_blank(at[1]));
    return separates ? at : NULL;
}

enum error_code config_split_line(char *text, struct config_line *line, struct error *error)
{
    const char *key = text + strspn(text, " \t\r");
    size_t key_size = strcspn(key, " \t\r=#\"'");
    const char *separator = config_separator(key + key_size, key + strlen(key));
    line->has_separator = key_size > 0 && separator != NULL;
    if (line->has_separator)
        text[separator - text] = ' ';
    bool is_user = key_size == 4 && strncasecmp(key, "user", key_size) == 0;
    return split(text, is_user, line->words, CONFIG_WORDS_MAX, &line->count, error);
}

bool config_has_key(const char *lines, const char *key)
{
    size_t size = strlen(key);
    for (const char *at = lines; at != NULL && *at != '\0'; at = strchr(at, '\n')) {
        at += strspn(at, " \t\n");
        if (strncasecmp(at, key, size) == 0 && strchr(" \t=", at[size]) != NULL)
            return true;
    }
    return false;
}
