"""The part of a report about transactions: the levels that are ruled out, and each anomaly with its drawn cycle."""
import html
import re
from typing import NamedTuple

from mailraft.stress import summary
from mailraft.stress.counterexample import Finding, Step

CHARACTER, GAP, LINE, MARGIN = 7.5, 130, 19, 8  # pixels
KINDS = {"ww": ("appended first", "write dependency"), "wr": ("is seen by", "read dependency"),
         "rw": ("does not see", "anti-dependency"), "rt": ("ended before", "real time")}
GUIDE = ("Each key is a list, and each number is appended to it only once. An arrow leads from a transaction to one "
         "that must come after it. Dots stand for the rest of a long list.")
DIMMED = "Grey steps play no part in the anomaly."


class Member(NamedTuple):
    step: Step  # the whole transaction, with its label
    heading: str
    operations: list[str]  # such as "append x 3"


class Arrow(NamedTuple):
    source: str  # a label
    destination: str
    kind: str  # of KINDS
    reason: str

    def title(self) -> str:
        return f"{self.source} before {self.destination} ({KINDS[self.kind][1]})"


class Example(NamedTuple):
    title: str
    members: list[Member]  # in the order of the arrows
    arrows: list[Arrow]  # none, or one from each member
    conclusion: str

    def keys_of(self, member: Member) -> set[str]:
        """The keys for which the transaction is part of the example."""
        reasons = [arrow.reason for arrow in self.arrows if member.step.label in (arrow.source, arrow.destination)]
        return set(re.findall(r"key ([^\s,:]+)", " ".join(reasons or [self.conclusion])))


def text(x: float, y: float, words: str, kind: str) -> str:
    return f'<text class="{kind}" x="{x:g}" y="{y:g}">{html.escape(words)}</text>'


def draw_member(example: Example, member: Member, x: int, box: int, height: int) -> str:
    keys = example.keys_of(member)
    return "".join([f'<rect x="{x}" y="{MARGIN}" width="{box}" height="{height}" rx="6"/>',
                    text(x + 10, MARGIN + LINE, member.heading, "name"),
                    *(text(x + 10, MARGIN + 4 + LINE * row, words, "step" if words.split()[1] in keys else "step dim")
                      for row, words in enumerate(member.operations, 2))])


def draw_arrow(arrow: Arrow, path: str, head: str, x: float, y: float) -> str:
    return (f'<g class="arrow"><title>{html.escape(arrow.reason)}</title><path d="{path}"/>'
            f'<path class="head" d="{head}"/>{text(x, y - 8, KINDS[arrow.kind][0], "verb")}'
            f'{text(x, y + 17, arrow.kind, "verb dim")}</g>')


def draw(example: Example) -> str:
    """The transactions stand in a row, and the last arrow returns below them."""
    height = LINE * (max(len(member.operations) for member in example.members) + 2)
    longest = max(len(words) for member in example.members for words in (member.heading, *member.operations))
    box = round(CHARACTER * longest) + 28
    lefts = [MARGIN + (box + GAP) * place for place in range(len(example.members))]
    parts = [draw_member(example, member, x, box, height) for member, x in zip(example.members, lefts)]
    middle, bottom = MARGIN + height // 2, MARGIN + height
    for arrow, end in zip(example.arrows, lefts[1:]):
        parts.append(draw_arrow(arrow, f"M{end - GAP} {middle}H{end - 9}", f"M{end} {middle}l-11 -5v10z", end - GAP / 2,
                                middle))
    for arrow in example.arrows[-1:]:
        start, end = lefts[-1] + box // 2, lefts[0] + box // 2
        parts.append(draw_arrow(arrow, f"M{start} {bottom}v34H{end}v-25", f"M{end} {bottom}l-5 11h10z",
                                (start + end) / 2, bottom + 34))
    width = lefts[-1] + box + MARGIN
    return (f'<svg class="cycle" style="max-width: {width}px" role="img" aria-label="{html.escape(example.title)}" '
            f'viewBox="0 0 {width} {bottom + (58 if example.arrows else MARGIN)}">{"".join(parts)}</svg>')


class Explanation(Finding):
    """The words of a verdict on transactions, with the details."""
    promised: str
    levels: list[tuple[str, str]]  # each with what the history says about it
    examples: list[Example]

    def __new__(cls, sentence: str, promised: str, levels: list[tuple[str, str]], examples: list[Example]
                ) -> "Explanation":
        self = str.__new__(cls, sentence)
        self.promised, self.levels, self.examples = promised, levels, examples
        self.steps = [member.step for example in examples for member in example.members]
        return self

    def table(self) -> tuple[tuple[str, str], list[tuple[str, str]]]:
        return ("isolation level", "in this history"), [
            (level + " (promised)" * (level == self.promised), words) for level, words in self.levels]

    def markdown(self) -> list[str]:
        lines = ["", *summary.markdown_table(*self.table()), *(["", GUIDE] if self.examples else [])]
        for example in self.examples:
            lines += ["", f"Anomaly: {example.title}", "",
                      *(f"    {member.heading}: {'; '.join(member.operations)}" for member in example.members), "",
                      *(f"    {arrow.title()}: {arrow.reason}" for arrow in example.arrows),
                      f"    {example.conclusion}"]
        return lines

    def page(self) -> str:
        parts = [summary.html_table(*self.table()), f"<p>{GUIDE} {DIMMED}</p>" if self.examples else ""]
        for example in self.examples:
            reasons = "".join(f"<li><b>{arrow.title()}:</b> {html.escape(arrow.reason)}</li>"
                              for arrow in example.arrows)
            parts.append(f"<h2>Anomaly: {html.escape(example.title)}</h2>{draw(example)}<ul>{reasons}</ul>"
                         f"<p>{html.escape(example.conclusion)}</p>")
        return "\n".join(parts)
