"""Holds the sync calls of a reaper's descendants, whatever their language, by tracing them just before a power cut.

A sync that has begun completes before a power cut, so a reply sent just before it would never be lost. While syncs are
held, a correct server acknowledges nothing new.

A seccomp listener would be simpler, but a signal ends the wait for it, and the sync then fails with EINTR. Only SIGKILL
ends a tracing stop."""
import contextlib
import ctypes
import os
import platform
import signal
import struct
import subprocess
import time
from collections.abc import Iterator

from mailraft.stress import process_tree

HOLD = signal.SIGUSR1  # makes a reaper call hold()
SECONDS = 0.1
VFORK_SECONDS = 2  # at most, for a child of vfork to release its parent, which cannot stop before that
# The audit architecture, and the numbers of fsync, fdatasync, msync, sync and syncfs.
MACHINES = {"x86_64": (0xC000003E, (74, 75, 26, 162, 306)), "aarch64": (0xC00000B7, (82, 83, 227, 81, 267))}
SYSCALL, SEIZE, INTERRUPT, GET_SYSCALL_INFO = 24, 0x4206, 0x4207, 0x420E
OPTIONS = 0x10001F  # TRACESYSGOOD, TRACEFORK, TRACEVFORK, TRACECLONE, TRACEEXEC and EXITKILL
EVENT_VFORK, EVENT_STOP = 2, 128
SYSCALL_STOP, AT_ENTRY = signal.SIGTRAP | 0x80, 1
SYSCALL_INFO = struct.Struct("B3xI16xQ")  # the kind of stop, the architecture and the number
LIBC = ctypes.CDLL(None, use_errno=True)


def ptrace(request: int, thread: int, address: int = 0, data: int = 0) -> None:
    if LIBC.ptrace(request, thread, ctypes.c_void_p(address), ctypes.c_void_p(data)) < 0:
        raise OSError(ctypes.get_errno(), f"ptrace: {os.strerror(ctypes.get_errno())}")


def is_at_sync(thread: int) -> bool:
    info = ctypes.create_string_buffer(SYSCALL_INFO.size)
    ptrace(GET_SYSCALL_INFO, thread, len(info), ctypes.addressof(info))
    kind, architecture, number = SYSCALL_INFO.unpack(info.raw)
    native, syncs = MACHINES[platform.machine()]
    return kind == AT_ENTRY and architecture == native and number in syncs


def try_out() -> None:
    """Raises OSError unless syncs can be held here."""
    if platform.machine() not in MACHINES:
        raise OSError(f"the system calls of {platform.machine()} are not known")
    with subprocess.Popen(["cat"], stdin=subprocess.PIPE) as child:
        try:
            ptrace(SEIZE, child.pid, 0, OPTIONS)
            ptrace(INTERRUPT, child.pid)
            os.waitpid(child.pid, 0)
            is_at_sync(child.pid)
        finally:
            child.kill()


def threads() -> Iterator[int]:
    for pid in process_tree.descendants([os.getpid()]):
        with contextlib.suppress(OSError):
            yield from map(int, os.listdir(f"/proc/{pid}/task"))


def interrupt_all() -> int:
    """Traces and stops every thread. Returns the number of living threads that cannot be traced."""
    untraced = 0
    for thread in threads():
        with contextlib.suppress(OSError):  # it may be traced already
            ptrace(SEIZE, thread, 0, OPTIONS)
        try:
            ptrace(INTERRUPT, thread)
        except OSError:
            untraced += process_tree.status(f"/proc/{thread}/stat")[:1] not in ([], [b"Z"], [b"X"])
    return untraced


def hold() -> tuple[int, int]:
    """Lets the descendants run for SECONDS, but lets no sync begin. Then stops them, until they are killed.

    Returns the numbers of held syncs and of threads that could not be traced. The caller must block SIGCHLD."""
    untraced, held, vforking = interrupt_all(), 0, set[int]()
    end = time.monotonic() + SECONDS
    with contextlib.suppress(ChildProcessError):
        while (left := end + VFORK_SECONDS * bool(vforking) - time.monotonic()) > 0:
            thread, status = os.waitpid(-1, os.WNOHANG)
            if not thread:
                signal.sigtimedwait({signal.SIGCHLD}, left)
                continue
            vforking.discard(thread)
            number, event = os.WSTOPSIG(status), status >> 16
            if not os.WIFSTOPPED(status) or (event == EVENT_STOP and number != signal.SIGTRAP):
                continue  # it has exited, or a signal has stopped it
            with contextlib.suppress(ProcessLookupError):
                if number == SYSCALL_STOP and is_at_sync(thread):
                    held += 1
                    continue
                ptrace(SYSCALL, thread, 0, 0 if event or number == SYSCALL_STOP else number)
                vforking |= {thread} if event == EVENT_VFORK else set()
    interrupt_all()
    return held, untraced
