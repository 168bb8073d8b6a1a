"""Source files as the page shows them: their branches, the rules that these implement, and a mistake's changes."""
import difflib
import re
from typing import Iterator

from .variants import bare_lines

TAG = re.compile(r"\[([A-Z][A-Za-z ]+ \d(?:-\d)?), §")
# The calls outside the switch that the page can point to, with their labels.
LANDMARKS = {"to_follower": "to follower", "to_candidate": "to candidate", "to_leader": "to leader",
             "votes_begin_campaign": "ask for votes", "append_entries": "append", "lead_replicate": "replicate"}


def indent(line: str) -> int:
    return len(line) - len(line.lstrip())


def input_branches(code: list[str]) -> Iterator[tuple[str, range]]:
    """Each group of `case INPUT_` labels, or test of the input, with its body."""
    end = 0
    for first, line in enumerate(code):
        found = re.search(r"(?:case|input ==) INPUT_(\w+)", line)
        if not found or first < end:
            continue
        end = first + 1
        while end < len(code) and "case INPUT_" in code[end]:
            end += 1
        names = re.findall(r"INPUT_(\w+)", "".join(code[first:end]))
        while end < len(code) and (not code[end].strip() or indent(code[end]) > indent(line)):
            end += 1
        yield " / ".join(name for name in names if name != "INSTALL_SNAPSHOT") or found[1], range(first, end)


def landmark_start(lines: list[str], last: int) -> int:
    """The line with the call's rule tag, if one precedes it closely, or else the line of its condition."""
    for first in range(last, max(last - 5, 0), -1):
        if first < last and (not lines[first] or any(name + "(" in lines[first] for name in LANDMARKS)):
            break
        if TAG.search(lines[first]):
            return first
    return last - 1 if "if (" in lines[last - 1] else last


def branches(text: str) -> Iterator[dict[str, object]]:
    """A branch was taken if a line from "trigger" to "last" ran. Lines count from 1."""
    lines, code = text.split("\n"), bare_lines(text)

    def branch(label: str, first: int, trigger: int, last: int) -> dict[str, object]:
        return {"label": label, "first": first + 1, "trigger": trigger + 1, "last": last + 1,
                "rules": TAG.findall("\n".join(lines[first:last + 1]))}

    covered: set[int] = set()
    for label, span in input_branches(code):
        covered.update(span)
        yield branch(label, span[0], span[0] + 1, span[-1])
    for number, line in enumerate(code):
        for name, label in LANDMARKS.items():
            if name + "(" in line and number not in covered:
                yield branch(label, landmark_start(lines, number), number, number)


def listing(path: str, original: str, text: str) -> dict[str, object]:
    """Each row begins with " ", "+" or "-", as in a diff."""
    before, after = original.splitlines(), text.splitlines()
    rows = []
    for kind, old, old_end, new, new_end in difflib.SequenceMatcher(None, before, after).get_opcodes():
        if kind != "equal":
            rows += ["-" + line for line in before[old:old_end]]
        rows += [(" " if kind == "equal" else "+") + line for line in after[new:new_end]]
    return {"path": path, "rows": rows, "branches": list(branches(text))}
