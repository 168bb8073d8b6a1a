/* released_texts.c - see released_texts.h. */
#include "tools/raftsim/play/released_texts.h"

#include <stdio.h>
#include <string.h>

static const struct {
    const char *released;
    const char *current;
} texts[] = {
    {"has not answered for an election timeout", "has not replied for an election timeout"},
    {"has ended; nothing changed", "is closed; nothing changed"},
    {"NOSPACE the disk is full; nothing was executed",
     "BUSY out of file descriptors for the log; nothing was executed"},
    {"syncs since this was last said", "operations since the last warning"},
    {"waits since this was last said", "operations since the last warning"},
    {"make a new one with", "create a new one with"},
    {"make a blank one with", "create a new one with"},
    {"is no data directory yet", "is not an initialised data directory"},
};

bool released_text_reword(const char *text, char reworded[REWORDED_TEXT_SIZE])
{
    for (size_t i = 0; i < ARRAY_LENGTH(texts); i++) {
        const char *found = strstr(text, texts[i].released);
        if (found != NULL)
            return snprintf(reworded, REWORDED_TEXT_SIZE, "%.*s%s%s", (int)(found - text), text,
                            texts[i].current,
                            found + strlen(texts[i].released)) < REWORDED_TEXT_SIZE;
    }
    return false;
}

bool released_text_is_in(const char *message, const char *text)
{
    char reworded[REWORDED_TEXT_SIZE];
    return strstr(message, text) != NULL ||
           (released_text_reword(text, reworded) && strstr(message, reworded) != NULL);
}
