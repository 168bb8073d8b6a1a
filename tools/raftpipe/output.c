/* output.c - writes frames to standard output. */
#include <errno.h>
#include <unistd.h>

#include "tools/raftpipe/json.h"
#include "tools/raftpipe/pipe.h"

static void write_all(const u8 *data, size_t size)
{
    while (size > 0) {
        ssize_t written = write(STDOUT_FILENO, data, size);
        if (written < 0 && errno == EINTR)
            continue;
        if (written <= 0) {
            static const char words[] = "raftpipe: standard output: closed by the reader\n";
            check_last_words(words, sizeof(words) - 1);
            _exit(74);
        }
        data += written;
        size -= (size_t)written;
    }
}

void pipe_say(struct pipe *pipe, char type, const struct iovec *pieces, int count)
{
    struct buffer frame;
    buffer_init(&frame);
    (void)buffer_reserve(&frame, 5);
    frame.size = 5;
    for (int i = 0; i < count; i++)
        buffer_append(&frame, pieces[i].iov_base, pieces[i].iov_len);
    store_u32(frame.data, (u32)frame.size - 4);
    frame.data[4] = (u8)type;
    if (pipe->json)
        pipe_json_convert(&frame);
    mutex_lock(&pipe->out_lock);
    write_all(frame.data, frame.size);
    mutex_unlock(&pipe->out_lock);
    buffer_deinit(&frame);
}
