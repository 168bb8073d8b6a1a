/* list.h - a circular, doubly linked list, whose nodes are embedded in its members. */
#ifndef MAILRAFT_GATEWAY_LIST_H
#define MAILRAFT_GATEWAY_LIST_H

/* The head of a list, or a node. A node that is in no list is an empty list. */
struct gate_list {
    struct gate_list *next, *previous;
};

static inline void gate_list_init(struct gate_list *list)
{
    list->next = list->previous = list;
}

static inline bool gate_list_is_empty(const struct gate_list *list)
{
    return list->next == list;
}

/* A no-op if the node is in no list. */
static inline void gate_list_remove(struct gate_list *node)
{
    node->previous->next = node->next;
    node->next->previous = node->previous;
    gate_list_init(node);
}

/* A no-op if the node is in a list. */
static inline void gate_list_append(struct gate_list *list, struct gate_list *node)
{
    if (!gate_list_is_empty(node))
        return;
    *node = (struct gate_list){.next = list, .previous = list->previous};
    list->previous->next = node;
    list->previous = node;
}

/* The body may remove `node`, but no other. */
/* NOLINTBEGIN(bugprone-macro-parentheses): `node` is declared here */
#define GATE_LIST_EACH(node, list)                                                       \
    for (struct gate_list *node = (list)->next, *following = node->next; node != (list); \
         node = following, following = node->next)
/* NOLINTEND(bugprone-macro-parentheses) */

#endif
