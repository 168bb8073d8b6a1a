/* refusals.c - see refusals.h. */
#include "tools/lib/explain/refusals.h"

#include <string.h>

#define NOT_DONE "the command was not executed"

static const struct {
    const char *word;
    bool by_state; /* the servers' state has to do with it */
    const char *text;
    const char *rule;
} refusals[] = {
    {"CLUSTERDOWN", true,
     NOT_DONE ": the server knew no leader, or could not reach it, or had stalled",
     "§8: clients send their requests to the leader"},
    {"LOADING", true,
     NOT_DONE ": the server could not serve an open WATCH or MULTI; reconnect and start the "
              "transaction again",
     ""},
    {"BUSY", true,
     NOT_DONE ": a limit was reached (docs/specification.md); retry after a short wait", ""},
    {"OOM", false,
     NOT_DONE
     ": the data exceeds maxmemory; delete keys or raise it (see runbooks.md#memory-is-full)",
     ""},
    {"NOSPACE", true, NOT_DONE ": the leader's disk, or those of a majority, are full",
     "§5.3: an entry needs disk space on a majority"},
    {"TIMEOUT", true,
     "it is not known whether the command was executed: the leader failed or lost its majority "
     "before replying; RAFT.DO makes retries safe",
     "§8: a command may be executed and its reply lost"},
    {"MOVED", false,
     NOT_DONE ": this connection requested redirects to the leader (RAFT.REDIRECT on)",
     "§8: a follower names the leader"},
    {"NOAUTH", false, NOT_DONE ": a password is needed first (AUTH, or REDISCLI_AUTH)", ""},
    {"WRONGPASS", false, NOT_DONE ": wrong user or password, or the user is disabled", ""},
    {"NOPERM", false,
     NOT_DONE ": this user has no permission for the command or its keys (ACL GETUSER)", ""},
    {"DENIED", false,
     NOT_DONE ": protected mode; without a password a server accepts only loopback clients "
              "(requirepass in cluster.conf)",
     ""},
    {"NOSESSION", false,
     "the session expired or was closed: it is not known whether the command was executed earlier; "
     "this attempt was not",
     "thesis §6.3: sessions make writes happen once"},
    {"FORGOTTEN", false,
     "the session evicted this sequence number: it is not known whether the command was executed "
     "earlier; this attempt was not",
     "thesis §6.3: sessions make writes happen once"},
    {"EXECUTED", false, "the command was executed before, and its reply was too large to cache",
     "thesis §6.3: sessions make writes happen once"},
    {"TRYAGAIN", true, NOT_DONE ": the current state could not be read; retry", ""},
    {"COMPACTED", false,
     "the requested changes are compacted (watch-history-bytes): read the current state and resume "
     "from its revision",
     "§7: a log is compacted"},
    {"EXECABORT", false,
     NOT_DONE ": a command of the transaction was refused before EXEC, so none was executed", ""},
    {"WRONGTYPE", false, NOT_DONE ": the key holds another kind of value", ""},
    {"ERR", false, NOT_DONE ": the command is invalid; see the error message", ""},
};

/* What redis-cli and libraries put before an error is left out. */
static const char *skip(const char *error)
{
    static const char shown[] = "(error) ";
    if (strncmp(error, shown, sizeof(shown) - 1) == 0)
        error += sizeof(shown) - 1;
    return error + (*error == '-');
}

static size_t find(const char *error)
{
    size_t i = 0;
    error = skip(error);
    while (i < ARRAY_LENGTH(refusals) &&
           (strlen(refusals[i].word) != strcspn(error, " :\r\n") ||
            strncmp(refusals[i].word, error, strlen(refusals[i].word)) != 0))
        i++;
    return i;
}

bool refusal_is_error(const char *text)
{
    return find(text) < ARRAY_LENGTH(refusals);
}

bool refusal_is_for_memory(const char *error)
{
    return error != NULL && find(error) == find("OOM");
}

bool refusal_explain(const char *error, struct reasons *reasons)
{
    size_t i = error != NULL ? find(error) : ARRAY_LENGTH(refusals);
    if (i == ARRAY_LENGTH(refusals)) {
        (void)reasons_add(reasons, REASON_REFUSAL, SERVER_NONE,
                          "a command is refused for the reasons listed here, or because it is "
                          "invalid: add the error code for details (why refused BUSY)");
        return true;
    }
    reasons_add(reasons, REASON_REFUSAL, SERVER_NONE, "%s: %s", refusals[i].word, refusals[i].text)
        ->rule = refusals[i].rule;
    return refusals[i].by_state;
}
