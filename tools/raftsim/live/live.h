/* live.h - raftsim live: a simulated cluster on a page, to play with in slow motion. */
#ifndef MAILRAFT_TOOLS_RAFTSIM_LIVE_LIVE_H
#define MAILRAFT_TOOLS_RAFTSIM_LIVE_LIVE_H

/* argv[0] is "live". Serves until a signal ends the process, or returns the exit status of an
 * error. */
int live_main(int argc, char **argv);

#endif
