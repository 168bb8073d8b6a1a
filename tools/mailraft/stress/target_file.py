"""Loads a target file as the kind of target that it describes."""
from mailraft.stress import description
from mailraft.stress.adapters.target import Adapted
from mailraft.stress.messages.target import Queue
from mailraft.stress.target import Target


def load(path: str, build: str) -> Target:
    """Raises OSError, BadInput or processes.Missing."""
    values = description.parse(path)
    if "delivery" in values:
        return Queue(path, build, values)
    return Adapted(path, build, values) if "adapter" in values else description.Described(path, build, values)
