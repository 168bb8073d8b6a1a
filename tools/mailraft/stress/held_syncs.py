"""Holds the sync calls of a reaper's descendants, whatever their language, with a seccomp listener.

A sync that has begun completes before a power cut, so a reply sent just before it would never be lost. While syncs are
held, a correct server acknowledges nothing new."""
import contextlib
import ctypes
import fcntl
import os
import platform
import signal
import struct
import threading
from concurrent.futures import ThreadPoolExecutor

HOLD = signal.SIGUSR1  # once this is pending in a reaper, no sync of its descendants begins
# The audit architecture, the number of seccomp, and those of fsync, fdatasync, msync, sync and syncfs.
MACHINES = {"x86_64": (0xC000003E, 317, (74, 75, 26, 162, 306)), "aarch64": (0xC00000B7, 277, (82, 83, 227, 81, 267))}
LOAD, JUMP_IF_EQUAL, RETURN = 0x20, 0x15, 0x06
NUMBER_OFFSET, ARCHITECTURE_OFFSET = 0, 4  # in struct seccomp_data
ALLOW, NOTIFY = 0x7FFF0000, 0x7FC00000
SET_MODE_FILTER, NEW_LISTENER, SPEC_ALLOW = 1, 8, 4
RECEIVE, SEND, CONTINUE = 0xC0502100, 0xC0182101, 1
NOTIFICATION_BYTES, ID_BYTES = 80, 8


def install() -> int:
    """Returns a listener for the syncs of this thread, and of what it starts. Raises OSError."""
    if platform.machine() not in MACHINES:
        raise OSError(f"the system calls of {platform.machine()} are not known")
    architecture, seccomp, syncs = MACHINES[platform.machine()]
    steps = [(LOAD, 0, 0, ARCHITECTURE_OFFSET), (JUMP_IF_EQUAL, 0, len(syncs) + 1, architecture),
             (LOAD, 0, 0, NUMBER_OFFSET), *((JUMP_IF_EQUAL, len(syncs) - at, 0, call) for at, call in enumerate(syncs)),
             (RETURN, 0, 0, ALLOW), (RETURN, 0, 0, NOTIFY)]
    code = ctypes.create_string_buffer(b"".join(struct.pack("HBBI", *step) for step in steps))
    listener: int = ctypes.CDLL(None, use_errno=True).syscall(
        seccomp, SET_MODE_FILTER, NEW_LISTENER | SPEC_ALLOW, struct.pack("HP", len(steps), ctypes.addressof(code)))
    if listener < 0:
        raise OSError(f"seccomp: {os.strerror(ctypes.get_errno())}")
    return listener


def try_out() -> None:
    """Raises OSError unless syncs can be held here. The filter ends with its thread."""
    with ThreadPoolExecutor(1) as pool:
        os.close(pool.submit(install).result())


def serve(listener: int, tally: int) -> None:
    """Starts a thread, which writes a byte to `tally` for each sync that it holds. The caller must block HOLD."""
    def answer() -> None:
        while True:
            with contextlib.suppress(OSError):  # the caller was interrupted
                call = fcntl.ioctl(listener, RECEIVE, bytes(NOTIFICATION_BYTES))
                if HOLD in signal.sigpending():
                    os.write(tally, b".")
                else:
                    fcntl.ioctl(listener, SEND, call[:ID_BYTES] + struct.pack("qiI", 0, 0, CONTINUE))

    threading.Thread(target=answer, daemon=True).start()
