#!/usr/bin/python3
"""Builds the book "Raft in three control flows" from its chapters, the modules' READMEs and the sources.

Exit status: 0 the book is complete; 1 something it refers to is missing, or a link is broken; 66 raftsim or a
library is missing."""
import argparse
import glob
import os
import shutil
import sys
import tempfile

HERE = os.path.dirname(os.path.realpath(__file__))
TOP = os.path.dirname(os.path.dirname(os.path.dirname(HERE)))
sys.dont_write_bytecode = True
sys.path[0] = os.path.join(TOP, "tools")


def give_up(status, words):
    print("book: " + words, file=sys.stderr)
    sys.exit(status)


try:
    from mailraft.book import links
    from mailraft.book.binding import Book
except ModuleNotFoundError as missing:
    give_up(66, "the Python module %s is missing: tools/setup book installs it" % missing.name)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    for name, default, words in (("build", "build/release", "where raftsim is"), ("out", "build/book", "where the book goes"),
                                 ("chapters", "tools/mailraft/book/chapters", "the preface and the chapters")):
        parser.add_argument("--" + name, default=os.path.join(TOP, default), type=os.path.abspath, metavar="DIR",
                            help="%s (default: %s)" % (words, default))
    arguments = parser.parse_args()
    out = arguments.out
    os.chdir(TOP)
    for program in (os.path.join(arguments.build, "raftsim"), "pmccabe"):
        if not shutil.which(program):
            give_up(66, "%s is missing: run tools/setup book" % program)
    chapters = [os.path.relpath(path) for path in sorted(glob.glob(os.path.join(arguments.chapters, "[0-9]*-*.md")))]
    if not chapters:
        give_up(1, "%s has no chapters, which are named like 01-name.md" % arguments.chapters)
    is_book = all(os.path.exists(os.path.join(out, name)) for name in ("book.css", "index.html", "runs"))
    if os.path.exists(out) and not is_book and (not os.path.isdir(out) or os.listdir(out)):
        give_up(1, "%s exists and is not a book: choose another --out" % out)
    os.makedirs(out, exist_ok=True)
    # Built aside, so that no page of an older book can hide a broken link.
    with tempfile.TemporaryDirectory(dir=os.path.dirname(out)) as aside:
        book = Book(chapters, arguments.build, os.path.join(aside, "book"))
        book.write()
        count, broken = links.check(book.out, is_part=True)
        if book.problems or broken:
            give_up(1, "\nbook: ".join(book.problems + broken))
        shutil.rmtree(out)
        os.rename(book.out, out)
    print("wrote %s/index.html: %d chapters, %d links checked" % (out, len(chapters) - 1, count))


if __name__ == "__main__":
    main()
