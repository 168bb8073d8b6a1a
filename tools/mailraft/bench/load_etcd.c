/* load_etcd.c - speaks to etcd: gRPC over HTTP/2, as its own clients do. Each command is a stream
 * of the client's one connection; answers come in any order. */
#include <nghttp2/nghttp2.h>
#include <stdlib.h>
#include <string.h>

#include "load.h"

enum { GRPC_HEAD = 5, FIELD_HEAD_MAX = 6 };

/* A command under way. */
struct call {
    struct asked asked;
    bool is_ok;        /* "grpc-status: 0" has come */
    size_t sent, size; /* of the request */
    size_t got, room;  /* of the answer */
    char *answer;      /* allocated */
    char request[];
};

static char *value; /* as etcd's answers have it: a field's head, digits, v in all other places */
static size_t value_head;

/* A field of bytes in protobuf: its tag, its size. Returns where its content goes. */
static char *field(char *at, char tag, size_t size)
{
    *at++ = tag;
    for (; size >= 128; size >>= 7)
        *at++ = (char)(size | 128);
    *at++ = (char)size;
    return at;
}

static ssize_t give_request(nghttp2_session *session, int32_t stream, u8 *to, size_t room,
                            u32 *flags, nghttp2_data_source *source, void *client)
{
    (void)session, (void)stream, (void)client;
    struct call *call = source->ptr;
    size_t left = call->size - call->sent, part = left < room ? left : room;
    memcpy(to, call->request + call->sent, part);
    call->sent += part;
    if (part == left)
        *flags |= NGHTTP2_DATA_FLAG_EOF;
    return (ssize_t)part;
}

static int take_header(nghttp2_session *session, const nghttp2_frame *frame, const u8 *name,
                       size_t name_size, const u8 *text, size_t size, u8 flags, void *client)
{
    (void)flags, (void)client;
    struct call *call = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (call != NULL && name_size == 11 && memcmp(name, "grpc-status", 11) == 0)
        call->is_ok = size == 1 && *text == '0';
    return 0;
}

static int take_data(nghttp2_session *session, u8 flags, int32_t stream, const u8 *bytes,
                     size_t size, void *client)
{
    (void)flags, (void)client;
    struct call *call = nghttp2_session_get_stream_user_data(session, stream);
    if (call->got + size > call->room) {
        call->room = 2 * (call->got + size);
        call->answer = realloc(call->answer, call->room);
        load_check(call->answer != NULL, "memory");
    }
    memcpy(call->answer + call->got, bytes, size);
    call->got += size;
    return 0;
}

static u64 seen_ns; /* when the bytes were seen that are read now */

static int end_call(nghttp2_session *session, int32_t stream, u32 error, void *client)
{
    struct call *call = nghttp2_session_get_stream_user_data(session, stream);
    bool right = error == 0 && call->is_ok && call->got >= GRPC_HEAD;
    if (right && call->asked.get) {
        load_digits(value + value_head, call->asked.key);
        right = memmem(call->answer, call->got, value, value_head + load_value_size) != NULL;
    }
    load_answered(client, &call->asked, right ? NULL : "etcd returned an error\n", 13, seen_ns);
    free(call->answer);
    free(call);
    return 0;
}

/* Puts what HTTP/2 has to say where the client's bytes wait. */
static void speak(struct client *client)
{
    const u8 *bytes;
    ssize_t size;
    while ((size = nghttp2_session_mem_send(client->protocol, &bytes)) > 0)
        memcpy(load_room(client, (size_t)size), bytes, (size_t)size);
    load_check(size == 0, "HTTP/2");
}

static void join(struct client *client)
{
    nghttp2_session_callbacks *callbacks;
    load_check(nghttp2_session_callbacks_new(&callbacks) == 0, "memory");
    nghttp2_session_callbacks_set_on_header_callback(callbacks, take_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, take_data);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, end_call);
    nghttp2_session *session;
    load_check(nghttp2_session_client_new(&session, callbacks, client) == 0 &&
                   nghttp2_submit_settings(session, 0, NULL, 0) == 0,
               "memory");
    nghttp2_session_callbacks_del(callbacks);
    client->protocol = session;
    speak(client);
    if (value == NULL) {
        value = malloc(FIELD_HEAD_MAX + load_value_size);
        load_check(value != NULL, "memory");
        value_head = (size_t)(field(value, 0x2a, load_value_size) - value);
        memset(value + value_head, 'v', load_value_size);
    }
}

static struct call *new_call(const struct asked *asked)
{
    size_t room = GRPC_HEAD + 2 * FIELD_HEAD_MAX + KEY_SIZE + (asked->get ? 0 : load_value_size);
    struct call *call = calloc(1, sizeof(*call) + room);
    load_check(call != NULL, "memory");
    call->asked = *asked;
    char *at = field(call->request + GRPC_HEAD, 0x0a, KEY_SIZE);
    memcpy(at, "key:", 4);
    load_digits(at + 4, asked->key);
    at += KEY_SIZE;
    if (!asked->get) {
        at = field(at, 0x12, load_value_size);
        memcpy(at, value + value_head, load_value_size);
        load_digits(at, asked->key);
        at += load_value_size;
    }
    call->size = (size_t)(at - call->request);
    for (u32 i = 0; i < 4; i++)
        call->request[1 + i] = (char)((call->size - GRPC_HEAD) >> (24 - 8 * i));
    return call;
}

#define HEADER(NAME, VALUE)                                                             \
    {                                                                                   \
        (u8 *)(uintptr_t)(NAME), (u8 *)(uintptr_t)(VALUE), strlen(NAME), strlen(VALUE), \
            NGHTTP2_NV_FLAG_NO_COPY_NAME | NGHTTP2_NV_FLAG_NO_COPY_VALUE                \
    }

static void ask(struct client *client, const struct asked *asked)
{
    const char *path = asked->get ? "/etcdserverpb.KV/Range" : "/etcdserverpb.KV/Put";
    nghttp2_nv headers[] = {HEADER(":method", "POST"), HEADER(":scheme", "http"),
                            HEADER(":path", path),     HEADER(":authority", "127.0.0.1"),
                            HEADER("te", "trailers"),  HEADER("content-type", "application/grpc")};
    struct call *call = new_call(asked);
    nghttp2_data_provider request = {.source.ptr = call, .read_callback = give_request};
    load_check(nghttp2_submit_request(client->protocol, NULL, headers,
                                      sizeof(headers) / sizeof(*headers), &request, call) > 0,
               "HTTP/2");
    speak(client);
}

static void take(struct client *client, const char *bytes, size_t size, u64 now)
{
    seen_ns = now;
    load_check(nghttp2_session_mem_recv(client->protocol, (const u8 *)bytes, size) == (ssize_t)size,
               "HTTP/2");
    speak(client);
}

const struct protocol load_etcd = {join, ask, take};
