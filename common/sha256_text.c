/* sha256_text.c - digests in hexadecimal; see sha256.h. This part needs no OpenSSL. */
#include "common/sha256.h"

void digest_format(const struct digest *digest, char text[SHA256_TEXT_SIZE])
{
    static const char digits[] = "0123456789abcdef";
    for (u32 i = 0; i < SHA256_SIZE; i++) {
        *text++ = digits[digest->bytes[i] >> 4];
        *text++ = digits[digest->bytes[i] & 15];
    }
    *text = '\0';
}

bool digest_parse(const void *text, size_t size, struct digest *digest)
{
    const char *from = text;
    if (size != 2 * SHA256_SIZE)
        return false;
    for (u32 i = 0; i < size; i++) {
        char c = from[i];
        bool is_digit = c >= '0' && c <= '9';
        if (!is_digit && !(c >= 'a' && c <= 'f'))
            return false;
        u8 value = (u8)(is_digit ? c - '0' : c - 'a' + 10);
        digest->bytes[i / 2] = (u8)(i % 2 == 0 ? value << 4 : digest->bytes[i / 2] | value);
    }
    return true;
}
