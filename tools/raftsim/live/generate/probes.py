"""Inserts a call before each statement of C source."""
import re
from typing import Callable, Iterator

COMMENT_OR_LITERAL = re.compile(r'''/\*.*?\*/|//[^\n]*|"(?:\\.|[^"\\])*"|'(?:\\.|[^'\\])*\'''', re.S)
STATEMENT = re.compile(r"(if|switch|for|return|break|continue)\b|\(void\)|[*\w.>-]+(\(| [+-]?= )")
DECLARATION = re.compile(r"(?!else\b)\w[\w *]* = \w+\(")


def bare_lines(text: str) -> list[str]:
    """The lines of C source, with comments and literals blanked."""
    return COMMENT_OR_LITERAL.sub(lambda found: re.sub(r".", " ", found[0]), text).split("\n")


def with_probes(text: str, probe_at: Callable[[int], str | None]) -> Iterator[str]:
    """Keeps the line numbers. A probe is a prefix, so that a statement without braces remains one statement."""
    previous, parentheses = "", 0
    blocks: list[bool] = []  # for each open brace, whether it begins statements rather than data
    for number, (line, bare) in enumerate(zip(text.split("\n"), bare_lines(text)), 1):
        code, probe = bare.strip(), probe_at(number)
        is_in_code = blocks and all(blocks) and parentheses == 0
        if probe and is_in_code and previous.endswith((";", "{", "}", ":", ")", "else")):
            if STATEMENT.match(code):
                line = f"if ({probe}, 0) {{}} else {line}"
            elif DECLARATION.match(code):
                line = f"{probe}; {line}"
            elif code.startswith("else if ("):
                line = line.replace("else if (", f"else if ({probe}, ", 1)
        yield line
        for brace in re.finditer(r"[{}]", code):
            if brace[0] == "{":
                blocks.append(brace.start() == 0 or code[:brace.start()].endswith((") ", "else ", "do ", ": ")))
            elif blocks:
                blocks.pop()
        parentheses += code.count("(") - code.count(")")
        previous = code or previous
