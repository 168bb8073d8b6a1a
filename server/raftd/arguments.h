/* arguments.h - what raftd's command line may say, and --help about it.
 *
 * Thread: main, before anything runs. */
#ifndef MAILRAFT_RAFTD_ARGUMENTS_H
#define MAILRAFT_RAFTD_ARGUMENTS_H

#include "common/bytes.h"
#include "common/types.h"

enum { DATA_PATH_SIZE = 4096 };

/* The texts are those of argv. NULL, 0 and false: not said. */
struct arguments {
    const char *config;
    const char *data;
    const char *join;
    const char *listen;
    const char *restore;
    const char *subtract_age; /* as given, */
    uint64_t restore_age_ms;  /* and resolved */
    const char *force_new_cluster;
    const char *trace;
    const char *log_level;
    const char *log_format;
    const char *log_file;
    u64 id;
    u32 replace;
    const char *design;
    struct buffer settings; /* lines that override the configuration file */
    bool auto_init;
    bool standalone; /* there is no configuration: one server on loopback */
    bool init;
    bool learner;
    bool voter;
    bool bootstrap;
    bool full_core; /* core files with all memory (crash.h) */
    bool allow_faults;
    bool rescue;
    unsigned consent; /* as struct mailraft_options has it */
};

/* Ends the process where they make no sense, and after --help. */
void arguments_parse(int argc, char **argv, struct arguments *arguments);

#endif
