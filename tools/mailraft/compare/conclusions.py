"""The first screen of the report: what the comparison shows. The numbers are counted; the words are judgements."""
from typing import Any

from mailraft.compare import mistakes, page, prose, size

TRAITS = ("Threads that run Raft", "Readable in one place", "Easy to forget")
DESIGNS = {"per-state": ("one", "a state", "a rule in one loop; the running timer"),
           "dispatch-mailbox": ("one", "a message", "a reset; a test of the state"),
           "dispatch": ("many, with a lock", "a message", "the same, and the lock"),
           "step": ("one", "an event's effects", "a reset; a late event")}


def lines(source: Any, design: str) -> int:
    return sum(file.code_lines() for file in source.files_of(design))


def table(source: Any, designs: list[str]) -> Any:
    rows = [["Lines of control flow"] + [f"{lines(source, design):,}" for design in designs],
            ["Places that decide a transition"] + [size.place_counts(source, design)["state"] for design in designs]]
    rows += [[trait] + [DESIGNS[design][i] for design in designs] for i, trait in enumerate(TRAITS)]
    return page.table(["", *designs], rows, wide=True)


def blocks(source: Any) -> list[Any]:
    loops, handler, threaded, step = (lines(source, design) for design in DESIGNS)
    everywhere = sum(not impossible for _, impossible in mistakes.MISTAKES.values())
    texts = [f"**Loops and handler are about the same size:** {loops} lines against {handler}. That compares per-state "
             "with dispatch-mailbox, which has the same thread and mailbox.",
             f"**Threads cost more than the choice of switch.** Calling the handler from many threads adds "
             f"{threaded - handler} lines for the lock, the timers and group commit.",
             f"**No design is safe by construction.** Of {len(mistakes.MISTAKES)} classic mistakes, {everywhere} can "
             "be written in every design. The designs differ in which ones are easy to make.",
             f"**step can be tested without a server,** but takes {step:,} lines. They include its own flush and "
             "extensions, which the other designs share."]
    return [page.heading(2, "Conclusions"), page.items([prose.text_of(source, text, []) for text in texts]),
            table(source, list(DESIGNS))]
