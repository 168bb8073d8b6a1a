/* tabs.c - see tabs.h. */
#include "tools/raftsim/live/tabs.h"

#include <stdlib.h>
#include <string.h>

#include "common/memory.h"
#include "tools/lib/explain/json.h"

/* Takes "/NUMBER" from the front of the path, if it is there. */
static bool take_number(const char **path, u64 *number)
{
    if ((*path)[0] != '/' || (*path)[1] < '0' || (*path)[1] > '9')
        return false;
    char *end;
    *number = strtoull(*path + 1, &end, 10);
    *path = end;
    return true;
}

/* Repeats a tab's run, whose script is the first `size` bytes of the text. */
static enum error_code resume(struct live *live, u64 now_ns, const char *text, u64 size,
                              struct error *error)
{
    if (size > strlen(text) || now_ns > INT64_MAX)
        return error_set(error, ERROR_USAGE, "expected a time, and the size of the script");
    char *script = memory_copy_string(text);
    script[size] = '\0';
    enum error_code code = session_open(&live->session, script, "scenario", error);
    memory_free(script);
    if (code == ERROR_NONE)
        session_go(&live->session, now_ns, STOP_AT_TIME);
    return code;
}

void tabs_respond(void *context, const char *path, const char *text, struct site_answer *answer)
{
    struct tabs *tabs = context;
    struct error error = {0};
    u64 tab = 0, now_ns, size;
    if (text == NULL || strcmp(path, "/first") == 0) { /* these do not depend on the session */
        live_respond(&tabs->live, path, text, answer);
        return;
    }
    answer->type = "application/json";
    bool is_tab = take_number(&path, &tab);
    if (take_number(&path, &now_ns) && take_number(&path, &size)) {
        if (resume(&tabs->live, now_ns, text, size, &error) != ERROR_NONE) {
            json_write(JSON_FIELDS({"error", json_text(error.text)}), &answer->text);
            return;
        }
        text += size;
    } else if (is_tab && tab != tabs->owner) {
        json_write(JSON_FIELDS({"displaced", json_true()}), &answer->text);
        return;
    }
    tabs->owner = tab;
    live_respond(&tabs->live, path, text, answer);
}
