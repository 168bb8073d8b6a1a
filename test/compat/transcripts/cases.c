/* cases.c - see cases.h. */
#include "cases.h"

#include <err.h>
#include <stdio.h>
#include <stdlib.h>

#include "common/memory.h"

static void end_word(struct case_line *line, size_t start)
{
    struct words *words = &line->words;
    if ((words->count & (words->count + 1)) == 0)
        words->at = memory_resize(words->at, 2 * ((size_t)words->count + 1) * sizeof(*words->at));
    words->at[words->count++].size = (u32)(line->bytes.size - start);
}

static void add_separator(struct case_line *line)
{
    buffer_append_string(&line->bytes, ";");
    end_word(line, line->bytes.size - 1);
}

/* These return the position after what they have read. */
static const char *read_word(struct case_line *line, const char *text, unsigned long round)
{
    struct buffer *bytes = &line->bytes;
    size_t start = bytes->size;
    bool is_quoted = false;
    for (; *text != '\0' && (is_quoted || *text != ' '); text++) {
        if (*text == '`') {
            is_quoted = !is_quoted;
        } else if (!is_quoted && *text == '#') {
            buffer_append_format(bytes, "%lu", round);
        } else if (!is_quoted && *text == '$' && text[1] == 'n') {
            buffer_append_string(bytes, "\n");
            text++;
        } else if (!is_quoted && *text == '{') {
            char *end;
            unsigned long times = strtoul(text + 1, &end, 10);
            if (*end != '}' || times == 0 || bytes->size == start)
                errx(EXIT_FAILURE, "cases.txt:%u: expected a character and {COUNT}", line->number);
            u8 repeated = bytes->data[bytes->size - 1];
            memset(buffer_reserve(bytes, times), repeated, times - 1);
            bytes->size += times - 1;
            text = end;
        } else {
            buffer_append(bytes, text, 1);
        }
    }
    if (is_quoted)
        errx(EXIT_FAILURE, "cases.txt:%u: a closing ` is missing", line->number);
    end_word(line, start);
    return text + strspn(text, " ");
}

static const char *read_words(struct case_line *line, const char *text, unsigned long round)
{
    while (strchr(";{", *text) == NULL)
        text = read_word(line, text, round);
    return text;
}

static const char *read_command(struct case_line *line, const char *text)
{
    bool repeats_command = *text == '{';
    text = read_words(line, text, 0);
    if (*text != '{')
        return text;
    char *end;
    unsigned long times = strtoul(text + 1, &end, 10);
    if (times == 0 || strncmp(end, "} ", 2) != 0)
        errx(EXIT_FAILURE, "cases.txt:%u: expected {COUNT} and words", line->number);
    for (unsigned long round = 1; round <= times; round++) {
        if (repeats_command && round > 1)
            add_separator(line);
        text = read_words(line, end + 2, round);
    }
    return text;
}

static struct case_line read_line(const char *text, u32 number)
{
    static const char *const kinds[CASE_KINDS] = {"key  ", "user ", "once ",
                                                  "each ", "vary ", "read "};
    struct case_line line = {.number = number};
    while (strncmp(text, kinds[line.kind], strlen(kinds[line.kind])) != 0)
        if (++line.kind == CASE_KINDS)
            errx(EXIT_FAILURE, "cases.txt:%u: expected key, user, once, each, vary or read",
                 number);
    text = read_command(&line, text + strlen(kinds[line.kind]));
    while (*text != '\0') {
        add_separator(&line);
        text = read_command(&line, text + strspn(text, "; "));
    }
    const u8 *data = line.bytes.data;
    for (u32 i = 0; i < line.words.count; data += line.words.at[i++].size)
        line.words.at[i].data = data;
    return line;
}

struct cases cases_read(const char *path, u32 level)
{
    char *text = NULL;
    size_t capacity = 0;
    FILE *file = fopen(path, "r");
    if (file == NULL || getdelim(&text, &capacity, '\0', file) < 0)
        err(EXIT_FAILURE, "read %s", path);
    (void)fclose(file);
    struct cases cases = {0};
    char *start = text;
    u32 number = 0;
    for (char *end = text; (end = strchr(end, '\n')) != NULL; end++) {
        number++;
        *end = end[1] == ' ' ? ' ' : '\0';
        if (*end == ' ')
            continue;
        if (strncmp(start, "level ", 6) == 0) {
            if (strtoul(start + 6, NULL, 10) > level)
                break;
        } else if (*start != '\0' && *start != '#') {
            cases.lines = memory_resize(cases.lines, (cases.count + 1) * sizeof(*cases.lines));
            cases.lines[cases.count++] = read_line(start, number);
        }
        start = end + 1;
    }
    free(text);
    return cases;
}

void cases_deinit(struct cases *cases)
{
    for (u32 i = 0; i < cases->count; i++) {
        memory_free(cases->lines[i].words.at);
        buffer_deinit(&cases->lines[i].bytes);
    }
    memory_free(cases->lines);
}

bool words_take_command(struct words *rest, struct words *command)
{
    *command = (struct words){rest->at, 0};
    while (command->count < rest->count && !kv_word_is(&rest->at[command->count], ";"))
        command->count++;
    u32 taken = command->count + (command->count < rest->count);
    *rest = (struct words){rest->at + taken, rest->count - taken};
    return command->count > 0;
}
