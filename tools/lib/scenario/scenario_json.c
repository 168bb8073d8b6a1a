/* scenario_json.c - see scenario_json.h. */
#include "tools/lib/scenario/scenario_json.h"

#include <stdlib.h>

#include "common/text.h"
#include "common/text_file.h"
#include "tools/lib/scenario/scenario_words.h"

static void write_string(FILE *out, const char *text)
{
    char *escaped = malloc(TEXT_ESCAPE_FACTOR * strlen(text) + 1);
    ASSERT(escaped != NULL);
    escaped[text_escape(escaped, text, strlen(text))] = '\0';
    (void)fprintf(out, "\"%s\"", escaped);
    free(escaped);
}

/* Splits every line, and writes those with words unless `out` is NULL. */
static enum error_code split_lines(const char *text, const char *end, const char *file, FILE *out,
                                   struct error *error)
{
    struct line_reader reader = {
        .scenario = calloc(1, sizeof(struct scenario)), .error = error, .lenient = true};
    ASSERT(reader.scenario != NULL);
    reader.scenario->file = scenario_copy(reader.scenario, file, strlen(file));
    const char *separator = "";
    for (reader.line = 1; text != end; reader.line++) {
        const char *newline = memchr(text, '\n', (size_t)(end - text));
        if (!line_split(&reader, text, (size_t)((newline == NULL ? end : newline) - text)))
            break;
        text = newline == NULL ? end : newline + 1;
        if (out == NULL || reader.count == 0)
            continue;
        (void)fprintf(out, "%s[%u,[", separator, reader.line);
        for (u32 i = 0; i < reader.count; i++) {
            write_string(out, reader.words[i].text);
            (void)fputs(i + 1 < reader.count ? "," : "]]", out);
        }
        separator = ",";
    }
    scenario_destroy(reader.scenario);
    return error->code;
}

enum error_code scenario_json_write(const char *text, size_t size, const char *file, FILE *out,
                                    struct error *error)
{
    const char *begin = text + text_file_bom_size(text, size);
    error_clear(error);
    if (text_file_check(file, text, size, error) != ERROR_NONE)
        return error->code;
    if (memchr(text, '\0', size) != NULL)
        return error_set(error, ERROR_FORMAT, "%s: the file contains a NUL byte, expected text",
                         file);
    if (split_lines(begin, text + size, file, NULL, error) != ERROR_NONE)
        return error->code;
    (void)fputs("{\"lines\":[", out);
    (void)split_lines(begin, text + size, file, out, error);
    (void)fputs("],\"error\":", out);
    struct scenario *scenario;
    if (scenario_parse(text, size, file, &scenario, error) == ERROR_NONE) {
        scenario_destroy(scenario);
        (void)fputs("null", out);
    } else {
        write_string(out, error->text);
    }
    (void)fputs("}\n", out);
    return error->code;
}
