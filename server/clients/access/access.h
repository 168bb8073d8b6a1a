/* access.h - who a client is, and what it may do.
 *
 * The users are the log's (kv/acl/kv_users.h), as this server has applied it: login.h makes
 * sure that they are current. Until the log has any, there is "default" alone, with the password of
 * cluster.conf. While that one has no password and may do everything, and there is nobody else,
 * nothing is looked at
 * (`guarded` is false). Then only clients of this very machine are let in, unless protected-mode is
 * off: a server must not be open to a whole network because nobody has thought of it.
 *
 * kv/acl/kv_rules.h decides which commands a user may run.
 * Without channel rules, patterns of keys hold for channels, too; what would show or touch keys
 * that cannot be told beforehand needs a pattern that holds for all of them.
 *
 * Thread: the port's. */
#ifndef MAILRAFT_CLIENTS_ACCESS_H
#define MAILRAFT_CLIENTS_ACCESS_H

#include "server/kv/acl/kv_users.h"

/* What a client may send before it has said who it is: nobody holds memory here by being unknown.
 * Redis' bounds. */
enum { STRANGER_ARGUMENTS_MAX = 10, STRANGER_BYTES_MAX = 16384 };

/* Unsent replies at which such a client is disconnected; they occupy less than 64 KiB. */
enum { STRANGER_OUTPUT_MAX = 24 * 1024 };

struct password {
    bool is_set;
    struct digest digest; /* sha256_of it: nobody needs the password itself */
    /* A line of a password file that ends in white space is valid with and without it. */
    bool has_trimmed;
    struct digest trimmed;
};

struct access {
    struct kv_users *users;      /* in force */
    struct kv_users *rescuer;    /* who is let in as well: one user; NULL: nobody */
    struct kv_users *guest;      /* one user: see access_guest */
    bool is_of_log;              /* else they are cluster.conf's */
    struct password password;    /* cluster.conf's: "default" needs at least that one */
    u64 changes;                 /* of the board that they are from */
    bool guarded;                /* commands have to be looked at */
    bool is_open;                /* whoever connects is let in without a password */
    const struct kv_user *first; /* whom clients are who say nothing; NULL: nobody */
    bool knows_owners; /* all servers know whose a client's session is (FEATURE_OWNERS): as of the
                        * last command about one */
};

/* The configured password `text` ("": none). Thread: any. */
struct password access_password_of(const char *text, bool is_from_file);
/* The password with this digest as it is kept: with a new salt. Thread: any, as the next two. */
struct kv_password access_salt(const struct digest *digest);
/* The user's password that has this digest, or NULL. */
const struct kv_password *access_find_password(const struct kv_user *user,
                                               const struct digest *digest);
/* A table of one user, who may do everything. Ownership: the caller's. */
struct kv_users *access_make_administrator(const struct kv_argument *name,
                                           const struct password *password);

void access_init(struct access *access, const struct password *password,
                 const struct password *rescue);
void access_deinit(struct access *access);
/* What the board shows is in force from now on. The old table goes to the caller: connections may
 * still point into it. */
struct kv_users *access_take(struct access *access, struct kv_users_board *board);

/* Who the user of before is now; NULL: he is gone, or is to be let in no more. */
const struct kv_user *access_follow(const struct access *access, const struct kv_user *before,
                                    const struct digest *password);
bool access_is_rescuer(const struct access *access, const struct kv_user *user);
/* The user of an open Sentinel port's clients. It has no administrative commands, and AUTH cannot
 * select it. */
const struct kv_user *access_guest(const struct access *access);

/* The user of that name, if it is his password; else NULL. */
const struct kv_user *access_admit(const struct access *access, const struct kv_argument *name,
                                   const struct digest *digest);

enum access_answer { ACCESS_GRANTED, ACCESS_NO_COMMAND, ACCESS_NO_KEY, ACCESS_NO_CHANNEL };

struct access_verdict {
    enum access_answer answer;
    struct kv_argument denied; /* the command's name, the key or the channel; borrowed */
};

/* Whether the user may give this command; NULL: a client that has not said who it is. `arguments`:
 * without the command's name. */
struct access_verdict access_to_machine(const struct access *access, const struct kv_user *user,
                                        const struct kv_command_info *info,
                                        const struct kv_argument *arguments, u32 count);
/* The name that such a command takes with it, for the machine to see whether a session is the
 * user's; of size 0: none, he may use all. Borrowed from the user, who may be NULL. */
struct kv_argument access_name(const struct access *access, const struct kv_user *user,
                               const struct kv_command_info *info,
                               const struct kv_argument *arguments, u32 count);

/* Which arguments of a port command are matched against the user's key patterns. */
enum port_keys {
    PORT_KEYS_NONE,
    PORT_KEYS_ALL,      /* the command returns all data */
    PORT_KEYS_SECOND,   /* the key that follows a subcommand */
    PORT_KEYS_PREFIX,   /* the first is a key prefix */
    PORT_KEYS_CHANNEL,  /* the first is a channel */
    PORT_KEYS_CHANNELS, /* all are channels */
    PORT_KEYS_PATTERNS  /* all are channel patterns */
};

/* The ACL column of the port's command table. */
struct port_access {
    u8 right; /* enum kv_right; 0: any authenticated user */
    enum port_keys keys;
    const char *const *except; /* subcommands that need no right, NULL-terminated; may be NULL */
};

/* Whether the user may run a port command with these arguments. */
struct access_verdict access_to_port(const struct kv_user *user, const char *name,
                                     const struct port_access *rule,
                                     const struct kv_argument *arguments, u32 count);

/* The category that such a command needs; 0: none. */
u8 access_right_of(const struct port_access *rule, const struct kv_argument *arguments, u32 count);

#endif
