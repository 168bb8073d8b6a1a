/* guest_load.c - a machine out of a shared object, and a look at what that imports.
 *
 * A machine that asks the clock comes to other states on other servers, and does so rarely enough
 * in a simulator, where all of them run within a blink. So what such a machine needs is looked for
 * in its table of symbols, and named. */
#include <dlfcn.h>
#include <elf.h>
#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "server/machine/adapter.h"
#include "tools/raftsim/world/guest.h"

/* What no deterministic machine has a use for. */
static const char *const suspects[] = {
    /* clocks */
    "time", "gettimeofday", "clock", "clock_gettime", "ftime", "timespec_get", "localtime",
    "localtime_r", "sleep", "usleep", "nanosleep", "clock_nanosleep", "alarm", "setitimer",
    /* random numbers that nobody has seeded alike */
    "rand", "random", "drand48", "lrand48", "mrand48", "getrandom", "getentropy", "arc4random",
    "arc4random_uniform", "arc4random_buf", "uuid_generate", "uuid_generate_random",
    /* threads */
    "pthread_create", "thrd_create", "fork", "vfork", "clone",
    /* files, sockets and what else is outside */
    "fopen", "fopen64", "open", "open64", "openat", "openat64", "creat", "opendir", "stat",
    "socket", "connect", "getaddrinfo", "gethostname", "getenv", "secure_getenv", "getpid",
    "gettid", "getcwd", "system", "popen", "syscall"};

/* ---- the symbols of the object ---- */

struct image {
    struct buffer bytes;
    const Elf64_Shdr *sections;
    u32 count;
};

static bool lies_within(const struct image *image, u64 offset, u64 size)
{
    return offset <= image->bytes.size && size <= image->bytes.size - offset;
}

/* Only objects of this very machine can be loaded, so only those are read. */
static bool find_sections(struct image *image)
{
    const Elf64_Ehdr *head = (const void *)image->bytes.data;
    if (image->bytes.size < sizeof(*head) || memcmp(head->e_ident, ELFMAG, SELFMAG) != 0 ||
        head->e_ident[EI_CLASS] != ELFCLASS64 || head->e_shentsize != sizeof(Elf64_Shdr) ||
        head->e_shoff % alignof(Elf64_Shdr) != 0 ||
        !lies_within(image, head->e_shoff, (u64)head->e_shnum * sizeof(Elf64_Shdr)))
        return false;
    image->sections = (const void *)(image->bytes.data + head->e_shoff);
    image->count = head->e_shnum;
    return true;
}

static bool is_suspect(const char *name, size_t size)
{
    for (size_t i = 0; i < ARRAY_LENGTH(suspects); i++) {
        if (strlen(suspects[i]) == size && memcmp(suspects[i], name, size) == 0)
            return true;
    }
    return false;
}

static void take_names(const struct image *image, const Elf64_Shdr *symbols, struct buffer *names)
{
    if (symbols->sh_link >= image->count || symbols->sh_offset % alignof(Elf64_Sym) != 0 ||
        !lies_within(image, symbols->sh_offset, symbols->sh_size))
        return;
    const Elf64_Shdr *texts = &image->sections[symbols->sh_link];
    const Elf64_Sym *all = (const void *)(image->bytes.data + symbols->sh_offset);
    if (!lies_within(image, texts->sh_offset, texts->sh_size))
        return;
    for (u64 i = 0; i < symbols->sh_size / sizeof(*all); i++) {
        if (all[i].st_shndx != SHN_UNDEF || all[i].st_name >= texts->sh_size)
            continue;
        const char *name = (const char *)image->bytes.data + texts->sh_offset + all[i].st_name;
        size_t size = strnlen(name, texts->sh_size - all[i].st_name);
        if (!is_suspect(name, size))
            continue;
        if (names->size > 0)
            buffer_append_string(names, ", ");
        buffer_append(names, name, size);
    }
}

static enum error_code read_all(const char *path, struct buffer *bytes, struct error *error)
{
    FILE *file = fopen(path, "rbe");
    if (file == NULL)
        return error_set(error, ERROR_MISSING, "%s cannot be read: %s", path, strerror(errno));
    size_t got;
    do {
        got = fread(buffer_reserve(bytes, 64 * KIB), 1, 64 * KIB, file);
        bytes->size += got;
    } while (got > 0);
    (void)fclose(file);
    return ERROR_NONE;
}

enum error_code guest_imports(const char *path, struct buffer *names, struct error *error)
{
    struct image image = {0};
    buffer_init(&image.bytes);
    enum error_code code = read_all(path, &image.bytes, error);
    if (code == ERROR_NONE && !find_sections(&image))
        code =
            error_set(error, ERROR_FORMAT, "%s is not a shared object for this architecture", path);
    for (u32 i = 0; code == ERROR_NONE && i < image.count; i++) {
        if (image.sections[i].sh_type == SHT_DYNSYM)
            take_names(&image, &image.sections[i], names);
    }
    buffer_deinit(&image.bytes);
    return code;
}

/* ---- loading ---- */

/* ISO C has no way from what dlsym gives to a function. */
static bool find_function(void *object, const char *name, void *function)
{
    void *found = dlsym(object, name);
    memcpy(function, &found, sizeof(found));
    return found != NULL;
}

static enum error_code find_machine(void *object, const char *path, struct guest *guest,
                                    struct error *error)
{
    const struct mailraft_machine *(*give)(void);
    if (!find_function(object, MAILRAFT_MACHINE_SYMBOL, &give))
        return error_set(error, ERROR_FORMAT,
                         "%s has no function %s(), which returns its machine: see "
                         "mailraft_machine.h",
                         path, MAILRAFT_MACHINE_SYMBOL);
    const struct mailraft_machine *machine = give();
    const char *wrong = machine != NULL ? adapter_check(machine) : "is NULL";
    if (wrong != NULL)
        return error_set(error, ERROR_FORMAT, "the machine of %s %s", path, wrong);
    memcpy(&guest->machine, machine, u64_min(machine->size, sizeof(guest->machine)));
    guest->machine.size = sizeof(guest->machine);
    (void)find_function(object, MAILRAFT_DRAW_SYMBOL, &guest->draw);
    return ERROR_NONE;
}

enum error_code guest_load(const char *path, FILE *complaints, struct guest *guest,
                           struct error *error)
{
    struct buffer names;
    char here[1000]; /* without a '/' in it dlopen would look elsewhere */
    *guest = (struct guest){0};
    buffer_init(&names);
    enum error_code code = guest_imports(path, &names, error);
    if (code == ERROR_NONE && names.size > 0)
        (void)fprintf(complaints,
                      "raftsim: %s imports %.*s: a state machine that calls it is not "
                      "deterministic. Take the time from struct mailraft_entry\n",
                      path, (int)names.size, (const char *)names.data);
    buffer_deinit(&names);
    if (code != ERROR_NONE)
        return code;
    (void)snprintf(here, sizeof(here), "%s%s", strchr(path, '/') != NULL ? "" : "./", path);
    (void)snprintf(guest->words, sizeof(guest->words), " --machine %s", here);
    void *object = dlopen(here, RTLD_NOW | RTLD_LOCAL);
    if (object == NULL)
        return error_set(error, ERROR_FORMAT, "%s cannot be loaded: %s", path, dlerror());
    return find_machine(object, path, guest, error);
}

void guest_print_untested(const struct guest *guest, FILE *to)
{
    if (guest_is_durable(guest))
        (void)fprintf(to, "NOT TESTED: the state machine's sync and reopen. The simulator stored "
                          "the state itself, and called neither.\n");
}
