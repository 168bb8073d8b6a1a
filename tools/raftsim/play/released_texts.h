/* released_texts.h - keeps released scenario files working after a message is reworded.
 *
 * test/compat/released-scenarios fails when a rewording needs a row here. */
#ifndef MAILRAFT_RAFTSIM_RELEASED_TEXTS_H
#define MAILRAFT_RAFTSIM_RELEASED_TEXTS_H

#include "common/types.h"

enum { REWORDED_TEXT_SIZE = 1024 };

/* Writes the current wording of `text`. Returns false if it contains no outdated wording. */
bool released_text_reword(const char *text, char reworded[REWORDED_TEXT_SIZE]);

/* Whether `message` contains `text`, as given or in its current wording. */
bool released_text_is_in(const char *message, const char *text);

#endif
