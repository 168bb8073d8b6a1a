"""raftrecord - Record the commands and replies of Redis clients for raftcheck, as a transparent proxy."""
import argparse
import asyncio
import contextlib
import signal
import sys

from mailraft.harness import inputs, open_standard_streams, release
from mailraft.record import proxy, recorder

EXIT_USAGE, EXIT_UNAVAILABLE, EXIT_CANNOT_MAKE, EXIT_IN_USE = 64, 69, 73, 75

EPILOG = """Recording stops when COMMAND exits or, without one, on Ctrl-C or SIGTERM. All writers of a key must use
the same recorder. It models string commands, transactions, expiry and RAFT.DO. Other commands are forwarded and
listed at exit; a key that they change is no longer checked.

For its own reads, the recorder authenticates with REDISCLI_AUTH or MAILRAFT_PASSWORD_FILE, and MAILRAFT_USER.
With MAILRAFT_CACERT it connects to the servers with TLS; clients always connect to it in plaintext.

example:
  raftrecord --listen 7777 --to 6001 -- redis-benchmark -p 7777 -t set,get -r 50
  raftcheck history.jsonl

Exit status: that of COMMAND, or 0 without one; 64 usage error; 69 no server is reachable; 73 cannot create the
output file; 75 port in use."""


class Parser(argparse.ArgumentParser):
    def error(self, message):
        self.print_usage(sys.stderr)
        self.exit(EXIT_USAGE, "%s: %s\n" % (self.prog, message))


class Failed(Exception):
    """(exit status, sentence)"""


def address(text):
    """PORT, HOST:PORT or [HOST]:PORT, as (host, port)."""
    host, _, port = text.rpartition(":")
    if not 0 < int(port) < 65536:
        raise ValueError
    return host.strip("[]") or "127.0.0.1", int(port)


def addresses(text):
    return [address(part) for part in text.split(",")]


def parse():
    parser = Parser(prog="raftrecord", description=__doc__.partition(" - ")[2], epilog=EPILOG,
                    formatter_class=argparse.RawDescriptionHelpFormatter,
                    usage="%(prog)s --listen [HOST:]PORT --to [HOST:]PORT,... [--out FILE] "
                    "[-- COMMAND ARGUMENT...]")
    release.add_version_option(parser)
    parser.add_argument("--listen", type=address, required=True, metavar="[HOST:]PORT",
                        help="address for clients (default host: 127.0.0.1)")
    parser.add_argument("--to", type=addresses, required=True, metavar="[HOST:]PORT,...",
                        help="server addresses; connections go to the reachable ones in turn")
    parser.add_argument("--out", default="history.jsonl", metavar="FILE",
                        help="history file (default: history.jsonl)")
    words = sys.argv[1:]
    place = words.index("--") if "--" in words else len(words)
    options = parser.parse_args(words[:place])
    options.command = words[place + 1:]
    return options


async def wait_for_end(command):
    """Of the command, if there is one; else until somebody tells. Returns an exit status."""
    told = asyncio.Event()
    child = None
    if command:
        try:
            child = await asyncio.create_subprocess_exec(*command)
        except OSError as error:
            raise Failed(EXIT_USAGE, "%s: %s" % (command[0], error.strerror)) from None

    def tell(number):
        """Ctrl-C reaches the command as well; it decides."""
        if child is None:
            told.set()
        elif number != signal.SIGINT:
            with contextlib.suppress(ProcessLookupError):
                child.send_signal(number)

    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        asyncio.get_running_loop().add_signal_handler(number, tell, number)
    if child is None:
        await told.wait()
        return 0
    status = await child.wait()
    return status if status >= 0 else 128 - status


async def record(options):
    servers = proxy.Servers(options.to)
    try:
        table = await proxy.read_table(servers)
    except (OSError, asyncio.TimeoutError) as error:
        raise Failed(EXIT_UNAVAILABLE, "no server is reachable: %s" % (error or "timed out")) from None
    try:
        notes = recorder.Recorder(options.out, table)
    except OSError as error:
        raise Failed(EXIT_CANNOT_MAKE, str(error)) from None
    try:
        port = await proxy.listen(*options.listen, servers, notes)
    except OSError as error:
        raise Failed(EXIT_IN_USE, str(error)) from None
    print("raftrecord: listening at %s:%d" % options.listen, file=sys.stderr, flush=True)
    try:
        return await wait_for_end(options.command)
    finally:
        port.close()
        notes.close()
        for line in notes.summary():
            print("raftrecord: " + line, file=sys.stderr)


def launch():
    open_standard_streams()
    try:
        sys.exit(asyncio.run(record(parse())))
    except inputs.BadInput as error:
        print("raftrecord: %s" % error, file=sys.stderr)
        sys.exit(EXIT_USAGE)
    except Failed as failed:
        print("raftrecord: %s" % failed.args[1], file=sys.stderr)
        sys.exit(failed.args[0])
