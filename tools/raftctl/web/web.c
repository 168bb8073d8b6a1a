/* web.c - see web.h. */
#include "tools/raftctl/web/web.h"

#include <stdio.h>
#include <string.h>

#include "tools/page/site.h"
#include "tools/raftctl/fault.h"
#include "tools/raftctl/web/tell.h"

/* The linker makes these of live.html. */
extern const char _binary_tools_raftctl_web_live_html_start[];
extern const char _binary_tools_raftctl_web_live_html_end[];

static void order_fault(struct raftctl *raftctl, const char *order, struct site_answer *answer)
{
    struct error error = {0};
    (void)snprintf(raftctl->fault, sizeof(raftctl->fault), "%s", order);
    if (fault_order(raftctl, &error) == ERROR_NONE) {
        buffer_append_string(&answer->text, "done\n");
        return;
    }
    answer->status = SITE_CONFLICT;
    buffer_append_format(&answer->text, "%s\n", error.text);
}

static void respond(void *context, const char *path, const char *order, struct site_answer *answer)
{
    static struct changes changes;
    if (order != NULL && strcmp(path, "/fault") == 0) {
        order_fault(context, order, answer);
    } else if (order == NULL && strcmp(path, "/state") == 0) {
        answer->type = "application/json";
        tell_cluster(context, &changes, &answer->text);
    } else {
        answer->status = SITE_NOT_FOUND;
        buffer_append_string(&answer->text, "Not found. Try / or /state.\n");
    }
}

enum error_code web_run(struct raftctl *raftctl, struct error *error)
{
    const struct site site = {.port = (u16)raftctl->port,
                              .page = _binary_tools_raftctl_web_live_html_start,
                              .page_end = _binary_tools_raftctl_web_live_html_end,
                              .takes_orders = raftctl->force,
                              .order_size_max = sizeof(raftctl->fault) - 1,
                              .refusal = "Fault injection requires raftctl web --allow-faults and "
                                         "the full URL that it prints.\n",
                              .answer = respond,
                              .context = raftctl};
    return site_serve(&site, error);
}
