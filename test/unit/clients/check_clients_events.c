/* check_clients_events.c - tests of server/clients/push/raft_events.c: clients hear what happens to
 * their server. */
#include "server/include/mailraft.h"
#include "test/unit/support/clients_unit.h"

static void tell(struct rig *rig, enum mailraft_event_kind kind, u64 now)
{
    const struct mailraft_event event = {
        .size = sizeof(event), .kind = kind, .server = 3, .term = 7, .before = now - 1, .now = now};
    clients_tell_event(rig->clients, &event);
}

/* The next event but for its time, "term 3 7 1 2": kind, whom it is about, term, before, now. */
static const char *hear_event(FILE *from)
{
    static char text[4096];
    char lines[11][64];
    for (u32 i = 0; i < ARRAY_LENGTH(lines); i++) {
        ck_assert_ptr_nonnull(fgets(lines[i], sizeof(lines[i]), from));
        lines[i][strcspn(lines[i], "\r")] = '\0';
    }
    ck_assert_str_eq(lines[0] + 1, "8");
    ck_assert_str_eq(lines[2], "raft.events");
    (void)snprintf(text, sizeof(text), "%s %s %s %s %s", lines[4], lines[6] + 1, lines[7] + 1,
                   lines[8] + 1, lines[9] + 1);
    return text;
}

static FILE *begin(int fd, const char *request)
{
    ask(fd, request, "+OK\r\n");
    FILE *from = fdopen(dup(fd), "r");
    ck_assert_ptr_nonnull(from);
    return from;
}

START_TEST(events__each_hears_the_kinds_that_it_wants)
{
    struct rig *rig = rig_create_usual();
    int all = dial(rig);
    int terms = dial(rig);
    tell(rig, MAILRAFT_EVENT_TERM, 1); /* nobody listens */
    FILE *from_all = begin(all, "RAFT.EVENTS\r\n");
    FILE *from_terms = begin(terms, "RAFT.EVENTS term disk-full\r\n");
    tell(rig, MAILRAFT_EVENT_TERM, 2);
    tell(rig, MAILRAFT_EVENT_LEADER, 5);
    tell(rig, MAILRAFT_EVENT_DISK_FULL, 1);
    ck_assert_str_eq(hear_event(from_all), "term 3 7 1 2");
    ck_assert_str_eq(hear_event(from_all), "leader 3 7 4 5");
    ck_assert_str_eq(hear_event(from_all), "disk-full 3 7 0 1");
    ck_assert_str_eq(hear_event(from_terms), "term 3 7 1 2");
    ck_assert_str_eq(hear_event(from_terms), "disk-full 3 7 0 1");
    say(terms, "RAFT.EVENTS off\r\nGET k\r\n");
    expect(terms, "+OK\r\n$-1\r\n");
    fclose(from_all);
    fclose(from_terms);
    close(all);
    close(terms);
    rig_destroy(rig);
}
END_TEST

START_TEST(events__a_state_has_its_word)
{
    struct rig *rig = rig_create_usual();
    int fd = dial(rig);
    ask(fd, "RAFT.EVENTS state\r\n", "+OK\r\n");
    tell(rig, MAILRAFT_EVENT_STATE, MAILRAFT_STATE_LEADER);
    expect(fd, "*8\r\n$11\r\nraft.events\r\n$5\r\nstate\r\n");
    close(fd);
    rig_destroy(rig);
}
END_TEST

/* Whatever the port has no room for is in the number that it tells. */
START_TEST(events__none_is_missing_without_a_word)
{
    enum { COUNT = 50000 };
    struct rig *rig = rig_create(10, 64 * MIB);
    int fd = dial(rig);
    FILE *from = begin(fd, "RAFT.EVENTS term\r\n");
    for (u64 i = 1; i <= COUNT; i++)
        tell(rig, MAILRAFT_EVENT_TERM, i);
    u64 accounted = 0;
    while (accounted < COUNT) {
        const char *event = hear_event(from);
        u64 now = strtoull(strrchr(event, ' '), NULL, 10);
        if (strncmp(event, "lost ", 5) == 0)
            accounted += now;
        else
            ck_assert_uint_eq(now, ++accounted);
    }
    ck_assert_uint_eq(accounted, COUNT);
    fclose(from);
    close(fd);
    rig_destroy(rig);
}
END_TEST

UNIT_MAIN("clients_events")
