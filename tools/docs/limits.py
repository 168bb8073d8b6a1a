"""Fills the placeholders of limits.md.in with values from cluster.conf and the sources.

{SETTING:UNIT} is a setting's default, and {FILE#NAME:UNIT} a constant of a C file. Either can be part of an
integer expression with spaces around its operators, such as {clients-memory-bytes / 2:bytes}.
"""
import ast
import operator
import re
from collections.abc import Callable
from pathlib import Path

UNITS = {"bytes": {"GiB": 1 << 30, "MiB": 1 << 20, "KiB": 1 << 10, "bytes": 1},
         "time": {"s": 10**9, "ms": 10**6, "ns": 1},
         "count": {"": 1}}
SUFFIXES = UNITS["bytes"] | UNITS["time"] | UNITS["count"]
MACROS = {"KIB": 1 << 10, "MIB": 1 << 20, "NS_PER_MS": 10**6, "NS_PER_S": 10**9}
OPERATORS: dict[type, Callable[[int, int], int]] = {
    ast.Add: operator.add, ast.Sub: operator.sub, ast.Mult: operator.mul, ast.Div: operator.floordiv}


def evaluate(node: ast.expr) -> int:
    if isinstance(node, ast.Constant) and isinstance(node.value, int):
        return node.value
    if isinstance(node, ast.Name) and node.id in MACROS:
        return MACROS[node.id]
    if isinstance(node, ast.BinOp) and type(node.op) in OPERATORS:
        return OPERATORS[type(node.op)](evaluate(node.left), evaluate(node.right))
    raise ValueError(f"cannot evaluate {ast.unparse(node)}")


def setting(top: Path, name: str) -> int:
    """Returns the default. Of a range, NAME is the lower end and NAME.max the upper."""
    prefix = name.removesuffix(".max") + (r" \w+\.\." if name.endswith(".max") else " ")
    found = re.search(rf"^#{prefix}(\d+)([A-Za-z]*)(\.\.\w+)?$", (top / "cluster.conf").read_text(), re.M)
    if not found or found[2] not in SUFFIXES:
        raise ValueError(f"cluster.conf has no numeric default for {name}")
    return int(found[1]) * SUFFIXES[found[2]]


def constant(source: Path, name: str) -> int:
    code = re.sub(r"/\*.*?\*/", "", source.read_text(), flags=re.S)
    found = re.findall(rf"(?:#define {name} |\b{name} = )([^,;}}\n]+)", code)
    if len(found) != 1:
        raise ValueError(f"{source.name} has {len(found)} definitions of {name}")
    return evaluate(ast.parse(found[0].strip(), mode="eval").body)


def render(template: str, top: Path) -> str:
    def look_up(reference: re.Match[str]) -> str:
        path, _, name = reference[0].rpartition("#")
        return str(constant(top / path, name) if path else setting(top, name))

    def fill(placeholder: re.Match[str]) -> str:
        expression, _, unit = placeholder[1].partition(":")
        try:
            if unit not in UNITS:
                raise ValueError(f"the unit must be one of {', '.join(UNITS)}")
            value = evaluate(ast.parse(re.sub(r"[a-z]\S*", look_up, expression), mode="eval").body)
        except (OSError, SyntaxError, ValueError) as error:
            raise SystemExit(f"tools/docs/limits.md.in: correct {placeholder[0]}: {error}") from None
        return next(f"{value // size:,} {name}".strip() for name, size in UNITS[unit].items() if value % size == 0)

    return re.sub(r"\{(.*?)\}", fill, template)
