/* check_client_ids.c - tests of server/clients/commands/client_ids.c. */
#include "server/clients/commands/client_ids.h"

#include "test/unit/support/unit.h"

START_TEST(first__names_its_server_and_fits_a_signed_integer)
{
    static const server_id servers[] = {1, 2, 8999, 9000, 9001, UINT32_MAX};
    for (size_t i = 0; i < ARRAY_LENGTH(servers); i++) {
        u64 id = client_id_next(client_id_first(servers[i], UINT64_MAX));
        ck_assert_uint_eq(client_id_server(id), servers[i]);
        ck_assert_uint_lt(id, UINT64_C(1) << (servers[i] <= 9000 ? 53 : 63));
    }
}
END_TEST

START_TEST(next__stays_in_the_range)
{
    ck_assert_uint_eq(client_id_next(2999999999999), 2000000000001);
    ck_assert_uint_eq(client_id_next(client_id_first(9001, 0) - 1), client_id_first(9000, 1));
}
END_TEST

START_TEST(server__none_for_foreign_ids)
{
    ck_assert_uint_eq(client_id_server(7), SERVER_NONE);
    ck_assert_uint_eq(client_id_server(UINT64_MAX), SERVER_NONE);
}
END_TEST

UNIT_MAIN("client_ids")
