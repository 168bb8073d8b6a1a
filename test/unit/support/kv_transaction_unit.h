/* kv_transaction_unit.h - builds and applies transactions written as text. */
#ifndef MAILRAFT_TEST_KV_TRANSACTION_UNIT_H
#define MAILRAFT_TEST_KV_TRANSACTION_UNIT_H

#include <stdio.h>

#include "server/kv/kv_transaction.h"
#include "test/unit/support/kv_unit.h"

/* Appends "set a 1" to a transaction's commands; "=text" is one that was answered: a word. */
UNIT_HELPER void add(struct buffer *commands, const char *text)
{
    char words[512];
    struct kv_argument arguments[ARGUMENTS_MAX];
    u32 count = 0;
    if (text[0] == '=') {
        (void)snprintf(words, sizeof(words), "+%s\r\n", text + 1);
        kv_transaction_add_answered(commands, words, strlen(words));
        return;
    }
    (void)snprintf(words, sizeof(words), "%s", text);
    char *rest = NULL;
    char *name = strtok_r(words, " ", &rest);
    for (char *word; (word = strtok_r(NULL, " ", &rest)) != NULL;)
        arguments[count++] = (struct kv_argument){(const u8 *)word, (u32)strlen(word)};
    const struct kv_command_info *info = kv_command_find((const u8 *)name, strlen(name));
    ck_assert_ptr_nonnull(info);
    kv_transaction_add(commands, &limits, info->command, arguments, count);
}

/* The encoding of commands with ';' between them, and of what was watched. */
UNIT_HELPER struct buffer encode_watching(const struct buffer *watched, const char *text)
{
    char all[2048];
    struct buffer commands;
    struct buffer encoded;
    buffer_init(&commands);
    buffer_init(&encoded);
    (void)snprintf(all, sizeof(all), "%s", text);
    char *rest = NULL;
    for (char *one = strtok_r(all, ";", &rest); one != NULL; one = strtok_r(NULL, ";", &rest))
        add(&commands, one + strspn(one, " "));
    size_t size = kv_transaction_size(watched, &commands);
    kv_transaction_encode(&limits, watched, &commands, buffer_reserve(&encoded, size));
    encoded.size = size;
    buffer_deinit(&commands);
    return encoded;
}

UNIT_HELPER struct buffer encode(const char *text)
{
    static const struct buffer nothing;
    return encode_watching(&nothing, text);
}

/* Executes bytes, and returns the answer with line ends written as spaces. */
UNIT_HELPER const char *apply(struct machine *machine, const struct machine_context *when,
                              const struct buffer *bytes)
{
    static char text[4096];
    struct buffer answer;
    buffer_init(&answer);
    machine->ops->apply(machine, when, bytes->data, bytes->size, &answer);
    ck_assert_uint_lt(answer.size, sizeof(text));
    size_t size = 0;
    for (size_t i = 0; i < answer.size; i++)
        if (answer.data[i] != '\r')
            text[size++] = answer.data[i] == '\n' ? ' ' : (char)answer.data[i];
    text[size - 1] = '\0';
    buffer_deinit(&answer);
    return text;
}

UNIT_HELPER const char *execute(struct machine *machine, const char *text)
{
    struct buffer encoded = encode(text);
    const char *answer = apply(machine, &context, &encoded);
    buffer_deinit(&encoded);
    return answer;
}

#endif
