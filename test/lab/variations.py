"""Correct solutions that differ from raft.py. Each is a list of (old text, new text), and must get full marks."""
import pathlib

REFERENCE = pathlib.Path(__file__).with_name("raft.py").read_text()
PER_STATE = pathlib.Path(__file__).with_name("raft_per_state.py").read_text()
END = "Raft().run()"


def subclass(body):
    """Overrides methods of the solution so far."""
    return END, "class Raft(Raft):" + body + "\n\n" + END


NO_OP = [
    ("self.broadcast()  # announces the new leader", "self.on_command(None)"),
    subclass("""
    def apply(self, index, command):
        if command is not None:
            super().apply(index, command)
""")]

ONE_ENTRY = [
    ("entries = self.log[prev - self.base:]", "entries = self.log[prev - self.base:][:1]"),
    subclass("""
    def track_follower(self, peer, reply):
        match = self.match[peer]
        super().track_follower(peer, reply)
        if match < self.match[peer] < self.last_index():
            self.replicate(peer)
""")]

FAST_BACKTRACKING = [
    ('return {"ok": False}', 'return {"ok": False, "retry": self.commit + 1}'),
    ("self.next[peer] -= 1", 'self.next[peer] = min(reply["retry"], self.next[peer] - 1)')]

PIPELINING = [
    ('"entries": entries, "commit": self.commit})', '"entries": entries, "commit": self.commit})\n'
     "            self.next[peer] += len(entries)"),
    ("self.next[peer] = self.match[peer] + 1", "self.next[peer] = max(self.next[peer], self.match[peer] + 1)"),
    ('elif reply["prev"] == self.next[peer] - 1:', 'elif self.match[peer] < reply["prev"] < self.next[peer]:'),
    ("self.next[peer] -= 1", 'self.next[peer] = reply["prev"]')]

# The thesis' additions to elections: §4.2.3, §6.2 and §9.6.
STICKY_LEADER = [subclass("""
    leader_heard = float("-inf")

    def has_leader(self):
        return self.role == "leader" or time.monotonic() < self.leader_heard + ELECTION_TIMEOUT_SECONDS[0]

    def on_request(self, sender, request):
        if request["type"] == "vote" and self.has_leader():
            return {"type": "vote", "term": self.term, "request_term": request["term"], "ok": False}
        if request["type"] != "vote" and request["term"] >= self.term:
            self.leader_heard = time.monotonic()
        return super().on_request(sender, request)
""")]

CHECK_QUORUM = [subclass("""
    def count_votes(self):
        self.heard = dict.fromkeys(self.peers, time.monotonic())
        super().count_votes()

    def track_follower(self, peer, reply):
        self.heard[peer] = time.monotonic()
        super().track_follower(peer, reply)

    def on_tick(self):
        since = time.monotonic() - ELECTION_TIMEOUT_SECONDS[0]
        if self.role == "leader" and not self.is_majority([0] + [at for at in self.heard.values() if at > since]):
            self.role = "follower"
        super().on_tick()
""")]

PRE_VOTE = [subclass("""
    pre_votes = None

    def has_leader(self):
        return hasattr(super(), "has_leader") and super().has_leader()

    def reset_election_timer(self):
        self.pre_votes = None
        super().reset_election_timer()

    def start_election(self):
        self.reset_election_timer()
        self.pre_votes = {self.me}
        for peer in self.peers:
            self.send(peer, {"type": "pre-vote", "next_term": self.term + 1, "last": self.last_entry()})
        if not self.peers:
            super().start_election()

    def on_request(self, sender, request):
        if request["type"] != "pre-vote":
            return super().on_request(sender, request)
        ok = request["next_term"] > self.term and request["last"] >= self.last_entry() and not self.has_leader()
        return {**request, "term": self.term, "ok": ok}

    def on_reply(self, sender, reply):
        if reply["type"] != "pre-vote":
            return super().on_reply(sender, reply)
        self.observe_term(reply["term"])
        if self.pre_votes and reply["ok"] and reply["next_term"] == self.term + 1:
            self.pre_votes.add(sender)
            if self.is_majority(self.pre_votes):
                super().start_election()
""")]

REPEATED_REQUESTS = [subclass("""
    repeat_due = 0

    def start_election(self):
        self.repeat_due = time.monotonic() + HEARTBEAT_SECONDS
        super().start_election()

    def on_tick(self):
        super().on_tick()
        if self.role == "candidate" and time.monotonic() >= self.repeat_due:
            self.repeat_due = time.monotonic() + HEARTBEAT_SECONDS
            for peer in set(self.peers) - self.votes:
                self.send(peer, {"type": "vote", "term": self.term, "last": self.last_entry()})
""")]

# Replies travel as requests, and the grader can read neither.
OPAQUE_ONE_WAY = [("import random", "import json\nimport random"), subclass("""
    def send(self, to, message, is_reply=False):
        super().send(to, json.dumps([is_reply, message]).encode().hex())

    def on_request(self, sender, text):
        is_reply, message = json.loads(bytes.fromhex(text))
        if is_reply:
            super().on_reply(sender, message)
        else:
            self.send(sender, super().on_request(sender, message), True)

    def on_reply(self, sender, nothing):
        pass
""")]

NO_REPORT = [("def describe_state(self):", "def unused(self):")]
HEARTBEATS_ONLY = [("self.broadcast()  # the new entry", "pass")]

VARIATIONS = {
    "reference": [],
    "no-report": NO_REPORT,
    "no-op": NO_OP,
    "one-entry": ONE_ENTRY,
    "batches-at-heartbeats": HEARTBEATS_ONLY,
    "fast-backtracking": FAST_BACKTRACKING,
    "pipelining": PIPELINING,
    "no-op-one-entry-backtracking": NO_OP + ONE_ENTRY + FAST_BACKTRACKING,
    "short-timeouts": [("= 0.05", "= 0.02"), ("(0.25, 0.5)", "(0.1, 0.2)")],
    "long-timeouts": [("= 0.05", "= 0.2"), ("(0.25, 0.5)", "(1, 2)")],
    "sticky-leader": STICKY_LEADER + CHECK_QUORUM,
    "pre-vote": PRE_VOTE,
    "repeats-vote-requests": REPEATED_REQUESTS,
    "pre-vote-and-repeats": PRE_VOTE + REPEATED_REQUESTS,
    "thesis": NO_OP + STICKY_LEADER + CHECK_QUORUM + PRE_VOTE,
    "opaque-one-way": OPAQUE_ONE_WAY,
    "sends-before-saving": [("        self.persist()  # the leader's copy\n", ""),
                            ("self.broadcast()  # the new entry", "self.broadcast()\n        self.persist()")],
    "records-the-leader-as-its-vote": [("self.reset_election_timer()  # the leader is alive",
                                        "self.reset_election_timer(); self.vote = sender; self.persist()")],
    "imported-clock": [("import time\n", "import time\nfrom time import monotonic\n"),
                       ("self.election_due = time.monotonic()", "self.election_due = monotonic()")],
}


def edited(edits, text=REFERENCE):
    for old, new in edits:
        assert text.count(old) == 1, "raft.py has %r %d times" % (old, text.count(old))
        text = text.replace(old, new)
    return text
