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
    {"BUSY", true, NOT_DONE ": a limit was reached (docs/guarantees.md); retry after a short wait",
     ""},
    {"OOM", false, NOT_DONE ": the data exceeds maxmemory; delete keys or raise it", ""},
    {"NOSPACE", true, NOT_DONE ": the leader's disk, or those of a majority, are full",
     "§5.3: an entry needs room on a majority"},
    {"TIMEOUT", true,
     "it is not known whether the command was executed: it had been sent to a leader, who was lost "
     "or had no majority before the answer came; RAFT.DO makes it safe to send again",
     "§8: a command may be executed and its answer lost"},
    {"MOVED", false, NOT_DONE ": this connection wants to be told who leads (RAFT.REDIRECT on)",
     "§8: a follower names the leader"},
    {"NOAUTH", false, NOT_DONE ": a password is needed first (AUTH, or REDISCLI_AUTH)", ""},
    {"WRONGPASS", false, NOT_DONE ": the user or the password is another one, or the user is off",
     ""},
    {"NOPERM", false, NOT_DONE ": this user may not do that, or not with these keys (ACL GETUSER)",
     ""},
    {"DENIED", false,
     NOT_DONE ": protected mode; without a password a server takes clients of its own machine "
              "alone (requirepass in cluster.conf)",
     ""},
    {"NOSESSION", false,
     "the session has ended: it is not known whether the command was executed before; it was not "
     "now",
     "thesis §6.3: sessions make writes happen once"},
    {"FORGOTTEN", false,
     "the session has forgotten this number: it is not known whether the command was executed "
     "before; it was not now",
     "thesis §6.3: sessions make writes happen once"},
    {"EXECUTED", false, "the command was executed before, and its answer was too large to be kept",
     "thesis §6.3: sessions make writes happen once"},
    {"TRYAGAIN", true, NOT_DONE ": the present state could not be had; send it again", ""},
    {"COMPACTED", false,
     "the changes that were asked for are forgotten (watch-history-bytes): read anew, and go on "
     "from there",
     "§7: a log is compacted"},
    {"EXECABORT", false,
     NOT_DONE ": a command of the transaction was refused before EXEC, so none was executed", ""},
    {"WRONGTYPE", false, NOT_DONE ": the key holds another kind of value", ""},
    {"ERR", false, NOT_DONE ": it is wrong by itself, and the error's own text says how", ""},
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

bool refusal_explain(const char *error, struct reasons *reasons)
{
    size_t i = error != NULL ? find(error) : ARRAY_LENGTH(refusals);
    if (i == ARRAY_LENGTH(refusals)) {
        (void)reasons_add(reasons, REASON_REFUSAL, SERVER_NONE,
                          "a command is refused for what stands here, or for itself: name the "
                          "error's first word (why refused BUSY), and it is explained");
        return true;
    }
    reasons_add(reasons, REASON_REFUSAL, SERVER_NONE, "%s: %s", refusals[i].word, refusals[i].text)
        ->rule = refusals[i].rule;
    return refusals[i].by_state;
}
