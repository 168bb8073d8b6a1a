/* fault_words.c - see fault_words.h. */
#include "tools/raftsim/fault_words.h"

#include <ctype.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/bytes.h"
#include "common/types.h"

struct faulty_link {
    unsigned long to; /* 0: it has been described */
    const char *fault;
    int size;
};

/* The length of the words before the next server ID, with a space before each. */
static int fault_size(const char *text)
{
    size_t size = 0;
    while (text[size] != '\0' && (text[size] != ' ' || !isdigit((unsigned char)text[size + 1])))
        size++;
    return (int)size;
}

/* Describes the first link, and all later ones that have the same fault. */
static void describe_alike(struct faulty_link *links, u32 count, struct buffer *to)
{
    const struct faulty_link first = links[0];
    unsigned long ids[SERVERS_MAX];
    u32 alike = 0;
    for (u32 i = 0; i < count; i++) {
        if (links[i].size == first.size &&
            memcmp(links[i].fault, first.fault, (size_t)first.size) == 0) {
            ids[alike++] = links[i].to;
            links[i].to = 0;
        }
    }
    buffer_append_string(to, alike > 1 ? "; its links to servers" : "; its link to server");
    for (u32 i = 0; i < alike; i++)
        buffer_append_format(to, "%s %lu", i == 0 ? "" : i + 1 < alike ? "," : " and", ids[i]);
    buffer_append_string(to, alike > 1 ? " are" : " is");
    if (first.size == (int)strlen(" cut") && memcmp(first.fault, " cut", strlen(" cut")) == 0)
        buffer_append_string(to, " cut");
    else if (first.size > 0)
        buffer_append_format(to, " impaired (%.*s)", first.size - 1, first.fault + 1);
    else
        buffer_append_string(to, " impaired");
}

void fault_words(const char *faults, char *text, size_t size)
{
    struct faulty_link links[SERVERS_MAX];
    u32 count = 0;
    struct buffer words;
    buffer_init(&words);
    int clock_size = fault_size(faults);
    if (clock_size > 0)
        buffer_append_format(&words, "; its clock is wrong (%.*s)", clock_size - 1, faults + 1);
    for (const char *at = faults + clock_size; *at != '\0' && count < SERVERS_MAX; count++) {
        char *fault;
        unsigned long to = strtoul(at, &fault, 10);
        links[count] = (struct faulty_link){.to = to, .fault = fault, .size = fault_size(fault)};
        at = fault + links[count].size;
    }
    for (u32 i = 0; i < count; i++) {
        if (links[i].to != 0)
            describe_alike(links + i, count - i, &words);
    }
    buffer_append(&words, "\0\0", 3);
    (void)snprintf(text, size, "%s", (const char *)words.data + strlen("; "));
    buffer_deinit(&words);
}
