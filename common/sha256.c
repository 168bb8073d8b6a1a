/* sha256.c - see sha256.h. */
#include "common/sha256.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

void sha256_begin(struct sha256 *sha)
{
    sha->context = EVP_MD_CTX_new();
    ASSERT(sha->context != NULL && EVP_DigestInit_ex(sha->context, EVP_sha256(), NULL) == 1);
}

void sha256_add(struct sha256 *sha, const void *data, size_t size)
{
    ASSERT(EVP_DigestUpdate(sha->context, data, size) == 1);
}

struct digest sha256_end(struct sha256 *sha)
{
    struct digest digest;
    ASSERT(EVP_DigestFinal_ex(sha->context, digest.bytes, NULL) == 1);
    EVP_MD_CTX_free(sha->context);
    sha->context = NULL;
    return digest;
}

struct digest sha256_of(const void *data, size_t size)
{
    struct digest digest;
    ASSERT(EVP_Digest(data, size, digest.bytes, NULL, EVP_sha256(), NULL) == 1);
    return digest;
}

struct digest hmac_sha256(const void *key, size_t key_size, const void *data, size_t size)
{
    struct digest digest;
    ASSERT(HMAC(EVP_sha256(), key, (int)key_size, data, size, digest.bytes, NULL) != NULL);
    return digest;
}

bool digest_equal(const struct digest *one, const struct digest *other)
{
    return CRYPTO_memcmp(one->bytes, other->bytes, SHA256_SIZE) == 0;
}
