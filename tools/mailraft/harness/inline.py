"""Splits an inline command into arguments. The rules must match server/clients/resp/resp_parser.c."""
import re

ARGUMENT = re.compile(rb"""([^\s"']*) (?: "((?:\\.|[^"\\])*)" | '((?:\\'|\\(?!')|[^'\\])*)' )? (?:\s+|\Z)""",
                      re.VERBOSE | re.DOTALL)
ESCAPE = re.compile(rb"\\(?:x([0-9a-fA-F]{2})|(.))", re.DOTALL)
CONTROL_CHARACTERS = {b"n": b"\n", b"r": b"\r", b"t": b"\t", b"b": b"\b", b"a": b"\a"}


def unescape(escape: re.Match[bytes]) -> bytes:
    digits, character = escape.groups()
    return bytes([int(digits, 16)]) if digits else CONTROL_CHARACTERS.get(character, character)


def split(line: bytes) -> list[bytes]:
    """Raises ValueError for a line that the server rejects."""
    arguments = []
    offset = len(line) - len(line.lstrip())
    while offset < len(line):
        match = ARGUMENT.match(line, offset)
        if match is None:
            raise ValueError("unbalanced quotes in request")
        bare, double_quoted, single_quoted = match.groups(b"")
        arguments.append(bare + ESCAPE.sub(unescape, double_quoted) + single_quoted.replace(b"\\'", b"'"))
        offset = match.end()
    return arguments
