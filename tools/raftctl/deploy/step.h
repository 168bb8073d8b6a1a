/* step.h - everything that apply and restore can do or ask, as typed steps.
 *
 * The planners choose steps, and a world performs them: fleet.h on real hosts, and the unit tests
 * on a model. A step that reports something writes it into the survey. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_DEPLOY_STEP_H
#define MAILRAFT_TOOLS_RAFTCTL_DEPLOY_STEP_H

#include "tools/raftctl/deploy/survey.h"

enum step_kind {
    /* On the task's host, without a change. */
    STEP_CONNECT,
    STEP_LOCK,
    STEP_PING,
    STEP_READ,     /* sets its files, records and unit */
    STEP_CHECK,    /* the refusals of the script install */
    STEP_READ_LOG, /* sets its log; `index` selects the entry */
    STEP_EXPORT,   /* fills `slot` from its archive or data, or leaves it as it is */
    STEP_CHECK_ARCHIVE,
    STEP_CHECK_METRICS,

    /* On the task's host, which finishes the step alone. Those that install a server's package
     * first install `text`, if any, as its cluster.conf. For a balancer, `text` is its section. */
    STEP_PREPARE, /* sends the package, and fetches its dependencies */
    STEP_RECORD,  /* only the revision */
    STEP_UPGRADE, /* only the package */
    STEP_INSTALL, /* a role other than a server */
    STEP_START,   /* a server that is stopped, or still waits for its cluster */
    STEP_JOIN,    /* waits for the vote of a server that has started */
    STEP_RELOAD,  /* puts the previous files back if the server refuses the new ones */
    STEP_RESTART, /* the same, if it does not start */
    STEP_REVERT,  /* to the files from before this run */
    STEP_NOTE_USERS,
    STEP_JOURNAL, /* writes `text`, or removes the journal */
    STEP_MARK,
    STEP_UNMARK,
    STEP_START_UNIT,
    STEP_STOP_UNIT,
    STEP_DISABLE_UNIT,
    STEP_REPLACE, /* moves its data or archive aside; the seed gets SLOT_RESTORED */

    /* Changes of the cluster. */
    STEP_BACK_UP, /* on the task's host, or without one into the directory */
    STEP_ADD_PASSWORD,
    STEP_RETIRE_PASSWORD,
    STEP_SET_USERS,     /* `text` has their lines */
    STEP_REMOVE_MEMBER, /* `server` is its successor, or 0 */
    STEP_MOVE_MEMBER,   /* `text` is its peer address; a running server then has that in its log */
    STEP_DEMOTE,

    /* Questions to the cluster. The first four set survey->cluster. */
    STEP_VIEW,
    STEP_GLANCE, /* the same for a restore, which needs no login */
    STEP_AWAIT_LEADER,
    STEP_AWAIT_SERVER,
    STEP_PERMIT, /* raftctl ok-to-stop */
    STEP_CHECK_WRITE,
    STEP_CHECK_BALANCER, /* reaches `server`, or any for 0 */
    STEP_CHECK_HEALTH,
    STEP_CHECK_SILENCE, /* no server answers; sets the stamp */

    /* On the workstation. */
    STEP_ASK,        /* `text` is the question */
    STEP_HOLD_LEVEL, /* edits cluster.conf, and the tasks' files with it */
    STEP_KEEP_PASSWORD,
    STEP_FORGET_PASSWORD,
    STEP_END_FIRST_START,
    STEP_END_DEPARTURE,
    STEP_OPEN_FILE,   /* fills SLOT_RESTORED */
    STEP_WRITE_USERS, /* gives SLOT_RESTORED the users of `slot`, and the directory's password */
    STEP_REPORT,      /* prints that the task is done; no world sees it */
    STEP_KIND_COUNT
};

static_assert(STEP_KIND_COUNT <= 64, "a mask has a bit for each kind");

#define STEP_BIT(kind) (UINT64_C(1) << (unsigned)(kind))

/* What the operator accepts with an answer. */
enum harm {
    HARM_DOWNTIME,       /* the cluster stops, and no acknowledged write is lost */
    HARM_MISSING_WRITES, /* also the loss of writes that only unreachable servers have */
    HARM_LATER_WRITES    /* also the loss of all writes after the restored state */
};

struct step {
    enum step_kind kind;
    const struct task *task; /* NULL: none */
    const struct buffer *text;
    server_id server;
    bool with_package;
    bool reloads_first; /* a reload shows whether the files would start */
    bool restarts;      /* STEP_REVERT */
    u64 pause_s;        /* how long a restarting server stays down */
    bool as_learner;    /* STEP_START: its predecessor may still be running */
    bool is_seed;
    bool is_quick;   /* a check that does not wait, and prints nothing */
    bool is_assumed; /* STEP_ASK: --yes has answered it */
    enum harm harm;
    enum slot slot;
    u64 index;
    bool ends_group; /* the planner is asked again after it */
};

struct steps {
    struct step *items;
    u32 count;
    u32 capacity;
};

/* The result is valid until the next step is added. */
struct step *steps_add(struct steps *steps, enum step_kind kind, const struct task *task);
void steps_deinit(struct steps *steps);

static inline bool step_changes_host(enum step_kind kind)
{
    return kind >= STEP_PREPARE && kind <= STEP_REPLACE;
}

static inline bool step_needs_locks(enum step_kind kind)
{
    return kind >= STEP_PREPARE && kind <= STEP_DEMOTE;
}

#endif
