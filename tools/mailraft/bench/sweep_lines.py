"""The notation of the sweep's commands.

A line is split as in a shell, and `;` separates its commands. `ALL[ ... ]` repeats its words for each element of the
data, and `SOME[ ... ]` for up to 100 of them. `$name` is one of Variables."""
import base64
import functools
import itertools
import random
import shlex
from collections.abc import Callable, Iterator, Sequence
from string import Template
from typing import NamedTuple

Command = list[str]
SOME_MAX = 100


class Size(NamedTuple):
    name: str
    elements: int
    value_bytes: int


@functools.cache
def text(size: int) -> str:
    return base64.b64encode(random.Random(size).randbytes(size)).decode()[:size]


class Variables(dict[str, object]):
    """Holds the names that a caller sets, and computes the others."""
    COMPUTED: dict[str, Callable[[int, Size], object]] = {
        "n": lambda i, size: size.elements,
        "half": lambda i, size: size.elements // 2,
        "value": lambda i, size: text(size.value_bytes),
        "ones": lambda i, size: "\xff" * size.value_bytes,
        "bits": lambda i, size: 8 * size.value_bytes,
        "i": lambda i, size: i,  # 1 to n: random, or the position in a repetition
        "mixed": lambda i, size: i * 7919 % size.elements,
        "bit": lambda i, size: i * 7919 % (8 * size.value_bytes),
        "m": lambda i, size: f"member:{i:09}",
        "other": lambda i, size: f"member:{i + size.elements // 2:09}"}  # half of these are among the $m

    def __init__(self, size: Size) -> None:
        super().__init__()
        self.size, self.position = size, 1
        self.serial = 0  # $serial: the number of the line, from 1
        self.random = random.Random(0)

    def __missing__(self, name: str) -> object:
        return self.serial if name == "serial" else self.COMPUTED[name](self.position, self.size)


@functools.cache
def words_of(line: str) -> tuple[str, ...]:
    lexer = shlex.shlex(line, posix=True, punctuation_chars=";")
    lexer.whitespace_split, lexer.commenters = True, ""
    return tuple(lexer)


def split_commands(words: Sequence[str]) -> list[Command]:
    return [list(group) for is_end, group in itertools.groupby(words, ";".__eq__) if not is_end]


def substitute(words: Sequence[str], variables: Variables) -> Iterator[str]:
    count = variables.size.elements
    remaining = iter(words)
    for word in remaining:
        if word in ("ALL[", "SOME["):
            repeated = list(itertools.takewhile("]".__ne__, remaining))
            outer = variables.position
            length = count if word == "ALL[" else min(count, SOME_MAX)
            for step in range(length):
                variables.position = (step if word == "ALL[" else outer + step * 7919) % count + 1
                yield from substitute(repeated, variables)
            variables.position = outer
        else:
            yield Template(word).substitute(variables) if "$" in word else word


def expand(line: str, variables: Variables) -> list[Command]:
    """The line's commands, for the next random element."""
    variables.position = variables.random.randint(1, variables.size.elements)
    variables.serial += 1
    return split_commands(list(substitute(words_of(line), variables)))


def encode(commands: Sequence[Command]) -> bytes:
    return "".join(f"*{len(words)}\r\n" + "".join([f"${len(word)}\r\n{word}\r\n" for word in words])
                   for words in commands).encode("latin-1")
