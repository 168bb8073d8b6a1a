"""What clients asked and were told, a line of JSON each, as raftcheck reads it (raftcheck --help)."""
import json
import time

CLIENTS_END = 1 << 32  # those that have higher numbers only read

FORMAT = '{"c":%d,"op":"%s","k":%s,%s%s%s%s"t0":%d,"t1":%d,"st":"%s"}\n'


def now_ns():
    """The clock of all processes on this machine, which is never set."""
    return time.monotonic_ns()


# A byte that is no ASCII is written as raftcheck wants it: U+F700 plus the byte.
BYTES = {0xdc00 + byte: 0xf700 + byte for byte in range(128, 256)}


def text(value):
    """Of bytes, a string or a number; null for None."""
    if isinstance(value, bytes):
        value = value.decode("ascii", "surrogateescape").translate(BYTES)
    return json.dumps(value)


class Recorder:
    """Writes one client's operations. Thread: that client's."""

    def __init__(self, path):
        self.file = open(path, "w", encoding="ascii", buffering=1 << 16)
        self.via = None  # the address of the server that the next operations go to; None: not recorded
        self.error = None  # why the next operations fail, if they do; None: not recorded

    def add(self, client, operation, t0, status, answer=None, t1=None, transaction=None):
        """`operation`: get K, set K V, append K V, cas K OLD V, incr K [BY], del K. `answer` counts only
        when it was done. Those of one transaction have its number, and the same times."""
        kind, key, *rest = operation
        asked = '"v":%s,' % text(rest[-1]) if rest else ""
        if kind == "cas":
            asked += '"old":%s,' % text(rest[0])
        told = self.told(kind, answer) if status == "ok" else ""
        if status != "ok" and self.error is not None:
            told = '"error":%s,' % text(self.error)
        whole = "" if transaction is None else '"tx":%d,' % transaction
        via = "" if self.via is None else '"via":%s,' % text(self.via)
        self.file.write(FORMAT % (client, kind, text(key), asked, told, whole, via, t0, t1 or now_ns(), status))

    def add_transaction(self, client, number, operations, t0, status, answers):
        t1 = now_ns()
        for operation, answer in zip(operations, answers or [None] * len(operations)):
            self.add(client, operation, t0, status, answer, t1, number)

    @staticmethod
    def told(kind, answer):
        if kind == "get":
            return '"out":%s,' % text(answer)
        if kind in ("append", "incr"):
            return '"out":%d,' % answer
        if kind == "cas":
            return '"ok":%s,' % ("true" if answer == 1 else "false")
        if kind == "del":
            return '"found":%s,' % ("true" if answer == 1 else "false")
        return ""

    def close(self):
        self.file.close()


def read(path):
    """The operations of a file, as dictionaries."""
    with open(path, encoding="ascii") as file:
        for line in file:
            yield json.loads(line)
