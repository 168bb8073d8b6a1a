/* kv_execute_do.c - RAFT.DO: executes a write at most once per session and sequence number.
 *
 * Whatever can be refused is refused before it costs a serial: nothing that stands here before
 * kv_execute is called has changed a key, or says that the serial was executed. */
#include "server/kv/kv_execute.h"

/* Answers a serial that has been executed, or of which that is not known any more. Returns false
 * for one that never was. */
static bool answer_again(const struct kv_session *session, u64 serial, struct buffer *answer)
{
    struct kv_answer kept;
    if (serial <= session->floor) {
        value_error(answer,
                    "FORGOTTEN session %llu has discarded its replies up to sequence number %llu; "
                    "the outcome of %llu is unknown",
                    (unsigned long long)session->number, (unsigned long long)session->floor,
                    (unsigned long long)serial);
        return true;
    }
    if (!kv_answers_find(&session->answers, serial, &kept))
        return false;
    if (kept.is_missing)
        value_error(
            answer,
            "EXECUTED sequence number %llu was executed, but its reply was too large to cache",
            (unsigned long long)serial);
    else if (answer != NULL)
        buffer_append(answer, kept.data, kept.size);
    return true;
}

/* Executes the command, and keeps its answer, whether or not anybody here waits for it: all servers
 * must know the same. */
static void execute_first(const struct execution *execution, const struct kv_do *call,
                          struct kv_session *session)
{
    struct kv *kv = execution->kv;
    if (!kv_admit(kv, call->info->command, call->arguments, call->count, execution->answer))
        return; /* the sequence number stays unused */
    struct buffer unheard;
    buffer_init(&unheard);
    struct buffer *to = execution->answer != NULL ? execution->answer : &unheard;
    size_t before = to->size;
    kv->scripting.refused = kv->scripting.wrote = false;
    kv_execute(kv, call->info->command, execution->limit, call->arguments, call->count, to);
    /* A refused command, and a script that failed with -OOM or -NOSCRIPT before any write, can be
     * sent again. */
    if (!kv_is_aborted(kv) &&
        (!kv->scripting.refused || kv->scripting.wrote || to->data[before] != '-'))
        kv_sessions_keep(&kv->sessions, session, call->serial, to->data + before,
                         to->size - before);
    kv_note_work(kv, to->size - before);
    buffer_deinit(&unheard);
}

void kv_execute_do(struct execution *execution)
{
    struct kv *kv = execution->kv;
    struct buffer *answer = execution->answer;
    struct kv_do call;
    const char *error = kv_do_parse(execution->arguments, execution->count, &call);
    if (error != NULL) {
        value_error(answer, "%s", error);
        return;
    }
    if (!kv_command_takes(call.info, call.count)) {
        value_error(answer, "ERR wrong number of arguments for '%s' command", call.info->name);
        return;
    }
    /* An older server rejects an unknown command without touching the session. */
    if (!kv_knows(kv, call.info->level, answer))
        return;
    struct kv_session *session = kv_session_use(kv, call.session, call.serial, answer);
    if (session == NULL)
        return;
    if (!answer_again(session, call.serial, answer))
        execute_first(execution, &call, session);
}
