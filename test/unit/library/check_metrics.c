/* check_metrics.c - a status as Prometheus reads it. */
#include "server/library/metrics.h"

#include <stdio.h>
#include <string.h>

#include "test/unit/support/unit.h"

static struct server_status status;
static struct health health;
static struct clients_figures clients;
static struct buffer text;

static void write_all(void)
{
    struct peer_status peer = {.id = 3, .connected_to = true, .bytes_sent = 7};
    const struct metrics metrics = {.status = &status,
                                    .health = &health,
                                    .clients = &clients,
                                    .peers = &peer,
                                    .peer_count = 1,
                                    .certificate_expires_s = 1900000000};
    buffer_clear(&text);
    metrics_write(&metrics, &text);
    buffer_append(&text, "", 1);
}

static void be_a_leader(void)
{
    memset(&status, 0, sizeof(status));
    status.head.parts = STATUS_SERVER | STATUS_LEADER;
    status.raft_id = 1;
    status.raft_design = "step";
    strcpy(status.raft_cluster_id, "a");
    status.raft_trails_ms = 1500;
    status.peer_count = 1;
    status.peers[0] = (struct status_peer){.head.server = 3, .trails = 12, .contact_ms = 250};
}

#define CK_HAS(line) ck_assert_msg(strstr((const char *)text.data, "\n" line "\n") != NULL, line)

START_TEST(metrics_write__names_have_units)
{
    be_a_leader();
    struct histogram syncs = {0};
    histogram_add(&syncs, 100 * NS_PER_US);
    histogram_add(&syncs, 20 * NS_PER_S);
    status.histograms[STATUS_HISTOGRAM_SYNC].count = syncs.count;
    status.histograms[STATUS_HISTOGRAM_SYNC].total_ns = syncs.total_ns;
    histogram_below(&syncs, status.histograms[STATUS_HISTOGRAM_SYNC].below);
    status.raft_start_log_us = 250000;
    status.head.parts |= STATUS_REPAIR;
    status.raft_missing_entries = STATUS_UNKNOWN;
    write_all();
    CK_HAS("mailraft_start_log_seconds 0.25");
    ck_assert_ptr_null(strstr((const char *)text.data, "mailraft_missing_entries"));
    CK_HAS("mailraft_leads 1");
    CK_HAS("mailraft_certificate_expiry_timestamp_seconds 1900000000");
    CK_HAS("mailraft_apply_lag_seconds 1.5");
    CK_HAS("mailraft_peer_silent_seconds{peer=\"3\"} 0.25");
    CK_HAS("mailraft_peer_lag_entries{peer=\"3\"} 12");
    CK_HAS("mailraft_peer_sent_bytes_total{peer=\"3\"} 7");
    CK_HAS("mailraft_sync_seconds_bucket{le=\"0.000064\"} 0");
    CK_HAS("mailraft_sync_seconds_bucket{le=\"0.000128\"} 1");
    CK_HAS("mailraft_sync_seconds_bucket{le=\"16.777216\"} 1");
    CK_HAS("mailraft_sync_seconds_bucket{le=\"+Inf\"} 2");
    CK_HAS("mailraft_sync_seconds_sum 20.0001");
    CK_HAS("mailraft_sync_seconds_count 2");
}
END_TEST

START_TEST(metrics_write__labels_are_quoted)
{
    be_a_leader();
    status.transition_count = 1;
    status.transitions[0] = (struct status_transition){"leader", "a \"b\" \\ \n", 3};
    write_all();
    CK_HAS("mailraft_transitions_total{to=\"leader\",why=\"a \\\"b\\\" \\\\ \\n\"} 3");
}
END_TEST

/* What its thread has never said is not told as zeros. */
START_TEST(metrics_write__of_a_server_that_has_said_nothing)
{
    memset(&status, 0, sizeof(status));
    status.head.parts = STATUS_STALL;
    status.raft_stalled_ms = 2000;
    write_all();
    CK_HAS("mailraft_stalled_seconds 2");
    ck_assert_ptr_null(strstr((const char *)text.data, "mailraft_term"));
    ck_assert_ptr_null(strstr((const char *)text.data, "mailraft_sync_seconds"));
}
END_TEST

UNIT_MAIN("metrics")
