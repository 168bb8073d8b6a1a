/* addresses.c - see addresses.h. */
#include "server/rules/membership/addresses.h"

#include <string.h>

#include "common/crc32c.h"

u32 addresses_crc(server_id id, const char *peer_address)
{
    u8 number[sizeof(u32)];
    store_u32(number, id);
    u32 crc = crc32c(crc32c(0, number, sizeof(number)), peer_address, strlen(peer_address));
    return crc != 0 ? crc : 1;
}

/* 0 if the configuration does not list the server. */
static u32 crc_in(const struct configuration *configuration, server_id id)
{
    const struct member *member = configuration_member(configuration, id);
    return member != NULL ? addresses_crc(id, member->peer_address) : 0;
}

static bool list_has(const struct address_list *list, u32 crc)
{
    for (u32 i = 0; i < list->count; i++) {
        if (list->crcs[i] == crc)
            return true;
    }
    return false;
}

static void list_add(struct address_list *list, u32 crc)
{
    if (crc != 0 && list->count < ADDRESS_LIST_MAX && !list_has(list, crc))
        list->crcs[list->count++] = crc;
}

struct address_list addresses_show(const struct address_book *book, const struct origin *own,
                                   const char *own_address, server_id to)
{
    const struct configuration *members = book->logged->count > 0 ? book->logged : book->lines;
    struct address_list list = {.prefers_lines = !addresses_may_dial_logged(book, own)};
    list_add(&list, addresses_crc(book->self, own_address));
    list_add(&list, crc_in(members, to));
    list_add(&list, crc_in(members, book->self));
    for (u32 p = 0; p < members->count; p++)
        list_add(&list, crc_in(members, members->members[p].id));
    return list;
}

/* Whether this server dialled the peer's line, and that did not lead to some other host. */
static bool answered_at_its_line(const struct address_book *book, const struct introduction *from)
{
    u32 line = crc_in(book->lines, from->peer);
    return line != 0 && from->dialled_crc == line &&
           (from->dialled_ip || (from->addresses.count > 0 && from->addresses.crcs[0] == line));
}

bool addresses_allow_join(const struct address_book *book, const struct origin *own,
                          const struct introduction *from)
{
    if (!own->automatic)
        return true;
    for (u32 p = 0; p < book->lines->count; p++) {
        const struct member *line = &book->lines->members[p];
        if (list_has(&from->addresses, addresses_crc(line->id, line->peer_address)))
            return true;
    }
    return answered_at_its_line(book, from);
}

static bool line_is_logged(const struct address_book *book, server_id id)
{
    const struct member *line = configuration_member(book->lines, id);
    const struct member *logged = configuration_member(book->logged, id);
    return line != NULL && logged != NULL && strcmp(line->peer_address, logged->peer_address) == 0;
}

bool addresses_are_unmatched(const struct address_book *book)
{
    bool has_peer = false;
    bool has_peer_line = false;
    for (u32 p = 0; p < book->logged->count; p++) {
        server_id id = book->logged->members[p].id;
        if (line_is_logged(book, id))
            return false;
        has_peer |= id != book->self;
        has_peer_line |= id != book->self && configuration_member(book->lines, id) != NULL;
    }
    /* A new member's log begins with configurations from before its lines. */
    bool is_member = configuration_member(book->logged, book->self) != NULL;
    return has_peer_line || (has_peer && is_member && !book->roams);
}

bool addresses_may_dial_logged(const struct address_book *book, const struct origin *own)
{
    return !own->relocated && !addresses_are_unmatched(book);
}

bool addresses_must_relocate_alone(const struct address_book *book, const struct origin *own)
{
    int position = configuration_position(book->logged, book->self);
    return !own->relocated && addresses_are_unmatched(book) && position >= 0 &&
           book->logged->voters == (member_set)1 << position;
}

bool addresses_must_relocate(const struct address_book *book, const struct origin *own,
                             const struct introduction *from)
{
    if (own->relocated || !answered_at_its_line(book, from))
        return false;
    /* An empty or late server gets its log from such a peer, with some lines matching. */
    return addresses_are_unmatched(book) ||
           (from->addresses.prefers_lines && !line_is_logged(book, book->self));
}

bool addresses_are_recorded(const struct address_book *book)
{
    for (u32 p = 0; p < book->logged->count; p++) {
        if (!line_is_logged(book, book->logged->members[p].id))
            return false;
    }
    return book->logged->count > 0;
}
