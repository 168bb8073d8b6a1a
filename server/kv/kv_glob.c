/* kv_glob.c - Redis glob patterns, matched in a bounded number of steps. See kv.h. */
#include "server/kv/kv_glob.h"

enum { PROGRESS_STEPS = 128 * 1024 };

/* Reads the class behind a '[' at `*at`, and moves `*at` behind its ']'. Says whether `c` is in it.
 * As in Redis: '^' in front inverts, '\' takes the next character as it is, a range may be written
 * backwards, an immediate ']' ends an empty class, and the end of the pattern ends any. */
static bool class_has(const struct kv_argument *pattern, u32 *at, u8 c)
{
    const u8 *p = pattern->data;
    u32 size = pattern->size;
    u32 i = *at;
    bool inverted = i < size && p[i] == '^';
    if (inverted)
        i++;
    bool found = false;
    while (i < size && p[i] != ']') {
        if (p[i] == '\\' && size - i >= 2) {
            found |= p[i + 1] == c;
            i += 2;
        } else if (size - i >= 3 && p[i + 1] == '-') {
            u8 low = p[i] < p[i + 2] ? p[i] : p[i + 2];
            u8 high = p[i] < p[i + 2] ? p[i + 2] : p[i];
            found |= c >= low && c <= high;
            i += 3;
        } else {
            found |= p[i] == c;
            i++;
        }
    }
    *at = i < size ? i + 1 : i;
    return found != inverted;
}

/* Whether the element of the pattern at `*at`, which is no '*', matches `c`; moves behind it. */
static bool element_matches(const struct kv_argument *pattern, u32 *at, u8 c)
{
    u8 element = pattern->data[(*at)++];
    if (element == '?')
        return true;
    if (element == '[')
        return class_has(pattern, at, c);
    if (element == '\\' && *at < pattern->size)
        element = pattern->data[(*at)++];
    return element == c;
}

static void take_steps(u64 *steps_left, u64 steps)
{
    *steps_left -= u64_min(*steps_left, steps);
}

bool kv_glob_match_reporting(const struct kv_argument *pattern, const struct kv_argument *text,
                             u64 *steps_left, struct machine_progress *progress)
{
    u32 p = 0;
    u32 t = 0;
    /* Every other element takes exactly one character, so that when the rest fails only the last
     * '*' has to take one more: earlier ones can gain nothing. That bounds the time by the product
     * of the sizes, where trying all of them again would take for ever. */
    bool starred = false;
    u32 p_star = 0;
    u32 t_star = 0;
    while (t<text->size && * steps_left> 0) {
        u32 at = p;
        bool star = p < pattern->size && pattern->data[p] == '*';
        bool matches = !star && p < pattern->size && element_matches(pattern, &p, text->data[t]);
        u64 before = *steps_left;
        take_steps(steps_left, 1 + (u64)(p - at)); /* a class may be long */
        machine_note_progress(progress, before, *steps_left, PROGRESS_STEPS);
        if (star) {
            starred = true;
            p_star = ++p;
            t_star = t;
        } else if (matches) {
            t++;
        } else if (starred) {
            p = p_star;
            t = ++t_star;
        } else {
            return false;
        }
    }
    u32 at = p;
    while (p < pattern->size && pattern->data[p] == '*')
        p++;
    take_steps(steps_left, p - at);
    return p == pattern->size && t == text->size;
}

bool kv_glob_match(const struct kv_argument *pattern, const struct kv_argument *text,
                   u64 *steps_left)
{
    return kv_glob_match_reporting(pattern, text, steps_left, NULL);
}

bool kv_glob_match_word(const struct kv_argument *pattern, const char *word)
{
    u64 steps_left = 16 * 1024;
    struct kv_argument text = {(const u8 *)word, (u32)strlen(word)};
    return kv_glob_match(pattern, &text, &steps_left) && steps_left > 0;
}
