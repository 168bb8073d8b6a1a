/* faults.c - see faults.h. */
#include "server/peers/faults.h"

#include <stdio.h>
#include <string.h>

#include "common/config.h"
#include "common/skew.h"

enum { PPM = 1000000, CLOCK_RATE_MIN = PPM / 100, CLOCK_RATE_MAX = 100 * PPM };

/* An overtaken message waits so much longer than others may. */
#define OVERTAKEN_NS (10 * NS_PER_MS)

struct fate fault_draw(const struct link_fault *fault, struct rng *rng, enum message_kind kind,
                       u64 now_ns, u64 *order_ns)
{
    struct fate fate = {0};
    bool meant = fault->only == MESSAGE_NONE || fault->only == kind;
    if (fault->cut || (meant && rng_chance(rng, fault->loss, PPM))) {
        fate.lost = true;
        return fate;
    }
    fate.twice = meant && rng_chance(rng, fault->duplicate, PPM);
    fate.damaged = meant && rng_chance(rng, fault->corrupt, PPM);
    bool overtaken = meant && rng_chance(rng, fault->reorder, PPM);
    if (fault->delay.high == 0 && fault->reorder == 0)
        return fate;
    fate.due_ns = now_ns + rng_range(rng, fault->delay.low, fault->delay.high);
    if (overtaken) {
        fate.due_ns += fault->delay.high + OVERTAKEN_NS;
        return fate;
    }
    fate.due_ns = u64_max(fate.due_ns, *order_ns);
    *order_ns = fate.due_ns;
    return fate;
}

struct link_fault faults_to(const struct faults *faults, server_id to)
{
    for (u32 i = 0; i < faults->count; i++) {
        if (faults->links[i].to == to)
            return faults->links[i];
    }
    return (struct link_fault){.to = SERVER_NONE};
}

bool fault_is_any(const struct link_fault *fault)
{
    return fault->cut || fault->loss != 0 || fault->duplicate != 0 || fault->reorder != 0 ||
           fault->corrupt != 0 || fault->delay.high != 0;
}

/* ---- as words ---- */

static bool take_kind(const char *word, enum message_kind *kind)
{
    for (int k = MESSAGE_NONE + 1; k < MESSAGE_KIND_END; k++) {
        *kind = (enum message_kind)k;
        if (strcmp(word, message_kind_word(*kind)) == 0)
            return true;
    }
    return false;
}

/* "loss=5%" */
static enum error_code take_fault(const char *word, struct link_fault *fault, struct error *error)
{
    const struct {
        const char *name;
        u32 *ppm;
    } chances[] = {{"loss", &fault->loss},
                   {"duplicate", &fault->duplicate},
                   {"reorder", &fault->reorder},
                   {"corrupt", &fault->corrupt}};
    const char *value;
    if (strcmp(word, "cut") == 0) {
        fault->cut = true;
        return ERROR_NONE;
    }
    for (size_t i = 0; i < ARRAY_LENGTH(chances); i++) {
        if ((value = config_word_value(word, chances[i].name)) == NULL)
            continue;
        return quantity_parse_percent(value, chances[i].ppm)
                   ? ERROR_NONE
                   : error_set(error, ERROR_CONFIG,
                               "%s: expected a percentage from 0%% to 100%%, such as 5%% or 0.1%%",
                               word);
    }
    if ((value = config_word_value(word, "delay")) != NULL)
        return quantity_parse_duration_range(value, &fault->delay) &&
                       fault->delay.high <= 60 * NS_PER_S
                   ? ERROR_NONE
                   : error_set(error, ERROR_CONFIG,
                               "%s: expected a time up to 60s, or a range like 5ms..20ms", word);
    if ((value = config_word_value(word, "only")) != NULL)
        return take_kind(value, &fault->only)
                   ? ERROR_NONE
                   : error_set(error, ERROR_CONFIG,
                               "%s: expected a kind of message, such as append or vote-reply",
                               word);
    return error_set(error, ERROR_CONFIG,
                     "\"%s\" is not a fault: expected cut, loss=, delay=, duplicate=, reorder=, "
                     "corrupt= or only=",
                     word);
}

static enum error_code take_link(const char *word, struct faults *faults, struct error *error)
{
    u64 id;
    if (!quantity_parse_u64(word, &id) || id == 0 || id > UINT32_MAX)
        return error_set(error, ERROR_CONFIG,
                         "\"%s\": expected a server ID, followed by the faults for messages to it",
                         word);
    if (faults_to(faults, (server_id)id).to != SERVER_NONE)
        return error_set(error, ERROR_CONFIG, "server %s is listed twice", word);
    if (faults->count == SERVERS_MAX)
        return error_set(error, ERROR_CONFIG, "server %s exceeds the server limit: at most %d",
                         word, SERVERS_MAX);
    faults->links[faults->count++] = (struct link_fault){.to = (server_id)id};
    return ERROR_NONE;
}

/* "clock-rate=1.2", or "clock-jump=-10s". */
static enum error_code take_clock(const char *word, struct clock_fault *clock, struct error *error)
{
    const char *value = config_word_value(word, "clock-rate");
    if (value != NULL) {
        u32 rate_ppm;
        if (!quantity_parse_factor(value, &rate_ppm) || rate_ppm < CLOCK_RATE_MIN ||
            rate_ppm > CLOCK_RATE_MAX)
            return error_set(error, ERROR_CONFIG, "%s: expected a rate from 0.01 to 100", word);
        clock->rate_ppm = rate_ppm == CLOCK_RATE_TRUE ? 0 : rate_ppm;
        return ERROR_NONE;
    }
    value = config_word_value(word, "clock-jump");
    bool back = value != NULL && *value == '-';
    u64 jump_ns;
    if (value == NULL || !quantity_parse_duration(value + back, &jump_ns) ||
        jump_ns > (u64)CLOCK_JUMP_NS_MAX)
        return error_set(error, ERROR_CONFIG,
                         "%s: expected clock-rate=1.2, or clock-jump= with a time up to a year, "
                         "like 10s or -1.5s",
                         word);
    clock->jump_ns = back ? -(i64)jump_ns : (i64)jump_ns;
    return ERROR_NONE;
}

enum error_code faults_parse(char *const *words, size_t count, struct faults *faults,
                             struct error *error)
{
    *faults = (struct faults){0};
    size_t i = 0;
    for (; i < count && strncmp(words[i], "clock-", 6) == 0; i++) {
        if (take_clock(words[i], &faults->clock, error) != ERROR_NONE)
            return error->code;
    }
    for (; i < count; i++) {
        bool is_fault = !(words[i][0] >= '0' && words[i][0] <= '9') && faults->count > 0;
        enum error_code code = is_fault
                                   ? take_fault(words[i], &faults->links[faults->count - 1], error)
                                   : take_link(words[i], faults, error);
        if (code != ERROR_NONE)
            return code;
    }
    return ERROR_NONE;
}

static void format_chance(const char *name, u32 ppm, struct buffer *text)
{
    char percent[QUANTITY_TEXT_SIZE];
    if (ppm != 0)
        buffer_append_format(text, " %s=%s", name, quantity_format_percent(ppm, percent));
}

void faults_format_clock(const struct clock_fault *clock, struct buffer *text)
{
    char quantity[QUANTITY_TEXT_SIZE];
    if (clock->rate_ppm != 0)
        buffer_append_format(text, "clock-rate=%s",
                             quantity_format_factor(clock->rate_ppm, quantity));
    u64 jump_ns = (u64)(clock->jump_ns < 0 ? -clock->jump_ns : clock->jump_ns);
    if (jump_ns != 0)
        buffer_append_format(text, "%sclock-jump=%s%s", clock->rate_ppm != 0 ? " " : "",
                             clock->jump_ns < 0 ? "-" : "",
                             quantity_format_duration(jump_ns, quantity));
}

void faults_format(const struct faults *faults, struct buffer *text)
{
    size_t begin = text->size;
    faults_format_clock(&faults->clock, text);
    for (u32 i = 0; i < faults->count; i++) {
        const struct link_fault *fault = &faults->links[i];
        buffer_append_format(text, "%s%u%s", text->size == begin ? "" : " ", fault->to,
                             fault->cut ? " cut" : "");
        format_chance("loss", fault->loss, text);
        format_chance("duplicate", fault->duplicate, text);
        format_chance("reorder", fault->reorder, text);
        format_chance("corrupt", fault->corrupt, text);
        char range[QUANTITY_TEXT_SIZE];
        if (fault->delay.high != 0)
            buffer_append_format(text, " delay=%s",
                                 quantity_format_duration_range(fault->delay, range));
        if (fault->only != MESSAGE_NONE)
            buffer_append_format(text, " only=%s", message_kind_word(fault->only));
    }
}
