/* reread.h - cluster.conf is read again, and its run-time keys take effect.
 *
 * It is as if whoever edited the file had given a CONFIG SET for each run-time key that it says
 * otherwise: each goes to the server, which changes it between two piles. A file that is wrong
 * changes nothing. Keys that cannot change while a server runs are named, so that nobody waits for
 * them. */
#ifndef MAILRAFT_LIBRARY_REREAD_H
#define MAILRAFT_LIBRARY_REREAD_H

#include "server/settings/settings.h"

/* Whoever changes one setting of the running server. Errors: it was not changed; the sentence says
 * why. */
struct reread_set {
    enum error_code (*set)(void *context, const char *key, const char *value, struct error *error);
    void *context;
};

/* Reads the file again, and says what became of it. `given` are lines that go before the file's, or
 * NULL: their keys stay as they are. Errors as settings_compare: nothing has changed then.
 * ERROR_CONFIG also if only some changes were rejected. Thread: one at a time. Blocks, for a while
 * where the server does not answer. */
WARN_UNUSED enum error_code reread(struct settings *settings, const char *path, const char *given,
                                   const struct reread_set *set, struct report *report,
                                   struct error *error);

#endif
