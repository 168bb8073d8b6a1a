/* check_kv_wording.c - errors that become replicated state keep the text of their feature level. */
#include "test/unit/support/kv_log_unit.h"

static const struct {
    const char *command;
    const char *released;
    const char *current;
} errors[] = {
    {"set k v session 9", "-NOSESSION session 9 has ended, or never was",
     "-NOSESSION session 9 has expired, was closed or never existed"},
    {"raft.bind k x", "-ERR RAFT.BIND key session: the session is a number of 1 and up",
     "-ERR RAFT.BIND needs a session ID, as returned by RAFT.SESSION OPEN"},
    {"expireat k 5", "-ERR the log has another clock: see kv_command_time",
     "-ERR the command has an absolute expiry time, but no origin clock"},
};

START_TEST(do__a_cached_error_keeps_its_text_through_an_upgrade)
{
    for (size_t i = 0; i < ARRAY_LENGTH(errors); i++) {
        char first[64];
        char second[64];
        (void)snprintf(first, sizeof(first), "raft.do 2 1 %s", errors[i].command);
        (void)snprintf(second, sizeof(second), "raft.do 2 2 %s", errors[i].command);
        open_store(FEATURE_LIBRARIES);
        expect("raft.session open", ":2");
        expect(first, errors[i].released);
        context.level = FEATURE_REFUSALS;
        reload_store(7);
        expect(first, errors[i].released);
        expect(second, errors[i].current);
        close_store();
    }
}
END_TEST

UNIT_MAIN("kv_wording")
