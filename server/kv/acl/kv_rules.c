/* kv_rules.c - see kv_rules.h. */
#include "server/kv/acl/kv_rules.h"

#include <ctype.h>

/* A verdict has a bit for each classic category, set if the row is allowed when it is in that
 * category. The client port's table says which one applies. */
enum {
    NO_CATEGORY = 8,
    ALLOWED = KV_MAY_ALL | NO_CATEGORY,
    BY_ARGUMENT = 16 /* a rule such as +select|0 may allow some calls */
};

static const struct {
    const char *name;
    u8 rights;
} classic[] = {{"@read", KV_MAY_READ}, {"@write", KV_MAY_WRITE}, {"@admin", KV_MAY_ADMIN}};

static struct kv_argument after(const struct kv_argument *word, u32 size)
{
    return (struct kv_argument){word->data + size, word->size - size};
}

/* The part of a name before any '|'. */
static struct kv_argument command_of(const struct kv_argument *name)
{
    const u8 *bar = memchr(name->data, '|', name->size);
    return (struct kv_argument){name->data, bar != NULL ? (u32)(bar - name->data) : name->size};
}

/* The bits of @all or of a classic category; 0 for any other name. */
static u8 rights_of(const struct kv_argument *name)
{
    for (size_t i = 0; i < ARRAY_LENGTH(classic); i++)
        if (kv_word_is(name, classic[i].name))
            return classic[i].rights;
    return kv_word_is(name, "@all") ? KV_MAY_ALL : 0;
}

/* Yields the rules of the text in turn. `*at` starts at 0. */
static bool next_rule(const struct kv_rules *rules, u32 *at, struct kv_argument *rule)
{
    if (*at == rules->size)
        return false;
    const u8 *begin = rules->text + *at + 1;
    const u8 *end = memchr(begin, ' ', rules->size - *at - 1);
    *rule = (struct kv_argument){begin, end != NULL ? (u32)(end - begin) : rules->size - *at - 1};
    *at += 1 + rule->size;
    return true;
}

/* ---- changes ---- */

static bool is_signed(const struct kv_argument *word)
{
    return word->size > 0 && (word->data[0] == '+' || word->data[0] == '-');
}

static bool selects_meaning(const struct kv_argument *word)
{
    return kv_word_is(word, "redis-categories") || kv_word_is(word, "classic-categories");
}

bool kv_rules_take(const struct kv_argument *word)
{
    return is_signed(word) || selects_meaning(word) || kv_word_is(word, "allcommands") ||
           kv_word_is(word, "nocommands");
}

bool kv_rule_is_extended(const struct kv_argument *word)
{
    if (!is_signed(word))
        return selects_meaning(word);
    const struct kv_argument name = after(word, 1);
    return rights_of(&name) == 0;
}

static bool is_well_formed(const struct kv_argument *rule)
{
    for (u32 i = 0; i < rule->size; i++)
        if (rule->data[i] <= ' ' || rule->data[i] >= 0x7f)
            return false;
    return is_signed(rule) && rule->size > 1 && rule->size <= KV_RULE_SIZE_MAX &&
           rule->data[rule->size - 1] != '|';
}

static const char *select_meaning(struct kv_rules *rules, bool are_redis)
{
    bool has_categories = rules->size != 0 || (rules->rights != 0 && rules->rights != KV_MAY_ALL);
    if (are_redis != rules->are_redis && has_categories)
        return "this would change the meaning of the user's rules; put -@all before it, and the "
               "rules after it";
    rules->are_redis = are_redis;
    return NULL;
}

/* Drops the earlier rules for the same name and for its subcommands: the new one overrides them. */
static const char *append(struct kv_rules *rules, const struct kv_argument *word)
{
    u8 lower[KV_RULE_SIZE_MAX] = {0};
    for (u32 i = 0; i < word->size; i++)
        lower[i] = (u8)(word->data[i] + (word->data[i] >= 'A' && word->data[i] <= 'Z' ? 32 : 0));
    const struct kv_argument name = {lower + 1, word->size - 1};
    struct kv_argument rule;
    u32 kept = 0;
    for (u32 at = 0; next_rule(rules, &at, &rule);) {
        const struct kv_argument other = after(&rule, 1);
        const struct kv_argument command = command_of(&other);
        if (kv_argument_equals(&other, &name) || kv_argument_equals(&command, &name))
            continue;
        memmove(rules->text + kept, rule.data - 1, 1 + rule.size);
        kept += 1 + rule.size;
    }
    rules->size = (u16)kept;
    if (kept + 1 + word->size > KV_RULES_SIZE_MAX)
        return "a user has at most 4096 bytes of command rules; use categories";
    rules->text[kept] = ' ';
    memcpy(rules->text + kept + 1, lower, word->size);
    rules->size = (u16)(kept + 1 + word->size);
    return NULL;
}

const char *kv_rules_change(struct kv_rules *rules, const struct kv_argument *word)
{
    if (selects_meaning(word))
        return select_meaning(rules, kv_word_is(word, "redis-categories"));
    const struct kv_argument name = after(word, 1);
    bool grants = word->data[0] == '+' || kv_word_is(word, "allcommands");
    u8 rights = is_signed(word) ? rights_of(&name) : KV_MAY_ALL;
    if (rights == KV_MAY_ALL)
        rules->size = 0;
    else if (rights == 0 || kv_rules_are_extended(rules))
        return is_well_formed(word) ? append(rules, word) : "Syntax error";
    rules->rights = grants ? rules->rights | rights : rules->rights & (u8)~rights;
    return NULL;
}

bool kv_rules_restore(struct kv_rules *rules, const u8 *text, size_t size)
{
    if (size == 0 || size > KV_RULES_SIZE_MAX || text[0] != ' ')
        return false;
    memcpy(rules->text, text, size);
    rules->size = (u16)size;
    struct kv_argument rule;
    for (u32 at = 0; next_rule(rules, &at, &rule);)
        if (!is_well_formed(&rule))
            return false;
    return true;
}

bool kv_rules_are_equal(const struct kv_rules *rules, const struct kv_rules *other)
{
    return rules->rights == other->rights && rules->are_redis == other->are_redis &&
           rules->size == other->size && memcmp(rules->text, other->text, rules->size) == 0;
}

void kv_rules_write(const struct kv_rules *rules, struct buffer *to)
{
    buffer_append_string(to, rules->rights == KV_MAY_ALL ? "+@all" : "-@all");
    for (size_t i = 0; i < ARRAY_LENGTH(classic) && rules->rights != KV_MAY_ALL; i++)
        if ((rules->rights & classic[i].rights) != 0)
            buffer_append_format(to, " +%s", classic[i].name);
    buffer_append(to, rules->text, rules->size);
}

/* ---- checks ---- */

/* The bits of the row's verdict that a rule for this category sets or clears. */
static u8 covered_by(const struct kv_rules *rules, const struct kv_argument *category,
                     const struct kv_command_info *row)
{
    u8 rights = rules->are_redis ? 0 : rights_of(category);
    if (rights != 0)
        return rights;
    const struct kv_argument name = after(category, 1);
    return (kv_traits_categories(row) & 1U << kv_category_find(&name)) != 0 ? ALLOWED : 0;
}

static void decide(u8 *verdict, u8 bits, bool grants)
{
    *verdict = grants ? *verdict | bits : *verdict & (u8)~bits;
}

static void compile_command(struct kv_rules *rules, const struct kv_argument *name, bool grants)
{
    const struct kv_command_info *row = kv_traits_find(name);
    if (row != NULL) {
        for (u32 i = 0; i <= kv_traits_subcommands(row); i++)
            decide(&rules->verdicts[kv_traits_position(row) + i], ALLOWED, grants);
        return;
    }
    const struct kv_argument command = command_of(name);
    row = kv_traits_find(&command);
    if (row != NULL && kv_traits_subcommands(row) == 0)
        rules->verdicts[kv_traits_position(row)] |= BY_ARGUMENT;
}

void kv_rules_compile(struct kv_rules *rules)
{
    bool is_open = !rules->are_redis || rules->rights == KV_MAY_ALL;
    memset(rules->verdicts, rules->rights | (is_open ? NO_CATEGORY : 0), sizeof(rules->verdicts));
    struct kv_argument rule;
    for (u32 at = 0; next_rule(rules, &at, &rule);) {
        const struct kv_argument name = after(&rule, 1);
        bool grants = rule.data[0] == '+';
        if (name.data[0] != '@')
            compile_command(rules, &name, grants);
        for (u32 i = 0; name.data[0] == '@' && kv_traits_at(i) != NULL; i++)
            decide(&rules->verdicts[i], covered_by(rules, &name, kv_traits_at(i)), grants);
    }
}

/* Whether a rule names the first argument, and no later category takes the command away. */
static bool allows_argument(const struct kv_rules *rules, const struct kv_command_info *row, u8 bit,
                            const struct kv_argument *argument)
{
    bool is_allowed = false;
    struct kv_argument rule;
    for (u32 at = 0; next_rule(rules, &at, &rule);) {
        const struct kv_argument name = after(&rule, 1);
        const struct kv_argument command = command_of(&name);
        bool matches = name.data[0] == '@'
                           ? is_allowed && (covered_by(rules, &name, row) & bit) != 0
                           : name.size == command.size + 1 + (u64)argument->size &&
                                 kv_word_is(&command, row->name);
        for (u32 i = 0; matches && name.data[0] != '@' && i < argument->size; i++) {
            u8 byte = argument->data[i];
            matches = name.data[command.size + 1 + i] == (byte < 0x80 ? tolower(byte) : byte);
        }
        if (matches)
            is_allowed = rule.data[0] == '+';
    }
    return is_allowed;
}

bool kv_rules_allow(const struct kv_rules *rules, const char *name, u8 right,
                    const struct kv_argument *arguments, u32 count)
{
    if (kv_rules_allow_all(rules))
        return true;
    if (!kv_rules_are_extended(rules))
        return right == 0 || (rules->rights & right) != 0;
    const struct kv_command_info *row = kv_traits_of_call(name, arguments, count);
    if (row != NULL && row->public_name != NULL)
        row = kv_traits_of_call(row->public_name, arguments, count);
    if (row == NULL)
        return false;
    u8 bit = right != 0 ? right : NO_CATEGORY;
    u8 verdict = rules->verdicts[kv_traits_position(row)];
    return (verdict & bit) != 0 || ((verdict & BY_ARGUMENT) != 0 && count > 0 &&
                                    allows_argument(rules, row, bit, arguments));
}

bool kv_rules_make_administrator(const struct kv_rules *rules)
{
    return kv_rules_allow(rules, "acl|setuser", KV_MAY_ADMIN, NULL, 0);
}

static u8 verdict_at(const struct kv_rules *rules, u32 position)
{
    return kv_rules_are_extended(rules) ? rules->verdicts[position] : rules->rights | NO_CATEGORY;
}

/* For a rule of `before` such as +subscribe|news. */
static bool keeps_argument(const struct kv_rules *before, const struct kv_rules *now,
                           const struct kv_argument *name)
{
    const struct kv_argument command = command_of(name);
    const struct kv_command_info *row = kv_traits_find(&command);
    if (row == NULL || command.size == name->size)
        return true;
    const struct kv_argument argument = after(name, command.size + 1);
    for (u32 bit = 1; bit <= NO_CATEGORY; bit *= 2) {
        u8 right = (u8)(bit & KV_MAY_ALL);
        if (kv_rules_allow(before, row->name, right, &argument, 1) &&
            !kv_rules_allow(now, row->name, right, &argument, 1))
            return false;
    }
    return true;
}

bool kv_rules_keep_rights(const struct kv_rules *before, const struct kv_rules *now)
{
    for (u32 i = 0; kv_traits_at(i) != NULL; i++)
        if ((verdict_at(before, i) & ALLOWED & ~verdict_at(now, i)) != 0)
            return false;
    struct kv_argument rule;
    for (u32 at = 0; next_rule(before, &at, &rule);) {
        const struct kv_argument name = after(&rule, 1);
        if (!keeps_argument(before, now, &name))
            return false;
    }
    return true;
}
