/* check_gate_endpoint.c - the addresses on raftgate's command line. */
#include "common/bytes.h"
#include "test/unit/support/unit.h"
#include "tools/raftgate/endpoint.h"

/* The endpoints, each followed by a blank, or else the error. */
static const char *parse(const char *text, enum endpoint_use use)
{
    static struct error error;
    struct endpoint endpoints[3];
    u32 count = 0;
    if (endpoints_parse(text, use, endpoints, &count, 3, &error) != ERROR_NONE)
        return error.text;
    struct buffer list = {};
    for (u32 i = 0; i < count; i++)
        buffer_append_format(&list, "%s%s%s ", endpoints[i].uses_tls ? "tls+" : "",
                             endpoints[i].is_path ? "path+" : "", endpoints[i].text);
    (void)error_set(&error, ERROR_USAGE, "%.*s", (int)list.size, (const char *)list.data);
    buffer_deinit(&list);
    return error.text;
}

START_TEST(endpoints_parse__takes_what_people_type)
{
    static const struct {
        enum endpoint_use use;
        const char *text, *expected;
    } cases[] = {
        {ENDPOINT_SERVER, "db-1.example.com", "db-1.example.com:6001 "},
        {ENDPOINT_SERVER, " a:1, b:02 ;c,,a:1\r\n", "a:1 b:2 c:6001 "},
        {ENDPOINT_SERVER,
         "\xef\xbb\xbf"
         "a\xc2\xa0"
         "b",
         "a:6001 b:6001 "},
        {ENDPOINT_SERVER, "[\"a:1\", 'b:2']", "a:1 b:2 "},
        {ENDPOINT_SERVER, "[::1] [::1]:7 fe80::1%lo", "[::1]:6001 [::1]:7 [fe80::1%lo]:6001 "},
        {ENDPOINT_SERVER, "redis://a:7/0,REDISS://b/", "a:7 tls+b:6379 "},
        {ENDPOINT_LISTEN, "6380", "localhost:6380 "},
        {ENDPOINT_LISTEN, ":6380,0.0.0.0", "[::]:6380 0.0.0.0:6379 "},
        {ENDPOINT_LISTEN, " /run/a b,c.sock\n", "path+/run/a b,c.sock "},
        {ENDPOINT_LISTEN, "unix:///run/r.sock", "path+/run/r.sock "},
        {ENDPOINT_LISTEN, "unix:r.sock", "path+r.sock "},
        {ENDPOINT_LISTEN, "redis://localhost:7/", "localhost:7 "},
        {ENDPOINT_HTTP, "http://[::1]:80/", "[::1]:80 "}};
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++)
        ck_assert_str_eq(parse(cases[i].text, cases[i].use), cases[i].expected);
}
END_TEST

START_TEST(endpoints_parse__names_the_mistake_and_quotes_no_password)
{
    static const struct {
        enum endpoint_use use;
        const char *text, *part;
    } cases[] = {{ENDPOINT_SERVER, "a:1,6002", "\"6002\": a port needs a host"},
                 {ENDPOINT_SERVER, "a:0", "1..65535"},
                 {ENDPOINT_SERVER, "a:65536", "1..65535"},
                 {ENDPOINT_SERVER, "a:", "1..65535"},
                 {ENDPOINT_SERVER, ":6001", "host name"},
                 {ENDPOINT_SERVER, "10.0.1:6001", "host name"},
                 {ENDPOINT_SERVER, "::1:6001", "brackets"},
                 {ENDPOINT_SERVER, "[::1", "host name"},
                 {ENDPOINT_SERVER, "http://a:1", "unknown scheme"},
                 {ENDPOINT_SERVER, "redis://a:1/2", "database"},
                 {ENDPOINT_SERVER, "redis://u:se,SECRET@a:1", "no login"},
                 {ENDPOINT_SERVER, "a:1,password=SECRET", "no login"},
                 {ENDPOINT_SERVER, "a b c d", "too many"},
                 {ENDPOINT_LISTEN, "rediss://a:1", "only towards the servers"},
                 {ENDPOINT_LISTEN, "unix:", "path"},
                 {ENDPOINT_LISTEN, "redis.sock", "./redis.sock"},
                 {ENDPOINT_HTTP, "localhost", "1..65535"}};
    for (size_t i = 0; i < ARRAY_LENGTH(cases); i++) {
        const char *text = parse(cases[i].text, cases[i].use);
        ck_assert_msg(strstr(text, cases[i].part) != nullptr, "%s: %s", cases[i].text, text);
        ck_assert_ptr_null(strstr(text, "SECRET"));
    }
}
END_TEST

UNIT_MAIN("gate_endpoint")
