/* log.h - `raftctl log`: entries of a running server, a line each. */
#ifndef MAILRAFT_TOOLS_RAFTCTL_LOG_H
#define MAILRAFT_TOOLS_RAFTCTL_LOG_H

#include "tools/raftctl/ask.h"

/* Indexes of entries; 0: not said. */
struct log_range {
    u64 first;
    u64 last;
};

/* A position in the log, by index or by date. */
struct log_point {
    const char *text; /* as given; NULL: none was */
    u64 index;        /* 0: it is a date */
    u64 date_ms;
};

/* "17..20", "17..", "..20". Returns false when it is none. */
bool log_parse_range(const char *text, struct log_range *range);

#endif
