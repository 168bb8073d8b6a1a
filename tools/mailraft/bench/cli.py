"""raftbench - Benchmark new mailraft clusters on this host, and print the results as Markdown.

Three servers of each design take turns with a no-consensus baseline ("bound"), one redis-server with
"appendfsync always", and three etcd servers. All get the same load and sync every write to the same disk.
Compare ratios within one run; absolute rates vary. Run `tools/setup bench` first.

examples:
  raftbench --only small
  raftbench --only loads --versus ../old/build/release"""
import argparse
import contextlib
import json
import os
import platform
import resource
import shutil
import signal
import sys
import tempfile
import time
from functools import partial

from mailraft.bench import applications, clusters, costs, fail_over, hostile, idle, loads, networks, reference
from mailraft.bench import blocks, everyday, faults, memory, recovery, regression, replicated, scale, secure
from mailraft.bench import disks, groups, large_values, locks, sentinel, snapshots, tails, targets, verdicts
from mailraft.bench import fault_regression, gateway, library, per_machine, round_trips, scripts, sweep, sweep_memory
from mailraft.harness import BUILD, INSTALLED, inputs, open_standard_streams, progress, release

# How it is measured and shown, in this order; by itself only what is marked so.
PARTS = {
    "idle": (idle.measure, idle.show, True),
    "loads": (loads.all_loads, loads.show, True),
    "leases": (loads.leases, loads.show, True),
    "disks": (disks.measure, disks.show, True),
    "disk-targets": (disks.measure_targets, disks.show_targets, False),
    "tails": (tails.measure, tails.show, True),
    "kills": (fail_over.measure, fail_over.show, True),
    "snapshots": (snapshots.measure, snapshots.show, True),
    "scale": (scale.measure, scale.show, True),
    "footprint": (scale.footprint, scale.show_footprint, False),
    "sentinel": (sentinel.measure, sentinel.show, False),
    "gateway": (gateway.measure, gateway.show, False),
    "quick": (reference.measure, reference.show, False),
    "small": (loads.small, loads.show, False),
    "headline": (loads.headline, loads.show, False),
    "everyday": (everyday.measure, partial(blocks.show, "everyday"), False),
    "scripts": (scripts.measure, blocks.show_scripts, False),
    "library": (library.measure, blocks.show_library, False),
    "replicated": (replicated.measure, partial(blocks.show, "replicated"), False),
    "zones": (partial(replicated.measure, in_zones=True), partial(blocks.show, "zones"), False),
    "sustained": (replicated.measure_sustained, blocks.show_sustained, False),
    "sustained-zones": (partial(replicated.measure_sustained, in_zones=True), blocks.show_sustained, False),
    "per-machine": (per_machine.measure, partial(blocks.show, "per-machine"), False),
    "round-trips": (round_trips.measure, blocks.show_round_trips, False),
    "designs": (loads.designs, loads.show, False),
    "recovery": (recovery.measure, recovery.show, False),
    "memory": (memory.measure, memory.show, False),
    "faults": (faults.measure, faults.show, False),
    "power": (faults.measure_power, blocks.show_power, False),
    "multiplexed": (applications.measure_multiplexed, applications.show, False),
    "leader": (applications.measure_leader, applications.show, False),
    "bound": (loads.bounds, loads.show, False),
    "costs": (costs.measure, costs.show, False),
    "networks": (networks.measure, networks.show, False),
    "secure": (secure.measure, secure.show, False),
    "locks": (locks.measure, locks.show, False),
    "regression": (regression.measure, regression.show, False),
    "fault-regression": (fault_regression.measure, fault_regression.show, False),
    "groups": (groups.measure, groups.show, False),
    "sweep": (sweep.measure, sweep.show, False),
    "sweep-memory": (sweep_memory.measure, sweep_memory.show, False),
    "large-values": (large_values.measure, large_values.show, False),
    "adversaries": (hostile.measure, hostile.show, False),
}


class Bench:
    """What all parts are given."""

    def __init__(self, options, directory):
        self.options, self.directory = options, directory
        self.failed = False  # what was measured is worse than it may be

    def note(self, sentence):
        """For whoever waits: what goes on, beside the tables."""
        progress.draw("")
        print("raftbench: " + sentence, file=sys.stderr, flush=True)

    def new_directory(self):
        return tempfile.mkdtemp(dir=self.directory)

    @contextlib.contextmanager
    def started(self, *contenders):
        """They run, and end with the block, and their files are gone."""
        try:
            for contender in contenders:
                contender.start()
            yield contenders
        finally:
            for contender in contenders:
                contender.end()
            for entry in os.scandir(self.directory):
                shutil.rmtree(entry.path) if entry.is_dir() else os.unlink(entry.path)


def read_options():
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    release.add_version_option(parser)
    target = parser.add_argument_group("what to measure")
    sizing = parser.add_argument_group("duration and size")
    output = parser.add_argument_group("output")
    target.add_argument("--build", default=BUILD,
                        help="directory of raftd and raftctl (default: build/release)")
    target.add_argument("--versus", metavar="BUILD",
                        help="include the servers of another build in the load benchmarks")
    target.add_argument("--directory", default="." if INSTALLED else os.path.dirname(BUILD),
                        help="data directory, on the disk to measure (default: build; if installed: .)")
    target.add_argument("--only", choices=list(PARTS), action="append",
                        help="run only this part; repeatable. headline: SET and GET against Redis and etcd; faults: "
                             "writes lost here, in etcd and in Redis with Sentinel (needs root); power: the same, when "
                             "all hosts lose power; recovery: restart, "
                             "catch-up and snapshots; memory: bytes per key; everyday: messages, jobs and large "
                             "replies; scripts: Lua scripts and BullMQ; library: libmailraft against libraft; "
                             "sweep, sweep-memory: the CPU time of every command, and the memory of each type, "
                             "against Redis; "
                             "replicated: against Redis with two replicas and WAITAOF; zones: the "
                             "same, 1 ms apart; sustained, sustained-zones: the same, through snapshots; "
                             "small: writes of one design; bound: variants of the "
                             "baseline; disks: 1 ms and 5 ms syncs; disk-targets: slow and stopped disks, with "
                             "--versus; multiplexed: writes and reads on one connection; leader: the leader's CPU "
                             "per command; per-machine: the busiest server's; round-trips: of each command, and the "
                             "rate of local reads; secure: cost of TLS, ACLs and metrics; "
                             "gateway: raftgate against HAProxy and direct clients; "
                             "regression: the headline, everyday and pipelined loads, with "
                             "--versus; fault-regression: jobs lost and the longest pause in a restart, a crash and an "
                             "outage, with --versus; quick: fail if a design is a fifth slower than --versus, or than --keep recorded")
    target.add_argument("--command", metavar="PATTERN", action="append",
                        help="limit sweep and sweep-memory to these commands, such as get, 'pf*' or @list; repeatable")
    sizing.add_argument("--rounds", "--runs", type=int, default=3,
                        help="rounds per load and server; medians are reported (default: 3)")
    sizing.add_argument("--seconds", type=float, default=0.7,
                        help="duration of each load, after 0.2 s of warm-up (default: 0.7)")
    sizing.add_argument("--divide", type=int, default=1, help="shorten each load by this factor, to 0.05 s at least")
    target.add_argument("--design", choices=clusters.DESIGNS, help="measure only this design")
    sizing.add_argument("--kills", type=int, default=50,
                        help="leader kills for per-state; other designs get a fifth (default: 50)")
    sizing.add_argument("--idle", type=int, default=10, help="seconds to measure idle CPU for")
    sizing.add_argument("--connections", type=int, default=10000, help="idle client connections")
    sizing.add_argument("--data", type=int, default=1024, help="MiB of values for snapshots and recovery (default 1024)")
    sizing.add_argument("--keys", type=int, default=10000000,
                        help="maximum keys for scale, replicated, zones and sustained; memory stores a tenth "
                             "(default: 10,000,000; needs 5 GB of memory, 4 GB of disk)")
    sizing.add_argument("--elements", type=int, default=10000000,
                        help="elements in the key of large-values (default: 10,000,000)")
    target.add_argument("--type", choices=list(large_values.TYPES), action="append",
                        help="data type for large-values; repeatable (default: list and zset)")
    sizing.add_argument("--sustain", type=int, default=120, help="seconds of the sustained load (default: 120)")
    sizing.add_argument("--attack", type=int, default=20, help="seconds of adversaries (default 20)")
    sizing.add_argument("--fault-seconds", type=int, default=10, help="duration of each fault in faults (default: 10)")
    output.add_argument("--keep", action="store_true",
                        help="save the results of quick as its reference, raftbench-reference.json in build "
                             "(if installed: .)")
    output.add_argument("--fail-if-slower", action="store_true",
                        help="regression: fail if a load is below 0.9 of the other build")
    output.add_argument("--json", metavar="FILE", help="merge the results into this JSON file")
    parser.add_argument("raftd", nargs="*", metavar="-- RAFTD-OPTION", help="more options for raftd")
    options = parser.parse_args()
    # A design among raftd's options must also select the rows, or all three would show that one.
    for_raftd = argparse.ArgumentParser(add_help=False, allow_abbrev=False)
    for_raftd.add_argument("--design", choices=clusters.DESIGNS)
    options, options.raftd = for_raftd.parse_known_args(options.raftd, options)
    if options.divide < 1 or options.rounds < 1:
        parser.error("--divide and --rounds must be at least 1")
    if options.elements < 1:
        parser.error("--elements must be at least 1")
    if options.sustain < 1:
        parser.error("--sustain must be at least 1")
    if options.fault_seconds < 1:
        parser.error("--fault-seconds must be at least 1")
    for path in [options.directory] + ([os.path.dirname(reference.FILE)] if options.keep else []):
        if not os.access(path, os.W_OK):
            parser.error("cannot write to %s; see --directory and --keep" % path)
    options.seconds = max(options.seconds / options.divide, min(options.seconds, 0.05))
    if options.design:
        clusters.DESIGNS[:] = [options.design]
        targets.DESIGN = options.design
    return options


def measure(bench):
    """{part: what it found}; a part that fails is said, and the others go on."""
    print("%s, %d cores, Linux %s; values of 256 bytes unless stated, medians\n" % (
        time.strftime("%Y-%m-%d"), os.cpu_count(), platform.release()))
    found = {}
    for name, (part, show, _) in PARTS.items():
        if name in bench.options.only:
            try:
                found[name] = part(bench)
            except clusters.Failed as failed:
                bench.note("%s: %s" % (name, failed))
                bench.failed = True
                continue
            show(found[name])
    verdicts.show(found)
    return found


def earlier_results(path):
    try:
        return inputs.read_object(path) if path and os.path.exists(path) else {}
    except (inputs.BadInput, OSError) as error:
        sys.exit("raftbench: --json: %s" % error)


def keep(options, found):
    """Puts the parts into the file; others that are there stay."""
    kept = earlier_results(options.json)
    kept.update({"when": time.strftime("%Y-%m-%d %H:%M:%S"), "cores": os.cpu_count(),
                 "kernel": platform.release(), "rounds": options.rounds, **found})
    with open(options.json, "w") as file:
        json.dump(kept, file, indent=1)


def main():
    options = read_options()
    earlier_results(options.json)  # fail before measuring
    options.only = options.only or [name for name, (_, _, always) in PARTS.items() if always]
    missing = clusters.missing(options.build, options.only)
    if missing:
        sys.exit("raftbench: there is no %s: tools/setup bench installs and builds it" % ", ".join(missing))
    for program in ("raftd", "raftctl") if options.versus else ():
        if not os.path.exists(path := os.path.join(options.versus, program)):
            sys.exit("raftbench: --versus: %s is missing; run make in that checkout, and name its build/release" % path)
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard, hard))
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # the servers end, and their data goes
    directory = tempfile.mkdtemp(prefix="raftbench-", dir=options.directory)
    try:
        bench = Bench(options, directory)
        found = measure(bench)
    finally:
        shutil.rmtree(directory, ignore_errors=True)
    if options.json:
        keep(options, found)
    sys.exit(1 if bench.failed else 0)


def launch():
    open_standard_streams()
    main()
