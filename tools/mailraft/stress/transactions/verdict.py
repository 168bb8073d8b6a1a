"""Checks the transactions with raftcheck, and decides whether there were enough of them to mean anything."""
import collections
import os
import re
import subprocess
from typing import Any

from mailraft.harness import history, resp
from mailraft.stress import checks
from mailraft.stress.counterexample import Operation, Step
from mailraft.stress.transactions.clients import Transaction
from mailraft.stress.transactions.explanation import Arrow, Example, Explanation, Member

COMMITS_MIN, CONFLICTS_MIN, MIXED_MIN = 100, 20, 10
# The lines of raftcheck's report; see tools/lib/history/anomalies.c.
MEMBER = re.compile(r"  (T\d+), line (\d+), client \d+, ([^:]+): (.*)")
ARROW = re.compile(r"  (T\d+) -> (T\d+) \((\w+)\): (.*)")


def count_conflicts(committed: list[Transaction]) -> int:
    """The transactions that began while another one used one of their keys, if at least one of the two appended."""
    used: dict[str, int] = collections.defaultdict(int)  # until when
    written: dict[str, int] = collections.defaultdict(int)
    conflicts = 0
    for transaction in sorted(committed, key=lambda steps: int(steps[0]["t0"])):
        conflicts += any(step["t0"] < (used if step["op"] == "append" else written)[step["k"]] for step in transaction)
        for step in transaction:
            for until in (used, written) if step["op"] == "append" else (used,):
                until[step["k"]] = max(until[step["k"]], step["t1"])
    return conflicts


def count_mixed(committed: list[Transaction]) -> int:
    """The transactions that read one key and appended to another. Write skew needs them."""
    return sum(len({step["op"] for step in steps}) > 1 and len({step["k"] for step in steps}) > 1
               for steps in committed)


def parse_example(text: str, operations: list[Operation], servers: dict[str, int]) -> Example:
    title, *lines, conclusion = text.splitlines()
    members = []
    for label, line, outcome, steps in (match.groups() for match in map(MEMBER.fullmatch, lines) if match):
        first = operations[int(line) - 1]
        client = "final read" if first["c"] == history.CLIENTS_END else str(first["c"])
        step = Step(first["t0"], first["t1"], first["via"], client, f"{steps}: {outcome}", label)
        members.append(Member(step, f"{label} on server {servers[step.via]}, {outcome}", steps.split("; ")))
    if title.startswith("aborted read"):
        conclusion += " Check that not_executed() returns True only after a certain rollback."
    arrows = [Arrow(*match.groups()) for match in map(ARROW.fullmatch, lines) if match]
    return Example(title.rstrip(":"), members, arrows, conclusion.strip())


def judge(cluster: Any, path: str, transactions: list[Transaction], unread: int) -> checks.Verdict:
    """`path` has the transactions' operations, in this order. `unread` lists have no final read."""
    level, servers = cluster.target.isolation, {node.address: node.number for node in cluster.servers}
    done = subprocess.run([os.path.join(cluster.build, "raftcheck"), "--isolation", level, "--max-seconds",
                           str(checks.RAFTCHECK_SECONDS), "--max-memory", str(checks.RAFTCHECK_MIB), path],
                          capture_output=True, text=True)
    if done.returncode not in (0, 1):
        return checks.Verdict(checks.ISOLATED, checks.UNCLEAR, (done.stdout + done.stderr).strip())
    head, *texts = done.stdout.strip().split("\n\n")
    levels = [line.partition(": ")[::2] for line in head.splitlines()[1:]]
    operations = [step for transaction in transactions for step in transaction]
    examples = [parse_example(text, operations, servers) for text in texts]
    committed = [steps for steps in transactions if steps[0]["st"] == resp.DONE and steps[0]["c"] < history.CLIENTS_END]
    conflicts = count_conflicts(committed)
    counts = f"{len(committed)} commits, {conflicts} of them in conflict"
    if done.returncode == 1:
        found = ", ".join(example.title for example in examples)
        return checks.Verdict(checks.ISOLATED, checks.BROKEN,
                              Explanation(f"not {level}: {found}; {counts}", level, levels, examples))
    if unread:
        return checks.Verdict(checks.ISOLATED, checks.UNCLEAR, f"after healing, {unread} lists cannot be read")
    if len(committed) < COMMITS_MIN or conflicts < CONFLICTS_MIN:
        return checks.Verdict(checks.ISOLATED, checks.UNCLEAR, f"{counts}; a pass needs {COMMITS_MIN} and "
                              f"{CONFLICTS_MIN}. Run for longer, or raise --clients")
    if (mixed := count_mixed(committed)) < MIXED_MIN:
        return checks.Verdict(checks.ISOLATED, checks.UNCLEAR, f"{counts}, but only {mixed} that read one key and "
                              f"appended to another; a pass needs {MIXED_MIN}. See the errors of transact()")
    return checks.Verdict(checks.ISOLATED, checks.KEPT, Explanation(f"{level}: {counts}", level, levels, []))
