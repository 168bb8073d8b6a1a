/* control.c - passes each control message from a peer to the module that owns its type. */
#include "server/clients/push/control.h"
#include "server/clients/commands/fan_out.h"
#include "server/clients/port/port.h"
#include "server/clients/requests/master_switch.h"
#include "server/clients/requests/peer_health.h"

void control_take(struct clients *clients, const struct kv_argument *message)
{
    if (message->size == 0)
        return;
    switch ((enum control_type)message->data[0]) {
    case CONTROL_CENSUS_CHANGES:
    case CONTROL_CENSUS_ALL:
    case CONTROL_CENSUS_REQUEST:
        census_take(&clients->feeds.census, message);
        break;
    case CONTROL_FAN_OUT_REQUEST:
    case CONTROL_FAN_OUT_RESULT:
        fan_out_take(clients, message);
        break;
    case CONTROL_HEALTH:
        peer_health_take(clients, message);
        break;
    case CONTROL_SILENT:
        peer_health_take_silent(clients, message);
        break;
    case CONTROL_RELEASE:
        master_switch_take(clients, message);
        break;
    }
}
