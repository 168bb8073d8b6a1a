/* tracking_commands.c - CLIENT TRACKING, CACHING, GETREDIR and TRACKINGINFO. See push/tracking.h.
 * Errors that Redis has too use its texts. */
#include "server/clients/commands/client_ids.h"
#include "server/clients/commands/commands.h"
#include "server/clients/push/lane_cookies.h"

enum { PREFIXES_MAX = 1024, PREFIX_BYTES_MAX = 64 * 1024, PREFIX_SHOWN_MAX = 128 };

struct tracking_request {
    bool broadcast;
    bool opt_in;
    bool opt_out;
    bool no_loop;
    struct connection *target;
    u32 prefix_count;
    u64 prefix_bytes;
    const struct kv_argument *prefixes[PREFIXES_MAX]; /* check_mode rejects a higher count */
};

/* Each of these functions returns an error message, or NULL. */
static const char *parse_target(const struct call *call, const struct kv_argument *word,
                                struct tracking_request *request)
{
    i64 id = 0;
    if (request->target != NULL)
        return "ERR A client can only redirect to a single other client";
    if (!argument_integer(word, &id))
        return "ERR value is not an integer or out of range";
    struct connection *target = call->clients->connections;
    while (target != NULL && target->id != (u64)id)
        target = target->next;
    server_id server = client_id_server((u64)id);
    if (target == NULL && server != SERVER_NONE && server != call->clients->options.self)
        return "ERR The client ID you want redirect to does not exist on this server; open both "
               "connections to one server, or use RESP3 without REDIRECT";
    if (target == NULL)
        return "ERR The client ID you want redirect to does not exist";
    if (target->user != call->connection->user)
        return "NOPERM invalidations can only be redirected to a client of the same user";
    request->target = target;
    return NULL;
}

static const char *parse_options(const struct call *call, struct tracking_request *request)
{
    for (u32 i = 3; i < call->count; i++) {
        const struct kv_argument *word = &call->arguments[i];
        bool has_value = i + 1 < call->count;
        if (kv_word_is(word, "redirect") && has_value) {
            const char *error = parse_target(call, &call->arguments[++i], request);
            if (error != NULL)
                return error;
        } else if (kv_word_is(word, "prefix") && has_value) {
            i++;
            if (request->prefix_count < PREFIXES_MAX)
                request->prefixes[request->prefix_count] = &call->arguments[i];
            request->prefix_count++;
            request->prefix_bytes += call->arguments[i].size;
        } else if (kv_word_is(word, "bcast")) {
            request->broadcast = true;
        } else if (kv_word_is(word, "optin")) {
            request->opt_in = true;
        } else if (kv_word_is(word, "optout")) {
            request->opt_out = true;
        } else if (kv_word_is(word, "noloop")) {
            request->no_loop = true;
        } else {
            return "ERR syntax error";
        }
    }
    return NULL;
}

static const char *check_mode(const struct call *call, const struct tracking_request *request)
{
    const struct tracked_client *client = call->connection->tracked;
    if (!request->broadcast && request->prefix_count > 0)
        return "ERR PREFIX option requires BCAST mode to be enabled";
    if (client != NULL && request->broadcast != (client->mode == TRACKING_BROADCAST))
        return "ERR You can't switch BCAST mode on/off before disabling tracking for this client, "
               "and then re-enabling it with a different mode.";
    if (request->broadcast && (request->opt_in || request->opt_out))
        return "ERR OPTIN and OPTOUT are not compatible with BCAST";
    if (request->opt_in && request->opt_out)
        return "ERR You can't specify both OPTIN mode and OPTOUT mode";
    if (client != NULL && ((request->opt_in && client->mode == TRACKING_OPT_OUT) ||
                           (request->opt_out && client->mode == TRACKING_OPT_IN)))
        return "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, "
               "and then re-enabling it with a different mode.";
    if (request->broadcast &&
        !kv_rules_allow(&call->connection->user->rules, "get", KV_MAY_READ, NULL, 0))
        return "NOPERM this user has no permissions to read keys, which BCAST needs";
    u32 count = client != NULL ? tracker_prefix_count(&client->tracker) : 0;
    u64 bytes = client != NULL ? client->prefix_bytes : 0;
    if (count + request->prefix_count > PREFIXES_MAX ||
        bytes + request->prefix_bytes > PREFIX_BYTES_MAX)
        return "ERR a connection can track at most 1024 prefixes, of 64KiB in total";
    if (call->clients->feeds.tracking.table.history == NULL)
        return "ERR client tracking needs the change history, which is disabled on this server "
               "(watch-history-bytes)";
    return NULL;
}

struct overlap_search {
    struct reply *reply;
    const struct kv_argument *prefix;
    const char *other; /* how the error names the other prefix */
    bool found;
};

static void refuse_overlap(void *context, const struct kv_argument *other)
{
    struct overlap_search *search = context;
    if (search->found ||
        !(key_has_prefix(search->prefix, other) || key_has_prefix(other, search->prefix)))
        return;
    char texts[2][PREFIX_SHOWN_MAX];
    (void)argument_text(search->prefix, texts[0], sizeof(texts[0]));
    (void)argument_text(other, texts[1], sizeof(texts[1]));
    reply_error(search->reply,
                "ERR Prefix '%s' overlaps with %s prefix '%s'. Prefixes for a single client must "
                "not overlap.",
                texts[0], search->other, texts[1]);
    search->found = true;
}

/* Returns true after replying with an error. */
static bool prefixes_overlap(struct call *call, const struct tracking_request *request)
{
    const struct tracked_client *client = call->connection->tracked;
    struct overlap_search search = {.reply = &call->reply};
    for (u32 i = 0; i < request->prefix_count && !search.found; i++) {
        search.prefix = request->prefixes[i];
        search.other = "an existing";
        if (client != NULL)
            tracker_each_prefix(&client->tracker, refuse_overlap, &search);
        search.other = "another provided";
        for (u32 j = i + 1; j < request->prefix_count; j++)
            refuse_overlap(&search, request->prefixes[j]);
    }
    return search.found;
}

static void enable(struct call *call, const struct tracking_request *request)
{
    enum tracking_mode mode = request->broadcast ? TRACKING_BROADCAST
                              : request->opt_in  ? TRACKING_OPT_IN
                              : request->opt_out ? TRACKING_OPT_OUT
                                                 : TRACKING_DEFAULT;
    tracking_enable(&call->clients->feeds.tracking, call->connection, mode, request->no_loop,
                    request->target);
    for (u32 i = 0; i < request->prefix_count; i++)
        tracking_add_prefix(call->connection, request->prefixes[i]);
    if (request->broadcast && request->prefix_count == 0)
        tracking_add_prefix(call->connection, &(struct kv_argument){(const u8 *)"", 0});
}

void client_run_tracking(struct call *call)
{
    struct tracking_request request = {0};
    bool on = kv_word_is(&call->arguments[2], "on");
    const char *error = parse_options(call, &request);
    if (error == NULL && !on && !kv_word_is(&call->arguments[2], "off"))
        error = "ERR syntax error";
    if (error == NULL && on)
        error = check_mode(call, &request);
    if (error != NULL) {
        reply_error(&call->reply, "%s", error);
        return;
    }
    if (on && prefixes_overlap(call, &request))
        return;
    if (on)
        enable(call, &request);
    else
        tracking_disable(call->connection);
    if (connection_is_lane(call->connection))
        lane_cookies_note_tracking(call->connection);
    reply_simple(&call->reply, "OK");
}

void client_run_caching(struct call *call)
{
    struct tracked_client *client = call->connection->tracked;
    bool yes = kv_word_is(&call->arguments[2], "yes");
    if (client == NULL) {
        reply_error(&call->reply, "ERR CLIENT CACHING can be called only when the client is in "
                                  "tracking mode with OPTIN or OPTOUT mode enabled");
    } else if (!yes && !kv_word_is(&call->arguments[2], "no")) {
        reply_error(&call->reply, "ERR syntax error");
    } else if (client->mode != (yes ? TRACKING_OPT_IN : TRACKING_OPT_OUT)) {
        reply_error(&call->reply,
                    "ERR CLIENT CACHING %s is only valid when tracking is enabled in %s mode.",
                    yes ? "YES" : "NO", yes ? "OPTIN" : "OPTOUT");
    } else {
        client->caching = true;
        reply_simple(&call->reply, "OK");
    }
}

i64 client_redirection(const struct connection *connection)
{
    const struct tracked_client *client = connection->tracked;
    return client == NULL ? -1 : client->target == NULL ? 0 : (i64)client->target->id;
}

void client_run_getredir(struct call *call)
{
    reply_integer(&call->reply, client_redirection(call->connection));
}

static void put_flags(struct reply *reply, const struct tracked_client *client)
{
    static const char *const modes[] = {
        [TRACKING_OPT_IN] = "optin", [TRACKING_OPT_OUT] = "optout", [TRACKING_BROADCAST] = "bcast"};
    const char *flags[5] = {client != NULL ? "on" : "off"};
    u32 count = 1;
    if (client != NULL) {
        if (client->mode != TRACKING_DEFAULT)
            flags[count++] = modes[client->mode];
        if (client->caching && client->mode != TRACKING_DEFAULT)
            flags[count++] = client->mode == TRACKING_OPT_IN ? "caching-yes" : "caching-no";
        if (client->tracker.skips_own)
            flags[count++] = "noloop";
        if (client->is_target_lost)
            flags[count++] = "broken_redirect";
    }
    reply_set(reply, count);
    for (u32 i = 0; i < count; i++)
        reply_string(reply, flags[i]);
}

static void put_prefix(void *reply, const struct kv_argument *prefix)
{
    reply_bulk(reply, prefix->data, prefix->size);
}

void client_run_trackinginfo(struct call *call)
{
    const struct tracked_client *client = call->connection->tracked;
    struct reply *reply = &call->reply;
    reply_map(reply, 3);
    reply_string(reply, "flags");
    put_flags(reply, client);
    reply_string(reply, "redirect");
    reply_integer(reply, client_redirection(call->connection));
    reply_string(reply, "prefixes");
    reply_array(reply, client != NULL ? tracker_prefix_count(&client->tracker) : 0);
    if (client != NULL)
        tracker_each_prefix(&client->tracker, put_prefix, reply);
}
