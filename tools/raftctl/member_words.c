/* member_words.c - which words each order of raftctl member takes. */
#include <stdio.h>
#include <string.h>

#include "common/quantity.h"
#include "tools/raftctl/member.h"

/* What follows an order: numbers of servers, and addresses, which have a colon. */
struct member_form {
    const char *order;
    u32 servers_min;
    u32 servers_max;
    u32 addresses_max;
};

static const struct member_form member_forms[] = {
    {"list", 0, 0, 0},    {"add", 0, 1, 2},           {"remove", 1, 1, 0},
    {"promote", 1, 1, 0}, {"demote", 1, 1, 0},        {"replace", 1, 2, 2},
    {"move", 1, 1, 2},    {"set", 1, SERVERS_MAX, 0}, {"readmit", 1, 1, 0},
};

static const struct member_form *find_form(const char *order)
{
    for (size_t i = 0; i < ARRAY_LENGTH(member_forms); i++) {
        if (strcmp(order, member_forms[i].order) == 0)
            return &member_forms[i];
    }
    return NULL;
}

bool member_knows_order(const char *order)
{
    return find_form(order) != NULL;
}

void member_check_words(const char *const *words, u32 word_count, struct argp_state *state)
{
    const struct member_form *form = find_form(words[0]);
    ASSERT(form != NULL); /* the caller has looked */
    u64 ids[SERVERS_MAX + 1] = {0};
    u32 servers = 0;
    u32 addresses = 0;
    for (u32 i = 1; i < word_count; i++) {
        const char *word = words[i];
        u64 *id = &ids[servers];
        if (strchr(word, ':') != NULL) {
            addresses++;
            continue;
        }
        if (!quantity_parse_u64(word, id) || *id == 0 || *id > UINT32_MAX)
            argp_error(state, "%s %s: expected a server ID%s", form->order, word,
                       form->addresses_max > 0 ? ", or HOST:PORT" : "");
        servers++;
    }
    if (servers < form->servers_min)
        argp_error(state, "%s: missing server ID", form->order);
    if (servers > form->servers_max)
        argp_error(state, "%s: too many servers", form->order);
    if (addresses > form->addresses_max)
        argp_error(state, "%s: too many addresses", form->order);
    if (strcmp(form->order, "replace") == 0 && ids[0] == ids[1])
        argp_error(state, "replace: a server cannot replace itself");
}
