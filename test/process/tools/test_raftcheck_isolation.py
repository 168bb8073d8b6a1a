"""raftcheck --isolation: the name and the explanation of each anomaly, and the levels that forbid it."""
import json
from pathlib import Path

import pytest

from cluster import BUILD, run

from mailraft.stress import description

pytestmark = pytest.mark.extended

LEVELS = ("read-committed", "snapshot-isolation", "serializable", "strictly-serializable")


def raftcheck(text, *words):
    return run(str(Path(BUILD, "raftcheck")), *words, "-", input=text)


def lines(*transactions):
    """Each is like "x+1 y=1,2 y=", then any of "fail", "unknown", "final" and "later". The others are concurrent."""
    for number, transaction in enumerate(transactions, 1):
        words = transaction.split()
        t0 = 10 * number if {"later", "final"} & set(words) else 0
        status = next((word for word in words if word in ("fail", "unknown")), "ok")
        shared = {"tx": number, "t0": t0, "t1": t0 + 1, "st": status, "final": "final" in words}
        for key, sign, values in ((word[0], word[1], word[2:]) for word in words if word[1] in "+="):
            text = values.replace(",", " ") + " " if values else None
            fields = {"op": "append", "v": text} if sign == "+" else {"op": "get", "out": text}
            yield json.dumps({"k": key, **fields, **shared}) + "\n"


@pytest.mark.parametrize("transactions,weakest,title,sentence", [
    (("x+1", "x= final"), 0, "lost append", "T1 appended 1 to key x and committed, but the final read T2 returned []"),
    (("x+1 y+1 unknown", "y=1", "x= final"), 0, "lost append", "T2 had committed, because T1 read one of its appends"),
    (("x+1 fail", "x=1"), 0, "aborted read", "T2 read key x as [1], but T1, which appended 1, was aborted"),
    (("x+1 x+2", "x=1"), 0, "intermediate read", "with the 1 that T1 appended, but without its later 2"),
    (("x+1", "x=1,7"), 0, "unwritten value", "no transaction appended 7"),
    (("x+1 x=",), 0, "missed own append", "T1 appended 1 to key x, and then read []"),
    (("x+11", "x+1 x=11"), 0, "missed own append", "and then read [11]"),
    (("x=1 x+1",), 0, "future read", "the 1 that it appended only later"),
    (("x+1", "x=1,1"), 0, "duplicate append", "T2 read [1 1], which has it twice"),
    (("x+1 x+2", "x=2,1"), 0, "reordered appends", "T1 appended 1 and then 2 to key x, but T2 read [2 1]"),
    (("x+1", "x+2", "x=1,2", "x=2"), 0, "divergent reads", "One has 2 where the other has 1"),
    (("x+1 y+1", "x+2 y+2", "x=1,2 y=2,1"), 0, "write cycle", "a read returned [2 1]"),
    (("x+1 y=2", "y+2 x=1"), 0, "circular information flow", "read key y as [2], with the 2 that"),
    (("x+1", "x= x=1"), 1, "non-repeatable read", "read key x as [], without the 1 that"),
    (("x= x+1", "x= x+2", "x=1,2"), 1, "lost update", "a read returned [1 2]"),
    (("x= x+1", "x= x+2"), 1, "lost update", "appended to key x, and read it as [], without the 2"),
    (("x+1 y+1", "x= y=1"), 1, "read skew", "read key x as [], without the 1 that"),
    (("x+1", "x=1 y+1 y=1", "x= y+2"), 1, "read skew", "appended to key y, and read it as [1], without the 2"),
    (("x+1", "y+1", "x=1 y=", "x= y=1"), 1, "long fork", "T4 -> T1"),
    (("x= y+1", "y= x+1"), 2, "write skew", "T1 -> T2 (rw): T1 read key x as [], without the 1 that T2 appended."),
    (("x+1", "x= later"), 3, "stale snapshot", "T2 -> T1 (rt): T2 was acknowledged before T1 began."),
    (("x+1", "x+2 later", "x=2,1 later"), 3, "commits out of real-time order", "a read returned [2 1]")])
def test_an_anomaly(transactions, weakest, title, sentence):
    text = "".join(lines(*transactions))
    results = [raftcheck(text, "--isolation", level) for level in LEVELS]
    assert [status for status, _ in results] == [0] * weakest + [1] * (4 - weakest), results
    assert f"\n\n{title}" in results[weakest][1] and sentence in results[weakest][1], results[weakest][1]
    assert all(output.count(": not ruled out") == weakest for _, output in results), results


def test_an_unknown_outcome_is_no_commit_unless_it_was_read():
    assert raftcheck("".join(lines("x+1 y+1 unknown", "x= y= final"))) == (0, "linearizable\n")
    status, output = raftcheck("".join(lines("x+1 y+1 unknown", "x=1 y= later")))
    assert (status, output.splitlines()[0]) == (1, "not linearizable") and "outcome unknown" in output


def test_appends_that_no_order_can_separate():
    status, output = raftcheck("".join(lines("x= y+1 z+1", "y= x+1 z+2")), "--isolation", "Snapshot_Isolation")
    assert status == 1 and "concurrent appends:" in output, output


def test_a_chain_of_appends_is_one_arrow():
    status, output = raftcheck("".join(lines("x+1", "x+2", "x+3 y+1", "x= y=1", "x=1,2,3")), "--isolation", LEVELS[1])
    assert (status, output.count(" -> ")) == (1, 2), output


def test_a_jepsen_history():
    events = [(0, "invoke", "[:r 1 nil] [:append 2 5]"), (1, "invoke", "[:r 2 nil] [:append 1 6]"),
              (0, "ok", "[:r 1 []] [:append 2 5]"), (1, "ok", "[:r 2 nil] [:append 1 6]")]
    text = "".join("{:process %d, :type :%s, :f :txn, :value [%s]}\n" % event for event in events)
    assert raftcheck(text, "--isolation", LEVELS[1])[0] == 0
    assert "T2, line 2, client 1, committed: read 2 []; append 1 6" in raftcheck(text, "--isolation", LEVELS[2])[1]


def test_the_names_of_elle():
    text = "".join(lines("x+1", "x= later"))
    for names, level in ((("PL-2",), 0), (("PL-SI", ":snapshot-isolation"), 1), (("PL-3", "conflict-serializable"), 2),
                         (("PL-SS", "strict-serializable", "strong-serializable", ":strong-serializable"), 3)):
        for name in names:
            assert raftcheck(text, "--isolation", name) == raftcheck(text, "--isolation", LEVELS[level])
            assert description.parse_isolation(name) == LEVELS[level].replace("-", " ")
    assert raftcheck(text, "--isolation", "strong-session-serializable")[0] == 64


def test_transactions_that_do_not_overlap_need_no_process():
    events = [f"{{:type :{kind} :value [{step}]}}\n" for step in ("[:append 1 5]", "[:r 1 nil]")
              for kind in ("invoke", "ok")]
    assert [raftcheck("".join(events), "--isolation", level)[0] for level in LEVELS] == [0, 0, 0, 1]
    named = events[2].replace("{", "{:process 0 ")
    for text, why in ((events[0] + events[2], ":process is missing, and transactions overlap"),
                      (events[0] + named, "only some operations have a :process"),
                      (named + events[3], ":process is missing")):
        status, output = raftcheck(text)
        assert status == 65 and f"standard input:2: {why}\n" in output, output


def test_other_histories_need_the_search():
    put = '{"op":"put","k":"y","v":"1","t0":0,"t1":1,"st":"ok"}\n'
    for text, why in (("".join(lines("x+1", "x+1", "x=1,1")), ":2: the same value is appended to this key twice"),
                      ("".join(lines("x+1,2", "x=1,2")), ":1: the appended value is not one element"),
                      ("".join(lines("x+1")) + put, ":2: the operation is neither a read nor an append")):
        assert raftcheck(text) == (0, "linearizable\n")
        status, output = raftcheck(text, "--isolation", LEVELS[3])
        assert status == 65 and "standard input" + why in output, output
    assert raftcheck(put, "--isolation", "repeatable-read")[0] == 64
