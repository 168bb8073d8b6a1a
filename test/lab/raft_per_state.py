"""The reference solution of all four labs, with one loop for each state. Its messages are those of raft.py.
To try it, copy it over raft.py in a directory made by `raftlab new 1 --language python --design per-state`."""
import random
import time

import loops

HEARTBEAT_SECONDS = 0.05
ELECTION_TIMEOUT_SECONDS = (0.25, 0.5)


class Raft(loops.Server):
    def main(self, me, count, state, snapshot):
        self.me, self.count = me, count
        self.peers = [peer for peer in range(count) if peer != me]
        # The log holds [term, command] for each index after `base`, the snapshot's last index.
        self.term, self.vote, self.base, self.base_term, self.log = state or (0, None, 0, 0, [])
        self.snapshot, self.commit, self.role = snapshot, self.base, "follower"
        self.reset_election_timer()  # not a local variable: a candidate that steps down keeps its deadline
        states = {"follower": self.follower, "candidate": self.candidate, "leader": self.leader}
        while True:
            self.role = states[self.role]()

    # ---- the three loops ----

    def follower(self):
        while True:
            mail = self.receive(self.election_due)
            if self.has_newer_term(mail):
                self.term, self.vote = mail.message["term"], None
                self.persist()
            if mail.kind == "timeout":
                return "candidate"
            elif self.is_from_leader(mail):
                self.reset_election_timer()
                handle = self.append_entries if mail.message["type"] == "append" else self.install_snapshot
                self.answer(mail, **handle(mail.message))
            elif mail.kind == "request":
                self.answer(mail, ok=mail.message["term"] == self.term and self.request_vote(mail.sender, mail.message))
            elif mail.kind == "snapshot":
                self.compact(mail.index, self.term_at(mail.index), mail.snapshot)

    def candidate(self):
        self.term, self.vote = self.term + 1, self.me
        self.persist()
        self.reset_election_timer()
        for peer in self.peers:
            self.send(peer, {"type": "vote", "term": self.term, "last": self.last_entry()})
        votes = {self.me}
        while not self.is_majority(votes):
            mail = self.receive(self.election_due)
            if self.has_newer_term(mail) or self.is_from_leader(mail):
                self.put_back(mail)
                return "follower"
            elif mail.kind == "timeout":
                return "candidate"
            elif mail.kind == "request":
                self.answer(mail, ok=False)
            elif self.is_current_reply(mail) and mail.message["ok"]:
                votes.add(mail.sender)
            elif mail.kind == "snapshot":
                self.compact(mail.index, self.term_at(mail.index), mail.snapshot)
        return "leader"

    def leader(self):
        next_index, match_index = dict.fromkeys(self.peers, self.last_index() + 1), dict.fromkeys(self.peers, 0)
        heartbeat_due = time.monotonic()
        while True:
            mail = self.receive(heartbeat_due)
            if self.has_newer_term(mail):
                self.reset_election_timer()  # a leader has no deadline to keep
                self.put_back(mail)
                return "follower"
            elif mail.kind == "timeout":
                heartbeat_due = time.monotonic() + HEARTBEAT_SECONDS
                for peer in self.peers:
                    self.replicate(peer, next_index[peer])
            elif mail.kind == "request":
                self.answer(mail, ok=False)
            elif self.is_current_reply(mail) and mail.message["type"] != "vote":
                self.track_follower(mail.sender, mail.message, next_index, match_index)
            elif mail.kind == "command":
                self.log.append([self.term, mail.command])
                self.persist()
                self.reply(mail, self.last_index())
                self.advance_commit(match_index)
                heartbeat_due = time.monotonic()
            elif mail.kind == "snapshot":
                self.compact(mail.index, self.term_at(mail.index), mail.snapshot)

    # ---- mail (§5.1) ----

    def has_newer_term(self, mail):
        return mail.kind in ("request", "reply") and mail.message["term"] > self.term

    def is_from_leader(self, mail):
        return mail.kind == "request" and mail.message["type"] != "vote" and mail.message["term"] == self.term

    def is_current_reply(self, mail):
        return mail.kind == "reply" and mail.message["request_term"] == self.term

    def answer(self, mail, **result):
        request = mail.message
        self.reply(mail, {"type": request["type"], "term": self.term, "request_term": request["term"],
                          "prev": request.get("prev"), **result})

    # ---- state ----

    def persist(self):
        self.save([self.term, self.vote, self.base, self.base_term, self.log], self.snapshot)

    def status(self):
        return self.term, self.role == "leader"

    def describe_state(self):
        return {"role": self.role, "vote": self.vote, "commit": self.commit, "base": self.base,
                "log": [term for term, _ in self.log]}

    def last_index(self):
        return self.base + len(self.log)

    def term_at(self, index):
        if index == self.base:
            return self.base_term
        return self.log[index - self.base - 1][0] if self.base < index <= self.last_index() else None

    def last_entry(self):
        return [self.term_at(self.last_index()), self.last_index()]

    def is_majority(self, servers):
        return 2 * len(servers) > self.count

    def commit_up_to(self, index):
        while self.commit < index:
            self.commit += 1
            self.apply(self.commit, self.log[self.commit - self.base - 1][1])

    # ---- elections (§5.2, §5.4.1) ----

    def reset_election_timer(self):
        self.election_due = time.monotonic() + random.uniform(*ELECTION_TIMEOUT_SECONDS)

    def request_vote(self, candidate, request):
        if self.vote not in (None, candidate) or request["last"] < self.last_entry():  # by term, then by index
            return False
        self.vote = candidate
        self.persist()
        self.reset_election_timer()
        return True

    # ---- the log (§5.3, §5.4.2) ----

    def replicate(self, peer, next_index):
        prev = max(next_index - 1, self.base)
        request = {"term": self.term, "prev": prev, "prev_term": self.term_at(prev)}
        if next_index <= self.base:
            self.send(peer, {"type": "snapshot", **request, "data": self.snapshot})
        else:
            entries = self.log[prev - self.base:]
            self.send(peer, {"type": "append", **request, "entries": entries, "commit": self.commit})

    def track_follower(self, peer, reply, next_index, match_index):
        if reply["ok"]:
            match_index[peer] = max(match_index[peer], reply["match"])
            next_index[peer] = match_index[peer] + 1
            self.advance_commit(match_index)
        elif reply["prev"] == next_index[peer] - 1:  # otherwise the refusal is out of date
            next_index[peer] -= 1
            self.replicate(peer, next_index[peer])

    def advance_commit(self, match_index):
        for index in range(self.commit + 1, self.last_index() + 1):
            holders = [self.me] + [peer for peer in self.peers if match_index[peer] >= index]
            if self.is_majority(holders) and self.term_at(index) == self.term:
                self.commit_up_to(index)

    def append_entries(self, request):
        prev, entries = request["prev"], request["entries"]
        if prev >= self.base and self.term_at(prev) != request["prev_term"]:
            return {"ok": False}
        for index, entry in enumerate(entries, prev + 1):
            if index > self.base and self.term_at(index) != entry[0]:
                self.log[index - self.base - 1:] = [entry]
        if entries:
            self.persist()
        verified = prev + len(entries)
        self.commit_up_to(min(request["commit"], verified))
        return {"ok": True, "match": verified}

    # ---- snapshots (§7) ----

    def install_snapshot(self, request):
        index, term = request["prev"], request["prev_term"]
        if index > self.commit:
            self.compact(index, term, request["data"])
            self.commit = index
            self.install(index, term, self.snapshot)
        return {"ok": True, "match": index}

    def compact(self, index, term, snapshot):
        if index > self.base:
            self.log = self.log[index - self.base:] if self.term_at(index) == term else []
            self.base, self.base_term, self.snapshot = index, term, snapshot
            self.persist()


Raft().run()
