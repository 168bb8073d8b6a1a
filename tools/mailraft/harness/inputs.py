"""Reads files that a user names, in bounded memory."""
import json
from typing import Any

MIB = 1 << 20


class BadInput(ValueError):
    """A file is too large or malformed. The message begins with its path."""


def read_text(path: str, limit_mib: int) -> str:
    """Also bounds pipes and devices, whose size is unknown."""
    with open(path, "rb") as file:
        data = file.read(limit_mib * MIB + 1)
    if len(data) > limit_mib * MIB:
        raise BadInput(f"{path}: the file exceeds the limit of {limit_mib} MiB")
    try:
        return data.decode("utf-8-sig")
    except UnicodeDecodeError as error:
        raise BadInput(f"{path}: byte {error.start} is not valid UTF-8") from None


def read_object(path: str, limit_mib: int = 16) -> dict[str, Any]:
    """Reads a file that holds one JSON object."""
    text = read_text(path, limit_mib)
    try:
        value = json.loads(text)
    except RecursionError:
        raise BadInput(f"{path}: the JSON is nested too deeply") from None
    except ValueError as error:
        raise BadInput(f"{path}: {error}") from None
    if not isinstance(value, dict):
        raise BadInput(f"{path}: expected a JSON object")
    return value
