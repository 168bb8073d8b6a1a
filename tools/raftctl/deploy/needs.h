/* needs.h - what one host lacks, from the files and the unit that it has reported. All is pure. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_NEEDS_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_NEEDS_H

#include "tools/raftctl/deploy/survey.h"

enum work {
    WORK_NONE,
    WORK_SKIP,
    WORK_START,  /* the service is stopped, or is a server that still waits for its cluster */
    WORK_RELOAD, /* installing the files is enough */
    WORK_RESTART /* a server that is in service must restart */
};

struct needs {
    enum work work;
    char reasons[256]; /* for people: "a, b" */
    bool changes_package;
    bool moves;          /* the server's own line changes */
    bool changes_checks; /* a balancer reaches or checks the server differently after its restart */
    bool is_final;    /* it changes a package, a member or the level, or withdraws a credential */
    bool is_cosmetic; /* the host has the directory's state without it */
};

struct needs needs_of(const struct survey *survey, const struct task *task);

/* Appends the task's line of the plan, without a line ending. */
void needs_describe(const struct survey *survey, const struct task *task, struct buffer *to);

/* Whether the file was changed on the host, to something other than the directory has. */
bool file_was_altered(const struct task *task, const struct task_file *file);

/* Appends the balancer's section. It keeps the installed lines of the servers that are skipped, and
 * with `follows_restarts` of those that still listen as they did. */
void balancer_section(const struct survey *survey, const struct task *balancer,
                      bool follows_restarts, struct buffer *to);

/* Whether it runs with a section of this deployment. */
bool balancer_serves(const struct task *task);

/* How long the balancers take to give up on a server. If the server returned sooner on another
 * port, the old check would fail afterwards, and disconnect its new clients. */
u64 balancers_patience_s(const struct survey *survey);

#endif
