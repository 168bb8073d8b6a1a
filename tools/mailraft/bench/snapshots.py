"""Large states: what a restart, a snapshot and a follower that lags cost, and those who write meanwhile."""
import gc
import mmap
import os
import re
import time

from mailraft.harness import log_events
from mailraft.bench.clusters import SMALL_FILES, Failed, Mailraft
from mailraft.bench.turns import Turns, table
from mailraft.harness.probe import Probe

VALUE = 256
INSTALLED_SECONDS = 600


def fill(cluster, leader, first, count):
    """Writes `count` keys."""
    said = Turns(cluster.build, cluster.directory, 0).run(
        cluster, cluster.servers[leader].port, "--fill", "--first", first, "--keys", count, "--value", VALUE, 64, 16, 1)
    if said["errors"]:
        raise Failed("the servers cannot be filled: " + said["said"])


def during(cluster, name, number, action):
    """What writes through the server cost while `action` runs, and its memory's peak, as a row."""
    server = cluster.servers[number]
    server.forget_memory_peak()
    before = server.memory_kib()
    cluster.ask(number, "config", "resetstat")
    gc.disable()
    try:
        with Probe([server], lambda client: client.ask("SET", "probe", b"w" * VALUE)) as probe:
            began = time.monotonic()
            action()
            seconds = time.monotonic() - began
    finally:
        gc.enable()
    if probe.errors or not probe.writes:
        raise Failed("the writer failed: %s" % ", ".join(probe.errors))
    took = sorted((done - sent) * 1000 for sent, done in probe.writes)
    status = cluster.status(number)
    pauses = ["%.2f, %.2f" % tuple(status["raft_loop_%s_us_%s" % (what, word)] / 1000
                                   for word in ("p999", "max")) for what in ("nodisk", "cpu")]
    return seconds, [name, "%.1f" % seconds, format(len(took), ","), "%.3f" % took[len(took) // 2],
                     "%.3f" % took[len(took) * 99 // 100], "%.3f" % took[len(took) * 999 // 1000],
                     "%.1f" % took[-1], *pauses, "%.0f, %.0f" % (
                         before / 1024, server.memory_kib("VmHWM") / 1024)]


def wait_for(cluster, number, key, value):
    deadline = time.monotonic() + INSTALLED_SECONDS
    while cluster.status(number).get(key, 0) < value:
        if time.monotonic() > deadline:
            raise Failed("server %d does not reach %s %d" % (number, key, value))
        time.sleep(0.02)


def restart(cluster, number):
    """Seconds until it has applied all that it had applied when it was killed, and how many entries."""
    applied = cluster.status(number)["raft_last_applied"]
    server = cluster.servers[number]
    server.kill()
    began = time.monotonic()
    server.spawn()  # start() allows only a minute for loading the snapshot
    wait_for(cluster, number, "raft_last_applied", applied)
    return time.monotonic() - began, applied


def disk_rate(directory, mib=256):
    """MiB a second that this disk takes of one file, written in order and synced at its end."""
    path, piece = os.path.join(directory, "sequential"), os.urandom(1 << 20)
    began = time.monotonic()
    file = os.open(path, os.O_CREAT | os.O_WRONLY, 0o600)
    try:
        for _ in range(mib):
            os.write(file, piece)
        os.fdatasync(file)
        return mib / (time.monotonic() - began)
    finally:
        os.close(file)
        os.unlink(path)


def touch_memory(mib):
    """Touches so much memory twice, and gives it back: seconds. A virtual machine's host may take ten times
    as long for what it gives for the first time: that is not what this measures."""
    seconds = []
    for _ in range(2):
        began = time.monotonic()
        mmap.mmap(-1, mib << 20, mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS | mmap.MAP_POPULATE).close()
        seconds.append(time.monotonic() - began)
    return seconds


def syncs(status, what):
    """How many syncs of snapshots' files there were, and their p50, p99 and longest in ms."""
    return "%d; %.2f ms, %.2f, %.2f" % (status["raft_%s_syncs" % what], *(
        status["raft_%s_sync_us_%s" % (what, word)] / 1000 for word in ("p50", "p99", "max")))


def directory_mib(*path):
    return sum(entry.stat().st_size for entry in os.scandir(os.path.join(*path))) / 1048576


def catch_up(cluster, follower, leader, first, count):
    """The follower was away while `count` entries were written. Returns the seconds from when it has
    read its own log until it has applied them, and what one client's writes cost from its start on."""
    cluster.servers[follower].kill()
    fill(cluster, leader, first, count)
    commit = cluster.status(leader)["raft_commit_index"]

    def lag():
        cluster.servers[follower].start()
        wait_for(cluster, follower, "raft_last_applied", commit)

    seconds, row = during(cluster, "a follower restarts and catches up on %s entries" % format(count, ","),
                          leader, lag)
    (recovered_ms,) = cluster.servers[follower].said(log_events.LOG_RECOVERED)
    return seconds - recovered_ms / 1000, row


def install(cluster, follower, leader):
    """Sends the leader's snapshot to a follower that was killed: (seconds, row, lines about it, MiB/s of the
    whole way)."""
    commit, lagging, memory = cluster.status(leader)["raft_commit_index"], cluster.servers[follower], []

    def lag():
        lagging.start()
        lagging.forget_memory_peak()
        memory.append(lagging.memory_kib())
        wait_for(cluster, follower, "raft_last_applied", commit)
        memory.append(lagging.memory_kib("VmHWM"))

    seconds, row = during(cluster, "a lagging follower installs the snapshot", leader, lag)
    time.sleep(5)
    memory.append(lagging.memory_kib())
    size, took, loading = lagging.said(log_events.SNAPSHOT_RECEIVED)
    rate = size / 1048576 / (took / 1000)
    return row, [
        ["from the follower's start until it has caught up", "%.1f s" % seconds],
        ["received and loaded", "%.1f s: %.0f MiB/s" % (took / 1000, rate)],
        ["of which transfer", "%.1f s" % ((took - loading) / 1000)],
        ["follower memory: at start, peak, and 5 s later",
         "%.0f MiB, %.0f, %.0f" % tuple(kib / 1024 for kib in memory)]], rate


def settings(data_mib):
    """No automatic snapshots. The log must have segments of its own for what a follower lacks, or it needs no
    snapshot."""
    return [*SMALL_FILES, "snapshot-log-bytes 1048576MiB", "snapshot-apply-time 0", "trailing-entries 0",
            "segment-bytes %dMiB" % max(min(data_mib // 16, 64), 2)]


def measure(bench):
    keys = bench.options.data * 4096
    bench.note("restart, catch-up, snapshots; the servers are filled with %d MiB" % bench.options.data)
    with bench.started(Mailraft(bench.new_directory(), bench.options.build, settings=settings(bench.options.data),
                                raftd=bench.options.raftd)) as (cluster,):
        return measure_cluster(bench, cluster, keys)


def measure_cluster(bench, cluster, keys):
    leader = cluster.leader(cluster.servers)
    follower = leader % 3 + 1
    with open("/proc/meminfo") as meminfo:
        free_mib = int(re.search(r"MemAvailable:\s+(\d+)", meminfo.read()).group(1)) // 1024
    mib = min(7 * bench.options.data, free_mib // 2)  # three servers, twice one's
    touched = touch_memory(mib)
    disk = disk_rate(bench.directory)
    part = min(1000000, keys // 4)
    fill(cluster, leader, 0, part)
    restarted, applied = restart(cluster, follower)
    caught_up, row = catch_up(cluster, follower, leader, part, part)
    rows = [row]
    peaks = [cluster.servers[number].memory_kib("VmHWM") / 1024 for number in (follower, leader)]
    cluster.servers[follower].kill()
    fill(cluster, leader, 2 * part, max(keys - 2 * part, 1000))
    rows.append(during(cluster, "no background work", leader, lambda: time.sleep(3))[1])
    rows.append(during(cluster, "the leader takes a snapshot", leader,
                       lambda: cluster.ask(leader, "raft.snapshot"))[1])
    taken = syncs(cluster.status(leader), "snapshot")
    size, took = cluster.servers[leader].said(log_events.SNAPSHOT_TAKEN)
    cluster.ask(follower % 3 + 1, "raft.snapshot")  # so that a snapshot is sent even if leadership has moved
    row, lines, installed = install(cluster, follower, leader)
    rows.append(row)
    received = syncs(cluster.status(follower), "snapshot_incoming")
    from_snapshot, _ = restart(cluster, leader)
    folder = cluster.directory, str(leader)
    return {
        "keys": keys, "rows": rows, "restart": [applied, restarted], "catch_up": [part, caught_up],
        "installed_mib_s": installed, "disk_mib_s": disk, "lines": [
            ["peak memory of the follower that caught up, and of its leader", "%.0f MiB, %.0f" % tuple(peaks)],
            ["snapshot written", "%.0f MiB, %.0f MiB/s" % (
                size / 1048576, size / 1048576 / max(took / 1000, 0.001))], *lines,
            ["sequential write and sync on this disk", "%.0f MiB/s" % disk],
            ["syncs of the written snapshot: count; p50, p99, max", taken],
            ["syncs of the received snapshot", received],
            ["restart from the snapshot", "%.1f s" % from_snapshot],
            ["log on disk afterwards", "%.0f MiB" % directory_mib(*folder, "log")],
            ["touching %d MiB of host memory: first and second pass" % mib,
             "%.1f s, %.1f s" % tuple(touched)]]}


def rate(count, seconds):
    return "%s entries in %.1f s: %s per second" % (
        format(count, ","), seconds, format(round(count / seconds), ","))


def show(found):
    print("%s keys of %d bytes. One client's write latency, the leader's memory, and pauses of its server thread "
          "excluding waits and syncs:\n" % (format(found["keys"], ","), VALUE))
    table(["while", "s", "writes", "p50 ms", "p99", "p99.9", "worst", "pauses: p99.9, longest",
           "CPU time in pauses", "memory MiB, peak"], found["rows"])
    table(["", ""], [["restart from the log alone", rate(*found["restart"])],
                     ["catch-up of a follower from the log", rate(*found["catch_up"])], *found["lines"]])
