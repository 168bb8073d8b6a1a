/* member_commands.c - RAFT.MEMBER: orders to change who the members are
 * (rules/membership/membership.h).
 *
 * What kind an argument is shows by itself: a number is a server, what has a colon is an address,
 * the peers' before the clients', and a word is an option. */
#include <strings.h>

#include "common/address.h"
#include "common/text.h"
#include "server/clients/commands/commands.h"
#include "server/rules/membership/membership.h"

struct member_word {
    const char *word;
    enum membership_kind kind;
    u32 servers_min;
    u32 servers_max;
    u32 addresses_min;
    u32 addresses_max;
    bool may_force;
    const char *takes;
};

#define ADDRESS_WORDS "host:port [host:port for clients]"
#define OPTION_WORDS  "[FORCE] [SETTLE-DISPUTE]"

static const struct member_word member_words[] = {
    {"ADD", MEMBERSHIP_ADD, 0, 1, 1, 2, true, "[server] " ADDRESS_WORDS " [LEARNER] [FORCE]"},
    {"REMOVE", MEMBERSHIP_REMOVE, 1, 1, 0, 0, true, "server " OPTION_WORDS},
    {"PROMOTE", MEMBERSHIP_PROMOTE, 1, 1, 0, 0, true, "server " OPTION_WORDS},
    {"DEMOTE", MEMBERSHIP_DEMOTE, 1, 1, 0, 0, true, "server " OPTION_WORDS},
    {"REPLACE", MEMBERSHIP_REPLACE, 1, 2, 0, 2, true,
     "server [next server] [" ADDRESS_WORDS "] " OPTION_WORDS},
    {"SET", MEMBERSHIP_SET, 1, SERVERS_MAX, 0, 0, true, "server... " OPTION_WORDS},
    {"MOVE", MEMBERSHIP_MOVE, 1, 1, 1, 2, false, "server " ADDRESS_WORDS},
};

/* The arguments behind the subcommand, by kind. */
struct member_arguments {
    u32 server_count;
    server_id servers[SERVERS_MAX];
    u32 address_count;
    char addresses[2][ADDRESS_SIZE];
    bool learner;
    bool force;
    bool settles_dispute;
};

static bool take_argument(const struct member_word *word, const struct kv_argument *argument,
                          struct member_arguments *taken)
{
    u64 number;
    char text[ADDRESS_SIZE];
    if (argument_number(argument, &number)) {
        if (number == 0 || number > UINT32_MAX || taken->server_count == word->servers_max)
            return false;
        taken->servers[taken->server_count++] = (server_id)number;
        return true;
    }
    if (!argument_text(argument, text, sizeof(text)))
        return false;
    if (strchr(text, ':') == NULL) {
        bool learner = word->kind == MEMBERSHIP_ADD && strcasecmp(text, "LEARNER") == 0;
        bool force = word->may_force && strcasecmp(text, "FORCE") == 0;
        bool settles = word->may_force && word->kind != MEMBERSHIP_ADD &&
                       strcasecmp(text, "SETTLE-DISPUTE") == 0;
        taken->settles_dispute |= settles;
        taken->learner |= learner;
        taken->force |= force;
        return learner || force || settles;
    }
    if (taken->address_count == word->addresses_max)
        return false;
    memcpy(taken->addresses[taken->address_count++], text, sizeof(text));
    return true;
}

static struct membership_order order_of(const struct member_word *word,
                                        const struct member_arguments *taken)
{
    struct membership_order order = {.kind = word->kind, .server = taken->servers[0]};
    order.learner = taken->learner;
    order.force = taken->force;
    order.settles_dispute = taken->settles_dispute;
    if (word->kind == MEMBERSHIP_REPLACE) {
        order.replaced = taken->servers[0];
        order.server = taken->servers[1];
    }
    if (word->kind == MEMBERSHIP_SET) {
        order.server = SERVER_NONE;
        order.voter_count = taken->server_count;
        memcpy(order.voters, taken->servers, sizeof(order.voters));
    }
    memcpy(order.peer_address, taken->addresses[0], ADDRESS_SIZE);
    memcpy(order.client_address, taken->addresses[1], ADDRESS_SIZE);
    return order;
}

static void change_members(struct call *call, const struct member_word *word)
{
    struct member_arguments taken = {0};
    bool sound = true;
    for (u32 i = 2; i < call->count && sound; i++)
        sound = take_argument(word, &call->arguments[i], &taken);
    if (!sound || taken.server_count < word->servers_min ||
        taken.address_count < word->addresses_min) {
        reply_error(&call->reply, "ERR RAFT.MEMBER %s takes %s", word->word, word->takes);
        return;
    }
    if (!text_is_plain_word(taken.addresses[0]) || !text_is_plain_word(taken.addresses[1])) {
        reply_error(&call->reply, "ERR an address " TEXT_PLAIN_WORD_RULE);
        return;
    }
    for (u32 i = 0; i < taken.address_count; i++) {
        if (!address_is_valid(taken.addresses[i])) {
            reply_error(&call->reply, "ERR '%s' " ADDRESS_RULE, taken.addresses[i]);
            return;
        }
    }
    struct membership_order order = order_of(word, &taken);
    if (order.kind == MEMBERSHIP_REPLACE && order.server == order.replaced) {
        reply_error(&call->reply, "ERR RAFT.MEMBER REPLACE: a server cannot replace itself");
        return;
    }
    struct error error;
    if (address_replace_wildcards(order.peer_address, order.client_address, ADDRESS_SIZE, &error) !=
        ERROR_NONE) {
        reply_error(&call->reply, "ERR %s", error.text);
        return;
    }
    call_submit(
        call, (struct submission){.class = COMMAND_TRANSFER, .body = command_member_body(&order)});
}

static void readmit(struct call *call)
{
    u64 target = SERVER_NONE;
    if (call->count != 3) {
        call_wrong_arity(call, "raft.member|readmit");
        return;
    }
    if (!argument_number(&call->arguments[2], &target) || target == 0 || target > UINT32_MAX) {
        reply_error(&call->reply, "ERR RAFT.MEMBER READMIT takes a server ID");
        return;
    }
    call_submit(call, (struct submission){.class = COMMAND_TRANSFER,
                                          .body = command_readmit_body((server_id)target)});
}

void command_run_member(struct call *call)
{
    if (kv_word_is(&call->arguments[1], "readmit")) {
        readmit(call);
        return;
    }
    char text[16];
    bool whole = argument_text(&call->arguments[1], text, sizeof(text));
    for (size_t i = 0; whole && i < ARRAY_LENGTH(member_words); i++) {
        if (strcasecmp(text, member_words[i].word) == 0) {
            change_members(call, &member_words[i]);
            return;
        }
    }
    reply_error(&call->reply, "ERR unknown subcommand of RAFT.MEMBER: expected ADD, REMOVE, "
                              "PROMOTE, DEMOTE, REPLACE, SET, MOVE or READMIT");
}
