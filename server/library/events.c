/* events.c - what happens to a server, for the program around it. See mailraft.h. */
#include <string.h>

#include "server/library/inside.h"
#include "server/library/misuse.h"

static const char *const words[] = {
#define X(name, word, what) [MAILRAFT_EVENT_##name] = (word),
    MAILRAFT_EVENTS(X)
#undef X
};

const char *mailraft_event_word(enum mailraft_event_kind kind)
{
    return (size_t)kind < ARRAY_LENGTH(words) ? words[kind] : "none";
}

int mailraft_event_parse(const char *word)
{
    for (size_t i = 0; word != NULL && i < ARRAY_LENGTH(words); i++) {
        if (strcmp(word, words[i]) == 0)
            return (int)i;
    }
    return -1;
}

enum mailraft_result mailraft_listen(struct mailraft *server, uint64_t kinds,
                                     void (*hear)(void *context,
                                                  const struct mailraft_event *event),
                                     void *context, struct mailraft_listener **listener)
{
    if (misuse_server(server, NULL) || hear == NULL)
        return MAILRAFT_MISUSE;
    struct mailraft_listener *unwanted;
    struct error failure = {0};
    enum error_code code = listeners_add(&server->listeners, kinds, hear, context,
                                         listener != NULL ? listener : &unwanted, &failure);
    return error_give(NULL, code, &failure);
}

void mailraft_unlisten(struct mailraft_listener *listener)
{
    if (listener != NULL)
        listeners_remove(listener);
}
