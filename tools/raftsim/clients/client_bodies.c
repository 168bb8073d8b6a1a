/* client_bodies.c - what simulated clients ask, in the words of the machine. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "common/clock.h"
#include "server/kv/kv_transaction.h"
#include "tools/raftsim/checks/model_scripts.h"
#include "tools/raftsim/checks/tiny_budgets.h"
#include "tools/raftsim/world/inside.h"

enum { WORDS_MAX = 12 };

/* With record room, as the client port gives it to writes. */
static struct span body_create(size_t size, u8 **to)
{
    struct block *block = block_create((u32)(RECORD_HEADER_SIZE + size));
    record_room_clear(block->data);
    *to = block->data + RECORD_HEADER_SIZE;
    struct span body = span_of(block, *to, (u32)size);
    block_release(block);
    return body;
}

/* Consumes `commands`, and empties `watched`. */
static struct span exec_body(const struct kv_limits *limits, struct buffer *watched,
                             struct buffer *commands)
{
    u8 *to;
    struct span body = body_create(kv_transaction_size(watched, commands), &to);
    kv_transaction_encode(limits, watched, commands, to);
    buffer_clear(watched);
    buffer_deinit(commands);
    return body;
}

static struct span body_of_transaction(const struct kv_limits *limits,
                                       const struct kv_argument first[2],
                                       const struct kv_argument second[2])
{
    struct buffer commands;
    buffer_init(&commands);
    kv_transaction_add(&commands, limits, KV_APPEND, first, 2);
    kv_transaction_add(&commands, limits, KV_GET, second, 1);
    kv_transaction_add(&commands, limits, KV_APPEND, second, 2);
    return exec_body(limits, &(struct buffer){0}, &commands);
}

struct command_line {
    enum kv_command code;
    struct kv_origin origin;
    struct kv_audience audience;
    struct kv_argument arguments[WORDS_MAX];
    u32 count;
};

static void add_audience(struct command_line *line)
{
    const struct kv_argument channel = {(const u8 *)"news", 4};
    kv_audience_init(&line->audience);
    kv_audience_add(&line->audience, &channel, false, MODEL_NEWS_SUBSCRIBERS);
    kv_audience_mark_partial(&line->audience, false);
    line->origin.audience = kv_audience_encoded(&line->audience);
}

static void prepare_script(struct command_line *line, enum model_script script)
{
    line->origin.extended = true;
    if (script == MODEL_SCRIPT_PUBLISH)
        add_audience(line);
    if (script == MODEL_SCRIPT_SCAN || script == MODEL_SCRIPT_DUE_KEYS ||
        script == MODEL_SCRIPT_DUE_FIELDS || script == MODEL_SCRIPT_STRINGS ||
        script == MODEL_SCRIPT_CONSTANTS)
        line->origin.script = (struct kv_script_limits){KIB, MIB, KV_STEPS_LEAST, 16 * MIB};
}

/* Parses up to a comma or the end, and returns where it stopped. */
static const char *parse_line(const char *at, const char *user, u64 wall_ns,
                              struct command_line *line)
{
    size_t size = strcspn(at, " ,");
    const struct kv_command_info *info = kv_command_find((const u8 *)at, size);
    ASSERT(info != NULL);
    *line = (struct command_line){.code = info->command};
    line->origin.script = (struct kv_script_limits){KIB, MIB, MODEL_SCRIPT_STEPS, MIB};
    bool names_user = false;
    for (at += size; *at == ' '; at += size) {
        size = strcspn(++at, " ,");
        ASSERT(line->count < WORDS_MAX);
        struct kv_argument word = {(const u8 *)at, (u32)size};
        if (*at == '@') {
            enum model_script script = (enum model_script)strtoul(at + 1, NULL, 10);
            names_user |= script == MODEL_SCRIPT_PERMISSIONS;
            prepare_script(line, script);
            word = model_script_source(script);
        }
        line->arguments[line->count++] = word;
    }
    const struct kv_call call = kv_call_of(info, line->arguments, line->count);
    /* The client port also gives reads a clock, but the model cannot know the date of a read. */
    if (info->writes && kv_call_has(&call, KV_CLOCK | KV_SCRIPTING)) {
        line->origin.extended = true;
        line->origin.wall_us = wall_ns / NS_PER_US;
    }
    if (names_user || kv_command_uses_session(info, line->arguments, line->count))
        line->origin.user = (struct kv_argument){(const u8 *)user, (u32)strlen(user)};
    return at;
}

/* Returns 0 for an ample budget. A RAFT.DO renews its session even if its command is refused, and
 * an XREADGROUP outside a transaction delivers as much as its budget allows. */
static u64 budget_seed(const struct client_call *call)
{
    enum kv_command code = call->request->code;
    if (!call->client->draws_budgets || code == KV_RAFT_DO || code == KV_XREADGROUP)
        return 0;
    u64 seed = world_stream(&call->client->cluster->world, "budgets", call->operation);
    return seed % 2 == 0 ? seed : 0;
}

static void set_budget(u64 seed, struct kv_origin *origin)
{
    if (seed == 0)
        return;
    origin->extended = true;
    tiny_budget_draw(seed, &origin->script);
}

static struct span line_body(const struct kv_limits *limits, const struct client_call *call,
                             u64 wall_ns, struct buffer *watched)
{
    const struct asked *request = call->request;
    struct command_line line;
    if (request->code == KV_NONE) {
        struct buffer commands;
        buffer_init(&commands);
        for (const char *at = request->key + strcspn(request->key, " "); *at != '\0';) {
            at = parse_line(at + 1, request->value, wall_ns, &line);
            set_budget(budget_seed(call), &line.origin);
            kv_transaction_add_from(&commands, limits, &line.origin, line.code, line.arguments,
                                    line.count);
        }
        return exec_body(limits, watched, &commands);
    }
    u8 *to;
    (void)parse_line(request->key, request->value, wall_ns, &line);
    if (line.code == KV_EVAL ||
        (kv_call_of(kv_command_info(line.code), line.arguments, line.count).flags & KV_BOUNDED) ==
            0)
        set_budget(budget_seed(call), &line.origin);
    size_t size = kv_origin_encoded_size(&line.origin, line.arguments, line.count);
    struct span body = body_create(size, &to);
    kv_origin_encode(limits, &line.origin, line.code, line.arguments, line.count, to);
    return body;
}

/* A guest's commands and questions are bytes. */
static struct span guest_body(struct cluster *cluster, const struct asked *request)
{
    struct buffer drawn;
    u8 *to;
    buffer_init(&drawn);
    if (request->drawn != 0)
        guest_draw(cluster->config.guest, request->drawn, request->op == CLIENT_GET, &drawn);
    else
        buffer_append_string(&drawn, request->key);
    struct span body = body_create(drawn.size, &to);
    if (drawn.size > 0)
        memcpy(to, drawn.data, drawn.size);
    buffer_deinit(&drawn);
    return body;
}

static struct span fixed_body(const struct kv_limits *limits, const struct asked *request)
{
    const struct kv_argument key = {(const u8 *)request->key, (u32)strlen(request->key)};
    const struct kv_argument value = {(const u8 *)request->value, (u32)strlen(request->value)};
    const struct kv_argument old = {(const u8 *)request->old, (u32)strlen(request->old)};
    struct kv_argument arguments[4] = {key, value, value, value};
    static const struct kv_argument whole_scan[] = {
        {(const u8 *)"0", 1}, {(const u8 *)"COUNT", 5}, {(const u8 *)"10000", 5}};
    char life[24];
    u32 count = 1;
    enum kv_command code = KV_NONE;
    switch (request->op) {
    case CLIENT_GET:
        code = KV_GET;
        break;
    case CLIENT_SET:
        code = KV_SET;
        count = request->life_ms != 0 ? 4 : 2;
        arguments[2] = (struct kv_argument){(const u8 *)"px", 2};
        arguments[3] = (struct kv_argument){
            (const u8 *)life, (u32)snprintf(life, sizeof(life), "%" PRIu64, request->life_ms)};
        break;
    case CLIENT_APPEND:
        code = KV_APPEND;
        count = 2;
        break;
    case CLIENT_CAS:
        code = KV_CAS;
        arguments[1] = old;
        count = 3;
        break;
    case CLIENT_INCR:
        code = KV_INCR;
        break;
    case CLIENT_DEL:
        code = KV_DEL;
        break;
    case CLIENT_GETDEL:
        code = KV_GETDEL;
        break;
    case CLIENT_MSET:
        code = KV_MSET;
        arguments[2] = old; /* the second key, with the same value */
        count = 4;
        break;
    case CLIENT_MULTI:
        return body_of_transaction(limits, arguments, (const struct kv_argument[]){old, value});
    case CLIENT_FLUSHALL:
        code = KV_FLUSHALL;
        count = 0;
        break;
    case CLIENT_SCAN:
        code = KV_SCAN;
        memcpy(arguments, whole_scan, sizeof(whole_scan));
        count = 3;
        break;
    case CLIENT_DO:
    case CLIENT_COMMAND:
    case CLIENT_TRANSFER:
        UNREACHABLE();
    }
    u8 *to;
    struct span body = body_create(kv_command_size(arguments, count), &to);
    kv_command_encode(limits, code, arguments, count, to);
    return body;
}

void client_classify(struct asked *request)
{
    bool reads = request->op == CLIENT_GET || request->op == CLIENT_SCAN;
    if (request->op == CLIENT_COMMAND && strncmp(request->key, "view ", 5) == 0) {
        reads = true;
    } else if (request->op == CLIENT_COMMAND && strncmp(request->key, "exec ", 5) != 0) {
        const struct kv_command_info *info =
            kv_command_find((const u8 *)request->key, strcspn(request->key, " "));
        ASSERT(info != NULL);
        request->code = info->command;
        reads = !info->writes;
    }
    request->class = reads ? COMMAND_READ : COMMAND_WRITE;
    if (request->op == CLIENT_TRANSFER)
        request->class = COMMAND_TRANSFER;
}

struct span client_body(const struct client_call *call, struct buffer *watched)
{
    struct cluster *cluster = call->client->cluster;
    const struct asked *request = call->request;
    if (request->op == CLIENT_TRANSFER) {
        if (request->change.kind != 0)
            return members_order(cluster, &request->change);
        return request->value[0] != '\0' ? command_readmit_body(request->target)
                                         : command_order_body(request->target);
    }
    if (cluster->config.guest != NULL)
        return guest_body(cluster, request);
    const struct kv_limits limits = {.key_bytes_max = 64 * 1024,
                                     .value_bytes_max = ORACLE_LIMIT_BASE + call->operation,
                                     .answer_bytes_max = ORACLE_LIMIT_BASE + call->operation};
    return request->op == CLIENT_COMMAND ? line_body(&limits, call, clock_wall_ns(), watched)
                                         : fixed_body(&limits, request);
}
