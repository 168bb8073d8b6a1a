/* starts.c - see starts.h. */
#include "tools/raftsim/explore/starts.h"

#define ELECTED "elect 1\nset k first\nrun 300ms\n"

/* Small, so that one bulk write fills segments and causes a compaction, and so that catching up
 * takes several messages. */
const char start_options[] = "option segment-bytes 16KiB\n"
                             "option snapshot-log-bytes 8KiB\n"
                             "option message-entries 2\n";

const struct start explore_starts[STARTS] = {
    {"1", "one standalone server", "cluster 1\nspares 2\nfounded standalone\n", ELECTED, false},
    {"3", "three servers", "cluster 3\nspares 1\n", ELECTED, false},
    {"5", "five servers", "cluster 5\nspares 1\n", ELECTED, false},
    {"grown", "one server that has grown to three", "cluster 1\nspares 3\n",
     ELECTED "member add 2\n"
             "until expect members 1,2 within 3s\n"
             "member add 3\n"
             "until expect members 1,2,3 within 3s\n"
             "run 300ms\n",
     false},
    {"new", "three servers, of which one has not started yet", "cluster 3\nspares 1\nfounded now\n",
     "kill 3\nrun 1s\n", false},
    {"old", "three servers of feature level 8", "cluster 3\nspares 1\n", ELECTED, true},
    {"slow", "three servers whose election timeout outlasts several moves",
     "cluster 3\nspares 1\nelection-timeout 8s..9s\nheartbeat 300ms\n", "run 100ms\n" ELECTED,
     false},
    {"small", "three servers on small disks, which one bulk write takes above the quota",
     "cluster 3\nspares 1\n",
     "disk 1,2,3,4 size=108KiB\n" ELECTED "run 1s\n"
     "set bulk0 \"x\"*3500\nset bulk1 \"x\"*3500\nset bulk2 \"x\"*3500\n"
     "set bulk3 \"x\"*3500\nset bulk4 \"x\"*3500\nrun 300ms\n",
     false},
    {"shrunk", "two servers left of three; the leader was readmitted", "cluster 3\nspares 1\n",
     ELECTED "wipe 2\nrestart 2\nrun 700ms\nreadmit 2\n"
             "member remove 3\n"
             "until expect members 1,2 within 3s\n"
             "transfer 2\n"
             "until expect leader 2 within 3s\n"
             "run 700ms\n",
     false},
};
