"""A run whose clients are behind one raftgate, which no fault hits. They must then learn every outcome."""
import signal
from types import SimpleNamespace
from typing import Any

from mailraft.harness import history, resp
from mailraft.harness.gateway import Gateway
from mailraft.stress import checks
from mailraft.stress.counterexample import Operation, finding
from mailraft.stress.run import Fault, Run

PROMISE = "no outcome is unknown while a majority lives"
TIMEOUT_SECONDS = 50  # of a client; after a minute without a server, the gateway may close it
PASSING_FAILURES = ("CLUSTERDOWN", "BUSY", "LANE", "MOVED", "LOADING")


def waited_for_a_majority(operation: Operation, faults: list[Fault], servers: int) -> bool:
    """Whether faults of at least half the servers took most of the client's timeout."""
    overlaps = [(min(operation["t1"], fault.ended_ns or operation["t1"]) - max(operation["t0"], fault.began_ns), fault)
                for fault in faults]
    hit = {number for ns, fault in overlaps if ns > TIMEOUT_SECONDS / 2 * 1e9 for number in fault.hit}
    return 2 * len(hit) >= servers


def outcomes(operations: list[Operation], faults: list[Fault], servers: int, moves: int) -> Any:
    """-EXECUTED leaves the reply unknown, but not the outcome."""
    own = [operation for operation in operations if operation["c"] < history.CLIENTS_END]
    unknown = [operation for operation in own if operation["st"] == resp.UNKNOWN]
    silent = [operation for operation in unknown if not operation["error"].startswith("EXECUTED")]
    unexcused = [operation for operation in silent if not waited_for_a_majority(operation, faults, servers)]
    refused = [operation for operation in own if operation.get("error", "").startswith(PASSING_FAILURES)]
    wrong = [finding(f"{operation['op']} {operation['k']} ended with: {operation['error']}", operation)
             for operation in unexcused + refused]
    return checks.decided(PROMISE, wrong, own, f"{len(own)} operations, {moves} moves; {len(unknown) - len(silent)} "
                          f"were executed but lost their reply, {len(silent)} timed out without a majority")


class GatewayRun(Run):
    def start_cluster(self) -> None:
        super().start_cluster()
        self.gateway = Gateway(self.options.build, self.directory, [server.address for server in self.cluster.servers])
        self.gateway.spawn(start_new_session=True)
        self.gateway.wait_until_ready()
        self.moves = 0

    def seen_by_clients(self) -> Any:
        cluster, gateway = self.cluster, SimpleNamespace(number=0, address=self.gateway.address)
        return SimpleNamespace(servers=[gateway], prefix=cluster.prefix, slow=cluster.slow, clocks=cluster.clocks)

    def client_settings(self) -> dict[str, object]:
        return {"timeout": TIMEOUT_SECONDS, "sessions": False}

    def judge(self) -> None:
        self.attempt(self.stop_gateway)
        super().judge()

    def stop_gateway(self) -> None:
        process = self.gateway.popen
        if process.poll() is not None:
            self.wrong.append(f"raftgate exited with status {process.returncode}: {self.gateway.log_text()[-300:]}")
            return
        self.moves = self.gateway.moves()
        if status := self.gateway.end(signal.SIGTERM):
            self.wrong.append(f"raftgate exited with status {status} after SIGTERM")

    def check_history(self) -> list[Any]:
        return [*super().check_history(),
                outcomes(self.operations, self.faults, len(self.cluster.servers), self.moves)]

    def notes(self) -> list[tuple[str, str]]:
        if self.clients is None or self.state() == checks.KEPT:
            return []
        return [("End of the log of raftgate", "\n".join(self.gateway.log_text().splitlines()[-40:]))]
