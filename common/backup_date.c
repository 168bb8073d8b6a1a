/* backup_date.c - see backup_date.h. */
#include "common/backup_date.h"

#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#include "common/bytes.h"
#include "common/clock.h"
#include "common/crc32c.h"

enum { AT_DATE = 102, DATE_SIZE = 6, AT_CHECKSUM = AT_DATE + DATE_SIZE };

static bool has_space(const u8 *start, size_t size)
{
    return size >= BACKUP_DATE_END && start[AT_DATE - 1] == 0;
}

static u32 checksum_of(const u8 *start)
{
    static const u8 zeros[DATE_SIZE] = {0};
    return crc32c(0, start + AT_DATE, DATE_SIZE) ^ crc32c(0, zeros, DATE_SIZE);
}

void backup_date_store(u8 *start, size_t size, u64 date_ms)
{
    u8 bytes[sizeof(date_ms)];
    if (!has_space(start, size))
        return;
    store_u64(bytes, date_ms);
    memcpy(start + AT_DATE, bytes, DATE_SIZE);
    store_u32(start + AT_CHECKSUM, checksum_of(start));
}

static u64 stored_date_ms(int file)
{
    u8 start[BACKUP_DATE_END];
    u8 bytes[sizeof(u64)] = {0};
    ssize_t size = pread(file, start, sizeof(start), 0);
    if (size > 0 && has_space(start, (size_t)size) &&
        load_u32(start + AT_CHECKSUM) == checksum_of(start))
        memcpy(bytes, start + AT_DATE, DATE_SIZE);
    return load_u64(bytes);
}

bool backup_date_read(const char *path, struct backup_date *date)
{
    struct stat status;
    int file = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    if (file < 0)
        return false;
    date->date_ms = stored_date_ms(file);
    date->is_stored = date->date_ms != 0;
    if (!date->is_stored && fstat(file, &status) == 0 && status.st_mtim.tv_sec > 0)
        date->date_ms = (u64)status.st_mtim.tv_sec * 1000 + (u64)status.st_mtim.tv_nsec / NS_PER_MS;
    (void)close(file);
    return true;
}

const char *backup_date_describe(const struct backup_date *date, u64 now_ms,
                                 char text[BACKUP_DATE_TEXT_SIZE])
{
    const u64 minute = 60, hour = 60 * minute, day = 24 * hour;
    const time_t seconds = (time_t)(date->date_ms / 1000);
    struct tm parts;
    char when[32];
    char age[48];
    if (date->date_ms == 0 || gmtime_r(&seconds, &parts) == NULL ||
        strftime(when, sizeof(when), "%Y-%m-%dT%H:%M:%SZ", &parts) == 0) {
        (void)snprintf(text, BACKUP_DATE_TEXT_SIZE, "of unknown date");
        return text;
    }
    u64 past = (now_ms - u64_min(now_ms, date->date_ms)) / 1000;
    if (date->date_ms > now_ms + minute * 1000)
        (void)snprintf(age, sizeof(age), "in the future: check the clocks");
    else if (past >= day)
        (void)snprintf(age, sizeof(age), "%" PRIu64 " d %u h ago", past / day,
                       (unsigned)(past % day / hour));
    else if (past >= minute)
        (void)snprintf(age, sizeof(age), "%u h %u min ago", (unsigned)(past / hour),
                       (unsigned)(past % hour / minute));
    else
        (void)snprintf(age, sizeof(age), "%u s ago", (unsigned)past);
    (void)snprintf(text, BACKUP_DATE_TEXT_SIZE, "%s %s (%s)",
                   date->is_stored ? "as of" : "undated, in a file last modified", when, age);
    return text;
}
