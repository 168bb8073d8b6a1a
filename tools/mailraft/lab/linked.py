"""Grades C. The student's objects go before the built archives on the linker's command line, so they
replace the shipped ones in the simulator and the unit suites, and nothing else is compiled."""
import contextlib
import os
import re
import shlex
import shutil
import signal
import subprocess

from mailraft.lab import child, host
from mailraft.lab.course import (COMPILER, EXIT_MISSING, ROOT, Failure, Refused, purpose_of, read, require_compiler,
                                 write)
from mailraft.harness import INSTALLED

BUILD = "build/release"
KIT = BUILD + "/lab/"
PAGE = BUILD + "/tools/page/timeline.html"
FLAGS = ["-std=c23", "-D_GNU_SOURCE", "-g", "-O0", "-fstack-protector-strong", "-ftrivial-auto-var-init=pattern",
         "-Wall", "-Wno-unused", "-Werror=implicit-fallthrough", "-Werror=return-type", "-Werror=unused-result",
         "-I" + ROOT, "-I%s/%s/proto" % (ROOT, BUILD)]
COMPILE = [*shlex.split(COMPILER), *FLAGS]
# The simulator finds leaks only in memory that comes from common/memory.h.
COUNT_MEMORY = ["objcopy"] + ["--redefine-sym=" + pair for pair in (
    "malloc=memory_alloc", "calloc=memory_alloc_zero", "realloc=memory_resize", "free=memory_free",
    "strdup=memory_copy_string")]
FORBIDDEN = {"only the test may end the program; use ASSERT": {"exit", "_exit", "_Exit", "quick_exit"},
             "time is simulated; set a deadline": {"sleep", "usleep", "nanosleep", "clock_nanosleep", "pause"}}


def make(*words):
    if INSTALLED:
        return
    inherited = ("MAKEFLAGS", "MFLAGS", "MAKELEVEL", "VARIANT")
    with contextlib.ExitStack() as stack:
        stack.callback(os.close, host.lock(ROOT, wait=True))  # graders share the build
        done = subprocess.run(["make", "-s", "-j%d" % os.cpu_count(), *words], cwd=ROOT, capture_output=True, text=True,
                              env={key: os.environ[key] for key in os.environ if key not in inherited})
    if done.returncode != 0:
        raise Refused(EXIT_MISSING, "mailraft itself does not build; run %s/tools/setup course\n%s"
                      % (ROOT, done.stderr[-1000:]))


def link_inputs(tests):
    """Returns {program: what it is made of, besides the student's objects}."""
    require_compiler()
    if not shutil.which("pkg-config") or subprocess.call(["pkg-config", "check"]) != 0:
        raise Refused(EXIT_MISSING, "the C labs need pkg-config and the Check library; install them")
    suites = {test.name: test.path if INSTALLED else "%s/%so" % (BUILD, test.path[:-1])
              for test in tests if test.kind == "unit"}
    make("lab-kit", *suites.values())
    shared = [KIT + "guard.o", KIT + "libraftsim.a", *read(ROOT, KIT, "libraries").split()]
    check = subprocess.check_output(["pkg-config", "--libs", "check"], text=True).split()
    inputs = {name: [suite, KIT + "world.o", *shared, *check] for name, suite in suites.items()}
    return inputs if len(suites) == len(tests) else {**inputs, "raftsim": shared}


def empty_page():
    """What stands before the events on a page, and what stands after them."""
    return read(ROOT, PAGE).split("@TRACE@\n")


def symbols(kind, *path):
    return set(subprocess.check_output(["nm", "-gj", "--%s-only" % kind, os.path.join(*path)], text=True).split())


class Grader:
    real_time = False

    def __init__(self, directory, settings, cpu_seconds):
        self.directory, self.cpu_seconds = directory, cpu_seconds
        self.design, self.files = settings["design"], settings["files"]
        self.results = os.path.join(directory, "results")

    def built(self, name):
        return os.path.join(self.results, "build", os.path.basename(name))

    def build(self, tests):
        """Returns the compiler's warnings."""
        inputs = link_inputs(tests)
        os.makedirs(self.built(""), exist_ok=True)
        warnings, objects = "", []
        for path in self.files:
            objects.append(self.built(path.replace("/", "-") + ".o"))
            warnings += self.compile(path, objects[-1])
        for program, words in inputs.items():
            child.build([*COMPILE, "-no-pie", *objects, *words, "-o", self.built(program)], ROOT, self.results)
        return warnings

    def compile(self, path, target):
        if not os.path.isfile(os.path.join(self.directory, path)):
            raise Failure("compile error", "%s is missing; copy it from a new lab (raftlab new)" % path)
        warnings = child.build(COMPILE + ["-MMD", "-c", path, "-o", target], self.directory, self.results)
        for word in re.findall(r"(?:\\ |\S)+", read(target[:-1] + "d")):  # the files that the compiler read
            used = os.path.realpath(os.path.join(self.directory, word.replace("\\ ", " ")))
            if used == os.path.join(ROOT, path):
                raise Failure("compile error", "%s uses the shipped solution, %s" % (path, used))
        # The linker would quietly take what is missing from the shipped file.
        shipped = re.findall(r"/%so:\w+ \w (\w+)" % re.escape(path[:-1]), read(ROOT, KIT, "symbols"))
        missing = set(shipped) - symbols("defined", target)
        if missing:
            raise Failure("compile error", "%s must define %s" % (path, ", ".join(sorted(missing))))
        called = symbols("undefined", target)
        for why, names in FORBIDDEN.items():
            if called & names:
                raise Failure("compile error", "%s must not call %s: %s" % (path, min(called & names), why))
        child.build(COUNT_MEMORY + [target], ROOT, self.results)
        return warnings

    def run(self, test, seed=None, record=False):
        """Returns a Failure or None. Leaves a story and a page if a scenario fails, or with `record`."""
        output = os.path.join(self.results, test.name + ".txt")
        if test.kind == "unit":
            failure = self.run_unit(test, output)
        else:
            failure = self.run_scenario(test, output, seed, record)
        if failure is None and not record:
            os.remove(output)
        return failure

    def run_unit(self, test, output):
        program = self.built(test.name)
        status = child.run([program], self.cpu_seconds, output, cwd=ROOT, env={"CK_FORK": "no"})
        said = read(output)
        if status == 0 and re.search(r"100%: Checks: [1-9]", said):
            return None
        cases = re.findall(r"^(\S+:\d+):[FE]:[^:]*:(\w+):\d+: (.*)", said, re.M)
        if cases:
            cases.sort(key=lambda case: int(case[0].rpartition(":")[2]))  # basics first
            rule, *others = dict.fromkeys(sentence_of(name) for _, name, _ in cases)
            also = ["also fails: " + other for other in others[:4]]
            also += ["and %d more" % len(others[4:])] if others[4:] else []
            failure = Failure(rule, "\n".join(["%s: %s" % (cases[0][0], cases[0][2]), *also]))
        else:
            failure = self.accident(program, status, said)
        failure.files["output"] = output
        return failure

    def play(self, test, output, seed, *options):
        program = self.built("raftsim")
        status = child.run([program, "play", test.path, "--design", self.design, "--seed", str(seed), *options],
                           self.cpu_seconds, output, cwd=ROOT)
        said = read(output)
        if status == 0 and "1 played, all held" in said:
            return None
        found = re.search(r"FAILED  (.*)\n  at +(.*)\n  what +(.*)", said)
        if found:
            return Failure(found[1], "at %s: %s" % (found[2], found[3]))
        if status in (65, 66) and said.startswith("raftsim: "):
            raise Refused(status, said[len("raftsim: "):].strip())
        return self.accident(program, status, said)

    def run_scenario(self, test, output, seed, record):
        for seed in seeds_of(test) if seed is None else [seed]:
            failure = self.play(test, output, seed)
            if failure or record:
                break
        else:
            return None
        page = os.path.join(self.results, test.name + ".html")
        self.play(test, output, seed, "--story", "--html", page)
        self.finish_page(page)
        if failure:
            failure.files, failure.seed = {"story": output, "page": page}, seed
            if failure.rule in ("expectation", "progress"):
                failure.hint = purpose_of(test)
        return failure

    def finish_page(self, page):
        """Shows the student's sources instead of the solution, and completes a page cut short by a crash."""
        head, tail = empty_page()
        text = read(page) if os.path.exists(page) else head
        if not text.endswith(tail):
            text += "\n" + tail
        for path in self.files:
            before, tag, rest = text.partition('data-path="%s">\n' % path)
            if tag:
                source = read(self.directory, path).replace("</", "<\\/").replace("<!", "<\\!")
                text = before + tag + source + rest[rest.index("</script>"):]
        write(page, text)

    def accident(self, program, status, said):
        """The program ended without a verdict: says how, and where in the student's files."""
        said, _, stack = said.partition("\nstack:")
        places = subprocess.run(["addr2line", "-fpie", program], input="\n".join(stack.split()[:32]),
                                capture_output=True, text=True).stdout
        own = re.findall(r"(\w+) at .*/((?:%s|test/unit/\w+/\w+.c):\d+)" % "|".join(self.files), places)
        where = "".join("\nin %s, %s" % place for place in list(dict.fromkeys(own))[:3])
        if status == -signal.SIGXCPU:
            return Failure("hang", "not finished within %d s of CPU time%s" % (self.cpu_seconds, where))
        last_words = "" if status in (-signal.SIGSEGV, 0) else said.strip().rpartition("\n")[2][:300]
        return Failure("crash", child.ending(status) + (last_words and ": " + last_words) + where)


def sentence_of(case):
    function, _, rule = case.partition("__")
    return "%s: %s" % (function, rule.replace("_", " "))


def seeds_of(test):
    """The first few seeds that the scenario names, or else the simulator's default."""
    found = re.search(r"^seeds? (\d+)(?:\.\.(\d+))?", read(ROOT, test.path), re.M)
    return range(int(found[1]), int(found[2] or found[1]) + 1)[:10] if found else [42]
