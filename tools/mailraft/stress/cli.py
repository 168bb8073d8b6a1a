"""raftstress - Test real servers under load and faults, and check the cluster's guarantees.

examples:
  raftstress run --servers 5 --seconds 60
  raftstress run --nemesis partition,kill:leader --out report
  raftstress run --cluster cluster.conf --allow-kill
  raftstress run --gateway
  raftstress run --target etcd
  raftstress new-target my-system
  raftstress partitions --out partitions
  raftstress overload --seed 7
  raftstress compare --out comparison"""
import argparse
import math
import os
import random
import re
import shlex
import shutil
import signal
import sys
import traceback
from pathlib import Path

from mailraft.harness import BUILD, inputs, open_standard_streams, release
from mailraft.stress import (attach, compare, hosts, loop_disk, nemeses, network, pauses, play, report, run, servers,
                             summary, systems, target_file, target_run, workloads)
from mailraft.stress.adapters import new_target, processes, target as adapted
from mailraft.stress.adapters.run import AdapterRun
from mailraft.stress.gateway_run import GatewayRun
from mailraft.stress.messages.run import QueueRun
from mailraft.stress.messages.target import Queue
from mailraft.stress.overload import command as overload, plan as overload_plan
from mailraft.stress.partitions import patterns, probes, sweep
from mailraft.stress.transactions import run as transactions

EXIT = {run.KEPT: 0, run.BROKEN: 1, run.UNCLEAR: 2}
EXIT_USAGE, EXIT_FORMAT, EXIT_MISSING, EXIT_INTERNAL, EXIT_NOT_SAVED = 64, 65, 66, 70, 73

# Defaults without and with --target. Other systems need longer to detect a failure.
DEFAULTS = {"servers": (5, 3), "network": ("inside", "netns"), "interval": (1.0, 10.0), "rate": (2000, 200),
            "least": (100, 20), "progress": (None, 30.0)}
TARGET_FAULTS = "partition:leader,kill:leader,pause:leader,stall:leader"
TARGET_HELP = "%s, or a target file (see raftstress new-target)" % ", ".join(systems.ALL)
EVIDENCE_BYTES_MAX = 16 << 20  # of a file of a system with an adapter: some preallocate gigabytes

EPILOG = """Each fault lasts one interval and is followed by half an interval of rest. Select faults with --nemesis,
such as "kill,pause:leader". By default all but power are used in turn:
%s
A partition's target may also be a pattern's name from "raftstress partitions --list", such as partition:3/1-2,1-3.

Exit status: 0 all guarantees held; 1 a violation was found, and the evidence is kept; 2 inconclusive (a fault
could not be set up or had no effect, a check could not be decided, or the cluster did not work before the
faults, or an adapter failed); 64 usage error; 65 invalid input file; 66 missing program, file, network support or
loop device; 69 the --cluster is unhealthy; 70 internal error; 73 no violation, but the report could not be saved."""


class Parser(argparse.ArgumentParser):
    def error(self, message):
        self.print_usage(sys.stderr)
        self.exit(EXIT_USAGE, "%s: %s\n" % (self.prog, message))


def seconds(text):
    """5, 5s, 500ms or 2m."""
    for unit, factor in (("ms", 0.001), ("s", 1), ("m", 60), ("", 1)):
        if text.endswith(unit):
            value = float(text[:len(text) - len(unit)]) * factor
            if not 0 < value < math.inf:
                raise ValueError
            return value


def count(text):
    if int(text) < 1:
        raise ValueError
    return int(text)


def election_timeout(text):
    """In milliseconds. Every built-in target accepts this range."""
    if not 0.1 <= seconds(text) <= 20:
        raise argparse.ArgumentTypeError("expected 100ms to 20s")
    return round(1000 * seconds(text))


def setting(text):
    if not text.split() or "\n" in text:
        raise argparse.ArgumentTypeError('expected "KEY VALUE"')
    return text


def output_directory(text):
    """Checked before the run, which may take hours."""
    existing = os.path.abspath(text)
    while not os.path.lexists(existing):
        existing = os.path.dirname(existing)
    if not (os.path.isdir(existing) and os.access(existing, os.W_OK)):
        raise argparse.ArgumentTypeError("%s is not a writable directory" % existing)
    return text


def output_file(text):
    if os.path.isdir(text):
        raise argparse.ArgumentTypeError("%s is a directory" % text)
    if not os.access(text, os.W_OK):
        output_directory(os.path.dirname(text))
    return text


def workload_names(text):
    names = [] if text == "none" else list(dict.fromkeys(text.split(",")))
    for name in names:
        if name not in workloads.ALL:
            raise argparse.ArgumentTypeError('unknown workload "%s"; choose from %s, or none' % (
                name, ", ".join(workloads.ALL)))
    return names


def add_run(commands):
    """What is chosen for a run, and stands in the file of a scenario."""
    one = commands.add_parser(
        "run", help="inject faults into a new or existing cluster, heal it and check it",
        description="Inject faults into a cluster under load, then heal it and check its guarantees.",
        formatter_class=argparse.RawDescriptionHelpFormatter,
        epilog=EPILOG % "\n".join("  %-10s %s" % (name, kind.__doc__) for name, kind in
                                  nemeses.ALL.items()))
    add = one.add_argument_group("cluster").add_argument
    add("--cluster", metavar="FILE",
        help="test the running cluster with this configuration file, and undo all faults afterwards; network faults "
             "need servers started with --allow-faults")
    add("--allow-kill", action="store_true",
        help="with --cluster: also kill, pause and restart servers; all must run on this host")
    add("--target", metavar="NAME|FILE",
        help="test this system: " + TARGET_HELP + ". Needs root. Changes these defaults: "
             "--servers 3 --network netns --rate 200 --least 20 --progress 30s --nemesis "
             + TARGET_FAULTS)
    add("--election-timeout", type=election_timeout, metavar="TIME",
        help="with --target: the silence after which a server suspects its leader (default: the target's own)")
    add("--servers", type=count, metavar="N", help="number of servers (default: 5)")
    add("--gateway", action="store_true",
        help="put the clients behind raftgate, and require that no outcome is unknown while a majority lives")
    add = one.add_argument_group("faults").add_argument
    add("--seconds", type=seconds, default=60, metavar="TIME",
        help="duration of the fault phase (default: 60s)")
    add("--rounds", type=count, metavar="N",
        help="stop after injecting each fault N times, instead of after --seconds")
    add("--nemesis", type=lambda text: re.split(r",(?!\d)", text), metavar="NAME[:TARGET],...",
        help="faults to inject (default: all that --network supports)")
    add("--network", choices=network.ALL,
        help="where network faults are injected: in the servers (inside, the default), in TCP proxies (proxy), or in "
             "a packet switch between network namespaces (netns; needs root)")
    add("--interval", type=seconds, metavar="TIME",
        help="duration of each fault (default: 1s; with --target 10s, and a fault of the leader then lasts until a "
             "failover, for up to 60s)")
    add("--together", type=count, default=1, metavar="N", help="up to N concurrent faults (default: 1)")
    add("--why", action="store_true",
        help="run raftctl why during each fault, and count the faults that it cannot explain")
    return one


def add_play(commands):
    one = commands.add_parser("play", help="inject the faults of a scenario file",
                              description=play.__doc__)
    one.add_argument("file", metavar="FILE", help="scenario file, which also sets the servers and their options")
    one.add_argument("--network", default="inside", choices=network.ALL, help="as in raftstress run")
    one.set_defaults(servers=None, interval=None, together=1, why=False, target=None, election_timeout=None,
                     gateway=False)
    return one


def add_summary(commands):
    one = commands.add_parser("summary", help="summarise several runs in one table",
                              description=summary.__doc__)
    one.add_argument("runs", metavar="DIR", nargs="+", help="the --out directory of a run")
    one.add_argument("--page", metavar="FILE", help="also write an HTML page with a plot")


def add_new_target(commands):
    one = commands.add_parser("new-target", description=new_target.__doc__,
                              formatter_class=argparse.RawDescriptionHelpFormatter,
                              help="write a target and an adapter to start testing your own system")
    one.add_argument("directory", type=Path, metavar="DIR", help="created if it does not exist")


def add_pauses(commands):
    one = commands.add_parser("pauses", description=pauses.__doc__,
                              formatter_class=argparse.RawDescriptionHelpFormatter,
                              help="compare failover pauses with etcd and Redis")
    one.add_argument("--times", type=count, default=5, metavar="N",
                     help="repetitions of each fault (default: 5)")
    add_build(one)


def add_compare(commands):
    one = commands.add_parser("compare", description=compare.__doc__,
                              formatter_class=argparse.RawDescriptionHelpFormatter,
                              help="run one fault schedule against mailraft, etcd and Redis (needs root)")
    add = one.add_argument
    add("--target", action="append", metavar="NAME|FILE", help=TARGET_HELP + "; repeatable (default: all four)")
    add("--servers", type=count, default=3, metavar="N", help="servers of each system (default: 3)")
    add("--nemesis", default=TARGET_FAULTS, metavar="NAME[:TARGET],...", help="faults (default: %(default)s)")
    add("--rounds", type=count, default=1, metavar="N", help="repetitions of each fault (default: 1)")
    add("--interval", type=seconds, metavar="TIME",
        help="duration of each fault (default: 10s, or until a failover, as in raftstress run)")
    add("--election-timeout", type=election_timeout, metavar="TIME",
        help="give every system this timeout for detecting a failed leader (default: each system's own)")
    add("--seed", type=int, default=1, metavar="N", help="seed for the order of faults (default: 1)")
    add("--least", type=count, default=20, metavar="N", help="as in raftstress run (default: 20)")
    add("--progress", type=seconds, default=30, metavar="TIME", help="as in raftstress run (default: 30s)")
    add("--out", type=output_directory, default="raftstress-compare", metavar="DIR",
        help="directory for compare.html and each system's report (default: %(default)s)")
    add("--partitions", nargs="*", metavar="PATTERN",
        help="instead of --nemesis, run these patterns of raftstress partitions (default: all for --servers) on "
             "each --target (default: mailraft, etcd and redis-sentinel, with --election-timeout 1s); "
             "the report is " + sweep.PAGE)
    add_jobs(one)
    add_build(one)
    return one


def add_jobs(command: argparse.ArgumentParser) -> None:
    command.add_argument("-j", "--jobs", type=count, default=os.cpu_count(), metavar="N",
                         help="patterns to run at a time (default: the number of CPUs)")


def add_partitions(commands: argparse._SubParsersAction) -> argparse.ArgumentParser:
    one = commands.add_parser("partitions", description=sweep.__doc__,
                              formatter_class=argparse.RawDescriptionHelpFormatter,
                              help="break links in every pattern, and check which servers serve")
    add = one.add_argument
    add("partitions", nargs="*", metavar="PATTERN", help="a name or a shape from --list")
    add("--list", action="store_true", help="print the patterns, and run none")
    add("--target", action="append", metavar="NAME|FILE", help=TARGET_HELP + "; repeatable; needs root")
    add("--election-timeout", type=election_timeout, metavar="TIME", help="with --target: as in raftstress run")
    add("--servers", type=int, choices=(3, 5), help="only the patterns of this many servers")
    add("--network", choices=("inside", "netns"), help="as in raftstress run (default: netns if it is permitted)")
    add("--design", choices=overload_plan.ALL_DESIGNS, default="mixed", help="design of the servers (default: mixed)")
    add("--interval", type=seconds, metavar="TIME",
        help="duration of each partition (default: 4s; with --target 10s, or until a failover)")
    add("--set", type=setting, action="append", default=[], metavar="\"KEY VALUE\"", help="server setting; repeatable")
    add("--out", type=output_directory, default="raftstress-partitions", metavar="DIR",
        help="directory for the report and the logs (default: %(default)s)")
    add_jobs(one)
    add_build(one)
    return one


def add_overload(commands):
    one = commands.add_parser("overload", description=overload.__doc__, epilog=overload.EPILOG,
                              formatter_class=argparse.RawDescriptionHelpFormatter,
                              help="check that heavy load causes no crash, error or loss")
    add = one.add_mutually_exclusive_group().add_argument
    add("--seed", type=int, metavar="N", help="draw the plan from this seed (default: a random one)")
    add("--profile", choices=overload_plan.PROFILES, help="run a fixed plan")
    add = one.add_argument
    add("--control", action="store_true", help="run the plan's loads on one redis-server instead")
    add("--dry-run", action="store_true", help="print the plan and exit")
    add("--design", choices=overload_plan.ALL_DESIGNS, help="design of the servers (default: the plan's)")
    add("--set", type=setting, action="append", default=[], metavar="\"KEY VALUE\"", help="server setting; repeatable")
    add("--progress", type=seconds, default=overload.PATIENCE_SECONDS, metavar="TIME",
        help="fail if a connection makes no progress for this long (default: %(default)ss)")
    add("--out", type=output_directory, metavar="DIR",
        help="keep the report and logs in DIR (default: only after a failure, in raftstress-overload-SEED)")
    add_build(one)
    return one


def add_build(command):
    command.add_argument("--build", default=BUILD,
                         metavar="DIR",
                         help="directory of raftd, raftcheck and raftdump (default: build/release)")


def add_common(command):
    add = command.add_argument
    add("--design", choices=["per-state", "dispatch", "dispatch-mailbox", "step", "mixed"],
        help="design of the servers (default: mixed)")
    add("--seed", type=int, metavar="N", help="seed for the order of faults")
    add = command.add_argument_group("load").add_argument
    add("--clients", type=count, default=10, metavar="N", help="concurrent clients (default: 10)")
    add("--keys", type=count, default=20, metavar="N", help="keys in use at a time (default: 20)")
    add("--rate", type=count, metavar="N",
        help="maximum total operations per second (default: 2000)")
    add("--least", type=count, metavar="N",
        help="minimum operations per second before the faults for a conclusive run (default: 100)")
    add("--workload", type=workload_names, default=list(workloads.ALL), metavar="NAME,...",
        help="workloads besides the key-value clients: %s, or none (default: all)" % ", ".join(workloads.ALL))
    command.add_argument("--progress", type=seconds, metavar="TIME",
                         help="limit for the first write after a fault (default: 3s)")
    command.add_argument("--set", type=setting, action="append", default=[], metavar="\"KEY VALUE\"",
                         help="server setting; repeatable")
    add = command.add_argument_group("output").add_argument
    add("--out", type=output_directory, metavar="DIR",
        help="keep the report and history in DIR (default: only after a violation, in raftstress-SEED)")
    add("--save", type=output_file, metavar="FILE.scn", help="save the injected faults as a scenario")
    command.add_argument("--other-build", metavar="DIR",
                         help="start with the raftd in DIR and upgrade from it (see the fault 'rolling')")


def forbid(parser, options, reason, *names):
    for name in names:
        if getattr(options, name) not in (parser.get_default(name), *DEFAULTS.get(name, ())[:1]):
            parser.error("argument --%s: not allowed with %s" % (name.replace("_", "-"), reason))


def load_target(argument, build, settings, timeout_ms):
    if argument in systems.ALL:
        target = systems.ALL[argument](build, settings)
    else:
        try:
            target = target_file.load(argument, build)
        except processes.Missing as problem:
            raise attach.Refused(EXIT_MISSING, "%s: %s" % (argument, problem)) from None
        except OSError as problem:
            if problem.filename != argument:
                raise attach.Refused(EXIT_MISSING, "%s: %s" % (argument, problem)) from None
            raise attach.Refused(EXIT_MISSING, "--target %s: %s; expected %s" % (
                argument, problem.strerror, TARGET_HELP)) from None
    try:
        if timeout_ms:
            target.set_election_timeout(timeout_ms)
    except ValueError as problem:
        raise attach.Refused(EXIT_USAGE, "--election-timeout cannot apply to %s: %s" % (argument, problem)) from None
    for program in target.programs:
        if shutil.which(program) is None:
            raise attach.Refused(EXIT_MISSING, "--target %s needs %s on the PATH (tools/setup bench)" % (
                argument, program))
    return target


def choose_target(parser, options):
    forbid(parser, options, "--target", "design", "allow_kill", "why", "save", "other_build", "workload")
    if options.target not in systems.ALL:
        forbid(parser, options, "a description file", "set")
    if options.network != "netns":
        parser.error("argument --network: --target supports only netns")
    if options.clients < options.servers:
        parser.error("argument --clients: --target needs a client for each server")
    options.nemesis = options.nemesis or TARGET_FAULTS.split(",")
    for name in options.nemesis:
        if name.partition(":")[0] not in target_run.FAULTS:
            parser.error('argument --nemesis: "%s" is not available with --target; choose from %s' % (
                name, ", ".join(target_run.FAULTS)))
    options.system = load_target(options.target, options.build, options.set, options.election_timeout)
    options.design = options.system.title


def choose_gateway(parser, options):
    """raftgate discovers no members, so it would not follow a replacement."""
    forbid(parser, options, "--gateway", "cluster", "target", "other_build")
    if "members:replace" in (options.nemesis or []):
        parser.error("argument --nemesis: members:replace is not allowed with --gateway")
    names = options.nemesis or nemeses.usual(options.network, options.build)
    options.nemesis = ["members:demote" if name == "members" else name for name in names]


def check_pattern(parser, options, name):
    if options.cluster or options.together > 1:
        parser.error("argument --nemesis: a pattern is not allowed with --cluster or --together")
    require(options.build, "raftsim", "raftctl")
    try:
        pattern = patterns.named(options.build, name)
    except ValueError as problem:
        parser.error("argument --nemesis: %s" % problem)
    if pattern.servers != options.servers:
        parser.error("argument --nemesis: the pattern %s needs --servers %d" % (name, pattern.servers))
    if pattern.mtu and options.network != "netns":
        parser.error("argument --nemesis: the pattern %s needs --network netns" % name)
    if options.interval < 2 * probes.SERVED_SECONDS:
        parser.error("argument --nemesis: a pattern needs an --interval of at least 2s")


def check_partitions(parser, options):
    if not options.target:
        if options.election_timeout:
            parser.error('argument --election-timeout: requires --target; use --set "election-timeout MIN..MAX"')
    elif options.network == "inside":
        parser.error("argument --network: --target supports only netns")
    else:
        forbid(parser, options, "--target", "design")
        if not set(options.target) <= set(systems.ALL):
            forbid(parser, options, "a description file", "set")
    options.interval = options.interval or (None if options.target else 4)


def parse():
    parser = Parser(prog="raftstress", description=__doc__.partition(" - ")[2],
                    formatter_class=argparse.RawDescriptionHelpFormatter)
    release.add_version_option(parser)
    commands = parser.add_subparsers(dest="command", required=True, metavar="COMMAND")
    kinds = {"run": add_run(commands), "play": add_play(commands)}
    for kind in kinds.values():
        add_common(kind)
        add_build(kind)
    add_summary(commands)
    add_pauses(commands)
    compare_parser = add_compare(commands)
    partitions_parser = add_partitions(commands)
    add_new_target(commands)
    overload_parser = add_overload(commands)
    options = parser.parse_args()
    if options.command == "overload" and options.control:
        forbid(overload_parser, options, "--control", "design", "set")
    if options.command == "compare" and options.partitions is not None:
        forbid(compare_parser, options, "--partitions", "nemesis", "rounds", "seed", "least", "progress")
    if options.command == "partitions":
        check_partitions(partitions_parser, options)
    if options.command not in kinds:
        return options
    options.build = os.path.realpath(options.build)
    if options.other_build:
        options.other_build = os.path.realpath(options.other_build)
    if options.command == "run" and options.cluster:
        forbid(kinds["run"], options, "--cluster", "servers", "design", "network", "set", "target")
    options.has_interval = options.interval is not None
    for name, defaults in DEFAULTS.items():
        if getattr(options, name) is None:
            setattr(options, name, defaults[options.target is not None])
    if options.gateway:
        choose_gateway(kinds["run"], options)
    if options.target is not None:
        choose_target(kinds["run"], options)
    elif options.election_timeout:
        kinds["run"].error('argument --election-timeout: requires --target; use --set "election-timeout MIN..MAX"')
    elif options.command == "run" and not options.cluster:
        if options.allow_kill:
            kinds["run"].error("argument --allow-kill: requires --cluster")
        options.nemesis = options.nemesis or nemeses.usual(options.network, options.build)
        options.design = options.design or "mixed"
    options.has_patterns = False
    if options.command == "run":
        for name in options.nemesis or []:
            if name.partition(":")[0] == "power" and not options.target:
                kinds["run"].error("argument --nemesis: power needs --target, such as --target mailraft")
            problem = nemeses.check(name, options.network, options.build)
            if problem:
                kinds["run"].error("argument --nemesis: " + problem)
            if nemeses.is_pattern(*name.partition(":")[::2]):
                check_pattern(kinds["run"], options, name.partition(":")[2])
                options.has_patterns = True
    if options.seed is None:
        options.seed = random.randrange(1 << 31)
    return options


def keep(options, directory, texts, broken, bytes_max):
    """What is left of the run; returns where it is, or None."""
    if options.save:
        os.makedirs(os.path.dirname(os.path.abspath(options.save)), exist_ok=True)
        with open(options.save, "w", encoding="utf-8") as file:
            file.write(texts["run.scn"])
    out = options.out or ("raftstress-%d" % options.seed if broken else None)
    if out is None:
        return None
    os.makedirs(out, exist_ok=True)
    for name, text in texts.items():
        if text is None:
            continue
        with open(os.path.join(out, name), "w", encoding="utf-8") as file:
            file.write(text)
    for name in ("history.jsonl", transactions.FILE):
        if os.path.exists(os.path.join(directory, name)):
            shutil.copy(os.path.join(directory, name), out)
    if broken and os.path.exists(os.path.join(directory, "cluster")):
        shutil.copytree(os.path.join(directory, "cluster"), os.path.join(out, "cluster"),
                        dirs_exist_ok=True, copy_function=lambda *paths: copy_regular_file(*paths, bytes_max))
    return out


def copy_regular_file(source, destination, bytes_max):
    """A server may have left a socket or a pipe in its directory."""
    if os.path.isfile(source) and os.path.getsize(source) <= bytes_max:
        shutil.copy2(source, destination)


def publish(options, directory, one):
    """Prints and saves the report. Returns the exit status."""
    told = report.Report(one, shlex.join(sys.argv[:1] + again(options)))
    is_broken = one.state() == run.BROKEN
    status, note = EXIT[one.state()], ""
    has_adapter = isinstance(one, AdapterRun)  # its server may have failed to restart, and a daemon logs into {data}
    keeps_data = is_broken or bool(options.out and (one.clients is None or one.outages or (has_adapter and status)))
    try:
        out = keep(options, directory, {**told.files(), "run.scn": one.what_was_done()}, keeps_data,
                   EVIDENCE_BYTES_MAX if has_adapter else math.inf)
        if out:
            note = "\n\nIn %s: the report, the history%s" % (out, ", the servers' logs and data" if keeps_data else "")
    except OSError as problem:
        print("raftstress: cannot save all results: %s" % problem, file=sys.stderr)
        status = status if is_broken else EXIT_NOT_SAVED
    if options.target:  # its settings and logs push the verdict off the screen
        note += "\n\n" + told.title()
        for promise, state, words in one.verdicts:
            if state in (run.BROKEN, run.UNCLEAR):
                note += "\n  %s: %s\n    %s" % (promise, state, words.partition("\n")[0])
    print(told.markdown() + note)
    return status


def summarize(options):
    try:
        runs = [summary.load(directory) for directory in options.runs]
        if options.page:
            with open(options.page, "w", encoding="utf-8") as file:
                file.write(summary.page(runs))
    except OSError as problem:
        print("raftstress: %s" % problem, file=sys.stderr)
        return EXIT_MISSING
    print(summary.markdown(runs))
    return EXIT[summary.worst([one["state"] for one in runs])]


def compare_pauses(options):
    signal.signal(signal.SIGTERM, interrupt)
    with run.Guard() as directory:
        table = pauses.run(directory, os.path.realpath(options.build), options.times,
                           lambda sentence: print(sentence, file=sys.stderr, flush=True))
    print("\n".join(summary.markdown_table(*table)))
    return 0


def timeout_words(options):
    return ["--election-timeout", "%dms" % options.election_timeout] if options.election_timeout else []


def interval_words(options: argparse.Namespace) -> list[str]:
    return ["--interval", "%g" % options.interval] if options.interval else []


def compare_systems(options):
    words = [word for name in ("servers", "nemesis", "rounds", "seed", "least", "progress")
             for word in ("--" + name, str(getattr(options, name)))] + ["--build", os.path.relpath(options.build)]
    words += interval_words(options) + timeout_words(options)
    targets = [(argument, load_target(argument, options.build, [], options.election_timeout))
               for argument in options.target or systems.ALL]
    chosen = [word for argument in options.target or [] for word in ("--target", argument)]
    return compare.run(targets, [sys.executable, sys.argv[0], "run", *words], options.out,
                       shlex.join([sys.argv[0], "compare", *chosen, *words]))


def require(build: str, *names: str) -> None:
    for name in names:
        if not os.path.exists(os.path.join(build, name)):
            raise attach.Refused(EXIT_MISSING, "there is no %s in %s: run make first" % (name, build))


def chosen_patterns(options: argparse.Namespace) -> list[patterns.Pattern]:
    options.build = os.path.realpath(options.build)
    require(options.build, "raftd", "raftctl", "raftsim", "switch", "tools/page/" + sweep.PAGE)
    if options.servers not in (None, 3, 5) or (options.interval or math.inf) < 2 * probes.SERVED_SECONDS:
        raise attach.Refused(EXIT_USAGE, "patterns need --servers 3 or 5, and an --interval of at least 2s")
    try:
        return patterns.select(options.build, options.partitions, options.servers)
    except ValueError as problem:
        raise attach.Refused(EXIT_USAGE, str(problem)) from None


def sweep_partitions(options: argparse.Namespace) -> int:
    chosen = chosen_patterns(options)
    if options.list:
        print("\n".join(f"{one.name} {one.shape}".rstrip() for one in chosen))
        return 0
    network_name = "netns" if options.target else options.network or sweep.choose_network()
    if network_name != "netns" and any(one.mtu for one in chosen):
        if options.partitions:
            raise attach.Refused(EXIT_MISSING, "the wrong-mtu patterns need --network netns")
        print("raftstress: omitting the wrong-mtu patterns, which need --network netns", file=sys.stderr)
        chosen = [one for one in chosen if not one.mtu]
    if options.target:
        columns = [target_column(name, options.build, options.set, options.election_timeout) for name in options.target]
    else:
        words = ["--network", network_name, "--design", options.design, "--workload", "none"]
        columns = [sweep.Column(systems.Mailraft(options.build, options.set), words + set_words(options.set, True))]
    return sweep_columns(options, chosen, columns, network_name)


def compare_partitions(options: argparse.Namespace) -> int:
    chosen = chosen_patterns(options)
    columns = [target_column(name, options.build, [],
                             options.election_timeout or (1000 if name in systems.ALL else None))
               for name in options.target or ("mailraft", "etcd", "redis-sentinel")]
    return sweep_columns(options, chosen, columns, "netns")


def set_words(settings: list[str], is_mailraft: bool) -> list[str]:
    """A sweep also checks that mailraft sheds its clients, unless the settings turn that off."""
    if is_mailraft and not any(line.split()[0] == "shed-clients" for line in settings):
        settings = ["shed-clients yes", *settings]
    return ["--set=" + line for line in settings]


def target_column(name: str, build: str, settings: list[str], timeout_ms: int | None) -> sweep.Column:
    timeout = ["--election-timeout", "%dms" % timeout_ms] if timeout_ms else []
    return sweep.Column(load_target(name, build, settings, timeout_ms),
                        ["--target", name, *timeout, *set_words(settings, name == "mailraft")])


def sweep_columns(options: argparse.Namespace, chosen: list[patterns.Pattern], columns: list[sweep.Column],
                  network_name: str) -> int:
    words = [sys.executable, sys.argv[0], "run", "--build", options.build, *interval_words(options)]
    method = "Real processes, --network %s. Each partition lasts at least %g s.%s" % (
        network_name, options.interval or DEFAULTS["interval"][1],
        " Losing the packets of one direction stops TCP in both." if network_name == "netns" else "")
    return sweep.run(chosen, [column._replace(run_words=words + column.run_words) for column in columns],
                     Path(options.out), options.jobs, method)


def interrupt(*_):
    raise KeyboardInterrupt


def main():
    options = parse()
    if options.command == "summary":
        return summarize(options)
    if options.command == "new-target":
        return new_target.write(options.directory)
    if options.command == "pauses":
        return compare_pauses(options)
    if options.command == "compare":
        return compare_systems(options) if options.partitions is None else compare_partitions(options)
    if options.command == "partitions":
        return sweep_partitions(options)
    if options.command == "overload":
        signal.signal(signal.SIGTERM, interrupt)
        return overload.main(options)
    for program in ("raftd", "raftcheck", "raftdump", "proxy", "switch", *["raftgate"] * options.gateway):
        if not os.access(os.path.join(options.build, program), os.X_OK):
            print("raftstress: there is no %s in %s: run make first, or name another directory with "
                  "--build" % (program, options.build), file=sys.stderr)
            return EXIT_MISSING
    if options.other_build and not os.access(os.path.join(options.other_build, "raftd"), os.X_OK):
        print("raftstress: there is no raftd in " + options.other_build, file=sys.stderr)
        return EXIT_MISSING
    kind = attach.AttachedRun if options.command == "run" and options.cluster else run.Run
    if options.gateway:
        kind = GatewayRun
    if options.target:
        kind = target_run.TargetRun
        if isinstance(options.system, Queue):
            kind = QueueRun
        elif isinstance(options.system, adapted.Adapted):
            kind = transactions.TransactionRun if options.system.has_transactions else AdapterRun
    if options.command == "play":
        kind = play.Play
        try:
            options.scenario = play.read(options.file, options.network, options.build)
        except OSError as problem:
            print("raftstress: %s" % problem, file=sys.stderr)
            return EXIT_MISSING
        options.servers = options.scenario.servers
        options.design = options.design or options.scenario.design or "mixed"
    for number in (signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, interrupt)
    with run.Guard() as directory:
        one = kind(options, directory)
        one.go()
        return publish(options, directory, one)


def again(options):
    """The words that repeat the run."""
    words = [options.command]
    if options.command == "play":
        words += [options.file, "--network", options.network]
    else:
        words += ["--cluster", options.cluster] if options.cluster else []
        words += ["--target", options.target, *timeout_words(options)] if options.target else []
        words += ["--allow-kill"] if options.allow_kill else []
        words += ["--gateway"] if options.gateway else []
        words += ["--why"] if options.why else []
        own = () if options.cluster else ("servers", "network")
        interval = ("interval",) if options.has_interval or not options.target else ()
        for name in ("seconds", *interval, "together", *own):
            value = getattr(options, name)
            words += ["--" + name, "%g" % value if isinstance(value, float) else str(value)]
        words += ["--nemesis", ",".join(options.nemesis)] if options.nemesis else []
        words += ["--rounds", str(options.rounds)] if options.rounds else []
    is_attached = options.command == "run" and options.cluster
    for name in (() if is_attached or options.target else ("design",)) + ("seed", "clients", "keys", "rate", "least"):
        words += ["--" + name, str(getattr(options, name))]
    words += ["--progress", "%g" % options.progress] if options.progress else []
    if options.workload != list(workloads.ALL):
        words += ["--workload", ",".join(options.workload) or "none"]
    for line in options.set:
        words += ["--set", line]
    if options.other_build:
        words += ["--other-build", os.path.relpath(options.other_build)]
    return words + ["--build", os.path.relpath(options.build)]


def launch():
    open_standard_streams()
    try:
        sys.exit(main())
    except hosts.Missing as problem:
        print("raftstress: --network netns: %s" % problem, file=sys.stderr)
        sys.exit(EXIT_MISSING)
    except loop_disk.Missing as problem:
        print("raftstress: %s" % problem, file=sys.stderr)
        sys.exit(EXIT_MISSING)
    except (play.Unplayable, inputs.BadInput) as problem:
        print("raftstress: %s" % problem, file=sys.stderr)
        sys.exit(EXIT_FORMAT)
    except attach.Refused as refused:
        print("raftstress: %s" % refused.args[1], file=sys.stderr)
        sys.exit(refused.args[0])
    except servers.BadSetting as problem:
        print("raftstress: invalid setting: %s" % problem, file=sys.stderr)
        sys.exit(EXIT_USAGE)
    except KeyboardInterrupt:
        sys.exit(130)
    except Exception:  # Python's status 1 would mean a violation
        traceback.print_exc()
        sys.exit(EXIT_INTERNAL)
