/* user_commands.c - AUTH and ACL: who a client is, and who may do what. Texts are Redis', whose
 * manual tells of these commands; passwords, and what is kept of them, are shown nowhere.
 *
 * The port looks at the users as this server has applied them. What changes them goes to the log as
 * RAFT.USER, with digests in place of passwords, and is answered when this server has applied it:
 * so whoever was told OK can be that user here at once. */
#include <stdio.h>
#include <string.h>

#include "common/clock.h"
#include "common/memory.h"
#include "common/rng.h"
#include "server/clients/access/acl_file.h"
#include "server/clients/access/rule_names.h"
#include "server/clients/access/written_users.h"
#include "server/clients/commands/commands.h"
#include "server/clients/connection/transaction.h"
#include "server/clients/requests/gateway_marks.h"
#include "server/clients/requests/login.h"

enum { GENERATED_BITS = 256, GENERATED_BITS_MAX = 4096 };

static const struct kv_argument default_name = {(const u8 *)"default", 7};

static const char *const denial_reasons[] = {
    [ACCESS_NO_COMMAND] = "command", [ACCESS_NO_KEY] = "key", [ACCESS_NO_CHANNEL] = "channel"};

static void log_denial(struct clients *clients, struct connection *connection,
                       struct acl_denial denial)
{
    struct buffer line = {0};
    client_write_line(clients, connection, &line);
    denial.client = (struct kv_argument){line.data, (u32)line.size - 1};
    denial.context = connection->transaction != NULL ? "multi" : "toplevel";
    acl_log_add(&clients->acl_log, denial);
    buffer_deinit(&line);
}

/* ---- who a client is ---- */

bool call_authenticate(struct call *call, const struct kv_argument *user,
                       const struct kv_argument *password)
{
    struct clients *clients = call->clients;
    struct connection *connection = call->connection;
    const struct digest digest = sha256_of(password->data, password->size);
    const struct kv_user *admitted = access_admit(&clients->access, user, &digest);
    /* Subscriptions end when their user loses the right to them, so they must stay with that user.
     */
    if (admitted != NULL && !connection_is_streaming(connection) &&
        !tracking_is_broadcast(connection)) {
        if (connection->transaction != NULL)
            login_save(connection);
        login_begin(connection, admitted, &digest);
        if (connection_is_lane(connection))
            gateway_note_login(connection, user, password);
    } else if (admitted != nullptr && admitted == connection->user &&
               connection_is_lane(connection) && connection->transaction == nullptr) {
        gateway_note_login(connection, user, password); /* the password may be a new one */
    }
    if (admitted != NULL && admitted != connection->user) {
        reply_error(&call->reply,
                    "ERR a connection cannot change its user while it subscribes or watches");
        return false;
    }
    connection->login.was_rejected = admitted == NULL;
    if (admitted != NULL)
        return true;
    char address[SOCKET_NAME_SIZE];
    connection_address(call->connection, true, address, sizeof(address));
    REPORT_LIMITED(clients->report, &clients->lines.denials, REPORT_WARN, "clients",
                   "a client at %s failed to authenticate: wrong user or password", address);
    log_denial(clients, connection,
               (struct acl_denial){.reason = "auth", .object = call->arguments[0], .user = *user});
    reply_error(&call->reply, "WRONGPASS invalid username-password pair or user is disabled.");
    return false;
}

void command_run_auth(struct call *call)
{
    if (call->count > 3)
        reply_error(&call->reply, "ERR syntax error");
    else if (call->count == 2 && call->clients->access.is_open)
        reply_error(&call->reply,
                    "ERR AUTH <password> called without any password configured for the default "
                    "user. Are you sure your configuration is correct?");
    else if (call_authenticate(call, call->count == 2 ? &default_name : &call->arguments[1],
                               &call->arguments[call->count - 1]))
        reply_simple(&call->reply, "OK");
}

/* ---- what it may do ---- */

void command_log_denial(struct clients *clients, struct connection *connection,
                        const struct kv_command_info *info, const struct local_command *local,
                        const struct kv_argument *arguments, u32 count)
{
    const struct kv_user *user = connection->user;
    if (user == NULL || connection_is_closed(connection))
        return;
    const struct access_verdict verdict =
        permission_check(clients, user, info, local, arguments, count);
    if (verdict.answer != ACCESS_GRANTED)
        log_denial(clients, connection,
                   (struct acl_denial){.reason = denial_reasons[verdict.answer],
                                       .object = verdict.denied,
                                       .user = user->name});
}

/* ---- changes ---- */

struct span users_encode(struct clients *clients, const struct kv_argument *arguments, u32 count)
{
    u8 *to;
    struct span body = submit_write_body(clients, (u32)kv_command_size(arguments, count), &to);
    kv_command_encode(&clients->options.limits, KV_RAFT_USER, arguments, count, to);
    return body;
}

/* The digest that a word of ACL SETUSER stands for: ">password", "#digest", and "<", "!" to take
 * it away. */
static bool digest_of(const struct kv_argument *word, struct digest *digest)
{
    if (word->data[0] == '#' || word->data[0] == '!')
        return digest_parse(word->data + 1, word->size - 1, digest);
    *digest = sha256_of(word->data + 1, word->size - 1);
    return true;
}

/* ACL SETUSER on its way to RAFT.USER. */
struct translation {
    struct kv_user user; /* after the words so far */
    struct kv_argument *words;
    char (*texts)[KV_PASSWORD_TEXT_SIZE + 2]; /* storage for each word that is a password */
    u32 count;
    bool repeats; /* the cluster ignores a repeated password, so one is sent even if it exists */
};

/* Returns what is wrong, as the next two. */
static const char *put_word(struct translation *to, const struct kv_argument *word)
{
    to->words[to->count++] = *word;
    return kv_user_repeats_password(&to->user, word) ? NULL : kv_user_change(&to->user, word);
}

static const char *put_password(struct translation *to, char sign, struct kv_password password)
{
    char *text = to->texts[to->count];
    text[0] = sign;
    kv_password_format(&password, text + 1);
    return put_word(to, &(struct kv_argument){(const u8 *)text, 1 + KV_PASSWORD_TEXT_SIZE});
}

static const char *translate_password(struct translation *to, const struct kv_argument *word)
{
    struct digest digest;
    if (!digest_of(word, &digest))
        return "The provided password hash must be exactly 64 characters and contain only "
               "lowercase hexadecimal characters";
    const struct kv_password *known = access_find_password(&to->user, &digest);
    if (word->data[0] == '>' || word->data[0] == '#') {
        if (known != NULL && !to->repeats)
            return NULL;
        return put_password(to, '#', known != NULL ? *known : access_salt(&digest));
    }
    if (known == NULL)
        return "The password you are trying to remove from the user does not exist";
    /* Concurrent commands may have stored it under several salts. */
    for (; known != NULL; known = access_find_password(&to->user, &digest))
        (void)put_password(to, '!', *known);
    return NULL;
}

static bool is_password_rule(const struct kv_argument *word)
{
    return word->size > 0 && memchr("><#!", word->data[0], 4) != NULL;
}

static bool translate(struct call *call, struct translation *to, const struct kv_argument *word)
{
    if (rule_is_implied(word))
        return true;
    char shown[64];
    bool is_password = is_password_rule(word);
    if (is_password)
        (void)snprintf(shown, sizeof(shown), "%c...", word->data[0]);
    else
        (void)argument_text(word, shown, sizeof(shown));
    const char *error = is_password ? translate_password(to, word) : rule_names_check(word);
    if (error == NULL && !is_password)
        error = put_word(to, word);
    if (error == NULL)
        return kv_user_word_level(word) == FEATURE_USERS ||
               dispatch_check_level(call->clients, shown, kv_user_word_level(word), call->reply.to);
    reply_error(&call->reply, "ERR Error in ACL SETUSER modifier '%s': %s", shown, error);
    return false;
}

bool users_check_rules(struct clients *clients, const struct kv_argument *arguments, u32 count,
                       struct buffer *reply)
{
    bool loads = kv_word_is(&arguments[0], "load");
    bool is_extended = loads;
    bool is_name = true;
    for (u32 i = 1; i < count && !kv_word_is(&arguments[0], "delete"); i++) {
        const char *error = is_name ? NULL : rule_names_check(&arguments[i]);
        if (error != NULL) {
            reply_error(&(struct reply){reply, 2}, "ERR Error in RAFT.USER argument %u: %s", i + 1,
                        error);
            return false;
        }
        is_extended |= !is_name && kv_rule_is_extended(&arguments[i]);
        is_name = !is_name && kv_word_is(&arguments[i], "user");
    }
    return !is_extended ||
           dispatch_check_level(clients, loads ? "acl|load" : "raft.user", FEATURE_REFUSALS, reply);
}

void users_log_change(const struct call *call, const char *name)
{
    char who[WHO_SIZE];
    struct buffer text;
    buffer_init(&text);
    for (u32 i = 1; i < call->count; i++) {
        const struct kv_argument *word = &call->arguments[i];
        buffer_append(&text, word->data, is_password_rule(word) ? 1 : word->size);
        buffer_append_string(&text, is_password_rule(word) ? "... " : " ");
    }
    REPORT(call->clients->report, REPORT_INFO, "clients", "%s: %s %.*ssubmitted",
           call_who(call, who), name, (int)text.size, (const char *)text.data);
    buffer_deinit(&text);
}

static void submit_change(struct call *call, const struct kv_argument *words, u32 count)
{
    users_log_change(call, "ACL");
    call_submit(call, (struct submission){.class = COMMAND_WRITE,
                                          .body = users_encode(call->clients, words, count),
                                          .by_own_log = true});
}

static bool is_seeding(struct call *call)
{
    if (call->clients->access.is_of_log || !call->clients->options.logins.password.is_set)
        return false;
    reply_error(&call->reply, "BUSY requirepass is still being replicated; try again");
    if (connection_is_lane(call->connection)) /* its gateway tries again */
        connection_end(call->connection, END_MOVED);
    return true;
}

static void set_user(struct call *call)
{
    struct clients *clients = call->clients;
    const struct kv_argument *name = &call->arguments[2];
    if (!kv_user_name_is_sound(name)) {
        reply_error(&call->reply, "ERR Usernames can't contain spaces or null characters");
        return;
    }
    if (is_seeding(call))
        return;
    dispatch_take_members(clients);
    struct translation to = {.repeats = clients->configuration.feature >= FEATURE_QUOTAS};
    kv_users_before_change(clients->access.users, name, &to.user);
    to.words = memory_alloc_zero(call->count + KV_USER_PASSWORDS_MAX, sizeof(*to.words));
    to.texts = memory_alloc_zero(call->count + KV_USER_PASSWORDS_MAX, sizeof(*to.texts));
    to.words[to.count++] = (struct kv_argument){(const u8 *)"set", 3};
    to.words[to.count++] = *name;
    bool is_good = true;
    for (u32 i = 3; i < call->count && is_good; i++)
        is_good = translate(call, &to, &call->arguments[i]);
    if (is_good)
        submit_change(call, to.words, to.count);
    memory_free(to.texts);
    memory_free(to.words);
}

static void delete_users(struct call *call)
{
    struct kv_argument *words = memory_alloc_zero(call->count, sizeof(*words));
    words[0] = (struct kv_argument){(const u8 *)"delete", 6};
    for (u32 i = 2; i < call->count; i++)
        words[i - 1] = call->arguments[i];
    if (kv_command_check(&call->clients->options.limits, kv_command_info(KV_RAFT_USER), words,
                         call->count - 1, call->reply.to))
        submit_change(call, words, call->count - 1);
    memory_free(words);
}

/* ---- ACL ---- */

typedef void pattern_writer(struct buffer *to, const void *data, size_t size);

/* Unescaped, a blank would start another rule, and a line break another user. */
static void append_escaped(struct buffer *to, const void *data, size_t size)
{
    const u8 *bytes = data;
    for (size_t i = 0; i < size; i++) {
        if (bytes[i] <= ' ' || bytes[i] == 0x7f)
            buffer_append_format(to, "\\x%02x", bytes[i]);
        else
            buffer_append(to, &bytes[i], 1);
    }
}

/* Appends the channel rules or the key rules, each followed by a blank. */
static void write_patterns(const struct kv_user *user, bool channels, pattern_writer *append,
                           struct buffer *to)
{
    static const char *const prefixes[] = {"~", "%R~", "%W~", "&"}; /* by enum kv_scope */
    enum kv_scope of_channels = user->has_channel_rules ? KV_SCOPE_CHANNELS : KV_SCOPE_KEYS;
    for (u32 i = 0; i < user->pattern_count; i++) {
        if (channels ? user->scopes[i] != of_channels : user->scopes[i] == KV_SCOPE_CHANNELS)
            continue;
        buffer_append_string(to, prefixes[user->scopes[i]]);
        append(to, user->patterns[i].data, user->patterns[i].size);
        buffer_append_string(to, " ");
    }
}

/* Appends the words that follow the passwords in a user's line. */
static void write_permissions(const struct kv_user *user, pattern_writer *append, struct buffer *to)
{
    write_patterns(user, false, append, to);
    if (user->has_channel_rules) {
        if (!kv_user_may_touch_all(user, KV_SCOPE_CHANNELS, &(struct kv_argument){0}))
            buffer_append_string(to, "resetchannels ");
        write_patterns(user, true, append, to);
    }
    kv_rules_write(&user->rules, to);
}

static void write_head(const struct kv_user *user, struct buffer *to)
{
    buffer_append_string(to, "user ");
    buffer_append(to, user->name.data, user->name.size);
    buffer_append_string(to, user->is_on ? " on " : " off ");
    if (user->needs_no_password)
        buffer_append_string(to, "nopass ");
}

static void list_users(struct call *call)
{
    const struct kv_users *users = call->clients->access.users;
    bool default_is_redis = kv_users_find(users, &default_name)->rules.are_redis;
    struct buffer line;
    buffer_init(&line);
    reply_array(&call->reply, users->count);
    for (u32 i = 0; i < users->count; i++) {
        const struct kv_user *user = kv_users_at(users, i);
        buffer_clear(&line);
        write_head(user, &line);
        for (u32 n = 0; n < user->password_count; n++)
            buffer_append_string(&line, "#hidden ");
        if (user->rules.are_redis != default_is_redis)
            buffer_append_string(&line,
                                 default_is_redis ? "classic-categories " : "redis-categories ");
        write_permissions(user, append_escaped, &line);
        reply_bulk(&call->reply, line.data, line.size);
    }
    buffer_deinit(&line);
}

/* Appends " user NAME WORD..." for each user, with salted passwords. Returns the number of words,
 * none of which contains a space. */
static u32 write_for_log(const struct kv_users *written, struct buffer *to)
{
    for (u32 i = 0; i < written->count; i++) {
        const struct kv_user *user = kv_users_at(written, i);
        buffer_append_string(to, " ");
        write_head(user, to);
        for (u32 n = 0; n < user->password_count; n++) {
            char text[KV_PASSWORD_TEXT_SIZE + 1];
            const struct kv_password salted = access_salt(&user->passwords[n].digest);
            kv_password_format(&salted, text);
            buffer_append_format(to, "#%s ", text);
        }
        if (!user->rules.are_redis)
            buffer_append_string(to, "classic-categories ");
        write_permissions(user, buffer_append, to);
    }
    u32 count = 0;
    for (size_t i = 0; i < to->size; i++)
        count += to->data[i] == ' ';
    return count;
}

static void submit_load(struct call *call, const struct kv_users *written)
{
    struct buffer text;
    buffer_init(&text);
    u32 count = write_for_log(written, &text);
    struct kv_argument *words = memory_alloc_zero(count, sizeof(*words));
    for (size_t i = 0, next = 0; i < text.size; i++) {
        if (text.data[i] == ' ')
            words[next++].data = text.data + i + 1;
        else
            words[next - 1].size++;
    }
    words[0] = (struct kv_argument){(const u8 *)"load", 4};
    if (kv_command_size(words, count) > call->clients->limits.bytes_max)
        reply_error(&call->reply,
                    "ERR the users of the aclfile exceed %llu bytes (client-input-bytes)",
                    (unsigned long long)call->clients->limits.bytes_max);
    else
        submit_change(call, words, count);
    memory_free(words);
    buffer_deinit(&text);
}

static void load_users(struct call *call)
{
    const char *path = call->clients->options.logins.acl_file;
    if (path == NULL || path[0] == '\0') {
        reply_error(&call->reply,
                    "ERR This server is not configured to use an ACL file: set aclfile");
        return;
    }
    if (is_seeding(call) ||
        !dispatch_check_level(call->clients, "acl|load", FEATURE_REFUSALS, call->reply.to))
        return;
    struct kv_users *written = NULL;
    struct error error;
    if (acl_file_read(path, &written, &error) != ERROR_NONE)
        reply_error(&call->reply, "ERR %s. No user was changed", error.text);
    else if (written == NULL)
        reply_error(&call->reply, "ERR aclfile %s has no users; to delete users, use ACL DELUSER",
                    path);
    else
        submit_load(call, written);
    kv_users_release(written);
}

static void refuse_save(struct call *call)
{
    reply_error(&call->reply, "ERR ACL SAVE is not supported: users are replicated and durable "
                              "already, and an aclfile cannot hold their salted passwords");
}

static void put_verdict(struct reply *reply, const struct access_verdict *verdict)
{
    if (verdict->answer == ACCESS_GRANTED) {
        reply_simple(reply, "OK");
        return;
    }
    struct buffer text;
    buffer_init(&text);
    buffer_append_format(&text, "This user has no permissions to %s the '",
                         verdict->answer == ACCESS_NO_COMMAND ? "run" : "access");
    buffer_append(&text, verdict->denied.data, verdict->denied.size);
    buffer_append_format(&text, "' %s", denial_reasons[verdict->answer]);
    reply_bulk(reply, text.data, text.size);
    buffer_deinit(&text);
}

static void dry_run(struct call *call)
{
    const struct kv_user *user = kv_users_find(call->clients->access.users, &call->arguments[2]);
    const struct kv_argument *words = call->arguments + 3;
    u32 count = call->count - 3;
    const struct kv_command_info *info = kv_command_find(words[0].data, words[0].size);
    const struct local_command *local = info != NULL ? NULL : command_table_find(&words[0]);
    const char *name = info != NULL ? info->name : local != NULL ? local->name : NULL;
    const struct kv_command_info *row =
        name != NULL ? kv_traits_of_call(name, words + 1, count - 1) : NULL;
    char shown[KV_USER_NAME_MAX + 1];
    (void)argument_text(user == NULL ? &call->arguments[2] : &words[0], shown, sizeof(shown));
    if (user == NULL) {
        reply_error(&call->reply, "ERR User '%s' not found", shown);
    } else if (row == NULL || (count > 1 && kv_traits_subcommands(row) > 0)) {
        reply_error(&call->reply, "ERR Command '%s' not found", shown);
    } else if (!command_arity_fits(row->arity != 0 ? row->arity
                                   : info != NULL  ? command_arity(info)
                                                   : local->arity,
                                   count)) {
        reply_error(&call->reply, "ERR wrong number of arguments for '%s' command", row->name);
    } else {
        const struct access_verdict verdict =
            permission_check(call->clients, user, info, local, words, count);
        put_verdict(&call->reply, &verdict);
    }
}

static void name_users(struct call *call)
{
    const struct kv_users *users = call->clients->access.users;
    reply_array(&call->reply, users->count);
    for (u32 i = 0; i < users->count; i++)
        reply_bulk(&call->reply, kv_users_at(users, i)->name.data,
                   kv_users_at(users, i)->name.size);
}

static void get_user(struct call *call)
{
    const struct kv_user *user = kv_users_find(call->clients->access.users, &call->arguments[2]);
    struct reply *reply = &call->reply;
    struct buffer text;
    if (user == NULL) {
        reply_null(reply);
        return;
    }
    buffer_init(&text);
    reply_map(reply, 6);
    reply_string(reply, "flags");
    reply_set(reply, 1U + user->needs_no_password + user->rules.are_redis);
    reply_string(reply, user->is_on ? "on" : "off");
    if (user->needs_no_password)
        reply_string(reply, "nopass");
    if (user->rules.are_redis)
        reply_string(reply, "redis-categories");
    reply_string(reply, "passwords");
    reply_array(reply, user->password_count);
    for (u32 i = 0; i < user->password_count; i++)
        reply_string(reply, "hidden");
    reply_string(reply, "commands");
    kv_rules_write(&user->rules, &text);
    reply_bulk(reply, text.data, text.size);
    for (int channels = 0; channels <= 1; channels++) {
        buffer_clear(&text);
        write_patterns(user, channels, append_escaped, &text);
        reply_string(reply, channels ? "channels" : "keys");
        reply_bulk(reply, text.data, text.size - (text.size > 0));
    }
    reply_string(reply, "selectors");
    reply_array(reply, 0);
    buffer_deinit(&text);
}

static void show_log(struct call *call)
{
    i64 count = 10;
    if (call->count > 3) {
        reply_error(&call->reply,
                    "ERR unknown subcommand or wrong number of arguments for 'LOG'. Try ACL HELP.");
    } else if (call->count == 3 && kv_word_is(&call->arguments[2], "reset")) {
        acl_log_reset(&call->clients->acl_log);
        reply_simple(&call->reply, "OK");
    } else if (call->count == 3 && !argument_integer(&call->arguments[2], &count)) {
        reply_error(&call->reply, "ERR value is not an integer or out of range");
    } else {
        acl_log_write(&call->clients->acl_log, count > 0 ? (u64)count : 0, &call->reply);
    }
}

static void who_am_i(struct call *call)
{
    const struct kv_user *user = call->connection->user;
    reply_bulk(&call->reply, user != NULL ? user->name.data : default_name.data,
               user != NULL ? user->name.size : default_name.size);
}

static void generate(struct call *call)
{
    u64 bits = GENERATED_BITS;
    char text[GENERATED_BITS_MAX / 4 + 17];
    if (call->count == 3 &&
        (!argument_number(&call->arguments[2], &bits) || bits == 0 || bits > GENERATED_BITS_MAX)) {
        reply_error(&call->reply, "ERR ACL GENPASS argument must be the number of bits for the "
                                  "output password, a positive number up to 4096");
        return;
    }
    size_t digits = (size_t)(bits + 3) / 4;
    for (size_t at = 0; at < digits; at += 16)
        (void)snprintf(text + at, 17, "%016llx", (unsigned long long)rng_entropy());
    reply_bulk(&call->reply, (const u8 *)text, digits);
}

void command_run_acl(struct call *call)
{
    static const struct subcommand subcommands[] = {
        {"cat", -2, command_run_acl_cat, "CAT [<category>]",
         "Lists the ACL categories, or the commands in one."},
        {"deluser", -3, delete_users, "DELUSER <username> [<username> ...]",
         "Deletes users and closes their connections."},
        {"dryrun", -4, dry_run, "DRYRUN <username> <command> [<argument> ...]",
         "Returns whether a user may run a command, without running it."},
        {"genpass", -2, generate, "GENPASS [<bits>]", "Generates a random password."},
        {"getuser", 3, get_user, "GETUSER <username>", "Returns a user's permissions."},
        {"list", 2, list_users, "LIST", "Lists all users with their permissions."},
        {"load", 2, load_users, "LOAD",
         "Replaces the cluster's users by those of this server's aclfile."},
        {"log", -2, show_log, "LOG [<count>|RESET]",
         "Lists or clears this server's denied commands and failed logins."},
        {"save", 2, refuse_save, "SAVE", "Not supported: users are stored in the replicated log."},
        {"setuser", -3, set_user, "SETUSER <username> <word> [<word> ...]",
         "Changes a user: on off >PASSWORD <PASSWORD nopass resetpass ~PATTERN allkeys resetkeys "
         "%R~PATTERN %W~PATTERN &PATTERN allchannels resetchannels +@CATEGORY -@CATEGORY "
         "+COMMAND -COMMAND +COMMAND|SUBCOMMAND redis-categories classic-categories reset."},
        {"users", 2, name_users, "USERS", "Lists all user names."},
        {"whoami", 2, who_am_i, "WHOAMI", "Returns this connection's user name."},
    };
    static const struct container container = {"ACL", subcommands, ARRAY_LENGTH(subcommands)};
    call_subcommand(call, &container);
}
