/* check_clients_users.c - who is let in at the client port, and what clients may do. */
#include <arpa/inet.h>

#include "server/clients/access/access.h"
#include "server/clients/port/hosts.h"

#include "test/unit/support/clients_unit.h"

#define NOAUTH    "-NOAUTH Authentication required.\r\n"
#define WRONGPASS "-WRONGPASS invalid username-password pair or user is disabled.\r\n"

static struct rig *rig_create_patient(u64 stall_ns)
{
    return rig_create_from(
        (struct clients_options){.connections_max = 100,
                                 .output_bytes_max = MIB,
                                 .memory_bytes_max = 512 * MIB,
                                 .stall_ns_max = stall_ns,
                                 .logins.password = access_password_of("secret", false)});
}

static struct rig *rig_create_guarded(void)
{
    return rig_create_patient(60 * NS_PER_S);
}

START_TEST(password__nothing_goes_without_it)
{
    struct rig *rig = rig_create_guarded();
    int fd = dial(rig);
    static const char *const commands[] = {
        "GET k",   "SET k v",     "PING",          "INFO",
        "MULTI",   "SUBSCRIBE c", "RAFT.WATCH k",  "COMMAND",
        "FROB",    "RAFT.STATUS", "RAFT.SNAPSHOT", "CONFIG GET *",
        "WATCH k", "RAFT.EVENTS", "RAFT.TRANSFER", "CLIENT LIST"};
    for (size_t i = 0; i < ARRAY_LENGTH(commands); i++) {
        char line[64];
        (void)snprintf(line, sizeof(line), "%s\r\n", commands[i]);
        ask(fd, line, NOAUTH);
    }
    ck_assert_uint_eq(rig_posted(rig), 0);
    ask(fd, "AUTH wrong\r\n", WRONGPASS);
    ask(fd, "AUTH somebody secret\r\n", WRONGPASS);
    ask(fd, "GET k\r\n", NOAUTH);
    ask(fd, "AUTH secret\r\nSET k v\r\nGET k\r\n", "+OK\r\n+OK\r\n$1\r\nv\r\n");
    ask(fd, "AUTH wrong\r\nGET k\r\n", WRONGPASS "$1\r\nv\r\n"); /* it keeps its user */
    ask(fd, "AUTH default secret\r\nGET k\r\n", "+OK\r\n$1\r\nv\r\n");
    ask(fd, "RESET\r\nGET k\r\n", "+RESET\r\n" NOAUTH);
    close(fd);
    rig_destroy(rig);
}
END_TEST

/* Else strangers could take all places, and keep them. */
START_TEST(password__nobody_may_stay_without_it)
{
    struct rig *rig = rig_create_patient(300 * NS_PER_MS);
    int silent = dial(rig);
    int talks = dial(rig);
    int known = dial(rig);
    char byte;
    ask(known, "AUTH secret\r\n", "+OK\r\n");
    ask(talks, "PING\r\n", NOAUTH);
    ck_assert_int_eq(read(silent, &byte, 1), 0);
    ck_assert_int_eq(read(talks, &byte, 1), 0);
    ask(known, "PING\r\n", "+PONG\r\n");
    close(silent);
    close(talks);
    close(known);
    rig_destroy(rig);
}
END_TEST

START_TEST(password__hello)
{
    struct rig *rig = rig_create_guarded();
    int fd = dial(rig);
    ask(fd, "HELLO 3\r\n",
        "-NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO "
        "<proto> AUTH <user> <pass> option can be used to authenticate the client and select the "
        "RESP protocol version at the same time\r\n");
    ask(fd, "HELLO 3 AUTH default wrong\r\n", WRONGPASS);
    ask(fd, "HELLO 3 AUTH default secret SETNAME me\r\n", "%7\r\n$6\r\nserver\r\n");
    close(fd);
    rig_destroy(rig);
}
END_TEST

START_TEST(password__strangers_hold_little_memory)
{
    struct rig *rig = rig_create_guarded();
    int fd = dial(rig);
    say(fd, "*2\r\n$4\r\nAUTH\r\n$16385\r\n");
    expect(fd, "-ERR Protocol error");
    close(fd);
    fd = dial(rig);
    say(fd, "*11\r\n$4\r\nMGET\r\n");
    expect(fd, "-ERR Protocol error");
    close(fd);
    fd = dial(rig);
    ask(fd, "AUTH secret\r\nMGET 1 2 3 4 5 6 7 8 9 10\r\n", "+OK\r\n*10\r\n");
    close(fd);
    rig_destroy(rig);
}
END_TEST

/* ---- users ---- */

/* An administrator, and somebody who says that he is `name`, whose password is "pw". */
static int dial_as(struct rig *rig, const char *name)
{
    int fd = dial(rig);
    char line[64];
    (void)snprintf(line, sizeof(line), "AUTH %s pw\r\n", name);
    ask(fd, line, "+OK\r\n");
    return fd;
}

#define NO_COMMAND(name) "-NOPERM this user has no permissions to run the '" name "' command\r\n"
#define NO_KEY \
    "-NOPERM this user has no permissions to access one of the keys used as arguments\r\n"
#define NO_CHANNEL \
    "-NOPERM this user has no permissions to access one of the channels used as arguments\r\n"

START_TEST(users__rights_and_keys)
{
    struct rig *rig = rig_create_usual();
    rig->level = FEATURE_VERSIONS; /* so that key patterns imply channels */
    int root = dial(rig);
    ask(root, "ACL SETUSER bob on >pw ~a* +@read\r\n", "+OK\r\n");
    ask(root, "SET a1 v\r\nSET b1 v\r\n", "+OK\r\n+OK\r\n"); /* he may still do all */
    int bob = dial_as(rig, "bob");
    static const char *const told[][2] = {
        {"GET a1", "$1\r\nv\r\n"},
        {"GET b1", NO_KEY},
        {"MGET a1 b1", NO_KEY},
        {"SET a1 x", NO_COMMAND("set")},
        {"RAFT.DO 1 1 SET a1 x", NO_COMMAND("raft.do")},
        {"FLUSHALL", NO_COMMAND("flushall")},
        {"RAFT.USER SET bob +@all", NO_COMMAND("raft.user")},
        {"KEYS *", NO_KEY},
        {"KEYS a*", "*1\r\n$2\r\na1\r\n"},
        {"SCAN 0", NO_KEY},
        {"SCAN 0 MATCH a* MATCH *", NO_KEY},
        {"RANDOMKEY", NO_KEY},
        {"RAFT.SCAN 0 b", NO_KEY},
        {"WATCH b1", NO_KEY},
        {"WATCH a1", "+OK\r\n"},
        {"UNWATCH", "+OK\r\n"},
        {"RAFT.WATCH b", NO_KEY},
        {"RAFT.WATCH _", NO_KEY},
        {"SUBSCRIBE b", NO_CHANNEL},
        {"SUBSCRIBE __keyspace@0__:b1", NO_CHANNEL},
        {"SUBSCRIBE __keyevent@0__:set", NO_CHANNEL},
        {"PSUBSCRIBE *", NO_CHANNEL},
        {"PSUBSCRIBE __key*", NO_CHANNEL},
        {"PSUBSCRIBE __keyspace@0__:b*", NO_CHANNEL},
        {"PUBLISH a x", NO_COMMAND("publish")},
        {"CONFIG GET *", NO_COMMAND("config|get")},
        {"RAFT.SNAPSHOT", NO_COMMAND("raft.snapshot")},
        {"RAFT.LOG 1 1", NO_COMMAND("raft.log")},
        {"CLIENT KILL ID 1", NO_COMMAND("client|kill")},
        {"CLIENT SETNAME me", "+OK\r\n"},
        {"ACL LIST", NO_COMMAND("acl|list")},
        {"ACL WHOAMI", "$3\r\nbob\r\n"},
        {"PING", "+PONG\r\n"},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(told); i++) {
        char line[100];
        (void)snprintf(line, sizeof(line), "%s\r\n", told[i][0]);
        ask(bob, line, told[i][1]);
    }
    ask(bob, "PSUBSCRIBE __keyspace@0__:a*\r\n",
        "*3\r\n$10\r\npsubscribe\r\n$17\r\n__keyspace@0__:a*\r\n:1\r\n");
    close(bob);
    close(root);
    rig_destroy(rig);
}
END_TEST

#define FOREIGN "-NOPERM session 4 belongs to another user\r\n"

/* All servers know whose a session is. */
static void rig_knows_owners(struct rig *rig)
{
    struct configuration configuration = rig->configuration;
    configuration.feature = FEATURE_OWNERS;
    clients_follow_members(rig->clients, &configuration);
}

/* A new cluster's level is unknown at the start, and ACL SETUSER fails until this is done. */
START_TEST(password__is_submitted_as_soon_as_the_level_allows_it)
{
    struct rig *rig = rig_create_guarded();
    int fd = dial(rig);
    ask(fd, "PING\r\n", NOAUTH);
    ask(fd, "PING\r\n", NOAUTH);
    ck_assert_uint_eq(rig_posted(rig), 0);
    rig_set(rig, &rig->held, true);
    rig_knows_owners(rig);
    for (u32 round = 0; round < 3; round++)
        ask(fd, "PING\r\n", NOAUTH);
    ck_assert_uint_eq(rig_posted(rig), 1);
    close(fd);
    rig_destroy(rig);
}
END_TEST

#define NEEDS_UPGRADE(name)                                                                 \
    "-" KV_LEVEL_ERROR ": '" name "' needs feature level 7 and the cluster is at level 6; " \
    "upgrade every server to this release, then run raftctl upgrade\r\n"

static struct rig *rig_at_level_6(void)
{
    struct rig *rig = rig_create_usual();
    struct configuration configuration = rig->configuration;
    configuration.index = 1;
    configuration.feature = FEATURE_OWNERS;
    clients_follow_members(rig->clients, &configuration);
    return rig;
}

START_TEST(level__memory_usage_is_derived_from_a_get)
{
    struct rig *rig = rig_at_level_6();
    int fd = dial(rig);
    char text[32];
    (void)snprintf(text, sizeof(text), ":%llu\r\n", (unsigned long long)kv_memory_usage(26, 1));
    ask(fd, "SET abcdefghijklmnopqrstuvwxyz v\r\n", "+OK\r\n");
    ask(fd, "MEMORY USAGE abcdefghijklmnopqrstuvwxyz\r\n", text);
    close(fd);
    rig_destroy(rig);
}
END_TEST

START_TEST(level__newer_commands_are_refused_before_the_log)
{
    struct rig *rig = rig_at_level_6();
    int fd = dial(rig);
    ask(fd, "SET k v SESSION 1\r\n", NEEDS_UPGRADE("set"));
    ask(fd, "RAFT.DO 1 1 SET k v SESSION 1\r\n", NEEDS_UPGRADE("raft.do"));
    ask(fd, "CONFIG SET maxmemory 1gb\r\n", NEEDS_UPGRADE("config set maxmemory"));
    ask(fd, "MULTI\r\n", "+OK\r\n");
    ask(fd, "SET k v\r\n", "+QUEUED\r\n");
    ask(fd, "SET k v SESSION 1\r\n", NEEDS_UPGRADE("set"));
    ask(fd, "EXEC\r\n", "-EXECABORT Transaction discarded because of previous errors.\r\n");
    close(fd);
    rig_destroy(rig);
}
END_TEST

/* What has been done in it, and what is bound to it, is its owner's. */
START_TEST(users__have_their_own_sessions)
{
    struct rig *rig = rig_create_usual();
    rig_knows_owners(rig);
    int root = dial(rig);
    ask(root, "ACL SETUSER ann on >pw ~a* +@read +@write\r\n", "+OK\r\n");
    ask(root, "ACL SETUSER bob on >pw ~b* +@read +@write\r\n", "+OK\r\n");
    ask(root, "ACL SETUSER eve on >pw ~* +@read\r\n", "+OK\r\n");
    int ann = dial_as(rig, "ann");
    int bob = dial_as(rig, "bob");
    int eve = dial_as(rig, "eve");
    ask(ann, "RAFT.SESSION OPEN\r\n", ":4\r\n");
    ask(ann, "RAFT.DO 4 1 SET a 1 GET\r\n", "$-1\r\n");
    ask(ann, "RAFT.DO 4 2 SET b 1\r\n", NO_KEY);
    ask(ann, "RAFT.BIND b 4\r\n", NO_KEY);
    ask(ann, "MULTI\r\nRAFT.BIND a 4\r\nEXEC\r\n", "+OK\r\n+QUEUED\r\n*1\r\n:1\r\n");
    ask(bob, "RAFT.DO 4 1 SET b 1\r\n", FOREIGN);
    ask(bob, "RAFT.SESSION CLOSE 4\r\n", FOREIGN);
    ask(bob, "RAFT.SESSION KEEPALIVE 4 ACKED 9\r\n", FOREIGN);
    ask(bob, "SET b 1\r\nMULTI\r\nRAFT.BIND b 4\r\nEXEC\r\n",
        "+OK\r\n+OK\r\n+QUEUED\r\n*1\r\n" FOREIGN);
    ask(bob, "RAFT.SESSION LIST\r\n", "*0\r\n");
    ask(eve, "RAFT.SESSION LIST\r\n", NO_COMMAND("raft.session"));
    ask(root, "RAFT.DO 4 1 SET b 1\r\n", "$-1\r\n"); /* an administrator */
    ask(root, "RAFT.SESSION CLOSE 4\r\nGET a\r\n", "+OK\r\n$-1\r\n");
    ask(root, "RAFT.SESSION OPEN\r\n", ":15\r\n"); /* his own */
    ask(root, "ACL SETUSER default ~* -@admin\r\nRAFT.SESSION CLOSE 15\r\n", "+OK\r\n+OK\r\n");
    close(eve);
    close(bob);
    close(ann);
    close(root);
    rig_destroy(rig);
}
END_TEST

/* Older servers know no owners. */
START_TEST(users__sessions_are_for_who_may_touch_all_keys_at_first)
{
    struct rig *rig = rig_create_usual();
    int root = dial(rig);
    ask(root, "ACL SETUSER bob on >pw ~a* +@read +@write\r\n", "+OK\r\n");
    int bob = dial_as(rig, "bob");
    ask(bob, "RAFT.DO 1 1 SET a1 x\r\n", NO_KEY);
    ask(bob, "RAFT.SESSION CLOSE 1\r\n", NO_KEY);
    ask(bob, "RAFT.SESSION LIST\r\n", NO_KEY);
    ask(bob, "RAFT.BIND a1 1\r\n", NO_KEY);
    ask(root, "ACL SETUSER bob ~*\r\n", "+OK\r\n");
    ask(bob, "RAFT.SESSION LIST\r\n", "*0\r\n");
    close(bob);
    close(root);
    rig_destroy(rig);
}
END_TEST

START_TEST(users__transactions)
{
    struct rig *rig = rig_create_usual();
    int root = dial(rig);
    ask(root, "ACL SETUSER bob on >pw ~a* +@read +@write\r\n", "+OK\r\n");
    int bob = dial_as(rig, "bob");
    ask(bob, "MULTI\r\nSET a 1\r\nSET b 1\r\nEXEC\r\n",
        "+OK\r\n+QUEUED\r\n" NO_KEY
        "-EXECABORT Transaction discarded because of previous errors.\r\n");
    ask(bob, "RAFT.DO 1 1 SET b 1\r\n", NO_KEY);
    ask(bob, "FLUSHALL\r\n", NO_KEY);
    ask(bob, "MULTI\r\nSET a 1\r\n", "+OK\r\n+QUEUED\r\n");
    ask(root, "ACL SETUSER bob -@write\r\n", "+OK\r\n"); /* before EXEC */
    ask(bob, "EXEC\r\n", "-EXECABORT Transaction discarded because of previous errors.\r\n");
    ask(root, "GET a\r\n", "$-1\r\n");
    close(bob);
    close(root);
    rig_destroy(rig);
}
END_TEST

START_TEST(users__connections_follow_changes)
{
    struct rig *rig = rig_create_usual();
    int root = dial(rig);
    char end;
    ask(root, "ACL SETUSER bob on >pw ~* &* +@read\r\n", "+OK\r\n");
    int bob = dial_as(rig, "bob");
    int listens = dial_as(rig, "bob");
    ask(listens, "SUBSCRIBE c\r\n", "*3\r\n$9\r\nsubscribe\r\n$1\r\nc\r\n:1\r\n");
    ask(root, "ACL SETUSER bob resetkeys ~a\r\n", "+OK\r\n");
    ask(bob, "GET b\r\n", NO_KEY);
    ck_assert_int_eq(recv(listens, &end, 1, 0), 0); /* it may have heard of b */
    ask(root, "ACL DELUSER bob\r\n", ":1\r\n");
    ck_assert_int_eq(recv(bob, &end, 1, 0), 0);
    close(listens);
    close(bob);
    close(root);
    rig_destroy(rig);
}
END_TEST

START_TEST(users__passwords_are_not_shown)
{
    struct rig *rig = rig_create_usual();
    int root = dial(rig);
    ask(root, "ACL SETUSER bob on >secret #5\r\n",
        "-ERR Error in ACL SETUSER modifier '#...': The provided password hash must be exactly 64 "
        "characters and contain only lowercase hexadecimal characters\r\n");
    ask(root, "ACL SETUSER bob <secret\r\n",
        "-ERR Error in ACL SETUSER modifier '<...': The password you are trying to remove from the "
        "user does not exist\r\n");
    ask(root, "ACL SETUSER bob on >pw >pw ~a ~b +@write\r\n", "+OK\r\n");
    ask(root, "ACL LIST\r\n",
        "*2\r\n$53\r\nuser bob on #hidden ~a ~b resetchannels -@all +@write\r\n"
        "$31\r\nuser default on nopass ~* "
        "+@all\r\n");
    ask(root, "ACL SETUSER bob <pw\r\n", "+OK\r\n");
    int fd = dial(rig);
    ask(fd, "AUTH bob pw\r\n", WRONGPASS);
    ask(root, "RAFT.USER SET bob >plain\r\n",
        "-ERR RAFT.USER is internal and accepts only encoded rules; use ACL SETUSER\r\n");
    close(fd);
    close(root);
    rig_destroy(rig);
}
END_TEST

START_TEST(users__default_may_get_a_password)
{
    struct rig *rig = rig_create_usual();
    int root = dial(rig);
    ask(root, "ACL SETUSER default >pw\r\nPING\r\n", "+OK\r\n+PONG\r\n"); /* it is he still */
    int fd = dial(rig);
    ask(fd, "PING\r\n", NOAUTH);
    ask(fd, "AUTH pw\r\nPING\r\n", "+OK\r\n+PONG\r\n");
    ask(fd, "RESET\r\nPING\r\n", "+RESET\r\n" NOAUTH);
    close(fd);
    close(root);
    rig_destroy(rig);
}
END_TEST

static bool is_local(const char *text)
{
    struct sockaddr_storage address = {.ss_family = strchr(text, ':') != NULL ? AF_INET6 : AF_INET};
    void *bytes = address.ss_family == AF_INET ? (void *)&((struct sockaddr_in *)&address)->sin_addr
                                               : &((struct sockaddr_in6 *)&address)->sin6_addr;
    ck_assert_int_eq(inet_pton(address.ss_family, text, bytes), 1);
    return hosts_is_local(&address);
}

START_TEST(access__which_addresses_are_this_machine)
{
    ck_assert(is_local("127.0.0.1") && is_local("127.8.0.3") && is_local("::1"));
    ck_assert(is_local("::ffff:127.0.0.1"));
    ck_assert(!is_local("192.0.2.1") && !is_local("::ffff:192.0.2.1") && !is_local("2001:db8::1"));
}
END_TEST

UNIT_MAIN("clients_users")
