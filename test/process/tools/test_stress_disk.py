"""The faulty disk that raftstress preloads into servers."""
import os
import sys
import unittest
from pathlib import Path

import pytest

from cluster import BUILD, Case, run
from mailraft.harness import disk

pytestmark = pytest.mark.extended

LARGE = 16 << 20

# Writes a little, then overwrites it with more than the memory limit lets the library copy.
WRITER = f"""
import ctypes, os, resource, sys
libc, fd = ctypes.CDLL(None), os.open(sys.argv[1], os.O_RDWR | os.O_CREAT)
def write(data):
    piece = (ctypes.c_size_t * 2)(ctypes.cast(data, ctypes.c_void_p).value, len(data))
    assert libc.pwritev(fd, piece, 1, ctypes.c_long(0)) == len(data)
large = b"n" * {LARGE}
write(b"old")
assert open(sys.argv[1], "rb").read() == bytes(3), "an unsynced write reached the file"
resource.setrlimit(resource.RLIMIT_DATA, ({LARGE}, {LARGE}))
write(large)
os._exit(libc.fdatasync(fd))
"""


@unittest.skipIf(disk.library(BUILD) is None, "sanitizers must be loaded first")
class FaultyDisk(Case):
    def test_a_write_without_memory_reaches_the_file_in_order(self):
        path = Path(self.directory, "file")
        faulty = disk.Disk(os.path.join(self.directory, "control"), disk.library(BUILD))
        code, text = run(sys.executable, "-c", WRITER, str(path), env={**os.environ, **faulty.environment()})
        self.assertEqual(code, 0, text)
        self.assertEqual(path.read_bytes().count(b"n"), LARGE)
        self.assertEqual(faulty.unsynced(), 0)

    def test_the_library_loads_from_a_path_with_a_space(self):
        build = Path(self.directory, "my build")
        build.symlink_to(os.path.abspath(BUILD))
        faulty = disk.Disk(os.path.join(self.directory, "control"), disk.library(build))
        code, text = run(sys.executable, "-c", WRITER, os.path.join(self.directory, "file"),
                         env={**os.environ, **faulty.environment()})
        self.assertEqual(code, 0, text)
