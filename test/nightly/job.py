"""Runs one shell command in its own session, which ends with the runner even if that is killed."""
import os
import subprocess
import threading
from pathlib import Path

# Background commands have no limit, because they may get no CPU for a long time.
FOREGROUND_SECONDS_MAX = 2 * 3600
# These would select fewer tests, or refer to the jobserver of an outer make.
UNSET = """MAKEFLAGS MAKELEVEL MFLAGS VARIANT JOBS UNIT QUICK CK_RUN_CASE CK_RUN_SUITE PROCESS TIER DESIGN DESIGNS
           PYTEST_ADDOPTS SEEDS DIFFER_SEEDS COVERAGE_SEEDS FUZZ FUZZ_OPTIONS STRESS STRESS_SECONDS
           STRESS_PLANTED""".split()
# With autogroups, nice only ranks the processes within a session, so the session needs the priority too.
LOWER_PRIORITY = "renice -n 19 -p $$ >/dev/null; { echo 19 >/proc/self/autogroup; } 2>/dev/null || true\n"
# Waits until its input is closed, then ends the process group $0.
WATCHDOG = """read -r _; kill -TERM -- "-$0" || exit
for _ in {1..100}; do sleep 0.1; kill -0 -- "-$0" || exit; done; kill -KILL -- "-$0"
"""


def run(command: str, log: Path, variables: dict[str, str], background: bool) -> tuple[bool, float]:
    """Appends the output to `log`. Returns whether the command succeeded, and its CPU seconds."""
    environment = {name: value for name, value in os.environ.items() if name not in UNSET} | variables
    with log.open("a") as output:
        print("$", *(f"{name}={value};" for name, value in variables.items()), command, file=output, flush=True)
        process = subprocess.Popen(["bash", "-euo", "pipefail", "-c", (LOWER_PRIORITY if background else "") + command],
                                   stdin=subprocess.DEVNULL, stdout=output, stderr=output, env=environment,
                                   start_new_session=True)
        with subprocess.Popen(["bash", "-c", WATCHDOG, str(process.pid)], stdin=subprocess.PIPE, bufsize=0,
                              stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, start_new_session=True) as watchdog:
            def time_out() -> None:
                print(f"run-nightly: stopped after {FOREGROUND_SECONDS_MAX} s", file=output, flush=True)
                watchdog.communicate()

            timer = threading.Timer(FOREGROUND_SECONDS_MAX, time_out)
            if not background:
                timer.start()
            _, status, usage = os.wait4(process.pid, 0)
            timer.cancel()
            process.returncode = os.waitstatus_to_exitcode(status)
        print(f"exit status {process.returncode}", file=output)
    return process.returncode == 0, usage.ru_utime + usage.ru_stime
