/* check_kv_users.c - who may do what, as part of the replicated state. */
#include "server/kv/acl/kv_users.h"

#include "test/unit/support/kv_snapshot_unit.h"

/* A password as the log has it: 96 digits. */
#define SALT   "000102030405060708090a0b0c0d0e0f"
#define DIGEST "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad"

static struct kv_argument argument(const char *text)
{
    return (struct kv_argument){(const u8 *)text, (u32)strlen(text)};
}

static struct machine *create(void)
{
    context = (struct machine_context){.id = {1, 1}, .time_ns = 1, .level = FEATURE_USERS};
    return kv_create();
}

static const char *tell(struct machine *machine, const char *text)
{
    context.id.index++;
    return run(machine, text);
}

static const struct kv_user *find(struct kv_users_board *board, const char *name)
{
    const struct kv_argument wanted = argument(name);
    return kv_users_find(board->users, &wanted);
}

static void assert_words(const char *words, bool is_on, u8 rights, u32 passwords, u32 patterns)
{
    struct kv_user user;
    char copy[400];
    const struct kv_argument name = argument("somebody");
    kv_user_new(&user, &name);
    (void)snprintf(copy, sizeof(copy), "%s", words);
    for (char *at = strtok(copy, " "); at != NULL; at = strtok(NULL, " ")) {
        const struct kv_argument word = argument(at);
        const char *error = kv_user_change(&user, &word);
        ck_assert_msg(error == NULL, "%s: %s", at, error);
    }
    ck_assert_int_eq(user.is_on, is_on);
    ck_assert_uint_eq(user.rules.rights, rights);
    ck_assert_uint_eq(user.password_count, passwords);
    ck_assert_uint_eq(user.pattern_count, patterns);
}

START_TEST(change__each_word)
{
    assert_words("", false, 0, 0, 0);
    assert_words("on +@read +@write -@read", true, KV_MAY_WRITE, 0, 0);
    assert_words("ON +@ALL -@admin off", false, KV_MAY_READ | KV_MAY_WRITE, 0, 0);
    assert_words("allcommands", false, KV_MAY_ALL, 0, 0);
    assert_words("allcommands nocommands +@admin", false, KV_MAY_ADMIN, 0, 0);
    assert_words("~a* ~b* ~a*", false, 0, 0, 2);
    assert_words("~a* ~b* allkeys ~c*", false, 0, 0, 1);
    assert_words("~a* resetkeys", false, 0, 0, 0);
    assert_words("#" SALT DIGEST, false, 0, 1, 0);
    assert_words("#" SALT DIGEST " !" SALT DIGEST, false, 0, 0, 0);
    assert_words("#" SALT DIGEST " resetpass", false, 0, 0, 0);
    assert_words("on +@all ~* #" SALT DIGEST " reset", false, 0, 0, 0);
}
END_TEST

START_TEST(change__refused_words)
{
    struct kv_user user;
    static const char *const words[] = {
        "",     "frob", "+get|",     "+a b", ">secret", "<secret", "#12", "!" SALT DIGEST,
        "%X~a", "%R",   "(~a +get)", "+",    "-",       "%~a"};
    for (size_t i = 0; i < ARRAY_LENGTH(words); i++) {
        const struct kv_argument word = argument(words[i]);
        const struct kv_argument name = argument("somebody");
        kv_user_new(&user, &name);
        ck_assert_msg(kv_user_change(&user, &word) != NULL, "taken: %s", words[i]);
    }
    for (u32 i = 0; i < KV_USER_PATTERNS_MAX + 1; i++) {
        static char patterns[KV_USER_PATTERNS_MAX + 1][8];
        (void)snprintf(patterns[i], sizeof(patterns[i]), "~%u", i);
        const struct kv_argument word = argument(patterns[i]);
        ck_assert_int_eq(kv_user_change(&user, &word) == NULL, i < KV_USER_PATTERNS_MAX);
    }
}
END_TEST

START_TEST(patterns__what_they_hold_for)
{
    struct kv_user user;
    kv_user_open(&user);
    user.patterns[0] = argument("app:*");
    user.patterns[1] = argument("x?y");
    user.pattern_count = 2;
    static const struct {
        const char *text;
        bool touch, all, match;
    } cases[] = {
        {"app:1", true, true, true}, {"app:", true, true, true},      {"app", false, false, false},
        {"xay", true, false, false}, {"x?y", true, false, true},      {"*", false, false, false},
        {"app:*", true, true, true}, {"app:[ab]*", true, true, true}, {"ap*", false, false, false},
        {"", false, false, false},   {"a\\pp:*", false, false, false}};
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        const struct kv_argument text = argument(cases[i].text);
        ck_assert_msg(kv_user_may_touch(&user, KV_SCOPE_KEYS, &text) == cases[i].touch, "%s",
                      cases[i].text);
        ck_assert_msg(kv_user_may_touch_all(&user, KV_SCOPE_KEYS, &text) == cases[i].all, "%s",
                      cases[i].text);
        ck_assert_msg(kv_user_may_match(&user, KV_SCOPE_KEYS, &text) == cases[i].match, "%s",
                      cases[i].text);
    }
}
END_TEST

START_TEST(raft_user__changes_what_is_shown)
{
    struct machine *machine = create();
    struct kv_users_board *board = kv_users_board_create();
    kv_show_users(machine, board);
    u64 digest = machine->ops->digest(machine);
    ck_assert_ptr_null(board->users);
    ck_assert_str_eq(tell(machine, "raft.user set bob on ~a* +@read"), "+OK");
    ck_assert_uint_eq(board->users->count, 2); /* with "default", who may do what he could */
    ck_assert(find(board, "default")->is_on);
    ck_assert(find(board, "default")->needs_no_password);
    ck_assert_uint_eq(find(board, "bob")->rules.rights, KV_MAY_READ);
    ck_assert_uint_ne(machine->ops->digest(machine), digest);
    ck_assert_str_eq(tell(machine, "raft.user set bob +@write"), "+OK");
    ck_assert_uint_eq(find(board, "bob")->rules.rights, KV_MAY_READ | KV_MAY_WRITE);
    ck_assert_str_eq(tell(machine, "raft.user seed default off"), "+OK"); /* too late */
    ck_assert(find(board, "default")->is_on);
    ck_assert_str_eq(tell(machine, "flushall"), "+OK");
    ck_assert_uint_eq(board->users->count, 2);
    ck_assert_str_eq(tell(machine, "raft.user delete bob nobody"), ":1");
    ck_assert_str_eq(tell(machine, "raft.user set ann on"), "+OK");
    ck_assert_str_eq(tell(machine, "raft.user set zoe on"), "+OK");
    u64 tables = atomic_load(&board->changes);
    ck_assert_str_eq(tell(machine, "raft.user delete zoe ann zoe zzz"), ":2");
    ck_assert_str_eq(tell(machine, "raft.user delete ann"), ":0");
    ck_assert_uint_eq(atomic_load(&board->changes), tables + 1);
    ck_assert_str_eq(tell(machine, "raft.user delete default"),
                     "-ERR The 'default' user cannot be removed");
    ck_assert_uint_eq(board->users->count, 1);
    machine->ops->destroy(machine);
    kv_users_board_destroy(board);
}
END_TEST

START_TEST(raft_user__nothing_before_all_servers_know)
{
    struct machine *machine = create();
    u64 digest = machine->ops->digest(machine);
    context.level = FEATURE_USERS - 1;
    ck_assert_str_eq(tell(machine, "raft.user set bob on"),
                     "-ERR not all servers of this cluster know this command yet");
    ck_assert_uint_eq(machine->ops->digest(machine), digest);
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(raft_user__is_in_a_snapshot)
{
    struct machine *machine = create();
    struct kv_users_board *board = kv_users_board_create();
    ck_assert_str_eq(tell(machine, "raft.user set bob on ~a* ~b* +@read #" SALT DIGEST), "+OK");
    ck_assert_str_eq(tell(machine, "set k v"), "+OK");
    struct buffer state;
    buffer_init(&state);
    take_state(machine, 1000, &state);
    kv_show_users(machine, board);
    struct machine *other = machine->ops->create_empty(machine);
    ck_assert(other->ops->restore(other, state.data, state.size));
    ck_assert(other->ops->restore_end(other));
    ck_assert_ptr_null(board->users); /* it is in nobody's place yet */
    other->ops->applied(other, context.id.index);
    ck_assert_uint_eq(find(board, "bob")->password_count, 1);
    ck_assert_uint_eq(find(board, "bob")->pattern_count, 2);
    ck_assert_uint_eq(other->ops->digest(other), machine->ops->digest(machine));
    other->ops->destroy(other);
    machine->ops->destroy(machine);
    kv_users_board_destroy(board);
    buffer_deinit(&state);
}
END_TEST

START_TEST(command_rules__need_their_feature_level)
{
    struct machine *machine = create();
    context.level = FEATURE_LIBRARIES;
    static const char refusal[] =
        "-ERR RAFT.USER is internal and accepts only encoded rules; use ACL SETUSER";
    ck_assert_str_eq(tell(machine, "raft.user set ann -flushall"), refusal);
    ck_assert_str_eq(tell(machine, "raft.user set ann redis-categories"), refusal);
    ck_assert_ptr_nonnull(strstr(tell(machine, "raft.user load ann on"), "syntax error"));
    context.level = FEATURE_REFUSALS;
    /* A later release may know these names, and must get the same result. */
    ck_assert_str_eq(tell(machine, "raft.user set ann +future -@future"), "+OK");
    machine->ops->destroy(machine);
}
END_TEST

START_TEST(traits__are_sorted)
{
    for (u32 i = 0; kv_traits_at(i) != NULL; i++) {
        const struct kv_argument name = argument(kv_traits_at(i)->name);
        ck_assert_msg(kv_traits_find(&name) == kv_traits_at(i), "%s", kv_traits_at(i)->name);
    }
}
END_TEST

START_TEST(decode__believes_nothing)
{
    struct kv_user user;
    struct buffer bytes;
    kv_user_open(&user);
    buffer_init(&bytes);
    struct kv_users *one = kv_users_with(NULL, &user, 7);
    user.name = argument("zoe");
    const struct kv_argument rule = argument("-client|kill");
    ck_assert_ptr_null(kv_user_change(&user, &rule));
    struct kv_users *users = kv_users_with(one, &user, 8);
    kv_users_encode(users, &bytes);
    for (size_t size = 0; size < bytes.size; size++)
        ck_assert_ptr_null(kv_users_decode(bytes.data, size));
    for (size_t at = 8; at < bytes.size; at++) { /* any byte may be wrong: no harm comes of it */
        u8 right = bytes.data[at];
        for (u32 wrong = 0; wrong < 256; wrong += 17) {
            bytes.data[at] = (u8)wrong;
            kv_users_release(kv_users_decode(bytes.data, bytes.size));
        }
        bytes.data[at] = right;
    }
    struct kv_users *again = kv_users_decode(bytes.data, bytes.size);
    ck_assert_ptr_nonnull(again);
    ck_assert_uint_eq(again->digest, users->digest);
    ck_assert_uint_eq(again->revision, 8);
    kv_users_release(again);
    kv_users_release(users);
    kv_users_release(one);
    buffer_deinit(&bytes);
}
END_TEST

START_TEST(password__equal_ones_do_not_look_equal)
{
    struct digest digest = sha256_of("secret", 6);
    struct digest other = sha256_of("Secret", 6);
    struct kv_password one;
    struct kv_password two;
    static const u8 salts[2][KV_SALT_SIZE] = {{1}, {2}};
    kv_password_make(&digest, salts[0], &one);
    kv_password_make(&digest, salts[1], &two);
    ck_assert(!digest_equal(&one.digest, &two.digest));
    ck_assert(kv_password_fits(&one, &digest));
    ck_assert(kv_password_fits(&two, &digest));
    ck_assert(!kv_password_fits(&one, &other));
}
END_TEST

static bool hears_news(struct kv_users_board *board, const char *name)
{
    const struct kv_argument channel = argument("news");
    return kv_user_may_touch(find(board, name), KV_SCOPE_CHANNELS, &channel);
}

START_TEST(set__a_new_or_reset_user_has_no_channels_from_level_12_on)
{
    struct kv_users_board *board = kv_users_board_create();
    struct machine *machine = create();
    kv_show_users(machine, board);
    context.level = FEATURE_VERSIONS;
    ck_assert_str_eq(tell(machine, "raft.user set old reset on ~* +@read"), "+OK");
    context.level = FEATURE_DUE_KEYS;
    ck_assert_str_eq(tell(machine, "raft.user set old +@write"), "+OK");
    ck_assert_str_eq(tell(machine, "raft.user set new on ~* +@read"), "+OK");
    ck_assert(hears_news(board, "old") && hears_news(board, "default"));
    ck_assert(!hears_news(board, "new"));
    ck_assert_str_eq(tell(machine, "raft.user set new &n*"), "+OK");
    ck_assert_str_eq(tell(machine, "raft.user set old reset on ~* +@read"), "+OK");
    ck_assert(hears_news(board, "new") && !hears_news(board, "old"));
    machine->ops->destroy(machine);
    kv_users_board_destroy(board);
}
END_TEST

UNIT_MAIN("kv_users")
