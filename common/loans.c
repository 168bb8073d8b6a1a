/* loans.c - see loans.h. */
#include "common/loans.h"

#include "common/value.h"

static constexpr char placeholder[] = "$0\r\n\r\n";

/* The number in the placeholder is replaced, and the bytes go between its two line ends. */
constexpr size_t NUMBER_AT = 1;
constexpr size_t BYTES_AT = 4;

struct loan {
    size_t offset; /* of the placeholder in the text */
    struct reply_part string;
};

void loans_reply(struct loans *loans, struct buffer *text, struct block *block, const u8 *data,
                 u32 size)
{
    if (loans == nullptr || size < LOAN_BYTES_MIN || size < block->size / 2) {
        value_bytes(text, data, size);
        return;
    }
    const struct loan loan = {.offset = text->size, .string = {block, data, size}};
    u8 digits[VALUE_NUMBER_SIZE];
    buffer_append(&loans->list, &loan, sizeof(loan));
    buffer_append_string(text, placeholder);
    loans->bytes += (size_t)size + value_format_number(size, digits) - 1;
}

void loans_clear(struct loans *loans)
{
    buffer_deinit(&loans->list);
    loans->bytes = 0;
}

void loans_visit(const struct loans *loans, const u8 *text, size_t size,
                 void (*visit)(void *context, struct reply_part part), void *context)
{
    size_t done = 0;
    for (size_t at = 0; at < loans->list.size; at += sizeof(struct loan)) {
        struct loan loan;
        memcpy(&loan, loans->list.data + at, sizeof(loan));
        ASSERT(loan.offset >= done && loan.offset + strlen(placeholder) <= size);
        ASSERT(memcmp(text + loan.offset, placeholder, strlen(placeholder)) == 0);
        u8 line[VALUE_NUMBER_SIZE + 2];
        size_t line_size = value_format_number((i64)loan.string.size, line);
        line[line_size++] = '\r';
        line[line_size++] = '\n';
        visit(context,
              (struct reply_part){.data = text + done, .size = loan.offset + NUMBER_AT - done});
        visit(context, (struct reply_part){.data = line, .size = line_size});
        visit(context, loan.string);
        done = loan.offset + BYTES_AT;
    }
    visit(context, (struct reply_part){.data = text + done, .size = size - done});
}

static void copy_part(void *to, struct reply_part part)
{
    buffer_append(to, part.data, part.size);
}

void loans_copy(const struct loans *loans, const u8 *text, size_t size, struct buffer *to)
{
    (void)buffer_reserve(to, size + loans->bytes);
    loans_visit(loans, text, size, copy_part, to);
}
