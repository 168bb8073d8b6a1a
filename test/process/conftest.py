"""Selects process tests by name and tier, and turns unexpected skips into failures."""
import functools
import os
import re
import resource
import shlex
import signal
import subprocess

import pytest

from cluster import BUILD, SLOW, TOP, die_with_parent

# A skip is expected only for what no package can supply. A missing program is a failure.
SANITIZER_SKIPS = r"sanitizer|loaded first|uses the release build"
PRIVILEGE_SKIPS = r"\broot\b|can be mounted|no name server can be played"
HOST_SKIPS = r"core files|no IPv6|no loop devices|no address but loopback|the reference is Redis 7\.0"
# The make targets and CI pass these variables to the tests, so a command that repeats a failure needs them too.
INPUTS = ("DESIGN", "PREVIOUS_RAFTD", "BRIDGE_RAFTD", "PACKAGES", "EXAMPLES", "ALL_LABS")


def pytest_addoption(parser):
    parser.addoption("--select", action="append", default=[], metavar="NAME",
                     help="run the tests whose test_file.Class.test_case contains NAME")
    parser.addoption("--tier", action="append", default=[], help="standard, or a marker of test/pyproject.toml")
    parser.addoption("--omit", action="append", default=[], metavar="NAME", help="the opposite of --select")
    parser.addoption("--quick", action="store_true", help="omit the tests in slow-tests")
    parser.addoption("--part", default="1/1", metavar="I/N", help="run every Nth selected test, from the Ith")


def full_name(item):
    """Of a test, or of the report of a test or a file."""
    path, _, case = re.sub(r"@\w+$", "", item.nodeid).partition("::")  # pytest-xdist appends the group
    return os.path.basename(path).removesuffix(".py") + "." + case.replace("::", ".")


def tier_of(item):
    return next((tier for tier in ("separate", "nightly", "extended") if item.get_closest_marker(tier)), "standard")


def without_slow_tests(items):
    with open(os.path.join(os.path.dirname(__file__), "slow-tests")) as listed:
        slow = set(listed.read().splitlines())
    return [item for item in items if slow.isdisjoint((full_name(item), full_name(item).partition("[")[0]))]


def fail_unmatched(name):
    pytest.fail("no test matches %r" % name, pytrace=False)


def pytest_collection_modifyitems(session, config, items):
    names = config.getoption("select")
    tiers = config.getoption("tier") or ([] if names else ["standard"])
    items[:] = [item for item in items if not tiers or tier_of(item) in tiers]
    selected = set()
    for name in names:
        matches = [item for item in items if name in full_name(item)]
        if not matches:
            # Reported as a test, because pytest-xdist hides the text of a worker's usage error.
            items[:] = [pytest.Function.from_parent(session, name="selection", callobj=lambda: fail_unmatched(name))]
            return
        # A test of another tier runs only if its tier is requested or the name matches nothing else.
        selected.update([item for item in matches if tiers or tier_of(item) in ("standard", "extended")]
                        or matches)
    if names:
        items[:] = [item for item in items if item in selected]
    items[:] = [item for item in items if not any(name in full_name(item) for name in config.getoption("omit"))]
    if config.getoption("quick"):
        items[:] = without_slow_tests(items)
    number, count = map(int, config.getoption("part").split("/"))
    items[:] = items[number - 1::count]


def pytest_terminal_summary(terminalreporter):
    build = os.path.relpath(BUILD, TOP)
    variables = "".join(f"{name}={shlex.quote(os.environ[name])} " for name in INPUTS if name in os.environ)
    failures = terminalreporter.getreports("failed") + terminalreporter.getreports("error")
    for name in sorted(set(map(full_name, failures)) - {".selection"}):
        terminalreporter.write_line(f"repeat: {variables}" + shlex.join(["test/run-process", build, name]))


def pytest_runtest_setup():
    die_with_parent()
    # A shell ignores these in a background job, and raftd would inherit that.
    signal.signal(signal.SIGINT, signal.default_int_handler)
    signal.signal(signal.SIGHUP, signal.SIG_DFL)
    # A thousand connections need as many descriptors on both sides.
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard, max(soft, 20000)), hard))


@functools.cache
def can_unshare():
    """Being root is not enough: a container may withhold the capability."""
    return subprocess.run(["unshare", "-nm", "true"], capture_output=True).returncode == 0


def is_privileged():
    return os.path.exists("/dev/net/tun") and can_unshare()


def is_expected(reason):
    return (re.search(HOST_SKIPS, reason) or (SLOW > 1 and re.search(SANITIZER_SKIPS, reason))
            or (re.search(PRIVILEGE_SKIPS, reason) and not is_privileged()))


def fail_unexpected_skip(report):
    if report.skipped and not is_expected(report.longrepr[2]):
        report.outcome = "failed"
        report.longrepr = "unexpected skip: " + report.longrepr[2]


@pytest.hookimpl(hookwrapper=True)
def pytest_runtest_makereport():
    fail_unexpected_skip((yield).get_result())


@pytest.hookimpl(hookwrapper=True)
def pytest_make_collect_report():
    fail_unexpected_skip((yield).get_result())
