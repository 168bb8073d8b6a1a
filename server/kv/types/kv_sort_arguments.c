/* kv_sort_arguments.c - see kv_sort_arguments.h. */
#include "server/kv/types/kv_sort_arguments.h"

#define SYNTAX_ERROR "ERR syntax error"

static void note_pattern(struct kv_sort_options *options, u32 position)
{
    if (options->first_pattern == 0)
        options->first_pattern = position;
}

/* BY, GET or STORE, whose value is at `position`. Returns false for any other word. */
static bool parse_named(enum kv_command command, const struct kv_argument *arguments, u32 position,
                        struct kv_sort_options *options)
{
    const struct kv_argument *word = &arguments[position - 1];
    const struct kv_argument *value = &arguments[position];
    if (command == KV_SORT && kv_word_is(word, "store")) {
        options->store = position;
    } else if (kv_word_is(word, "get")) {
        options->gets[options->get_count++] = (u16)position;
        note_pattern(options, position);
    } else if (!kv_word_is(word, "by")) {
        return false;
    } else if (value->size > 0 && memchr(value->data, '*', value->size) != NULL) {
        options->by = position;
        note_pattern(options, position);
    } else {
        options->skips_sorting = true;
    }
    return true;
}

const char *kv_sort_options_parse(enum kv_command command, const struct kv_argument *arguments,
                                  u32 count, struct kv_sort_options *options)
{
    *options = (struct kv_sort_options){.count = -1};
    if (count > KV_SORT_ARGUMENTS_MAX)
        return SYNTAX_ERROR;
    for (u32 at = 1; at < count; at++) {
        const struct kv_argument *word = &arguments[at];
        if (kv_word_is(word, "asc") || kv_word_is(word, "desc")) {
            options->is_descending = kv_word_is(word, "desc");
        } else if (kv_word_is(word, "alpha")) {
            options->is_alphabetic = true;
        } else if (kv_word_is(word, "limit") && at + 2 < count) {
            if (!kv_number_parse(word[1].data, word[1].size, &options->offset) ||
                !kv_number_parse(word[2].data, word[2].size, &options->count))
                return "ERR value is not an integer or out of range";
            at += 2;
        } else if (++at == count || !parse_named(command, arguments, at, options)) {
            return SYNTAX_ERROR;
        }
    }
    return NULL;
}

u32 kv_sort_destination(const struct kv_argument *arguments, u32 count)
{
    struct kv_sort_options options;
    return kv_sort_options_parse(KV_SORT, arguments, count, &options) == NULL ? options.store : 0;
}

const struct kv_command_info *kv_sort_as_read(const struct kv_command_info *info,
                                              const struct kv_argument *arguments, u32 count)
{
    struct kv_sort_options options;
    bool reads = info->command == KV_SORT &&
                 kv_sort_options_parse(KV_SORT_RO, arguments, count, &options) == NULL;
    return reads ? kv_command_info(KV_SORT_RO) : info;
}

const struct kv_argument *kv_sort_first_pattern(enum kv_command command,
                                                const struct kv_argument *arguments, u32 count)
{
    struct kv_sort_options options;
    if (command != KV_SORT && command != KV_SORT_RO)
        return NULL;
    (void)kv_sort_options_parse(command, arguments, count, &options);
    return options.first_pattern != 0 ? &arguments[options.first_pattern] : NULL;
}
