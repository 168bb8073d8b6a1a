"""The control flow of each design, read from the sources: what each thread does, where it waits, which lock it
holds meanwhile, and whom it wakes. drawing.py makes a picture of it.

A walk starts where a thread posts mail, or where the server thread starts. It follows the calls in line order,
within the design and the few shared files between the mailbox and the disk, and notes the calls in MEANING. Waits
at start-up, for a full mailbox and after a full round are left out, and so is the branch for a slow disk."""
from mailraft.compare import follow
from mailraft.compare.source import calls_in

# The path that all designs share: the mailbox, the end of a pile, the disk, the way out.
SHARED = ("server/mail/mailbox.c", "server/mail/transport.c", "server/replica/flush.c", "server/replica/persist.c",
          "server/replica/round.c")
MEANING = {"condition_wait_until": "wait", "mutex_lock": "lock", "mutex_lock_for": "lock", "mutex_unlock": "unlock",
           "condition_signal": "wake", "condition_broadcast": "wake", "mail_pile_put": "put", "mail_pile_move": "take",
           "storage_save_metadata": "save", "storage_append": "save", "server_apply_committed": "apply",
           "outbox_send_early": "send-early", "outbox_send_all": "send", "step_node_carry_out": "actions",
           "tell_persisted": "persisted"}
APPLIERS = ("commit_and_apply", "apply_and_answer")
# The threads that bring mail, by their names in thread_start(), and the call in which each waits for input.
POSTERS = {"clients": "poller_wait", "peer-reader": "secure_receive"}


class Missing(Exception):
    """The sources lack something that the drawing needs."""


def make_step(kind, what, function, line, lock=None):
    return {"kind": kind, "what": what, "path": function.file, "line": line, "lock": lock}


def is_timeout(call):
    if call.name == "leadership_quorum_until_ns":
        return call.caller.name == "leader_serve"  # elsewhere it only computes a deadline, or follows a timeout
    return call.name == "elections_time_is_up" or ["ON_TIMEOUT"] in call.arguments


class Walk:
    def __init__(self, source, design, function):
        self.source = source
        self.design = design
        self.handlers = {h.function: h for h in follow.handlers(source, design)}
        self.steps = {}  # by kind, in the order of first appearance
        self.seen = set()
        self.lock = None  # held at this point of the walk
        self.saves = True
        self.enter(function, {})

    def add(self, kind, what, function, line):
        # Waiting for a condition releases the lock.
        step = make_step(kind, what, function, line, None if kind == "wait" else self.lock)
        first = self.steps.setdefault(kind, step)
        if function in self.handlers and len(self.handlers) > 1:
            first.setdefault("states", {})[function.name.split("_")[0]] = dict(step, states=None)

    def enter(self, function, flags):
        """`flags`: the parameters that are known to be "true" or "false"."""
        # What is applied before the sync and what is applied after it are two steps.
        visit = (function, "save" in self.steps and function.name in APPLIERS)
        if visit in self.seen:
            return
        self.seen.add(visit)
        calls = self.possible_calls(function, flags)
        switch = self.handlers[function].switch.line if function in self.handlers else None
        if switch is None:  # a helper that checks a timeout does all else for that purpose
            calls.sort(key=lambda call: not is_timeout(call))
        for call in calls:
            if switch is not None and call.line > switch:
                self.add("handle", function.name, function, switch)
                switch = None
            if is_timeout(call):
                self.add("timeout", function.name, function, call.line)
            if call.name in MEANING:
                self.note(MEANING[call.name], call, function)
                continue
            callee = self.source.resolve(call.name, function.file)
            if callee is not None and (callee.file in SHARED or callee.file.startswith(self.source.folder(self.design))):
                values = [flags.get(argument[0], argument[0]) for argument in call.arguments]
                self.enter(callee, {name: value for name, value in zip(callee.parameter_names(), values)
                                    if value in ("true", "false")})

    def possible_calls(self, function, flags):
        """Decides `if (in_background)` and `if (!flag && ...)`.

        A thread that returns there whenever it would have to save never saves."""
        dead = set()
        for statement in follow.within(follow.body_of(function)):
            if statement.kind == "if" and statement.head == ["in_background"]:
                dead.update(range(statement.body.line, statement.body.end + 1))
            if statement.kind != "if" or statement.head[0] != "!" or "||" in statement.head:
                continue
            value = flags.get(statement.head[1])
            if value == "true":
                dead.update(range(statement.body.line, statement.body.end + 1))
            elif value == "false" and "server_must_save" in statement.head:
                self.saves = not any(inner.kind == "return" for inner in follow.within([statement.body]))
        return [call for call in calls_in(function.body, function) if call.line not in dead
                and call.name != "tell_synced"]  # the log writer's report

    def note(self, kind, call, function):
        what = "".join(call.arguments[0]).lstrip("&") if kind in ("wait", "lock", "wake") else call.name
        if kind == "wait" and (what == "mailbox->room" or function.name == "take_turns"):
            return
        if kind == "apply" and "save" in self.steps:
            kind = "apply-late"
        if kind == "unlock":
            self.lock = None
        elif kind == "lock":
            self.add(kind, what, function, call.line)
            self.lock = what
        elif {"save": self.saves, "put": self.lock, "take": self.lock,
              "wake": "put" in self.steps or "handle" in self.steps}.get(kind, True):
            self.add(kind, "fdatasync" if kind == "save" else what, function, call.line)


def entry(source, design, name):
    """The design's function of that name, or else the mailbox's."""
    for function in source.functions_of(design) + source.files[SHARED[0]].functions:
        if function.name == name:
            return function
    raise Missing("there is no function %s()" % name)


def nearest_call(source, thread, names):
    """The call of one of these functions that is nearest to where the thread starts."""
    queue = [source.resolve(call.arguments[2][0], call.caller.file) for call in source.callers["thread_start"]
             if call.arguments[1] == ['"%s"' % thread]]
    if thread == "clients" and queue:  # its table of chores hides this call
        queue.append(source.resolve("dispatch_post", queue[0].file))
    for function in queue:
        for call in calls_in(function.body, function):
            if call.name in names:
                return call
            callee = source.resolve(call.name, function.file)
            if callee is not None and callee not in queue:
                queue.append(callee)
    raise Missing("no thread named %s calls %s" % (thread, " or ".join(names)))


def poster(source, design, thread):
    wait = nearest_call(source, thread, [POSTERS[thread]])
    post = nearest_call(source, thread, ["mail_post", "mail_try_post"])
    walk = Walk(source, design, entry(source, design, post.name.replace("mail_", "slot_")))
    return {"input": make_step("input", wait.name, wait.caller, wait.line), **walk.steps}


def threads(source, design):
    """{thread: {kind: step}}, the steps of each thread in order. Raises Missing."""
    server = Walk(source, design, entry(source, design, "serve_mailbox" if design == "dispatch-mailbox" else "run")).steps
    for kind in ("wait", "timeout", "apply", "save", "send"):
        if kind not in server:
            raise Missing("the server thread has no step of the kind '%s'" % kind)
    # It gets its lock back from its wait, and wakes nobody on the way of a message.
    hidden = {"lock", "wake", "put"} | ({"send-early"} if "actions" in server else set())
    found = {"clients": poster(source, design, "clients"),
             "server": {kind: step for kind, step in server.items() if kind not in hidden},
             "peer-reader": poster(source, design, "peer-reader")}
    for thread in POSTERS:
        if found[thread].get("wake", {}).get("what") != server["wait"]["what"]:
            raise Missing("the thread %s does not signal %s" % (thread, server["wait"]["what"]))
    for thread, steps in found.items():
        if "save" in steps and {"send", "persisted"} & set(list(steps)[:list(steps).index("save")]):
            raise Missing("the thread %s sends its replies before it syncs" % thread)
    return found


def problems(source):
    found = []
    for design in source.variants:
        try:
            threads(source, design)
        except Missing as error:
            found.append("cannot draw the control flow of %s: %s (see tools/mailraft/compare/flow.py)" % (design, error))
    return found
