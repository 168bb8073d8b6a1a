/* partitions.h - raftsim partitions: the command line, the sweep and its report. */
#ifndef MAILRAFT_SIM_PARTITIONS_H
#define MAILRAFT_SIM_PARTITIONS_H

/* Returns the exit status. */
int partitions_main(int argc, char **argv);

#endif
