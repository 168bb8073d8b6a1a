/* extensions.c - see extensions.h. */
#include "server/replica/extensions.h"

#include "server/replica/commands/follow.h"
#include "server/replica/commands/lead.h"
#include "server/replica/commands/parked.h"
#include "server/replica/elections.h"
#include "server/replica/founding.h"
#include "server/replica/identity.h"
#include "server/replica/persist.h"
#include "server/replica/snapshots/corruption.h"
#include "server/replica/snapshots/install.h"
#include "server/rules/replicate.h"

/* Every design keeps its leadership inside a struct leader_pending. */
static struct leader_pending *lead_of(const struct role *role)
{
    if (role->leadership == NULL)
        return NULL;
    return CONTAINER_OF(role->leadership, struct leader_pending, leadership);
}

void extensions_observe(struct server *server, const struct role *role, const struct mail *mail,
                        u64 now_ns)
{
    follow_note_mail(server, mail, now_ns);
    if (mail_is_message(mail))
        role_note_sender(&server->raft, role, &mail->as.message, now_ns);
}

void extensions_take_forward(struct server *server, const struct role *role,
                             const struct message *message, u64 now_ns)
{
    if (message->kind == MESSAGE_FORWARD)
        lead_take_forward(server, lead_of(role), message, now_ns);
    else
        follow_take_forward_reply(server, message, now_ns);
}

struct next_state extensions_handle(struct server *server, const struct role *role,
                                    const struct mail *mail, u64 now_ns)
{
    struct raft *raft = &server->raft;
    struct outbox *outbox = &server->outbox;
    const struct message *message = &mail->as.message;
    switch (mail->kind) {
    case MAIL_PRE_VOTE: /* thesis §9.6 */
        (void)elections_answer(server, message, role_hears_leader(raft, role, now_ns));
        return STAY;
    case MAIL_TIMEOUT_NOW: /* thesis §3.10 */
        if (role_accepts_transfer(raft, role, message) && follow_begin_takeover(server, now_ns))
            return LEADERSHIP_RECEIVED;
        return STAY;
    case MAIL_CAMPAIGN:
        return role_campaign(raft, role, ELECTION_ORDERED);
    case MAIL_ELECTION_TIMEOUT:
        return role_campaign(raft, role, TIMER_FIRED_EARLY);
    case MAIL_FORWARD:
    case MAIL_FORWARD_REPLY:
        if (role_accepts_forward(raft, role, message, outbox))
            extensions_take_forward(server, role, message, now_ns);
        return STAY;
    case MAIL_CONNECTED:
        role_peer_connected(raft, role, mail->as.peer, outbox);
        return STAY;
    case MAIL_DISCONNECTED:
        role_peer_disconnected(raft, role, mail->as.peer, &server->rng, now_ns);
        return STAY;
    case MAIL_MET:
        identity_handle_hello(server, lead_of(role), &mail->as.met);
        return STAY;
    case MAIL_JOIN:
        founding_meet(server, &mail->as.joining, now_ns);
        return STAY;
    case MAIL_UNRECOGNISED:
        return identity_handle_unrecognised(server, role->leadership, message)
                   ? role_lose_vote(role)
                   : STAY;
    case MAIL_INSTALL_SNAPSHOT_REPLY:
        replicate_take_install_reply(raft, role->leadership, message, now_ns);
        return STAY;
    case MAIL_PIECE_READ:
        replicate_take_piece(raft, role->leadership, &mail->as.piece, now_ns, outbox);
        return STAY;
    case MAIL_ENTRIES_READ:
        if (role->state == RAFT_LEADER)
            lead_take_entries(server, lead_of(role), &mail->as.read, now_ns);
        return STAY;
    case MAIL_SNAPSHOT:
        server_take_snapshot_news(server, &mail->as.snapshot);
        return STAY;
    case MAIL_SYNCED:
        return server_take_synced(server, false) ? STAY : DISK_FAILED;
    case MAIL_STOP:
        return STOP_REQUESTED;
    case MAIL_ROOM: /* the next flush answers the reads that wait for it */
        return STAY;
    case MAIL_APPEND_ENTRIES: /* Figure 2: each design handles these itself */
    case MAIL_APPEND_ENTRIES_REPLY:
    case MAIL_INSTALL_SNAPSHOT:
    case MAIL_REQUEST_VOTE:
    case MAIL_REQUEST_VOTE_REPLY:
    case MAIL_PRE_VOTE_REPLY:
    case MAIL_COMMANDS:
        break;
    }
    UNREACHABLE();
}

static u64 role_wake_ns(const struct server *server, const struct role *role)
{
    const struct leader_pending *lead = lead_of(role);
    if (lead != NULL) /* between two batches of reads, a leader only checks for mail */
        return lead->reads_left
                   ? 0
                   : u64_min(pending_next_ns(&server->raft, lead), corruption_wake_ns(server));
    u64 commands_ns = u64_min(parked_until_ns(&server->parked, server_leader_wait_ns(server)),
                              forwarding_deadline_ns(&server->forwarding));
    return u64_min(*role->deadline_ns, commands_ns);
}

u64 server_wake_ns(const struct server *server, const struct role *role)
{
    return u64_min(role_wake_ns(server, role), trust_next_report_ns(&server->raft));
}
