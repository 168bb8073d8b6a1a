"""Power loss as a fault, for a target in any language: its hosts' disks keep only what was synced."""
import contextlib
import glob
import os
import signal
import stat
import time
from pathlib import Path
from typing import Any

from mailraft.harness.patience import NotSetUp
from mailraft.stress import interrupts, recovery
from mailraft.stress.nemesis import Nemesis, numbers

LIMITS = ("What power loss cannot show",
          "Each {data} is an ext4 file system, which is shut down without a flush. Three mistakes survive that:\n"
          "- a missing sync of a directory, because ext4 commits a new name along with the file;\n"
          "- direct I/O without a sync, because the device has no volatile cache;\n"
          "- relying on atomic writes, because no sector is torn.\n"
          "Before a cut, fsync, fdatasync, msync, sync and syncfs are held, so that a reply sent before them shows.\n"
          "Not held are writes with O_SYNC, O_DSYNC or RWF_DSYNC, and syncs through io_uring or Linux AIO.\n"
          "Files outside {data} lose nothing.")
FINISH_SECONDS = 0.1  # for the operations that are not inserts
HEAD_START_SECONDS = 2  # at most, of the others before a leader whose syncs were not held
VOLATILE = ("/proc/", "/sys/", "/dev/", "/tmp/hsperfdata_")  # the last has the counters of every Java process


def files_outside(node: Any) -> set[str]:
    """The files off its disk that the node has open for writing, and that have changed since the setup."""
    paths = set()
    for link in (link for pid in node.pids() for link in glob.glob(f"/proc/{pid}/fd/*")):
        with contextlib.suppress(OSError):
            file = os.stat(link)
            if (stat.S_ISREG(file.st_mode) and file.st_nlink and os.lstat(link).st_mode & stat.S_IWUSR
                    and file.st_mtime_ns > node.loop_disk.synced_ns
                    and file.st_dev != os.stat(node.data).st_dev):
                paths.add(os.readlink(link))
    return {path for path in paths - {node.log_path} if not path.startswith(VOLATILE)}


def unheld_syncs(node: Any) -> set[str]:
    """The ways to sync without a sync call that the node's descriptors show."""
    kinds = set()
    for link in (link for pid in node.pids() for link in glob.glob(f"/proc/{pid}/fd/*")):
        with contextlib.suppress(OSError):
            flags = int(Path(link.replace("/fd/", "/fdinfo/")).read_text().partition("flags:")[2].split()[0], 8)
            if os.readlink(link) == "anon_inode:[io_uring]":
                kinds.add("io_uring")
            elif flags & os.O_DSYNC and os.stat(link).st_dev == os.stat(node.data).st_dev:
                kinds.add("O_SYNC or O_DSYNC")
    return kinds


class Power(Nemesis):
    """Power loss: hosts die, and their disks lose what was not synced. Only with --target, and only on request."""
    name = "power"
    networks = ("netns",)
    is_opt_in = True

    def begin(self, target: str) -> str:
        victims = self.choose(target)
        # Any one host may be a proxy or a witness, which stores nothing. The other choices include the leader.
        self.storers = self.cluster.servers if target == "one" else victims
        # A leader that waits for its own sync would hide followers that do not wait for theirs.
        is_leader_spared = self.dice.randrange(2) and len(victims) > 1
        spared = self.spared = self.cluster.leader() if is_leader_spared else None
        with interrupts.deferred():  # a server must never resume on a disk that was shut down
            self.hold([victim for victim in victims if victim is not spared])
            self.cluster.freeze(victims)
            for victim in victims:
                self.cluster.network.unplug(victim)  # a host without power closes no connection
            try:
                self.proof = self.cut(victims, spared)
            except OSError as error:
                self.cluster.doubts.append(f"the power cut failed: {error}")
                raise NotSetUp(self.cluster.doubts[-1]) from None
        return f"power loss of {target} ({numbers(victims)})"

    def hold(self, victims: list[Any]) -> None:
        self.cluster.only_inserts.set()
        try:
            time.sleep(FINISH_SECONDS)
            for victim in victims:
                victim.hold_syncs()
            self.holds = [result for victim in victims for result in victim.await_hold()]
        finally:
            self.cluster.only_inserts.clear()

    def cut(self, victims: list[Any], spared: Any) -> str | None:
        """The victims are frozen, so none can acknowledge a write or see an error of its disk."""
        disks = [victim.loop_disk for victim in victims]
        before = [disk.files() for disk in disks]
        has_changed = any(node.loop_disk.files() != node.loop_disk.synced for node in self.storers)
        outside = sorted(path for victim in victims for path in files_outside(victim))
        unheld = sorted({kind for victim in victims for kind in unheld_syncs(victim)})
        unheld += [f"the syncs of server {spared.number}"] if spared in victims else []
        untraced = sum(count for _, count in self.holds)
        unheld += [f"the syncs of {untraced} threads that cannot be traced"] if untraced else []
        processes = sum(victim.count_processes() for victim in victims)
        try:
            for disk in disks:
                disk.shut_down()
        finally:
            self.cluster.end(victims, signal.SIGKILL)
        for victim in victims:
            victim.loop_disk.remount()
            self.cluster.network.restart_host(victim)
        if outside:
            self.excuse = f"a server writes to {outside[0]}, which is outside {{data}} and so loses nothing"
        elif victims and not has_changed:
            self.excuse = "no file in {data} has changed since the setup, so there was nothing to lose"
        after = {path: size for disk in disks for path, (size, _) in disk.files().items()}
        shorter = sum(after.get(path, -1) < size for files in before for path, (size, _) in files.items())
        losses = f", {shorter} files shortened or gone" if shorter else ""  # a preallocated log keeps its size
        held = sum(count for count, _ in self.holds)
        proof = f"{processes} processes killed, {len(disks)} disks cut{losses}, {held} syncs held"
        return proof + (f" (not held: {', '.join(unheld)})" if unheld else "") if victims and not self.excuse else None

    def end(self) -> str | None:
        """If a leader that has synced everything were elected again, it would repair its followers."""
        self.cluster.network.heal()
        others = [node for node in self.cluster.servers if node is not self.spared]
        if self.spared and len(others) > 1 and self.cluster.target.fails_over:
            for node in others:
                if node.process is None:
                    node.start()
            recovery.first_write(others, self.cluster.write, HEAD_START_SECONDS)
        self.cluster.start_all()
        return self.proof
