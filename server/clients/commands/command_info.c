/* command_info.c - COMMAND. Cluster clients and proxies route by its flags and key positions, and
 * redis-cli takes its hints from COMMAND DOCS. */
#include "server/clients/commands/commands.h"
#include "server/kv/kv_traits.h"

/* What the store's table or the port's says of a command. */
struct listed {
    const char *name;
    int arity;
    enum kv_right right;
    const char *group;
    const char *syntax;
    const char *summary;
};

/* Yields the visible commands in turn. `*cursor` starts at 0. */
static bool next_entry(size_t *cursor, struct listed *entry)
{
    if (++*cursor < KV_COMMAND_END) {
        const struct kv_command_info *info = kv_command_info((enum kv_command)(*cursor));
        *entry = (struct listed){info->name,  command_arity(info), info->right,
                                 info->group, info->syntax,        info->summary};
        return true;
    }
    const struct local_command *local;
    while ((local = command_table_at(*cursor - KV_COMMAND_END)) != NULL && local->summary == NULL)
        ++*cursor;
    if (local != NULL)
        *entry = (struct listed){local->name,  local->arity,  local->access.right,
                                 local->group, local->syntax, local->summary};
    return local != NULL;
}

static bool find_entry(const struct kv_argument *name, struct listed *entry)
{
    for (size_t cursor = 0; next_entry(&cursor, entry);)
        if (kv_word_is(name, entry->name))
            return true;
    return false;
}

static size_t count_entries(void)
{
    struct listed entry;
    size_t count = 0;
    for (size_t cursor = 0; next_entry(&cursor, &entry);)
        count++;
    return count;
}

static const struct kv_command_info *traits_of(const struct listed *entry)
{
    return kv_traits_find(&(struct kv_argument){(const u8 *)entry->name, (u32)strlen(entry->name)});
}

/* ---- COMMAND and COMMAND INFO ---- */

#define X(NAME, text) text,
static const char *const category_names[] = {KV_CATEGORIES(X)};
static const char *const flag_names[] = {KV_TRAITS(X)};
static const char *const use_names[] = {KV_KEY_USES(X)};
static const char *const tip_names[] = {KV_TIPS(X)};
#undef X

/* The names of the set bits. Without a prefix they are bulk strings. */
static void put_bits(struct reply *reply, u32 bits, const char *const *names, const char *prefix)
{
    reply_set(reply, (size_t)__builtin_popcount(bits));
    for (; bits != 0; bits &= bits - 1) {
        const char *name = names[__builtin_ctz(bits)];
        if (prefix != NULL)
            reply_status(reply, "%s%s", prefix, name);
        else
            reply_string(reply, name);
    }
}

static void put_number(struct reply *reply, const char *name, int number)
{
    reply_string(reply, name);
    reply_integer(reply, number);
}

/* The caller appends `fields` pairs. */
static void begin_search(struct reply *reply, const char *name, const char *type, size_t fields)
{
    reply_string(reply, name);
    reply_map(reply, 2);
    reply_string(reply, "type");
    reply_string(reply, type);
    reply_string(reply, "spec");
    reply_map(reply, fields);
}

static void put_key_spec(struct reply *reply, const struct kv_key_spec *spec)
{
    reply_map(reply, 3);
    reply_string(reply, "flags");
    put_bits(reply, spec->uses, use_names, "");
    if (spec->search == KV_SEARCH_DERIVED || spec->search == KV_SEARCH_STORE) {
        begin_search(reply, "begin_search", "unknown", 0);
        begin_search(reply, "find_keys", "unknown", 0);
        return;
    }
    if (spec->search == KV_SEARCH_STREAMS) {
        begin_search(reply, "begin_search", "keyword", 2);
        reply_string(reply, "keyword");
        reply_string(reply, "STREAMS");
        put_number(reply, "startfrom", spec->first);
    } else {
        begin_search(reply, "begin_search", "index", 1);
        put_number(reply, "index", spec->first);
    }
    if (spec->search == KV_SEARCH_COUNTED) {
        begin_search(reply, "find_keys", "keynum", 3);
        put_number(reply, "keynumidx", 0);
        put_number(reply, "firstkey", 1);
        put_number(reply, "keystep", spec->step);
    } else {
        begin_search(reply, "find_keys", "range", 3);
        put_number(reply, "lastkey", spec->last < 0 ? spec->last : spec->last - spec->first);
        put_number(reply, "keystep", spec->step);
        put_number(reply, "limit", spec->search == KV_SEARCH_STREAMS ? 2 : 0);
    }
}

/* The keys at fixed positions as one range, for clients from before Redis 7. */
static struct kv_key_spec fixed_keys(const struct kv_command_info *traits)
{
    struct kv_key_spec range = {0};
    if (traits->keys[0].search == KV_SEARCH_RANGE)
        range = traits->keys[0];
    if (traits->keys[1].search == KV_SEARCH_RANGE)
        range.last = traits->keys[1].last;
    return range;
}

/* All of an entry but its last element, the subcommands. */
static void put_traits(struct reply *reply, const struct kv_command_info *traits, int arity)
{
    const struct kv_key_spec range = fixed_keys(traits);
    size_t specs = 0;
    while (specs < KV_KEY_SPECS_MAX && traits->keys[specs].search != KV_SEARCH_NONE)
        specs++;
    reply_array(reply, 10);
    reply_string(reply, traits->name);
    reply_integer(reply, arity);
    put_bits(reply, kv_traits_flags(traits), flag_names, "");
    reply_integer(reply, range.first);
    reply_integer(reply, range.last);
    reply_integer(reply, range.step);
    put_bits(reply, kv_traits_categories(traits), category_names, "@");
    put_bits(reply, traits->tips, tip_names, NULL);
    reply_array(reply, specs);
    for (size_t i = 0; i < specs; i++)
        put_key_spec(reply, &traits->keys[i]);
}

static void put_subcommand(struct reply *reply, const struct kv_command_info *traits)
{
    put_traits(reply, traits, traits->arity);
    reply_array(reply, 0);
}

static void put_entry(struct reply *reply, const struct listed *entry)
{
    const struct kv_command_info *traits = traits_of(entry);
    u32 count = traits != NULL ? kv_traits_subcommands(traits) : 0;
    put_traits(reply, traits != NULL ? traits : &(struct kv_command_info){.name = entry->name},
               entry->arity);
    reply_array(reply, count);
    for (u32 i = 1; i <= count; i++)
        put_subcommand(reply, &traits[i]);
}

static void put_all(struct reply *reply)
{
    struct listed entry;
    reply_array(reply, count_entries());
    for (size_t cursor = 0; next_entry(&cursor, &entry);)
        put_entry(reply, &entry);
}

static void put_one(struct reply *reply, const struct kv_argument *name)
{
    const struct kv_command_info *traits = kv_traits_find(name);
    struct listed entry;
    if (find_entry(name, &entry))
        put_entry(reply, &entry);
    else if (traits != NULL &&
             find_entry(&(struct kv_argument){name->data, (u32)strcspn(traits->name, "|")}, &entry))
        put_subcommand(reply, traits);
    else
        reply_null(reply);
}

static void put_named(struct call *call)
{
    if (call->count == 2) {
        put_all(&call->reply);
        return;
    }
    reply_array(&call->reply, call->count - 2);
    for (u32 i = 2; i < call->count; i++)
        put_one(&call->reply, &call->arguments[i]);
}

static void put_count(struct call *call)
{
    reply_integer(&call->reply, (i64)count_entries());
}

/* ---- COMMAND LIST and ACL CAT ---- */

struct name_filter {
    const struct kv_argument *pattern; /* NULL: any name */
    u32 categories;                    /* a set of enum kv_category; 0: any */
    enum kv_right right;               /* 0: any, and subcommands too */
};

/* Returns the number of names that it appended. */
static size_t put_if_wanted(const struct name_filter *filter, const struct kv_command_info *traits,
                            struct reply *reply)
{
    if ((filter->categories != 0 && (filter->categories & kv_traits_categories(traits)) == 0) ||
        (filter->pattern != NULL && !kv_glob_match_word(filter->pattern, traits->name)))
        return 0;
    reply_string(reply, traits->name);
    return 1;
}

static void put_filtered(const struct name_filter *filter, struct reply *reply)
{
    struct buffer names;
    buffer_init(&names);
    struct reply to = {&names, reply->protocol};
    struct listed entry;
    size_t count = 0;
    for (size_t cursor = 0; next_entry(&cursor, &entry);) {
        const struct kv_command_info *traits = traits_of(&entry);
        if (traits == NULL || (filter->right != 0 && (filter->right & entry.right) == 0))
            continue;
        u32 subcommands = filter->right == 0 ? kv_traits_subcommands(traits) : 0;
        for (u32 i = 0; i <= subcommands; i++)
            count += put_if_wanted(filter, &traits[i], &to);
    }
    reply_array(reply, count);
    buffer_append(reply->to, names.data, names.size);
    buffer_deinit(&names);
}

/* A category has the meaning that it has for "default", and so for new users. */
void command_run_acl_cat(struct call *call)
{
    struct reply *reply = &call->reply;
    char word[64];
    (void)argument_text(&call->arguments[call->count == 3 ? 2 : 1], word, sizeof(word));
    if (call->count > 3) {
        reply_error(reply,
                    "ERR unknown subcommand or wrong number of arguments for '%s'. Try ACL HELP.",
                    word);
        return;
    }
    if (call->count == 2) {
        reply_array(reply, KV_CATEGORY_COUNT);
        for (size_t i = 0; i < KV_CATEGORY_COUNT; i++)
            reply_string(reply, category_names[i]);
        return;
    }
    static const u8 classic[KV_CATEGORY_COUNT] = {[KV_CATEGORY_READ] = KV_MAY_READ,
                                                  [KV_CATEGORY_WRITE] = KV_MAY_WRITE,
                                                  [KV_CATEGORY_ADMIN] = KV_MAY_ADMIN};
    const struct kv_user *model =
        kv_users_find(call->clients->access.users, &(struct kv_argument){(const u8 *)"default", 7});
    enum kv_category category = kv_category_find(&call->arguments[2]);
    if (category == KV_CATEGORY_COUNT)
        reply_error(reply, "ERR Unknown category '%s'", word);
    else if (classic[category] != 0 && !model->rules.are_redis)
        put_filtered(&(struct name_filter){.right = classic[category]}, reply);
    else
        put_filtered(&(struct name_filter){.categories = 1U << category}, reply);
}

static void list_names(struct call *call)
{
    const struct kv_argument *words = call->arguments + 2;
    struct reply *reply = &call->reply;
    bool filters = call->count == 5 && kv_word_is(&words[0], "filterby");
    if (call->count == 2)
        put_filtered(&(struct name_filter){0}, reply);
    else if (filters && kv_word_is(&words[1], "module"))
        reply_array(reply, 0);
    else if (filters && kv_word_is(&words[1], "pattern"))
        put_filtered(&(struct name_filter){.pattern = &words[2]}, reply);
    else if (filters && kv_word_is(&words[1], "aclcat")) /* an unknown one matches nothing */
        put_filtered(&(struct name_filter){.categories = 1U << kv_category_find(&words[2])}, reply);
    else
        reply_error(reply, "ERR syntax error");
}

/* ---- COMMAND DOCS ---- */

static bool is_asked_for(const struct call *call, const char *name)
{
    for (u32 i = 2; i < call->count; i++)
        if (kv_word_is(&call->arguments[i], name))
            return true;
    return call->count == 2;
}

static void put_docs(struct call *call)
{
    struct listed entry;
    size_t count = 0;
    for (size_t cursor = 0; next_entry(&cursor, &entry);)
        count += is_asked_for(call, entry.name);
    reply_map(&call->reply, count);
    for (size_t cursor = 0; next_entry(&cursor, &entry);)
        if (is_asked_for(call, entry.name))
            command_put_doc(&call->reply, entry.name, entry.summary, entry.group, entry.syntax);
}

/* ---- COMMAND GETKEYS ---- */

/* `count` includes the command's name, and `words` does not. */
static void put_store_keys(struct reply *reply, const struct kv_command_info *info,
                           const struct kv_argument *words, u32 count)
{
    u32 keys = 0;
    for (u32 i = 0; i + 1 < count; i++)
        keys += kv_command_is_key(info, words, count - 1, i);
    reply_array(reply, keys);
    for (u32 i = 0; i + 1 < count; i++)
        if (kv_command_is_key(info, words, count - 1, i))
            reply_bulk(reply, words[i].data, words[i].size);
}

static void put_keys(struct call *call)
{
    const struct kv_argument *name = &call->arguments[2];
    const struct kv_command_info *info = kv_command_find(name->data, name->size);
    const struct local_command *local = command_table_find(name);
    struct reply *reply = &call->reply;
    u32 count = call->count - 2;
    if (info == NULL && (local == NULL || local->summary == NULL)) {
        reply_error(reply, "ERR Invalid command specified");
    } else if (info == NULL && local->access.keys == PORT_KEYS_SECOND && count > 2) {
        reply_array(reply, 1);
        reply_bulk(reply, name[2].data, name[2].size);
    } else if (info == NULL || !kv_command_has_keys(info)) {
        reply_error(reply, "ERR The command has no key arguments");
    } else if (count <= (u32)info->arguments_min ||
               (info->arguments_max >= 0 && count - 1 > (u32)info->arguments_max)) {
        reply_error(reply, "ERR Invalid number of arguments specified for command");
    } else {
        put_store_keys(reply, info, name + 1, count);
    }
}

void command_run_command(struct call *call)
{
    static const struct subcommand subcommands[] = {
        {"count", 2, put_count, "COUNT", "Returns the number of commands."},
        {"docs", -2, put_docs, "DOCS [<command-name> ...]", "Returns command documentation."},
        {"getkeys", -4, put_keys, "GETKEYS <full-command>", "Returns the keys of a command."},
        {"info", -2, put_named, "INFO [<command-name> ...]",
         "Returns arity, flags, key positions, ACL categories and subcommands."},
        {"list", -2, list_names, "LIST [FILTERBY (MODULE|ACLCAT|PATTERN) <what>]",
         "Returns command names."},
    };
    static const struct container container = {"COMMAND", subcommands, ARRAY_LENGTH(subcommands)};
    if (call->count == 1)
        put_all(&call->reply);
    else
        call_subcommand(call, &container);
}
