/* check_keyspace.c - tests of server/clients/push/keyspace.c: what redis-server does alike is
 * compared with it (test/process/redis/test_watch.py); here is what it cannot show. */
#include "server/clients/push/keyspace.h"

#include "test/unit/support/clients_unit.h"

static const char *shown(const char *letters)
{
    static char text[32];
    u32 classes = 0;
    struct buffer to;
    if (!keyspace_classes_parse(letters, &classes))
        return "refused";
    buffer_init(&to);
    keyspace_classes_format(classes, &to);
    (void)snprintf(text, sizeof(text), "%.*s", (int)to.size, to.size > 0 ? (char *)to.data : "");
    buffer_deinit(&to);
    return text;
}

START_TEST(classes__are_shown_as_they_can_be_set)
{
    ck_assert_str_eq(shown(""), "");
    ck_assert_str_eq(shown("KEA"), "AKE");
    ck_assert_str_eq(shown("Eg$lshzxetdK"), "AKE");
    ck_assert_str_eq(shown("mnKg"), "gnKm");
    ck_assert_str_eq(shown("KEAn"), "AnKE");
    ck_assert_str_eq(shown("xxE"), "xE");
    ck_assert_str_eq(shown("KEq"), "refused");
    ck_assert_str_eq(shown("K E"), "refused");
}
END_TEST

/* ---- changes ---- */

struct told {
    struct kv_history *history;
    struct rig *rig;
    int fd;
    u64 revision;
};

static void note(struct told *told, enum kv_command command, const char *key)
{
    const struct kv_change change = {.revision = ++told->revision,
                                     .kind = KV_CHANGE_SET,
                                     .command = command,
                                     .key = {(const u8 *)key, (u32)strlen(key)}};
    kv_history_note(told->history, &change, NULL);
}

/* The test is the server's thread: it writes the history, and says what is wanted. */
static void want(struct told *told, const char *letters)
{
    u32 classes = 0;
    ck_assert(keyspace_classes_parse(letters, &classes));
    clients_tell_keyspace(told->rig->clients, classes);
}

static void hear_set(struct told *told, const char *key)
{
    char text[128];
    (void)snprintf(text, sizeof(text),
                   "*4\r\n$8\r\npmessage\r\n$1\r\n*\r\n$18\r\n__keyevent@0__:set\r\n$%zu\r\n%s\r\n",
                   strlen(key), key);
    expect(told->fd, text);
}

static void told_begin(struct told *told, u64 bytes_max)
{
    struct clients_options options = rig_usual_options();
    options.history = kv_history_create(bytes_max);
    kv_history_begin(options.history, 0);
    *told = (struct told){.history = options.history, .rig = rig_create_from(options)};
    told->fd = dial(told->rig);
}

static void told_end(struct told *told)
{
    close(told->fd);
    rig_destroy(told->rig);
    kv_history_destroy(told->history);
}

static void publish(struct told *told)
{
    kv_history_publish(told->history, told->revision);
}

START_TEST(keyspace__what_was_before_is_not_told)
{
    struct told told;
    told_begin(&told, MIB);
    ask(told.fd, "DBSIZE\r\n", ":0\r\n"); /* a first command takes an extra round of the port */
    note(&told, KV_SET, "off");
    publish(&told);
    want(&told, "E$");
    usleep(5000); /* the port sees it, and then has no reason to look at the history */
    note(&told, KV_SET, "nobody-listens");
    publish(&told);
    ask(told.fd, "PSUBSCRIBE *\r\n", "*3\r\n$10\r\npsubscribe\r\n$1\r\n*\r\n:1\r\n");
    for (int i = 0; i < 3; i++) {
        note(&told, KV_SET, "heard");
        publish(&told);
        hear_set(&told, "heard");
        usleep(5000); /* the port sleeps, and is to be woken */
    }
    want(&told, "");
    note(&told, KV_SET, "off-again");
    publish(&told);
    want(&told, "E$");
    note(&told, KV_SET, "last");
    publish(&told);
    hear_set(&told, "last");
    told_end(&told);
}
END_TEST

START_TEST(keyspace__a_gap_disconnects_only_its_subscribers)
{
    struct told told;
    told_begin(&told, 256 * KIB);
    want(&told, "E$");
    ask(told.fd, "PSUBSCRIBE *\r\n", "*3\r\n$10\r\npsubscribe\r\n$1\r\n*\r\n:1\r\n");
    note(&told, KV_SET, "first");
    publish(&told);
    hear_set(&told, "first");
    int other = dial(told.rig);
    ask(other, "PSUBSCRIBE a*\r\n", "*3\r\n$10\r\npsubscribe\r\n$2\r\na*\r\n:1\r\n");
    /* More than the history holds, before the port may see any of it. */
    while (kv_history_oldest(told.history) < 10)
        note(&told, KV_COPY, "of-another-class");
    publish(&told);
    expect_end(told.fd);
    told.fd = other;
    ask(told.fd, "PSUBSCRIBE *\r\n", "*3\r\n$10\r\npsubscribe\r\n$1\r\n*\r\n:2\r\n");
    note(&told, KV_SET, "second");
    publish(&told);
    hear_set(&told, "second");
    told_end(&told);
}
END_TEST

UNIT_MAIN("keyspace")
