"""Grades mechanical mutants of a reference solution, each until its first failed test, and lists the survivors.
A survivor is either still a correct Raft, or needs a new test and a line in mistakes.py."""
import argparse
import ast
import pathlib
import random
import sys
import tempfile

sys.dont_write_bytecode = True
sys.path.append(str(pathlib.Path(__file__).resolve().parents[2] / "tools"))

from mailraft.lab import piped  # noqa: E402
from mailraft.lab.lockstep.grader import Grader  # noqa: E402
from mailraft.lab.lockstep.syllabus import TESTS  # noqa: E402

COMPARISONS = {ast.Lt: [ast.LtE], ast.LtE: [ast.Lt], ast.Gt: [ast.GtE], ast.GtE: [ast.Gt],
               ast.Eq: [ast.LtE, ast.GtE], ast.NotEq: [ast.Lt, ast.Gt]}


def replacements(node):
    """Deletes a statement, forces a condition, shifts a comparison, or drops an operand."""
    if isinstance(node, (ast.Assign, ast.AugAssign, ast.Expr)):
        yield node, ast.Pass()
    elif isinstance(node, (ast.If, ast.IfExp)):
        yield from ((node.test, ast.Constant(value)) for value in (True, False))
    elif isinstance(node, ast.Compare) and not isinstance(node.comparators[0], ast.Constant):
        for operator in COMPARISONS.get(type(node.ops[0]), []):
            yield node, ast.Compare(node.left, [operator(), *node.ops[1:]], node.comparators)
    elif isinstance(node, ast.BoolOp):
        for dropped in node.values:
            yield node, ast.BoolOp(node.op, [value for value in node.values if value is not dropped])
    elif isinstance(node, ast.BinOp):
        yield node, node.left
    elif isinstance(node, ast.Call) and getattr(node.func, "id", "") in ("min", "max"):
        yield from ((node, argument) for argument in node.args)


def mutants(source):
    """Yields (description, mutated source)."""
    lines = source.splitlines(True)
    solution, = (node for node in ast.parse(source).body if isinstance(node, ast.ClassDef))
    for node in ast.walk(solution):
        for old, new in replacements(node):
            line = lines[old.lineno - 1][:old.col_offset] + ast.unparse(new)
            line += lines[old.end_lineno - 1][old.end_col_offset:]
            yield (f"line {old.lineno}: {ast.unparse(old)} -> {ast.unparse(new)}",
                   "".join([*lines[:old.lineno - 1], line, *lines[old.end_lineno:]]))


def first_failure(source):
    files, settings = piped.starter("python", None, "per-state")
    with tempfile.TemporaryDirectory() as directory:
        for name, text in {**files, "raft.py": source}.items():
            pathlib.Path(directory, name).write_text(text)
        for lab, tests in TESTS.items():
            grader = Grader(directory, settings, 5, lab, False)
            for test in tests:
                if failure := grader.broken or grader.run(test):
                    return f"lab {lab} {test.name} ({failure.rule})"
    return None


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("solution", type=pathlib.Path)
    parser.add_argument("--count", type=int, default=60, help="how many to grade, in a fixed random order")
    parser.add_argument("--skip", type=int, default=0, help="how many to leave out first")
    options = parser.parse_args()
    found = list(mutants(options.solution.read_text()))
    random.Random(1).shuffle(found)
    print(len(found), "mutants exist")
    for description, source in found[options.skip:][:options.count]:
        print(f"{first_failure(source) or 'SURVIVED'}: {description}", flush=True)


if __name__ == "__main__":
    main()
