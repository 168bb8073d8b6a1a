"""Windows. A job object limits a process's memory, and kills it with its children even if the grader is killed."""
from __future__ import annotations

import ctypes
import msvcrt
import os
import subprocess
import sys
from ctypes import c_int64, c_size_t, c_uint32, c_void_p
from typing import Any

assert sys.platform == "win32"

EXTENDED_LIMIT_INFORMATION, LIMIT_PROCESS_MEMORY, LIMIT_KILL_ON_JOB_CLOSE = 9, 0x100, 0x2000
PROCESS_TERMINATE, PROCESS_SET_QUOTA = 0x1, 0x100
kernel = ctypes.WinDLL("kernel32")
kernel.CreateJobObjectW.restype = kernel.OpenProcess.restype = c_void_p
jobs: dict[int, c_void_p] = {}  # by process ID


class JobLimits(ctypes.Structure):
    """JOBOBJECT_EXTENDED_LIMIT_INFORMATION"""
    _fields_ = [("time_limits", c_int64 * 2), ("flags", c_uint32), ("working_set", c_size_t * 2),
                ("processes", c_uint32), ("affinity", c_size_t), ("scheduling", c_uint32 * 2), ("io", c_int64 * 6),
                ("process_memory", c_size_t), ("job_memory", c_size_t), ("peaks", c_size_t * 2)]


def start(command: str | list[str], cpu_seconds: int, memory_bytes: int, file_bytes: int,
          **options: Any) -> subprocess.Popen[bytes]:
    """Limits only memory. If the system refuses the job, the process runs without one."""
    job = c_void_p(kernel.CreateJobObjectW(None, None))
    limits = JobLimits(flags=LIMIT_PROCESS_MEMORY | LIMIT_KILL_ON_JOB_CLOSE, process_memory=memory_bytes)
    kernel.SetInformationJobObject(job, EXTENDED_LIMIT_INFORMATION, ctypes.byref(limits), ctypes.sizeof(limits))
    process = subprocess.Popen(command, creationflags=subprocess.CREATE_NEW_PROCESS_GROUP, **options)
    handle = c_void_p(kernel.OpenProcess(PROCESS_TERMINATE | PROCESS_SET_QUOTA, False, process.pid))
    kernel.AssignProcessToJobObject(job, handle)
    kernel.CloseHandle(handle)
    jobs[process.pid] = job
    return process


def end(process: subprocess.Popen[bytes]) -> None:
    process.kill()
    kernel.CloseHandle(jobs.pop(process.pid, None))
    process.wait()


def lock(directory: str, wait: bool) -> int:
    os.makedirs(os.path.join(directory, "results"), exist_ok=True)
    descriptor = os.open(os.path.join(directory, "results", "lock"), os.O_RDWR | os.O_CREAT)
    try:
        msvcrt.locking(descriptor, msvcrt.LK_LOCK if wait else msvcrt.LK_NBLCK, 1)
    except OSError as error:
        raise BlockingIOError from error
    return descriptor


def command_line(words: list[str]) -> str:
    return subprocess.list2cmdline(words)
