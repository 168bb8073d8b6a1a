"""How states and opaque messages appear in the story and on the page. No verdict depends on this file."""
from __future__ import annotations

import json
import re
from typing import Any

from mailraft.lab import bench
from mailraft.lab.lockstep.view import View

ENCODED = re.compile(r'"(W[A-Za-z0-9+/=]{7,})"')  # a command or a snapshot


def name_of(command: bench.Command) -> str:
    return "<" + " ".join(word[:12] for word in command.words) + ">"


def describe(cluster: bench.Bench, body: Any, request: Any, from_leader: bool) -> tuple[str, dict[str, Any]]:
    """Returns a message's text and its label. One that names no known type is classified by sender and contents."""
    kinds = []

    def decode(found: re.Match[str]) -> str:
        if found[1] in cluster.commands:
            kinds.append("append")
            return name_of(cluster.commands[found[1]])
        if found[1] in cluster.snapshots:
            kinds.append("snapshot")
            return f"<snapshot {cluster.snapshots[found[1]][0]}>"
        return found[0]

    text = ENCODED.sub(decode, json.dumps(body))
    label = bench.label_of(body, request, next(cluster.serials))
    if label["type"] is None:
        label["type"] = "snapshot" if "snapshot" in kinds else "append" if from_leader else "vote"
    if "append" in kinds:
        label.setdefault("entries", kinds.count("append"))
    return text, label


def state_event(before: View | None, view: View) -> dict[str, Any]:
    """The page's event for a change of state. `before` is None at a start."""
    if before is None:
        name = "InitState"
    elif (before.role, before.term) != (view.role, view.term):
        name = "Become" + view.role.title()
    elif (before.base, before.log) != (view.base, view.log):
        name = "LogChanged"
    elif before.commit != view.commit:
        name = "Commit"
    else:
        return {}
    event: dict[str, Any] = {"name": name, "role": view.role, "state": {"term": view.term, "commit": view.commit}}
    if view.log is not None:
        event.update(log=view.last, terms=[[first, term] for first, term, _ in view.runs()])
    return event
