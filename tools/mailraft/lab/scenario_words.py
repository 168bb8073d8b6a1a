"""Splits a scenario into words. The students' archive has no raftsim, which does this for the other tools."""
import re
import sys

from mailraft.harness.inputs import MIB

EXPANDED_MIB_MAX, LINE_WORDS_MAX = 40, 256
WORD_OVERHEAD = 100  # bytes of memory
POSSESSIVE = "+" if sys.version_info >= (3, 11) else ""  # saves memory; raftlab also runs on Python 3.9
WORD = re.compile(r'"((?:\\.|[^"\\])*%s)"(?:\*(\d+))?|(#.*)|([^\s#]\S*)' % POSSESSIVE)


class Splitter:
    """Splits the lines of one file, and limits their total size."""

    def __init__(self) -> None:
        self.bytes_left = EXPANDED_MIB_MAX * MIB

    def split(self, line: str) -> list[str]:
        """A quoted text is one word, "text"*N repeats it N times, and # begins a comment."""
        words: list[str] = []
        for match in WORD.finditer(line):
            quoted, times, comment, plain = match.groups("")
            if comment:
                break
            word, count = plain or re.sub(r"\\(.)", r"\1", quoted), int(times or 1)
            self.bytes_left -= max(len(word), 1) * count + WORD_OVERHEAD
            if self.bytes_left < 0:
                raise ValueError(f"the expanded scenario exceeds the limit of {EXPANDED_MIB_MAX} MiB")
            if len(words) == LINE_WORDS_MAX:
                raise ValueError(f"the line exceeds the limit of {LINE_WORDS_MAX} words")
            words.append(word * count)
        return words
