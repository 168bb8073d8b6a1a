/* parked.c - see parked.h. */
#include "server/replica/commands/parked.h"

void parked_put(struct command_list *parked, struct command *command)
{
    struct command_list one = {0};
    command_list_put(&one, command);
    command_list_merge(parked, &one);
}

const struct command *parked_oldest(const struct command_list *parked)
{
    const struct command *oldest = parked->first;
    while (oldest != NULL && oldest->is_patient && oldest->again)
        oldest = oldest->next;
    return oldest;
}

u64 parked_until_ns(const struct command_list *parked, u64 wait_ns)
{
    const struct command *oldest = parked_oldest(parked);
    return oldest != NULL ? oldest->arrived_ns + wait_ns : UINT64_MAX;
}

void parked_set_aside(struct command_list *parked, struct command_list *patient)
{
    struct command_list first = {0};
    for (const struct command *oldest = parked_oldest(parked); parked->first != oldest;)
        command_list_put(&first, command_list_take(parked));
    command_list_merge(patient, &first);
}

struct command *parked_expired(struct command_list *parked, u64 wait_ns, u64 now_ns)
{
    ASSERT(parked->first == parked_oldest(parked));
    return parked->first != NULL && now_ns >= parked->first->arrived_ns + wait_ns
               ? command_list_take(parked)
               : NULL;
}
