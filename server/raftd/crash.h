/* crash.h - what a server leaves behind that fails: where it was, and nobody's keys and values.
 *
 * A core file with all memory would have the whole store in it, and passwords. So it has none of
 * what the program has written: it says which code ran, with which registers, and in which files.
 * Where each call came from goes to standard error instead, as addresses for addr2line.
 *
 * Thread: main's, before there are others. */
#ifndef MAILRAFT_RAFTD_CRASH_H
#define MAILRAFT_RAFTD_CRASH_H

/* `full_core`: a core file is to have all memory, as the kernel makes it without us. */
void crash_begin(bool full_core);

#endif
