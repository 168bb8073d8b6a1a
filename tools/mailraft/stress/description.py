"""A target that a file describes: any server that speaks RESP GET and SET. See docs/fault-testing.md."""
import difflib
import os
import re
import shlex
import socket
from typing import Any, Iterator

from mailraft.harness import inputs
from mailraft.harness.resp import STATUS_SECONDS, ask
from mailraft.stress.target import Target

NODE_FIELDS = ("id", "index", "host", "port", "peer-port")
COMMAND_FIELDS = (*NODE_FIELDS, "data", "peers", "others", "timeout-ms")
# Each key, and the placeholders that its value may contain.
KEYS = {"name": (), "start": COMMAND_FIELDS, "init": COMMAND_FIELDS, "port": (), "peer-port": (), "peer": NODE_FIELDS,
        "leader-command": (), "leader-reply": (), "rejected": (), "timeout-ms": ()}
SHELL_KEYS = ("start", "init")  # they may repeat, and the shell interprets their quotes and comments
PLACEHOLDER = re.compile(r"(?<!\$)\{([\w-]+)\}")
QUOTED = r"""\\.|'[^']*'|"(?:\\.|[^"\\])*\""""
CLOSED_QUOTES = re.compile(rf"(?:{QUOTED}|[^'\"\\])*")
BEFORE_COMMENT = re.compile(rf"(?:{QUOTED}|(?<=\S)#|[^#])*")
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
    return key, value


def parse(path: str) -> dict[str, list[str]]:
    values: dict[str, list[str]] = {}
    for number, statement in statements(inputs.read_text(path, 1)):
        try:
            key, value = parse_statement(statement)
            if key in values and key not in SHELL_KEYS:
                raise ValueError(f"{key} is set twice")
        except ValueError as error:
            raise inputs.BadInput(f"{path}:{number}: {error}") from None
        values.setdefault(key, []).append(value)
    if "start" not in values:
        raise inputs.BadInput(f'{path}: start is missing; add a line such as "start ./server --port {{port}}"')
    if ("leader-command" in values) != ("leader-reply" in values):
        raise inputs.BadInput(f"{path}: leader-command and leader-reply must be set together")
    if uses_timeout(values) and "timeout-ms" not in values:
        raise inputs.BadInput(f'{path}: {{timeout-ms}} needs a default; add a line such as "timeout-ms 300"')
    return values


def uses_timeout(values: dict[str, list[str]]) -> bool:
    return any("timeout-ms" in PLACEHOLDER.findall(line) for key in SHELL_KEYS for line in values.get(key, []))


def flatten(reply: object) -> str:
    if isinstance(reply, list):
        return " ".join(map(flatten, reply))
    return reply.decode(errors="replace") if isinstance(reply, bytes) else str(reply)


class Described(Target):
    def __init__(self, path: str) -> None:
        super().__init__("", [])
        self.values = parse(path)
        self.name = os.path.splitext(os.path.basename(path))[0]
        self.title = self.value("name", self.name)
        self.directory = os.path.dirname(os.path.abspath(path))
        self.port = int(self.value("port", str(self.port)))
        self.peer_port = int(self.value("peer-port", str(self.peer_port)))
        self.rejections = tuple(word.lstrip("-").encode() for word in re.findall(r"[^\s,]+", self.value("rejected"))
                                if word.lstrip("-"))

    def value(self, key: str, default: str = "") -> str:
        return self.values.get(key, [default])[0]

    def settings(self) -> str:
        return "".join(f"{key} {value}\n" for key in KEYS for value in self.values.get(key, []))

    def timeouts(self) -> str:
        return f"timeout-ms {self.value('timeout-ms')}" if "timeout-ms" in self.values else "not stated"

    def set_election_timeout(self, ms: int) -> None:
        if not uses_timeout(self.values):
            raise ValueError("its start or init command must pass {timeout-ms} to the server")
        self.values["timeout-ms"] = [str(ms)]

    def fields(self, node: Any) -> dict[str, object]:
        return {"id": node.number, "index": node.number - 1, "host": node.host, "port": self.port,
                "peer-port": self.peer_port}

    def expand(self, key: str, node: Any, nodes: list[Any]) -> list[str]:
        def peers(some: list[Any]) -> str:
            return ",".join(PLACEHOLDER.sub(lambda field: str(self.fields(each)[field[1]]),
                                            self.value("peer", "{host}:{peer-port}")) for each in some)

        fields = {**self.fields(node), "data": node.data, "peers": peers(nodes),
                  "others": peers([each for each in nodes if each is not node]), "timeout-ms": self.value("timeout-ms")}
        return [PLACEHOLDER.sub(lambda field: quote_within(field.string[:field.start()], str(fields[field[1]])), line)
                for line in self.values.get(key, [])]

    def prepare(self, node: Any, nodes: list[Any]) -> list[str]:
        return self.expand("init", node, nodes)

    def commands(self, node: Any, nodes: list[Any]) -> list[str]:
        return self.expand("start", node, nodes)

    def leads(self, node: Any) -> int | None:
        """Without a leader-command, every server that accepts a write counts as a leader."""
        if "leader-command" not in self.values:
            self.write(node, STATUS_SECONDS)
            return 0
        reply = flatten(ask(node.address, *shlex.split(self.value("leader-command"))))
        return 0 if self.value("leader-reply") in reply else None

    def is_healthy(self, nodes: list[Any], leaders: list[Any]) -> bool:
        for node in nodes:
            socket.create_connection((node.host, self.port), STATUS_SECONDS).close()
        return len(leaders) == 1 if "leader-command" in self.values else bool(leaders)
