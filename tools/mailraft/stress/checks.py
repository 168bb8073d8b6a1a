"""What a cluster has promised, and whether it kept it. Each check returns a Verdict."""
import bisect
import collections
import json
import os
import re
import subprocess

from mailraft.harness import history, resp
from mailraft.harness.patience import ANSWER_SECONDS, Patience, Stuck
from mailraft.stress import vitals
from mailraft.stress.counterexample import Finding, Step, finding, from_raftcheck, steps_of

KEPT, BROKEN, UNCLEAR = "kept", "BROKEN", "unclear"
SKIPPED = "skipped"  # the check does not apply to this cluster; the report says why
Verdict = collections.namedtuple("Verdict", "promise state words")
LINEARIZABLE = "the history is linearizable"
NONE_LOST, NONE_STALE = "no acknowledged write is lost", "no read is stale"
LEDGERS, IDENTICAL = "acknowledged writes appear once, rejected writes never", "all replicas are identical"
LOGS_MATCH = "all committed log entries match"
ONE_WINNER = "only one compare-and-set replaces a value"
ISOLATED = "transactions have the promised isolation"
NO_MESSAGE_LOST, NO_MESSAGE_UNEXPECTED = "no confirmed message is lost", "every received message was sent"
NO_MESSAGE_TWICE, MESSAGES_IN_ORDER = "no message is consumed twice", "each sender's messages stay in order"
DELIVERY = {NO_MESSAGE_LOST, NO_MESSAGE_UNEXPECTED, NO_MESSAGE_TWICE, MESSAGES_IN_ORDER}
QUEUE_EXPOSED = "the faults put messages at risk"
SAFETY = {LINEARIZABLE, ISOLATED, NONE_LOST, NONE_STALE, ONE_WINNER, LEDGERS, IDENTICAL, LOGS_MATCH, *DELIVERY}
STARTED, ADAPTER_WORKS = "the cluster started", "the adapter works"  # reported only if they are in doubt
EFFECTIVE, LOADED = "every fault had an effect", "the load was sufficient"
LOST = "was acknowledged, but is lost"

PROGRESS_SECONDS = 3  # after healing, for a leader and a write
# More than this is no fluctuation any more. A server's memory may grow by what its data needs, besides.
MORE_DESCRIPTORS, MORE_THREADS, MORE_MIB = 10, 3, 32
THREADS_A_PEER = 2  # they stay when it was removed
BYTES_A_KEY = 300  # beside the value, twice
TERMS_A_FAULT = 5

RAFTCHECK_SECONDS = 120
RAFTCHECK_MIB = 4096


def verdict(promise, wrong, words):
    """`wrong`: sentences about what is not as it must be."""
    if wrong:
        more = "; and %d more" % (len(wrong) - 3) if len(wrong) > 3 else ""
        return Verdict(promise, BROKEN, Finding("; ".join(wrong[:3]) + more, steps_of(*wrong[:3])))
    return Verdict(promise, KEPT, words)


def decided(promise, wrong, evidence, words):
    """Like `verdict`, but a check that had no `evidence` to examine is inconclusive."""
    if not wrong and not evidence:
        return Verdict(promise, UNCLEAR, "nothing to check: " + words)
    return verdict(promise, wrong, words)


# ---- what clients saw ----

def read_all(cluster, keys, path):
    """Reads what is left of each key, through one server after the other, and the ledgers through all;
    recorded as another client's reads."""
    recorder = history.Recorder(path)
    connections = [None] * len(cluster.servers)

    def read(key, number):
        patience = Patience(60 * cluster.slow)
        while True:
            t0 = history.now_ns()
            try:
                if connections[number] is None:
                    connections[number] = resp.Connection(cluster.servers[number].address,
                                                          ANSWER_SECONDS)
                answer = connections[number].ask("get", cluster.prefix + key)
                recorder.via = cluster.servers[number].address
                return recorder.add(history.CLIENTS_END, ("get", key), t0, resp.DONE, answer)
            except (OSError, resp.Refusal) as error:
                connections[number] = None
                if not patience.is_left():
                    raise Stuck("server %d does not reply to a read: %s" % (
                        cluster.servers[number].number, error)) from None

    try:
        for count, key in enumerate(sorted(keys)):
            through = range(len(connections)) if key.startswith("ledger") else [
                count % len(connections)]
            for number in through:
                read(key, number)
    finally:
        recorder.close()


def linearizable(build, path, began_ns=0):
    """A counterexample's times count from `began_ns`."""
    promise = LINEARIZABLE
    done = subprocess.run([os.path.join(build, "raftcheck"), "--verbose", "--max-seconds",
                           str(RAFTCHECK_SECONDS), "--max-memory", str(RAFTCHECK_MIB), path],
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True)
    if done.returncode == 0:
        return Verdict(promise, KEPT, done.stderr.partition(": ")[2].strip())
    if done.returncode == 1:
        return Verdict(promise, BROKEN, from_raftcheck(done.stdout.partition("\n")[2].strip(),
                                                       list(history.read(path)), began_ns))
    return Verdict(promise, UNCLEAR, (done.stdout + done.stderr).strip())


def read_ledgers(operations):
    """Returns the appends and the reads by key, and the findings."""
    appends, reads = collections.defaultdict(dict), collections.defaultdict(list)
    for operation in operations:
        if operation["k"].startswith("ledger"):
            if operation["op"] == "append":
                appends[operation["k"]][operation["v"][:-1]] = operation
            elif operation["st"] == resp.DONE:
                reads[operation["k"]].append(operation)
    return appends, reads, [sentence for key in reads for sentence in ledger_faults(key, reads[key], appends[key])]


def lost_appends(operations):
    return sum(sentence.endswith(LOST) for sentence in read_ledgers(operations)[2])


def ledgers(operations):
    """Each client appends numbers to a key that is nobody else's. Judged without any search: all that
    were acknowledged are there, once, in their order; none that was refused is."""
    appends, reads, wrong = read_ledgers(operations)
    acknowledged = sum(append["st"] == resp.DONE for some in appends.values() for append in some.values())
    promise = LEDGERS
    unread = set(appends) - set(reads)
    if unread and not wrong:
        return Verdict(promise, UNCLEAR, "%d ledgers were not read" % len(unread))
    return decided(promise, sorted(set(wrong)), acknowledged, "%d appends, read through every server" % acknowledged)


def ledger_faults(key, reads, appends):
    """`reads`: one through each server. `appends`: {number: operation}. A write is lost only if no read has it."""
    found = [(read["out"] or "").split(",")[:-1] for read in reads]
    counts = list(map(collections.Counter, found))
    known = {number for number, append in appends.items() if append["st"] == resp.DONE}
    for number in known:
        lacking = [read for read, there in zip(reads, counts) if there[number] == 0]
        if len(lacking) == len(reads):
            yield finding("%s: %s %s" % (key, number, LOST), appends[number], reads[0])
        elif lacking:
            yield finding("%s: %s was acknowledged, but is missing on %d of %d servers" % (
                key, number, len(lacking), len(reads)), appends[number], *lacking)
    for read, numbers, there in zip(reads, found, counts):
        for number, times in there.items():
            shown = [appends[number], read] if number in appends else [read]
            if times > 1:
                yield finding("%s: %s was executed %d times" % (key, number, times), *shown)
            if number in appends and appends[number]["st"] == resp.REFUSED:
                yield finding("%s: %s was refused, but was executed" % (key, number), *shown)
        order = [number for number in numbers if number in known]
        swapped = [pair for pair in zip(order, order[1:]) if int(pair[0]) > int(pair[1])]
        if swapped:
            yield finding("%s: acknowledged writes are out of order" % key, *map(appends.get, swapped[0]), read)


# ---- the servers ----

def digests(cluster):
    """Waits until all have applied the same, and compares what that has made of their machines."""
    promise = IDENTICAL
    patience = Patience(60 * cluster.slow)
    while True:
        infos = cluster.ask(ANSWER_SECONDS)
        applied = {info["raft_last_applied"] for info in infos.values()}
        last = {info["raft_last_index"] for info in infos.values()}
        if len(infos) == len(cluster.servers) and len(applied) == 1 and applied == last:
            found = {info["raft_machine_digest"] for info in infos.values()}
            wrong = [] if len(found) == 1 else ["at entry %s the digests differ: %s" % (
                applied.pop(), ", ".join("server %d: %s" % (number, info["raft_machine_digest"])
                                         for number, info in infos.items()))]
            return verdict(promise, wrong, "%s keys, digest %s, through entry %s" % (
                next(iter(infos.values()))["machine_keys"], *found, *applied) if not wrong else "")
        if not patience.is_left():
            return verdict(promise, ["the servers did not converge: applied %s" % {
                number: info["raft_last_applied"] for number, info in infos.items()}], "")


def progress(healings, operations, shortage, limit=PROGRESS_SECONDS):
    """After each healing, a new write is acknowledged within `limit` seconds. `healings`: (from, to) in
    nanoseconds, up to the next fault. A delay that an overloaded host may have caused is inconclusive."""
    promise = "writes resume after healing within %g s" % limit
    writes = sorted((o["t1"], o["t0"]) for o in operations if o["st"] == resp.DONE and o["op"] != "get")
    wrong, undecided, longest = [], [], 0
    for since, until in healings:
        later = (writes[place] for place in range(bisect.bisect_left(writes, (since,)), len(writes)))
        first = next((t1 for t1, t0 in later if t0 >= since), until + 1)
        end = min(first, until)
        seconds, pressure = (end - since) / 1e9, shortage.seconds(since, end)
        longest = max(longest, seconds)
        if seconds > limit:
            (wrong if seconds - pressure > limit else undecided).append(Finding(
                "no write for %.1f s, including %.1f s of CPU or disk pressure on the host" % (seconds, pressure),
                [Step(since, end, "", "", "no server acknowledges a write")]))
        elif first > until:
            undecided.append("no write in the %.1f s that were observed" % seconds)
    if undecided and not wrong:
        return verdict(promise, undecided, "")._replace(state=UNCLEAR)
    return decided(promise, wrong, healings, "%.2f s at most, over %d probes" % (longest, len(healings)))


def terms(first, last, seconds, faults):
    """Elections that depose each other would take a term each 0.3 s."""
    most = seconds + TERMS_A_FAULT * (faults + 1)
    words = "from term %d to %d in %d s" % (first, last, seconds)
    if last == 0:
        return Verdict("terms stop rising", UNCLEAR, "no server reported its term")
    return verdict("terms stop rising", [words] if last - first > most else [], words)


def back_to_normal(cluster, before, operations, seconds=60):
    """What the processes hold when nobody works on them, beside what they held `before` all that."""
    patience = Patience(seconds * cluster.slow)
    values = {o["k"]: len(o["out"] or "") for o in operations if o["op"] == "get" and o["st"] == resp.DONE}
    data = 2 * (sum(values.values()) + BYTES_A_KEY * len(values)) >> 20
    removed = len(cluster.everybody) - len(cluster.servers)
    most = vitals.Vitals(before.descriptors + MORE_DESCRIPTORS + removed,
                         before.threads + MORE_THREADS + THREADS_A_PEER * removed,
                         before.mib + MORE_MIB + data if cluster.slow == 1 else 1 << 30)
    while True:
        now = {server.number: vitals.of(server) for server in cluster.running()}
        wrong = ["server %d has %d %s, and %d at the beginning" % (number, value, name, normal)
                 for number, found in now.items()
                 for name, value, bound, normal in zip(found.names, found, most, before) if value > bound]
        if not wrong or not patience.is_left():
            return decided("descriptors, threads and memory are back to normal", wrong, now,
                           "%d, %d and %d MiB at most" % vitals.most(now.values()) if now else "no server runs")


def stop_all(cluster):
    statuses = {}
    for server in cluster.running():
        statuses[server.number] = server.end(15)
    return ["server %d exited with status %d after SIGTERM" % pair for pair in statuses.items()
            if pair[1] != 0]


def logs_agree(cluster, build):
    """Of the stopped servers: the directories are whole, and no two logs differ in an entry up to the
    highest that any of them knows to be committed."""
    entries, wrong, unread, commit = {}, [], [], 0
    for server in cluster.everybody:
        with subprocess.Popen([os.path.join(build, "raftdump"), "--json", "--entries", server.data],
                              stdout=subprocess.PIPE, text=True, errors="replace") as dump:
            objects = [json.loads(line) for line in dump.stdout]
        damage = [o for o in objects if o["kind"] == "damage"]
        if dump.returncode != 0 and (damage or dump.returncode == os.EX_DATAERR):
            wrong.append("server %d: %s" % (server.number, damage[:2]))
        elif dump.returncode != 0:
            unread.append("server %d: raftdump exited with status %d" % (server.number, dump.returncode))
        for entry in objects:  # whose session it is, a log knows only from where it begins
            entry.pop("server", None)
        entries[server.number] = {o.pop("index"): o for o in objects if o["kind"] == "entry"}
        commit = max([commit] + [o["commit_hint"] for o in objects if o["kind"] == "summary"])
    compared, first_seen = 0, {}
    for number, log in entries.items():
        for index, entry in log.items():
            if index > commit:
                continue
            other = first_seen.setdefault(index, (number, entry))
            compared += other[0] != number
            if other[1] != entry:
                wrong.append("entry %d: server %d has %s, server %d has %s" % (
                    index, *other, number, entry))
    if not wrong and (unread or compared == 0):
        return Verdict(LOGS_MATCH, UNCLEAR, "; ".join(unread) or "no entry is in two logs")
    return verdict(LOGS_MATCH, wrong,
                   "%d entries compared, through entry %d" % (compared, commit))


def no_complaint(cluster, explained):
    """`explained`: patterns of lines at level error that the faults of this run cause."""
    wrong = []
    for server in cluster.everybody:
        for line in server.log_text().splitlines():
            error = "level=error" in line and not any(re.search(p, line) for p in explained)
            if error or re.search(r"broken invariant|Sanitizer|runtime error:", line):
                wrong.append("server %d: %s" % (server.number, line.partition("room=")[2] or line))
    promise = "no unexplained errors are logged"
    logs = sum(server.log_path is not None for server in cluster.everybody)
    if logs == 0:
        return Verdict(promise, SKIPPED, "no log is readable from this host")
    return verdict(promise, wrong, "no line at level error in %d logs" % logs)
