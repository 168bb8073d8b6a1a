"""Resident memory per string key of one mailraft server, and of one Redis with the same keys."""
from typing import Any

from mailraft.bench import clusters, turns
from mailraft.bench.spread import spread
from mailraft.harness.launcher import memory_kib
from mailraft.harness.patience import Stuck

VALUE_SIZES = (16, 256)
SYSTEMS = ("mailraft", "Redis")
FILL = 256, 16  # clients, and commands that each sends at once


def bytes_per_key(bench: Any, system: str, keys: int, value_size: int) -> float:
    """The growth of a new server's resident memory, so buffers that the writes enlarge count too."""
    directory, options = bench.new_directory(), bench.options
    server: Any = clusters.Redis(directory, options.build) if system == "Redis" else clusters.Mailraft(
        directory, options.build, count=1, raftd=options.raftd)
    with bench.started(server):
        port, (pid,) = server.find()
        before = memory_kib(pid)
        filled = turns.Turns(options.build, directory, 0).run(
            server, port, "--fill", "--value", value_size, "--keys", keys, *FILL, 0)
        if filled["errors"]:
            raise Stuck(f"{system} cannot be filled: {filled['said']}")
        return (memory_kib(pid) - before) * 1024 / keys


def measure(bench: Any) -> dict[str, Any]:
    keys = max(bench.options.keys // 10, 1)
    rows: list[dict[str, Any]] = [{"value_size": size, **{system: [] for system in SYSTEMS}} for size in VALUE_SIZES]
    for done in range(bench.options.rounds):
        bench.note(f"memory: round {done + 1} of {bench.options.rounds}")
        for row in rows:
            for system in turns.rotated(SYSTEMS, done):
                row[system].append(bytes_per_key(bench, system, keys, row["value_size"]))
    return {"keys": keys, "rows": rows}


def show(found: dict[str, Any]) -> None:
    turns.table([f"resident bytes per key, of {found['keys']:,}", *SYSTEMS],
                [[f"values of {row['value_size']} bytes", *(spread(row[system]) for system in SYSTEMS)]
                 for row in found["rows"]])
