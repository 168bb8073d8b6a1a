/* error_counts.c - see error_counts.h. */
#include "server/clients/statistics/error_counts.h"

#include <ctype.h>
#include <string.h>

#include "common/memory.h"

enum { CODE_SIZE = 33 };

void error_counts_deinit(struct error_counts *errors)
{
    for (u32 i = 0; i < ERROR_CODES_MAX; i++)
        memory_free(errors->codes[i]);
}

void error_counts_reset(struct error_counts *errors)
{
    errors->total = 0;
    for (u32 i = 0; i < ERROR_CODES_MAX; i++)
        errors->counts[i] = 0;
}

/* The first word, if it is safe in the name of an INFO field. */
static bool read_code(const u8 *reply, size_t size, char code[CODE_SIZE])
{
    size_t length = 0;
    for (size_t at = 1; at < size && reply[at] != ' ' && reply[at] != '\r'; at++) {
        if (length == CODE_SIZE - 1 || !(isalnum(reply[at]) || reply[at] == '_'))
            return false;
        code[length++] = (char)reply[at];
    }
    code[length] = '\0';
    return length > 0;
}

static bool is_own(const char *code)
{
    static const char *const own[] = {
        "BUSY",     "BUSYGROUP", "CLUSTERDOWN", "COMPACTED",  "DENIED",    "ERR",      "EXECABORT",
        "EXECUTED", "FORGOTTEN", "INVALIDOBJ",  "MOVED",      "NOAUTH",    "NOGROUP",  "NOPERM",
        "NOPROTO",  "NOSCRIPT",  "NOSESSION",   "NOSNAPSHOT", "NOSPACE",   "NOSTORE",  "NOTBUSY",
        "OOM",      "TIMEOUT",   "TRYAGAIN",    "UNBLOCKED",  "WRONGPASS", "WRONGTYPE"};
    static_assert(ARRAY_LENGTH(own) <= ERROR_CODES_MAX - ERROR_CODES_SHARED, "add slots");
    for (size_t i = 0; i < ARRAY_LENGTH(own); i++)
        if (strcmp(code, own[i]) == 0)
            return true;
    return false;
}

/* The code in this slot. A free slot takes `code`, unless another thread is first. */
static const char *claim(_Atomic(char *) *slot, const char *code)
{
    char *present = atomic_load(slot);
    if (present != NULL)
        return present;
    size_t size = strlen(code) + 1;
    char *copy = memcpy(memory_alloc(size), code, size);
    if (atomic_compare_exchange_strong(slot, &present, copy))
        return copy;
    memory_free(copy);
    return present;
}

void error_counts_add(struct error_counts *errors, const u8 *reply, size_t size)
{
    char code[CODE_SIZE];
    errors->total++;
    if (!read_code(reply, size, code))
        return;
    for (u32 i = 0; i < ERROR_CODES_MAX; i++) {
        if (i == ERROR_CODES_SHARED && !is_own(code))
            return;
        if (strcmp(claim(&errors->codes[i], code), code) == 0) {
            errors->counts[i]++;
            return;
        }
    }
}

void error_counts_write(const struct error_counts *errors, struct buffer *to)
{
    for (u32 i = 0; i < ERROR_CODES_MAX; i++) {
        u64 count = errors->counts[i];
        const char *code = errors->codes[i];
        if (count > 0)
            buffer_append_format(to, "errorstat_%s:count=%llu\r\n", code,
                                 (unsigned long long)count);
    }
}
