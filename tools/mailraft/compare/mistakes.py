"""The same control-flow mistakes in each design: how many lines each takes, and which test catches it.

A mistake is the mutant test/planted/designs/flow-NAME-DESIGN.edit. `make mistakes` runs them all, and writes the table
in docs/designs.md, from which the report takes it."""
import re
import subprocess
import sys
from pathlib import Path
from typing import Iterator

DOCUMENT = Path("docs/designs.md")
DESIGNS = ("per-state", "dispatch", "dispatch-mailbox", "step")
HEADER = "| Mistake | " + " | ".join(DESIGNS) + " |"
ONE_THREAD = "one thread owns the state"
SHARED = {"tally-kept"}  # in the rules, so one mutant serves all designs
# Each mistake, with the reason why a design has no statement to omit or get wrong.
MISTAKES: dict[str, tuple[str, dict[str, str]]] = {
    "timer-restarted": ("A newer term restarts the election timer, though the vote is refused", {}),
    "term-ignored": ("A candidate lacks the rule for a newer term", {}),
    "keeps-leading": ("A leader adopts a newer term, but does not step down", {}),
    "message-dropped": ("A candidate drops the AppendEntries that made it step down", {}),
    "early-reply": ("A follower replies before it persists", {}),
    "wrong-state": ("A candidate runs the leader's code for a command",
                    {"per-state": "the leader's data is read-only outside its loop"}),
    "votes-kept": ("Votes survive into a later election", {}),
    "tally-kept": ("The shared rule that begins an election keeps the old votes", {}),
    "lock-released": ("The state changes during a flush, because the lock is released",
                      {"per-state": ONE_THREAD, "dispatch-mailbox": ONE_THREAD, "step": ONE_THREAD}),
}


def mutant(mistake: str, design: str) -> str:
    """The two variants of dispatch share their handler, and so their mutants."""
    return f"flow-{mistake}" if mistake in SHARED else f"flow-{mistake}-{design.removesuffix('-mailbox')}"


def changed_lines(mistake: str, design: str) -> list[str]:
    """The mutant as the lines of a diff."""
    text = Path(f"test/planted/designs/{mutant(mistake, design)}.edit").read_text()
    return re.findall(r"^[-+ ].*", text.partition("\nedit ")[2], re.M)


def edit_size(mistake: str, design: str) -> str:
    marks = [line[0] for line in changed_lines(mistake, design)]
    return " ".join(f"{sign}{marks.count(mark)}" for mark, sign in (("-", "−"), ("+", "+")) if mark in marks)


def mutants(design: str) -> list[str]:
    return [mutant(name, design) for name, (_, impossible) in MISTAKES.items() if design not in impossible]


def cell(mistake: str, design: str, caught: dict[str, str]) -> str:
    impossible = MISTAKES[mistake][1]
    if design in impossible:
        return f"**Cannot be written:** {impossible[design]}"
    judge = caught[mutant(mistake, design)]
    is_scenario = judge.endswith("." + design)
    test = judge.removesuffix("." + design) if is_scenario else "raftsim " + re.split("[ :]", judge)[0]
    return f"**{edit_size(mistake, design)}** `{test}`"


def recorded() -> list[list[str]]:
    """The rows of the table in the manual."""
    lines = DOCUMENT.read_text().partition(HEADER + "\n")[2].partition("\n\n")[0].splitlines()[1:]
    return [[text.strip() for text in line.strip("|").split("|")] for line in lines]


def problems() -> Iterator[str]:
    if [row[0] for row in recorded()] != [title for title, _ in MISTAKES.values()]:
        yield f"the table of mistakes in {DOCUMENT} is stale: run make mistakes"
    planted = {path.stem for path in Path("test/planted").glob("*/flow-*.edit")}
    for name in sorted(planted ^ {name for design in DESIGNS for name in mutants(design)}):
        yield f"the mutant {name} must be both in test/planted and in tools/mailraft/compare/mistakes.py"


def plant(build: str, design: str) -> dict[str, str]:
    """Returns the test that caught each of the design's mutants. Exits if one survives."""
    done = subprocess.run(["test/planted/run", "--design", design, build, *mutants(design)],
                          stdout=subprocess.PIPE, text=True)
    print(done.stdout, flush=True)
    if done.returncode != 0:
        sys.exit(f"mistakes: a mutant of {design} was not caught, so {DOCUMENT} is unchanged")
    return dict(re.findall(r"^\| (flow-\S+) \| (.*?) \|", done.stdout, re.M))


def main(build: str) -> None:
    caught = {design: plant(build, design) for design in DESIGNS}
    rows = [" | ".join([title] + [cell(name, design, caught[design]) for design in DESIGNS])
            for name, (title, _) in MISTAKES.items()]
    before, _, rest = DOCUMENT.read_text().partition(HEADER + "\n")
    table = [HEADER, "|---" * (len(DESIGNS) + 1) + "|"] + [f"| {row} |" for row in rows]
    DOCUMENT.write_text(before + "\n".join(table) + "\n\n" + rest.partition("\n\n")[2])


if __name__ == "__main__":
    main(sys.argv[1])
