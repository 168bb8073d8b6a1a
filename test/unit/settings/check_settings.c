/* check_settings.c - server/settings: the table, its bounds, and the cluster.conf that is shipped.
 */
#include "server/settings/settings.h"

#include "test/unit/support/directory.h"
#include "test/unit/support/unit.h"

static const char members[] = "server 1 127.0.0.1:7001 client=127.0.0.1:6001\n"
                              "server 2 localhost:7002 client=localhost:6002\n"
                              "server 3 127.0.0.1:7003 client=127.0.0.1:6003\n";

/* Loads a file with this text; `place` becomes its path, which is what errors begin with. */
static enum error_code load(struct settings *settings, const char *text, char *place,
                            size_t place_size, struct error *error)
{
    char *root = directory_make();
    snprintf(place, place_size, "%s/c.conf", root);
    FILE *file = fopen(place, "w");
    ck_assert_ptr_nonnull(file);
    ck_assert_int_ge(fputs(text, file), 0);
    ck_assert_int_eq(fclose(file), 0);
    error_clear(error);
    enum error_code code = settings_load(settings, place, error);
    directory_remove(root);
    return code;
}

/* Asserts that the text is refused, with this sentence after the name of the file. */
static void assert_refused(const char *text, const char *sentence)
{
    struct settings settings;
    struct error error;
    char path[1100];
    settings_init(&settings);
    enum error_code code = load(&settings, text, path, sizeof(path), &error);
    ck_assert_msg(code == ERROR_CONFIG, "accepted: %s", text);
    ck_assert_msg(strncmp(error.text, path, strlen(path)) == 0, "names no file: %s", error.text);
    ck_assert_str_eq(error.text + strlen(path), sentence);
    settings_deinit(&settings);
}

/* All keys that have a value, as CONFIG GET * answers them: name and value by turns. */
struct listing {
    char *words[2 * CONFIG_KEYS_MAX];
    u32 count; /* pairs */
};

static char *take_bulk(const char **at, const char *end)
{
    char *after;
    ck_assert_int_eq(**at, '$');
    size_t size = strtoul(*at + 1, &after, 10);
    ck_assert(after + 2 + size + 2 <= end);
    char *word = strndup(after + 2, size);
    ck_assert_ptr_nonnull(word);
    *at = after + 2 + size + 2;
    return word;
}

static void list(struct settings *settings, const char *pattern, struct listing *listing)
{
    struct clients_options options;
    settings_clients_options(settings, &options);
    struct buffer answer;
    buffer_init(&answer);
    listing->count = options.config.get(options.config.context, pattern, &answer);
    ck_assert_uint_le(listing->count, CONFIG_KEYS_MAX);
    const char *at = (const char *)answer.data;
    const char *end = at + answer.size;
    for (u32 i = 0; i < 2 * listing->count; i++)
        listing->words[i] = take_bulk(&at, end);
    ck_assert_ptr_eq(at, end);
    buffer_deinit(&answer);
}

static void free_listing(struct listing *listing)
{
    for (u32 i = 0; i < 2 * listing->count; i++)
        free(listing->words[i]);
}

/* ---- the file that is shipped ---- */

/* Reads cluster.conf with the "#" taken from every line that shows a default. */
static void read_shipped(struct buffer *all_keys)
{
    FILE *file = fopen("cluster.conf", "r");
    ck_assert_msg(file != NULL, "run this from the top of the tree");
    char line[CONFIG_LINE_SIZE];
    while (fgets(line, sizeof(line), file) != NULL) {
        ck_assert_msg(strlen(line) <= 101, "longer than 100 columns: %s", line);
        bool shows_default = line[0] == '#' && line[1] >= 'a' && line[1] <= 'z';
        buffer_append_string(all_keys, shows_default ? line + 1 : line);
    }
    ck_assert_int_eq(fclose(file), 0);
    buffer_append(all_keys, "", 1);
}

static bool has_line_of(const char *text, const char *key)
{
    size_t size = strlen(key);
    for (const char *line = text; line != NULL; line = strchr(line, '\n')) {
        line += *line == '\n';
        if (strncmp(line, key, size) == 0 && line[size] == ' ')
            return true;
    }
    return false;
}

/* Two in quotes would be one that nobody else knows. */
START_TEST(cluster_secret__has_no_blanks)
{
    assert_refused("cluster-id c\ncluster-secret \"old new\"\n",
                   ":2: cluster-secret: a secret cannot contain spaces; write two secrets without "
                   "enclosing quotes");
}
END_TEST

/* A change is tried on a shallow copy of the values, which shares their strings. */
START_TEST(table__runtime_settings_can_be_copied_and_shown)
{
    const struct config_table *table = settings_table();
    for (const struct config_key *key = table->keys; key < table->keys + table->count; key++) {
        if ((key->flags & CONFIG_RUNTIME) == 0)
            continue;
        ck_assert_msg(key->type != CONFIG_STRING, "%s: a string cannot be RUNTIME", key->name);
        ck_assert_msg(key->type != CONFIG_LINE || key->syntax->format != NULL,
                      "%s: its syntax needs a format function", key->name);
    }
}
END_TEST

START_TEST(table__server_defaults_are_those_of_an_empty_file)
{
    struct settings settings;
    settings_init(&settings);
    const struct server_options defaults = settings_server_defaults();
    ck_assert_uint_eq(defaults.trailing_entries, 4096);
    struct server_options copy = {0};
    settings_copy_runtime(&copy, &defaults);
    const struct config_table *table = settings_table();
    for (const struct config_key *key = table->keys; key < table->keys + table->count; key++) {
        if (settings_is_server_option(key))
            ck_assert_mem_eq((const u8 *)&defaults + key->offset,
                             (const u8 *)&settings.values + key->offset, key->size);
    }
    ck_assert_uint_eq(copy.election_timeout_ns_max, 300 * NS_PER_MS);
    ck_assert_uint_eq(copy.segment_bytes, 0);
    settings_deinit(&settings);
}
END_TEST

START_TEST(shipped_file__loads)
{
    struct settings settings;
    struct error error;
    settings_init(&settings);
    ck_assert_msg(settings_load(&settings, "cluster.conf", &error) == ERROR_NONE, "%s", error.text);
    const struct configuration *configuration = &settings.values.configuration;
    ck_assert_uint_eq(configuration->count, 3);
    ck_assert_str_eq(configuration->members[0].client_address, "127.0.0.1:6001");
    ck_assert_str_eq(configuration->members[2].peer_address, "127.0.0.1:7003");
    settings_deinit(&settings);
}
END_TEST

/* Every key of the table stands in the file, and no other; what it shows as the default is it. */
START_TEST(shipped_file__shows_every_key_and_the_real_defaults)
{
    struct buffer text;
    buffer_init(&text);
    read_shipped(&text);
    struct settings settings;
    settings_init(&settings);
    struct listing defaults;
    list(&settings, "*", &defaults);
    ck_assert_uint_gt(defaults.count, 20);

    struct error error;
    char path[1100];
    enum error_code code = load(&settings, (const char *)text.data, path, sizeof(path), &error);
    ck_assert_msg(code == ERROR_NONE, "%s", error.text);
    struct listing shown;
    list(&settings, "*", &shown);
    ck_assert_uint_eq(shown.count, defaults.count);
    for (u32 i = 0; i < 2 * shown.count; i += 2) {
        const char *key = shown.words[i];
        ck_assert_msg(has_line_of((const char *)text.data, key), "%s is not in the file", key);
        ck_assert_msg(strcmp(shown.words[i + 1], defaults.words[i + 1]) == 0,
                      "%s: shown as %s, and is %s", key, shown.words[i + 1], defaults.words[i + 1]);
    }
    free_listing(&shown);
    free_listing(&defaults);
    settings_deinit(&settings);
    buffer_deinit(&text);
}
END_TEST

/* ---- loading ---- */

START_TEST(load__default_sizes_fit_the_other_settings_and_the_host)
{
    static const struct {
        const char *lines;
        bool host_is_small;
        u64 value_mib;
        u64 input_mib;
    } cases[] = {
        {"", false, 32, 33},
        {"", true, 8, 16},
        {"segment-bytes 17MiB", false, 8, 16},
        {"client-input-bytes 32MiB", false, 8, 32},
        {"client-input-bytes 40MiB", false, 32, 40},
        {"client-input-bytes 40MiB", true, 8, 40},
        {"max-key-bytes 4MiB", false, 8, 33},
        {"max-value-bytes 1MiB", false, 1, 33},
        {"max-value-bytes 32MiB", true, 32, 33},
        {"message-bytes 20MiB", true, 8, 33},
        {"clients-memory-bytes 32MiB\nclient-output-bytes 1MiB", false, 8, 16},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        char text[1024];
        struct settings settings;
        struct error error;
        snprintf(text, sizeof(text), "%s\ncluster-id c\n%s", cases[i].lines, members);
        settings_init(&settings);
        settings.values.size_defaults.host_is_small = cases[i].host_is_small;
        ck_assert_int_eq(settings_load_all(&settings, NULL, text, &error), ERROR_NONE);
        ck_assert_uint_eq(settings.values.clients.limits.value_bytes_max, cases[i].value_mib * MIB);
        ck_assert_uint_eq(settings.values.clients.input_bytes_max, cases[i].input_mib * MIB);
        settings_deinit(&settings);
    }
    ck_assert(size_defaults_host_is_small(1023 * MIB, NULL));
    ck_assert(!size_defaults_host_is_small(1024 * MIB, NULL));
}
END_TEST

START_TEST(load__the_memory_of_clients_follows_the_host)
{
    static const struct {
        const char *lines;
        u64 host_mib;
        u64 memory_mib;
        u64 output_mib;
    } cases[] = {
        {"", 0, 512, 128},
        {"", 4096, 512, 128},
        {"", 1024, 256, 128},
        {"", 512, 128, 64},
        {"", 64, 32, 16},
        {"max-value-bytes 32MiB", 128, 66, 16},
        {"client-output-bytes 100MiB", 512, 200, 100},
        {"clients-memory-bytes 1GiB", 512, 1024, 64},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        char text[1024];
        struct settings settings;
        struct error error;
        (void)snprintf(text, sizeof(text), "%s\ncluster-id c\n%s", cases[i].lines, members);
        settings_init(&settings);
        ck_assert_int_eq(settings_load_all(&settings, NULL, text, &error), ERROR_NONE);
        settings.values.size_defaults.host_bytes = cases[i].host_mib * MIB;
        settings.values.size_defaults.host_is_small =
            size_defaults_host_is_small(cases[i].host_mib * MIB, NULL);
        size_defaults_apply(&settings.values);
        ck_assert_uint_eq(settings.values.clients.memory_bytes_max, cases[i].memory_mib * MIB);
        ck_assert_uint_eq(settings.values.clients.output_bytes_max, cases[i].output_mib * MIB);
        settings_deinit(&settings);
    }
}
END_TEST

START_TEST(load__values_reach_the_rooms)
{
    char text[1024];
    snprintf(text, sizeof(text),
             "cluster-id \"a.B-3_x\"\n%selection-timeout 1s..2s\nheartbeat 100ms\nredirect yes\n"
             "reconnect 7ms..9ms\nmax-clients 5\nsegment-bytes 128MiB\n",
             members);
    struct settings settings;
    struct error error;
    char path[1100];
    settings_init(&settings);
    ck_assert_msg(load(&settings, text, path, sizeof(path), &error) == ERROR_NONE, "%s",
                  error.text);
    ck_assert_str_eq(settings.values.cluster_id, "a.B-3_x");

    struct server_options server;
    settings_server_options(&settings, 42, &server);
    ck_assert_uint_eq(server.election_timeout_ns_min, NS_PER_S);
    ck_assert_uint_eq(server.election_timeout_ns_max, 2 * NS_PER_S);
    ck_assert_uint_eq(server.heartbeat_ns, 100 * NS_PER_MS);
    ck_assert_uint_eq(server.segment_bytes, 128 * MIB);
    ck_assert_uint_eq(server.seed, 42);

    struct peers_options peers;
    settings_peers_options(&settings, &peers);
    ck_assert_uint_eq(peers.configuration->count, 3);
    ck_assert_uint_eq(peers.reconnect_ns_min, 7 * NS_PER_MS);
    ck_assert_uint_eq(peers.reconnect_ns_max, 9 * NS_PER_MS);
    /* A peer's frame has room for the largest command, with what stands around it. */
    ck_assert_uint_gt(peers.frame_bytes_max, settings.values.clients.input_bytes_max);

    struct clients_options clients;
    settings_clients_options(&settings, &clients);
    ck_assert_uint_eq(clients.connections_max, 5);
    ck_assert(clients.redirect);
    settings_deinit(&settings);
}
END_TEST

START_TEST(load__each_refusal_says_where_and_what)
{
    static const struct {
        const char *line; /* the first of the file; the rest is good */
        const char *sentence;
    } cases[] = {
        {"requirepass:hush",
         ":1: unknown key \"requirepass:...\"; expected a key, a space and a value"},
        {"requirepassHUSH",
         ":1: unknown key \"requirepass...\"; expected a key, a space and a value"},
        {"requirepass$HUSH HUSH",
         ":1: unknown key \"requirepass...\"; expected a key, a space and a value"},
        {"requirepass\xc2\xa0HUSH",
         ":1: unknown key \"requirepass...\"; expected a key, an ASCII space and a value"},
        {"cluster-secretNEW OLD",
         ":1: unknown key \"cluster-secret...\"; expected a key, a space and a value"},
        {"requirpassHUSH", ":1: unknown key; expected a key, a space and a value"},
        {"HUSH+HUSH", ":1: unknown key; expected a key, a space and a value"},
        {"tls-port 6380", ":1: unknown key \"tls-port\"; TLS shares the client port: use "
                          "client-tls offer or client-tls require"},
        {"user app on hush",
         ":1: user: word 4: Syntax error; expected: user NAME on >PASSWORD ~PATTERN +@CATEGORY"},
        {"user app on #0123 ~*", ":1: user: no password; expected >PASSWORD, #SHA256 or nopass"},
        {"user ann off #0123456789abcdef0 +@all",
         ":1: user: word 4: a password's SHA-256 has 64 lowercase hexadecimal digits; expected: "
         "user NAME on >PASSWORD ~PATTERN +@CATEGORY"},
        {"user app off\nuser app off ~*", ":2: user: duplicate user; expected each once"},
        {"heartbeet 50ms", ":1: unknown key \"heartbeet\"; did you mean \"heartbeat\"?"},
        {"heartbeat 50",
         ":1: heartbeat: \"50\" is invalid; expected a duration from 1ms to 30s, such as 250ms"},
        {"cluster-id other",
         ":2: cluster-id: already set on line 1 to another value; remove one of the two"},
        {"server",
         ":1: server: expected: server NUMBER HOST:PORT client=HOST:PORT, with an ID of 1 or more"},
        {"server 0 a:1 client=a:2",
         ":1: server: expected: server NUMBER HOST:PORT client=HOST:PORT, with an ID of 1 or more"},
        {"server 4 a:1 clients=a:2", ":1: server: \"clients=a:2\" is not client=HOST:PORT; "
                                     "expected: server NUMBER HOST:PORT client=HOST:PORT"},
        {"server 4 a client=a:2", ":1: server: \"a\" is not HOST:PORT with a port of 1..65535"},
        {"server 4 :1 client=a:2", ":1: server: \":1\" is not HOST:PORT with a port of 1..65535"},
        {"server 4 a:1 client=a:65536",
         ":1: server: \"a:65536\" is not HOST:PORT with a port of 1..65535"},
        {"server 4 a:0 client=a:2", ":1: server: \"a:0\" is not HOST:PORT with a port of 1..65535"},
        {"dial 3", ":1: dial: expected: dial NUMBER HOST:PORT"},
        {"dial", ":1: dial: expected: dial NUMBER HOST:PORT"},
        {"dial x a:1", ":1: dial: \"x\" is not a server ID"},
        {"dial 3 a", ":1: dial: \"a\" is not HOST:PORT with a port of 1..65535"},
        {"dial 3 a:1 3 b:1", ":1: dial: server 3 is listed twice"},
        {"heartbeat 100ms", ": heartbeat must be at most half of the shortest election-timeout, or "
                            "followers time out on a healthy leader"},
        {"max-value-bytes 16MiB\nclient-input-bytes 16MiB",
         ": client-input-bytes must hold max-value-bytes and max-key-bytes together and 1KiB "
         "more, or the largest values could not be sent"},
        {"message-bytes 17MiB\nclient-input-bytes 16MiB",
         ": message-bytes must be at most client-input-bytes, or peers would refuse the largest "
         "messages"},
        {"segment-bytes 16MiB", ": segment-bytes must exceed client-input-bytes by 64KiB, or the "
                                "largest command would not fit into a log segment"},
        {"window-bytes 64MiB",
         ": peer-queue-bytes must be at least window-bytes and message-bytes together, or "
         "messages that the window allows would be dropped"},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        char text[1024];
        snprintf(text, sizeof(text), "%s\ncluster-id c\n%s", cases[i].line, members);
        assert_refused(text, cases[i].sentence);
    }
    assert_refused("cluster-id c\n", ": required setting \"server\" is missing");
    assert_refused(members, ": required setting \"cluster-id\" is missing");
}
END_TEST

START_TEST(load__members_and_names_that_clash)
{
    assert_refused("cluster-id c\nserver 1 a:1 client=a:2\nserver 1 b:1 client=b:2\n",
                   ":3: server: server 1 is listed twice");
    assert_refused("cluster-id c\nserver 1 a:1 client=a:2\nserver 2 a:1 client=b:2\n",
                   ":3: server: \"a:1\" is already used by server 1; expected a unique address");
    assert_refused("cluster-id c\nserver 1 a:1 client=a:2\nserver 2 b:1 client=a:1\n",
                   ":3: server: \"a:1\" is already used by server 1; expected a unique address");
    assert_refused(
        "cluster-id c\nserver 1 a:1 client=a:1\n",
        ":2: server: \"a:1\" is both the peer and the client address; expected two addresses");
    assert_refused("cluster-id 'a b'\nserver 1 a:1 client=a:2\n",
                   ": cluster-id may have letters, digits, '.', '_' and '-' only");
}
END_TEST

START_TEST(load__no_such_file)
{
    struct settings settings;
    struct error error;
    settings_init(&settings);
    ck_assert_int_eq(settings_load(&settings, "/nonexistent/c.conf", &error), ERROR_MISSING);
    ck_assert_ptr_nonnull(strstr(error.text, "/nonexistent/c.conf: No such file or directory"));
    settings_deinit(&settings);
}
END_TEST

/* ---- at run time ---- */

static void init_loaded(struct settings *settings)
{
    struct error error;
    settings_init(settings);
    ck_assert_int_eq(settings_load(settings, "cluster.conf", &error), ERROR_NONE);
}

/* A change of one pair, which nobody in particular wants. */
static enum error_code set_one(struct settings *settings, const char *key, const char *value,
                               struct server_options *options, struct error *error)
{
    struct buffer change;
    buffer_init(&change);
    settings_change(&change, key, value, "a test");
    enum error_code code =
        settings_set(settings, (const char *)change.data, change.size, options, error);
    buffer_deinit(&change);
    return code;
}

/* As the client port asks, before the server is told. */
static enum error_code check_one(const struct clients_options *clients, const char *key,
                                 const char *value, struct error *error)
{
    struct buffer change;
    const char *to_blame;
    buffer_init(&change);
    settings_change(&change, key, value, "a test");
    enum error_code code = clients->config.check(clients->config.context, (const char *)change.data,
                                                 change.size, &to_blame, error);
    ck_assert_str_eq(to_blame, key);
    buffer_deinit(&change);
    return code;
}

static char said[4096];

static void keep_line(void *context, enum report_level level, const char *line, size_t size)
{
    (void)context, (void)level;
    size_t used = strlen(said);
    ck_assert_uint_lt(used + size, sizeof(said));
    memcpy(said + used, line, size);
    said[used + size] = '\0';
}

/* Values that fit together only when both are there, and who wanted what is said, also by whom the
 * log is made silent. */
START_TEST(set__several_at_once)
{
    static const char change[] = "heartbeat\000400ms\0election-timeout\0001s..2s\0client 1.2.3.4:5";
    static const char half[] = "heartbeat\00020ms\0log-level\0loud\0client 1.2.3.4:5";
    static const char silent[] = "log-level\0error\0client 1.2.3.4:5";
    struct settings settings;
    struct error error;
    struct report report;
    struct server_options options;
    init_loaded(&settings);
    report_init_stderr(&report, REPORT_INFO, REPORT_LOGFMT, 1);
    report.write = keep_line;
    settings.report = &report;
    settings_server_options(&settings, 7, &options);
    ck_assert_int_eq(settings_set(&settings, change, sizeof(change), &options, &error), ERROR_NONE);
    ck_assert_uint_eq(options.heartbeat_ns, 400 * NS_PER_MS);
    ck_assert_uint_eq(options.election_timeout_ns_min, NS_PER_S);
    ck_assert_ptr_nonnull(
        strstr(said, "heartbeat \\\"50ms\\\" -> \\\"400ms\\\", by client 1.2.3.4:5\""));
    ck_assert_ptr_nonnull(
        strstr(said, "election-timeout \\\"150ms..300ms\\\" -> \\\"1s..2s\\\", by"));
    said[0] = '\0';
    ck_assert_int_eq(settings_set(&settings, half, sizeof(half), &options, &error), ERROR_CONFIG);
    ck_assert_uint_eq(options.heartbeat_ns, 400 * NS_PER_MS);
    ck_assert_str_eq(said, "");
    ck_assert_int_eq(settings_set(&settings, silent, sizeof(silent), &options, &error), ERROR_NONE);
    ck_assert_ptr_nonnull(strstr(said, "log-level \\\"info\\\" -> \\\"error\\\", by client"));
    settings_deinit(&settings);
}
END_TEST

START_TEST(set__changes_the_options_and_nothing_else)
{
    struct settings settings;
    struct error error;
    struct report report;
    struct server_options options;
    init_loaded(&settings);
    report_init_stderr(&report, REPORT_INFO, REPORT_LOGFMT, 1);
    settings.report = &report;
    settings_server_options(&settings, 7, &options);
    ck_assert_int_eq(set_one(&settings, "Election-Timeout", "1s..2s", &options, &error),
                     ERROR_NONE);
    ck_assert_uint_eq(options.election_timeout_ns_min, NS_PER_S);
    ck_assert_uint_eq(options.heartbeat_ns, 50 * NS_PER_MS);
    ck_assert_uint_eq(options.seed, 7);
    struct listing got;
    list(&settings, "election-*", &got);
    ck_assert_uint_eq(got.count, 1);
    ck_assert_str_eq(got.words[0], "election-timeout");
    ck_assert_str_eq(got.words[1], "1s..2s");
    free_listing(&got);
    ck_assert_int_eq(set_one(&settings, "log-level", "error", &options, &error), ERROR_NONE);
    ck_assert_int_eq(atomic_load(&report.level), REPORT_ERROR);
    settings_deinit(&settings);
}
END_TEST

START_TEST(set__refused_values_leave_all_as_it_was)
{
    static const struct {
        const char *key;
        const char *value;
        const char *sentence;
    } cases[] = {
        {"heartbeat", "0",
         "heartbeat: \"0\" is invalid; expected a duration from 1ms to 30s, such as 250ms"},
        {"heartbeat", "76ms",
         "heartbeat must be at most half of the shortest election-timeout, or followers time out "
         "on a healthy leader"},
        {"segment-bytes", "128MiB", "segment-bytes: cannot be changed while the server runs"},
        {"server", "4", "server: can only be set in the configuration file"},
        {"haertbeat", "5ms", "unknown key \"haertbeat\"; did you mean \"heartbeat\"?"},
    };
    struct settings settings;
    init_loaded(&settings);
    struct clients_options clients;
    settings_clients_options(&settings, &clients);
    struct server_options options;
    settings_server_options(&settings, 7, &options);
    struct server_options before = options;
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        struct error error;
        ck_assert_int_eq(set_one(&settings, cases[i].key, cases[i].value, &options, &error),
                         ERROR_CONFIG);
        ck_assert_str_eq(error.text, cases[i].sentence);
        ck_assert_mem_eq(&options, &before, sizeof(options));
        /* The client port asks first, and must hear the same. */
        error_clear(&error);
        ck_assert_int_eq(check_one(&clients, cases[i].key, cases[i].value, &error), ERROR_CONFIG);
        ck_assert_str_eq(error.text, cases[i].sentence);
    }
    struct listing got;
    list(&settings, "heartbeat", &got);
    ck_assert_str_eq(got.words[1], "50ms");
    free_listing(&got);
    settings_deinit(&settings);
}
END_TEST

static void must_dial(struct settings *settings, const char *expected)
{
    struct listing got;
    list(settings, "dial", &got);
    ck_assert_uint_eq(got.count, 1);
    ck_assert_str_eq(got.words[1], expected);
    free_listing(&got);
}

START_TEST(dial__lines_of_the_file_and_one_text_at_run_time)
{
    struct settings settings;
    struct error error;
    struct server_options options;
    struct peers_options peers;
    char text[1024];
    char path[1100];
    settings_init(&settings);
    must_dial(&settings, "");
    snprintf(text, sizeof(text), "cluster-id c\n%sdial 3 b:1\ndial 2 [::1]:2\n", members);
    ck_assert_msg(load(&settings, text, path, sizeof(path), &error) == ERROR_NONE, "%s",
                  error.text);
    must_dial(&settings, "3 b:1 2 [::1]:2");
    settings_peers_options(&settings, &peers);
    ck_assert_uint_eq(peers.dials->count, 2);
    ck_assert_uint_eq(peers.dials->dial[1].id, 2);
    ck_assert_str_eq(peers.dials->dial[1].address, "[::1]:2");
    settings_server_options(&settings, 7, &options);
    ck_assert_int_eq(set_one(&settings, "dial", "4 c:4", &options, &error), ERROR_NONE);
    must_dial(&settings, "4 c:4");
    ck_assert_int_eq(set_one(&settings, "dial", "4 c:4 5", &options, &error), ERROR_CONFIG);
    must_dial(&settings, "4 c:4");
    ck_assert_int_eq(set_one(&settings, "dial", "", &options, &error), ERROR_NONE);
    must_dial(&settings, "");
    settings_deinit(&settings);
}
END_TEST

START_TEST(config_check__changes_nothing)
{
    struct settings settings;
    struct error error;
    init_loaded(&settings);
    struct clients_options clients;
    settings_clients_options(&settings, &clients);
    ck_assert_int_eq(check_one(&clients, "heartbeat", "20ms", &error), ERROR_NONE);
    struct listing got;
    list(&settings, "heart*", &got);
    ck_assert_uint_eq(got.count, 1);
    ck_assert_str_eq(got.words[1], "50ms");
    free_listing(&got);
    list(&settings, "no-such-*", &got);
    ck_assert_uint_eq(got.count, 0);
    settings_deinit(&settings);
}
END_TEST

UNIT_MAIN("settings")
