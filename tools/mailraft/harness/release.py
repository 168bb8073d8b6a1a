"""The --version option of the Python tools. The version is defined in the public header."""
import argparse
import re
from pathlib import Path

from mailraft.harness import TOP

HEADER = Path(TOP, "server/include/mailraft.h")


class PrintVersion(argparse.Action):
    def __call__(self, parser: argparse.ArgumentParser, *_: object, **__: object) -> None:
        (version,) = re.findall(r'#define MAILRAFT_VERSION "(.*)"', HEADER.read_text(encoding="utf-8"))
        print("mailraft", version)
        parser.exit()


def add_version_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--version", action=PrintVersion, nargs=0, default=argparse.SUPPRESS,
                        help="print the version and exit")
