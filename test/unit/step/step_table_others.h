/* step_table_others.h - rows of step_table.c about other servers: commands that are forwarded, who
 * is recognised, and snapshots. Included in the middle of it, behind the fixture `f`. */
#ifndef MAILRAFT_TEST_UNIT_STEP_TABLE_OTHERS_H
#define MAILRAFT_TEST_UNIT_STEP_TABLE_OTHERS_H

#include "test/unit/support/step_unit.h"

/* Defined in step_table.c, and declared here so that clangd can parse this file alone. */
static struct step_fixture f;
static bool watching;
static struct message message_of(enum message_kind kind, server_id from, i64 terms_ahead);

static const char *forward(void)
{
    return tell_message(&f, message_of(MESSAGE_FORWARD, 3, 0));
}
static const char *forward_stale(void)
{
    return tell_message(&f, message_of(MESSAGE_FORWARD, 3, -1));
}
static const char *forward_reply(void)
{
    return tell_message(&f, message_of(MESSAGE_FORWARD_REPLY, 2, 0));
}
static const char *forward_reply_stale(void)
{
    return tell_message(&f, message_of(MESSAGE_FORWARD_REPLY, 2, -1));
}

static const char *unrecognised(void)
{
    struct message message = message_of(MESSAGE_UNRECOGNISED, 2, 0);
    message.as.unrecognised = (struct unrecognised){.directory_id = f.raft.trust.own.directory_id,
                                                    .start_count = f.raft.trust.own.start_count,
                                                    .why = DISTRUST_SET_BACK};
    return tell_message(&f, message);
}
static const char *met(u64 directory_id)
{
    struct met met = {2, {.directory_id = directory_id, .start_count = 1, .starts = {9}}};
    return tell(&f, (struct step_event){.kind = ON_MET, .as.met = &met});
}
static const char *met_new(void)
{
    return met(5);
}
static const char *met_wiped(void)
{
    watching = false;
    (void)met(5);
    watching = true;
    return met(6);
}

/* ---- snapshots ---- */

/* The first half of the leader's file, which ends with entry 9. */
static const char *piece_of_leader(i64 terms_ahead)
{
    struct message piece = message_of(MESSAGE_INSTALL_SNAPSHOT, 2, terms_ahead);
    struct block *block = block_create_copy("half", 4);
    piece.as.install_request =
        (struct install_request){.last = {2, 9}, .size = 8, .checksum = 5, .round = 1};
    piece.spans[piece.span_count++] = span_of(block, block->data, 4);
    block_release(block);
    f.step.room.piece_bytes = MIB;
    return tell_message(&f, piece);
}
static const char *piece_first(void)
{
    return piece_of_leader(1);
}
static const char *piece_stale(void)
{
    return piece_of_leader(-1);
}

/* Peer 2 of a leader is being sent a file, and this is its first piece. */
static const char *piece_read(void)
{
    f.raft.snapshot = (struct snapshot_name){{1, 2}, 8, 5};
    if (f.step.state == RAFT_LEADER) {
        struct progress *peer = leadership_peer(&f.leadership, 2);
        install_begin(&f.raft, peer);
        peer->snapshot_ready = true;
        peer->reading = 7;
    }
    struct block *block = block_create_copy("half", 4);
    struct piece_read read = {.order = 7, .peer = 2, .piece = span_of(block, block->data, 4)};
    const char *story = tell(&f, (struct step_event){.kind = ON_PIECE_READ, .as.piece = &read});
    block_release(block);
    return story;
}

static const char *snapshot_at(enum step_event_kind kind, struct entry_id last)
{
    struct snapshot_point point = {.name = {last, 8, 5}, .configuration = f.raft.configuration};
    return tell(&f, (struct step_event){.kind = kind, .as.point = &point});
}
static const char *own_snapshot(void)
{
    return snapshot_at(ON_SNAPSHOT_TAKEN, (struct entry_id){1, 2});
}
static const char *received_ahead(void)
{
    return snapshot_at(ON_SNAPSHOT_RECEIVED, (struct entry_id){2, 9});
}
static const char *received_inside(void)
{
    return snapshot_at(ON_SNAPSHOT_RECEIVED, (struct entry_id){2, 3});
}
static const char *received_old(void)
{
    return snapshot_at(ON_SNAPSHOT_RECEIVED, (struct entry_id){1, 2});
}
/* Of a follower: it wants the file from its beginning. */
static const char *received_damaged(void)
{
    watching = false;
    if (f.step.state == RAFT_FOLLOWER)
        (void)piece_of_leader(0);
    watching = true;
    (void)tell(&f,
               (struct step_event){.kind = ON_SNAPSHOT_LOST, .as.order = f.raft.incoming.order});
    return f.step.state == RAFT_FOLLOWER ? piece_of_leader(0) : "";
}

#endif
