"""The scripts behind `make test`: its summary, the commands that repeat a failure, and test/at-boot."""
import os
import re

import pytest

from cluster import PATIENCE, TOP, run

pytestmark = pytest.mark.extended

MAKEFILE = """\
first: ; @echo 'repeat: one'; echo 'repeat: two'; echo '2 failed'; false
second: ; @echo "$(WORD) passed"
third: ; @echo 'no compiler'; false
"""
UPTIME = ("cut", "-d", " ", "-f1", "/proc/uptime")


def test_a_failing_part_does_not_stop_the_others(tmp_path):
    (tmp_path / "Makefile").write_text(MAKEFILE)

    def summary(*parts):
        status, text = run(f"{TOP}/test/run-parts", *parts, cwd=tmp_path, env={"PATH": os.environ["PATH"]})
        return status, [" ".join(line.split()) for line in text.partition("\nSummary")[2].splitlines()[1:]]

    assert summary("second WORD=all") == (0, ["passed second all passed"])
    assert summary("first", "second WORD=all", "third X=1") == (1, [
        "FAILED first 2 failed", "passed second all passed", "FAILED third no compiler",
        "To repeat the failures:", "one", "two", "make third X=1"])


def test_the_printed_command_repeats_a_failure():
    """The selected test is in a pytest-xdist group, and fails because the build is missing."""
    def repeats(command):
        status, text = run("sh", "-c", command, cwd=TOP, timeout=5 * PATIENCE, env={"PATH": os.environ["PATH"]})
        assert status == 1, text
        return re.findall(r"^repeat: (.*)", text, re.MULTILINE)

    arguments = "'no build' 'test_overload.test_profile[garbage]'"
    expected = f"DESIGN=step test/run-process {arguments}"
    assert repeats(f"DESIGN=step test/run-process -j 2 {arguments}") == [expected]
    assert repeats(expected) == [expected]


def test_at_boot_sets_the_clock_or_warns():
    status, text = run(f"{TOP}/test/at-boot", *UPTIME)
    assert status == 0 and ("NOT tested" in text or float(text) < 30), text


def test_at_boot_runs_the_command_where_root_may_not_set_clocks():
    restricted = ("setpriv", "--bounding-set=-sys_time", "--inh-caps=-sys_time")
    if os.geteuid() != 0 or run(*restricted, "true")[0] != 0:
        pytest.skip("only root can drop a capability")
    status, text = run(*restricted, f"{TOP}/test/at-boot", "sh", "-c", "exit 7")
    assert status == 7 and "NOT tested" in text, text
