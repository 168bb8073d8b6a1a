/* seams.h - what the generated copy of the primer calls in place of the C library. */
#ifndef MAILRAFT_TOOLS_RAFTSIM_LIVE_PRIMER_SEAMS_H
#define MAILRAFT_TOOLS_RAFTSIM_LIVE_PRIMER_SEAMS_H

#include "primer_renamed.h" /* generated: the primer's headers, with a prefix on its names */

/* Generated: the lines that can be struck out, and the flows' static variables. Both end in NULL.
 */
extern const struct primer_switch {
    const char *place; /* "rules.c:73" */
    unsigned file, line;
} primer_switches[];
extern const struct primer_static {
    void *address;
    size_t size;
} primer_statics[];

/* The switch before each line. Records that the line is reached, and returns whether it runs. */
bool seam_line(unsigned file, unsigned line);
void seam_announce(enum state state);
void seam_progress(const struct progress *progress);
void seam_collected(const struct pile *pile);
void seam_signal(void);
long seam_random(void);
void *seam_malloc(void);
void seam_free(void *mail);
[[noreturn]] void seam_abort(const char *why);

#endif
