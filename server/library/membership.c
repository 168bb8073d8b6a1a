/* membership.c - membership changes through a running server. See mailraft.h. */
#include <stdio.h>

#include "common/address.h"
#include "common/text.h"
#include "server/library/misuse.h"

enum mailraft_result server_change_members(struct mailraft *server,
                                           const struct membership_order *order,
                                           struct mailraft_error *error)
{
    return server_request(server, COMMAND_TRANSFER, command_member_body(order), NULL, error);
}

/* Submits an order for a new server, whose `address` is "PEER" or "PEER,CLIENT". */
static enum mailraft_result admit(struct mailraft *server, struct membership_order *order,
                                  const char *address, struct mailraft_error *error)
{
    if (misuse_server(server, error) || MISUSE_NULL(address, error))
        return MAILRAFT_MISUSE;
    /* A custom transport may have commas in its host names. */
    const char *comma = strchr(address + strcspn(address, ":"), ',');
    const char *client = comma != NULL ? comma + 1 : "";
    size_t size = comma != NULL ? (size_t)(comma - address) : strlen(address);
    if (size >= ADDRESS_SIZE || strlen(client) >= ADDRESS_SIZE)
        return error_say(error, MAILRAFT_WRONG, "an address has at most %d bytes",
                         ADDRESS_SIZE - 1);
    if (text_has_controls(address))
        return error_say(error, MAILRAFT_WRONG, "an address must not contain control characters");
    (void)snprintf(order->peer_address, ADDRESS_SIZE, "%.*s", (int)size, address);
    (void)snprintf(order->client_address, ADDRESS_SIZE, "%s", client);
    if (!address_is_valid(order->peer_address) || (comma != NULL && !address_is_valid(client)))
        return error_say(error, MAILRAFT_WRONG, "\"%s\" " ADDRESS_RULE, address);
    return server_change_members(server, order, error);
}

enum mailraft_result mailraft_add(struct mailraft *server, uint32_t id, const char *address,
                                  struct mailraft_error *error)
{
    struct membership_order order = {.kind = MEMBERSHIP_ADD, .server = id};
    return admit(server, &order, address, error);
}

enum mailraft_result mailraft_add_learner(struct mailraft *server, uint32_t id, const char *address,
                                          struct mailraft_error *error)
{
    struct membership_order order = {.kind = MEMBERSHIP_ADD, .server = id, .learner = true};
    return admit(server, &order, address, error);
}

enum mailraft_result mailraft_replace(struct mailraft *server, uint32_t old_id, uint32_t new_id,
                                      const char *address, struct mailraft_error *error)
{
    struct membership_order order = {
        .kind = MEMBERSHIP_REPLACE, .server = new_id, .replaced = old_id};
    if (old_id == SERVER_NONE || new_id == SERVER_NONE || old_id == new_id)
        return error_say(
            error, MAILRAFT_WRONG,
            "expected two different server IDs from 1 up; to keep an ID, use mailraft_readmit");
    return admit(server, &order, address, error);
}

static enum mailraft_result change_member(struct mailraft *server, struct membership_order order,
                                          struct mailraft_error *error)
{
    if (misuse_server(server, error))
        return MAILRAFT_MISUSE;
    if (order.server == SERVER_NONE)
        return error_say(error, MAILRAFT_REFUSED, "server IDs start at 1");
    return server_change_members(server, &order, error);
}

enum mailraft_result mailraft_promote(struct mailraft *server, uint32_t id,
                                      struct mailraft_error *error)
{
    const struct membership_order order = {.kind = MEMBERSHIP_PROMOTE, .server = id};
    return change_member(server, order, error);
}

enum mailraft_result mailraft_remove(struct mailraft *server, uint32_t id,
                                     struct mailraft_error *error)
{
    const struct membership_order order = {.kind = MEMBERSHIP_REMOVE, .server = id};
    return change_member(server, order, error);
}

enum mailraft_result mailraft_remove_in_dispute(struct mailraft *server, uint32_t id,
                                                struct mailraft_error *error)
{
    const struct membership_order order = {
        .kind = MEMBERSHIP_REMOVE, .server = id, .settles_dispute = true};
    return change_member(server, order, error);
}

enum mailraft_result mailraft_readmit(struct mailraft *server, uint32_t id,
                                      struct mailraft_error *error)
{
    if (misuse_server(server, error))
        return MAILRAFT_MISUSE;
    if (id == SERVER_NONE)
        return error_say(error, MAILRAFT_REFUSED, "server IDs start at 1");
    return server_request(server, COMMAND_TRANSFER, command_readmit_body(id), NULL, error);
}
