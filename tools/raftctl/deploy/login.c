/* login.c - see login.h. */
#include "tools/raftctl/deploy/login.h"

#include <stdio.h>
#include <string.h>

static enum error_code exchange(const struct login *login, const char *const *words,
                                struct answer **reply, struct error *error)
{
    struct credentials credentials = {.are_given = true, .may_trim = true};
    struct tool_tls tls = {0};
    struct caller *caller = NULL;
    u32 count = 0;
    while (words[count] != NULL)
        count++;
    (void)snprintf(credentials.user, sizeof(credentials.user), "%s", login->user);
    (void)snprintf(credentials.password, sizeof(credentials.password), "%s", login->password);
    enum error_code code =
        settings_tool_tls(login->values, (struct tls_files){0}, SERVER_NONE, true, &tls, error);
    if (code == ERROR_NONE)
        code = caller_begin(login->address, 5 * NS_PER_S, &caller, error);
    if (code == ERROR_NONE) {
        caller_secure_tool(caller, &tls);
        caller_say_who(caller, &credentials);
        code = caller_ask(caller, count, words, reply, error);
    }
    caller_end(caller);
    tls_destroy(tls.tls);
    return code;
}

enum error_code login_ask(struct login *login, const char *const *words, struct answer **reply,
                          struct error *error)
{
    struct answer *answer = NULL;
    enum error_code code = exchange(login, words, &answer, error);
    login->answered = code == ERROR_NONE;
    login->denied = false;
    if (code == ERROR_NONE && answer->kind == VALUE_ERROR) {
        login->denied =
            strstr(answer->text, "WRONGPASS") != NULL || strstr(answer->text, "NOPERM") != NULL;
        code = error_set(error, ERROR_UNAVAILABLE, "%s", answer->text);
    }
    if (code == ERROR_NONE && reply != NULL)
        *reply = answer;
    else
        answer_free(answer);
    return code == ERROR_NONE ? code : error_add(error, "%s", login->address);
}
