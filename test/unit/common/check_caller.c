/* check_caller.c - a caller takes answers as they come, whole or in pieces, and believes nobody
 * (common/caller.h). */
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/caller.h"
#include "common/clock.h"
#include "test/unit/support/unit.h"

#define PATIENCE (20 * NS_PER_S)

static struct caller *caller;
static struct error error;
static int listener, server;
static char address[32];

static void listen_somewhere(void)
{
    struct sockaddr_in name = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof(name);
    listener = socket(AF_INET, SOCK_STREAM, 0);
    ck_assert_int_eq(bind(listener, (struct sockaddr *)&name, sizeof(name)), 0);
    ck_assert_int_eq(listen(listener, 1), 0);
    ck_assert_int_eq(getsockname(listener, (struct sockaddr *)&name, &size), 0);
    (void)snprintf(address, sizeof(address), "127.0.0.1:%u", (unsigned)ntohs(name.sin_port));
}

static void call(void)
{
    listen_somewhere();
    ck_assert_int_eq(caller_begin(address, PATIENCE, &caller, &error), ERROR_NONE);
    ck_assert_int_eq(caller_connect(caller, PATIENCE, &error), ERROR_NONE);
    server = accept(listener, NULL, NULL);
    ck_assert_int_ge(server, 0);
}

static void hang_up(void)
{
    caller_end(caller);
    (void)close(server);
    (void)close(listener);
}

/* The server says this; it has reached the caller when this returns. */
static void say(const char *text)
{
    ck_assert_int_eq(send(server, text, strlen(text), 0), (ssize_t)strlen(text));
    struct pollfd polled = {.fd = caller_socket(caller), .events = POLLIN};
    ck_assert_int_eq(poll(&polled, 1, -1), 1);
    ck_assert_int_eq(caller_serve(caller, &error), ERROR_NONE);
}

static struct answer *take(void)
{
    struct answer *answer;
    ck_assert_int_eq(caller_take(caller, &answer, &error), ERROR_NONE);
    return answer;
}

START_TEST(caller_put__is_a_command)
{
    static const char *const words[] = {"SET", "key", ""};
    static const char expected[] = "*3\r\n$3\r\nSET\r\n$3\r\nkey\r\n$0\r\n\r\n";
    char got[sizeof(expected)] = "";
    call();
    ck_assert_int_eq(caller_events(caller), POLLIN);
    caller_put(caller, 3, words);
    ck_assert_int_eq(caller_events(caller), POLLIN | POLLOUT);
    ck_assert_int_eq(caller_serve(caller, &error), ERROR_NONE);
    ck_assert_int_eq(recv(server, got, sizeof(got) - 1, MSG_WAITALL), sizeof(expected) - 1);
    ck_assert_str_eq(got, expected);
    hang_up();
}
END_TEST

/* Returns what a tool sends after this reply to its first command. */
static const char *log_in_without_tls(const char *reply)
{
    static const struct credentials who = {.are_given = true, .user = "u", .password = "secret"};
    static const char probe[] = "*1\r\n$5\r\nRESET\r\n";
    static char got[128];
    call();
    caller_secure_tool(caller, &(struct tool_tls){0});
    caller_say_who(caller, &who);
    caller_put(caller, 1, (const char *const[]){"PING"});
    ck_assert_int_eq(caller_serve(caller, &error), ERROR_NONE);
    ck_assert_int_eq(recv(server, got, sizeof(got), 0), sizeof(probe) - 1);
    say(reply);
    struct answer *answer = take();
    ck_assert_int_eq(caller_serve(caller, &error) == ERROR_NONE, answer == NULL);
    answer_free(answer);
    memset(got, 0, sizeof(got));
    ck_assert_int_ge(recv(server, got, sizeof(got) - 1, 0), 0);
    hang_up();
    return got;
}

START_TEST(caller_say_who__sends_no_password_before_plaintext_is_accepted)
{
    ck_assert_str_eq(log_in_without_tls(TLS_ONLY ": redis-cli --tls\r\n"), "");
    ck_assert_str_eq(log_in_without_tls("-ERR max number of clients reached\r\n"), "");
    ck_assert_str_eq(log_in_without_tls("+RESET\r\n"),
                     "*3\r\n$4\r\nAUTH\r\n$1\r\nu\r\n$6\r\nsecret\r\n*1\r\n$4\r\nPING\r\n");
}
END_TEST

START_TEST(caller_secure_if_told__calls_again)
{
    static const char *const words[] = {"PING"};
    static const struct tls_files none = {0};
    struct tls *tls;
    u8 first = 0;
    ck_assert_int_eq(tls_create(&none, NULL, &tls, &error), ERROR_NONE);
    call();
    caller_secure_if_told(caller, tls);
    caller_put(caller, 1, words);
    ck_assert_int_eq(caller_serve(caller, &error), ERROR_NONE);
    ck_assert_int_eq(caller_events(caller), POLLIN);
    say("-ERR this server takes clients with TLS only: redis-cli --tls\r\n");
    ck_assert_ptr_null(take());
    (void)close(server);
    server = accept(listener, NULL, NULL);
    struct pollfd polled = {.fd = caller_socket(caller), .events = caller_events(caller)};
    ck_assert_int_eq(poll(&polled, 1, -1), 1);
    ck_assert_int_eq(caller_serve(caller, &error), ERROR_NONE);
    ck_assert_int_eq(recv(server, &first, 1, MSG_WAITALL), 1);
    ck_assert_uint_eq(first, 0x16); /* so TLS begins */
    hang_up();
    /* Whoever takes plain commands gets each of them once. */
    call();
    caller_secure_if_told(caller, tls);
    caller_put(caller, 1, words);
    ck_assert_int_eq(caller_serve(caller, &error), ERROR_NONE);
    say("+PONG\r\n");
    answer_free(take());
    caller_put(caller, 1, words);
    ck_assert_int_eq(caller_serve(caller, &error), ERROR_NONE);
    char got[64] = "";
    ck_assert_int_eq(recv(server, got, sizeof(got) - 1, 0), 28);
    ck_assert_str_eq(got, "*1\r\n$4\r\nPING\r\n*1\r\n$4\r\nPING\r\n");
    hang_up();
    tls_destroy(tls);
}
END_TEST

START_TEST(caller_take__each_kind)
{
    call();
    say("+OK\r\n-ERR no\r\n:-17\r\n$5\r\na\r\nbc\r\n$-1\r\n$0\r\n\r\n*0\r\n");
    static const struct answer expected[] = {
        {.kind = VALUE_WORD, .text = "OK", .size = 2},
        {.kind = VALUE_ERROR, .text = "ERR no", .size = 6},
        {.kind = VALUE_INTEGER, .text = "-17", .size = 3, .integer = -17},
        {.kind = VALUE_BYTES, .text = "a\r\nbc", .size = 5},
        {.kind = VALUE_NULL, .text = ""},
        {.kind = VALUE_BYTES, .text = ""},
        {.kind = VALUE_ARRAY, .text = ""},
    };
    for (size_t i = 0; i < ARRAY_LENGTH(expected); i++) {
        struct answer *answer = take();
        ck_assert_ptr_nonnull(answer);
        ck_assert_int_eq(answer->kind, expected[i].kind);
        ck_assert_str_eq(answer->text, expected[i].text);
        ck_assert_uint_eq(answer->size, expected[i].size);
        ck_assert_int_eq(answer->integer, expected[i].integer);
        answer_free(answer);
    }
    ck_assert_ptr_null(take());
    hang_up();
}
END_TEST

/* Each beginning of it is no answer yet. */
START_TEST(caller_take__in_pieces)
{
    static const char whole[] = "*3\r\n$2\r\nab\r\n*2\r\n:1\r\n+x\r\n$12\r\n0123456789ab\r\n";
    call();
    for (size_t i = 0; i + 1 < sizeof(whole); i++) {
        ck_assert_ptr_null(take());
        const char byte[2] = {whole[i], '\0'};
        say(byte);
    }
    struct answer *answer = take();
    ck_assert_ptr_nonnull(answer);
    ck_assert_uint_eq(answer->count, 3);
    ck_assert_str_eq(answer->items[0].text, "ab");
    ck_assert_uint_eq(answer->items[1].count, 2);
    ck_assert_int_eq(answer->items[1].items[0].integer, 1);
    ck_assert_str_eq(answer->items[1].items[1].text, "x");
    ck_assert_str_eq(answer->items[4].text, "0123456789ab");
    answer_free(answer);
    hang_up();
}
END_TEST

START_TEST(caller_take__other_protocols)
{
    static const char *const wrong[] = {"HTTP/1.1 400 Bad Request\r\n",
                                        "$x\r\n",
                                        "*-7\r\n",
                                        "$99999999999999\r\n",
                                        "*1\r\nSSH-2.0\r\n",
                                        "+OK\n"};
    for (size_t i = 0; i < ARRAY_LENGTH(wrong); i++) {
        struct answer *answer;
        call();
        say(wrong[i]);
        ck_assert_int_eq(caller_take(caller, &answer, &error), ERROR_FORMAT);
        ck_assert_ptr_null(answer);
        hang_up();
    }
}
END_TEST

START_TEST(caller_wait__a_last_answer_before_the_end)
{
    struct answer *answer;
    call();
    ck_assert_int_eq(send(server, "+OK\r\n", 5, 0), 5);
    (void)shutdown(server, SHUT_WR);
    ck_assert_int_eq(caller_wait(caller, &answer, &error), ERROR_NONE);
    ck_assert_str_eq(answer->text, "OK");
    answer_free(answer);
    ck_assert_int_eq(caller_wait(caller, &answer, &error), ERROR_UNAVAILABLE);
    ck_assert_str_eq(error.text, "connection closed by the server");
    hang_up();
}
END_TEST

START_TEST(caller_wait__silence)
{
    struct answer *answer;
    listen_somewhere();
    ck_assert_int_eq(caller_begin(address, 10 * NS_PER_MS, &caller, &error), ERROR_NONE);
    ck_assert_int_eq(caller_wait(caller, &answer, &error), ERROR_UNAVAILABLE);
    ck_assert_str_eq(error.text, "timed out waiting for a reply");
    server = -1;
    hang_up();
}
END_TEST

START_TEST(caller_say_who__an_error_alone_is_an_answer)
{
    static const char *const words[] = {"PING"};
    const struct credentials who = {.are_given = true, .user = "me", .password = "secret"};
    char got[100] = "";
    for (u32 known = 0; known < 2; known++) {
        call();
        caller_say_who(caller, &who);
        caller_put(caller, 1, words);
        ck_assert_int_eq(caller_serve(caller, &error), ERROR_NONE);
        static const char sent[] =
            "*3\r\n$4\r\nAUTH\r\n$2\r\nme\r\n$6\r\nsecret\r\n*1\r\n$4\r\nPING\r\n";
        ck_assert_int_eq(recv(server, got, sizeof(sent) - 1, MSG_WAITALL), sizeof(sent) - 1);
        ck_assert_str_eq(got, sent);
        say(known ? "+OK\r\n+PONG\r\n" : "-WRONGPASS\r\n-NOAUTH\r\n");
        struct answer *answer = take();
        ck_assert_ptr_nonnull(answer);
        ck_assert_str_eq(answer->text, known ? "PONG" : "WRONGPASS");
        answer_free(answer);
        hang_up();
    }
}
END_TEST

START_TEST(caller_connect__nobody_there)
{
    listen_somewhere();
    (void)close(listener);
    enum error_code code = caller_begin(address, PATIENCE, &caller, &error);
    if (code == ERROR_NONE)
        code = caller_connect(caller, PATIENCE, &error);
    ck_assert_int_eq(code, ERROR_UNAVAILABLE);
    ck_assert_str_eq(error.text, "Connection refused");
    caller_end(caller);
}
END_TEST

UNIT_MAIN("caller")
