/* host_names.c - see host_names.h. */
#include "tools/lib/explain/host_names.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>

#include "common/address.h"
#include "server/status/health.h"

static bool any_is_on_loopback(const struct raftctl *raftctl)
{
    for (u32 i = 0; i < raftctl->target_count; i++) {
        const char *health = raftctl->targets[i].health;
        if (health != NULL && strstr(health, HEALTH_ON_LOOPBACK) != NULL)
            return true;
    }
    return false;
}

void host_names_explain(const struct raftctl *raftctl, const struct target *target,
                        struct reasons *reasons)
{
    server_id id = target_known_id(target);
    const char *bind = raftctl->settings.values.client_bind;
    if (strstr(target->trouble, strerror(ECONNREFUSED)) == NULL || address_is_ip(target->address) ||
        address_is_loopback(target->address) || (bind != NULL && bind[0] != '\0'))
        return;
    bool is_likely = any_is_on_loopback(raftctl);
    for (u32 i = 0; is_likely && i < reasons->count; i++) {
        struct reason *silence = &reasons->list[i];
        if (silence->kind != REASON_SILENT || silence->server != id)
            continue;
        (void)snprintf(silence->check, sizeof(silence->check), "address");
        silence->step[0] = '\0';
    }
    (void)reasons_add(reasons, REASON_HOST_NAME, id,
                      "if it is running, it listens on loopback or on an earlier address of its "
                      "name: see its log, or " HEALTH_SET_BIND " and restart it");
}
