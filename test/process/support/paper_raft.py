"""A student's solution, for test_lab.py: Figures 2 and 13 and nothing more. It has no pre-vote, no no-op
and no leader that steps down by itself, so it shows that the labs' scenarios demand none of these."""
import random
import time

import shim


class Raft(shim.Server):
    def on_start(self, me, count, state, snapshot):
        self.me, self.count, self.snapshot, self.role = me, count, snapshot, "follower"
        self.peers = [peer for peer in range(count) if peer != me]
        # log[0] stands for the entry at index `base`; an entry is [term, command].
        self.term, self.vote, self.base, self.log = state or (0, None, 0, [[0, None]])
        self.commit = self.base
        self.reset_timer()

    def persist(self):
        self.save([self.term, self.vote, self.base, self.log], self.snapshot)

    def reset_timer(self):
        self.deadline = time.monotonic() + random.uniform(0.25, 0.5)

    def last(self):
        return self.base + len(self.log) - 1

    def term_at(self, index):
        return self.log[index - self.base][0] if index <= self.last() else None

    def status(self):
        return self.term, self.role == "leader"

    def on_tick(self):
        if time.monotonic() < self.deadline:
            return
        if self.role == "leader":
            self.deadline = time.monotonic() + 0.05
            for peer in self.peers:
                self.replicate(peer)
            return
        self.role, self.term, self.vote, self.votes = "candidate", self.term + 1, self.me, {self.me}
        self.persist()
        self.reset_timer()
        for peer in self.peers:
            self.send(peer, {"type": "vote", "term": self.term, "last": [self.log[-1][0], self.last()]})
        self.count_votes()

    def count_votes(self):
        if 2 * len(self.votes) > self.count:
            self.role, self.deadline = "leader", 0
            self.next, self.match = dict.fromkeys(self.peers, self.last() + 1), dict.fromkeys(self.peers, 0)

    def replicate(self, peer):
        prev = max(self.next[peer] - 1, self.base)
        body = ({"type": "snapshot", "data": self.snapshot} if self.next[peer] <= self.base else
                {"type": "append", "commit": self.commit, "entries": self.log[prev - self.base + 1:]})
        self.send(peer, {"term": self.term, "prev": [prev, self.term_at(prev)], **body})

    def is_current(self, message):
        if message["term"] > self.term:
            if self.role == "leader":
                self.reset_timer()
            self.role, self.term, self.vote = "follower", message["term"], None
            self.persist()
        return message["term"] == self.term

    def on_request(self, sender, message):
        if not self.is_current(message):
            return {"term": self.term}
        if message["type"] == "vote":
            granted = self.vote in (None, sender) and message["last"] >= [self.log[-1][0], self.last()]
            if granted:
                self.vote = sender
                self.persist()
                self.reset_timer()
            return {"term": self.term, "granted": granted}
        self.role = "follower"
        self.reset_timer()
        return {"term": self.term, **self.follow(message, *message["prev"])}

    def follow(self, message, index, term):
        if message["type"] == "snapshot":
            if index > self.commit:
                self.compact(index, term, message["data"])
                self.commit = index
                self.install(index, term, self.snapshot)
            return {"match": index}
        if index < self.base or self.term_at(index) != term:
            return {"next": self.commit + 1}
        for entry in message["entries"]:
            index += 1
            if self.term_at(index) != entry[0]:
                self.log[index - self.base:] = [entry]
        if message["entries"]:
            self.persist()
        self.commit_to(min(message["commit"], index))
        return {"match": index}

    def on_reply(self, sender, message):
        if not self.is_current(message):
            return
        if self.role == "candidate" and message.get("granted"):
            self.votes.add(sender)
            self.count_votes()
        elif self.role == "leader" and "next" in message:
            self.next[sender] = message["next"]
        elif self.role == "leader" and "match" in message:
            self.match[sender] = max(self.match[sender], message["match"])
            self.next[sender] = self.match[sender] + 1
            self.advance_commit()

    def advance_commit(self):
        index = sorted([self.last(), *self.match.values()])[(self.count - 1) // 2]
        if index > self.commit and self.term_at(index) == self.term:
            self.commit_to(index)

    def commit_to(self, index):
        while self.commit < index:
            self.commit += 1
            self.apply(self.commit, self.log[self.commit - self.base][1])

    def on_command(self, command):
        self.log.append([self.term, command])
        self.persist()
        self.deadline = 0
        self.advance_commit()
        return self.last()

    def compact(self, index, term, snapshot):
        kept = self.log[index - self.base + 1:] if self.term_at(index) == term else []
        self.base, self.log, self.snapshot = index, [[term, None]] + kept, snapshot
        self.persist()

    def on_snapshot(self, index, snapshot):
        if index > self.base:
            self.compact(index, self.term_at(index), snapshot)


Raft().run()
