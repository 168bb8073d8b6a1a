"""The single simulator runs that can catch a mutant, and the order in which to try them."""
import json
import os
import threading
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from typing import Iterator

SEEDS_PER_PROBE = 50


@dataclass(frozen=True)
class Probe:
    label: str
    words: tuple[str, ...]  # raftsim's arguments
    expected_seconds: float

    @property
    def key(self) -> str:
        return " ".join(self.words)


def scenarios(tree: str, design: str) -> Iterator[Probe]:
    for path in sorted(Path(tree, "test/scenarios").glob("*.scn")):
        yield Probe(f"{path.stem}.{design}", ("play", "--design", design, f"test/scenarios/{path.name}"), 0.05)


def differ() -> Probe:
    return Probe("differ", ("differ", "--no-shrink", "--seeds", "1..200"), 2)


def chaos(label: str, design: str, servers: int, seeds: int, *options: str) -> Iterator[Probe]:
    for first in range(1, seeds + 1, SEEDS_PER_PROBE):
        yield Probe(label, ("chaos", "--no-shrink", "--design", design, "--servers", str(servers), "--seconds", "20",
                            *options, "--seeds", f"{first}..{min(first + SEEDS_PER_PROBE - 1, seeds)}"),
                    5 + first / 1000)


class History:
    """What each scenario cost, and which probe caught each mutant. It affects only the order, never a verdict."""

    def __init__(self, path: Path) -> None:
        self.path, self.lock = path, threading.Lock()
        self.seconds: dict[str, float] = {}
        self.catchers: dict[str, tuple[str, str]] = {}  # mutant: edited file, probe
        self.load()

    def load(self) -> None:
        try:
            seconds, catchers = json.loads(self.path.read_text())
        except (OSError, ValueError):
            return
        self.seconds, self.catchers = seconds | self.seconds, catchers | self.catchers

    def ordered(self, probes: list[Probe], mutant: str, file: str) -> list[Probe]:
        """The mutant's last catcher, then by catches per second. Catches in the same file count more."""
        catches: Counter[str] = Counter()
        with self.lock:
            for name, (edited, key) in self.catchers.items():
                catches[key] += 10 ** 6 if name == mutant else 5 if edited == file else 1
        return sorted(probes, key=lambda probe: (self.seconds.get(probe.key, probe.expected_seconds) + 0.01)
                      / (catches[probe.key] + 0.3))

    def passed(self, probe: Probe, seconds: float) -> None:
        if probe.words[0] == "play":
            with self.lock:
                self.seconds[probe.key] = round(seconds, 3)

    def caught(self, probe: Probe, mutant: str, file: str) -> None:
        with self.lock:
            self.load()
            self.catchers[mutant] = (file, probe.key)
            aside = self.path.with_suffix(f".{os.getpid()}")
            aside.write_text(json.dumps([self.seconds, self.catchers]))
            aside.replace(self.path)
