"""Splits a Markdown page into sections, and finds those that say that their examples need a checkout."""
import re

FENCED = r"^ *```.*?^ *```$"


def split(page: str) -> list[str]:
    """Returns the sections, each with its heading. Joined, they give the page."""
    starts = [match.start() for match in re.finditer(rf"{FENCED}|^(#+ )", page, re.M | re.S) if match[1]]
    return [page[start:end] for start, end in zip([0, *starts], [*starts, len(page)]) if start < end]


def needs_checkout(text: str) -> bool:
    return re.search(r"(?<!without )\b(an?|the)\s+(\w+\s+)?checkout", text) is not None


def is_for_contributors(page: str) -> bool:
    """Whether the page opens with a sentence that says that it needs a checkout."""
    opening = re.match(r"# .*\n\n([^|.#]*)\.", page)
    return opening is not None and needs_checkout(opening[1])


def shell_examples(text: str) -> str:
    """Returns the blocks that are marked sh or bash, and the indented ones."""
    blocks = re.finditer(rf"^```(?:sh|bash)\n(.*?)^```$|{FENCED}|\n\n((?:    [^\n]*\n)+)", text, re.M | re.S)
    return "".join(block[1] or block[2] or "" for block in blocks)
