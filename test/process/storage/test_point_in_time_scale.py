"""Point-in-time recovery with a million keys, a million archived writes, and full disks."""
import contextlib
import json
import os
import pathlib
import re
import signal
import subprocess
import time
from typing import Any

import pytest

from cluster import BUILD, CALM, RAFTCTL, SLOW, die_with_parent, run, wait_until
from mailraft.harness import launcher
from small_disks import MIB, see_mounts_alone
from archives import SMALL_LOG, Archives, fill, sample

KEYS = 1_000_000
LOAD = os.path.join(BUILD, "load")
# Sanitizers multiply the memory of a process.
MEASURES_MEMORY = SLOW == 1


def peak_mib(pid: int) -> float:
    return float(launcher.memory_kib(pid, "VmHWM")) / 1024


@pytest.mark.nightly
class Scale(Archives):
    def write_all_keys(self, server: Any, value_bytes: int) -> None:
        code, text = run(LOAD, "--fill", "--keys", str(KEYS), "--value", str(value_bytes), str(server.port), "4", "256",
                         "1", timeout=600 * SLOW)
        self.assertEqual((code, json.loads(text)["errors"]), (0, 0), text)

    def measure(self, *words: object) -> tuple[pathlib.Path, float]:
        """Runs raftctl. Returns the file with its output, and its peak memory in MiB."""
        output = self.top / "output"
        peak, began = 0.0, time.monotonic()
        with output.open("w") as file, subprocess.Popen([RAFTCTL, *map(str, words)], stdout=file,
                                                        preexec_fn=die_with_parent) as process:
            while not (ended := os.wait4(process.pid, os.WNOHANG))[0]:
                with contextlib.suppress(StopIteration):  # it has just exited
                    peak = peak_mib(process.pid)
                time.sleep(0.01)
        self.assertEqual(ended[1], 0)
        print(f"measured: {' '.join(map(str, words))}: {time.monotonic() - began:.1f} s, "
              f"{ended[2].ru_utime + ended[2].ru_stime:.1f} s of CPU, {peak:.0f} MiB")
        return output, peak

    def measure_recovery(self, expected: tuple[int, int]) -> float:
        output, peak = self.measure("backup", "--force", "--from", self.archive, "--through", expected[0], self.output)
        self.assertRegex(output.read_text(), f"through entry {expected[0]}, \\d+ keys, digest {expected[1]:016x}")
        return peak

    def assert_memory(self, mib: float, limit_mib: float) -> None:
        if MEASURES_MEMORY:
            self.assertLess(mib, limit_mib)

    def test_a_million_keys_and_an_archiver_that_is_a_million_writes_behind(self) -> None:
        cluster = self.cluster(1, CALM).start()
        server = cluster[1]
        self.write_all_keys(server, 16)
        archiver = self.follow(cluster)
        first = self.archived(server)
        print(f"measured: the archiver with its first base: {peak_mib(archiver.pid):.0f} MiB")
        archiver.kill()
        archiver.wait()

        self.write_all_keys(server, 32)
        before = sample(server)
        server.client().execute_command("RAFT.SNAPSHOT")
        data_mib = peak_mib(server.popen.pid)
        server.client().flushall()
        began = time.monotonic()
        archiver = self.follow(cluster)
        last = self.archived(server)
        wait_until("the second base", lambda: len(self.bases()) == 2)
        print(f"measured: catching up: {time.monotonic() - began:.1f} s, {peak_mib(archiver.pid):.0f} MiB; "
              f"the server: {data_mib:.0f} MiB")
        self.assert_memory(peak_mib(archiver.pid), 32)
        self.assertNotIn("gap in", self.printed())

        output, peak = self.measure("writes", self.archive, f"{first[0] + 1}..{last[0]}")
        lines = output.read_text().splitlines()
        self.assertEqual(len(lines), KEYS + 2)
        self.assert_memory(peak, 32)
        index, flushed_at, *_, command = lines[-2].split()
        self.assertEqual(command, "flushall")
        # Each query dates entries by the marks that it reads, and merges those within 20 ms.
        output, peak = self.measure("writes", self.archive, "--around", flushed_at, "--window", "50ms")
        self.assertRegex(output.read_text(), rf"(?m)^{index} \S+ db 0 flushall$")
        self.assert_memory(peak, 32)
        output, peak = self.measure("backup", "--verify", self.archive)
        self.assertEqual(len(re.findall("recoverable", output.read_text())), 1)
        self.assert_memory(peak, data_mib)
        self.assert_memory(self.measure_recovery(before), data_mib)
        self.assertIn(f"{KEYS + 1} keys", run(RAFTCTL, "backup", "--verify", self.output)[1])

    def test_replay_frees_the_values_that_it_replaces(self) -> None:
        cluster = self.cluster(1, CALM).start()
        client = cluster[1].client()
        client.sadd("source", *range(20000))
        client.sadd("other", *range(20000))
        self.follow(cluster)
        for _ in range(150):
            client.sinterstore("copy", "source", "other")
        self.assert_memory(self.measure_recovery(self.archived(cluster[1])), 32)


@pytest.mark.nightly
class FullArchive(Archives):
    def mount(self, path: pathlib.Path, size: int) -> None:
        if not see_mounts_alone():
            self.skipTest("only root can mount a small filesystem")
        subprocess.run(["mount", "-t", "tmpfs", "-o", f"size={size}", "tmpfs", path], check=True)
        self.addCleanup(subprocess.run, ["umount", "-l", path], check=True)

    def test_a_disk_that_stays_full_through_a_gap_and_a_restart(self) -> None:
        self.mount(self.archive, MIB)
        cluster = self.cluster(1, SMALL_LOG).start()
        server = cluster[1]
        archiver = self.follow(cluster, "--every", "1s")
        early = self.archived(server)
        fill(server, 2048)
        wait_until("the report", lambda: "No space left" in self.printed())
        fill(server, 12 * 1024)
        server.client().execute_command("RAFT.SNAPSHOT")
        wait_until("the gap", lambda: "gap in" in self.printed())
        self.assert_recovers(early)
        self.assertIsNone(archiver.poll())

        archiver.send_signal(signal.SIGKILL)
        archiver.wait()
        archiver = self.follow(cluster, "--every", "1s")
        self.assertNotEqual(archiver.wait(60 * SLOW), 0, "a first attempt that fails ends the command")
        subprocess.run(["mount", "-o", f"remount,size={64 * MIB}", self.archive], check=True)
        self.follow(cluster, "--every", "1s")
        last = self.archived(server)
        wait_until("a base after the gap", lambda: self.ranges()[-1][1] >= last[0])
        self.assert_recovers(early, last)
        self.assertEqual(run(RAFTCTL, "backup", "--verify", self.archive)[0], 0)

    def test_a_recovery_that_does_not_fit_leaves_no_file(self) -> None:
        small = self.top / "small"
        small.mkdir()
        self.mount(small, 16 * 1024)
        cluster = self.cluster(1).start()
        self.follow(cluster)
        fill(cluster[1], 32)
        self.archived(cluster[1])
        self.output = small / "recovered.snap"
        self.assert_fails(self.recover(), 74, "No space left")
        self.assertEqual(list(small.iterdir()), [])
