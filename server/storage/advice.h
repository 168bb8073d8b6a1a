/* advice.h - what people are told to do, where several files must say it. For this room only. */
#ifndef MAILRAFT_STORAGE_ADVICE_H
#define MAILRAFT_STORAGE_ADVICE_H

#define ADVICE_LAST_COPY                                                                       \
    "If no server has an intact copy, restore a backup, or move the directory to OLD and run " \
    "raftd --force-new-cluster OLD --incomplete"

/* What is left to do where a server's directory cannot be used any more. */
#define ADVICE_BEGIN_BLANK                                                                        \
    "move the directory away, create a new one with raftd --init, start the server to replicate " \
    "the data, and restore its vote with raftctl member readmit. " ADVICE_LAST_COPY

#endif
