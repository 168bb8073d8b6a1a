"""Source files as the page shows them: a tree of statements that it can fold, with a mistake's changes."""
import difflib
import re
from dataclasses import dataclass, replace
from typing import Iterator

from .probes import bare_lines

COMMENT = re.compile(r"\s*(/\*.*?\*/|/\*.*)")


@dataclass(frozen=True)
class Statement:
    line: int  # counts from 1
    indent: int
    text: str
    comment: str = ""  # at the end of its first line
    mark: str = ""  # "+": added by the mistake; "-": removed


def continues(before: Statement, code: str) -> bool:
    """Whether a line of code belongs to the statement before it. Adjacent case labels are one statement."""
    text = bare_lines(before.text)[0]
    if text.startswith("case ") and code.startswith("case ") or code == "{":
        return True
    if text.count("(") > text.count(")"):
        return True
    return not (text.endswith((";", "{", "}", ":", "else")) or re.match(r"(else )?(if|for|while) ", text))


def statements(source: str) -> list[Statement]:
    """The statements of all functions, each on one line, without the comments between them."""
    found: list[Statement] = []
    for number, (line, bare) in enumerate(zip(source.split("\n"), bare_lines(source)), 1):
        if not bare.strip() or line.startswith("#"):
            continue
        code, comment = COMMENT.sub("", line).strip(), COMMENT.search(line)
        if found and continues(found[-1], code):
            found[-1] = replace(found[-1], text=f"{found[-1].text} {code}")
            continue
        # A label is as deep as its switch in the source, but lies inside it.
        indent = len(line) - len(line.lstrip()) + 2 * code.startswith(("case ", "default:"))
        found.append(Statement(number, indent, code, comment[1] if comment and comment[1].endswith("*/") else ""))
    return found


def compared(before: list[Statement], after: list[Statement]) -> Iterator[Statement]:
    old, new = ([each.text for each in side] for side in (before, after))
    for kind, first, end, new_first, new_end in difflib.SequenceMatcher(None, old, new, autojunk=False).get_opcodes():
        if kind != "equal":
            yield from (replace(each, line=0, mark="-") for each in before[first:end])
        yield from (replace(each, mark="" if kind == "equal" else "+") for each in after[new_first:new_end])


def listing(path: str, original: str, text: str, functions: tuple[str, ...] | None) -> dict[str, object]:
    """A row's "parent" is the position of the row that encloses it or that it closes. None keeps all functions."""
    rows: list[dict[str, object]] = []
    enclosing: list[tuple[int, int]] = []  # the indentation and position of each
    is_kept = False
    for each in compared(statements(original), statements(text)):
        closes = each.text.startswith("}")
        if each.indent == 0 and not closes:
            is_kept = functions is None or any(f" {name}(" in each.text for name in functions)
        if not is_kept:
            continue
        while enclosing and enclosing[-1][0] >= each.indent + closes:
            enclosing.pop()
        rows.append({"line": each.line, "text": each.text, "depth": len(enclosing) - closes,
                     **({"parent": enclosing[-1][1]} if enclosing else {}),
                     **({"comment": each.comment} if each.comment else {}),
                     **({"mark": each.mark} if each.mark else {})})
        if not closes:
            enclosing.append((each.indent, len(rows) - 1))
    return {"path": path, "rows": rows}
