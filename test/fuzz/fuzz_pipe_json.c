/* fuzz_pipe_json.c - the standard input of raftpipe --json. Each accepted line is one frame that
 * survives a round trip; each error is one printable line. */
#include "tools/raftpipe/json.h"

#include "common/text.h"
#include "test/fuzz/fuzz.h"

struct input {
    const u8 *data;
    size_t left;
};

static size_t read_input(void *context, void *to, size_t size)
{
    struct input *input = context;
    size_t got = 0;
    while (got < size && input->left > 0)
        ((u8 *)to)[got++] = fuzz_take_byte(&input->data, &input->left);
    return got;
}

static bool read_line(struct input *input, struct pipe_frame *frame)
{
    const struct pipe_source source = {.read = read_input, .context = input};
    const u8 *newline = memchr(input->data, '\n', input->left);
    const u8 *end = newline != NULL ? newline + 1 : input->data + input->left;
    struct error error = {0};
    bool any = false;
    enum error_code code = pipe_json_read(&source, frame, &any, &error);
    ASSERT(any && input->data == end);
    ASSERT(code == ERROR_NONE || (code == ERROR_FORMAT && error.text[0] != '\0'));
    ASSERT(!text_has_controls(error.text));
    return code == ERROR_NONE;
}

static void check_round_trip(const struct pipe_frame *frame)
{
    u8 head[sizeof(u32) + 1] = {[sizeof(u32)] = frame->type};
    store_u32(head, frame->size + 1);
    struct buffer line;
    buffer_init(&line);
    buffer_append(&line, head, sizeof(head));
    buffer_append(&line, frame->data, frame->size);
    pipe_json_convert(&line);
    struct input input = {line.data, line.size};
    struct pipe_frame again = {0};
    bool accepted = read_line(&input, &again);
    ASSERT(accepted && input.left == 0 && again.type == frame->type && again.size == frame->size);
    ASSERT(memcmp(again.data, frame->data, frame->size) == 0);
    pipe_frame_deinit(&again);
    buffer_deinit(&line);
}

static void run(const u8 *data, size_t size)
{
    struct input input = {data, size};
    struct pipe_frame frame = {0};
    while (input.left > 0) {
        if (read_line(&input, &frame))
            check_round_trip(&frame);
    }
    pipe_frame_deinit(&frame);
}

const struct fuzz_target fuzz_pipe_json = {
    .name = "pipe_json", .input_max = 4096, .run = run, .memory_base = 16384, .memory_each = 16};
