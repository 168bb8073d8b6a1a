/* cookies.c - see cookies.h. */
#include "tools/lib/gateway/cookies.h"

#include "common/memory.h"

struct gate_cookie {
    struct gate_cookie *before, *after;
    u32 priority; /* no child has a higher one */
    u32 name_size, value_size;
    u8 bytes[];
};

static size_t size_of(const struct gate_cookie *cookie)
{
    return sizeof(*cookie) + cookie->name_size + cookie->value_size;
}

static int compare(const u8 *name, u32 name_size, const struct gate_cookie *cookie)
{
    int order = memcmp(name, cookie->bytes, u64_min(name_size, cookie->name_size));
    return order != 0 ? order : (name_size > cookie->name_size) - (name_size < cookie->name_size);
}

/* Every name in `low` precedes every name in `high`. */
static struct gate_cookie *join(struct gate_cookie *low, struct gate_cookie *high)
{
    if (low == nullptr || high == nullptr)
        return low != nullptr ? low : high;
    if (low->priority > high->priority) {
        low->after = join(low->after, high);
        return low;
    }
    high->before = join(low, high->before);
    return high;
}

/* Divides a tree at a name. Returns the cookie of that name, which is in neither part, or NULL. */
static struct gate_cookie *split(struct gate_cookie *tree, const u8 *name, u32 name_size,
                                 struct gate_cookie **low, struct gate_cookie **high)
{
    if (tree == nullptr) {
        *low = *high = nullptr;
        return nullptr;
    }
    int order = compare(name, name_size, tree);
    if (order < 0) {
        *high = tree;
        return split(tree->before, name, name_size, low, &tree->before);
    }
    if (order > 0) {
        *low = tree;
        return split(tree->after, name, name_size, &tree->after, high);
    }
    *low = tree->before;
    *high = tree->after;
    return tree;
}

void gate_cookies_set(struct gate_cookies *cookies, const u8 *bytes, u32 name_size, u32 value_size,
                      u32 priority, u64 *account)
{
    struct gate_cookie *low, *high;
    struct gate_cookie *old = split(cookies->root, bytes, name_size, &low, &high);
    *account -= cookies->memory_bytes;
    if (old != nullptr)
        cookies->memory_bytes -= size_of(old);
    memory_free(old);
    if (value_size > 0) {
        struct gate_cookie *cookie = memory_alloc(sizeof(*cookie) + name_size + value_size);
        *cookie = (struct gate_cookie){
            .priority = priority, .name_size = name_size, .value_size = value_size};
        memcpy(cookie->bytes, bytes, (size_t)name_size + value_size);
        cookies->memory_bytes += size_of(cookie);
        low = join(low, cookie);
    }
    *account += cookies->memory_bytes;
    cookies->root = join(low, high);
}

static void free_tree(struct gate_cookie *tree)
{
    if (tree == nullptr)
        return;
    free_tree(tree->before);
    free_tree(tree->after);
    memory_free(tree);
}

void gate_cookies_clear(struct gate_cookies *cookies, u64 *account)
{
    free_tree(cookies->root);
    *account -= cookies->memory_bytes;
    *cookies = (struct gate_cookies){};
}

static void write_tree(const struct gate_cookie *tree, struct gate_queue *to, u64 *account)
{
    for (; tree != nullptr; tree = tree->after) {
        write_tree(tree->before, to, account);
        gate_queue_append(to, tree->bytes + tree->name_size, tree->value_size, account);
    }
}

void gate_cookies_write(const struct gate_cookies *cookies, struct gate_queue *to, u64 *account)
{
    write_tree(cookies->root, to, account);
}
