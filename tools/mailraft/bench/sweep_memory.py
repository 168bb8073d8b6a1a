"""The part `sweep-memory`: resident memory for each shape of data, relative to the current Redis.

Each shape gets new servers. The first data fills their buffers, and is not counted. Each round adds a portion, and
divides all growth since then by the data, which evens out the growth of hash tables."""
import functools
from statistics import median
from typing import Any, NamedTuple

from mailraft.bench import clusters, sweep, turns
from mailraft.bench.spread import figure, spread
from mailraft.bench.sweep_cases import Case
from mailraft.bench.sweep_client import Pipeline
from mailraft.bench.sweep_lines import Size, Variables, encode, expand
from mailraft.harness import progress
from mailraft.harness.launcher import memory_kib
from mailraft.harness.patience import Stuck

RATIO_MAX = 1.5
WARM_UP_KIB, PORTION_KIB = 12288, 6144
BATCH_BYTES, BATCH_LINES_MAX = 100000, 1000
NUMBER = "#########"  # stands for the number of the line
KEY = "key:" + NUMBER
# The history, the log's cache and huge pages would grow with the data, up to their own limits.
SETTINGS = (*sweep.NO_SNAPSHOTS, *clusters.SMALL_FILES, "watch-history-bytes 1MiB", "segment-bytes 2MiB")
ENVIRONMENT = {"GLIBC_TUNABLES": "glibc.malloc.hugetlb=0"}


class Shape(NamedTuple):
    name: str
    line: str
    elements: int = 1
    value_bytes: int = 0


SHAPES = [
    Shape("counter", f"INCR {KEY}"), Shape("string of 100 bytes with a TTL", f"SET {KEY} $value EX 9999", 1, 100),
    Shape("string of 5,000 bytes", f"SET {KEY} $value", 1, 5000),
    Shape("string of 10 APPENDs of 500 bytes", f"ALL[ APPEND {KEY} $value; ]", 10, 500),
    Shape("bitmap of 64 KiB", f"SET {KEY} $value; SETBIT {KEY} 0 1", 1, 65536),
    Shape("HyperLogLog of 100", f"PFADD {KEY} ALL[ $i ]", 100),
    Shape("list of 10", f"RPUSH {KEY} ALL[ $m ]", 10), Shape("list of 100 numbers", f"RPUSH {KEY} ALL[ 1000$i ]", 100),
    Shape("100 elements of a large list", "RPUSH one ALL[ $m ]", 100),
    Shape("hash of 10", f"HSET {KEY} ALL[ field$i value$i ]", 10),
    Shape("hash of 400", f"HSET {KEY} ALL[ field$i value$i ]", 400),
    Shape("hash of 100 numbers", f"HSET {KEY} ALL[ $i ${{i}}37 ]", 100),
    Shape("hash of 10 with TTLs", f"HSETEX {KEY} EX 9999 FIELDS $n ALL[ field$i value ]", 10),
    Shape("100 fields of a large hash", f"HSET one ALL[ {NUMBER}:$i $m ]", 100),
    Shape("set of 5", f"SADD {KEY} ALL[ $m ]", 5), Shape("set of 200 numbers", f"SADD {KEY} ALL[ ${{i}}97 ]", 200),
    Shape("100 members of a large set", f"SADD one ALL[ {NUMBER}:$i ]", 100),
    Shape("sorted set of 5", f"ZADD {KEY} ALL[ $i $m ]", 5),
    Shape("sorted set of 100 times", f"ZADD {KEY} ALL[ 17000000000$i 17000000000$i ]", 100),
    Shape("100 members of a large sorted set", f"ZADD one ALL[ $mixed.{NUMBER} {NUMBER}:$i ]", 100),
    Shape("stream of 1", f"XADD {KEY} * a b"),
    Shape("10 entries of a large stream", "ALL[ XADD one * sensor $i temperature $mixed state ok; ]", 10)]


@functools.cache
def template_of(shape: Shape) -> bytes:
    return encode(expand(shape.line, Variables(Size("", shape.elements, shape.value_bytes))))


def line_of(shape: Shape, number: int) -> bytes:
    return template_of(shape).replace(NUMBER.encode(), b"%09d" % number)


def bytes_per_line(shape: Shape, server: Any, rounds: int) -> list[float]:
    port, (pid,) = server.find()
    batch = max(1, min(BATCH_BYTES // len(template_of(shape)), BATCH_LINES_MAX))
    sent, empty_kib = 0, memory_kib(pid)
    marks: list[tuple[int, int]] = []  # of lines and KiB
    with Pipeline(port) as pipeline:
        for done in range(rounds + 1):
            while (kib := memory_kib(pid)) < (marks[-1][1] + PORTION_KIB if done else empty_kib + WARM_UP_KIB):
                pipeline.run(b"".join(line_of(shape, sent + i) for i in range(batch)))
                sent += batch
            marks.append((sent, kib))
    return [(kib - marks[0][1]) * 1024 / (lines - marks[0][0]) for lines, kib in marks[1:]]


def measure(bench: Any) -> list[dict[str, Any]]:
    options, rows = bench.options, []

    def new_servers() -> Any:
        directory = bench.new_directory()
        ours = clusters.Mailraft(directory, options.build, count=1, raftd=options.raftd, settings=SETTINGS)
        ours.servers[1].environment = ENVIRONMENT
        return bench.started(ours, clusters.Redis(directory, options.build, program=clusters.CURRENT_REDIS))
    with new_servers() as (ours, _):
        table = sweep.read_table(ours.find()[0])
    for shape in SHAPES:
        if sweep.is_selected(Case(shape.line).commands(table), table, options.command):
            progress.draw(f"sweep-memory: {shape.name}")
            with new_servers() as both:
                found = [bytes_per_line(shape, one, options.rounds) for one in both]
            rows.append({"shape": shape.name, "bytes": found})
    progress.draw("")
    if not rows:
        raise Stuck(f"no shape of data is written by --command {' '.join(options.command)}")
    return rows


def show(rows: list[dict[str, Any]]) -> None:
    def ratios(row: dict[str, Any]) -> list[float]:
        return [ours / theirs for ours, theirs in zip(*row["bytes"])]
    turns.table(["resident bytes, worst last", "mailraft", "Redis", "÷ Redis", f"target {RATIO_MAX}"],
                [[row["shape"], *(figure(median(found)) for found in row["bytes"]), spread(ratios(row)),
                  "met" if median(ratios(row)) <= RATIO_MAX else "**missed**"]
                 for row in sorted(rows, key=lambda row: median(ratios(row)))])
