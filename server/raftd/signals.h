/* signals.h - what each signal from outside does to raftd.
 *
 * - SIGTERM, SIGINT, SIGXCPU: stop in an orderly way; the second time at once.
 * - SIGHUP: read cluster.conf's run-time keys again.
 * - SIGUSR1: open the log file again, where there is one.
 * - SIGHUP, SIGINT: nothing, where they were ignored at the start, as nohup has it.
 * - SIGPIPE, SIGXFSZ: nothing; the write fails, and that is dealt with where it happens.
 * - SIGQUIT, SIGABRT, and what a fault raises: the end, with a core file where they are wanted.
 * - SIGKILL, SIGSTOP, SIGTSTP, SIGTTIN, SIGTTOU, SIGCONT, SIGCHLD, SIGURG, SIGWINCH: as ever.
 * - All others: nothing, and it is said. No signal ends a server without a word.
 *
 * Thread: main, but for signals_ended. */
#ifndef MAILRAFT_RAFTD_SIGNALS_H
#define MAILRAFT_RAFTD_SIGNALS_H

#include <pthread.h>
#include <signal.h>

#include "common/report.h"
#include "server/include/mailraft.h"

struct signals {
    sigset_t awaited;
    pthread_t main_thread;
    _Atomic bool ended;
    bool has_log_file;
    struct report_limit meaningless;
};

enum signal_event {
    SIGNAL_STOP,
    SIGNAL_READ_AGAIN,
    SIGNAL_OPEN_LOG,
    SIGNAL_ENDED /* no signal from outside: signals_ended was called */
};

/* Blocks what is waited for, but for SIGHUP and SIGINT where they were ignored at the start, in
 * this thread and all that it starts. */
void signals_begin(struct signals *signals);

/* Waits for one that means something; `*number` is which. Those that mean nothing are said in the
 * server's log. Blocks. */
enum signal_event signals_wait(struct signals *signals, struct mailraft *server, int *number);

/* From now on one more SIGTERM or SIGINT ends the process at once, whatever it is doing. */
void signals_release(const struct signals *signals);

/* Wakes signals_wait: the server has ended, or is to end. Thread: any. */
void signals_ended(struct signals *signals);

#endif
