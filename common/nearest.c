/* nearest.c - see nearest.h. */
#include "common/nearest.h"

#include <string.h>

#include "common/check.h"

/* The number of bytes to insert, delete or change to turn `a` into `b`. */
static size_t edit_distance(const char *a, const char *b)
{
    size_t b_size = strlen(b);
    ASSERT(b_size <= NEAREST_NAME_MAX);
    size_t row[NEAREST_NAME_MAX + 1]; /* row[j]: from the part of `a` so far to j bytes of `b` */
    for (size_t j = 0; j <= b_size; j++)
        row[j] = j;
    for (size_t i = 1; a[i - 1] != '\0'; i++) {
        size_t diagonal = row[0];
        row[0] = i;
        for (size_t j = 1; j <= b_size; j++) {
            size_t changed = diagonal + ((a[i - 1] | 0x20) != (b[j - 1] | 0x20));
            size_t added = u64_min(row[j], row[j - 1]) + 1;
            diagonal = row[j];
            row[j] = u64_min(changed, added);
        }
    }
    return row[b_size];
}

/* If over a third of the letters differ, it is another word. */
struct nearest nearest_begin(const char *word)
{
    return (struct nearest){.word = word, .distance = strlen(word) / 3 + 2};
}

void nearest_offer(struct nearest *nearest, const char *name)
{
    size_t distance = edit_distance(nearest->word, name);
    if (distance < nearest->distance) {
        nearest->name = name;
        nearest->distance = distance;
    }
}
