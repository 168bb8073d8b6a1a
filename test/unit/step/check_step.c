/* Tests of server/step: the pure machine, event by event. */
#include "test/unit/support/step_unit.h"

static struct step_fixture f;

#define ck_story(story, expected) ck_assert_str_eq(story, expected)

static struct message vote_request(server_id from, u64 term, struct entry_id last)
{
    return vote_of(from, term, last);
}

/* ---- every event, every state ---- */

static const struct entries_read no_entries = {.peer = 2, .first = 1};

/* An event of that kind which is not out of place; a message's spans are the caller's to release.
 */
static struct step_event event_of(enum step_event_kind kind, struct message *message)
{
    struct step_event event = {.kind = kind};
    *message = (struct message){.from = 2, .to = 1, .term = f.raft.current_term, .call = 1};
    if (step_event_is_message(kind)) {
        for (u32 m = MESSAGE_NONE + 1; m < MESSAGE_KIND_END; m++) {
            if (step_event_of_message((enum message_kind)m) == kind)
                message->kind = (enum message_kind)m;
        }
        if (message->kind == MESSAGE_APPEND_ENTRIES_REPLY)
            message->as.append_reply.result = APPEND_ACCEPTED;
        if (message->kind == MESSAGE_FORWARD_REPLY)
            message->as.forward_reply.result = FORWARD_NOT_LEADER;
        if (message->kind == MESSAGE_INSTALL_SNAPSHOT)
            message->as.install_request =
                (struct install_request){.last = {1, 100}, .size = 1000, .checksum = 7};
        event.as.message = message;
        return event;
    }
    static const struct membership_order removal = {.kind = MEMBERSHIP_REMOVE, .server = 2};
    static const struct serve_request requests[] = {
        [ON_APPEND] = {.kind = SERVE_APPEND, .command = (const u8 *)"x", .size = 1},
        [ON_READ] = {.kind = SERVE_READ},
        [ON_TRANSFER] = {.kind = SERVE_TRANSFER, .target = 2},
        [ON_READMIT] = {.kind = SERVE_READMIT, .target = 2},
        [ON_CHANGE_MEMBERS] = {.kind = SERVE_MEMBERS, .change = &removal}};
    static const struct piece_read no_piece = {.peer = 2};
    static const struct met met = {2, {.directory_id = 5, .start_count = 1, .starts = {9}}};
    static const struct snapshot_point point = {.name = {{1, 2}, 1000, 7}};
    if (kind <= ON_CHANGE_MEMBERS)
        event.as.request = &requests[kind];
    else if (kind == ON_PERSISTED)
        event.as.persisted = f.asked;
    else if (kind == ON_ENTRIES_READ)
        event.as.read = &no_entries;
    else if (kind == ON_PIECE_READ)
        event.as.piece = &no_piece;
    else if (kind == ON_SNAPSHOT_TAKEN || kind == ON_SNAPSHOT_RECEIVED)
        event.as.point = &point;
    else if (kind == ON_MET)
        event.as.met = &met;
    else if (kind == ON_CONNECTED || kind == ON_CONNECTION_LOST)
        event.as.peer = 2;
    else if (kind == ON_CAMPAIGN)
        event.as.campaign = to_candidate(CAMPAIGN_PRE_VOTE, "ordered");
    else if (kind == ON_STOP)
        event.as.why = "told to";
    else if (kind == ON_ROOM)
        event.as.room = (struct step_room){.bytes = MIB};
    return event;
}

/* What of the state shows in one line. */
static void describe_state(struct buffer *to)
{
    const struct raft *raft = &f.raft;
    const struct step *step = &f.step;
    buffer_append_format(
        to,
        "%s term %llu vote %u leader %u log %s durable %llu commit %llu calls %llu "
        "deadline %llu alarm %llu stores %llu %llu rng %llu",
        raft_state_word(step->state), (unsigned long long)raft->current_term, raft->voted_for,
        raft->leader, terms_of(&raft->log), (unsigned long long)raft->log.durable_index,
        (unsigned long long)raft->commit_index, (unsigned long long)raft->next_call,
        (unsigned long long)step->deadline_ns, (unsigned long long)step->alarm_ns,
        (unsigned long long)step->stores.asked, (unsigned long long)step->stores.synced,
        (unsigned long long)step->rng.state[0]);
}

/* Puts a new machine into the state and tells it the event: story and state, as text. */
static void told(enum step_place where, enum step_event_kind kind, struct buffer *text)
{
    place(&f, where);
    struct message message;
    struct step_event event = event_of(kind, &message);
    buffer_append_string(text, tell(&f, event));
    buffer_append_string(text, " | ");
    describe_state(text);
    buffer_append(text, "", 1);
    message_release(&message);
}

START_TEST(step__every_event_in_every_state_and_twice_the_same)
{
    for (u32 where = 0; where < PLACE_COUNT; where++) {
        for (u32 kind = 0; kind <= ON_STOP; kind++) {
            struct buffer once;
            struct buffer again;
            buffer_init(&once);
            buffer_init(&again);
            told((enum step_place)where, (enum step_event_kind)kind, &once);
            leave_place(&f);
            told((enum step_place)where, (enum step_event_kind)kind, &again);
            ck_assert_str_eq((const char *)once.data, (const char *)again.data);
            leave_place(&f);
            buffer_deinit(&once);
            buffer_deinit(&again);
        }
    }
}
END_TEST

START_TEST(step__requests_are_answered_by_all_but_the_stopped)
{
    static const enum message_kind requests[] = {MESSAGE_PRE_VOTE, MESSAGE_REQUEST_VOTE,
                                                 MESSAGE_APPEND_ENTRIES};
    for (u32 where = 0; where < PLACE_STOPPED; where++) {
        for (u32 i = 0; i < ARRAY_LENGTH(requests); i++) {
            place(&f, (enum step_place)where);
            struct message stale = {.kind = requests[i], .from = 3, .to = 1, .call = 5};
            const char *story = tell_message(&f, stale);
            ck_assert_msg(strstr(story, "Send(") != NULL, "%u, %u: %s", where, i, story);
            ck_assert_uint_eq(f.last_call, 5);
            leave_place(&f);
        }
    }
}
END_TEST

/* ---- speak only after persisting ---- */

START_TEST(step__an_acceptance_waits_for_its_store)
{
    place(&f, PLACE_FOLLOWER);
    ck_story(tell_message(&f, append_of(2, 2, (struct entry_id){2, 3}, "2 2", 2)),
             "LogStore(4..5)");
    ck_assert_uint_eq(f.raft.log.durable_index, 3);
    ck_story(tell_persisted(&f), "Send(AppendEntriesResp to 2: holds 5)");
    ck_assert_uint_eq(f.raft.log.durable_index, 5);
    leave_place(&f);
}
END_TEST

START_TEST(step__nothing_overtakes_a_message_that_waits)
{
    place(&f, PLACE_FOLLOWER);
    tell_message(&f, append_of(2, 2, (struct entry_id){2, 3}, "2", 2));
    /* A heartbeat changes nothing, but its acceptance covers the entry that is not on the disk. */
    ck_story(tell_message(&f, append_of(2, 2, (struct entry_id){2, 4}, "", 2)), "");
    ck_story(tell_persisted(&f), "Send(AppendEntriesResp to 2: holds 4); "
                                 "Send(AppendEntriesResp to 2: holds 4)");
    leave_place(&f);
}
END_TEST

START_TEST(step__a_message_waits_for_no_later_store)
{
    place(&f, PLACE_FOLLOWER);
    tell_message(&f, append_of(2, 2, (struct entry_id){2, 3}, "2", 2));
    struct step_persisted first = f.asked;
    tell_message(&f, append_of(2, 2, (struct entry_id){2, 4}, "2", 2));
    ck_story(tell(&f, (struct step_event){.kind = ON_PERSISTED, .as.persisted = first}),
             "Send(AppendEntriesResp to 2: holds 4)");
    ck_assert_uint_eq(f.raft.log.durable_index, 4);
    ck_story(tell_persisted(&f), "Send(AppendEntriesResp to 2: holds 5)");
    leave_place(&f);
}
END_TEST

START_TEST(step__what_a_later_store_replaces_is_not_durable)
{
    place(&f, PLACE_FOLLOWER);
    tell_message(&f, append_of(2, 2, (struct entry_id){2, 3}, "2 2 2", 2));
    struct step_persisted first = f.asked;
    /* The next leader replaces entries 5 and 6 before they were synced. */
    tell_message(&f, append_of(3, 3, (struct entry_id){2, 4}, "3 3", 2));
    tell(&f, (struct step_event){.kind = ON_PERSISTED, .as.persisted = first});
    ck_assert_uint_eq(f.raft.log.durable_index, 4);
    tell_persisted(&f);
    ck_assert_uint_eq(f.raft.log.durable_index, 6);
    ck_assert_str_eq(terms_of(&f.raft.log), "1 1 2 2 3 3");
    leave_place(&f);
}
END_TEST

START_TEST(step__the_same_entry_again_is_not_durable_by_its_first_store)
{
    place(&f, PLACE_FOLLOWER);
    tell_message(&f, append_of(2, 2, (struct entry_id){2, 3}, "2", 2));
    struct step_persisted first = f.asked;
    tell_message(&f, append_of(3, 3, (struct entry_id){2, 3}, "3", 2));
    /* Entry 4 of term 2 comes back: it is in memory again, but the disk is to see term 3 first. */
    tell_message(&f, append_of(2, 4, (struct entry_id){2, 3}, "2", 2));
    ck_assert_str_eq(terms_of(&f.raft.log), "1 1 2 2");
    tell(&f, (struct step_event){.kind = ON_PERSISTED, .as.persisted = first});
    ck_assert_uint_eq(f.raft.log.durable_index, 3);
    tell_persisted(&f);
    ck_assert_uint_eq(f.raft.log.durable_index, 4);
    leave_place(&f);
}
END_TEST

START_TEST(step__a_vote_waits_for_its_store)
{
    place(&f, PLACE_FOLLOWER);
    f.now_ns += 10000 * T_MS; /* the leader has not been heard for long */
    ck_story(tell_message(&f, vote_request(3, 5, (struct entry_id){2, 3})),
             "Transition(follower: a newer term has begun); TellElection(its log is up to date); "
             "StateStore(term 5, vote 3)");
    ck_assert(f.raft.metadata_unsaved);
    ck_story(tell_persisted(&f), "Send(VoteResp to 3: yes)");
    ck_assert(!f.raft.metadata_unsaved);
    leave_place(&f);
}
END_TEST

START_TEST(step__term_and_vote_are_stored_before_entries)
{
    place(&f, PLACE_FOLLOWER);
    ck_story(tell_message(&f, append_of(3, 4, (struct entry_id){2, 3}, "4", 2)),
             "Transition(follower: a newer term has begun); StateStore(term 4, vote 0); "
             "LogStore(4..4)");
    leave_place(&f);
}
END_TEST

/* ---- elections ---- */

START_TEST(step__from_timeout_to_leadership)
{
    place(&f, PLACE_FOLLOWER);
    f.now_ns = f.step.deadline_ns - 1;
    ck_story(tell_kind(&f, ON_TIMEOUT), ""); /* not yet */
    f.now_ns++;
    ck_story(tell_kind(&f, ON_TIMEOUT),
             "Transition(candidate: no leader was heard); Send(PreVoteReq to 2, term 3); "
             "Send(PreVoteReq to 3, term 3)");
    ck_assert_uint_eq(f.raft.current_term, 2);
    ck_story(tell_message(&f, reply_of(&f, MESSAGE_PRE_VOTE_REPLY, 3, true)),
             "Transition(candidate: a quorum would vote for it); StateStore(term 3, vote 1)");
    /* The disk has its own vote before anybody hears of the election. */
    ck_story(tell_persisted(&f), "Send(VoteReq to 2, term 3); Send(VoteReq to 3, term 3)");
    ck_story(tell_message(&f, reply_of(&f, MESSAGE_REQUEST_VOTE_REPLY, 3, true)),
             "Transition(leader: a quorum voted for it); LogStore(4..4)");
    /* Entries may travel before the own disk has them. */
    ck_story(tell_kind(&f, ON_BATCH_END), "Send(AppendEntriesReq to 2, 1 entries behind 3); "
                                          "Send(AppendEntriesReq to 3, 1 entries behind 3)");
    ck_story(tell_persisted(&f), "");
    ck_story(tell_message(&f, reply_of(&f, MESSAGE_APPEND_ENTRIES_REPLY, 3, true)),
             "Apply(through 4)");
    leave_place(&f);
}
END_TEST

START_TEST(step__votes_do_not_make_a_leader_before_its_own_is_saved)
{
    place(&f, PLACE_PRE_CANDIDATE);
    tell_message(&f, reply_of(&f, MESSAGE_PRE_VOTE_REPLY, 3, true));
    ck_story(tell_message(&f, reply_of(&f, MESSAGE_REQUEST_VOTE_REPLY, 3, true)), "");
    ck_assert_int_eq(f.step.state, RAFT_CANDIDATE);
    (void)tell_persisted(&f);
    ck_assert_int_eq(f.step.state, RAFT_LEADER);
    leave_place(&f);
}
END_TEST

/* The leader of that term may have removed members, among whom fewer votes would be enough. */
START_TEST(step__votes_end_with_the_candidacy)
{
    place(&f, PLACE_PRE_CANDIDATE);
    tell_message(&f, reply_of(&f, MESSAGE_PRE_VOTE_REPLY, 3, true));
    (void)tell_persisted(&f);
    struct message late = reply_of(&f, MESSAGE_REQUEST_VOTE_REPLY, 3, true);
    tell_message(&f, append_of(2, f.raft.current_term, log_last(&f.raft.log), "", 1));
    ck_assert_int_eq(f.step.state, RAFT_FOLLOWER);
    tell(&f, (struct step_event){.kind = ON_CAMPAIGN,
                                 .as.campaign = to_candidate(CAMPAIGN_PRE_VOTE, "ordered")});
    tell_message(&f, late);
    ck_assert_int_eq(f.step.state, RAFT_CANDIDATE);
    leave_place(&f);
}
END_TEST

START_TEST(step__a_lost_connection_shortens_the_wait)
{
    place(&f, PLACE_FOLLOWER);
    u64 before_ns = f.step.deadline_ns;
    tell(&f, (struct step_event){.kind = ON_CONNECTION_LOST, .as.peer = 3});
    ck_assert_uint_eq(f.step.deadline_ns, before_ns);
    tell(&f, (struct step_event){.kind = ON_CONNECTION_LOST, .as.peer = 2});
    ck_assert_uint_lt(f.step.deadline_ns, f.now_ns + f.raft.heartbeat_ns);
    ck_assert_uint_eq(f.step.alarm_ns, f.step.deadline_ns);
    leave_place(&f);
}
END_TEST

/* Thesis §3.10: as soon as all is answered that was forwarded to the leader, which others know. */
START_TEST(step__leadership_is_taken_over_without_a_pre_vote)
{
    place(&f, PLACE_FOLLOWER);
    struct message order = {.kind = MESSAGE_TIMEOUT_NOW, .from = 3, .term = 2};
    ck_story(tell_message(&f, order), ""); /* not the leader's */
    order.from = 2;
    ck_story(tell_message(&f, order), "TakeOver");
    struct step_event campaign = {.kind = ON_CAMPAIGN,
                                  .as.campaign = to_candidate(CAMPAIGN_FORCED, "handed over")};
    ck_story(tell(&f, campaign), "Transition(candidate: handed over); StateStore(term 3, vote 1)");
    ck_story(tell_persisted(&f), "Send(VoteReq to 2, term 3, handed over); "
                                 "Send(VoteReq to 3, term 3, handed over)");
    leave_place(&f);
}
END_TEST

START_TEST(step__leadership_is_handed_over)
{
    place(&f, PLACE_LEADER);
    ck_story(tell_request(&f, ON_TRANSFER, 3), "Answer(BEGUN: 3)");
    ck_story(tell_kind(&f, ON_BATCH_END), "HandOver; Send(TimeoutNow to 3)");
    f.now_ns = f.transfer.deadline_ns;
    ck_assert_ptr_nonnull(strstr(tell_kind(&f, ON_BATCH_END), "HandOver(FAILED: 3)"));
    leave_place(&f);
}
END_TEST

START_TEST(step__a_leader_without_a_quorum_steps_down)
{
    place(&f, PLACE_LEADER);
    pass_silence(&f, f.now_ns + 10000 * T_MS);
    ck_story(tell_kind(&f, ON_TIMEOUT), "Transition(follower: no contact with a quorum)");
    leave_place(&f);
}
END_TEST

START_TEST(step__a_second_leader_of_the_term_halts)
{
    place(&f, PLACE_LEADER);
    ck_story(tell_message(&f, append_of(2, 3, (struct entry_id){3, 4}, "", 0)),
             "Halt(a second leader of the same term); "
             "Transition(stopped: a second leader of the same term)");
    ck_story(tell_kind(&f, ON_BATCH_END), "");
    leave_place(&f);
}
END_TEST

/* ---- clients ---- */

START_TEST(step__append_answers_an_index)
{
    place(&f, PLACE_LEADER);
    ck_story(tell_request(&f, ON_APPEND, 0), "Answer(entry 5); LogStore(5..5)");
    ck_story(tell_kind(&f, ON_BATCH_END), "Send(AppendEntriesReq to 2, 1 entries behind 4); "
                                          "Send(AppendEntriesReq to 3, 1 entries behind 4)");
    /* One peer and not yet this server's disk is no quorum. */
    ck_story(tell_message(&f, reply_of(&f, MESSAGE_APPEND_ENTRIES_REPLY, 3, true)), "");
    ck_story(tell_persisted(&f), "Apply(through 5)");
    leave_place(&f);
}
END_TEST

START_TEST(step__read_answers_a_round_and_an_index)
{
    place(&f, PLACE_LEADER);
    ck_story(tell_request(&f, ON_READ, 0), "Answer(round 1, entry 4)");
    /* What was sent before the read came does not count. */
    ck_story(tell_message(&f, reply_of(&f, MESSAGE_APPEND_ENTRIES_REPLY, 3, true)), "");
    ck_assert_uint_eq(reads_confirmed_round(&f.raft, &f.leadership), 0);
    ck_story(tell_kind(&f, ON_BATCH_END), "Send(AppendEntriesReq to 2, 0 entries behind 4); "
                                          "Send(AppendEntriesReq to 3, 0 entries behind 4)");
    struct message reply = reply_of(&f, MESSAGE_APPEND_ENTRIES_REPLY, 3, true);
    reply.as.append_reply.round = f.leadership.round;
    tell_message(&f, reply);
    ck_assert_uint_eq(reads_confirmed_round(&f.raft, &f.leadership), 1);
    leave_place(&f);
}
END_TEST

START_TEST(step__only_a_leader_answers)
{
    for (u32 where = 0; where < PLACE_LEADER; where++) {
        place(&f, (enum step_place)where);
        ck_story(tell_request(&f, ON_APPEND, 0), "Answer(not the leader)");
        ck_story(tell_request(&f, ON_READ, 0), "Answer(not the leader)");
        leave_place(&f);
    }
}
END_TEST

/* Whom an order may go to depends on what lies in memory: all designs must have forgotten the same
 * before they read their mail. */
START_TEST(step__a_round_begins_without_what_is_applied)
{
    place(&f, PLACE_FOLLOWER);
    f.raft.log.memory_bytes_max = 0;
    f.raft.last_applied = 1;
    tell_room(&f, MIB);
    ck_assert_uint_eq(f.raft.log.memory_first, 2);
    f.raft.last_applied = 2; /* at the end of this round */
    tell_kind(&f, ON_PERSISTED);
    ck_assert_uint_eq(f.raft.log.memory_first, 2);
    tell_room(&f, MIB);
    ck_assert_uint_eq(f.raft.log.memory_first, 3);
    leave_place(&f);
}
END_TEST

START_TEST(step__one_server_alone)
{
    f = (struct step_fixture){.now_ns = 1000 * T_MS};
    raft_of(&f.raft, 1, 1, "1");
    step_init(&f.step, &f.raft, &f.leadership, &f.transfer, 7);
    f.now_ns = step_begin(&f.step, f.now_ns);
    tell_room(&f, MIB);
    ck_story(tell_kind(&f, ON_TIMEOUT),
             "Transition(candidate: no leader was heard); "
             "Transition(candidate: a quorum would vote for it); StateStore(term 2, vote 1)");
    ck_story(tell_persisted(&f), "Transition(leader: a quorum voted for it); LogStore(2..2)");
    ck_story(tell_persisted(&f), "Apply(through 2)");
    ck_story(tell_request(&f, ON_READ, 0), "Answer(round 1, entry 2)");
    ck_assert_uint_eq(reads_confirmed_round(&f.raft, &f.leadership), UINT64_MAX); /* at once */
    leave_place(&f);
}
END_TEST

UNIT_MAIN("step")
