/* check_sha256.c - the digests against published values. */
#include "common/sha256.h"

#include <string.h>

#include "test/unit/support/unit.h"

static void assert_digest(struct digest digest, const char *text)
{
    char formatted[SHA256_TEXT_SIZE];
    digest_format(&digest, formatted);
    ck_assert_str_eq(formatted, text);
}

START_TEST(sha256__published_values)
{
    static char million[1000000];
    /* The examples of FIPS 180, and the empty text. */
    assert_digest(sha256_of("", 0),
                  "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855");
    assert_digest(sha256_of("abc", 3),
                  "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
    assert_digest(sha256_of("abcdbcdecdefdefgefghfghighijhijkijkljklmklmnlmnomnopnopq", 56),
                  "248d6a61d20638b8e5c026930c3e6039a33ce45964ff2167f6ecedd419db06c1");
    memset(million, 'a', sizeof(million));
    assert_digest(sha256_of(million, sizeof(million)),
                  "cdc76e5c9914fb9281a1c7e284d73e67f1809a48a497200e046d39ccc7112cd0");
}
END_TEST

START_TEST(sha256__pieces_are_the_whole)
{
    u8 bytes[200];
    for (u32 i = 0; i < sizeof(bytes); i++)
        bytes[i] = (u8)(i * 7);
    for (size_t size = 0; size <= sizeof(bytes); size++) {
        struct digest whole = sha256_of(bytes, size);
        for (size_t cut = 0; cut <= size; cut += 13) {
            struct sha256 sha;
            sha256_begin(&sha);
            sha256_add(&sha, bytes, cut);
            sha256_add(&sha, bytes + cut, size - cut);
            struct digest pieces = sha256_end(&sha);
            ck_assert(digest_equal(&pieces, &whole));
        }
    }
}
END_TEST

START_TEST(hmac__published_values)
{
    u8 key[131];
    static const char long_key[] = "Test Using Larger Than Block-Size Key - Hash Key First";
    /* RFC 4231, cases 2, 1 and 6. */
    assert_digest(hmac_sha256("Jefe", 4, "what do ya want for nothing?", 28),
                  "5bdcc146bf60754e6a042426089575c75a003f089d2739839dec58b964ec3843");
    memset(key, 0x0b, 20);
    assert_digest(hmac_sha256(key, 20, "Hi There", 8),
                  "b0344c61d8db38535ca8afceaf0bf12b881dc200c9833da726e9376c2e32cff7");
    memset(key, 0xaa, sizeof(key));
    assert_digest(hmac_sha256(key, sizeof(key), long_key, strlen(long_key)),
                  "60e431591ee0b67f0d8a26aacbf5b77f8e0bc6213728c5140546040f0ee37f54");
}
END_TEST

START_TEST(digest__text_and_back)
{
    struct digest digest = sha256_of("abc", 3);
    struct digest again;
    char text[SHA256_TEXT_SIZE];
    digest_format(&digest, text);
    ck_assert(digest_parse(text, strlen(text), &again));
    ck_assert(digest_equal(&digest, &again));
    again.bytes[SHA256_SIZE - 1] ^= 1;
    ck_assert(!digest_equal(&digest, &again));
    ck_assert(!digest_parse(text, strlen(text) - 1, &again));
    text[5] = 'G';
    ck_assert(!digest_parse(text, strlen(text), &again));
}
END_TEST

UNIT_MAIN("sha256")
