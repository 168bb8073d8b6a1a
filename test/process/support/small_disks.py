"""Clusters on small filesystems that a test can fill and resize."""
import ctypes
import os
import subprocess

import redis

from cluster import Case

MIB = 1024 * 1024
SETTINGS = """
segment-bytes 1MiB
message-bytes 128KiB
client-input-bytes 256KiB
max-value-bytes 64KiB
snapshot-log-bytes %s
"""
_libc = ctypes.CDLL(None, use_errno=True)


def see_mounts_alone():
    """From now on what is mounted is seen by this process and its children alone, and goes with them,
    however they end. Returns whether that can be had."""
    CLONE_NEWNS = 0x20000
    if os.geteuid() != 0 or _libc.unshare(CLONE_NEWNS) != 0:
        return False
    return subprocess.run(["mount", "--make-rprivate", "/"]).returncode == 0


def resize(servers, disk_bytes):
    for server in servers:
        subprocess.run(["mount", "-o", "remount,size=%d" % disk_bytes, server.data], check=True)


class SmallDisks(Case):
    def cluster_on_small_disks(self, size, snapshot_log_bytes="1GiB", settings=SETTINGS):
        if not see_mounts_alone():
            self.skipTest("only root can mount a small filesystem")
        cluster = self.cluster(settings=settings % snapshot_log_bytes)
        for server in cluster.servers:
            os.makedirs(server.data, exist_ok=True)
            mounted = subprocess.run(["mount", "-t", "tmpfs", "-o", "size=%d" % size, "tmpfs",
                                      server.data], capture_output=True, text=True)
            if mounted.returncode != 0:
                self.skipTest("no small filesystem can be mounted: " + mounted.stderr.strip())
            # Cleanups run last in, first out, and end_clusters before them: the servers have ended.
            self.addCleanup(subprocess.run, ["umount", "-l", server.data], check=True)
        self.addCleanup(cluster.end_all)
        return cluster

    @staticmethod
    def fill(server, left=0):
        """Takes what is left of its filesystem but so many bytes; returns the file to be removed."""
        path = os.path.join(server.data, "filler")
        with open(path, "ab", buffering=0) as file:
            try:
                while True:
                    status = os.statvfs(server.data)
                    if status.f_bavail * status.f_frsize <= left:
                        break
                    file.write(bytes(64 * 1024))
            except OSError:
                pass
        return path

    @staticmethod
    def write_until(client, what):
        """Writes until an error says that; returns what was acknowledged before."""
        done = {}
        for count in range(2000):
            key, value = "full:%d" % count, "%d" % count * 2000
            try:
                client.set(key, value)
                done[key] = value
            except redis.ResponseError as error:
                assert what in str(error), error
                return done  # a full leader hands over: until that has settled the client waits
        raise AssertionError("2000 writes, and no error")
