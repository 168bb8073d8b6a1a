/* load.h - what load.c shares with those that speak to a server: load_resp.c and load_etcd.c. */
#ifndef MAILRAFT_LOAD_H
#define MAILRAFT_LOAD_H

#include "common/types.h"

enum {
    DIGITS = 12,                /* of a key's number */
    KEY_SIZE = 4 + DIGITS,      /* "key:" and these */
    VALUE_SIZE_MIN = DIGITS + 1 /* a value begins with its key's digits; the rest are v */
};

/* A command that was sent, or waits to be. */
struct asked {
    u64 due_ns; /* when it was to be sent: what a client waits for an answer counts from here */
    u32 key;
    bool get; /* else it sets */
};

struct client {
    int fd;
    struct tls_stream *tls; /* NULL: plain */
    u32 owed;               /* answers */
    char *unsent;           /* from `begin` to `end`; allocated */
    size_t begin, end, capacity;
    bool blocked;     /* the socket takes no more for now */
    bool is_receiver; /* a worker or subscriber of load_commands.c */
    void *protocol;   /* what speaks for it keeps here what it needs */
};

/* How commands are put into bytes, and answers are read. */
struct protocol {
    void (*join)(struct client *client);
    void (*ask)(struct client *client, const struct asked *asked);
    /* Calls load_answered() for each answer in what has come. */
    void (*take)(struct client *client, const char *bytes, size_t size, u64 now);
};

extern const struct protocol load_resp, load_etcd, load_groups, load_commands;
extern bool load_waits_for_aof, load_waits_first; /* --waitaof, --wait-first */
extern bool load_waits_after_replies;
extern u32 load_value_size;
extern enum load_write { LOAD_SET, LOAD_MULTI } load_write;
extern const char *load_release_sha; /* --lock; NULL: none */

/* An answer has come; `wrong` is what it said (`size` bytes), or NULL if it is right. */
void load_answered(struct client *client, const struct asked *asked, const char *wrong, size_t size,
                   u64 now);
/* Room for so many bytes at the end of what the client sends next. */
char *load_room(struct client *client, size_t size);
/* Ends a pipeline of SETs with WAITAOF. */
void load_ask_for_aof(struct client *client);
void load_digits(char *to, u32 key);
/* Ends the program with 69 if this does not hold. */
void load_check(bool held, const char *what);

/* ---- load_commands.c: the functions take options, and return false for an invalid one ---- */

extern i64 load_undelivered;      /* jobs or messages that receivers have yet to get */
extern bool load_awaits_delivery; /* an operation lasts until they have */
bool load_add_command(char *words);
void load_set_receive(char *words);
bool load_expect(const char *beginning);

/* ---- load_secure.c: any failure ends the program ---- */

/* Before the first command. `authorities`: the file of those who sign the server's certificate. */
void load_shake_hands(struct client *client, const char *authorities);
void load_log_in(struct client *client, const char *user, const char *password);
/* Waits for the reply, and exits unless it is OK. */
void load_send_expecting_ok(struct client *client, const char *command);
/* Encrypts all that is unsent; returns whether the socket has taken it all. */
bool load_send_tls(struct client *client);
/* What has come, decrypted if need be; 0: nothing yet. `room` is well above 16 KiB. */
size_t load_receive(struct client *client, char *to, size_t room);

/* ---- waits.c: how long answers took, each within 0.8 % ---- */

enum { WAITS_FINE = 7, WAITS_COLUMNS = (64 - WAITS_FINE + 1) << WAITS_FINE };

struct waits {
    u32 columns[WAITS_COLUMNS];
    u64 count, longest_ns;
};

void waits_add(struct waits *waits, u64 ns);
/* Milliseconds that such a part of all answers took at most, from 0 to 1. 0 where there are none.
 */
double waits_part_ms(const struct waits *waits, double part);
double waits_longest_ms(const struct waits *waits);

#endif
