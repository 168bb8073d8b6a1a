"""The reference solution of all four labs: Figures 2 and 13 of the Raft paper, without any optimisation.
To try it, copy it into a directory made by `raftlab new 1 --language python`."""
import random
import time

import shim

HEARTBEAT_SECONDS = 0.05
ELECTION_TIMEOUT_SECONDS = (0.25, 0.5)


class Raft(shim.Server):
    # ---- state ----

    def on_start(self, me, count, state, snapshot):
        self.me, self.count = me, count
        self.peers = [peer for peer in range(count) if peer != me]
        # The log holds [term, command] for each index after `base`, the snapshot's last index.
        self.term, self.vote, self.base, self.base_term, self.log = state or (0, None, 0, 0, [])
        self.snapshot = snapshot
        self.commit = self.applied = self.base
        self.role, self.votes, self.next, self.match = "follower", set(), {}, {}
        self.reset_election_timer()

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

    # ---- all servers ----

    def reset_election_timer(self):
        self.election_due = time.monotonic() + random.uniform(*ELECTION_TIMEOUT_SECONDS)

    def on_tick(self):
        if self.role == "leader":
            self.reset_election_timer()
            if time.monotonic() >= self.heartbeat_due:
                self.broadcast()
        elif time.monotonic() >= self.election_due:
            self.start_election()
        while self.applied < self.commit:
            self.applied += 1
            self.apply(self.applied, self.log[self.applied - self.base - 1][1])

    def observe_term(self, term):
        if term > self.term:
            self.term, self.vote, self.role = term, None, "follower"
            self.persist()  # the new term

    def on_request(self, sender, request):
        self.observe_term(request["term"])
        reply = {"type": request["type"], "term": self.term, "ok": False,
                 "request_term": request["term"], "prev": request.get("prev")}
        if request["term"] < self.term:
            return reply
        if request["type"] == "vote":
            return {**reply, "ok": self.request_vote(sender, request)}
        self.role = "follower"
        self.reset_election_timer()  # the leader is alive
        handle = self.append_entries if request["type"] == "append" else self.install_snapshot
        return {**reply, **handle(request)}

    def on_reply(self, sender, reply):
        self.observe_term(reply["term"])
        if reply["request_term"] != self.term:
            return
        if reply["type"] == "vote" and self.role == "candidate" and reply["ok"]:
            self.votes.add(sender)
            self.count_votes()
        elif reply["type"] != "vote" and self.role == "leader":
            self.track_follower(sender, reply)

    # ---- elections (§5.2, §5.4.1) ----

    def start_election(self):
        self.term, self.vote, self.role = self.term + 1, self.me, "candidate"
        self.votes = {self.me}
        self.persist()  # the candidacy
        self.reset_election_timer()
        for peer in self.peers:
            self.send(peer, {"type": "vote", "term": self.term, "last": self.last_entry()})
        self.count_votes()

    def request_vote(self, candidate, request):
        up_to_date = request["last"] >= self.last_entry()  # by term, then by index
        if self.vote not in (None, candidate) or not up_to_date:
            return False
        self.vote = candidate
        self.persist()  # the vote
        self.reset_election_timer()  # the candidate gets time to win
        return True

    def count_votes(self):
        if self.is_majority(self.votes):
            self.role = "leader"
            self.next = dict.fromkeys(self.peers, self.last_index() + 1)
            self.match = dict.fromkeys(self.peers, 0)
            self.broadcast()  # announces the new leader

    # ---- the leader's log (§5.3, §5.4.2) ----

    def on_command(self, command):
        self.log.append([self.term, command])
        self.persist()  # the leader's copy
        self.broadcast()  # the new entry
        self.advance_commit()
        return self.last_index()

    def broadcast(self):
        self.heartbeat_due = time.monotonic() + HEARTBEAT_SECONDS
        for peer in self.peers:
            self.replicate(peer)

    def replicate(self, peer):
        prev = max(self.next[peer] - 1, self.base)
        request = {"term": self.term, "prev": prev, "prev_term": self.term_at(prev)}
        if self.next[peer] <= self.base:
            self.send(peer, {"type": "snapshot", **request, "data": self.snapshot})
        else:
            entries = self.log[prev - self.base:]
            self.send(peer, {"type": "append", **request, "entries": entries, "commit": self.commit})

    def track_follower(self, peer, reply):
        if reply["ok"]:
            self.match[peer] = max(self.match[peer], reply["match"])
            self.next[peer] = self.match[peer] + 1
            self.advance_commit()
        elif reply["prev"] == self.next[peer] - 1:  # otherwise the refusal is out of date
            self.next[peer] -= 1
            self.replicate(peer)

    def advance_commit(self):
        for index in range(self.commit + 1, self.last_index() + 1):
            holders = [self.me] + [peer for peer in self.peers if self.match[peer] >= index]
            if self.is_majority(holders) and self.term_at(index) == self.term:
                self.commit = index

    # ---- the follower's log (§5.3) ----

    def append_entries(self, request):
        prev, entries = request["prev"], request["entries"]
        if prev >= self.base and self.term_at(prev) != request["prev_term"]:
            return {"ok": False}
        for index, entry in enumerate(entries, prev + 1):
            if index > self.base and self.term_at(index) != entry[0]:
                self.log[index - self.base - 1:] = [entry]
        if entries:
            self.persist()  # the follower's copy
        verified = prev + len(entries)
        self.commit = max(self.commit, min(request["commit"], verified))
        return {"ok": True, "match": verified}

    # ---- snapshots (§7) ----

    def on_snapshot(self, index, snapshot):
        if index > self.base:
            self.compact(index, self.term_at(index), snapshot)

    def install_snapshot(self, request):
        index, term = request["prev"], request["prev_term"]
        if index > self.commit:
            self.compact(index, term, request["data"])
            self.commit = self.applied = index
            self.install(index, term, self.snapshot)
        return {"ok": True, "match": index}

    def compact(self, index, term, snapshot):
        self.log = self.log[index - self.base:] if self.term_at(index) == term else []
        self.base, self.base_term, self.snapshot = index, term, snapshot
        self.persist()  # the snapshot


Raft().run()
