"""Every step of CI, the nightly run and a release, in the order in which they start."""
import re
from dataclasses import replace
from pathlib import Path
from typing import Iterable, Iterator

from mailraft.lab.course import LABS
from mailraft.harness import edits

from .step import Load, Preparation, Step, Tier

MAKE = 'make -s -j"$(nproc)"'
RAFTSIM = "build/release/raftsim"
# One failure must not hide the remaining seeds, and minimising it takes minutes.
SWEEP = f"{RAFTSIM} chaos --keep-going --no-shrink"
# These measure speed.
TIMING_TESTS = ("test_bench.", "test_cost.")
# The group "labs" runs these.
LAB_TESTS = ("test_lab.", "test_lab_archive.", "test_lab_grades.", "test_lab_pre_vote.", "test_lab_service.",
             "test_lab_skips.")
# The group "overload" runs this alone, because it takes gigabytes of memory.
BULK_LOAD_TEST = "test_bulk_load."
# These run none of the variant's programs, and "process/extended" or CI runs them.
GATEWAY_CHAOS = "--servers 3 --design mixed --seconds 20 --port gateway"
TESTS_WITHOUT_PROGRAMS = ("test_alert_rules.", "test_lint_cycles.", "test_nightly.", "test_planted.", "test_runners.")
# These ignore DESIGN, and "process/extended" or CI runs them.
TESTS_WITHOUT_DESIGN = (*TESTS_WITHOUT_PROGRAMS, "test_install.", "test_lab_grades.", "test_raftcheck.",
                        "test_raftsim.", "test_raftsim_limits.", "test_sim_live.", "test_stress.",
                        "test_stress_adapters.", "test_stress_checks.", "test_stress_targets.", "test_switch.",
                        "test_sim_lessons.", "test_raftcheck_isolation.", "test_stress_transactions.",
                        "test_lab_pre_vote.", "test_lab_service.", "test_lab_skips.")
# A mixed cluster contains each of these, so only --release repeats its runs with them alone.
DESIGNS_IN_MIXED = ("per-state", "dispatch", "step")
# ThreadSanitizer cannot find a race in the simulator, which runs one fiber at a time.
SIMULATOR_TESTS = ("test_raftsim.", "test_docs.Examples.test_simulator")

# The standard tests that each sanitizer also runs in a mixed cluster.
SANITIZED_TESTS = {
    "asan": "test_failures test_order test_restore test_lives test_sessions test_users test_alike test_scripts "
            "test_databases test_divergence test_login test_log_writer test_blocking test_collections",
    "tsan": "test_failures test_transfer test_transactions test_members test_divergence test_log_writer test_blocking"}
LINT_FILES = "make -s -o lint-structure VARIANT=lint BUILD_DIR=build/lint build/lint/proto/raft.pb.h lint"


def setup(*targets: str) -> tuple[Preparation, ...]:
    return tuple(Preparation(f"setup-{target}", f"tools/setup {target}") for target in targets)


def build(variant: str, targets: str) -> Preparation:
    return Preparation(f"build-{variant}", f"{MAKE} VARIANT={variant} {targets}")


RELEASE = (*setup("nightly", "extended"), build("release", "process-programs unit-programs manuals lab-kit"))
SANITIZED = {"asan": (*RELEASE, build("asan", "process-programs unit-programs")),
             "tsan": (*RELEASE, build("tsan", "process-programs"))}
FUZZERS = (*RELEASE, *setup("fuzz"), build("fuzz", "fuzzers build/fuzz/test/unit/check_kv_scripts"))
# A compiler cache would make the second build of `make reproducible` a copy of the first, and the caller's flags would
# replace Debian's.
MAKE_PACKAGES = "env -u CFLAGS -u CPPFLAGS -u LDFLAGS CCACHE_DISABLE=1 make -s"
PACKAGES = (*RELEASE, Preparation("deb", f"""
    built=$(git rev-parse HEAD; git diff HEAD | sha256sum)
    [ "$built" != "$(cat build/package/built-from 2>/dev/null)" ] || exit 0
    rm -rf build/package; {MAKE_PACKAGES} deb; echo "$built" >build/package/built-from"""))
HOSTS = (*PACKAGES, Preparation("hosts", f"{MAKE} build/package/hosts build/release/deploy_verbs"))
OLD_PACKAGES = Preparation("old-packages", "make -s build/package/previous")


def ci_step(name: str, load: Load, needs: tuple[Preparation, ...], *commands: str) -> Step:
    return Step(name, "\n".join(commands), load, needs, tier=Tier.CI)


def fixed_seeds(count: int) -> Iterator[str]:
    for servers in (1, 3, 5):
        yield f'{RAFTSIM} chaos --seconds 20 -j "$(nproc)" --design mixed --servers {servers} --seeds 1..{count}'


def make_without_simulator(variant: str) -> str:
    return f"{MAKE} VARIANT={variant} -o build/{variant}/raftsim"


def mixed_process_tests(variant: str, options: str = "") -> str:
    return (f'DESIGN=mixed {make_without_simulator(variant)} TIER=standard process '
            f'PROCESS="{SANITIZED_TESTS[variant]}" PROCESS_OPTIONS="{options}"')


def ci() -> Iterator[Step]:
    """The background steps come first, so that they use the time in which the process tests wait."""
    lint, extended = setup("lint"), setup("extended")
    asan, tsan = make_without_simulator("asan"), make_without_simulator("tsan")
    yield ci_step("lint/structure", Load.ALL_CORES, lint, f"{MAKE} QUICK=yes lint-structure")
    # These have the packages of "lint", so that "test" still runs without the extended ones.
    yield ci_step("compat/build", Load.BACKGROUND, lint, "make -s QUICK=yes previous")
    yield ci_step("asan/build", Load.BACKGROUND, lint, f"{asan} process-programs unit-programs UNIT=fuzz")
    yield ci_step("tsan/build", Load.BACKGROUND, lint, f"{tsan} process-programs")
    # "test" plays the scenarios in the per-state design.
    yield ci_step("sim", Load.BACKGROUND, (Preparation("setup", "tools/setup"),),
                  "test/run-scenarios build/release dispatch step",
                  *(f"{RAFTSIM} differ --seeds 1..10 --pile {pile}" for pile in (1, 8)),
                  *fixed_seeds(30),
                  f'{RAFTSIM} chaos {GATEWAY_CHAOS} -j "$(nproc)" --seeds 1..10',
                  f"{RAFTSIM} partitions --design mixed",
                  f'{RAFTSIM} explore --cpu --time 10s -j "$(nproc)"')
    # An exhaustive search, a violation without a rule, and a goal.
    yield ci_step("model", Load.BACKGROUND, setup("model"), 'make -s model MODEL="wipe COUNT_NAMED_ID wipe-goal"')
    # The last background step must keep all cores busy, because the other steps may have finished.
    yield ci_step("lint/files", Load.BACKGROUND, lint, f"{LINT_FILES} QUICK=yes")
    yield ci_step("test", Load.ALL_CORES, (),
                  "grep -qx ' *tools/setup test' README.md || { echo 'README.md lacks the test command'; exit 1; }",
                  "test/at-boot tools/setup test")
    yield ci_step("test/docs", Load.ALL_CORES, (), f"{MAKE} check-docs")
    yield ci_step("extended/unit", Load.ALL_CORES, extended, f"{MAKE} QUICK=yes unit-slow")
    yield ci_step("extended/process", Load.ALL_CORES, extended, f"{MAKE} process TIER=extended PROCESS_OPTIONS=--quick")
    yield ci_step("extended/pages", Load.ALL_CORES, extended, f"{MAKE} page-test")
    yield ci_step("compat/tests", Load.ALL_CORES, extended, f"{MAKE} -k QUICK=yes rolling released-scenarios abi")
    yield ci_step("asan/tests", Load.ALL_CORES, extended, f"{asan} unit UNIT=fuzz",
                  mixed_process_tests("asan", "--quick"))
    yield ci_step("tsan/tests", Load.ALL_CORES, extended, mixed_process_tests("tsan", "--quick"))
    # One for each kind of checker: the simulator, unit tests and process tests.
    yield ci_step("mutants", Load.ALL_CORES, extended,
                  f'{MAKE} planted PLANTED="07-reply-before-sync peers-length-believed-unchecked '
                  'start-descriptors-left-closed"')
    yield Step("package", "make -s deb", Load.ALL_CORES, setup("package"), tier=Tier.CI_IF_NAMED)


def tier_of(design: str) -> Tier:
    return Tier.RELEASE if design in DESIGNS_IN_MIXED else Tier.NIGHTLY


def release_only(steps: Iterable[Step]) -> Iterator[Step]:
    return (replace(step, tier=Tier.RELEASE) for step in steps)


def process_tests(name: str, count: int, variables: str, needs: tuple[Preparation, ...],
                  omitted: tuple[str, ...] = ()) -> Iterator[Step]:
    options = "".join(f" --omit {test}" for test in omitted)
    for number in range(1, count + 1):
        yield Step(f"{name}-{number}",
                   f'make -s process {variables} PROCESS_OPTIONS="--part {number}/{count}{options}"',
                   Load.ALL_CORES, needs)


def process() -> Iterator[Step]:
    needs = (*RELEASE, *setup("bench", "libraries", "gitea", "huey", "newer", "rabbitmq", "zookeeper"))
    yield Step("process/timing", f'make -s process TIER=nightly PROCESS="{" ".join(TIMING_TESTS)}"', Load.ALONE, needs)
    yield Step("speed", "make -s bench-release", Load.ALONE, (*RELEASE, *setup("bench")))
    yield from process_tests("process/nightly", 4, "TIER=nightly", needs, (*TIMING_TESTS, *LAB_TESTS, BULK_LOAD_TEST))
    # CI omits those in test/process/slow-tests.
    yield from process_tests("process/extended", 3, "TIER=extended", (*RELEASE, *setup("lint")))
    yield from process_tests("process/mixed", 2, 'DESIGN=mixed TIER="standard extended"', RELEASE,
                             TESTS_WITHOUT_DESIGN)


def sanitizers() -> Iterator[Step]:
    for variant, needs in SANITIZED.items():
        yield Step(f"{variant}/unit", f"{MAKE} VARIANT={variant} unit", Load.ALL_CORES, needs)
        yield Step(f"{variant}/mixed", mixed_process_tests(variant), Load.ALL_CORES, needs)
        yield from process_tests(f"{variant}/process", 3, f'VARIANT={variant} TIER="standard extended"', needs,
                                 TESTS_WITHOUT_PROGRAMS + (SIMULATOR_TESTS if variant == "tsan" else ()))


def search(name: str, command: str, needs: tuple[Preparation, ...] = RELEASE, lock: str = "") -> Step:
    return Step(name, command, Load.BACKGROUND, needs, lock=lock)


def fresh_seeds(name: str, count: int, per_step: int, options: str) -> Iterator[Step]:
    for first in range(0, count, per_step):
        yield search(f"{name}{first // per_step + 1}",
                     f"{SWEEP} {options} --seeds $((SEED + {first}))..$((SEED + {first + per_step - 1}))")


def searches() -> Iterator[Step]:
    # One search, because each shorter one would visit the same shallow states. Ten minutes on two cores.
    yield Step("explore", f'{RAFTSIM} explore --cpu --time "$CPU"s --seed "$SEED" -j "$(nproc)" -o "$OUT/failure.scn"',
               Load.BACKGROUND, RELEASE, cpu_seconds=1200)
    yield from fresh_seeds("seeds/", 5000, 2500, "--design mixed --servers 3 --seconds 10")


def simulator() -> Iterator[Step]:
    """The parts of `make sim`. CI plays the scenarios in the other three designs."""
    yield search("sim/scenarios", "JOBS=1 test/run-scenarios build/release dispatch-mailbox mixed")
    yield search("sim/differ", "; ".join(f"{RAFTSIM} differ --seeds 1..300 {options}"
                                         for options in ("", "--servers 5", "--pile 8")))
    yield search("sim/fixed-seeds", "\n".join(fixed_seeds(100)))
    yield search("sim/coverage", "make -s sim-coverage JOBS=1", (*RELEASE, build("simcov", "build/simcov/raftsim")))
    yield search("sim/designs", "; ".join(
        f"{SWEEP} --design {design} --servers {servers} --seconds 20 --seeds $SEED..$((SEED + 399))"
        for design in ("dispatch", "step") for servers in (3, 5)))
    for design in edits.DESIGNS:
        step = search(f"asan/scenarios-{design}", f"JOBS=1 test/run-scenarios build/asan {design}", SANITIZED["asan"])
        yield replace(step, tier=tier_of(design))
    yield search("asan/sweeps", "make -s VARIANT=asan sim-sweeps SEEDS=1..100 DIFFER_SEEDS=1..100 JOBS=1",
                 SANITIZED["asan"])


def long_sweeps() -> Iterator[Step]:
    yield from fresh_seeds("sim/three-", 7000, 1750, "--servers 3 --seconds 20")
    yield from fresh_seeds("sim/mixed-", 7000, 1750, "--servers 5 --design mixed --seconds 20")
    # Only two of seven seeds have a client port otherwise.
    yield from fresh_seeds("sim/port-", 2000, 1000, "--servers 3 --design mixed --seconds 20 --port always")
    yield from fresh_seeds("sim/gateway-", 1000, 1000, GATEWAY_CHAOS)
    # The seeds of sim/mixed again, in the per-state design alone.
    yield from release_only(fresh_seeds("sim/five-", 7000, 1750, "--servers 5 --seconds 20"))


def analysis() -> Iterator[Step]:
    yield Step("analyze", "make -s analyze JOBS=1", Load.BACKGROUND, (*RELEASE, *setup("lint")))
    yield search("lint/mutants", "test/planted/run --check build/release")
    yield search("lint/all-files", LINT_FILES, setup("lint"))
    yield search("model/standard", "make -s model", setup("model"), lock="model")
    searches = Path("test/model/run").read_text().partition("\nNIGHTLY = {")[2].partition("\n}")[0]
    for name in re.findall(r'"(.*)":', searches) or ["--nightly"]:
        yield search(f"model/{name}", f"test/model/run {name}", setup("model"), lock="model")  # up to 4 GiB each


def fuzz() -> Iterator[Step]:
    # clang must compute the same digests as gcc.
    yield Step("fuzz/digests", "test/run-unit build/fuzz check_kv_scripts", Load.ONE_CORE, FUZZERS)
    for target in re.findall(r"^    X\((\w+)\)", Path("test/fuzz/fuzz.h").read_text(), re.MULTILINE):
        # libFuzzer measures real time, and first replays the corpus.
        yield Step(f"fuzz/{target}", f"test/run-fuzz build/fuzz $((CPU < 15 ? 20 : CPU + 6)) 1 fuzz_{target}",
                   Load.ONE_CORE, FUZZERS, cpu_seconds=60)


def mutants(kinds: tuple[str, ...], per_step: int, load: Load) -> Iterator[Step]:
    every = [edits.Mistake(str(path)) for path in Path("test/planted").glob("*/*.edit")]
    # Sorted, so that few steps run the same checker on unmodified code.
    chosen = sorted((each.judge, each.name) for each in every if each.judge and each.judge[0] in kinds)
    names = [name for _, name in chosen]
    for first in range(0, len(names), per_step):
        yield Step(f"planted/{kinds[0]}-{first // per_step + 1}",
                   f'test/planted/run --cpus 1 --journal "$OUT/caught.journal" build/release '
                   f'{" ".join(names[first:first + per_step])}', load, RELEASE)


def stress_mutants() -> Iterator[Step]:
    yield Step("planted/stress", 'make -s stress-planted PLANTED_OPTIONS="--cpus 1 --journal $OUT/caught.journal"',
               Load.HALF_CORE, RELEASE)


def stress() -> Iterator[Step]:
    for network in ("inside", "netns"):
        yield Step(f"stress/partitions-{network}", f'tools/raftstress partitions --network {network} --out "$OUT"',
                   Load.ALL_CORES, RELEASE)
    for network in ("inside", "proxy", "netns"):
        for design in ("mixed", *DESIGNS_IN_MIXED):
            yield Step(f"stress/{design}-{network}", f"make -s stress STRESS_DESIGNS={design} "
                       f'STRESS_NETWORKS={network} STRESS_DIR="$(mktemp -d "$OUT/report-XXXX")"',
                       Load.ONE_CORE, RELEASE, tier=tier_of(design))


def overload() -> Iterator[Step]:
    for number in range(20):
        yield Step(f"overload/{number + 1}", f'tools/raftstress overload --seed $((SEED + {number})) --out "$OUT"',
                   Load.ALL_CORES, RELEASE)
    yield Step("overload/bulk-load", f"make -s process TIER=nightly PROCESS={BULK_LOAD_TEST}", Load.ALONE, RELEASE)


def installations() -> Iterator[Step]:
    """The longest first, so that the others run concurrently with them."""
    yield Step("package/trial", "make -s -o deb trial", Load.ONE_CORE, PACKAGES)
    for number in range(1, 5):
        yield Step(f"package/test-{number}", f'make -s -o deb package-test PROCESS_OPTIONS="--part {number}/4"',
                   Load.ONE_CORE, (*HOSTS, OLD_PACKAGES))
    for number in range(2):
        yield Step(f"package/operations-{number + 1}",
                   f"PACKAGES=$PWD/build/package OPERATIONS_SEED=$((SEED + {number})) "
                   "test/run-process build/release test_deploy_random", Load.ONE_CORE, HOSTS)
    yield Step("kubernetes", "make -s kubernetes-test", Load.ONE_CORE, (*RELEASE, *setup("kubernetes")))
    yield Step("rolling", "make -s rolling", Load.ONE_CORE, RELEASE)
    yield Step("pages", "make -s page-test TIER=nightly JOBS=1", Load.ONE_CORE, RELEASE)
    yield Step("playground", "make -s playground-test", Load.ONE_CORE, (*RELEASE, *setup("browsers", "playground")))
    yield Step("site", "make -s site-test", Load.ONE_CORE, (*RELEASE, *setup("browsers", "playground", "site")))
    yield Step("examples", "make -s examples", Load.ONE_CORE, (*RELEASE, *setup("examples")))
    yield Step("package/reproducible", f"{MAKE_PACKAGES} -o deb reproducible", Load.BACKGROUND, PACKAGES)


def labs() -> Iterator[Step]:
    """The parts of `make labs`."""
    for lab in LABS:
        yield Step(f"labs/course-{lab}", f"tools/raftlab check --grade {lab}", Load.ONE_CORE, RELEASE)
    for number in range(1, 7):
        yield Step(f"labs/tests-{number}", f'make -s lab-tests PROCESS_OPTIONS="--part {number}/6"', Load.ONE_CORE,
                   (*RELEASE, *setup("examples")))


def platforms() -> Iterator[Step]:
    for platform, load in (("debian-13", Load.ALL_CORES), ("arm64", Load.ALL_CORES), ("image", Load.ONE_CORE)):
        yield Step(f"platforms/{platform}", f"make -s platform-test PLATFORM={platform}", load,
                   (*RELEASE, *setup("platforms")))
    yield Step("platforms/unusual-host", "test/platforms/unusual-host", Load.ALL_CORES, (*RELEASE, *setup("platforms")))
    # In CI, the build has advanced the clock by the time a suite starts.
    yield Step("platforms/at-boot", "find test/unit -name 'check_*.c' | xargs basename -s .c | "
               "xargs -n 1 -P 3 test/at-boot test/run-unit build/release", Load.ALL_CORES, RELEASE)
    for compiler in ("gcc", "clang"):
        yield Step(f"platforms/newest-{compiler}", f"test/platforms/newest-compiler {compiler}", Load.ALL_CORES,
                   RELEASE)
    yield Step("platforms/workflow", "test/platforms/workflow", Load.ONE_CORE, setup("lint"))
    yield Step("binaries", "make -s binaries-test", Load.ALL_CORES, (*RELEASE, *setup("platforms", "binaries")))


def all_steps() -> list[Step]:
    """The steps that can find a lost write, a stale read or a crash come first."""
    return [*ci(), *searches(), *long_sweeps(), *simulator(), *analysis(),
            Step("unit-slow", f"{MAKE} unit-slow", Load.ALL_CORES, RELEASE),
            *mutants(("simulator",), 40, Load.BACKGROUND), *mutants(("chaos", "explore"), 13, Load.BACKGROUND),
            *stress(), *overload(), *sanitizers(), *fuzz(), *process(), *installations(), *platforms(), *labs(),
            *stress_mutants(), *mutants(("process",), 20, Load.HALF_CORE), *mutants(("unit",), 60, Load.HALF_CORE)]
