"""Runs a plan on a started system and checks the result."""
import contextlib
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass, field
from typing import Callable

from mailraft.stress.overload.client import Client, Script
from mailraft.stress.overload.light import LightClients
from mailraft.stress.overload.loads import Load
from mailraft.stress.overload.systems import System


@dataclass
class Result:
    checks: dict[str, list[str] | None] = field(default_factory=dict)  # the violations; None if skipped
    figures: list[str] = field(default_factory=list)

    @property
    def is_broken(self) -> bool:
        return any(self.checks.values())

    def lines(self) -> list[str]:
        lines = []
        for name, violations in self.checks.items():
            lines.append(f"{name}: {'skipped' if violations is None else 'BROKEN' if violations else 'kept'}")
            lines += ["  " + violation for violation in violations or []]
        return lines + self.figures


class HeavyClients:
    def __init__(self, system: System) -> None:
        self.system = system
        self.clients: dict[tuple[Load, int], Client] = {}

    def phase(self, loads: list[Load], scripts_of: Callable[[Load], list[Script]]) -> dict[Load, str]:
        """Runs the scripts of all loads concurrently. Returns a description of each load that failed."""
        jobs = [(load, self.client(load, number), script)
                for load in loads for number, script in enumerate(scripts_of(load))]
        pool = ThreadPoolExecutor(max(1, len(jobs)))
        futures = [(load, pool.submit(client.run, script)) for load, client, script in jobs]
        pool.shutdown(wait=False)  # an interrupt must not wait for the clients
        problems: dict[Load, list[str]] = {}
        for load, future in futures:
            if problem := future.result():
                problems.setdefault(load, []).append(problem)
        return {load: f"{load.name}: {texts[0]}" + (f" ({len(texts)} connections failed)" if texts[1:] else "")
                for load, texts in problems.items()}

    def client(self, load: Load, number: int) -> Client:
        return self.clients.setdefault((load, number), Client(self.system.ports[load.at], self.system.patience,
                                                              self.system.plan.small_buffers))

    def close(self) -> None:
        for client in self.clients.values():
            client.close()


def run(system: System) -> Result:
    first_term, began = system.term(), time.monotonic()
    light = LightClients([server.address for server in system.servers.values()], system.patience)
    heavy = HeavyClients(system)
    failed = heavy.phase(list(system.plan.loads), lambda load: load.prepare())
    prepared = [load for load in system.plan.loads if load not in failed]
    failed |= heavy.phase(prepared, lambda load: load.work())
    data = None if system.deaths() else list(heavy.phase(prepared, lambda load: load.verify()).values())
    heavy.close()
    experiences = dict(zip(system.servers, light.finish()))
    if data is not None:
        data += system.disagreements()

    result = Result({
        "servers stay up": system.deaths(),
        "replies": list(failed.values()),
        "final data": data,
        "light clients": [f"at {name}: {seen.failures} of {seen.commands} commands failed, first {seen.first_failure}"
                          for name, seen in experiences.items() if seen.failures]})
    for name, seen in experiences.items():
        server = system.servers[name]
        line = f"{name}: worst latency {1000 * seen.worst_seconds:.0f} ms in {seen.commands} light commands"
        with contextlib.suppress(OSError, StopIteration):  # the server has exited
            line += f", peak memory {server.memory_kib('VmHWM') >> 10} MiB, CPU {server.cpu_seconds():.1f} s"
        result.figures.append(line)
    if first_term and (last_term := system.term()):
        result.figures.append(f"elections: {last_term - first_term}")
    result.figures.append(f"time: {time.monotonic() - began:.1f} s; heavy clients' CPU: {time.process_time():.1f} s")
    return result
