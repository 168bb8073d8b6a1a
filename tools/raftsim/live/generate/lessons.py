"""Reads tours and mistakes: scenarios with captions in their comments. ../README.md describes the format."""
import re
import sys
from pathlib import Path

from . import switches

# What a step can introduce. page.css and threads.css hide each until then.
CONCEPTS = ("servers", "log", "majority", "leader", "timer", "term", "messages", "table", "handler", "threads")
VIEWS = ("vote", "check", "commit", "change", "progress", "NEWER_TERM", "REQUEST_VOTE", "APPEND_REPLY",
         "VOTE_REPLY", "APPEND_ENTRIES", "COMMANDS", "TIMEOUT", "source", "mailbox")
OUTCOMES = ("data", "stall", "outage", "stop")
PANELS = ("ring", "logs", "table", "code")


def lesson(path: Path) -> dict[str, object]:
    text = path.read_text("utf-8").replace("\n#  ", "")
    title = re.match(r"# (\d+)\. (.+)", text)
    if not title:
        sys.exit(f'{path}:1: expected a position and a title, such as "# 1. An election"')
    steps, now_ns = [], 0
    found: dict[str, object] = {"name": path.stem, "position": int(title[1]), "title": title[2], "firstNumber": 1}
    for line in text.splitlines():
        if run := re.fullmatch(r"run (\d+)ms", line):
            now_ns += int(run[1]) * 10 ** 6
        elif caption := re.fullmatch(r"# S(\d)(?: (\w+))?(?: \+(\w+))?(?: @([\w,]+))?: (.+)", line):
            server, view, concept, panels, words = caption.groups("")
            for names, known in ((view, VIEWS), (concept, CONCEPTS), (panels, PANELS)):
                if names and not set(names.split(",")) <= set(known):
                    sys.exit(f'{path}: "{names}": expected one of {", ".join(known)}')
            steps.append({"at": now_ns, "server": int(server), "view": view, "introduces": concept,
                          "panels": panels.split(",") if panels else None, "text": words})
        elif line == "# Links count from here":
            found["firstNumber"] = 1 - len(steps)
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
