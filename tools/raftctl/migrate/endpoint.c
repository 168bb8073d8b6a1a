/* endpoint.c - see endpoint.h. */
#include "tools/raftctl/migrate/endpoint.h"

#include <stdio.h>

#include "common/clock.h"
#include "server/kv/kv_origin.h"

void command_encode(struct buffer *to, const struct kv_argument *words, u32 count)
{
    value_array(to, count);
    for (u32 i = 0; i < count; i++)
        value_bytes(to, words[i].data, words[i].size);
}

void endpoint_close(struct endpoint *endpoint)
{
    caller_end(endpoint->caller);
    buffer_deinit(&endpoint->command);
    buffer_deinit(&endpoint->replies);
    *endpoint = (struct endpoint){0};
}

static void execute(struct endpoint *endpoint, const struct kv_argument *words, u32 count)
{
    static const struct kv_limits limits = {1 << 29, 1 << 29, 1 << 29};
    const struct kv_command_info *info = kv_command_find(words[0].data, words[0].size);
    if (info == NULL) {
        value_error(&endpoint->replies, "ERR unknown command");
        return;
    }
    const struct kv_origin origin = {
        .extended = true, .database = endpoint->database, .wall_us = clock_wall_ns() / NS_PER_US};
    size_t size = kv_origin_encoded_size(&origin, words + 1, count - 1);
    u8 *encoded = buffer_reserve(&endpoint->command, size);
    kv_origin_encode(&limits, &origin, info->command, words + 1, count - 1, encoded);
    endpoint->context.id.index += info->writes;
    if (info->writes)
        endpoint->machine->ops->apply(endpoint->machine, &endpoint->context, encoded, size,
                                      &endpoint->replies);
    else
        endpoint->machine->ops->read(endpoint->machine, &endpoint->context, encoded, size,
                                     &endpoint->replies);
}

void endpoint_put(struct endpoint *endpoint, const struct kv_argument *words, u32 count)
{
    buffer_clear(&endpoint->command);
    if (endpoint->machine == NULL) {
        command_encode(&endpoint->command, words, count);
        caller_put_encoded(endpoint->caller, &endpoint->command);
        return;
    }
    /* Each reply follows its size. */
    size_t at = endpoint->replies.size;
    size_t size = 0;
    buffer_append(&endpoint->replies, &size, sizeof(size));
    execute(endpoint, words, count);
    size = endpoint->replies.size - at - sizeof(size);
    memcpy(endpoint->replies.data + at, &size, sizeof(size));
}

static struct answer *take_from_machine(struct endpoint *endpoint)
{
    size_t size;
    const u8 *from = endpoint->replies.data + endpoint->taken;
    memcpy(&size, from, sizeof(size));
    struct answer *reply = answer_parse(from + sizeof(size), size);
    endpoint->taken += sizeof(size) + size;
    if (endpoint->taken == endpoint->replies.size) {
        buffer_clear(&endpoint->replies);
        endpoint->taken = 0;
    }
    return reply;
}

static bool has_code(const struct answer *reply, const char *code)
{
    return strncmp(reply->text, code, strlen(code)) == 0 && reply->text[strlen(code)] == ' ';
}

static enum error_code fail_with(const struct endpoint *endpoint, struct answer **reply,
                                 struct error *error)
{
    static const char *const transient[] = {"CLUSTERDOWN", "TIMEOUT", "BUSY",
                                            "TRYAGAIN",    "MOVED",   "LOADING"};
    enum error_code code = ERROR_UNAVAILABLE;
    for (size_t i = 0; i < ARRAY_LENGTH(transient); i++)
        code = has_code(*reply, transient[i]) ? ERROR_BUSY : code;
    (void)error_set(error, code, "%s: %s", endpoint->name, (*reply)->text);
    answer_free(*reply);
    *reply = NULL;
    return code;
}

enum error_code endpoint_take_optional(struct endpoint *endpoint, struct answer **reply,
                                       struct error *error)
{
    if (endpoint->machine != NULL) {
        *reply = take_from_machine(endpoint);
        if (*reply == NULL)
            return error_set(error, ERROR_UNAVAILABLE, "%s: a value is too large", endpoint->name);
    } else if (caller_wait(endpoint->caller, reply, error) != ERROR_NONE) {
        error->code = error->code == ERROR_UNAVAILABLE ? ERROR_BUSY : ERROR_UNAVAILABLE;
        return error_add(error, "%s", endpoint->name);
    }
    if ((*reply)->kind != VALUE_ERROR || has_code(*reply, "ERR") || has_code(*reply, "WRONGTYPE") ||
        has_code(*reply, "NOGROUP") || has_code(*reply, "CROSSSLOT") || has_code(*reply, "NOPERM"))
        return ERROR_NONE;
    return fail_with(endpoint, reply, error);
}

enum error_code endpoint_take(struct endpoint *endpoint, struct answer **reply, struct error *error)
{
    enum error_code code = endpoint_take_optional(endpoint, reply, error);
    if (code == ERROR_NONE && *reply != NULL && (*reply)->kind == VALUE_ERROR &&
        has_code(*reply, "NOPERM"))
        return fail_with(endpoint, reply, error);
    return code;
}

enum error_code endpoint_expect(struct endpoint *endpoint, struct answer **reply,
                                struct error *error)
{
    struct answer *taken = NULL;
    enum error_code code = endpoint_take(endpoint, &taken, error);
    if (taken != NULL && taken->kind == VALUE_ERROR)
        code = fail_with(endpoint, &taken, error);
    if (reply != NULL)
        *reply = taken;
    else
        answer_free(taken);
    return code;
}

enum error_code endpoint_ask(struct endpoint *endpoint, const char *name, const char *argument,
                             struct answer **reply, struct error *error)
{
    const struct kv_argument words[] = {word_of(name), word_of(argument)};
    endpoint_put(endpoint, words, ARRAY_LENGTH(words));
    return endpoint_expect(endpoint, reply, error);
}

enum error_code endpoint_select(struct endpoint *endpoint, u32 database, struct error *error)
{
    char number[16];
    endpoint->database = (u8)database;
    if (endpoint->machine != NULL)
        return ERROR_NONE;
    (void)snprintf(number, sizeof(number), "%u", database);
    return endpoint_ask(endpoint, "SELECT", number, NULL, error);
}
