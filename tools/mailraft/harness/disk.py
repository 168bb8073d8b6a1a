"""The disk of one server, as disk.c plays it: it forgets what was not synced when the process is killed, and
fails, waits or stands still when it is told to."""
import mmap
import os
import struct

from mailraft.harness.preload import preload

LAYOUT = "=6IQ"  # struct control
FAILED = 74  # the exit status of a server whose disk has failed
NOTHING = {"sync_errno": 0, "write_errno": 0, "read_errno": 0, "slow_ms": 0, "stalled": 0}


def library(build):
    """What is loaded into servers of this build, or None: sanitizers want to be loaded first."""
    return None if os.path.basename(build) in ("asan", "tsan") else os.path.join(build, "disk.so")


class Disk:
    def __init__(self, path, library):
        self.library, self.path = library, path
        with open(path, "w+b") as file:
            file.truncate(struct.calcsize(LAYOUT))
            self.control = mmap.mmap(file.fileno(), struct.calcsize(LAYOUT))

    def environment(self):
        """For a process that is to have this disk."""
        return {**preload(self.library), "DISK_CONTROL": self.path}

    def order(self, **orders):
        """From now on this happens, and nothing else: sync_errno, write_errno, read_errno, slow_ms,
        stalled."""
        for place, value in enumerate({**NOTHING, **orders}.values()):
            struct.pack_into("=I", self.control, 4 * place, value)

    def stands_still(self):
        """A server that has it neither ends nor starts."""
        return struct.unpack(LAYOUT, self.control)[list(NOTHING).index("stalled")] != 0

    def disturbed(self):
        """Calls that have failed or waited since the beginning."""
        return struct.unpack(LAYOUT, self.control)[5]

    def unsynced(self):
        """Bytes that are lost if the process is killed now; or that were, if it is dead."""
        return struct.unpack(LAYOUT, self.control)[6]
