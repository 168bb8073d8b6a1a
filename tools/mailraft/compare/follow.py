"""What happens to each input of Figure 2 in each state, by following the source.

The statements that deal with mail are walked with two things known: the input, and the state of the
server. A `switch` or an `if` about them is decided; any other condition stays open, and is written
beside what depends on it. A design's own functions are entered, those that all designs share are
named. So the table says what the code says, whatever control flow stands around it."""
import re

from mailraft.compare.page import Code, Lines, Ref
from mailraft.compare.source import calls_in, matching

STATES = ("RAFT_FOLLOWER", "RAFT_CANDIDATE", "RAFT_LEADER")
# The inputs of mail/input.h, each with its title and its other names in the sources.
INPUTS = {"INPUT_NEWER_TERM": ("a newer term", "TERM_NEWER"),
          "INPUT_STALE_TERM": ("an older term", "TERM_STALE"),
          "INPUT_APPEND_ENTRIES": ("AppendEntries", "ON_APPEND_ENTRIES_REQ", "MESSAGE_APPEND_ENTRIES"),
          "INPUT_APPEND_REPLY": ("AppendEntries reply", "ON_APPEND_ENTRIES_RESP"),
          "INPUT_INSTALL_SNAPSHOT": ("InstallSnapshot", "ON_INSTALL_SNAPSHOT_REQ", "MESSAGE_INSTALL_SNAPSHOT"),
          "INPUT_REQUEST_VOTE": ("RequestVote", "ON_VOTE_REQ"),
          "INPUT_VOTE_REPLY": ("RequestVote reply", "ON_VOTE_RESP"),
          "INPUT_COMMANDS": ("a client's command", "ON_APPEND")}
INPUT_OF = {alias: name for name, (_, *aliases) in INPUTS.items() for alias in aliases}
# The calls that make a transition (rules/role.h), and where it leads.
TRANSITIONS = {"to_follower": "RAFT_FOLLOWER", "to_candidate": "RAFT_CANDIDATE", "to_leader": "RAFT_LEADER",
               "to_stopped": "RAFT_STOPPED", "protocol_violation": "RAFT_STOPPED"}
# Calls that say nothing about Raft, or nothing that a transition does not say.
UNSHOWN = {"extensions_observe", "role_note_sender", "dispatch_become", "dispatch_role", "step_become", "step_role",
           "server_room"}
DEPTH_MAX = 8


# ---- statements ----

class Statement:
    def __init__(self, kind, line, **fields):
        self.kind = kind
        self.line = line
        self.__dict__.update(fields)


def parse_block(tokens):
    statements = []
    i = 0
    while i < len(tokens):
        statement, i = parse_statement(tokens, i)
        if statement is not None:
            statements.append(statement)
    return statements


def until(tokens, i, stop):
    """The place of the next `stop` outside of brackets."""
    depth = 0
    while i < len(tokens):
        if depth == 0 and tokens[i] == stop:
            return i
        depth += (tokens[i] in "([{") - (tokens[i] in ")]}")
        i += 1
    return i


def parse_statement(tokens, i):
    """The statement that begins there, or None, and the place behind it."""
    statement, after = read_statement(tokens, i)
    if statement is not None:
        statement.end = tokens[after - 1].line
    return statement, after


def read_statement(tokens, i):
    word, line = tokens[i], tokens[i].line
    if word == ";":
        return None, i + 1
    if word == "{":
        end = matching(tokens, i)
        return Statement("block", line, body=parse_block(tokens[i + 1:end])), end + 1
    if word in ("if", "while", "for", "switch"):
        end = matching(tokens, i + 1)
        head = tokens[i + 2:end]
        body, after = parse_statement(tokens, end + 1)
        if word == "if":
            otherwise = None
            if after < len(tokens) and tokens[after] == "else":
                otherwise, after = parse_statement(tokens, after + 1)
            return Statement("if", line, head=head, body=body, otherwise=otherwise), after
        kind = "switch" if word == "switch" else "loop"
        return Statement(kind, line, head=head, body=body), after
    if word == "do":
        body, after = parse_statement(tokens, i + 1)
        end = until(tokens, after, ";")
        return Statement("loop", line, head=tokens[after + 2:end - 1], body=body), end + 1
    if word in ("case", "default"):
        end = until(tokens, i, ":")
        return Statement("label", line, value=str(tokens[i + 1]) if word == "case" else None), end + 1
    end = until(tokens, i, ";")
    if word in ("break", "continue", "goto"):
        return Statement(str(word), line), end + 1
    if word == "return":
        return Statement("return", line, value=tokens[i + 1:end]), end + 1
    return Statement("expression", line, value=tokens[i:end]), end + 1


def body_of(function):
    if not hasattr(function, "statements"):
        function.statements = parse_block(function.body)
    return function.statements


def within(statements):
    """All statements, with those inside of others."""
    for statement in statements:
        yield statement
        inner = [statement.__dict__.get(name) for name in ("body", "otherwise")]
        for part in inner:
            if isinstance(part, list):
                yield from within(part)
            elif part is not None:
                yield from within([part])


def words(tokens):
    text = " ".join(tokens)
    text = re.sub(r"(^|[=(,|&] )([&*-]) ", r"\1\2", text)
    text = re.sub(r" ?(->|\.|\(|\[|\]) ?", r"\1", text)
    text = re.sub(r" ([,;)])", r"\1", text)
    text = re.sub(r"([=|&<>!+*/-]) ?\(", r"\1 (", text)
    return re.sub(r"! ", "!", text).replace("&&(", "&& (").replace("||(", "|| (")


def negated(condition):
    if "||" not in condition and "&&" not in condition:
        for operator, other in ((" != ", " == "), (" == ", " != "), (" >= ", " < "),
                                (" <= ", " > "), (" < ", " >= "), (" > ", " <= ")):
            if operator in condition:
                return condition.replace(operator, other)
        return condition[1:] if condition.startswith("!") else "!" + condition
    return "not (%s)" % condition


# ---- walking ----

class Known:
    """What is known where the walk has come to."""

    def __init__(self, state, kind, conditions=(), bound=None):
        self.state = state
        self.kind = kind
        self.conditions = conditions
        self.bound = bound or {}  # a parameter's name -> the constant that was handed in

    def under(self, condition):
        return Known(self.state, self.kind, self.conditions + (condition,), self.bound)


class Event:
    def __init__(self, kind, text, file, line, conditions):
        self.kind = kind  # "call", "become", "timer", "action"
        self.text = text
        self.file = file
        self.line = line
        self.conditions = conditions


class Walk:
    def __init__(self, source, design):
        self.source = source
        self.design = design
        self.events = []
        self.returned = {}
        self.depth = 0

    # -- conditions: True, False, or None: open --

    def truth(self, tokens, known, file):
        for operator, decided in (("||", True), ("&&", False)):
            parts = split_on(tokens, operator)
            if len(parts) > 1:
                values = [self.truth(part, known, file) for part in parts]
                if decided in values:
                    return decided
                return None if None in values else not decided
        if tokens and tokens[0] == "!" and "==" not in tokens and "!=" not in tokens:
            value = self.truth(tokens[1:], known, file)
            return None if value is None else not value
        if tokens and tokens[0] == "(" and matching(tokens, 0) == len(tokens) - 1:
            return self.truth(tokens[1:-1], known, file)
        for operator in ("==", "!="):
            parts = split_on(tokens, operator)
            if len(parts) == 2:
                left, right = (self.constant(part, known) for part in parts)
                if left is None or right is None:
                    return None
                return (left == right) == (operator == "==")
        if len(tokens) > 1 and tokens[1] == "(" and matching(tokens, 1) == len(tokens) - 1:
            return self.answer(str(tokens[0]), file)
        if len(tokens) != 1:
            return None
        return {"true": True, "false": False}.get(known.bound.get(str(tokens[0]), tokens[0]))

    def constant(self, tokens, known):
        """The enumerator that these tokens stand for, if that is known."""
        if not tokens:
            return None
        last = str(tokens[-1])
        if tokens == ["input"] or tokens[0] in ("input_of", "check_term"):
            return known.kind
        if len(tokens) == 1:
            value = known.bound.get(last, last if last.isupper() or last.startswith('"') else None)
            return INPUT_OF.get(value, value)
        if len(tokens) > 2 and tokens[-2] in ("->", "."):
            return {"kind": known.kind, "state": known.state}.get(last)
        return None

    def answer(self, name, file):
        """What a function of the design's returns, as far as that is known."""
        return self.returned.get(self.source.resolve(name, file))

    def open_part(self, tokens, known, file):
        """The condition, without what is decided."""
        for operator in ("||", "&&"):
            parts = split_on(tokens, operator)
            if len(parts) > 1:
                still = [p for p in parts if self.truth(p, known, file) is None]
                return (" %s " % operator).join(words(p) for p in still)
        return words(tokens)

    # -- calls and statements --

    def add(self, kind, text, file, line, known):
        self.events.append(Event(kind, text, file, line, known.conditions))

    def visit(self, tokens, known, function):
        """An expression: notes what it calls and sets. Returns what is known afterwards."""
        for operator, enough in (("||", True), ("&&", False)):
            parts = split_on(tokens, operator)
            if len(parts) > 1:
                for part in parts:
                    known = self.visit(part, known, function)
                    if self.truth(part, known, function.file) == enough:
                        break
                return known
        for i, token in enumerate(tokens):
            if token == "deadline_ns" and tokens[i + 1:i + 2] == ["="]:
                self.add("timer", "election timer", function.file, token.line, known)
        for call in calls_in(tokens, function):
            known = self.call(call, known, function)
        return known

    def call(self, call, known, function):
        callee = self.source.resolve(call.name, function.file)
        if call.name in TRANSITIONS:
            self.become(call, TRANSITIONS[call.name], known, function)
            return Known(TRANSITIONS[call.name], known.kind, known.conditions, known.bound)
        for argument in call.arguments:
            if len(argument) == 1 and re.match(r"DO_[A-Z_]+$", argument[0]):
                self.add("action", str(argument[0]), function.file, call.line, known)
                return known
        if callee is None or call.name in UNSHOWN or call.name.endswith("_ns"):
            return known
        if self.source.design_of(callee.file) == self.design:
            return self.enter(callee, call, known)
        if changes_something(callee):
            self.add("call", call.name, function.file, call.line, known)
        return known

    def become(self, call, state, known, function):
        reasons = [known.bound.get(a[0], a[0]) for a in call.arguments if len(a) == 1]
        reasons = [r for r in reasons if r.startswith('"')]
        why = ": " + reasons[0].strip('"') if reasons else ""
        self.add("become", (state, why), function.file, call.line, known)

    def enter(self, callee, call, known):
        if self.depth >= DEPTH_MAX:
            return known
        bound = {}
        for name, argument in zip(callee.parameter_names(), call.arguments):
            value = self.constant(argument, known)
            if value is not None:
                bound[name] = value
        inner = Known(known.state, known.kind, known.conditions, bound)
        self.depth += 1
        self.returned[callee] = None
        _, after = self.run(body_of(callee), inner, callee)
        self.depth -= 1
        return Known(after.state, known.kind, known.conditions, known.bound)

    def run(self, statements, known, function):
        """Returns how the walk ended (None: it goes on), and what is known then."""
        for statement in statements:
            end, known = self.step(statement, known, function)
            if end is not None:
                return end, known
        return None, known

    def step(self, statement, known, function):
        kind = statement.kind
        if kind == "block":
            return self.run(statement.body, known, function)
        if kind in ("break", "continue", "goto"):
            return kind, known
        if kind == "return":
            known = self.visit(statement.value, known, function)
            self.returned[function] = self.truth(statement.value, known, function.file)
            return "return", known
        if kind == "expression":
            known = self.visit(statement.value, known, function)
            return None, self.remember(statement.value, known, function)
        if kind == "loop":
            known = self.visit(statement.head, known, function)
            end, known = self.step(statement.body, known, function) if statement.body else (None,
                                                                                            known)
            return ("return" if end == "return" else None), known
        if kind == "if":
            return self.step_if(statement, known, function)
        if kind == "switch":
            return self.step_switch(statement, known, function)
        return None, known

    def remember(self, tokens, known, function):
        """A local that says something about what is known: bool pre_vote = request->kind == ...;"""
        if tokens[:1] == ["bool"] and tokens[2:3] == ["="]:
            truth = self.truth(tokens[3:], known, function.file)
            if truth is not None:
                bound = dict(known.bound)
                bound[str(tokens[1])] = "true" if truth else "false"
                return Known(known.state, known.kind, known.conditions, bound)
        if tokens[1:2] == ["="]:
            bound = {name: value for name, value in known.bound.items() if name != tokens[0]}
            return Known(known.state, known.kind, known.conditions, bound)
        return known

    def step_if(self, statement, known, function):
        known = self.visit(statement.head, known, function)
        truth = self.truth(statement.head, known, function.file)
        branches = {True: statement.body, False: statement.otherwise}
        if truth is not None:
            branch = branches[truth]
            return self.step(branch, known, function) if branch else (None, known)
        condition = self.open_part(statement.head, known, function.file)
        end, _ = self.step(statement.body, known.under(condition), function)
        if statement.otherwise is not None:
            other, _ = self.step(statement.otherwise, known.under(negated(condition)), function)
            return (end if end == other else None), known
        if end is not None:
            return None, known.under(negated(condition))
        return None, known

    def step_switch(self, statement, known, function):
        known = self.visit(statement.head, known, function)
        value = self.constant(statement.head, known)
        body = statement.body.body
        labels = labels_of(statement)
        if value is not None and value not in labels:
            value = "default"
        if value is None or value not in labels:
            # Open: every case may be taken.
            for labels, part in cases(body):
                name = words(statement.head) + " is " + " or ".join(labels)
                self.run(part, known.under(name), function)
            return None, known
        end, known = self.run(body[labels.index(value):], known, function)
        return (None if end == "break" else end), known


def split_on(tokens, operator):
    parts = [[]]
    depth = 0
    for token in tokens:
        depth += (token in "([{") - (token in ")]}")
        if token == operator and depth == 0:
            parts.append([])
        else:
            parts[-1].append(token)
    return parts


def labels_of(switch):
    """For each statement of a switch: its label, an input under its name in INPUTS; or None."""
    return [INPUT_OF.get(s.value, s.value or "default") if s.kind == "label" else None for s in switch.body.body]


def cases(body):
    """[(labels, statements)] of a switch."""
    found = []
    for statement in body:
        if statement.kind == "label":
            if not found or found[-1][1]:
                found.append(([], []))
            found[-1][0].append(statement.value or "default")
        elif found:
            found[-1][1].append(statement)
    return found


def changes_something(function):
    """Whether it is handed anything that it could change."""
    return any("*" in p and p[0] != "const" for p in function.parameters)


# ---- handlers ----

class Handler:
    """A function that switches on the input: for one state, or for all."""

    def __init__(self, function, switch):
        self.function = function
        self.state = state_of(function)
        self.switch = switch
        self.statements = innermost_loop(body_of(function), switch)
        self.labels = list(filter(None, labels_of(switch)))


def state_of(function):
    for state in STATES:
        if function.name.startswith(state[len("RAFT_"):].lower() + "_"):
            return state
    return None


def innermost_loop(statements, wanted):
    """The body of the innermost loop around a statement, or all statements."""
    for statement in within(statements):
        if statement.kind == "loop" and wanted in list(within([statement])):
            inner = statement.body.body if statement.body.kind == "block" else [statement.body]
            return innermost_loop(inner, wanted)
    return statements


def handlers(source, design, wanted="INPUT_APPEND_ENTRIES"):
    """The design's switches that have a case for this input."""
    return [Handler(function, statement) for function in source.functions_of(design)
            for statement in within(body_of(function))
            if statement.kind == "switch" and wanted in labels_of(statement)]


def show(event):
    if event.kind == "become":
        state, why = event.text
        text = ["→ " + state[len("RAFT_"):].lower() + why + " "]
    elif event.kind == "timer":
        text = ["resets the election timer "]
    else:
        text = [Code(event.text), " "]
    text.append(Ref(event.file, event.line))
    if event.conditions:
        text += [" if ", Code(" and ".join(map(short, event.conditions)))]
    return text


def short(condition):
    """Without what is handed to functions: the line says that."""
    text = re.sub(r"(\w)\((?:[^()]|\([^()]*\))+\)", r"\1(…)", condition)
    return "(%s)" % text if "||" in text and not text.startswith("not ") else text


def shown(events):
    lines = Lines()
    seen = set()
    for event in events:
        key = (event.kind, event.text if event.kind != "become" else event.text[0],
               event.conditions if event.kind != "become" else ())
        if key not in seen:
            seen.add(key)
            lines.append(show(event))
    return lines


def cell(source, design, state, kind):
    found = handlers(source, design, kind) if kind.endswith("_TERM") else handlers(source, design)
    handler = next((h for h in found if h.state in (state, None)), None)
    if handler is None:
        return Lines(["—"])
    walk = Walk(source, design)
    walk.run(handler.statements, Known(state, kind), handler.function)
    return shown(walk.events) or Lines([["nothing ", Ref(handler.function.file, handler.switch.line)]])


def tables(source):
    """For each state: its name, and rows of [input, a cell for each design]."""
    for state in STATES:
        yield state[len("RAFT_"):].lower(), [[title] + [cell(source, design, state, kind) for design in source.designs]
                                             for kind, (title, *_) in INPUTS.items()]


def problems(source):
    """States of designs in which no handler was found."""
    return ["the design %s: no switch on the input for the state %s" % (design, state)
            for design in source.designs for state in STATES
            if not any(h.state in (state, None) for h in handlers(source, design))]
