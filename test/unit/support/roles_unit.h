/* roles_unit.h - what server/rules/ stages, as a literal picture.
 *
 *     lead(3, "1 1", 2);
 *     ...
 *     CK_STAGED("early append>2:2-3, vote-reply>3");
 *
 * First those that may go before the sync ("early"), then the others; of an AppendEntries also
 * which entries it carries. Server 1 is the one that speaks. */
#ifndef MAILRAFT_TEST_UNIT_ROLES_UNIT_H
#define MAILRAFT_TEST_UNIT_ROLES_UNIT_H

#include "server/mail/transport.h"
#include "test/unit/support/leader_unit.h"

UNIT_HELPER struct outbox outbox;
UNIT_HELPER struct message newest; /* of the messages in the last picture; its spans are gone */

UNIT_HELPER void describe(char *text, size_t size, const char *how, struct outbox_item *item)
{
    size_t used = strlen(text);
    const struct message *message = &item->message;
    (void)snprintf(text + used, size - used, "%s%s%s>%u", used == 0 ? "" : ", ", how,
                   message_kind_word(message->kind), message->to);
    used = strlen(text);
    const struct append_request *append = &message->as.append_request;
    if (message->kind == MESSAGE_APPEND_ENTRIES && append->count > 0)
        (void)snprintf(text + used, size - used, ":%llu-%llu",
                       (unsigned long long)append->prev.index + 1,
                       (unsigned long long)append->prev.index + append->count);
    newest = *message;
    outbox_item_destroy(item);
}

/* What is staged, which is gone afterwards. */
UNIT_HELPER const char *staged(void)
{
    static char text[1024];
    struct outbox_item *item;
    text[0] = '\0';
    while ((item = outbox_take_early(&outbox)) != NULL)
        describe(text, sizeof(text), "early ", item);
    while ((item = outbox_take(&outbox)) != NULL)
        describe(text, sizeof(text), "", item);
    return text;
}

#define CK_STAGED(wanted) ck_assert_str_eq(staged(), (wanted))

#endif
