/* moves.h - the faults and operator actions of the search. Each is a few lines of scenario text. */
#ifndef MAILRAFT_SIM_EXPLORE_MOVES_H
#define MAILRAFT_SIM_EXPLORE_MOVES_H

#include "tools/raftsim/explore/script.h"
#include "tools/raftsim/explore/situation.h"

/* Groups of related moves. They only order the search (graph.h). */
enum theme {
    THEME_NONE, /* everyday events, and moves that end a fault */
    THEME_LOSS,
    THEME_MOUNTS,
    THEME_MEMBERS,
    THEME_STATE,
    THEME_SPACE,
    THEME_RECOVERY,
    THEME_UPGRADE
};

/* X(NAME, name for users, theme) */
#define MOVE_KINDS(X)                                   \
    X(WRITE, "write", THEME_NONE)                       \
    X(BULK_WRITE, "bulk write", THEME_STATE)            \
    X(READ, "read", THEME_NONE)                         \
    X(WAIT, "wait", THEME_STATE)                        \
    X(CRASH, "crash", THEME_NONE)                       \
    X(RESTART, "restart", THEME_NONE)                   \
    X(FAIL_STARTS, "failed starts", THEME_LOSS)         \
    X(ISOLATE, "isolate", THEME_NONE)                   \
    X(DISCONNECT, "disconnect", THEME_NONE)             \
    X(FAIL_OVER, "fail over from", THEME_NONE)          \
    X(HEAL, "heal", THEME_NONE)                         \
    X(WIPE, "wipe", THEME_LOSS)                         \
    X(COPY, "copy", THEME_LOSS)                         \
    X(ROLL_BACK, "roll back", THEME_LOSS)               \
    X(MOUNT_EMPTY, "empty mount", THEME_MOUNTS)         \
    X(SECOND_CLUSTER, "second cluster", THEME_MOUNTS)   \
    X(ORIGINAL_RETURNS, "original returns", THEME_NONE) \
    X(READMIT, "readmit", THEME_NONE)                   \
    X(ADD, "add", THEME_MEMBERS)                        \
    X(ADD_LEARNER, "add learner", THEME_MEMBERS)        \
    X(PROMOTE, "promote", THEME_MEMBERS)                \
    X(DEMOTE, "demote", THEME_MEMBERS)                  \
    X(REMOVE, "remove", THEME_MEMBERS)                  \
    X(REPLACE, "replace", THEME_MEMBERS)                \
    X(TRANSFER, "transfer", THEME_MEMBERS)              \
    X(SNAPSHOT, "snapshot", THEME_STATE)                \
    X(FILL_DISK, "full disk", THEME_SPACE)              \
    X(FREE_DISK, "free disk", THEME_NONE)               \
    X(DIVERGE, "diverge", THEME_STATE)                  \
    X(REPAIR, "repair", THEME_NONE)                     \
    X(RESTORE, "restore", THEME_RECOVERY)               \
    X(FORCE_NEW, "force new cluster", THEME_RECOVERY)   \
    X(UPGRADE, "upgrade", THEME_UPGRADE)

enum move_kind : u8 {
#define X(name, word, theme) MOVE_##name,
    MOVE_KINDS(X)
#undef X
        MOVE_KIND_END
};

const char *move_name(enum move_kind kind);
enum theme move_theme(enum move_kind kind);

/* Whether the move has a meaning in this situation. See also exceptions.h. */
bool move_applies(const struct situation *situation, struct move move);

/* Appends the statements of a move that applies, without the normal running that follows it, and
 * notes its faults in the situation. `number` counts the moves of the path from 1. */
void move_write(struct situation *situation, struct move move, u32 number, struct script *script);

#endif
