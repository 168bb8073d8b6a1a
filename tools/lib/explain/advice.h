/* advice.h - the operator's next step for each finding, and the runbook that describes it. */
#ifndef MAILRAFT_TOOLS_EXPLAIN_ADVICE_H
#define MAILRAFT_TOOLS_EXPLAIN_ADVICE_H

#include "tools/lib/explain/reasons.h"

struct advice {
    const char *step;
    const char *runbook; /* a page of the manual, with an anchor */
};

/* NULL if the reason calls for no action. */
const struct advice *advice_for_reason(const struct reason *reason);

/* For the text of a failed connection; NULL unless a TLS option cures it. */
const struct advice *advice_for_tls(const char *refusal);

/* The reason's own step, or else the general one; "" if it calls for no action. */
const char *advice_step(const struct reason *reason);

/* Prints one line for each distinct next step. */
void advice_print(const struct reasons *reasons);

#endif
