/* permanent.c - see permanent.h. */
#include "tools/raftctl/permanent.h"

#include <string.h>

bool refusal_is_permanent(const char *text)
{
    static const char *const causes[] = {"WRONGPASS",
                                         "NOAUTH",
                                         "NOPERM",
                                         "before AUTH",
                                         "ERR unknown command",
                                         "ERR wrong number of arguments",
                                         "certificate"};
    for (size_t i = 0; i < ARRAY_LENGTH(causes); i++) {
        if (strstr(text, causes[i]) != NULL)
            return true;
    }
    return false;
}

/* One server's refusal proves nothing: it may not have applied the user yet. Nor do the others'
 * while there is a leader that accepts raftctl. */
const struct target *refused_by_majority(const struct raftctl *raftctl)
{
    const struct target *refuser = NULL;
    u32 count = 0;
    for (u32 i = 0; i < raftctl->target_count; i++) {
        const struct target *target = &raftctl->targets[i];
        if (target->refuses && refusal_is_permanent(target->trouble)) {
            refuser = target;
            count++;
        }
    }
    return count * 2 > raftctl->target_count && ask_leader(raftctl) == NULL ? refuser : NULL;
}

static bool is_transient(const struct raftctl *raftctl, const struct error *error)
{
    if (error->code == ERROR_UNAVAILABLE)
        return ask_leader(raftctl) == NULL || !refusal_is_permanent(error->text);
    return error->code == ERROR_NO_SPACE || error->code == ERROR_SYSTEM;
}

enum error_code tolerate_if_transient(const struct raftctl *raftctl, struct error *error)
{
    const struct target *refuser = refused_by_majority(raftctl);
    if (refuser != NULL)
        return error_set(error, ERROR_UNAVAILABLE,
                         "%s refuses raftctl (%s): restart it with valid credentials",
                         refuser->address, refuser->trouble);
    if (error->code == ERROR_CORRUPT || error->code == ERROR_MISMATCH)
        return error_add(error, "giving up (after an upgrade, restart with the new raftctl)");
    if (!is_transient(raftctl, error))
        return error_add(error, "giving up");
    error_print("raftctl", error);
    error_clear(error);
    return ERROR_NONE;
}
