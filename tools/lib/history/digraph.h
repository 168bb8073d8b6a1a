/* digraph.h - a directed graph, its strongly connected components, and shortest paths in them. */
#ifndef MAILRAFT_HISTORY_DIGRAPH_H
#define MAILRAFT_HISTORY_DIGRAPH_H

#include "common/bytes.h"

struct arc {
    u32 to;
    u32 label;  /* the caller's */
    bool costs; /* its length is 1; otherwise 0 */
};

struct digraph {
    u32 node_count;
    u32 *first; /* the arcs of node N are those from first[N] up to first[N + 1] */
    struct arc *arcs;
    /* Of each node, numbered so that no arc leads to a higher one. As far as the arcs allow, higher
     * nodes have lower components. */
    u32 *component;
    bool has_cycle;
    struct digraph_visit *visits; /* of digraph_path */
    u32 searches;
    u64 work; /* arcs that digraph_path has followed */
};

/* The caller adds the same arcs twice, first to count them and then to store them:
 *
 *     do { digraph_add(...); ... } while (digraph_needs_repeat(graph));
 *
 * After that, the components are known. No arc may lead from a node to itself. */
void digraph_init(struct digraph *graph, u32 node_count);
void digraph_add(struct digraph *graph, u32 from, struct arc arc);
bool digraph_needs_repeat(struct digraph *graph);
void digraph_deinit(struct digraph *graph);

/* Appends to `labels` the u32 labels of a shortest path between two nodes of one component, last
 * arc first. Returns false if that is longer than `length_max`. */
bool digraph_path(struct digraph *graph, u32 from, u32 to, u32 length_max, struct buffer *labels);

#endif
