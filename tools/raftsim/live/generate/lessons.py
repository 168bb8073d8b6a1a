"""Reads tours and mistakes: scenarios with captions in their comments. ../README.md describes the format."""
import re
import sys
from pathlib import Path

from . import switches

VIEWS = ("servers", "log", "majority", "leader", "timer", "term",
         "vote", "check", "commit", "change", "progress", "NEWER_TERM", "REQUEST_VOTE", "APPEND_REPLY",
         "VOTE_REPLY", "APPEND_ENTRIES", "COMMANDS", "TIMEOUT", "source", "mailbox")
OUTCOMES = ("data", "stall", "stop")
PANELS = ("ring", "logs", "table", "code")


def lesson(path: Path) -> dict[str, object]:
    text = path.read_text("utf-8").replace("\n#  ", "")
    title = re.match(r"# (\d+)\. (.+)", text)
    if not title:
        sys.exit(f'{path}:1: expected a position and a title, such as "# 1. An election"')
    steps, now_ns = [], 0
    found: dict[str, object] = {"name": path.stem, "position": int(title[1]), "title": title[2]}
    for line in text.splitlines():
        if run := re.fullmatch(r"run (\d+)ms", line):
            now_ns += int(run[1]) * 10 ** 6
        elif caption := re.fullmatch(r"# S(\d)(?: (\w+))?(?: @([\w,]+))?: (.+)", line):
            if caption[2] not in (None, *VIEWS):
                sys.exit(f'{path}: "{caption[2]}": expected one of {", ".join(VIEWS)}')
            panels = caption[3].split(",") if caption[3] else None
            if not set(panels or ()) <= set(PANELS):
                sys.exit(f'{path}: "@{caption[3]}": expected some of {", ".join(PANELS)}')
            steps.append({"at": now_ns, "server": int(caption[1]), "view": caption[2] or "", "panels": panels,
                          "text": caption[4]})
        elif line == "# Start":
            found["start"] = now_ns
        elif line.startswith("# Broken: "):
            found["broken"] = line.removeprefix("# Broken: ")
        elif line.startswith("run "):
            sys.exit(f'{path}: "{line}": expected whole milliseconds, such as "run 20ms"')
    return {**found, "steps": steps, "scenario": re.sub(r"(?m)^(#.*)?\n", "", text)}


def experiment(path: Path) -> dict[str, object] | None:
    """Returns None if the primer no longer has the line."""
    notes = dict(re.findall(r"(?m)^# (Line|Outcome|Restored): (.+)", path.read_text("utf-8").replace("\n#  ", "")))
    if not notes:
        return lesson(path)  # the run for every line that has none of its own
    if len(notes) < 3 or notes["Outcome"] not in OUTCOMES:
        sys.exit(f"{path}: expected the comments Line, Restored and Outcome, which is one of {', '.join(OUTCOMES)}")
    place = switches.find(notes["Line"])
    if not place:
        return None
    return {**lesson(path), "place": place, "outcome": notes["Outcome"], "restored": notes["Restored"]}
