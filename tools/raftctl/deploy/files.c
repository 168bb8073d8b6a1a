/* files.c - see files.h. */
#include "tools/raftctl/deploy/files.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/memory.h"
#include "common/text_file.h"

#define TEMPORARY ".writing"

enum { NAME_SIZE = 128 };

struct planned_file {
    struct planned_file *next;
    char path[NAME_SIZE];
    mode_t mode;
    struct buffer content;
};

struct buffer *files_add(struct files *files, const char *directory, const char *name)
{
    struct planned_file *file = memory_alloc(sizeof(*file));
    *file = (struct planned_file){.mode = strcmp(name, "install") == 0 ? 0700 : 0600};
    (void)snprintf(file->path, sizeof(file->path), "%s/%s", directory, name);
    if (files->last != NULL)
        files->last->next = file;
    else
        files->first = file;
    files->last = file;
    return &file->content;
}

const struct buffer *files_find(const struct files *files, const char *path)
{
    for (const struct planned_file *file = files->first; file != NULL; file = file->next) {
        if (strcmp(file->path, path) == 0)
            return &file->content;
    }
    return NULL;
}

static bool sync_directory(const char *path)
{
    int directory = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (directory < 0)
        return false;
    bool synced = fsync(directory) == 0;
    return close(directory) == 0 && synced;
}

static bool write_file(const struct planned_file *file)
{
    char parent[NAME_SIZE] = ".";
    for (const char *end = strchr(file->path, '/'); end != NULL; end = strchr(end + 1, '/')) {
        char child[NAME_SIZE] = "";
        memcpy(child, file->path, (size_t)(end - file->path));
        if (mkdir(child, 0700) == 0 ? !sync_directory(parent) : errno != EEXIST)
            return false;
        memcpy(parent, child, sizeof(parent));
    }
    (void)unlink(TEMPORARY);
    int out = open(TEMPORARY, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, file->mode);
    if (out < 0)
        return false;
    ssize_t size = 0;
    for (size_t done = 0; size >= 0 && done < file->content.size; done += (size_t)size)
        size = write(out, file->content.data + done, file->content.size - done);
    bool written = size >= 0 && fsync(out) == 0;
    return close(out) == 0 && written && rename(TEMPORARY, file->path) == 0 &&
           sync_directory(parent);
}

enum error_code files_write(const struct files *files, struct error *error)
{
    for (const struct planned_file *file = files->first; file != NULL; file = file->next) {
        if (!write_file(file))
            return error_set_errno(error, ERROR_IO, errno, "write %s", file->path);
    }
    return ERROR_NONE;
}

void files_deinit(struct files *files)
{
    while (files->first != NULL) {
        struct planned_file *file = files->first;
        files->first = file->next;
        buffer_deinit(&file->content);
        memory_free(file);
    }
    files->last = NULL;
}

void files_normalise_text(struct buffer *text)
{
    size_t size = 0;
    for (size_t i = text_file_bom_size((const char *)text->data, text->size); i < text->size; i++) {
        u8 byte = text->data[i];
        while (byte == '\n' && size > 0 && text->data[size - 1] == '\r')
            size--;
        text->data[size++] = byte;
    }
    text->size = size;
}

static int remove_entry(const char *path, const struct stat *status, int kind, struct FTW *position)
{
    (void)status;
    (void)kind;
    (void)position;
    return strcmp(path, ".") == 0 ? 0 : remove(path);
}

enum error_code files_remove(const char *path, struct error *error)
{
    if (nftw(path, remove_entry, 8, FTW_DEPTH | FTW_PHYS) != 0 && errno != ENOENT)
        return error_set_errno(error, ERROR_IO, errno, "remove %s", path);
    return ERROR_NONE;
}
