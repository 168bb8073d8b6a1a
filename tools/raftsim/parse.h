/* parse.h - `raftsim parse`: checks a scenario and prints it as JSON. */
#ifndef MAILRAFT_RAFTSIM_PARSE_H
#define MAILRAFT_RAFTSIM_PARSE_H

/* argv[0] is "parse". Returns the exit status. */
int parse_command_main(int argc, char **argv);

#endif
