"""Finds the line of the primer for each cell of the page's table, and for each rule."""
import re
import sys
from pathlib import Path

STATES = ("follower", "candidate", "leader")
# For each input, the patterns that lead to its line in dispatch.c.
HANDLER = {"NEWER_TERM": (r" handle_message\(", r"term > "), "STALE_TERM": (r" handle_message\(", r"term < "),
           **{name: (r" handle_message\(", f"case {name}:")
              for name in ("REQUEST_VOTE", "VOTE_REPLY", "APPEND_ENTRIES", "APPEND_REPLY")},
           "COMMANDS": (r" handle_command\(",), "TIMEOUT": (r" handle_timeout\(",)}
RULES = {"vote": r"^bool answer_request_vote\(", "check": r"^void answer_append_entries\(",
         "commit": r"^static void advance_commit_index\("}


def place(stem: str, *patterns: str) -> dict[str, str] | None:
    """Each pattern is searched for from the previous one. An experiment with the primer must not break the build."""
    path = Path(f"tools/primer/{stem}.c")
    lines = path.read_text("utf-8").split("\n") if path.exists() else []
    position = 0
    for pattern in patterns:
        position = next((at for at in range(position, len(lines)) if re.search(pattern, lines[at])), -1)
        if position < 0:
            print(f"the playground will lack a link to {path}: no line matches {pattern}", file=sys.stderr)
            return None
    return {"text": f"{path.name}:{position + 1}", "address": f"../book/primer.html#primer-{stem}-L{position + 1}"}


def loop_place(state: str, name: str) -> dict[str, str] | None:
    branch = r"clock_ms\(\) >= " if name == "TIMEOUT" else f"case INPUT_{name.removesuffix('S')}S?:"
    return place("per_state", rf"^static enum state {state}\(", branch)


def places() -> dict[str, object]:
    return {"loop": {state: {name: loop_place(state, name) for name in HANDLER} for state in STATES},
            "handler": {name: place("dispatch", *patterns) for name, patterns in HANDLER.items()},
            "rule": {name: place("rules", pattern) for name, pattern in RULES.items()}}
