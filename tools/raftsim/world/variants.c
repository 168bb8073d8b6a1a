/* variants.c - see variants.h. */
#include "tools/raftsim/world/variants.h"

#include <string.h>

static const struct variant *variants;

void variant_register(struct variant *variant)
{
    variant->next = variants;
    variants = variant;
}

const struct design *variant_find(enum cluster_design design, const char *mistake)
{
    for (const struct variant *each = variants; each != NULL; each = each->next) {
        if (each->design == design && strcmp(each->mistake, mistake) == 0)
            return each->code;
    }
    return NULL;
}

const struct rule_copies *variant_rules(const struct design *code)
{
    const struct variant *each = variants;
    while (each->code != code)
        each = each->next;
    return each->rules;
}

enum error_code variant_missing(enum cluster_design design, const char *mistake, const char *file,
                                struct error *error)
{
    if (design != CLUSTER_PER_STATE && design != CLUSTER_DISPATCH_MAILBOX)
        return error_set(error, ERROR_FORMAT,
                         "%s: a mistake needs design per-state or dispatch-mailbox", file);
    char names[256] = "";
    for (const struct variant *each = variants; each != NULL; each = each->next) {
        size_t used = strlen(names);
        if (each->design == design && each->mistake[0] != '\0')
            (void)snprintf(names + used, sizeof(names) - used, " %s", each->mistake);
    }
    return error_set(error, ERROR_FORMAT, "%s: unknown mistake \"%.40s\"; this build has:%s", file,
                     mistake, names[0] != '\0' ? names : " none");
}
