/* info.c - reads what servers have answered. Asks nobody. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "common/memory.h"
#include "tools/lib/explain/info.h"

void target_take_info(struct target *target, const char *text)
{
    char state[WORD_SIZE];
    target->info = memory_copy_string(text);
    target->trouble[0] = '\0';
    (void)snprintf(target->state, sizeof(target->state), "%.15s",
                   info_value(target, "raft_state", state));
    target->answered_id = (server_id)info_number(target, "raft_id");
    target->term = info_number(target, "raft_current_term");
    target->commit = info_number(target, "raft_commit_index");
    target->leader = (server_id)info_number(target, "raft_leader_id");
}

const char *info_value(const struct target *target, const char *key, char value[WORD_SIZE])
{
    value[0] = '\0';
    size_t key_size = strlen(key);
    for (const char *line = target->info; line != NULL && *line != '\0';) {
        size_t size = strcspn(line, "\r\n");
        if (size > key_size && memcmp(line, key, key_size) == 0 && line[key_size] == ':') {
            (void)snprintf(value, WORD_SIZE, "%.*s", (int)(size - key_size - 1),
                           line + key_size + 1);
            return value;
        }
        line += size;
        line += strspn(line, "\r\n");
    }
    return value;
}

u64 info_number(const struct target *target, const char *key)
{
    char value[WORD_SIZE];
    return strtoull(info_value(target, key, value), NULL, 10);
}

bool field_number(const char *value, const char *name, u64 *number)
{
    size_t size = strlen(name);
    for (const char *at = value; at != NULL; at = strchr(at, ',')) {
        at += *at == ',';
        if (strncmp(at, name, size) == 0 && at[size] == '=') {
            *number = strtoull(at + size + 1, NULL, 10);
            return true;
        }
    }
    return false;
}

const struct target *ask_leader(const struct raftctl *raftctl)
{
    const struct target *leader = NULL;
    /* A deposed leader may not know it yet: the newest term counts. */
    for (u32 i = 0; i < raftctl->target_count; i++) {
        const struct target *target = &raftctl->targets[i];
        if (target_is_valid(target) && strcmp(target->state, "leader") == 0 &&
            (leader == NULL || target->term > leader->term))
            leader = target;
    }
    return leader;
}

bool target_is_valid(const struct target *target)
{
    return target->info != NULL && target->trouble[0] == '\0';
}

server_id target_known_id(const struct target *target)
{
    if (target->id != 0)
        return target->id;
    return target->told_id != 0 ? target->told_id : target->answered_id;
}

bool target_would_vote(const struct target *voter, const struct target *candidate)
{
    u64 own_term = info_number(voter, "raft_last_term");
    u64 term = info_number(candidate, "raft_last_term");
    if (term != own_term)
        return term > own_term;
    return info_number(candidate, "raft_last_index") >= info_number(voter, "raft_last_index");
}

void targets_forget(struct raftctl *raftctl)
{
    for (u32 i = 0; i < raftctl->target_count; i++) {
        struct target *target = &raftctl->targets[i];
        memory_free(target->info);
        memory_free(target->health);
        memory_free(target->faults);
        target->info = target->health = target->faults = NULL;
    }
}
