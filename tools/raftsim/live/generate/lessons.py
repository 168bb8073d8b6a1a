"""Reads tours and mistakes: scenarios with captions in their comments. ../README.md describes the format."""
import re
import sys
from pathlib import Path


def lesson(path: Path) -> dict[str, object]:
    text = path.read_text("utf-8").replace("\n#  ", "")
    title = re.match(r"# (\d+)\. (.+)", text)
    if not title:
        sys.exit(f'{path}:1: expected a position and a title, such as "# 1. An election"')
    steps, now_ms = [], 0
    for line in text.splitlines():
        if run := re.fullmatch(r"run (\d+)ms", line):
            now_ms += int(run[1])
        elif caption := re.fullmatch(r"# S(\d): (.+)", line):
            steps.append({"at": now_ms * 10 ** 6, "server": int(caption[1]), "text": caption[2]})
        elif line.startswith("run "):
            sys.exit(f'{path}: "{line}": expected whole milliseconds, such as "run 20ms"')
    return {"name": path.stem, "position": int(title[1]), "title": title[2], "steps": steps,
            "scenario": re.sub(r"(?m)^(#.*)?\n", "", text)}
