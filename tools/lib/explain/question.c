/* question.c - see question.h. */
#include "tools/lib/explain/question.h"

#include <string.h>
#include <strings.h>

#include "common/quantity.h"
#include "tools/lib/explain/refusals.h"

/* Words that say what is asked; when there are several, the kind that stands first here counts. */
static const struct {
    const char *words;
    enum question_kind kind;
} topics[] = {{" refused refuse refuses rejected error ", WHY_REFUSED},
              {" vote votes voted ", WHY_VOTE},
              {" index entry committed commit ", WHY_INDEX},
              {" lag lags lagging behind trail trails follow follows slow ", WHY_LAG},
              {" leader lead leads leading preferred priority term ", WHY_LEADER}};

static const char others[] =
    " why is are was were there no not the a an any this that my it did does do has have been "
    "being "
    "server servers number for so yet command commands write writes to of get gets in n't ";

static bool is_among(const char *word, size_t size, const char *list)
{
    for (const char *at = list; (at = strchr(at, ' ')) != NULL && at[1] != '\0'; at++) {
        if (strncasecmp(at + 1, word, size) == 0 && at[1 + size] == ' ')
            return true;
    }
    return false;
}

/* Takes one word; false when it says nothing here. */
static bool take_word(const char *word, size_t size, u32 *place)
{
    for (u32 i = 0; i < ARRAY_LENGTH(topics); i++) {
        if (is_among(word, size, topics[i].words)) {
            *place = i < *place ? i : *place;
            return true;
        }
    }
    return size == 0 || is_among(word, size, others);
}

/* What the topic and the numbers make; false when a number is missing or one is too many. */
static bool settle(struct question *question, u32 place, const u64 *numbers, u32 count)
{
    question->number = numbers[0];
    question->other = (server_id)numbers[1];
    if (question->error != NULL)
        question->kind = WHY_REFUSED;
    else if (place < ARRAY_LENGTH(topics))
        question->kind = topics[place].kind;
    else
        question->kind = count == 1 ? WHY_LAG : WHY_ANYTHING; /* "why 3" */
    if (question->term != 0 && question->kind != WHY_VOTE && question->kind != WHY_LEADER)
        return false;
    switch (question->kind) {
    case WHY_VOTE:
        return count == 2;
    case WHY_INDEX:
    case WHY_LAG:
        return count == 1;
    case WHY_ANYTHING:
        return count == 0;
    case WHY_LEADER:
    case WHY_REFUSED:
        return true;
    }
    return false;
}

bool question_parse(const char *const *words, u32 count, struct question *question,
                    const char **strange)
{
    u64 numbers[2] = {0, 0};
    u32 number_count = 0;
    bool term_follows = false;
    u32 place = ARRAY_LENGTH(topics);
    *question = (struct question){.kind = WHY_ANYTHING};
    *strange = NULL;
    for (u32 i = 0; i < count; i++) {
        const char *word = words[i];
        /* A question may come as one argument, or as many. */
        while (*word != '\0') {
            if (refusal_is_error(word)) {
                question->error = word; /* all that follows is its text */
                return settle(question, place, numbers, number_count);
            }
            size_t size = strcspn(word, " ,.?!");
            char number[24] = "";
            if (size < sizeof(number))
                memcpy(number, word, size);
            u64 value;
            if (size > 0 && term_follows) {
                if (!quantity_parse_u64(number, &question->term) || question->term == 0)
                    return false;
            } else if (size > 0 && quantity_parse_u64(number, &value)) {
                if (number_count == ARRAY_LENGTH(numbers))
                    return false;
                numbers[number_count++] = value;
            } else if (!take_word(word, size, &place)) {
                *strange = word;
                return false;
            }
            if (size > 0)
                term_follows = is_among(word, size, " term ");
            word += size + strspn(word + size, " ,.?!");
        }
    }
    return !term_follows && settle(question, place, numbers, number_count);
}
