"""How far a long measurement is, for whoever waits at a terminal; common/progress_bar.h does that for bytes."""
import sys
import time


class Progress:
    """A line on standard error that is written over, and nothing where that is no terminal."""

    def __init__(self, total):
        self.total, self.done, self.began = total, 0, time.monotonic()

    def next(self):
        """The next of `total` runs begins."""
        line = "%3d%%  run %d of %d" % (100 * self.done // self.total, self.done + 1, self.total)
        if self.done:
            each = (time.monotonic() - self.began) / self.done
            line += "  %.1fs each  %.0fs to go" % (each, each * (self.total - self.done))
        self.done += 1
        draw(line)


def draw(line):
    """Replaces the line; "" makes room for other output."""
    if sys.stderr.isatty():
        print("\r\x1b[K" + line, end="", file=sys.stderr, flush=True)
