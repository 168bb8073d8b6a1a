/* variants.h - renamed copies of a design and of the main rules, which simulated servers can run in
 * place of the originals.
 *
 * live/generate makes them at build time: one with the unchanged code, and one for each mistake
 * that a scenario can plant. Only raftsim links them, and the labs' raftsim does not. */
#ifndef MAILRAFT_TOOLS_RAFTSIM_WORLD_VARIANTS_H
#define MAILRAFT_TOOLS_RAFTSIM_WORLD_VARIANTS_H

#include "server/rules/replication.h"
#include "tools/raftsim/world/cluster.h"

typedef void vote_rule(struct raft *raft, const struct message *request, bool hears_leader,
                       struct message *reply, const char **why);
typedef bool append_rule(struct raft *raft, const struct message *request, u64 room_bytes,
                         u64 now_ns, struct message *reply, const char **why);
typedef bool commit_rule(struct raft *raft, struct leadership *leadership);

struct rule_copies {
    vote_rule *pre_vote, *vote;
    append_rule *append;
    commit_rule *commit;
};

struct variant {
    enum cluster_design design;
    const char *mistake; /* "": the unchanged code */
    const struct design *code;
    const struct rule_copies *rules;
    const struct variant *next;
};

/* Each copy calls this before main. */
void variant_register(struct variant *variant);

/* Returns NULL if the program has no such copy. */
const struct design *variant_find(enum cluster_design design, const char *mistake);

/* The rules that go with a result of variant_find. */
const struct rule_copies *variant_rules(const struct design *code);

/* Reports that variant_find has failed, and lists the alternatives. Returns ERROR_FORMAT. */
enum error_code variant_missing(enum cluster_design design, const char *mistake, const char *file,
                                struct error *error);

#endif
