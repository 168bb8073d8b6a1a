"""A host's data directory as an ext4 file system on a loop device, which can lose what was not synced.

The mounts exist only in this process's mount namespace, and a device detaches itself after its last use. So the kernel
removes both, however the run ends."""
import contextlib
import ctypes
import errno
import fcntl
import os
import shutil
import struct
import subprocess
import time
from collections.abc import Callable, Iterator

from mailraft.harness.launcher import LIBC
from mailraft.harness.patience import Patience

SIZE_BYTES = 32 << 30  # the image is sparse
CLONE_NEWNS, MS_REC, MS_SLAVE = 0x20000, 0x4000, 0x80000
LOOP_CTL_GET_FREE, LOOP_CONFIGURE, LO_FLAGS_AUTOCLEAR = 0x4C82, 0x4C0A, 4
LOOP_CONFIG = struct.Struct("=I56xI240x")  # struct loop_config: fd and info.lo_flags
EXT4_IOC_SHUTDOWN, EXT4_GOING_FLAGS_NOLOGFLUSH = 0x8004587D, 2
RELEASE_SECONDS = 10


class Missing(Exception):
    """This machine, or this user, cannot have such disks."""

    def __init__(self, problem: object) -> None:
        super().__init__(f"power loss cannot be tested here: {problem}. It needs real root, loop devices (kernel "
                         "module loop; a container must be privileged) and mkfs.ext4 (e2fsprogs)")


def call(function: str, subject: str, *arguments: object) -> None:
    if getattr(LIBC, function)(*arguments) != 0:
        raise OSError(ctypes.get_errno(), f"{function}: {os.strerror(ctypes.get_errno())}", subject)


@contextlib.contextmanager
def opened(path: str, flags: int = os.O_RDONLY) -> Iterator[int]:
    descriptor = os.open(path, flags)
    try:
        yield descriptor
    finally:
        os.close(descriptor)


def enter_mount_namespace() -> None:
    """Call before this thread starts another, or a process that must see the disks."""
    try:
        call("unshare", "mount namespace", CLONE_NEWNS)
        call("mount", "/", None, b"/", None, ctypes.c_ulong(MS_REC | MS_SLAVE), None)
    except OSError as error:
        raise Missing(error) from None


def make_image(path: str) -> None:
    program = shutil.which("mkfs.ext4", path=os.environ.get("PATH", "") + ":/usr/sbin:/sbin")
    if program is None:
        raise Missing("mkfs.ext4 is not installed")
    with open(path, "xb") as image:
        image.truncate(SIZE_BYTES)
    done = subprocess.run([program, "-q", "-m", "0", "-E", "lazy_itable_init,lazy_journal_init,nodiscard", path],
                          stdin=subprocess.DEVNULL, capture_output=True, text=True)
    if done.returncode != 0:
        raise Missing(f"mkfs.ext4 failed: {done.stderr.strip()}")


def attach(image: str) -> tuple[str, int]:
    """Returns a loop device for the image, and a descriptor that keeps it attached."""
    with opened("/dev/loop-control", os.O_RDWR) as control, opened(image, os.O_RDWR) as file:
        patience = Patience(RELEASE_SECONDS)
        while True:
            device = f"/dev/loop{fcntl.ioctl(control, LOOP_CTL_GET_FREE)}"
            with opened(device, os.O_RDWR) as descriptor:
                try:
                    fcntl.ioctl(descriptor, LOOP_CONFIGURE, LOOP_CONFIG.pack(file, LO_FLAGS_AUTOCLEAR))
                    return device, os.dup(descriptor)
                except OSError as error:
                    if error.errno != errno.EBUSY or not patience.is_left():  # EBUSY: another process took it first
                        raise


class LoopDisk:
    """The constructor raises Missing, and the methods OSError."""

    def __init__(self, image: str, directory: str) -> None:
        self.directory = directory
        self.is_usable = False
        self.synced: dict[str, tuple[int, int]] = {}  # the files after the setup
        self.synced_ns = 0  # when that was, since 1970
        try:
            make_image(image)
            self.device, self.descriptor = attach(image)
            self.mount()
            os.rmdir(os.path.join(directory, "lost+found"))  # some servers insist on an empty directory
        except OSError as error:
            raise Missing(error) from None

    def mount(self) -> None:
        call("mount", self.device, os.fsencode(self.device), os.fsencode(self.directory), b"ext4", ctypes.c_ulong(0),
             b"noinit_itable")
        self.is_usable = True

    @contextlib.contextmanager
    def root(self) -> Iterator[int]:
        """A descriptor that is certainly of this disk: shutting down another file system would stop the machine."""
        with opened(self.directory, os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW) as root:
            if os.fstat(root).st_dev != os.fstat(self.descriptor).st_rdev:
                raise OSError(f"{self.directory} is no longer the mount point of {self.device}")
            yield root

    def files(self) -> dict[str, tuple[int, int]]:
        """The size and the modification time of each file."""
        found = {}
        for folder, _, names in os.walk(self.directory):
            for path in (os.path.join(folder, name) for name in names):
                with contextlib.suppress(FileNotFoundError):
                    status = os.lstat(path)
                    found[path] = status.st_size, status.st_mtime_ns
        return found

    def sync(self) -> None:
        with self.root() as root:
            call("syncfs", self.directory, root)
        self.synced, self.synced_ns = self.files(), time.time_ns()

    def shut_down(self) -> None:
        """From now on nothing reaches the device, neither cached data nor the journal's open transaction."""
        with self.root() as root:
            self.is_usable = False
            fcntl.ioctl(root, EXT4_IOC_SHUTDOWN, struct.pack("I", EXT4_GOING_FLAGS_NOLOGFLUSH))
            try:
                os.close(os.open(".", os.O_TMPFILE | os.O_WRONLY, dir_fd=root))
            except OSError:
                return
        raise OSError(f"{self.directory} accepts writes after its shutdown")

    def remount(self) -> None:
        """Replays the journal, as a boot does. Call once the host's processes have exited."""
        self.when_free(lambda: call("umount", self.directory, os.fsencode(self.directory)))
        os.rmdir(self.directory)  # also unmounts it in the namespaces that other hosts' sandboxes have copied
        os.mkdir(self.directory)
        # While the old file system exists anywhere, a mount would only attach it again.
        self.when_free(lambda: os.close(os.open(self.device, os.O_RDONLY | os.O_EXCL)))
        self.mount()

    def when_free(self, step: Callable[[], None]) -> None:
        patience = Patience(RELEASE_SECONDS)
        while True:
            try:
                return step()
            except OSError as error:
                if error.errno != errno.EBUSY:
                    raise
                if not patience.is_left():
                    raise OSError(f"{self.directory} is in use by the adapter or by another host") from None
