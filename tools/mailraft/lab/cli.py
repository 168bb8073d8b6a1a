"""raftlab - A Raft course in five labs: 1 elections, 2 the log, 3 persistence, 4 snapshots, 5 a service on Raft."""
import argparse
import json
import os
import shutil
import signal
import sys

from mailraft.lab import host, linked, piped, primer, skeleton, verify
from mailraft.lab.lockstep import flows, grader as lockstep
from mailraft.lab.service import grader as service
from mailraft.harness import edits, inputs, release
from mailraft.lab.course import (DESIGNS, EXIT_CANNOT_MAKE, EXIT_DATA, EXIT_IN_USE, EXIT_MISSING, EXIT_USAGE, HEADINGS, HERE,
                                 LABS, PRE_VOTE, PYTHON_ONLY, ROOT, RULES, SERVICE, Failure, Refused, Test, read,
                                 write)

EPILOG = """Example: raftlab new 1 lab1, then raftlab grade lab1.
The course is described in %s. Exit status: 0 success, or full marks (with --real-time, in the tests that ran); 1 points were
lost; 64 usage error; 65 an invalid file; 66 something is missing; 73 DIR cannot be written; 75 DIR is in use.""" % (
    "README.md" if PYTHON_ONLY else "tools/lab/README.md")
EXIT_BROKEN_PIPE = 141


def shown(path):
    try:
        return min(os.path.normpath(path), os.path.relpath(path), key=len)
    except ValueError:  # on another drive
        return path


def directory_of(text):
    if sys.platform == "win32":  # its shells do not expand ~, and turn a final backslash in quotes into a quote
        text = os.path.expanduser(text.rstrip('"'))
    return os.path.realpath(text)


def python_command():
    if sys.platform != "win32":
        return "python3"
    return "py" if shutil.which("py") else "python"


def require_checkout(what):
    if PYTHON_ONLY:
        raise Refused(EXIT_USAGE, "%s needs a checkout of mailraft; this archive has only the labs in Python" % what)


def exercise_of(lab, design, number):
    exercises = LABS[lab].exercises
    numbers = [at for at, one in enumerate(exercises, 1) if design in one.designs]
    if number not in numbers:
        raise Refused(EXIT_USAGE, "lab %d in the %s design has the mistakes %s"
                      % (lab, design, ", ".join(map(str, numbers))))
    return exercises[number - 1]


def starter(options):
    """Returns a new lab's files, its settings and its handout."""
    lab, design = options.lab, options.design or DESIGNS[0]
    from_server = options.solved or options.mistake is not None
    if lab == SERVICE:
        if from_server or options.design or options.primer or options.language == "go":
            raise Refused(EXIT_USAGE, "lab 5 has one starter, in Python; for any other language, use --command")
        return *service.starter(options.command), "service/README.md"
    if lab == PRE_VOTE:
        require_checkout("the pre-vote exercise")
        if from_server or options.design or options.language or options.command:
            raise Refused(EXIT_USAGE, "the pre-vote exercise has both flows of the primer, and takes no options")
        return *primer.starter(None), "primer/pre-vote.md"
    if from_server or options.language == "go":
        require_checkout("a lab in C or Go")
    language = "python" if PYTHON_ONLY and not options.command else options.language
    handout = "python/README.md" if language == "python" or PYTHON_ONLY else "lab%d.md" % lab
    if options.primer:
        require_checkout("--primer")
        (files, settings), handout = primer.starter(design), "primer/README.md"
    elif language or options.command:
        files, settings = piped.starter(language, options.command, options.design)
    else:
        if options.mistake is not None:
            files = skeleton.with_mistake(lab, design, exercise_of(lab, design, options.mistake))
        else:
            files = (skeleton.shipped if options.solved else skeleton.with_holes)(lab, design)
        settings = {"design": design, "mistake": options.mistake}
    return files, settings, handout


def new(options):
    lab, directory = options.lab, options.directory
    if os.path.exists(directory) and set(os.listdir(directory)) - {".DS_Store", "desktop.ini"}:
        raise Refused(EXIT_CANNOT_MAKE, "%s is not empty; name a new directory" % shown(directory))
    if options.command == "":
        raise Refused(EXIT_USAGE, "--command is empty; give the shell command that runs one server")
    files, settings, handout = starter(options)
    extras = {"lab.json": json.dumps({"lab": lab, **settings}, indent=2) + "\n", ".gitignore": "results/\n",
              "README.md": read(HERE, handout)}
    if "design" in settings:  # lets an editor find the headers
        extras["compile_flags.txt"] = "\n".join(linked.FLAGS) + "\n"
    for path, text in {**files, **extras}.items():
        write(os.path.join(directory, path), text)
    print("%s. The handout is %s." % (HEADINGS[lab], shown(directory + "/README.md")))
    if options.mistake:
        print("One of these files has a mistake:\n  " + "\n  ".join(sorted(files)))
    marks = [(line.split(skeleton.MARK)[1].partition(":")[0], path, number) for path, text in files.items()
             for number, line in enumerate(text.split("\n"), 1) if skeleton.MARK + " " in line]
    for label, path, number in sorted(marks, key=lambda mark: (len(mark[0]), mark)):
        print("  %s%-3s  %s:%d" % (skeleton.MARK, label, shown(os.path.join(directory, path)), number))
    if "design" in settings:
        print("The headers are in %s/server." % ROOT)
    elif lab in LABS and options.primer:
        print("The primer already passes labs 1 to 3. For lab 4, add snapshots.")
    elif lab in LABS and (options.command or options.language == "go"):
        print("Before the handout, read \"In another language\" in %s." % shown(HERE + "/README.md"))
    python = [python_command()] if PYTHON_ONLY else []
    print("To grade it: " + host.command_line([*python, sys.argv[0], "grade", shown(directory)]))


def settings_of(directory):
    path = shown(os.path.join(directory, "lab.json"))
    try:
        settings = inputs.read_object(path, limit_mib=1)
        if settings["lab"] not in HEADINGS:
            raise ValueError('lab must be 1 to 5, or "pre-vote"')
        if "command" in settings or settings["lab"] not in LABS:
            if not isinstance(settings["command"], str) or not isinstance(settings.get("build", ""), str):
                raise ValueError("command and build must be strings")
            if not settings["command"].strip() or b"\0" in os.fsencode(settings["command"] + settings.get("build", "")):
                raise ValueError("command must not be empty, and neither it nor build may contain a NUL character")
        elif "design" not in settings:
            raise ValueError('it needs "command", or "design" for a lab in C')
        elif settings["design"] not in DESIGNS:
            raise ValueError("design must be one of " + ", ".join(DESIGNS))
        else:  # a file that is left out would be graded as shipped
            require_checkout("a lab in C")
            lab, design, number = settings["lab"], settings["design"], settings.get("mistake")
            settings["files"] = sorted(skeleton.with_mistake(lab, design, exercise_of(lab, design, number))
                                       if number else skeleton.shipped(lab, design))
        return settings
    except OSError as error:
        raise Refused(EXIT_MISSING, "%s: %s; \"raftlab new\" makes a lab" % (path, error.strerror)) from error
    except KeyError as error:
        raise Refused(EXIT_DATA, "%s: %s is missing" % (path, error)) from error
    except inputs.BadInput as error:
        raise Refused(EXIT_DATA, str(error)) from error
    except (ValueError, TypeError) as error:
        raise Refused(EXIT_DATA, "%s: %s" % (path, error)) from error


def open_lab(options):
    """Returns the lab's number, its grader and its tests. The directory stays locked until we exit."""
    settings = settings_of(options.directory)
    in_c = "command" not in settings
    lab = options.lab or settings["lab"]
    if (lab == SERVICE) != (settings["lab"] == SERVICE):
        raise Refused(EXIT_USAGE, "lab 5 is a program of its own, and needs its own directory: raftlab new %d DIR" % lab)
    if options.real_time and lab == SERVICE:
        raise Refused(EXIT_USAGE, "--real-time is not for lab 5, which has no clock")
    if options.lab and in_c:
        raise Refused(EXIT_USAGE, "--lab is for other languages; in C each lab has its own directory")
    if options.real_time and in_c:
        raise Refused(EXIT_USAGE, "--real-time is for other languages; C always runs in the simulator")
    try:
        host.lock(options.directory, wait=False)
    except BlockingIOError as error:
        raise Refused(EXIT_IN_USE, "another raftlab is working in " + shown(options.directory)) from error
    if in_c:
        return lab, linked.Grader(options.directory, settings, options.time_limit), LABS[lab].tests
    if lab == SERVICE:
        grader = service.Grader(options.directory, settings, options.time_limit)
    else:
        kind = flows if settings["lab"] == PRE_VOTE else lockstep
        grader = kind.Grader(options.directory, settings, options.time_limit, lab, options.real_time)
    return lab, grader, grader.tests


def named(tests, name):
    for test in tests:
        if test.name == name:
            return test
    raise Refused(EXIT_USAGE, "there is no test \"%s\"; choose from %s" % (name, ", ".join(t.name for t in tests)))


def explain(failure):
    rows = {"broken": failure.rule + (": " + RULES[failure.rule] if failure.rule in RULES else ""),
            "seen": failure.seen, "hint": failure.hint, "seed": failure.seed,
            **{kind: shown(path) for kind, path in failure.files.items()}}
    return "\n".join("      %-7s%s" % (label, str(text).replace("\n", "\n" + " " * 13))
                     for label, text in rows.items() if text is not None)


def row_of(test, failure, ran):
    """A test's result in grade --json. Only a test that passed has no failure."""
    return {"name": test.name, "points": 0 if failure else test.points, "of": test.points, "ran": ran,
            "failure": failure and vars(failure)}


def can_run(grader, test):
    return not grader.real_time or grader.can_run(test)


def grade(options):
    lab, grader, tests = open_lab(options)
    tests = [named(tests, name) for name in dict.fromkeys(options.tests)] or tests
    say = (lambda text: None) if options.json else print
    say(HEADINGS[lab])
    if grader.real_time:
        say("Graded in real time%s. Some tests cannot run, and the grade can vary.\nSee \"Real time\" in %s."
            % ("" if options.real_time else ", because the program starts a thread or does not announce lockstep",
               shown(HERE + "/README.md")))
    rows, unbuilt = [], None
    try:
        sys.stderr.write(grader.build(tests))
    except Failure as failure:
        unbuilt = failure
        say(explain(failure))
    for test in tests:
        for suffix in (".txt", ".html"):
            if os.path.exists(stale := os.path.join(grader.results, test.name + suffix)):
                os.remove(stale)
        runs = not unbuilt and can_run(grader, test)
        failure = grader.run(test) if runs else unbuilt or Failure("not run", "this test needs virtual time")
        rows.append(row_of(test, failure, runs))
        if not unbuilt:
            say("%-4s  %2d/%-2d  %-27s %s" % ("skip" if not runs else "FAIL" if failure else "ok", rows[-1]["points"],
                                             test.points, test.name, test.about))
            if runs and failure:
                say(explain(failure))
    points, most = (sum(row[key] for row in rows) for key in ("points", "of"))
    ran = [row for row in rows if row["ran"]]
    skipped = "; %d of %d tests did not run" % (len(rows) - len(ran), len(rows)) if ran != rows else ""
    print(json.dumps({"lab": lab, "points": points, "of": most, "real_time": grader.real_time, "tests": rows})
          if options.json else "%d of %d points%s" % (points, most, skipped))
    return int(not ran or any(row["failure"] for row in (ran if options.real_time else rows)))


def play(options):
    lab, grader, tests = open_lab(options)
    if lab == SERVICE:  # it has no scenario files
        test = named(tests, options.scenario)
    elif os.path.isfile(options.scenario):
        name = os.path.splitext(os.path.basename(options.scenario))[0]
        test = Test("portable", name, os.path.abspath(options.scenario), 0, "")
    elif options.scenario.endswith(".scn"):
        raise Refused(EXIT_MISSING, "%s: no such file; the handouts' paths start at %s" % (options.scenario, ROOT))
    else:
        test = named([test for test in tests if test.kind != "unit"], options.scenario)
    try:
        sys.stderr.write(grader.build([test]))
        if not can_run(grader, test):
            raise Refused(EXIT_USAGE, "%s needs virtual time; see \"Real time\" in %s"
                          % (test.name, shown(HERE + "/README.md")))
        failure = grader.run(test, options.seed, record=True)
    except Failure as unbuilt:
        failure = unbuilt
    base = shown(os.path.join(grader.results, test.name))
    page = "" if lab == SERVICE else "\n      page   %s.html" % base
    print("FAIL  %s\n%s" % (test.path, explain(failure)) if failure
          else "ok    %s\n      story  %s.txt%s" % (test.path, base, page))
    return int(failure is not None)


def hint(options):
    settings = settings_of(options.directory)
    if not settings.get("mistake") or "command" in settings:
        raise Refused(EXIT_USAGE, "hints are for directories made with --mistake; see the handout, README.md")
    exercise = exercise_of(settings["lab"], settings["design"], settings["mistake"])
    edit = skeleton.mistake_of(exercise).edits[0]
    hints = [*exercise.hints, "Read %s in %s." % (edit.function, edit.path)]
    print("Hint %d of %d: %s" % (options.number, len(hints), hints[options.number - 1]))


def positive(text):
    if int(text) < 1:
        raise ValueError(text)
    return int(text)


def lab_name(text):
    return int(text) if text.isdecimal() else text


def parser():
    top = argparse.ArgumentParser(prog="raftlab", description=__doc__.partition(" - ")[2], epilog=EPILOG)
    release.add_version_option(top)
    commands = top.add_subparsers(required=True, metavar="COMMAND")

    def command(action, text):
        one = commands.add_parser(action.__name__, help=text, description=text)
        one.set_defaults(action=action)
        if action is new:
            one.add_argument("lab", type=lab_name, choices=HEADINGS,
                             help="a lab, or the exercise that adds pre-vote to both flows of the primer")
        if action is not verify.check:
            one.add_argument("directory", metavar="DIR", type=directory_of)
        if action in (grade, play):
            one.add_argument("--lab", type=int, choices=(*LABS, SERVICE),
                             help="other languages and the primer: use this lab's tests")
            one.add_argument("--time-limit", type=positive, default=5, metavar="SECONDS",
                             help="C: CPU time for a run; other languages: time to answer a frame (default 5)")
            one.add_argument("--real-time", action="store_true",
                             help="other languages: use the host's clock, even if the program supports virtual time")
        return one

    one = command(new, "make a lab's files in a new directory")
    one.add_argument("--design", choices=DESIGNS,
                     help="the control flow to work in (default: per-state in C, dispatch in Python)")
    kind = one.add_mutually_exclusive_group()
    kind.add_argument("--mistake", type=int, metavar="N", help="no holes, but a mistake to find")
    kind.add_argument("--solved", action="store_true", help="no holes: the shipped code")
    kind.add_argument("--primer", action="store_true", help="start from the primer, a small Raft in C that passes labs 1 to 3")
    kind.add_argument("--language", choices=("python", "go"), help="write all of Raft, starting from a shim")
    kind.add_argument("--command", help="the same in any language: the shell command that runs one server")
    one = command(grade, "run the lab's tests and give points")
    one.add_argument("tests", nargs="*", default=[], metavar="TEST", help="run only these tests")
    one.add_argument("--json", action="store_true", help="print one JSON object")
    one = command(play, "run one scenario, and write its trace and timeline even if it passes")
    one.add_argument("scenario", metavar="SCENARIO", help="a test's name, or a scenario file")
    one.add_argument("--seed", type=positive)
    if PYTHON_ONLY:
        return top
    one = command(hint, "give a hint for finding the mistake")
    one.add_argument("number", type=int, nargs="?", default=1, choices=(1, 2, 3))
    one = command(verify.check, "for maintainers: check that the holes and mistakes still fit the sources")
    one.add_argument("--grade", type=int, nargs="+", choices=LABS, default=[], metavar="LAB",
                     help="also check that the shipped code passes these labs, and each hole and mistake fails")
    return top


def parse():
    top = parser()
    options, rest = top.parse_known_args()
    if options.action is grade and not any(word.startswith("-") for word in rest):
        options.tests += rest  # argparse leaves over the names that follow an option
    elif rest:
        top.error("unrecognized arguments: " + " ".join(rest))
    return options


def main():
    sys.stdout.reconfigure(line_buffering=True, errors="replace")
    for name in ("SIGINT", "SIGTERM", "SIGBREAK" if sys.platform == "win32" else "SIGHUP"):
        signal.signal(getattr(signal, name), lambda caught, _: sys.exit(128 + caught))  # unwinding ends the children
    try:
        options = parse()
    except SystemExit as stop:
        return stop.code and EXIT_USAGE
    try:
        return options.action(options)
    except BrokenPipeError:
        os._exit(EXIT_BROKEN_PIPE)
    except (Refused, Failure, edits.EditError, OSError) as error:
        path = getattr(error, "filename", None)
        print("raftlab: %s" % ("%s: %s" % (path, error.strerror) if path else error), file=sys.stderr)
        return getattr(error, "status", EXIT_CANNOT_MAKE if isinstance(error, OSError) else EXIT_DATA)


def launch():
    sys.exit(main())
