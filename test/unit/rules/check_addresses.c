/* check_addresses.c - which cluster an empty server joins, and where a copy may dial. */
#include <stdio.h>

#include "server/rules/membership/addresses.h"
#include "test/unit/support/unit.h"

static const struct origin automatic = {.automatic = true};
static const struct origin relocated = {.relocated = true};

/* One letter for each of the servers 1, 2, ...: the domain of its host, or '-' if it is absent. */
static struct configuration hosts(const char *domains)
{
    struct configuration members = {0};
    for (server_id id = 1; domains[id - 1] != '\0'; id++) {
        char address[ADDRESS_SIZE];
        struct error error;
        (void)snprintf(address, sizeof(address), "db-%u.%c:7001", id, domains[id - 1]);
        if (domains[id - 1] != '-')
            ck_assert_int_eq(configuration_add(&members, id, address, "", &error), ERROR_NONE);
    }
    return members;
}

/* Server 1's. Valid until the next call. */
static const struct address_book *book(const char *lines, const char *logged)
{
    static struct configuration sources[2];
    static const struct address_book own = {1, &sources[0], &sources[1], false};
    sources[0] = hosts(lines);
    sources[1] = hosts(logged);
    return &own;
}

/* The handshake of server 2 with server 1. */
static struct introduction peer(const char *lines, const char *logged, const struct origin *origin,
                                const char *dialled)
{
    const struct configuration sources[] = {hosts(lines), hosts(logged)};
    const struct address_book its = {2, &sources[0], &sources[1], false};
    const char *address = configuration_member(&sources[0], 2)->peer_address;
    return (struct introduction){.peer = 2,
                                 .addresses = addresses_show(&its, origin, address, 1),
                                 .dialled_crc = dialled != NULL ? addresses_crc(2, dialled) : 0};
}

static bool joins(const char *lines, const char *peer_lines, const char *peer_log)
{
    const struct introduction from = peer(peer_lines, peer_log, &automatic, NULL);
    return addresses_allow_join(book(lines, ""), &automatic, &from);
}

START_TEST(addresses_allow_join__needs_one_common_address)
{
    ck_assert(joins("ppp", "ppp", "ppp"));
    ck_assert(!joins("sss", "ppp", "ppp"));
    ck_assert(joins("pss", "ppp", "ppp"));  /* the cluster lists it at its own address */
    ck_assert(joins("sn", "pnp", "ppp"));   /* the peer has moved, and advertises that */
    ck_assert(joins("sp", "pnp", "ppp"));   /* the peer is behind NAT */
    ck_assert(joins("ssp", "ppp", "ppp"));  /* only a third server is spelled alike */
    ck_assert(joins("pss", "ppp", ""));     /* the peer has no log yet */
    ck_assert(!joins("pss", "pnn", "nnn")); /* otherwise its lines for others do not count */
    ck_assert(joins("ps", "pppppppppppp", "pppppppppppp"));
}
END_TEST

START_TEST(addresses_allow_join__believes_a_dialled_ip_address_but_no_name)
{
    struct introduction from = peer("ppp", "ppp", &automatic, "db-2.s:7001");
    ck_assert(!addresses_allow_join(book("sss", ""), &automatic, &from));
    from.dialled_ip = true;
    ck_assert(addresses_allow_join(book("sss", ""), &automatic, &from));
    ck_assert(!addresses_allow_join(book("sts", ""), &automatic, &from));
}
END_TEST

START_TEST(addresses_allow_join__a_stranger_only_when_told_to)
{
    struct introduction from = peer("ppp", "ppp", &automatic, NULL);
    ck_assert(addresses_allow_join(book("sss", ""), &(struct origin){0}, &from));
    from.addresses.count = 0;
    ck_assert(!addresses_allow_join(book("sss", ""), &automatic, &from));
}
END_TEST

START_TEST(addresses_may_dial_logged__only_if_a_line_matches)
{
    ck_assert(!addresses_may_dial_logged(book("ddd", "ppp"), &automatic));
    ck_assert(!addresses_may_dial_logged(book("d", "ppp"), &automatic));
    ck_assert(addresses_may_dial_logged(book("ddp", "ppp"), &automatic));
    ck_assert(addresses_may_dial_logged(book("pdd", "ppp"), &automatic));
    ck_assert(addresses_may_dial_logged(book("ddd", ""), &automatic));
    ck_assert(addresses_may_dial_logged(book("d", "p"), &automatic));
    ck_assert(addresses_may_dial_logged(book("d", "-pp"), &automatic)); /* it is catching up */
    ck_assert(!addresses_may_dial_logged(book("ddd", "ddp"), &relocated));
}
END_TEST

START_TEST(addresses_may_dial_logged__a_roaming_server_without_peer_lines)
{
    struct address_book roaming = *book("d", "ppp");
    roaming.roams = true;
    ck_assert(addresses_may_dial_logged(&roaming, &automatic));
    roaming.lines = book("ddd", "ppp")->lines;
    ck_assert(!addresses_may_dial_logged(&roaming, &automatic));
}
END_TEST

START_TEST(addresses_must_relocate_alone__only_as_the_sole_voter)
{
    struct configuration logged = hosts("pp");
    struct address_book copy = *book("dd", "");
    copy.logged = &logged;
    ck_assert(!addresses_must_relocate_alone(&copy, &automatic));
    logged.voters = 1;
    ck_assert(addresses_must_relocate_alone(&copy, &automatic));
    copy.lines = book("dp", "")->lines;
    ck_assert(!addresses_must_relocate_alone(&copy, &automatic));
}
END_TEST

static bool relocates(const char *lines, const char *logged, struct introduction from)
{
    return addresses_must_relocate(book(lines, logged), &automatic, &from);
}

START_TEST(addresses_must_relocate__after_reaching_a_peer_at_its_line)
{
    const char *line = "db-2.d:7001";
    ck_assert(relocates("ddd", "ppp", peer("ddd", "ppp", &automatic, line)));
    ck_assert(!relocates("ddd", "ppp", peer("ddd", "ppp", &automatic, NULL)));
    ck_assert(!relocates("ddd", "ppp", peer("ddd", "ppp", &automatic, "db-2.p:7001")));
    ck_assert(!relocates("ddd", "ppp", peer("ppp", "ppp", &automatic, line))); /* an alias */
    ck_assert(!relocates("ddd", "pdp", peer("ddd", "pdp", &automatic, line))); /* one by one */
}
END_TEST

START_TEST(addresses_must_relocate__follows_a_peer_until_its_own_line_is_logged)
{
    const char *line = "db-2.d:7001";
    ck_assert(relocates("ddd", "", peer("ddd", "ppp", &automatic, line)));
    ck_assert(relocates("ddd", "pdp", peer("ddd", "pdp", &relocated, line)));
    ck_assert(!relocates("ddd", "ddp", peer("ddd", "ddp", &relocated, line)));
    ck_assert(!relocates("ddd", "", peer("ddd", "ddd", &automatic, line)));
}
END_TEST

START_TEST(addresses_are_recorded__needs_a_matching_line_for_every_member)
{
    ck_assert(addresses_are_recorded(book("ddd", "ddd")));
    ck_assert(addresses_are_recorded(book("ddd", "dd")));
    ck_assert(!addresses_are_recorded(book("ddd", "ddp")));
    ck_assert(!addresses_are_recorded(book("dd", "ddp")));
    ck_assert(!addresses_are_recorded(book("ddd", "")));
}
END_TEST

UNIT_MAIN("addresses")
