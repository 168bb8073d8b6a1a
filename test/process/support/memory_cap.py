"""Starts a server with limited memory."""
import resource

from cluster import SLOW, limited
from small_disks import MIB

STACKS = 128 * MIB  # docs/specification.md states this size and the next
CAP = STACKS + 72 * MIB


def start_capped(server, cap=CAP):
    server.start(prepare=limited({resource.RLIMIT_DATA: cap} if SLOW == 1 else {}))  # sanitizers map terabytes
