"""Reads a scenario through `raftsim parse`, and rejects the statements that need the simulator.

Real servers can play some files outside the grammar, for example with `run 2m` or without `spares`. A syntax error
is therefore only a warning if the player knows every statement."""
import json
import os
import re
import subprocess
import sys
from typing import Iterator

from mailraft import harness
from mailraft.harness.scenario import Scenario, Unplayable

TIMERS = "their election timers cannot be frozen or fired"
EMPTY = "they begin with an empty log"
BUILD = "all run this build and start together"
COUNTED = "their calls are not counted"
REFUSED = {"timers": TIMERS, "timeout": TIMERS, "log": EMPTY, "term": EMPTY, "feature": BUILD,
           "founded": BUILD, "upgrade": BUILD, "crash-at-write": COUNTED, "kill-at-write": COUNTED,
           "exhaust": "memory, threads and descriptors belong to the host",
           "relocate": "their addresses are fixed",
           "full": "the kernel manages the queues between them", "swap": "data directories cannot be moved"}
POSITION = "an entry's position depends on the load"
MESSAGES = "their messages are not counted"
NOT_EXPECTED = {"log": POSITION, "log-bytes": POSITION, "messages": MESSAGES, "bytes": MESSAGES,
                "said": "the number of log lines is not deterministic"}
DISK = re.compile(r"sync=EIO|write=EIO|write=ENOSPC|slow=[\d.]+m?s|stall|heal")


def why_not(words: list[str], can_reset: bool) -> str | None:
    """Why real processes cannot play this statement; None: they can."""
    verb = words[0]
    reason: str | None
    if verb in ("at", "after"):
        return why_not(words[2:], can_reset)
    if verb in ("until", "not"):
        return why_not(words[1:], can_reset)
    if verb == "expect":
        what = words[1]
        if what == "term" and words[2] != "same":
            reason = "the number of elections is not deterministic"
        else:
            reason = NOT_EXPECTED.get(what)
            if what in ("snapshot", "commit") and words[-2] in ("=", "<=", "<", ">"):
                reason = POSITION
            if what == "stopped" and words[3:4] == ["code"] and len(words) > 4:
                reason = "their error codes are not recorded"
        return reason and f'"{" ".join(words[:3])}" cannot be checked on real processes: {reason} (simulator-only)'
    reason = REFUSED.get(verb)
    if verb == "disk" and not DISK.fullmatch(" ".join(words[2:])):
        verb, reason = "disk ... " + " ".join(words[2:]), "only its calls can fail or wait"
    if verb in ("hold", "release") and words[4:] not in ([], ["any"]):
        verb, reason = "%s ... %s" % (verb, words[4]), "all messages of a link can be held, not one kind"
    if verb == "reset" and not can_reset:
        return '"reset" cannot be played on real processes: only proxied links can be reset (--network proxy)'
    if verb in ("async", "pipe") and words[2] in ("do", "transfer", "readmit", "member"):
        verb, reason = f"{verb} ... {words[2]}", "their clients send only plain commands"
    if verb == "member" and words[1] == "move":
        verb, reason = "member move", "their addresses are fixed"
    return reason and f'"{verb}" cannot be played on real processes: {reason} (simulator-only)'


class ScenarioFile(Scenario):
    def __init__(self, path: str, verbs: set[str], can_reset: bool, build: str) -> None:
        # The build under test may have only raftd.
        own = os.path.join(harness.BUILD, "raftsim")
        self.raftsim = own if os.path.exists(own) else os.path.join(build, "raftsim")
        self.can_reset = can_reset
        self.error_line, self.error = sys.maxsize, ""  # the first syntax error
        super().__init__(path, verbs)
        if self.error:
            print(f"raftstress: warning: {path}:{self.error_line}: {self.error}; playing the file anyway",
                  file=sys.stderr)

    def statements(self, text: str) -> Iterator[tuple[int, list[str]]]:
        text = re.sub(r"\r\n?", "\n", text)
        done = subprocess.run([self.raftsim, "parse"], input=text, capture_output=True,
                              encoding="utf-8", errors="replace", check=False)
        if done.returncode not in (0, os.EX_DATAERR):
            raise OSError(f"{self.raftsim} parse exited with status {done.returncode}; rebuild it with make")
        if not done.stdout:
            raise Unplayable(self.path + done.stderr.partition("standard input")[2].rstrip())
        parsed = json.loads(done.stdout)
        if parsed["error"]:
            _, line, message = parsed["error"].split(":", 2)
            self.error_line, self.error = int(line), message.strip()
        return iter(parsed["lines"])

    def refusal(self, number: int, words: list[str]) -> str | None:
        reason = why_not(words, self.can_reset)
        if not reason and (verb := self.unknown(words)) is not None:
            kind = "simulator-only" if number < self.error_line else "unknown or simulator-only"
            reason = f'"{verb}" cannot be played on real processes: it is {kind}; use raftsim play'
        return self.error if reason and number == self.error_line else reason
