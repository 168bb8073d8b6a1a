"""A target that a file describes: how its servers start, and their clients if they speak RESP.

See docs/test-your-system.md."""
import difflib
import os
import pwd
import re
import shlex
from pathlib import Path
from typing import Any, Iterator

from mailraft.harness import inputs
from mailraft.harness.resp import STATUS_SECONDS, ask
from mailraft.stress.target import ISOLATION_LEVELS, STRICT, Target

NODE_FIELDS = ("id", "index", "host", "port", "peer-port")
COMMAND_FIELDS = (*NODE_FIELDS, "data", "peers", "others", "timeout-ms")
# Each key, and the placeholders that its value may contain.
KEYS = {"name": (), "start": COMMAND_FIELDS, "init": COMMAND_FIELDS, "port": (), "peer-port": (), "peer": NODE_FIELDS,
        "leader-command": (), "leader-reply": (), "rejected": (), "timeout-ms": (), "adapter": (), "python": (),
        "config": (), "bootstrap": COMMAND_FIELDS, "user": (), "start-seconds": (), "call-seconds": (), "control": (),
        "failover": (), "isolation": (), "delivery": (), "ordered": (), "redelivery-seconds": (),
        "sidecar": ("data", "port")}
SHELL_KEYS = ("start", "init", "bootstrap", "sidecar")  # the shell interprets their quotes and comments
REPEATABLE_KEYS = (*SHELL_KEYS, "config")
RESP_KEYS = ("leader-command", "leader-reply", "rejected")
QUEUE_KEYS = ("ordered", "redelivery-seconds")
DELIVERIES = ("at least once", "exactly once")
LIST_LINE = re.compile(r"^([ \t]*)\{(peers|others)\}[ \t]*$", re.M)
PLACEHOLDER = re.compile(r"(?<!\$)\{([\w-]+)\}")
QUOTED = r"""\\.|'[^']*'|"(?:\\.|[^"\\])*\""""
CLOSED_QUOTES = re.compile(rf"(?:{QUOTED}|[^'\"\\])*")
BEFORE_COMMENT = re.compile(rf"(?:{QUOTED}|(?<=\S)#|[^#])*")
ELLE_LEVELS = {"pl 2": "read committed", "pl si": "snapshot isolation", "pl 3": "serializable", "pl ss": STRICT,
               "conflict serializable": "serializable", "strict serializable": STRICT, "strong serializable": STRICT}
STATEMENT = re.compile(r"([^\s=:]*)\s*[=:]?\s*(.*)")


def suggestion(word: str, choices: tuple[str, ...]) -> str:
    close = difflib.get_close_matches(word, choices, 1)
    return f'did you mean "{close[0]}"?' if close else f"expected one of: {', '.join(choices)}"


def statements(text: str) -> Iterator[tuple[int, str]]:
    """Yields each statement with the number of its first line. A final backslash continues a line."""
    first, pending = 0, ""
    for number, line in enumerate([*re.split(r"\r\n?|\n", text), ""], 1):
        line = line.replace("\xa0", " ").strip()
        if line.startswith("#") or not (line or pending):
            continue
        first = first if pending else number
        pending += line.removesuffix("\\").rstrip() + " "
        if not line.endswith("\\"):
            yield first, pending.strip()
            pending = ""


def quote_within(before: str, value: str) -> str:
    """Quotes a value for the shell, as part of a command that begins with `before`."""
    quote = CLOSED_QUOTES.sub("", before, count=1)[:1].strip("\\")
    quoted = shlex.quote(value)
    return value if quoted == value else quote + quoted + quote


def split(key: str, value: str) -> list[str]:
    """As in the shell, # starts a comment only at the start of a word. A name may contain a lone quote."""
    if key == "name" and not re.match("['\"]", value):
        return re.split(r"(?:^|\s)#", value)[0].split()
    match = BEFORE_COMMENT.match(value)
    assert match
    return shlex.split(match[0])


def parse_isolation(value: str) -> str:
    """Raises ValueError."""
    level = re.sub(r"[-_ ]+", " ", value.lower().removeprefix(":"))
    level = ELLE_LEVELS.get(level, level)
    if level == "repeatable read":
        raise ValueError('systems differ in what "repeatable read" promises; write "snapshot isolation" if yours '
                         'promises that, and otherwise "read committed"')
    if level not in ISOLATION_LEVELS:
        raise ValueError(f'unknown isolation "{value}"; expected one of: {", ".join(ISOLATION_LEVELS)}')
    return level


def parse_delivery(value: str) -> str:
    """Raises ValueError."""
    delivery = re.sub(r"[-_ ]+", " ", value.lower())
    if delivery not in DELIVERIES:
        raise ValueError(f'delivery must be "at least once" or "exactly once", not "{value}"'
                         + '; order is a line of its own, "ordered yes"' * ("order" in delivery))
    return delivery


def parse_statement(statement: str) -> tuple[str, str]:
    """Raises ValueError."""
    match = STATEMENT.match(statement)
    assert match
    key, value = match[1].lower().replace("_", "-"), match[2]
    if key not in KEYS:
        raise ValueError(f'unknown key "{match[1][:40]}"; {suggestion(key, tuple(KEYS))}')
    if re.search(r"[\x00-\x08\u2018\u2019\u201c\u201d]", value):
        raise ValueError(f"{key} contains a control character or a typographic quote; use plain text")
    words = split(key, value)
    if not words:
        raise ValueError(f"{key} needs a value")
    for field in PLACEHOLDER.findall(value) if KEYS[key] else ():
        if field not in KEYS[key]:
            raise ValueError(f"unknown placeholder {{{field}}} in {key}; {suggestion(field, KEYS[key])}")
    if key in SHELL_KEYS:
        is_quoted = len(words) == 1 and PLACEHOLDER.search(words[0]) and " " in words[0]  # as a whole
        return key, words[0] if is_quoted else value
    value = shlex.join(words) if key == "leader-command" and len(words) > 1 else " ".join(words)
    if key.endswith("port") and not (re.fullmatch(r"[0-9]{1,5}", value) and 0 < int(value) < 65536):
        raise ValueError(f'{key} must be a number from 1 to 65535, not "{value}"')
    if key == "timeout-ms" and not re.fullmatch(r"[1-9][0-9]{0,8}", value):
        raise ValueError(f'timeout-ms must be a whole number of milliseconds, such as 300, not "{value}"')
    if key.endswith("-seconds") and not re.fullmatch(r"[1-9][0-9]{0,4}", value):
        raise ValueError(f'{key} must be a whole number of seconds, such as 120, not "{value}"')
    if key in ("control", "failover", "ordered") and value.lower() not in ("yes", "no"):
        raise ValueError(f'{key} must be yes or no, not "{value}"')
    if key == "user":
        try:
            pwd.getpwnam(value)
        except KeyError:
            raise ValueError(f'there is no user "{value}" on this host') from None
    return key, parse_isolation(value) if key == "isolation" else parse_delivery(value) if key == "delivery" else value


def parse(path: str) -> dict[str, list[str]]:
    values: dict[str, list[str]] = {}
    for number, statement in statements(inputs.read_text(path, 1)):
        try:
            key, value = parse_statement(statement)
            if key in values and key not in REPEATABLE_KEYS:
                raise ValueError(f"{key} is set twice")
        except ValueError as error:
            raise inputs.BadInput(f"{path}:{number}: {error}") from None
        values.setdefault(key, []).append(value)
    if "start" not in values:
        raise inputs.BadInput(f'{path}: start is missing; add a line such as "start ./server --port {{port}}"')
    for key in RESP_KEYS if "adapter" in values else ("python", "isolation", "delivery", "sidecar"):
        if key in values:
            raise inputs.BadInput(f"{path}: {key} applies only {'without' if key in RESP_KEYS else 'with'} an adapter")
    for key in ("isolation",) if "delivery" in values else QUEUE_KEYS:
        if key in values:
            raise inputs.BadInput(f"{path}: {key} applies only {'with' if key in QUEUE_KEYS else 'without'} a line "
                                  'such as "delivery at least once", which describes a queue')
    if ("leader-command" in values) != ("leader-reply" in values):
        raise inputs.BadInput(f"{path}: leader-command and leader-reply must be set together")
    return values


def read_config(path: str) -> str:
    """Other braces may belong to the server's own syntax, so only a near miss of a placeholder is an error."""
    text = re.sub(r"\r\n?", "\n", inputs.read_text(path, 1))
    for field in PLACEHOLDER.finditer(text):
        if field[1] not in COMMAND_FIELDS and difflib.get_close_matches(field[1], COMMAND_FIELDS, 1, 0.75):
            line = text.count("\n", 0, field.start()) + 1
            raise inputs.BadInput(f"{path}:{line}: unknown placeholder {field[0]}; "
                                  + suggestion(field[1], COMMAND_FIELDS))
    return text


def flatten(reply: object) -> str:
    if isinstance(reply, list):
        return " ".join(map(flatten, reply))
    return reply.decode(errors="replace") if isinstance(reply, bytes) else str(reply)


class Described(Target):
    def __init__(self, path: str, build: str = "", values: dict[str, list[str]] | None = None) -> None:
        super().__init__(build, [])
        self.values = values or parse(path)
        self.name = os.path.splitext(os.path.basename(path))[0]
        self.title = self.value("name", self.name)
        self.directory = os.path.dirname(os.path.abspath(path))
        self.port = int(self.value("port", str(self.port)))
        self.peer_port = int(self.value("peer-port", str(self.peer_port)))
        self.rejections = tuple(word.lstrip("-").encode() for word in re.findall(r"[^\s,]+", self.value("rejected"))
                                if word.lstrip("-"))
        self.user, self.is_control = self.value("user"), self.value("control").lower() == "yes"
        self.has_sidecar = "sidecar" in self.values
        self.isolation = self.value("isolation", STRICT)
        self.fails_over = self.value("failover").lower() != "no"
        self.knows_leader = "leader-command" in self.values
        self.start_seconds = int(self.value("start-seconds", str(self.start_seconds)))
        self.call_seconds = int(self.value("call-seconds", str(self.call_seconds)))
        self.configs = {os.path.basename(name): read_config(self.locate(name))
                        for name in self.values.get("config", [])}
        if len(self.configs) < len(self.values.get("config", [])):
            raise inputs.BadInput(f"{path}: two config files have the same name")
        if self.uses_timeout() and "timeout-ms" not in self.values:
            raise inputs.BadInput(f'{path}: {{timeout-ms}} needs a default; add a line such as "timeout-ms 300"')

    def locate(self, name: str) -> str:
        return os.path.normpath(os.path.join(self.directory or "", os.path.expanduser(name)))

    def uses_timeout(self) -> bool:
        texts = [*(line for key in SHELL_KEYS for line in self.values.get(key, [])), *self.configs.values()]
        return any("timeout-ms" in PLACEHOLDER.findall(text) for text in texts)

    def value(self, key: str, default: str = "") -> str:
        return self.values.get(key, [default])[0]

    def settings(self) -> str:
        return "".join([*(f"{key} {value}\n" for key in KEYS for value in self.values.get(key, [])),
                        *(f"\n# {name}:\n{text}" for name, text in self.configs.items())])

    def timeouts(self) -> str:
        return f"timeout-ms {self.value('timeout-ms')}" if "timeout-ms" in self.values else "not stated"

    def set_election_timeout(self, ms: int) -> None:
        if not self.uses_timeout():
            raise ValueError("its commands or config files must pass {timeout-ms} to the server")
        self.values["timeout-ms"] = [str(ms)]

    def fields(self, node: Any) -> dict[str, object]:
        return {"id": node.number, "index": node.number - 1, "host": node.host, "port": self.port,
                "peer-port": self.peer_port}

    def lists(self, node: Any, nodes: list[Any]) -> dict[str, list[str]]:
        peers = [PLACEHOLDER.sub(lambda field: str(self.fields(each)[field[1]]),
                                 self.value("peer", "{host}:{peer-port}")) for each in nodes]
        return {"peers": peers, "others": [peer for each, peer in zip(nodes, peers) if each is not node]}

    def all_fields(self, node: Any, nodes: list[Any]) -> dict[str, object]:
        return {**self.fields(node), "data": node.data, "timeout-ms": self.value("timeout-ms"),
                **{name: ",".join(peers) for name, peers in self.lists(node, nodes).items()}}

    def expand(self, key: str, node: Any, nodes: list[Any]) -> list[str]:
        fields = self.all_fields(node, nodes)
        return [PLACEHOLDER.sub(lambda field: quote_within(field.string[:field.start()], str(fields[field[1]])), line)
                for line in self.values.get(key, [])]

    def prepare(self, node: Any, nodes: list[Any]) -> list[str]:
        fields, lists = self.all_fields(node, nodes), self.lists(node, nodes)
        for name, text in self.configs.items():
            text = LIST_LINE.sub(lambda line: "\n".join(line[1] + peer for peer in lists[line[2]]), text)
            Path(node.data, name).write_text(PLACEHOLDER.sub(lambda field: str(fields.get(field[1], field[0])), text),
                                             "utf-8")
        return self.expand("init", node, nodes)

    def bootstrap(self, node: Any, nodes: list[Any]) -> list[str]:
        return self.expand("bootstrap", node, nodes)

    def commands(self, node: Any, nodes: list[Any]) -> list[str]:
        return self.expand("start", node, nodes)

    def sidecars(self, node: Any, nodes: list[Any]) -> list[str]:
        return self.expand("sidecar", node, nodes)

    def leads(self, node: Any) -> int | None:
        """Without a leader-command, every server that accepts a write counts as a leader."""
        if "leader-command" not in self.values:
            self.write(node, STATUS_SECONDS)
            return 0
        reply = flatten(ask(node.address, *shlex.split(self.value("leader-command"))))
        return 0 if self.value("leader-reply") in reply else None

    def check_ready(self, node: Any) -> None:
        """Raises OSError unless the node is ready."""
        self.reach(node)

    def is_healthy(self, nodes: list[Any], leaders: list[Any]) -> bool:
        for node in nodes:
            try:
                self.check_ready(node)
            except OSError as error:
                raise ConnectionError(f"server {node.number}: {error}") from None
        return len(leaders) == 1 if self.knows_leader else bool(leaders)
