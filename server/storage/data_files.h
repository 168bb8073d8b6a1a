/* data_files.h - the names at the top level of a data directory (docs/formats.md).
 *
 * Add every new name to DATA_FILES. `raftcluster start --fresh` refuses to delete a directory that
 * holds any other name. */
#ifndef MAILRAFT_STORAGE_DATA_FILES_H
#define MAILRAFT_STORAGE_DATA_FILES_H

#define DATA_LOCK         "LOCK"
#define DATA_METADATA     "metadata"
#define DATA_METADATA_NEW "metadata.new"
#define DATA_MACHINE      "machine"
#define DATA_MACHINE_NEW  "machine.new"
#define DATA_STARTS       "starts"
#define DATA_PEERS        "peers"
#define DATA_DIVERGED     "diverged"
#define DATA_DISPUTED     "disputed"
#define DATA_COPIED       "copied"
#define DATA_AHEAD        "ahead-of-leader"
#define DATA_LOG          "log"
#define DATA_SNAPSHOTS    "snapshots"
#define DATA_RESCUE       "rescue" /* written by common/credentials.c, which cannot include this */

#define DATA_FILES                                                                            \
    DATA_LOCK, DATA_METADATA, DATA_METADATA_NEW, DATA_MACHINE, DATA_MACHINE_NEW, DATA_STARTS, \
        DATA_PEERS, DATA_DIVERGED, DATA_DISPUTED, DATA_COPIED, DATA_AHEAD, DATA_LOG,          \
        DATA_SNAPSHOTS, DATA_RESCUE

#endif
