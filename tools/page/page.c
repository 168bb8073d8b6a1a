/* page.c - see page.h. */
#include "tools/page/page.h"

#include <errno.h>
#include <string.h>
#include <sys/stat.h>

#include "common/process.h"

/* The Makefile assembles this file in the build directory. */
static const unsigned char timeline[] = {
#embed "tools/page/timeline.html"
};

static const char place[] = "@TRACE@\n";

/* The trace is JSON inside a script element, where "</script" and "<!--" change how the rest of the
 * page is parsed. JSON has '<' only in strings, so every one can be escaped. */
static ssize_t write_escaped(void *file, const char *bytes, size_t size)
{
    for (size_t i = 0; i < size; i++) {
        if ((bytes[i] == '<' ? fputs("\\u003c", file) : putc(bytes[i], file)) == EOF)
            return 0;
    }
    return (ssize_t)size;
}

static const unsigned char *find_place(void)
{
    const unsigned char *at = memmem(timeline, sizeof(timeline), place, sizeof(place) - 1);
    ASSERT(at != NULL);
    return at;
}

static int finish_page(void *file)
{
    const unsigned char *at = find_place() + sizeof(place) - 1;
    (void)fwrite(at, 1, (size_t)(timeline + sizeof(timeline) - at), file);
    bool written = ferror(file) == 0;
    return fclose(file) == 0 && written ? 0 : EOF;
}

enum error_code page_open(const char *path, FILE **page, struct error *error)
{
    const unsigned char *at = find_place();
    *page = NULL;
    FILE *file = process_create_shared(path);
    if (file == NULL)
        return error_set_errno(error, ERROR_IO, errno, "make %s", path);
    (void)fwrite(timeline, 1, (size_t)(at - timeline), file);
    const cookie_io_functions_t filter = {.write = write_escaped, .close = finish_page};
    *page = fopencookie(file, "w", filter);
    ASSERT(*page != NULL);
    return ERROR_NONE;
}

/* Browsers cannot hold a longer string. */
enum { TRACE_MIB_MAX = 512 };

static enum error_code too_large(const char *path, struct error *error)
{
    return error_set(error, ERROR_FORMAT,
                     "%s is larger than %d MiB, the limit for a page; use a part of the trace",
                     path, TRACE_MIB_MAX);
}

enum error_code page_add(FILE *page, const char *path, struct error *error)
{
    u64 left = TRACE_MIB_MAX * MIB;
    struct stat status;
    if (stat(path, &status) == 0 && (u64)status.st_size > left)
        return too_large(path, error);
    FILE *trace = fopen(path, "re");
    if (trace == NULL)
        return error_set_errno(error, errno == ENOENT ? ERROR_MISSING : ERROR_IO, errno, "open %s",
                               path);
    int byte;
    int before = '\n';
    while ((byte = getc(trace)) != EOF && left-- > 0) {
        (void)putc(byte, page);
        before = byte;
    }
    if (before != '\n')
        (void)putc('\n', page);
    bool read = ferror(trace) == 0;
    int why = errno;
    (void)fclose(trace);
    if (byte != EOF)
        return too_large(path, error);
    return read ? ERROR_NONE : error_set_errno(error, ERROR_IO, why, "read %s", path);
}

enum error_code page_close(FILE *page, const char *path, struct error *error)
{
    bool written = ferror(page) == 0;
    written = fclose(page) == 0 && written;
    return written ? ERROR_NONE : error_set_errno(error, ERROR_IO, errno, "write %s", path);
}
