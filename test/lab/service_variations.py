"""Correct designs of lab 5, and mistakes. Each is a list of (old text, new text) for service.py."""
import pathlib
from typing import NamedTuple

REFERENCE = pathlib.Path(__file__).with_name("service.py").read_text()
END = "Service().run()"


def subclass(body):
    """Overrides methods of the solution so far."""
    return END, "class Service(Service):" + body + "\n\n" + END


def local_read(condition):
    return subclass(f"""
    role, applied_term = (0, False), 0

    def on_role(self, term, is_leader):
        self.role = term, is_leader

    def on_apply(self, index, term, command):
        self.applied_term = term
        super().on_apply(index, term, command)

    def on_request(self, request_id, request):
        if request["op"] == "get" and {condition}:
            self.reply(request_id, self.execute(request))
        else:
            super().on_request(request_id, request)
""")


def barrier(condition):
    """A get proposes a no-op, and then reads the local state."""
    return subclass(f"""
    reads = ()

    def on_request(self, request_id, request):
        if request["op"] == "get" and (place := self.propose(None)):
            self.reads += ((place, request_id, request),)
        else:
            super().on_request(request_id, request)

    def on_apply(self, index, term, command):
        super().on_apply(index, term, command)
        for read in self.reads:
            place, request_id, request = read
            if {condition}:
                self.reads = tuple(other for other in self.reads if other is not read)
                self.reply(request_id, self.execute(request))
""")


def matched_by(*fields):
    """Takes an entry for the proposed one if these fields of the two requests are equal."""
    def picked(name):
        return f"[{name}[field] for field in {fields}]"
    return [("= term, request_id", f"= {picked('request')}, request_id"),
            ("if proposed_term == term:", f"if command and proposed_term == {picked('command')}:")]


def replies_after_restore(op):
    """Takes a request for executed if a snapshot covers its index."""
    return subclass(f"""
    requests = {{}}

    def on_request(self, request_id, request):
        self.requests[request_id] = request
        super().on_request(request_id, request)

    def on_restore(self, index, state):
        super().on_restore(index, state)
        for covered in [one for one in self.waiting if one <= index]:
            request_id = self.waiting.pop(covered)[1]
            request = self.requests[request_id]
            if request["op"] == "{op}":
                value = self.values.get(request["key"], "")
                self.reply(request_id, value if request["op"] == "get" else len(value))
""")


ANY_TERM = ("if proposed_term == term:", "if True:")
NO_TABLE = ('if request["seq"] > last_seq:', "if True:")
EARLY_REPLY = subclass("""
    def on_request(self, request_id, request):
        seq, result = self.last_append.get(request["client"], (0, None))
        if request["op"] == "append" and request["seq"] <= seq:
            self.reply(request_id, result)
        else:
            super().on_request(request_id, request)
""")

VARIATIONS = {
    "reference": [],
    "any-server-answers-retries": [EARLY_REPLY],
    "matches-client-and-seq": matched_by("client", "seq"),
    "barrier-reads": [barrier("place == (index, term)")],
    "abandons-at-step-down": [ANY_TERM, subclass("""
    def on_role(self, term, is_leader):
        while self.waiting:
            self.refuse(self.waiting.popitem()[1][1])
""")],
    "waits-by-client-and-never-refuses": [subclass("""
    def on_request(self, request_id, request):
        self.waiting[request["client"], request["seq"]] = request_id
        self.propose(request)

    def on_apply(self, index, term, command):
        if command:
            result = self.execute(command)
            if request_id := self.waiting.pop((command["client"], command["seq"]), None):
                self.reply(request_id, result)
""")],
    "remembers-every-result": [subclass("""
    def execute(self, request):
        name, key = f"{request['client']} {request['seq']}", request["key"]
        if name not in self.last_append:
            value = self.values[key] = self.values.get(key, "") + request["value"]
            self.last_append[name] = value if request["op"] == "get" else len(value)
        return self.last_append[name]
""")],
    "one-batch-at-a-time": [subclass("""
    queue, busy_until = (), 0

    def on_request(self, request_id, request):
        self.waiting[request_id] = True
        self.queue += ((request_id, request),)
        self.flush()

    def flush(self):
        if self.queue and not self.busy_until:
            self.busy_until, self.queue = (self.propose(self.queue) or [0])[0], ()

    def on_role(self, term, is_leader):
        self.queue, self.busy_until = (), 0

    def on_apply(self, index, term, command):
        for request_id, request in command or ():
            result = self.execute(request)
            if self.waiting.pop(request_id, False):
                self.reply(request_id, result)
        if index >= self.busy_until:
            self.busy_until = 0
            self.flush()
""")],
}


class Mistake(NamedTuple):
    test: str
    rule: str
    seen: str  # the part of the report that leads to the cause
    edits: list


MISTAKES = {
    "doubled-retry": Mistake("lost-reply", "exactly once", "[a1] was appended 2 times", [NO_TABLE]),
    "duplicates-checked-on-arrival": Mistake("twice-in-the-log", "exactly once", "index 4 in term 2, committed",
                                             [NO_TABLE, EARLY_REPLY]),
    "only-the-last-seq": Mistake("late-duplicate", "exactly once", "[a1] was appended",
                                 [('["seq"] > last_seq', '["seq"] != last_seq')]),
    "one-seq-for-all-clients": Mistake("appends", "correct results", "but [a2] ends at 4",
                                       [('request["key"], request["client"]', 'request["key"], ""')]),
    "result-recomputed": Mistake("lost-reply", "correct results", "but [b1] ends at 8",
                                 [("        return result\n", "        return len(self.values[key])\n")]),
    "retry-known-by-its-text": Mistake("lost-reply", "correct results", "but [b1] of seq 1 ends at 8", [
        (NO_TABLE[0], 'if request["value"] not in self.values.get(key, ""):')]),
    "entry-matched-by-client": Mistake("overwritten", "reply after commit", "overwritten by an entry of term 3",
                                       matched_by("client")),
    "entry-matched-by-content": Mistake("deposed-read", "fresh reads", "overwritten", matched_by("op", "key", "value")),
    "reply-for-an-overwritten-entry": Mistake("overwritten", "reply after commit",
                                              "index 2 in term 1, overwritten by an entry of term 2", [ANY_TERM]),
    "only-no-ops-overwrite": Mistake("overwritten", "reply after commit", "applying index 3 of term 2",
                                     [("if proposed_term == term:", "if command:")]),
    "reply-before-commit": Mistake("appends", "reply after commit", "not committed", [
        ("self.waiting[index] = term, request_id", "self.reply(request_id, self.execute(request))")]),
    "index-assumed-unique": Mistake("reused-index", "crash", "AssertionError",
                                    [("self.refuse(self.waiting[index][1])", "assert False")]),
    "only-the-leader-executes": Mistake("appends", "fresh reads", "is missing",
                                        [("if command is None else", "if index not in self.waiting else")]),
    "deposed-leader-reads": Mistake("deposed-read", "fresh reads", "believes that it leads term 1, but server 2",
                                    [local_read("self.role == (self.applied_term, True)")]),
    "new-leader-reads": Mistake("lagging-read", "fresh reads", "has applied 1 of 2", [local_read("self.role[1]")]),
    "read-after-any-entry": Mistake("deposed-read", "fresh reads", "believes that it leads", [barrier("True")]),
    "read-after-any-term": Mistake("deposed-read", "fresh reads", "overwritten", [barrier("place[0] == index")]),
    "read-after-an-earlier-get": Mistake("deposed-read", "fresh reads", "believes that it leads", [
        barrier("(index, term) in places"),
        ("for read in self.reads:", "places = [one[0] for one in self.reads]\n        for read in self.reads:")]),
    "append-assumed-in-a-snapshot": Mistake("snapshots", "reply after commit", "handling a restore frame",
                                            [replies_after_restore("append")]),
    "read-from-an-old-snapshot": Mistake("snapshots", "fresh reads", "handling a restore frame",
                                         [replies_after_restore("get")]),
    "snapshot-forgets-the-table": Mistake("snapshot-retry", "exactly once", "only from this snapshot of server 1", [
        (', "last_append": self.last_append', ""), ('state["last_append"]', "{}")]),
    "restore-forgets-the-table": Mistake("snapshot-retry", "exactly once", "only from this snapshot",
                                         [('self.last_append = state["last_append"]', "")]),
    "snapshot-forgets-results": Mistake("snapshot-retry", "correct results", "only from this snapshot", [
        ('"last_append": self.last_append', '"last_append": {c: [s, 0] for c, (s, _) in self.last_append.items()}')]),
    "restore-keeps-old-values": Mistake("snapshots", "fresh reads", "only from this snapshot",
                                        [('= state["values"]', '= {**state["values"], **self.values}')]),
}


def edited(edits):
    text = REFERENCE
    for old, new in edits:
        assert text.count(old) == 1, old
        text = text.replace(old, new)
    return text
