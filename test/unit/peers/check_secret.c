/* check_secret.c - proofs between servers: of what they are, and that none serves twice. */
#include "server/peers/secret.h"

#include <string.h>

#include "test/unit/support/unit.h"

START_TEST(proof__of_one_hello_to_one_challenge)
{
    struct peer_secrets secrets = {0};
    struct peer_secrets others = {0};
    struct hello hello = {
        .cluster_id = "c", .from = 1, .to = 2, .directory_id = 3, .start_count = 4};
    u8 challenge[CHALLENGE_SIZE];
    u8 another[CHALLENGE_SIZE];
    ck_assert(peer_secrets_add(&secrets, "old"));
    ck_assert(peer_secrets_add(&secrets, "new"));
    ck_assert(!peer_secrets_add(&secrets, "third"));
    ck_assert(peer_secrets_add(&others, "other"));
    challenge_make(challenge);
    challenge_make(another);
    challenge_make(hello.challenge);
    ck_assert(memcmp(challenge, another, sizeof(challenge)) != 0);
    ck_assert_ptr_null(secret_proved(&secrets, false, &hello, challenge));
    for (u32 i = 0; i < 2; i++) {
        secret_prove(&secrets.keys[i], false, &hello, challenge);
        ck_assert_ptr_eq(secret_proved(&secrets, false, &hello, challenge), &secrets.keys[i]);
    }
    ck_assert_ptr_null(secret_proved(&others, false, &hello, challenge));
    ck_assert_ptr_null(secret_proved(&secrets, false, &hello, another));
    ck_assert_ptr_null(secret_proved(&secrets, true, &hello, challenge)); /* it is no answer */
    struct hello changed = hello;
    changed.from = 5;
    ck_assert_ptr_null(secret_proved(&secrets, false, &changed, challenge));
    changed = hello;
    changed.directory_id++;
    ck_assert_ptr_null(secret_proved(&secrets, false, &changed, challenge));
}
END_TEST

START_TEST(hello__has_room_for_all_of_it)
{
    struct hello hello = {.from = UINT32_MAX,
                          .to = UINT32_MAX,
                          .directory_id = UINT64_MAX,
                          .start_count = UINT64_MAX,
                          .seed_crc = UINT32_MAX,
                          .non_voter = true,
                          .incarnation = UINT64_MAX,
                          .feature = UINT32_MAX,
                          .readmitted = MESSAGE_NUMBER_MAX,
                          .joined_through = UINT64_MAX,
                          .version_min = 1,
                          .version_max = UINT32_MAX,
                          .version = UINT32_MAX,
                          .limits = {UINT64_MAX, UINT64_MAX, UINT64_MAX, UINT64_MAX}};
    struct frame_head head;
    struct hello got;
    struct error error;
    memset(hello.cluster_id, 'c', sizeof(hello.cluster_id) - 1);
    memset(hello.starts, 0xff, sizeof(hello.starts));
    memset(hello.refusal, 'r', sizeof(hello.refusal) - 1);
    memset(hello.challenge, 0xff, sizeof(hello.challenge));
    memset(hello.proof.bytes, 0xff, sizeof(hello.proof.bytes));
    hello_encode(&hello, true, &head);
    ck_assert_uint_le(head.size, HELLO_FRAME_MAX);
    ck_assert_int_eq(hello_decode(head.bytes, head.size, true, &got, &error), ERROR_NONE);
    ck_assert(digest_equal(&got.proof, &hello.proof));
    ck_assert(memcmp(got.challenge, hello.challenge, sizeof(got.challenge)) == 0);
}
END_TEST

UNIT_MAIN("secret")
