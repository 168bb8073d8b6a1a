"""Hosts of their own on one machine: network namespaces, each with one interface, whose packets this program
gives and takes (TUN). They have no names and leave nothing: a namespace is gone with the last process in it
and the last descriptor of it, an interface with its descriptor, however this process ends.

A thread is in one namespace at a time; what it starts begins in the same."""
import contextlib
import ctypes
import fcntl
import os
import socket
import struct

CLONE_NEWNET, CLONE_NEWIPC = 0x40000000, 0x08000000
TUNSETIFF, IFF_TUN, IFF_NO_PI = 0x400454ca, 0x0001, 0x1000
SIOCGIFFLAGS, SIOCSIFFLAGS, SIOCSIFADDR, SIOCSIFNETMASK = 0x8913, 0x8914, 0x8916, 0x891c
IFF_UP = 1
TUN = "/dev/net/tun"
INTERFACE = "net"
NETMASK = "255.255.0.0"

_libc = ctypes.CDLL(None, use_errno=True)


class Missing(Exception):
    """This machine, or this user, cannot have such hosts; says what is missing."""


def address(number):
    """Host N is 10.77.0.0 + N (1 to 65534)."""
    return "10.77.%d.%d" % divmod(number, 256)


def _call(function, *arguments):
    if function(*arguments) != 0:
        number = ctypes.get_errno()
        raise OSError(number, os.strerror(number))


def _change(request, interface, kind, data):
    """An ioctl of netdevice(7)."""
    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as any_socket:
        return fcntl.ioctl(any_socket, request, struct.pack("=16sH22s", interface.encode(), kind, data))


def _set_up(interface, is_up):
    flags = struct.unpack("=16sH22s", _change(SIOCGIFFLAGS, interface, 0, b""))[1]
    _change(SIOCSIFFLAGS, interface, flags | IFF_UP if is_up else flags & ~IFF_UP, b"")


def leave_for_new():
    """This thread is in a new namespace now, with nothing but its loopback."""
    try:
        _call(_libc.unshare, CLONE_NEWNET)
    except OSError as error:
        raise Missing("no network namespace for this user: %s. It needs root (sudo), or a user namespace "
                      "(unshare --map-root-user)" % error.strerror) from None
    _set_up("lo", True)


def leave_shared_memory() -> None:
    """Enters a new IPC namespace, so that the System V segments of killed servers disappear with the run."""
    with contextlib.suppress(OSError):
        _call(_libc.unshare, CLONE_NEWIPC)


def add_interface(number):
    """Gives the namespace of this thread the address of host N. Returns the descriptor with the packets."""
    try:
        packets = os.open(TUN, os.O_RDWR)
        fcntl.ioctl(packets, TUNSETIFF, struct.pack("=16sH22x", INTERFACE.encode(), IFF_TUN | IFF_NO_PI))
    except OSError as error:
        raise Missing("%s is missing or not accessible: %s (kernel module tun)" % (
            TUN, error.strerror)) from None
    for request, text in ((SIOCSIFADDR, address(number)), (SIOCSIFNETMASK, NETMASK)):
        _change(request, INTERFACE, socket.AF_INET, struct.pack("=H4s", 0, socket.inet_aton(text)))
    _set_up(INTERFACE, True)
    return packets


def _here():
    return os.open("/proc/thread-self/ns/net", os.O_RDONLY)


class Host:
    """`packets`: the descriptor of its interface; whoever takes it closes it."""

    def __init__(self, number):
        home = _here()
        try:
            leave_for_new()
            self.namespace = _here()
            self.packets = add_interface(number)
        finally:
            _call(_libc.setns, home, CLONE_NEWNET)
            os.close(home)

    @contextlib.contextmanager
    def inside(self):
        """This thread is there meanwhile."""
        home = _here()
        _call(_libc.setns, self.namespace, CLONE_NEWNET)
        try:
            yield
        finally:
            _call(_libc.setns, home, CLONE_NEWNET)
            os.close(home)

    def set_link(self, is_up):
        with self.inside():
            _set_up(INTERFACE, is_up)

    def close(self):
        """Ends with the processes in it."""
        os.close(self.namespace)
