"""One-line mistakes in raft.py, each with the lab and test that must catch it and the rule that the grader names.
The test must also fail if the program reports no state, except for NEED_A_REPORT."""
import collections

from variations import FAST_BACKTRACKING, NO_OP, ONE_ENTRY, PIPELINING, PRE_VOTE

# `base`: the correct variation that the mistake is made in. Some mistakes are harmless in the plain solution.
Mistake = collections.namedtuple("Mistake", "lab test rule old new base", defaults=[[]])
STALE_REPLY = 'if reply["request_term"] != self.term:'
UP_TO_DATE = 'up_to_date = request["last"] >= self.last_entry()'
OWN_TERM = " and self.term_at(index) == self.term:"
KEEP_SUFFIX = "self.log[index - self.base:] if self.term_at(index) == term else []"
LEADER_ALIVE = "self.reset_election_timer()  # the leader is alive"
OLD_REQUEST = 'if request["term"] < self.term:'
INSTALL = 'self.compact(index, term, request["data"])'
CONSISTENT = 'if prev >= self.base and self.term_at(prev) != request["prev_term"]:'
NEW_TERM = 'self.term, self.vote, self.role = term, None, "follower"'

MISTAKES = {
    "votes-twice": Mistake(1, "two-candidates", "one vote per term", "self.vote not in (None, candidate) or ", ""),
    "no-vote-for-itself": Mistake(1, "two-candidates", "election safety", 'self.me, "candidate"', 'None, "candidate"'),
    "heartbeat-clears-vote": Mistake(1, "late-vote-request", "one vote per term",
                                     LEADER_ALIVE, "self.reset_election_timer(); self.vote = None"),
    "counts-old-votes": Mistake(1, "stale-votes", "election needs a quorum", STALE_REPLY, "if False:"),
    "counts-old-votes-after-pre-vote": Mistake(1, "stale-votes", "election needs a quorum", STALE_REPLY, "if False:",
                                               PRE_VOTE),
    "keeps-old-tally": Mistake(1, "stale-votes", "election needs a quorum",
                               "self.votes = {self.me}", "self.votes.add(self.me)"),
    "counts-duplicate-votes": Mistake(1, "no-majority", "election needs a quorum",
                                      "self.votes.add(sender)", "self.votes.add(object())"),
    "half-is-a-majority": Mistake(1, "no-majority", "election needs a quorum", "> self.count", ">= self.count"),
    "counts-refusals": Mistake(1, "two-candidates", "election safety", '"candidate" and reply["ok"]', '"candidate"'),
    "fixed-timeout": Mistake(1, "split-votes", "random timeouts", "random.uniform(*ELECTION_TIMEOUT_SECONDS)", "0.3"),
    "draws-timeout-once": Mistake(1, "split-votes", "random timeouts", "random.uniform(*ELECTION_TIMEOUT_SECONDS)",
                                  'vars(self).setdefault("timeout", random.uniform(*ELECTION_TIMEOUT_SECONDS))'),
    "campaigns-once": Mistake(1, "split-votes", "progress", "elif time.monotonic() >= self.election_due:",
                              'elif time.monotonic() >= self.election_due and self.role == "follower":'),
    "heartbeat-keeps-timer": Mistake(1, "heartbeats", "stable leader", LEADER_ALIVE, "pass"),
    "vote-keeps-timer": Mistake(1, "voter-timer", "election timer",
                                "self.reset_election_timer()  # the candidate gets time to win", "pass"),
    "refusal-resets-timer": Mistake(1, "voter-timer", "election timer",
                                    "return False", "self.reset_election_timer(); return False"),
    "votes-in-old-term": Mistake(1, "voter-timer", "election timer",
                                 OLD_REQUEST, OLD_REQUEST[:-1] + ' and request["type"] != "vote":'),
    "old-leader-resets-timer": Mistake(1, "voter-timer", "election timer", OLD_REQUEST,
                                       'if request["type"] != "vote": self.reset_election_timer()\n        '
                                       + OLD_REQUEST),
    "newer-reply-resets-timer": Mistake(1, "kept-deadline", "election timer", 'self.observe_term(reply["term"])',
                                        'reply["term"] > self.term and self.reset_election_timer(); '
                                        'self.observe_term(reply["term"])'),
    "newer-reply-resets-timer-with-pre-vote": Mistake(1, "kept-deadline", "election timer", NEW_TERM,
                                                      "self.reset_election_timer(); " + NEW_TERM, PRE_VOTE),
    "obeys-old-leader": Mistake(1, "old-leader", "newer term wins", OLD_REQUEST,
                                'if request["term"] < self.term and request["type"] == "vote":'),
    "ignores-term-of-reply": Mistake(1, "old-leader", "newer term wins", 'self.observe_term(reply["term"])', "pass"),
    "candidate-ignores-leader": Mistake(1, "candidate-yields", "expectation", 'self.role = "follower"', "pass"),
    "own-random-numbers": Mistake(1, "repeatable", "determinism", "random.uniform(", "random.SystemRandom().uniform("),
    "counts-votes-only-on-replies": Mistake(1, "one-server", "progress", "})\n        self.count_votes()", "})"),
    "elects-itself-among-two": Mistake(1, "two-servers", "election needs a quorum", "> self.count", ">= self.count"),
    "needs-all-four": Mistake(1, "four-servers", "progress", "2 * len(servers) > self.count",
                              "len(servers) >= (self.count // 2 + 1 if self.count % 2 else self.count)"),

    "longer-log-wins": Mistake(2, "up-to-date", "leader completeness",
                               UP_TO_DATE, 'up_to_date = request["last"][1] >= self.last_index()'),
    "ignores-log-length": Mistake(2, "up-to-date", "leader completeness",
                                  UP_TO_DATE, 'up_to_date = request["last"][0] >= self.last_entry()[0]'),
    "demands-term-and-length": Mistake(2, "up-to-date", "progress",
                                       UP_TO_DATE, UP_TO_DATE + ' and request["last"][1] >= self.last_index()'),
    "ignores-previous-term": Mistake(2, "figure-7", "state machine safety", CONSISTENT, "if prev > self.last_index():"),
    "never-overwrites": Mistake(2, "figure-7", "commit needs a quorum",
                                "self.term_at(index) != entry[0]", "index > self.last_index()"),
    "overwrites-only-older-terms": Mistake(2, "newer-conflict", "log matching",
                                           "self.term_at(index) != entry[0]", "(self.term_at(index) or 0) < entry[0]"),
    "accepts-newer-previous-term": Mistake(2, "newer-conflict", "log matching",
                                           "self.term_at(prev) !=", "(self.term_at(prev) or 0) <"),
    "never-backs-up": Mistake(2, "figure-7", "progress", "self.next[peer] -= 1", "return"),
    "always-truncates": Mistake(2, "late-append", "committed entries stay",
                                "index > self.base and self.term_at(index) != entry[0]", "index > self.base"),
    "commits-old-term": Mistake(2, "figure-8", "leader completeness", OWN_TERM, ":"),
    "commits-old-term-before-no-op": Mistake(2, "figure-8", "leader completeness", OWN_TERM, ":", NO_OP + ONE_ENTRY),
    "counts-old-acknowledgements": Mistake(2, "stale-reply", "commit needs a quorum", STALE_REPLY,
                                           STALE_REPLY[:-1] + ' and (reply["type"] == "vote" or not reply["ok"]):'),
    "keeps-old-match-index": Mistake(2, "stale-reply", "commit needs a quorum", "self.match = dict.fromkeys(",
                                     "self.match = self.match or dict.fromkeys("),
    "reply-acknowledges-everything": Mistake(2, "late-reply", "commit needs a quorum",
                                             'max(self.match[peer], reply["match"])', "self.last_index()"),
    "follower-acknowledges-its-whole-log": Mistake(
        2, "late-reply", "commit needs a quorum", '"match": verified', '"match": self.last_index()',
        [('reply["match"])', 'min(reply["match"], self.last_index()))')]),
    "heartbeat-skips-check": Mistake(2, "follower-commit", "state machine safety",
                                     "if prev >= self.base and", "if entries and prev >= self.base and"),
    "commits-unverified-entries": Mistake(2, "follower-commit", "state machine safety", '"commit"], verified)',
                                          '"commit"], self.last_index())', ONE_ENTRY + FAST_BACKTRACKING),
    "commits-alone": Mistake(2, "deposed-leader", "commit needs a quorum", "self.is_majority(holders) and ", ""),
    "commits-only-on-replies": Mistake(2, "one-server", "progress", "self.advance_commit()\n        return", "return"),
    "commits-with-one-of-two": Mistake(2, "two-servers", "commit needs a quorum",
                                       "self.is_majority(holders)", "2 * len(holders) >= self.count"),
    "commits-with-two-of-four": Mistake(2, "four-servers", "commit needs a quorum",
                                        "self.is_majority(holders)", "2 * len(holders) >= self.count"),
    "newer-term-resets-timer": Mistake(2, "refused-vote", "election timer",
                                       NEW_TERM, "self.reset_election_timer(); " + NEW_TERM),
    "newer-term-resets-timer-with-pre-vote": Mistake(2, "refused-vote", "election timer",
                                                     NEW_TERM, "self.reset_election_timer(); " + NEW_TERM, PRE_VOTE),
    "stepping-down-resets-timer": Mistake(2, "refused-vote", "election timer", NEW_TERM,
                                          'self.role == "follower" or self.reset_election_timer(); ' + NEW_TERM),
    "stepping-down-resets-timer-with-pre-vote": Mistake(
        2, "refused-vote", "election timer", NEW_TERM,
        'self.role == "follower" or self.reset_election_timer(); ' + NEW_TERM, PRE_VOTE),
    "failed-check-keeps-timer": Mistake(2, "refused-append", "election timer", LEADER_ALIVE,
                                        'if self.term_at(request["prev"]) == request["prev_term"]: ' + LEADER_ALIVE),

    "vote-not-saved": Mistake(3, "voter-restarts", "durability", "self.persist()  # the vote", "pass"),
    "vote-not-restored": Mistake(3, "voter-restarts", "durability",
                                 "self.snapshot = snapshot", "self.snapshot, self.vote = snapshot, None"),
    "candidacy-not-saved": Mistake(3, "candidate-restarts", "durability",
                                   "self.persist()  # the candidacy", "pass"),
    "term-not-saved": Mistake(3, "term-survives", "durability", "self.persist()  # the new term", "pass"),
    "term-not-saved-with-no-op": Mistake(3, "term-survives", "durability",
                                         "self.persist()  # the new term", "pass", NO_OP),
    "follower-does-not-save": Mistake(3, "only-witness", "commit needs a quorum",
                                      "self.persist()  # the follower's copy", "pass"),
    "leader-does-not-save": Mistake(3, "leader-restarts", "commit needs a quorum",
                                    "self.persist()  # the leader's copy", "pass"),
    "saves-only-a-longer-log": Mistake(3, "replaced-entry", "commit needs a quorum", "        if entries:",
                                       '        if len(self.log) > vars(self).get("saved", 0):',
                                       [("self.save([", "self.saved = len(self.log); self.save([")]),

    "never-compacts": Mistake(4, "compaction", "compaction", "if index > self.base:", "if False:"),
    "snapshot-not-saved": Mistake(4, "compaction", "applied in order", "self.log], self.snapshot)", "self.log])"),
    "installs-old-snapshot": Mistake(4, "late-snapshot", "applied in order", "if index > self.commit:", "if True:"),
    "compacts-backwards": Mistake(4, "late-snapshot", "committed entries stay", "if index > self.base:", "if True:"),
    "snapshot-discards-suffix": Mistake(4, "snapshot-prefix", "committed entries stay",
                                        INSTALL, "self.log = []; " + INSTALL),
    "snapshot-discards-pipelined-suffix": Mistake(4, "snapshot-prefix", "committed entries stay",
                                                  INSTALL, "self.log = []; " + INSTALL, PIPELINING),
    "snapshot-keeps-conflicts": Mistake(4, "snapshot-conflict", "log matching",
                                        KEEP_SUFFIX, "self.log[index - self.base:]"),
    "snapshot-keeps-newer-conflicts": Mistake(4, "snapshot-older-term", "log matching",
                                              "self.term_at(index) == term ", "(self.term_at(index) or 0) >= term "),
    "installation-not-saved": Mistake(4, "snapshot-conflict", "progress", "self.persist()  # the snapshot", "pass"),
    "empty-log-has-term-0": Mistake(4, "vote-after-compaction", "leader completeness",
                                    "[self.term_at(self.last_index()), ", "[self.log[-1][0] if self.log else 0, "),
    "application-not-told": Mistake(4, "far-behind", "applied in order",
                                    "self.install(index, term, self.snapshot)", "pass"),
    "snapshot-keeps-timer": Mistake(4, "snapshot-timer", "election timer",
                                    LEADER_ALIVE, 'if request["type"] == "append": ' + LEADER_ALIVE),
}
# The tests see these mistakes only in the reported role or log.
NEED_A_REPORT = {"candidate-ignores-leader", "snapshot-keeps-newer-conflicts"}

# In raft_per_state.py.
PER_STATE_MISTAKES = {
    "deadline-dies-with-the-loop": Mistake(1, "kept-deadline", "election timer", "def follower(self):",
                                           "def follower(self):\n        self.reset_election_timer()"),
    "leader-lacks-the-term-rule": Mistake(1, "old-leader", "newer term wins",
                                          "(heartbeat_due)\n            if ", "(heartbeat_due)\n            if 0 and "),
    "candidate-lacks-the-term-rule": Mistake(1, "candidate-yields", "newer term wins",
                                             "self.has_newer_term(mail) or ", ""),
    "candidate-ignores-term-of-reply": Mistake(1, "candidate-yields", "newer term wins", "has_newer_term(mail) or ",
                                               'has_newer_term(mail) and mail.kind == "request" or '),
}
