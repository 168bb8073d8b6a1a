/* locations.c - see locations.h. */
#include "server/clients/requests/locations.h"

#include <stdlib.h>
#include <string.h>

#include "server/rules/membership/configuration.h"

/* CRC16/XMODEM: polynomial 0x1021, from 0, nothing reflected. crc16("123456789") is 0x31c3. */
static u16 crc16(const u8 *data, size_t size)
{
    u32 crc = 0;
    for (size_t i = 0; i < size; i++) {
        crc ^= (u32)data[i] << 8;
        for (int bit = 0; bit < 8; bit++)
            crc = (crc & 0x8000U) != 0 ? crc << 1 ^ 0x1021U : crc << 1;
    }
    return (u16)crc;
}

u32 cluster_slot(const u8 *key, size_t size)
{
    const u8 *open = size > 0 ? memchr(key, '{', size) : NULL;
    if (open != NULL) {
        const u8 *tag = open + 1;
        const u8 *close = memchr(tag, '}', size - (size_t)(tag - key));
        if (close != NULL && close != tag)
            return crc16(tag, (size_t)(close - tag)) % CLUSTER_SLOTS;
    }
    return crc16(key, size) % CLUSTER_SLOTS;
}

void address_split(const char *address, char *host, u32 *port)
{
    const char *colon = strrchr(address, ':');
    size_t size = colon == NULL ? strlen(address) : (size_t)(colon - address);
    *port = colon == NULL ? 0 : (u32)strtoul(colon + 1, NULL, 10);
    if (size >= 2 && address[0] == '[' && address[size - 1] == ']') {
        address++;
        size -= 2;
    }
    if (size >= ADDRESS_SIZE)
        size = ADDRESS_SIZE - 1;
    memcpy(host, address, size);
    host[size] = '\0';
}
