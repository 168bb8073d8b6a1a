/* command.h - the command line of `raftsim explore`. */
#ifndef MAILRAFT_SIM_EXPLORE_COMMAND_H
#define MAILRAFT_SIM_EXPLORE_COMMAND_H

/* argv[0] is "explore". Returns the exit status. */
int explore_main(int argc, char **argv);

#endif
