/* vfs_memory.c - a file system in memory, for servers that nobody will miss.
 *
 * All that vfs.h says of a disk holds, but that nothing is left when the vfs is destroyed: there is
 * nothing to sync. Files are made of pages, of which those that were never written take no memory;
 * a page that was reserved counts as taken all the same, so that no write there finds the disk
 * full. What tests need of a disk, power cuts and faults, is not here:
 * test/unit/support/memory_vfs.h.
 *
 * One lock for everything. It is held while bytes are copied, never while somebody else's code
 * runs. */
#include <errno.h>
#include <string.h>

#include "common/bytes.h"
#include "common/memory.h"
#include "common/sync.h"
#include "common/vfs.h"

enum { PAGE_SIZE = 64 * 1024 };

struct page {
    u8 *bytes;  /* NULL: all are 0 */
    bool taken; /* it has its place: counted in pages_free */
};

/* A file or a directory. */
struct node {
    struct node *next;   /* in its directory */
    struct node *parent; /* NULL: the root, or removed */
    char *name;
    bool is_directory;
    bool locked;
    u32 users;          /* open files, and one for its name: the last one frees it */
    struct node *first; /* of a directory */
    struct page *pages; /* of a file. What lies behind its size is 0 */
    size_t page_count;
    u64 size;
};

struct ram {
    struct vfs vfs; /* first: handed out */
    struct mutex lock;
    /* Guarded by lock, all, with every node. */
    struct node root;
    u64 pages_free;
    u32 files; /* open ones */
};

struct ram_file {
    struct vfs_file file; /* first: handed out */
    struct node *node;
    bool writes;
    char path[]; /* for messages */
};

static struct ram *ram_of(struct vfs *vfs)
{
    return CONTAINER_OF(vfs, struct ram, vfs);
}

static struct ram_file *ram_file_of(struct vfs_file *file)
{
    return CONTAINER_OF(file, struct ram_file, file);
}

/* 0 is no error. Else sets "verb root/path: reason". */
static enum error_code judge(struct vfs *vfs, int number, const char *verb, const char *path,
                             struct error *error)
{
    if (number == 0)
        return ERROR_NONE;
    return error_set_errno(error, vfs_error_code(number), number, "%s %s/%s", verb, vfs->root,
                           path);
}

/* ---- names ---- */

static struct node *child_of(const struct node *directory, const char *name, size_t size)
{
    struct node *node = directory->first;
    while (node != NULL && (strlen(node->name) != size || memcmp(node->name, name, size) != 0))
        node = node->next;
    return node;
}

/* The directory that `path` is in, NULL when there is none; `*name` is the last part of the path.
 */
static struct node *directory_of(struct ram *ram, const char *path, const char **name)
{
    ASSERT(path[0] != '/');
    struct node *directory = &ram->root;
    const char *slash;
    while (directory != NULL && (slash = strchr(path, '/')) != NULL) {
        directory = child_of(directory, path, (size_t)(slash - path));
        if (directory != NULL && !directory->is_directory)
            directory = NULL;
        path = slash + 1;
    }
    *name = path;
    return directory;
}

static struct node *find(struct ram *ram, const char *path)
{
    const char *name;
    const struct node *directory = directory_of(ram, path, &name);
    if (strcmp(path, ".") == 0)
        return &ram->root;
    return directory == NULL ? NULL : child_of(directory, name, strlen(name));
}

static void put_in(struct node *directory, struct node *node, const char *name)
{
    node->name = memory_copy_string(name);
    node->parent = directory;
    node->next = directory->first;
    directory->first = node;
}

static void take_out(struct node *node)
{
    struct node **at = &node->parent->first;
    while (*at != node)
        at = &(*at)->next;
    *at = node->next;
    node->parent = NULL;
    memory_free(node->name);
    node->name = NULL;
}

/* Returns 0 or an errno. */
static int make_node(struct ram *ram, const char *path, bool is_directory)
{
    const char *name;
    struct node *directory = directory_of(ram, path, &name);
    if (directory == NULL)
        return ENOENT;
    if (find(ram, path) != NULL)
        return EEXIST;
    struct node *node = memory_alloc_zero(1, sizeof(*node));
    node->is_directory = is_directory;
    node->users = 1;
    put_in(directory, node, name);
    return 0;
}

/* ---- pages ---- */

/* Gives all pages from `first` to the one before `end` their place. False: there is none, and
 * nothing has changed. */
static bool take_place(struct ram *ram, struct node *node, u64 offset, u64 size)
{
    size_t first = (size_t)(offset / PAGE_SIZE);
    size_t end = (size_t)((offset + size + PAGE_SIZE - 1) / PAGE_SIZE);
    u64 needed = 0;
    for (size_t i = first; i < end; i++)
        needed += i >= node->page_count || !node->pages[i].taken;
    if (needed > ram->pages_free)
        return false;
    ram->pages_free -= needed;
    if (end > node->page_count) {
        node->pages = memory_resize(node->pages, end * sizeof(node->pages[0]));
        memset(node->pages + node->page_count, 0,
               (end - node->page_count) * sizeof(node->pages[0]));
        node->page_count = end;
    }
    for (size_t i = first; i < end; i++)
        node->pages[i].taken = true;
    return true;
}

/* The part of `size` bytes that lies in the page of `offset`. */
static size_t part_of(u64 offset, size_t size)
{
    return (size_t)u64_min(size, PAGE_SIZE - offset % PAGE_SIZE);
}

static void write_bytes(struct node *node, const u8 *from, size_t size, u64 offset)
{
    while (size > 0) {
        struct page *page = &node->pages[offset / PAGE_SIZE];
        size_t part = part_of(offset, size);
        if (page->bytes == NULL)
            page->bytes = memory_alloc_zero(1, PAGE_SIZE);
        memcpy(page->bytes + offset % PAGE_SIZE, from, part);
        from += part;
        offset += part;
        size -= part;
    }
}

static void read_bytes(const struct node *node, u8 *to, size_t size, u64 offset)
{
    while (size > 0) {
        size_t at = (size_t)(offset / PAGE_SIZE), part = part_of(offset, size);
        const u8 *bytes = at < node->page_count ? node->pages[at].bytes : NULL;
        if (bytes == NULL)
            memset(to, 0, part);
        else
            memcpy(to, bytes + offset % PAGE_SIZE, part);
        to += part;
        offset += part;
        size -= part;
    }
}

/* Shorter: what is behind the end is 0 from now on, and its pages are free. */
static void set_size(struct ram *ram, struct node *node, u64 size)
{
    size_t kept = (size_t)((size + PAGE_SIZE - 1) / PAGE_SIZE);
    for (size_t i = kept; i < node->page_count; i++) {
        memory_free(node->pages[i].bytes);
        ram->pages_free += node->pages[i].taken;
    }
    if (kept < node->page_count)
        node->page_count = kept;
    if (size < node->size && size % PAGE_SIZE != 0 && kept <= node->page_count &&
        node->pages[kept - 1].bytes != NULL)
        memset(node->pages[kept - 1].bytes + size % PAGE_SIZE, 0, PAGE_SIZE - size % PAGE_SIZE);
    node->size = size;
}

static void release(struct ram *ram, struct node *node)
{
    if (--node->users > 0)
        return;
    set_size(ram, node, 0);
    memory_free(node->pages);
    memory_free(node);
}

/* ---- files ---- */

static enum error_code ram_open(struct vfs *vfs, const char *path, enum vfs_open_mode mode,
                                struct vfs_file **file, struct error *error)
{
    struct ram *ram = ram_of(vfs);
    int number = 0;
    *file = NULL;
    mutex_lock(&ram->lock);
    if (mode == VFS_CREATE)
        number = make_node(ram, path, false);
    struct node *node = number == 0 ? find(ram, path) : NULL;
    if (number == 0 && node == NULL)
        number = ENOENT;
    else if (number == 0 && node->is_directory)
        number = EISDIR;
    if (node != NULL && number == 0) {
        node->users++;
        ram->files++;
    }
    mutex_unlock(&ram->lock);
    if (number != 0)
        return judge(vfs, number, mode == VFS_CREATE ? "create" : "open", path, error);
    size_t path_size = strlen(path) + 1;
    struct ram_file *opened = memory_alloc(sizeof(*opened) + path_size);
    opened->file.vfs = vfs;
    opened->node = node;
    opened->writes = mode != VFS_READ;
    memcpy(opened->path, path, path_size);
    *file = &opened->file;
    return ERROR_NONE;
}

static void ram_close(struct vfs_file *file)
{
    struct ram *ram = ram_of(file->vfs);
    mutex_lock(&ram->lock);
    release(ram, ram_file_of(file)->node);
    ram->files--;
    mutex_unlock(&ram->lock);
    memory_free(ram_file_of(file));
}

static enum error_code ram_read_at(struct vfs_file *file, void *data, size_t size, u64 offset,
                                   size_t *got, struct error *error)
{
    (void)error;
    struct ram *ram = ram_of(file->vfs);
    const struct node *node = ram_file_of(file)->node;
    mutex_lock(&ram->lock);
    *got = offset >= node->size ? 0 : (size_t)u64_min(size, node->size - offset);
    read_bytes(node, data, *got, offset);
    mutex_unlock(&ram->lock);
    return ERROR_NONE;
}

static enum error_code ram_write_at(struct vfs_file *file, const struct iovec *pieces, int count,
                                    u64 offset, struct error *error)
{
    struct ram *ram = ram_of(file->vfs);
    struct ram_file *opened = ram_file_of(file);
    u64 size = 0;
    for (int i = 0; i < count; i++)
        size += pieces[i].iov_len;
    if (size == 0)
        return ERROR_NONE;
    int number = 0;
    mutex_lock(&ram->lock);
    if (!opened->writes)
        number = EBADF;
    else if (!take_place(ram, opened->node, offset, size))
        number = ENOSPC;
    for (int i = 0; i < count && number == 0; i++) {
        write_bytes(opened->node, pieces[i].iov_base, pieces[i].iov_len, offset);
        offset += pieces[i].iov_len;
        opened->node->size = u64_max(opened->node->size, offset);
    }
    mutex_unlock(&ram->lock);
    return judge(file->vfs, number, "write", opened->path, error);
}

static enum error_code ram_sync(struct vfs_file *file, struct error *error)
{
    (void)file, (void)error;
    return ERROR_NONE;
}

static enum error_code ram_size(struct vfs_file *file, u64 *size, struct error *error)
{
    (void)error;
    struct ram *ram = ram_of(file->vfs);
    mutex_lock(&ram->lock);
    *size = ram_file_of(file)->node->size;
    mutex_unlock(&ram->lock);
    return ERROR_NONE;
}

static enum error_code ram_truncate(struct vfs_file *file, u64 size, struct error *error)
{
    struct ram *ram = ram_of(file->vfs);
    struct ram_file *opened = ram_file_of(file);
    if (!opened->writes)
        return judge(file->vfs, EINVAL, "truncate", opened->path, error);
    mutex_lock(&ram->lock);
    set_size(ram, opened->node, size);
    mutex_unlock(&ram->lock);
    return ERROR_NONE;
}

static enum error_code ram_reserve(struct vfs_file *file, u64 size, bool *reserved,
                                   struct error *error)
{
    struct ram *ram = ram_of(file->vfs);
    struct ram_file *opened = ram_file_of(file);
    mutex_lock(&ram->lock);
    *reserved = opened->writes && take_place(ram, opened->node, 0, size);
    if (*reserved)
        opened->node->size = size;
    mutex_unlock(&ram->lock);
    int number = *reserved ? 0 : opened->writes ? ENOSPC : EBADF;
    return judge(file->vfs, number, "reserve space for", opened->path, error);
}

/* ---- directories ---- */

/* Whether `node` is `directory` or lies somewhere below it. */
static bool is_within(const struct node *node, const struct node *directory)
{
    while (node != NULL && node != directory)
        node = node->parent;
    return node != NULL;
}

static enum error_code ram_rename(struct vfs *vfs, const char *from, const char *to,
                                  struct error *error)
{
    struct ram *ram = ram_of(vfs);
    const char *name;
    int number = 0;
    mutex_lock(&ram->lock);
    struct node *node = find(ram, from), *replaced = find(ram, to);
    struct node *directory = directory_of(ram, to, &name);
    if (node == NULL || directory == NULL)
        number = ENOENT;
    else if (is_within(directory, node))
        number = EINVAL;
    else if (replaced != NULL && replaced != node && replaced->is_directory)
        number = EEXIST;
    if (number == 0 && replaced != node) {
        if (replaced != NULL) {
            take_out(replaced);
            release(ram, replaced);
        }
        take_out(node);
        put_in(directory, node, name);
    }
    mutex_unlock(&ram->lock);
    if (number != 0)
        return error_set_errno(error, vfs_error_code(number), number, "rename %s/%s to %s",
                               vfs->root, from, to);
    return ERROR_NONE;
}

static enum error_code ram_remove(struct vfs *vfs, const char *path, struct error *error)
{
    struct ram *ram = ram_of(vfs);
    int number = 0;
    mutex_lock(&ram->lock);
    struct node *node = find(ram, path);
    if (node == NULL) {
        number = ENOENT;
    } else if (node->parent == NULL || node->first != NULL) {
        number = ENOTEMPTY;
    } else {
        take_out(node);
        release(ram, node);
    }
    mutex_unlock(&ram->lock);
    return judge(vfs, number, "remove", path, error);
}

static enum error_code ram_make_directory(struct vfs *vfs, const char *path, struct error *error)
{
    struct ram *ram = ram_of(vfs);
    mutex_lock(&ram->lock);
    int number = make_node(ram, path, true);
    mutex_unlock(&ram->lock);
    return judge(vfs, number, "create directory", path, error);
}

/* Appends the names in a directory, each with its NUL. NULL: nobody wants them. */
static enum error_code read_directory(struct vfs *vfs, const char *path, struct buffer *names,
                                      struct error *error)
{
    struct ram *ram = ram_of(vfs);
    mutex_lock(&ram->lock);
    const struct node *node = find(ram, path);
    int number = node == NULL ? ENOENT : node->is_directory ? 0 : ENOTDIR;
    if (number == 0 && names != NULL) {
        for (const struct node *child = node->first; child != NULL; child = child->next)
            buffer_append(names, child->name, strlen(child->name) + 1);
    }
    mutex_unlock(&ram->lock);
    return judge(vfs, number, "open directory", path, error);
}

static enum error_code ram_sync_directory(struct vfs *vfs, const char *path, struct error *error)
{
    return read_directory(vfs, path, NULL, error);
}

static enum error_code ram_list(struct vfs *vfs, const char *path,
                                void (*each)(void *context, const char *name), void *context,
                                struct error *error)
{
    struct buffer names;
    buffer_init(&names);
    enum error_code code = read_directory(vfs, path, &names, error);
    for (size_t at = 0; at < names.size; at += strlen((const char *)names.data + at) + 1)
        each(context, (const char *)names.data + at);
    buffer_deinit(&names);
    return code;
}

/* A vfs of this kind has its files to itself: who finds the lock held is somebody else with the
 * same vfs. */
static enum error_code ram_lock(struct vfs *vfs, const char *path, struct error *error)
{
    struct ram *ram = ram_of(vfs);
    mutex_lock(&ram->lock);
    struct node *node = find(ram, path);
    bool held = node != NULL && node->locked;
    if (node != NULL)
        node->locked = true;
    mutex_unlock(&ram->lock);
    if (held)
        return error_set(error, ERROR_LOCKED, "lock %s/%s: already held; the lock is exclusive",
                         vfs->root, path);
    return judge(vfs, node == NULL ? ENOENT : 0, "open", path, error);
}

static u64 ram_free_bytes(struct vfs *vfs)
{
    struct ram *ram = ram_of(vfs);
    mutex_lock(&ram->lock);
    u64 bytes = ram->pages_free * PAGE_SIZE;
    mutex_unlock(&ram->lock);
    return bytes;
}

/* ---- making one ---- */

static const struct vfs_ops ram_ops = {
    .open = ram_open,
    .close = ram_close,
    .read_at = ram_read_at,
    .write_at = ram_write_at,
    .sync = ram_sync,
    .size = ram_size,
    .truncate = ram_truncate,
    .reserve = ram_reserve,
    .rename = ram_rename,
    .remove = ram_remove,
    .make_directory = ram_make_directory,
    .sync_directory = ram_sync_directory,
    .list = ram_list,
    .lock = ram_lock,
    .free_bytes = ram_free_bytes,
};

struct vfs *vfs_memory_create(u64 bytes_max)
{
    struct ram *ram = memory_alloc_zero(1, sizeof(*ram));
    ram->vfs.ops = &ram_ops;
    ram->vfs.root = "memory";
    ram->root.is_directory = true;
    ram->pages_free = bytes_max / PAGE_SIZE;
    mutex_init(&ram->lock);
    return &ram->vfs;
}

void vfs_memory_destroy(struct vfs *vfs)
{
    if (vfs == NULL)
        return;
    struct ram *ram = ram_of(vfs);
    ASSERT(ram->files == 0);
    /* From the leaves: no level of the tree is worth a call of its own. */
    for (struct node *at = &ram->root; at != NULL;) {
        if (at->first != NULL) {
            at = at->first;
        } else {
            struct node *parent = at->parent;
            if (parent != NULL) {
                take_out(at);
                release(ram, at);
            }
            at = parent;
        }
    }
    mutex_deinit(&ram->lock);
    memory_free(ram);
}

void vfs_memory_unlock(struct vfs *vfs, const char *path)
{
    struct ram *ram = ram_of(vfs);
    mutex_lock(&ram->lock);
    struct node *node = find(ram, path);
    if (node != NULL)
        node->locked = false;
    mutex_unlock(&ram->lock);
}
