/* kv_rows.c - joins the .def files into one table, and finds its rows by name or opcode. */
#include "server/kv/acl/kv_rules.h"
#include "server/kv/kv_traits.h"
#include "server/kv/table/kv_hooks.h"
#include "server/kv/types/kv_sort_arguments.h"

/* clang-format off */
#define X(NAME, name) IN_##NAME = 1 << KV_CATEGORY_##NAME,
enum { KV_CATEGORIES(X) };
#undef X
#define X(NAME, name) NAME = 1 << KV_TRAIT_##NAME,
enum { KV_TRAITS(X) ANYTIME = LOADING | STALE };
#undef X
#define X(NAME, name) NAME = 1 << KV_USE_##NAME,
enum { KV_KEY_USES(X) };
#undef X
#define X(NAME, name) NAME = 1 << KV_TIP_##NAME,
enum { KV_TIPS(X) };
#undef X

#define RANGE(first, last, step, uses) {KV_SEARCH_RANGE, first, last, step, uses}
#define KEY(at, uses)                  RANGE(at, at, 1, uses)
#define REST(first, uses)              RANGE(first, -1, 1, uses)
#define COUNTED(at, uses)              {KV_SEARCH_COUNTED, at, 0, 1, uses}
#define STREAMS(first, uses)           {KV_SEARCH_STREAMS, first, -1, 1, uses}
#define SEARCH(NAME, uses)             {KV_SEARCH_##NAME, 0, 0, 1, uses}

#define MANY                (-1)
#define ARGUMENTS(min, max) .arguments_min = (min), .arguments_max = (max)
#define RIGHT(NAME)         .right = KV_MAY_##NAME, .writes = KV_MAY_##NAME != KV_MAY_READ
#define REDIS(...)          __VA_ARGS__

#define COMMAND(NAME, text, ...) \
    {.command = KV_##NAME, .name = (text), \
     .time_error = "ERR invalid expire time in '" text "' command", __VA_ARGS__},
#define PORT_COMMAND(text, redis, ...) {.name = (text), redis},
#define SUBCOMMAND(text, ...)          {.name = (text), __VA_ARGS__},

/* Subcommands follow their command. Earlier rows win collisions in `by_name`. */
static const struct kv_command_info rows[] = {
#include "server/kv/table/strings.def"
#include "server/kv/table/keys.def"
#include "server/kv/table/lists.def"
#include "server/kv/table/hashes.def"
#include "server/kv/table/sets.def"
#include "server/kv/table/zsets.def"
#include "server/kv/table/streams.def"
#include "server/kv/table/server.def"
#include "server/kv/table/port.def"
};
/* clang-format on */

static_assert(ARRAY_LENGTH(rows) <= KV_TRAITS_ROWS_MAX, "raise the limit");

/* ---- lookup ---- */

enum { NAME_SIZE_MAX = 64, SLOTS = 4 * KV_TRAITS_ROWS_MAX };

/* Both are constant once the program has started. */
static const struct kv_command_info *by_opcode[KV_COMMAND_END];
static const struct kv_command_info *by_name[SLOTS]; /* a hash table with linear probing */

/* The slot that holds this name in any case, or else the empty one where it belongs. */
static u32 slot_of(const struct kv_argument *name)
{
    u32 hash = 0;
    for (u32 i = 0; i < name->size; i++)
        hash = hash * 31 + (name->data[i] | 32U);
    u32 slot = hash % SLOTS;
    while (by_name[slot] != NULL && !kv_word_is(name, by_name[slot]->name))
        slot = (slot + 1) % SLOTS;
    return slot;
}

/* The priority puts this before the constructors of a program that embeds a server. */
__attribute__((constructor(101))) static void index_rows(void)
{
    for (const struct kv_command_info *row = rows; row < rows + ARRAY_LENGTH(rows); row++) {
        const struct kv_argument name = {(const u8 *)row->name, (u32)strlen(row->name)};
        u32 slot = slot_of(&name);
        ASSERT(name.size <= NAME_SIZE_MAX && by_name[slot] == NULL);
        ASSERT(by_opcode[row->command] == NULL);
        by_name[slot] = row;
        if (row->command != KV_NONE)
            by_opcode[row->command] = row;
    }
    for (u32 opcode = KV_NONE + 1; opcode < KV_COMMAND_END; opcode++)
        ASSERT(by_opcode[opcode] != NULL);
}

const struct kv_command_info *kv_traits_find(const struct kv_argument *name)
{
    return name->size <= NAME_SIZE_MAX ? by_name[slot_of(name)] : NULL;
}

const struct kv_command_info *kv_command_find(const u8 *name, size_t size)
{
    const struct kv_command_info *row =
        kv_traits_find(&(struct kv_argument){name, (u32)u64_min(size, UINT32_MAX)});
    return row != NULL && row->command != KV_NONE ? row : NULL;
}

const struct kv_command_info *kv_command_info(enum kv_command command)
{
    ASSERT((u32)command > KV_NONE && (u32)command < KV_COMMAND_END);
    return by_opcode[command];
}

const struct kv_command_info *kv_command_find_nested(const struct kv_argument *name)
{
    const struct kv_command_info *row = kv_command_find(name->data, name->size);
    if (row != NULL)
        return row;
    if (kv_word_is(name, "time"))
        return kv_command_info(KV_RAFT_TIME);
    if (kv_word_is(name, "publish"))
        return kv_command_info(KV_RAFT_PUBLISH);
    if (kv_word_is(name, "spublish"))
        return kv_command_info(KV_RAFT_SPUBLISH);
    return NULL;
}

const struct kv_command_info *kv_traits_of_call(const char *name,
                                                const struct kv_argument *arguments, u32 count)
{
    const struct kv_argument command = {(const u8 *)name, (u32)strlen(name)};
    const struct kv_command_info *row = kv_traits_find(&command);
    for (u32 i = row != NULL && count > 0 ? kv_traits_subcommands(row) : 0; i > 0; i--)
        if (kv_word_is(&arguments[0], row[i].name + command.size + 1))
            return &row[i];
    return row;
}

const struct kv_command_info *kv_traits_at(u32 position)
{
    return position < ARRAY_LENGTH(rows) ? &rows[position] : NULL;
}

u32 kv_traits_position(const struct kv_command_info *row)
{
    return (u32)(row - rows);
}

u32 kv_traits_subcommands(const struct kv_command_info *row)
{
    const struct kv_command_info *end = rows + ARRAY_LENGTH(rows);
    u32 count = 0;
    while (row->arity == 0 && row + count + 1 < end && row[count + 1].arity != 0)
        count++;
    return count;
}

/* `info`: the store's command of that name, or NULL. */
static bool runs_in_scripts(const struct kv_argument *name, const struct kv_command_info *info)
{
    if (info == NULL)
        return kv_word_is(name, "ping") || kv_word_is(name, "echo") || kv_word_is(name, "select");
    return (info->flags & (KV_NO_MULTI | KV_SCRIPTING)) == 0 && info->command != KV_STATE;
}

u32 kv_traits_flags(const struct kv_command_info *row)
{
    if (kv_traits_subcommands(row) > 0 && row->traits == 0)
        return 0; /* it cannot run without a subcommand */
    const struct kv_argument name = {(const u8 *)row->name, (u32)strcspn(row->name, "|")};
    const struct kv_command_info *info = kv_command_find_nested(&name);
    u32 flags = row->traits;
    if (!runs_in_scripts(&name, info) && strcmp(row->name, "memory|usage") != 0)
        flags |= NOSCRIPT;
    if (info != NULL && row->arity == 0 && (info->flags & KV_GROWS) != 0)
        flags |= DENYOOM;
    for (size_t i = 0; i < KV_KEY_SPECS_MAX; i++)
        if (row->keys[i].search > KV_SEARCH_RANGE)
            flags |= MOVABLEKEYS;
    return flags;
}

u32 kv_traits_categories(const struct kv_command_info *row)
{
    static const struct {
        u32 flag;
        u32 categories;
    } implied[] = {{WRITE, IN_WRITE},   {READONLY, IN_READ}, {ADMIN, IN_ADMIN | IN_DANGEROUS},
                   {PUBSUB, IN_PUBSUB}, {FAST, IN_FAST},     {BLOCKING, IN_BLOCKING}};
    u32 categories = row->categories;
    for (size_t i = 0; i < ARRAY_LENGTH(implied); i++)
        if ((row->traits & implied[i].flag) != 0)
            categories |= implied[i].categories;
    if ((categories & IN_SCRIPTING) != 0) /* +@read does not allow EVAL_RO */
        categories &= ~(u32)IN_READ;
    return (categories & IN_FAST) != 0 ? categories : categories | IN_SLOW;
}

enum kv_category kv_category_find(const struct kv_argument *name)
{
#define X(NAME, text) text,
    static const char *const names[] = {KV_CATEGORIES(X)};
#undef X
    return (enum kv_category)kv_word_index(name, names, KV_CATEGORY_COUNT);
}
