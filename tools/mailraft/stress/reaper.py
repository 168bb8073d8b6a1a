"""Runs one command of a target, and adopts every process that the command leaves behind: reaper.py MARK JSON

MARK is only there for the guard, which finds reapers by their command lines. JSON has the command's `words`, its
`identity` as options of Popen, `may_daemonise`, and a descriptor `started` to close once the command runs. With a
descriptor `held`, the reaper can hold the command's syncs (held_syncs.py), and writes the result there as a line.

If the command may daemonise and exits with status 0, the reaper exits when and as the last process does. Otherwise it
kills the remaining processes, and exits as the command did. SIGTERM makes it kill all of them."""
import contextlib
import ctypes
import json
import os
import resource
import signal
import subprocess
import sys
from typing import NoReturn

if __name__ == "__main__":
    sys.path.insert(0, os.path.dirname(os.path.dirname(os.path.dirname(os.path.realpath(__file__)))))
from mailraft.stress import held_syncs, process_tree  # noqa: E402

PR_SET_CHILD_SUBREAPER = 36
SIGNALS = {signal.SIGCHLD, signal.SIGTERM, signal.SIGINT, signal.SIGHUP}
FREEZE_SECONDS = 2


def wait(command: int, may_daemonise: bool, held: int | None) -> int:
    """Returns the status to exit with, as Popen's returncode."""
    code = 0
    while (number := signal.sigwait(SIGNALS | {held_syncs.HOLD})) == signal.SIGCHLD:
        try:
            while (ended := os.waitpid(-1, os.WNOHANG))[0]:
                code = os.waitstatus_to_exitcode(ended[1])
                if ended[0] == command:
                    if code != 0 or not may_daemonise:
                        return code
                    command = 0  # its ID may be reused
        except ChildProcessError:
            return code
    if number == held_syncs.HOLD and held is not None:
        os.write(held, b"%d %d\n" % held_syncs.hold())
        signal.sigwait(SIGNALS - {signal.SIGCHLD})
    return -signal.SIGKILL


def kill_all() -> None:
    """Freezes the processes first, so that none can react to the death of another."""
    process_tree.freeze([os.getpid()], FREEZE_SECONDS)
    with contextlib.suppress(ChildProcessError):
        while True:
            process_tree.signal_all([os.getpid()], signal.SIGKILL)
            signal.sigtimedwait({signal.SIGCHLD}, 0.1)
            while os.waitpid(-1, os.WNOHANG)[0]:
                pass


def exit_as(code: int) -> NoReturn:
    if code < 0:
        resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
        if code != -signal.SIGKILL:
            signal.signal(-code, signal.SIG_DFL)
        signal.pthread_sigmask(signal.SIG_UNBLOCK, {-code})
        os.kill(os.getpid(), -code)
    os._exit(code)


def main() -> None:
    order = json.loads(sys.argv[2])
    if ctypes.CDLL(None).prctl(PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0) != 0:
        sys.exit("raftstress: this kernel does not support PR_SET_CHILD_SUBREAPER")
    mask = signal.pthread_sigmask(signal.SIG_BLOCK, SIGNALS | {held_syncs.HOLD})
    command = subprocess.Popen(order["words"], start_new_session=True, **order["identity"],
                               preexec_fn=lambda: signal.pthread_sigmask(signal.SIG_SETMASK, mask))
    os.close(order["started"])
    code = wait(command.pid, order["may_daemonise"], order.get("held"))
    kill_all()
    exit_as(code)


if __name__ == "__main__":
    main()
