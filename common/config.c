/* config.c - values typed by a table, from lines and back. */
#include "common/config.h"

#include <ctype.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <strings.h>
#include <unistd.h>

#include "common/memory.h"
#include "common/nearest.h"
#include "common/permissions.h"
#include "common/text_file.h"

enum { NAME_SIZE = 64 }; /* of a key, with the NUL */

/* A value on its way from its text to its field. */
union value {
    u64 number;
    struct quantity_range range;
    bool yes;
    u32 word;
    const char *string; /* borrowed */
};

static u64 bound_of(const struct config_key *key)
{
    return key->max == 0 ? UINT64_MAX : key->max;
}

static bool is_within(const struct config_key *key, u64 number)
{
    return number >= key->min && number <= bound_of(key);
}

/* ---- one value: text to field ---- */

static bool find_word(const char *const *words, const char *text, u32 *which)
{
    for (u32 i = 0; words[i] != NULL; i++) {
        if (strcasecmp(words[i], text) == 0) {
            *which = i;
            return true;
        }
    }
    return false;
}

static bool parse_bool(const char *text, bool *yes)
{
    static const char *const words[] = {"no", "yes", "false", "true", "off", "on", NULL};
    u32 which = 0;
    bool found = find_word(words, text, &which);
    *yes = which % 2 == 1;
    return found;
}

/* Says whether `text` is a value that the key may have. */
static bool parse_value(const struct config_key *key, const char *text, union value *value)
{
    if ((key->flags & CONFIG_AUTO) != 0 && strcasecmp(text, "auto") == 0) {
        value->number = 0;
        return true;
    }
    switch (key->type) {
    case CONFIG_U64:
        return quantity_parse_u64(text, &value->number) && is_within(key, value->number);
    case CONFIG_BYTES:
        return quantity_parse_bytes(text, &value->number) && is_within(key, value->number);
    case CONFIG_DURATION:
        return quantity_parse_duration(text, &value->number) && is_within(key, value->number);
    case CONFIG_DURATION_RANGE:
        return quantity_parse_duration_range(text, &value->range) &&
               is_within(key, value->range.low) && is_within(key, value->range.high);
    case CONFIG_BOOL:
        return parse_bool(text, &value->yes);
    case CONFIG_WORD:
        return find_word(key->words, text, &value->word);
    case CONFIG_STRING:
        value->string = text;
        return is_within(key, strlen(text));
    case CONFIG_LINE:
        return false;
    }
    UNREACHABLE();
}

/* Puts the value into its field. `fresh` means that the field holds nothing yet. */
static void store_value(const struct config_key *key, void *values, const union value *value,
                        bool fresh)
{
    u8 *field = (u8 *)values + key->offset;
    switch (key->type) {
    case CONFIG_U64:
    case CONFIG_BYTES:
    case CONFIG_DURATION: {
        u32 narrow = (u32)value->number;
        if (key->size == sizeof(narrow))
            memcpy(field, &narrow, sizeof(narrow));
        else
            memcpy(field, &value->number, sizeof(value->number));
        return;
    }
    case CONFIG_DURATION_RANGE:
        memcpy(field, &value->range, sizeof(value->range));
        return;
    case CONFIG_BOOL:
        memcpy(field, &value->yes, sizeof(value->yes));
        return;
    case CONFIG_WORD:
        memcpy(field, &value->word, sizeof(value->word));
        return;
    case CONFIG_STRING: {
        char *before = NULL;
        if (!fresh)
            memcpy(&before, field, sizeof(before));
        char *copy = memory_copy_string(value->string); /* may be a copy of `before` itself */
        memcpy(field, &copy, sizeof(copy));
        memory_free(before);
        return;
    }
    case CONFIG_LINE:
        return;
    }
    UNREACHABLE();
}

/* Says what was given and what was expected. */
static enum error_code refuse_value(const struct config_key *key, const char *text,
                                    struct error *error)
{
    struct buffer expected;
    buffer_init(&expected);
    config_describe(key, &expected);
    bool is_secret = (key->flags & CONFIG_SECRET) != 0;
    error_set(error, ERROR_CONFIG, "%s: %s%.100s%s is invalid; expected %.*s", key->name,
              is_secret ? "the value" : "\"", is_secret ? "" : text, is_secret ? "" : "\"",
              (int)expected.size, (const char *)expected.data);
    buffer_deinit(&expected);
    return ERROR_CONFIG;
}

static enum error_code set_value(const struct config_key *key, void *values, const char *text,
                                 struct error *error)
{
    union value value;
    if (!parse_value(key, text, &value))
        return refuse_value(key, text, error);
    store_value(key, values, &value, false);
    return ERROR_NONE;
}

/* The words of all lines of a key, without the key. */
static enum error_code set_lines(const struct config_key *key, void *values, const char *text,
                                 struct error *error)
{
    struct config_line line = {.file = "", .count = 1};
    char name[NAME_SIZE];
    char copy[CONFIG_LINE_SIZE];
    size_t count = 0;
    if (strlen(text) >= sizeof(copy))
        return error_set(error, ERROR_CONFIG, "%s: longer than %d bytes", key->name,
                         CONFIG_LINE_SIZE - 1);
    (void)snprintf(name, sizeof(name), "%s", key->name);
    (void)snprintf(copy, sizeof(copy), "%s", text);
    line.words[0] = name;
    enum error_code code =
        config_split_words(copy, line.words + 1, CONFIG_WORDS_MAX - 1, &count, error);
    line.count += count;
    if (code == ERROR_NONE)
        code = key->syntax->parse((u8 *)values + key->offset, &line, error);
    if (code == ERROR_NONE)
        return code;
    error->code = ERROR_CONFIG;
    return error_add(error, "%s", key->name);
}

/* ---- the table ---- */

static bool field_fits(const struct config_key *key)
{
    switch (key->type) {
    case CONFIG_U64:
    case CONFIG_BYTES:
    case CONFIG_DURATION:
        return key->size == sizeof(u64) ||
               (key->size == sizeof(u32) && bound_of(key) <= UINT32_MAX);
    case CONFIG_DURATION_RANGE:
        return key->size == sizeof(struct quantity_range);
    case CONFIG_BOOL:
        return key->size == sizeof(bool);
    case CONFIG_WORD:
        return key->size == sizeof(u32);
    case CONFIG_STRING:
        return key->size == sizeof(char *);
    case CONFIG_LINE:
        return key->syntax != NULL;
    }
    UNREACHABLE();
}

static bool key_is_sound(const struct config_table *table, const struct config_key *key)
{
    size_t size = strlen(key->name);
    if (size == 0 || size >= NAME_SIZE || !field_fits(key))
        return false;
    if (config_find(table, key->name) != key) /* the name stands twice */
        return false;
    if ((key->type == CONFIG_WORD) != (key->words != NULL))
        return false;
    return key->type == CONFIG_LINE || (key->flags & CONFIG_REPEATED) == 0;
}

void config_init(const struct config_table *table, void *values)
{
    ASSERT(table->count <= CONFIG_KEYS_MAX);
    for (size_t i = 0; i < table->count; i++) {
        const struct config_key *key = &table->keys[i];
        ASSERT(key_is_sound(table, key));
        if (key->type == CONFIG_LINE) {
            struct error error;
            ASSERT(key->fallback == NULL ||
                   set_lines(key, values, key->fallback, &error) == ERROR_NONE);
            continue;
        }
        union value value;
        ASSERT(key->fallback != NULL);
        /* What must be given has no default, so what stands for one may be out of bounds. */
        bool fits = parse_value(key, key->fallback, &value);
        ASSERT(fits || (key->type == CONFIG_STRING && (key->flags & CONFIG_REQUIRED) != 0));
        store_value(key, values, &value, true);
    }
}

void config_deinit(const struct config_table *table, void *values)
{
    for (size_t i = 0; i < table->count; i++) {
        if (table->keys[i].type != CONFIG_STRING)
            continue;
        u8 *field = (u8 *)values + table->keys[i].offset;
        char *string;
        memcpy(&string, field, sizeof(string));
        memory_free(string);
        string = NULL;
        memcpy(field, &string, sizeof(string));
    }
}

const struct config_key *config_find(const struct config_table *table, const char *name)
{
    for (size_t i = 0; i < table->count; i++) {
        if (strcasecmp(table->keys[i].name, name) == 0)
            return &table->keys[i];
    }
    return NULL;
}

const struct config_key *config_nearest(const struct config_table *table, const char *name)
{
    struct nearest nearest = nearest_begin(name);
    for (size_t i = 0; i < table->count; i++)
        nearest_offer(&nearest, table->keys[i].name);
    return nearest.name != NULL ? config_find(table, nearest.name) : NULL;
}

/* The length of the longest key with all these flags that the name begins with, or 0. */
static size_t key_prefix_size(const struct config_table *table, const char *name, unsigned flags)
{
    size_t longest = 0;
    for (size_t i = 0; i < table->count; i++) {
        const struct config_key *key = &table->keys[i];
        size_t size = strlen(key->name);
        if ((key->flags & flags) == flags && strncasecmp(key->name, name, size) == 0)
            longest = u64_max(longest, size);
    }
    return longest;
}

/* For a word that may contain a secret. Repeats only a known key at its start. */
static enum error_code refuse_run_on(const struct config_table *table, const char *name,
                                     struct error *error)
{
    size_t size = key_prefix_size(table, name, 0);
    if (size == 0)
        return error_set(error, ERROR_CONFIG, "unknown key; expected a key, a space and a value");
    return error_set(error, ERROR_CONFIG, "unknown key \"%.*s...\"; expected a key, %s and a value",
                     (int)size + (name[size] == ':'), name,
                     (u8)name[size] < 0x80 ? "a space" : "an ASCII space");
}

static enum error_code refuse_key(const struct config_table *table, const char *name,
                                  bool has_value, struct error *error)
{
    size_t size = 0;
    while (isalnum((u8)name[size]) || name[size] == '-' || name[size] == '_')
        size++;
    const char *advice = table->hint != NULL && name[size] == '\0' ? table->hint(name) : NULL;
    if (advice != NULL)
        return error_set(error, ERROR_CONFIG, "unknown key \"%s\"; %s", name, advice);
    if (!has_value || name[size] != '\0' || key_prefix_size(table, name, CONFIG_SECRET) > 0)
        return refuse_run_on(table, name, error);
    const struct config_key *nearest = config_nearest(table, name);
    if (nearest != NULL)
        return error_set(error, ERROR_CONFIG, "unknown key \"%.64s\"; did you mean \"%s\"?", name,
                         nearest->name);
    return error_set(error, ERROR_CONFIG, "unknown key \"%.64s\"", name);
}

enum error_code config_set(const struct config_table *table, void *values, const char *name,
                           const char *text, bool running, struct error *error)
{
    const struct config_key *key = config_find(table, name);
    if (key == NULL)
        return refuse_key(table, name, true, error);
    if (key->type == CONFIG_LINE && (key->flags & CONFIG_RUNTIME) == 0)
        return error_set(error, ERROR_CONFIG, "%s: can only be set in the configuration file",
                         key->name);
    if (running && (key->flags & CONFIG_RUNTIME) == 0)
        return error_set(error, ERROR_CONFIG, "%s: cannot be changed while the server runs",
                         key->name);
    if (key->type == CONFIG_LINE)
        return set_lines(key, values, text, error);
    return set_value(key, values, text, error);
}

/* ---- files ---- */

struct reader {
    const struct config_table *table;
    void *values;
    u32 seen[CONFIG_KEYS_MAX]; /* by key: the line that gave it; 0: none so far */
    struct buffer lines;       /* the distinct lines so far, as is_duplicate spells them */
};

/* A list that is shown as one text may be quoted as one text. Modifies that text. */
static struct config_line unquote_list(const struct config_key *key, const struct config_line *line)
{
    struct config_line list = *line;
    char *rest = NULL;
    if (line->count != 2 || key->syntax->format == NULL ||
        line->words[1][strspn(line->words[1], " \t")] == '\0')
        return list;
    list.count = 1;
    for (char *word = strtok_r(line->words[1], " \t", &rest); word != NULL;
         word = strtok_r(NULL, list.count + 1 < CONFIG_WORDS_MAX ? " \t" : "", &rest))
        list.words[list.count++] = word;
    return list;
}

static enum error_code take_value(struct reader *reader, const struct config_key *key,
                                  const struct config_line *line, struct error *error)
{
    if (key->type == CONFIG_LINE) {
        const struct config_line list = unquote_list(key, line);
        if (key->syntax->parse((u8 *)reader->values + key->offset, &list, error) == ERROR_NONE)
            return ERROR_NONE;
        error->code = ERROR_CONFIG;
        return error_add(error, "%s", key->name);
    }
    if (line->count != 2) {
        struct buffer expected;
        buffer_init(&expected);
        config_describe(key, &expected);
        error_set(error, ERROR_CONFIG, "%s: %zu values; expected one, %.*s", key->name,
                  line->count - 1, (int)expected.size, (const char *)expected.data);
        buffer_deinit(&expected);
        return ERROR_CONFIG;
    }
    return set_value(key, reader->values, line->words[1], error);
}

/* Whether an earlier line had the same words. Remembers this line. */
static bool is_duplicate(struct buffer *lines, const struct config_key *key,
                         const struct config_line *line)
{
    size_t start = lines->size;
    buffer_append(lines, "", 1);
    buffer_append_string(lines, key->name);
    for (size_t i = 1; i < line->count; i++)
        buffer_append_format(lines, " %zu:%s", strlen(line->words[i]), line->words[i]);
    buffer_append(lines, "", 1);
    bool found = memmem(lines->data, start, lines->data + start, lines->size - start) != NULL;
    if (found)
        lines->size = start;
    return found;
}

/* A second line with other words must still mean the same value, as "1s" and "1000ms" do. A value
 * that cannot be shown has only one spelling. */
static enum error_code take_again(struct reader *reader, const struct config_key *key,
                                  const struct config_line *line, u32 first_line,
                                  struct error *error)
{
    struct buffer both;
    buffer_init(&both);
    config_format(key, reader->values, &both);
    size_t size = both.size;
    enum error_code code = take_value(reader, key, line, error);
    config_format(key, reader->values, &both);
    bool is_same =
        size > 0 && both.size == 2 * size && memcmp(both.data, both.data + size, size) == 0;
    buffer_deinit(&both);
    if (code != ERROR_NONE || is_same)
        return code;
    return error_set(error, ERROR_CONFIG,
                     "%s: already set on line %u to another value; remove one of the two",
                     key->name, first_line);
}

static enum error_code take_words(struct reader *reader, const struct config_line *line,
                                  struct error *error)
{
    const struct config_table *table = reader->table;
    const struct config_key *key = config_find(table, line->words[0]);
    if (key == NULL)
        return refuse_key(table, line->words[0], line->count > 1, error);
    if (is_duplicate(&reader->lines, key, line))
        return ERROR_NONE;
    u32 *seen = &reader->seen[key - table->keys];
    if (*seen != 0 && (key->flags & CONFIG_REPEATED) == 0)
        return take_again(reader, key, line, *seen, error);
    *seen = line->number;
    return take_value(reader, key, line, error);
}

/* One line, without its newline. */
static enum error_code take_line(struct reader *reader, const char *file, u32 number,
                                 const char *text, size_t size, struct error *error)
{
    enum error_code code = ERROR_NONE;
    char copy[CONFIG_LINE_SIZE];
    struct config_line line = {.file = file, .number = number};
    if (size >= sizeof(copy)) {
        code = error_set(error, ERROR_CONFIG, "the line is too long; expected less than %d bytes",
                         CONFIG_LINE_SIZE);
    } else if (memchr(text, '\0', size) != NULL) {
        code = error_set(error, ERROR_CONFIG, "a NUL byte; expected text");
    } else {
        if (size > 0)
            memcpy(copy, text, size);
        copy[size] = '\0';
        code = config_split_line(copy, &line, error);
        if (code == ERROR_NONE && line.count > 0)
            code = take_words(reader, &line, error);
    }
    if (code == ERROR_NONE)
        return ERROR_NONE;
    error->code = ERROR_CONFIG;
    return error_add(error, "%s:%u", file, number);
}

static enum error_code take_lines(struct reader *reader, const char *file, const char *text,
                                  size_t size, struct error *error)
{
    const char *end = text + size;
    u32 number = 0;
    if (text_file_check(file, text, size, error) != ERROR_NONE) {
        error->code = ERROR_CONFIG;
        return ERROR_CONFIG;
    }
    enum error_code code = ERROR_NONE;
    buffer_init(&reader->lines);
    for (const char *at = text + text_file_bom_size(text, size); at < end && code == ERROR_NONE;) {
        const char *newline = memchr(at, '\n', (size_t)(end - at));
        const char *line_end = newline != NULL ? newline : end;
        code = take_line(reader, file, ++number, at, (size_t)(line_end - at), error);
        at = newline != NULL ? newline + 1 : end;
    }
    buffer_deinit(&reader->lines);
    return code;
}

enum error_code config_parse_more(const struct config_table *table, void *values, const char *file,
                                  const char *text, size_t size, struct error *error)
{
    struct reader reader = {.table = table, .values = values};
    return take_lines(&reader, file, text, size, error);
}

enum error_code config_parse(const struct config_table *table, void *values, const char *file,
                             const char *text, size_t size, struct error *error)
{
    struct reader reader = {.table = table, .values = values};
    enum error_code code = take_lines(&reader, file, text, size, error);
    if (code != ERROR_NONE)
        return code;
    for (size_t i = 0; i < table->count; i++) {
        if ((table->keys[i].flags & CONFIG_REQUIRED) != 0 && reader.seen[i] == 0)
            return error_set(error, ERROR_CONFIG, "%s: required setting \"%s\" is missing", file,
                             table->keys[i].name);
    }
    return ERROR_NONE;
}

/* Reads all of the file into the buffer. */
static enum error_code read_file(int fd, const char *path, struct buffer *text, struct error *error)
{
    enum { STEP = 16384 };
    for (;;) {
        ssize_t got = read(fd, buffer_reserve(text, STEP), STEP);
        if (got < 0 && errno == EINTR)
            continue;
        if (got < 0)
            return error_set_errno(error, ERROR_IO, errno, "read %s", path);
        if (got == 0)
            return ERROR_NONE;
        text->size += (size_t)got;
        if (text->size > CONFIG_FILE_SIZE)
            return error_set(error, ERROR_CONFIG, "%s: more than %d bytes; expected less", path,
                             CONFIG_FILE_SIZE);
    }
}

enum error_code config_read(const char *path, struct buffer *text, struct error *error)
{
    int fd;
    do
        fd = open(path, O_RDONLY | O_CLOEXEC);
    while (fd < 0 && errno == EINTR);
    if (fd < 0)
        return permissions_fail(error, errno == ENOENT ? ERROR_MISSING : ERROR_IO, "open", path);
    enum error_code code = read_file(fd, path, text, error);
    (void)close(fd);
    return code;
}

enum error_code config_load(const struct config_table *table, void *values, const char *path,
                            struct error *error)
{
    struct buffer text;
    buffer_init(&text);
    enum error_code code = config_read(path, &text, error);
    if (code == ERROR_NONE)
        code = config_parse(table, values, path, (const char *)text.data, text.size, error);
    buffer_deinit(&text);
    return code;
}

/* ---- one value: field to text ---- */

static u64 number_in(const struct config_key *key, const u8 *field)
{
    u32 narrow;
    u64 wide;
    if (key->size == sizeof(narrow)) {
        memcpy(&narrow, field, sizeof(narrow));
        return narrow;
    }
    memcpy(&wide, field, sizeof(wide));
    return wide;
}

void config_format(const struct config_key *key, const void *values, struct buffer *text)
{
    const u8 *field = (const u8 *)values + key->offset;
    char formatted[QUANTITY_TEXT_SIZE];
    struct quantity_range range;
    bool yes;
    u32 word;
    char *string;
    if ((key->flags & CONFIG_AUTO) != 0 && number_in(key, field) == 0) {
        buffer_append_string(text, "auto");
        return;
    }
    switch (key->type) {
    case CONFIG_U64:
        buffer_append_format(text, "%llu", (unsigned long long)number_in(key, field));
        return;
    case CONFIG_BYTES:
        buffer_append_string(text, quantity_format_bytes(number_in(key, field), formatted));
        return;
    case CONFIG_DURATION:
        buffer_append_string(text, quantity_format_duration(number_in(key, field), formatted));
        return;
    case CONFIG_DURATION_RANGE:
        memcpy(&range, field, sizeof(range));
        buffer_append_string(text, quantity_format_duration_range(range, formatted));
        return;
    case CONFIG_BOOL:
        memcpy(&yes, field, sizeof(yes));
        buffer_append_string(text, yes ? "yes" : "no");
        return;
    case CONFIG_WORD:
        memcpy(&word, field, sizeof(word));
        buffer_append_string(text, key->words[word]);
        return;
    case CONFIG_STRING:
        memcpy(&string, field, sizeof(string));
        if ((key->flags & CONFIG_SECRET) == 0)
            buffer_append_string(text, string);
        return;
    case CONFIG_LINE:
        if (key->syntax->format != NULL)
            key->syntax->format(field, text);
        return;
    }
    UNREACHABLE();
}

/* ---- what a value may be ---- */

/* "from 1ms to 1h", "of at least 1ms", or nothing, in the notation of the type. */
static void describe_bounds(const struct config_key *key, struct buffer *text)
{
    char low[QUANTITY_TEXT_SIZE];
    char high[QUANTITY_TEXT_SIZE];
    bool is_time = key->type == CONFIG_DURATION || key->type == CONFIG_DURATION_RANGE;
    if (is_time) {
        quantity_format_duration(key->min, low);
        quantity_format_duration(key->max, high);
    } else if (key->type == CONFIG_BYTES) {
        quantity_format_bytes(key->min, low);
        quantity_format_bytes(key->max, high);
    } else {
        snprintf(low, sizeof(low), "%llu", (unsigned long long)key->min);
        snprintf(high, sizeof(high), "%llu", (unsigned long long)key->max);
    }
    if (key->max != 0)
        buffer_append_format(text, " from %s to %s", low, high);
    else if (key->min != 0)
        buffer_append_format(text, " of at least %s", low);
}

static void describe_words(const struct config_key *key, struct buffer *text)
{
    for (size_t i = 0; key->words[i] != NULL; i++) {
        if (i > 0)
            buffer_append_string(text, key->words[i + 1] != NULL ? ", " : " or ");
        buffer_append_string(text, key->words[i]);
    }
}

void config_describe(const struct config_key *key, struct buffer *text)
{
    if ((key->flags & CONFIG_AUTO) != 0)
        buffer_append_string(text, "auto or ");
    switch (key->type) {
    case CONFIG_U64:
        buffer_append_string(text, "a whole number");
        describe_bounds(key, text);
        return;
    case CONFIG_BYTES:
        buffer_append_string(text, "a size");
        describe_bounds(key, text);
        buffer_append_string(text, ", such as 64KiB");
        return;
    case CONFIG_DURATION:
        buffer_append_string(text, "a duration");
        describe_bounds(key, text);
        buffer_append_string(text, ", such as 250ms");
        return;
    case CONFIG_DURATION_RANGE:
        buffer_append_string(text, "a range of durations");
        describe_bounds(key, text);
        buffer_append_string(text, ", such as 150ms..300ms");
        return;
    case CONFIG_BOOL:
        buffer_append_string(text, "yes or no");
        return;
    case CONFIG_WORD:
        describe_words(key, text);
        return;
    case CONFIG_STRING:
        buffer_append_string(text, "a text");
        if (key->min != 0 || key->max != 0) {
            buffer_append_string(text, " with a length");
            describe_bounds(key, text);
        }
        return;
    case CONFIG_LINE:
        buffer_append_string(text, "a list of arguments");
        return;
    }
    UNREACHABLE();
}
