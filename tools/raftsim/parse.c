/* parse.c - see parse.h. */
#include "tools/raftsim/parse.h"

#include <argp.h>
#include <errno.h>
#include <stdlib.h>

#include "tools/lib/scenario/scenario_json.h"

enum { INPUT_SIZE_MAX = 16 * 1024 * 1024 };

static enum error_code convert(char *text, struct error *error)
{
    size_t size = fread(text, 1, INPUT_SIZE_MAX, stdin);
    if (ferror(stdin))
        return error_set_errno(error, ERROR_IO, errno, "read standard input");
    if (size == INPUT_SIZE_MAX)
        return error_set(error, ERROR_FORMAT,
                         "standard input: the scenario is too large, expected less than 16 MiB");
    if (scenario_json_write(text, size, "standard input", stdout, error) != ERROR_NONE)
        return error->code;
    if (fflush(stdout) != 0 || ferror(stdout))
        return error_set_errno(error, ERROR_IO, errno, "write standard output");
    return ERROR_NONE;
}

int parse_command_main(int argc, char **argv)
{
    static char name[] = "raftsim parse";
    static const struct argp parser = {
        .doc = "Check the scenario on standard input, and print it as JSON.\v"
               "Exit status: 0 success; 64 usage error; 65 invalid scenario; 74 cannot read or "
               "write."};
    struct error error = {0};
    argv[0] = name;
    (void)argp_parse(&parser, argc, argv, 0, NULL, NULL);
    char *text = malloc(INPUT_SIZE_MAX);
    enum error_code code =
        text != NULL ? convert(text, &error)
                     : error_set(&error, ERROR_SYSTEM, "out of memory, 16 MiB are needed");
    free(text);
    if (code != ERROR_NONE)
        error_print("raftsim", &error);
    return error_exit_code(code);
}
