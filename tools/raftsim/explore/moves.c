/* moves.c - see moves.h. */
#include "tools/raftsim/explore/moves.h"

enum { FAILED_STARTS = 10 }; /* a supervisor's restart loop */

const char *move_name(enum move_kind kind)
{
    static const char *const names[] = {
#define X(name, word, theme) word,
        MOVE_KINDS(X)
#undef X
    };
    return names[kind];
}

enum theme move_theme(enum move_kind kind)
{
    static const enum theme themes[] = {
#define X(name, word, theme) theme,
        MOVE_KINDS(X)
#undef X
    };
    return themes[kind];
}

/* ---- where a move applies ---- */

static cluster_set down_members(const struct situation *situation)
{
    return situation->members & ~situation->running;
}

/* Of two voters, either can be the smaller side. */
static bool is_minority(const struct situation *situation, cluster_set set)
{
    return set != 0 && (set & ~situation->members) == 0 && set != situation->members &&
           cluster_set_count(set) * 2 <= cluster_set_count(situation->members);
}

static bool applies_to_set(const struct situation *situation, enum move_kind kind, cluster_set set)
{
    switch ((int)kind) {
    case MOVE_WAIT:
        return set == 0;
    case MOVE_BULK_WRITE:
        return set == 0 && situation->leader != SERVER_NONE;
    case MOVE_HEAL:
        return set == 0 && situation->minority != 0;
    case MOVE_ADD:
    case MOVE_ADD_LEARNER:
        return set == 0 && situation->leader != SERVER_NONE && situation->spare != SERVER_NONE;
    case MOVE_ISOLATE:
        return is_minority(situation, set) && set != situation->minority;
    case MOVE_DISCONNECT:
        return is_minority(situation, set) && set != situation->minority &&
               cluster_set_has(set, situation->leader);
    case MOVE_FAIL_OVER:
        return is_minority(situation, set) && (down_members(situation) & ~set) != 0;
    case MOVE_CRASH:
        return set != 0 && set == situation->running;
    case MOVE_RESTART:
        return set != 0 && (set == down_members(situation) || set == situation->members);
    case MOVE_FILL_DISK:
        return set == situation->members && !situation->hosts[cluster_set_first(set)].full;
    default:
        return false;
    }
}

static bool applies_to_directory(const struct host *host, enum move_kind kind)
{
    bool own = host->mount == MOUNT_OWN;
    switch ((int)kind) {
    case MOVE_WIPE:
    case MOVE_COPY:
    case MOVE_MOUNT_EMPTY:
        return own && host->directory.id != 0;
    case MOVE_ROLL_BACK:
        return own && host->copy.id != 0;
    case MOVE_ORIGINAL_RETURNS:
        return !own || host->loss == LOSS_ROLLED_BACK;
    case MOVE_FILL_DISK:
        return !host->full;
    case MOVE_FREE_DISK:
        return host->full;
    case MOVE_UPGRADE:
        return host->old;
    default:
        return false;
    }
}

static bool applies_to_member(const struct situation *situation, enum move_kind kind, server_id id)
{
    const struct host *host = &situation->hosts[id];
    bool led = situation->leader != SERVER_NONE;
    bool votes = cluster_set_has(situation->voters, id);
    bool runs = cluster_set_has(situation->running, id);
    bool serves = runs && host->mount == MOUNT_OWN;
    switch ((int)kind) {
    case MOVE_WRITE:
    case MOVE_READ:
    case MOVE_SNAPSHOT:
        return serves;
    case MOVE_FAIL_STARTS:
        return host->mount == MOUNT_OWN && host->directory.id != 0;
    case MOVE_READMIT:
        return led && (host->loss != LOSS_NONE || host->mount == MOUNT_EMPTY);
    case MOVE_PROMOTE:
        return led && !votes;
    case MOVE_DEMOTE:
        return led && votes;
    case MOVE_REMOVE:
        return led;
    case MOVE_REPLACE:
        return led && situation->spare != SERVER_NONE;
    case MOVE_TRANSFER:
        return led && votes && id != situation->leader;
    case MOVE_DIVERGE:
        return serves && !host->corrupt;
    case MOVE_REPAIR:
        return serves && host->directory.verdict >= DIGEST_DISPUTED && id != situation->leader &&
               cluster_state(situation->cluster, id) != RAFT_LEADER;
    case MOVE_RESTORE:
    case MOVE_FORCE_NEW:
        return serves && votes;
    default:
        return applies_to_directory(host, kind);
    }
}

/* The simulator has the directories of a second cluster, but not its quorum. */
static bool fits_second_cluster(const struct situation *situation, server_id id)
{
    FOR_SERVERS(other, situation->started)
    {
        if (situation->hosts[other].mount == MOUNT_OTHER_CLUSTER)
            return false;
    }
    return id == situation->spare ||
           (cluster_set_has(situation->members, id) && situation->hosts[id].mount == MOUNT_OWN);
}

bool move_applies(const struct situation *situation, struct move move)
{
    enum move_kind kind = move.kind;
    if (applies_to_set(situation, kind, move.servers))
        return true;
    if (cluster_set_count(move.servers) != 1)
        return false;
    server_id id = cluster_set_first(move.servers);
    if (kind == MOVE_SECOND_CLUSTER)
        return fits_second_cluster(situation, id);
    if (kind == MOVE_CRASH || kind == MOVE_RESTART)
        return cluster_set_has(kind == MOVE_CRASH ? situation->running : situation->started, id);
    return cluster_set_has(situation->members, id) && applies_to_member(situation, kind, id);
}

/* ---- its text and its effect ---- */

static void set_up(struct situation *situation, cluster_set set, bool up)
{
    FOR_SERVERS(id, set)
    {
        situation->hosts[id].up = up;
    }
}

static void write_restart(struct situation *situation, cluster_set set, struct script *script)
{
    script_add(script, "restart %s\n", script_servers(set).text);
    set_up(situation, set, true);
}

/* A partition takes the place of the one before. */
static void write_partition(struct situation *situation, struct move move, struct script *script)
{
    struct server_names minority = script_servers(move.servers);
    struct server_names rest = script_servers(situation->started & ~move.servers);
    if (move.kind == MOVE_DISCONNECT)
        script_add(script, "reset %s - %s\n", minority.text, rest.text);
    if (situation->spare != SERVER_NONE) { /* they belong to the larger side once they start */
        cluster_set all = (cluster_set_of(cluster_server_count(situation->cluster)) << 1) - 2;
        rest = script_servers(all & ~move.servers);
    }
    script_add(script, "partition %s / %s\n", minority.text, rest.text);
    situation->minority = move.servers;
    if (move.kind == MOVE_FAIL_OVER)
        write_restart(situation, down_members(situation) & ~move.servers, script);
}

/* A running server is restarted on the other directory at once. */
static void write_directory(struct situation *situation, enum move_kind kind, server_id id,
                            struct script *script)
{
    struct host *host = &situation->hosts[id];
    if (kind == MOVE_WIPE) {
        script_add(script, "wipe %u\n", id);
        host->directory = (struct directory){0};
        host->loss = LOSS_WIPED;
        host->corrupt = false;
    } else if (kind == MOVE_ROLL_BACK) {
        script_add(script, "disk %u set-back\n", id);
        host->directory = host->copy;
        host->loss = LOSS_ROLLED_BACK;
    } else if (kind == MOVE_MOUNT_EMPTY) {
        script_add(script, "disk %u empty\n", id);
        host->mount = MOUNT_EMPTY;
    } else if (kind == MOVE_SECOND_CLUSTER) {
        script_add(script, "disk %u stray\n", id);
        host->mount = MOUNT_OTHER_CLUSTER;
    } else {
        script_add(script, "disk %u own\n", id);
        host->mount = MOUNT_OWN;
    }
    if (host->up || kind == MOVE_SECOND_CLUSTER)
        write_restart(situation, cluster_set_of(id), script);
}

static void write_addition(struct situation *situation, struct move move, u32 number,
                           struct script *script)
{
    if (move.kind == MOVE_REPLACE)
        script_add(script, "async c%u member replace %s by %u settle-dispute\n", number,
                   script_servers(move.servers).text, situation->spare);
    else
        script_add(script, "async c%u member add %u%s\n", number, situation->spare,
                   move.kind == MOVE_ADD_LEARNER ? " learner" : "");
    situation->hosts[situation->spare].up = true;
}

/* Copies are of another cluster afterwards, which is the move "second cluster". */
static void write_recovery(struct situation *situation, struct move move, struct script *script)
{
    bool restores = move.kind == MOVE_RESTORE;
    script_add(script, "%s %s\n", restores ? "restore" : "force-new-cluster",
               script_servers(move.servers).text);
    FOR_SERVERS(id, situation->started)
    {
        situation->hosts[id] = (struct host){0};
    }
    set_up(situation, restores ? situation->voters : move.servers, true);
    situation->restored = true;
}

/* Each "%s" stands for the servers of the move. Clients and admin requests do not wait, so that
 * they are still in progress at a cut or at the next move. */
static bool write_plain(struct move move, u32 number, struct script *script)
{
    static const struct {
        bool async;
        const char *before, *after; /* the servers */
    } texts[MOVE_KIND_END] = {
        [MOVE_READ] = {true, "get k via ", ""},
        [MOVE_READMIT] = {true, "readmit ", ""},
        [MOVE_PROMOTE] = {true, "member promote ", ""},
        [MOVE_DEMOTE] = {true, "member demote ", " settle-dispute"},
        [MOVE_REMOVE] = {true, "member remove ", " settle-dispute"},
        [MOVE_TRANSFER] = {true, "transfer ", ""},
        [MOVE_SNAPSHOT] = {false, "snapshot ", ""},
        [MOVE_FILL_DISK] = {false, "disk ", " write=ENOSPC"},
        [MOVE_FREE_DISK] = {false, "disk ", " heal"},
        [MOVE_DIVERGE] = {false, "diverge ", ""},
        [MOVE_REPAIR] = {false, "repair ", ""},
    };
    if (texts[move.kind].before == NULL)
        return false;
    if (texts[move.kind].async)
        script_add(script, "async c%u ", number);
    script_add(script, "%s%s%s\n", texts[move.kind].before, script_servers(move.servers).text,
               texts[move.kind].after);
    return true;
}

void move_write(struct situation *situation, struct move move, u32 number, struct script *script)
{
    server_id id = move.servers != 0 ? cluster_set_first(move.servers) : SERVER_NONE;
    struct host *host = &situation->hosts[id];
    if (write_plain(move, number, script))
        return;
    switch ((u8)move.kind) { /* write_plain and write_directory have the other kinds */
    case MOVE_WRITE:
        script_add(script, "async c%u set k v%u via %u\n", number, number, id);
        break;
    case MOVE_BULK_WRITE:
        script_add(script, "repeat 12 {\n    pipe c%u set bulk \"x\"*3500\n}\n", number);
        break;
    case MOVE_WAIT: /* normal running only, but longer */
        break;
    case MOVE_CRASH:
        script_add(script, "crash %s\n", script_servers(move.servers).text);
        set_up(situation, move.servers, false);
        break;
    case MOVE_UPGRADE:
        script_add(script, "upgrade %u\n", id);
        write_restart(situation, move.servers, script);
        break;
    case MOVE_RESTART:
        write_restart(situation, move.servers, script);
        break;
    case MOVE_FAIL_STARTS:
        script_add(script, "repeat %d {\n    fail-start %u\n}\n", FAILED_STARTS, id);
        host->up = false;
        host->failed_starts += FAILED_STARTS;
        host->directory.starts += FAILED_STARTS;
        break;
    case MOVE_ISOLATE:
    case MOVE_DISCONNECT:
    case MOVE_FAIL_OVER:
        write_partition(situation, move, script);
        break;
    case MOVE_HEAL:
        script_add(script, "heal\n");
        situation->minority = 0;
        break;
    case MOVE_COPY:
        script_add(script, "disk %u copy\n", id);
        host->copy = host->directory;
        break;
    case MOVE_ADD:
    case MOVE_ADD_LEARNER:
    case MOVE_REPLACE:
        write_addition(situation, move, number, script);
        break;
    case MOVE_RESTORE:
    case MOVE_FORCE_NEW:
        write_recovery(situation, move, script);
        break;
    default:
        write_directory(situation, move.kind, id, script);
    }
}
