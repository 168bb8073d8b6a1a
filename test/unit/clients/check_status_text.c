/* check_status_text.c - a status as lines. */
#include "server/clients/commands/status_text.h"

#include "test/unit/support/unit.h"

static struct server_status status;
static char text[16 * 1024];

static void write_it(void)
{
    struct buffer to;
    buffer_init(&to);
    status_write(&status, &to);
    ck_assert_uint_lt(to.size, sizeof(text));
    memcpy(text, to.data, to.size);
    text[to.size] = '\0';
    buffer_deinit(&to);
}

#define CK_LINE(line) ck_assert_msg(strstr(text, "\r\n" line "\r\n") != NULL, "no %s", line)

START_TEST(status_write__only_the_parts_that_are_there)
{
    status.raft_stalled_ms = 1500;
    status.raft_stalled_on = "disk";
    status.head.parts = STATUS_STALL;
    write_it();
    ck_assert_str_eq(text, "raft_stalled_ms:1500\r\nraft_stalled_on:disk\r\n"
                           "raft_status_age_ms:0\r\n");
}
END_TEST

START_TEST(status_write__each_kind_in_its_form)
{
    status.head.parts = STATUS_SERVER | STATUS_REPAIR;
    status.raft_design = "per-state";
    status.raft_state = "follower";
    status.raft_state_why = "a leader is heard";
    status.raft_last_entry = "noop";
    status.raft_memory_quota_source = "none";
    status.raft_state_repair = status.raft_change_end = "none";
    strcpy(status.raft_cluster_id, "blue");
    status.raft_incarnation = 0xabc;
    status.raft_full = 1;
    status.raft_missing_entries = STATUS_UNKNOWN;
    status.raft_acked_through_index = 7;
    write_it();
    CK_LINE("raft_cluster_id:blue");
    CK_LINE("raft_state:follower");
    CK_LINE("raft_incarnation:0000000000000abc");
    CK_LINE("raft_full:1");
    CK_LINE("raft_missing_entries:unknown");
    CK_LINE("raft_acked_through_index:7");
}
END_TEST

START_TEST(status_write__a_line_for_each_row_of_a_list)
{
    status.head.parts = STATUS_SERVER;
    status.raft_design = status.raft_state = status.raft_state_why = status.raft_state_repair =
        status.raft_change_end = "x";
    status.raft_last_entry = "x";
    status.raft_memory_quota_source = "none";
    status.stranger_count = 1;
    status.strangers[0] = (struct status_stranger){{.server = 3}, .why = "it was set back"};
    status.peer_count = 2;
    status.peers[0] = (struct status_peer){{.server = 2}, .mode = "probe", .match = 5};
    status.peers[1] = (struct status_peer){
        {.server = 3, .parts = STATUS_SNAPSHOT}, .mode = "snapshot", .snapshot_bytes = 500};
    status.vote_count = 1;
    status.votes[0] = (struct status_vote){{.server = 2}, .term = 4, .granted = 1, .why = "so"};
    write_it();
    CK_LINE("raft_vote_2:term=4,pre_vote=0,granted=1,ago_ms=0,why=so");
    CK_LINE("raft_unrecognised_3:it was set back");
    CK_LINE("raft_peer_2:mode=probe,match=5,next=0,trails=0,in_flight_bytes=0,contact_ms=0,"
            "trip_us=0,gone=0,no_space=0,full=0,set_back=0,recognised=0,stuck_ms=0,"
            "priority=0");
    ck_assert_ptr_nonnull(strstr(
        text, "recognised=0,snapshot_offset=0,snapshot_bytes=500,stuck_ms=0,priority=0\r\n"));
}
END_TEST

/* What a copy leaves out is not shown. */
START_TEST(status_size__is_what_is_shown)
{
    status.raft_members = 2;
    static struct server_status copy;
    memset(&copy, 0xee, sizeof(copy));
    memcpy(&copy, &status, status_size(&status));
    ck_assert_ptr_nonnull(status_lists[0].row(&copy, 1));
    ck_assert_ptr_null(status_lists[0].row(&copy, 2));
    ck_assert_uint_eq(copy.member[1].voter, 0);
}
END_TEST

START_TEST(status_find__by_its_key)
{
    ck_assert_int_eq(status_find("raft_full")->kind, STATUS_FLAG);
    ck_assert_int_eq(status_find("raft_log_bytes")->unit, STATUS_BYTES);
    ck_assert_ptr_null(status_find("raft_none"));
}
END_TEST

UNIT_MAIN("status_text")
