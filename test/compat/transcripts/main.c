/* main.c - prints a level's transcript, and optionally logs its entries. `record` builds this. */
#include <err.h>
#include <stdlib.h>

#include "transcript.h"

int main(int argc, char **argv)
{
    if (argc < 2 || argc > 3)
        errx(EXIT_FAILURE, "usage: transcript LEVEL [LOG]");
    FILE *log = NULL;
    if (argc == 3 && (log = fopen(argv[2], "w")) == NULL)
        err(EXIT_FAILURE, "create %s", argv[2]);
    struct buffer lines = {0};
    transcript_write((u32)strtoul(argv[1], NULL, 10), log, &lines);
    if (fwrite(lines.data, 1, lines.size, stdout) != lines.size || fflush(NULL) != 0)
        err(EXIT_FAILURE, "write the transcript");
    buffer_deinit(&lines);
    return EXIT_SUCCESS;
}
