"""raftcheck on queues, sets and locks."""
import collections
import json
import random
import re
from pathlib import Path

import pytest

from cluster import BUILD, PATIENCE, run

pytestmark = pytest.mark.extended

RAFTCHECK = str(Path(BUILD, "raftcheck"))
STRICTEST = "--delivery", "exactly-once", "--ordered"
OPERATIONS = {"+": "send", "-": "receive", "=": "acknowledge", ".": "receive"}
OUTCOMES = {"?": "unknown", "!": "fail"}


def raftcheck(text, *words):
    return run(RAFTCHECK, *words, "-", input=text)


def figures(output):
    return {name: int(count) for name, count in re.findall(r"^(\w+): (\d+)", output, re.M)}


def operation(word, t0, t1, client=1):
    """+a sends, -a receives, - finds nothing, =a acknowledges and . ends the drain. ? is unknown, and ! refused."""
    message = word[1:].rstrip("?!") or None
    return {"c": client, "op": OPERATIONS[word[0]], "out" if word[0] in "-." else "v": message, "t0": t0, "t1": t1,
            "st": OUTCOMES.get(word[-1], "ok"), "final": word[0] == "."}


def lines(operations):
    return "".join(json.dumps(one) + "\n" for one in operations)


def in_turn(words):
    return lines(operation(word, 2 * place, 2 * place + 1) for place, word in enumerate(words.split()))


@pytest.mark.parametrize("words,statuses,anomalies,sentence", [
    ("+a +b -a -b .", (0, 0), {}, "exactly once in order"),
    ("+a +b? +c! -a .", (0, 0), {}, "confirmed: 1"),
    ("+a! +a -a .", (0, 0), {}, "confirmed: 1"),
    ("+a -a -a =a .", (0, 0), {}, "duplicate: 0"),
    ("+a -a =a? -a =a .", (0, 0), {}, "duplicate: 0"),
    ("+a +b -a .", (1, 1), {"lost": 1}, 'send "b": confirmed\n  line 4, client 1: receive: nothing; the drain ends'),
    ("+a +b -a =a -b .", (1, 1), {"lost": 1}, "neither acknowledged nor delivered again"),
    ("+a -a =a! .", (1, 1), {"lost": 1}, 'acknowledge "a": refused'),
    ("+a +b -a =a -? .", (1, 1), {"lost": 1}, "no client received it"),
    ("+a -? .", (0, 0), {}, "lost: 0, besides 1 that receives of unknown outcome excuse"),
    ("+a +b -? -! .", (1, 1), {"lost": 1}, "More messages are missing"),
    ("+a -a -x .", (1, 1), {"unexpected": 1}, "no client submitted it"),
    ("+a! -a .", (1, 1), {"unexpected": 1}, "although it was refused"),
    ("-a +a .", (1, 1), {"unexpected": 1}, "before a client submitted it"),
    ("+a -a -a .", (0, 1), {"duplicate": 1}, "received more than once"),
    ("+a -a =a -a .", (0, 1), {"duplicate": 1}, "after its acknowledgement was confirmed"),
    ("+a -a -a =a =a .", (0, 1), {"duplicate": 1}, "acknowledged twice"),
    ("+a" + " -a" * 20, (0, 1), {"duplicate": 1}, "(9 more)"),
    ("+a +b -b -a .", (0, 1), {"reordered": 1}, 'reordered message "a"'),
    ("+a? +b -b -a .", (0, 0), {}, "reordered: 0"),
    ("+a +b -? -b -a .", (0, 0), {}, "reordered: 0, besides 1"),
    ("+a +b -b -? -a .", (0, 1), {"reordered": 1}, "the other was received first"),
    ("+a +b -a -", (2, 2), {}, "undrained: 1"),
    ("+a +b . -a", (2, 2), {}, "no drain has finished"),
    ("+a -a . +b", (2, 2), {}, "no drain has finished"),
    ("+a? - .", (2, 2), {}, "no send was confirmed")])
def test_a_queue(words, statuses, anomalies, sentence):
    (weak, _), (strict, output) = (raftcheck(in_turn(words), *promise) for promise in ((), STRICTEST))
    assert (weak, strict) == statuses and sentence in output, output
    assert {name: count for name, count in figures(output).items()
            if count and name not in ("confirmed", "undrained")} == anomalies, output


def by_definition(operations):
    """The anomalies of a drained queue without receives of unknown outcome."""
    def those(kind, message, *outcomes):
        return [one for one in operations if one["op"] == kind and one["st"] in outcomes
                and message == one.get("v", one.get("out"))]
    has_acknowledgements, found = any(one["op"] == "acknowledge" for one in operations), collections.Counter()
    for message in {one.get("v", one.get("out")) for one in operations} - {None}:
        receives, confirmations = those("receive", message, "ok"), those("acknowledge", message, "ok")
        is_consumed = receives and (not has_acknowledgements or those("acknowledge", message, "ok", "unknown"))
        found["lost"] += bool(those("send", message, "ok")) and not is_consumed
        found["unexpected"] += any(all(one["t1"] < send["t0"] for send in those("send", message, "ok", "unknown"))
                                   for one in receives)
        found["duplicate"] += len(receives) > 1 and (not has_acknowledgements or len(confirmations) > 1 or any(
            ack["t1"] < one["t0"] for ack in confirmations for one in receives))
        found["reordered"] += bool(receives) and any(
            later["op"] == "send" and later["st"] != "fail" and later["c"] == send["c"] and send["t1"] < later["t0"]
            and any(all(other["t1"] < own["t0"] for own in receives) for other in those("receive", later["v"], "ok"))
            for send in those("send", message, "ok") for later in operations)
    return found


def test_concurrent_queues_match_the_definitions():
    dice, total = random.Random(1), collections.Counter()
    for _ in range(40):
        operations, expected = [], collections.Counter()
        has_acknowledgements = dice.randrange(2)
        for key in "xyz":
            words = [f"+{message}{dice.choice(('', '', '', '?', '!'))}" for message in "abcdef"]
            words += ["-" + message for message in dice.choices("abcdefg", k=8)]
            words += [f"={message}{dice.choice(('', '', '?', '!'))}"
                      for message in dice.choices("abcdef", k=6 * has_acknowledgements)]
            queue = [operation(word, t0 := dice.randrange(12) + 6 * (word[0] != "+"), t0 + dice.randrange(3),
                               dice.randrange(2)) for word in words] + [operation(".", 30, 31)]
            expected.update(by_definition(queue))
            operations += [{**one, "k": key} for one in queue]
        dice.shuffle(operations)
        output = raftcheck(lines(operations), *STRICTEST)[1]
        assert {name: figures(output)[name] for name in expected} == expected, lines(operations) + output
        total.update(expected)
    assert len(+total) == 4


def test_the_fast_path_reads_a_line_as_the_json_library_does():
    """A tab is white space only for the library."""
    good = '{"op": "receive", "out": "7", "k": "", "c": 1, "final": false, "t0": 10, "t1": 20, "st": "ok"}'
    statuses = set()
    for old, new in (("", ""), ('"7"', "7"), ('"7"', "07"), ('"7"', '"\\u0037"'), ('"7"', "null"), ('"7"', "nul"),
                     ('"7"', "true"), ('"7"', '"7'), ('"k": ""', '"k": "x"'), ('"k"', '"c"'), ("20", "9"),
                     ("20", "9" * 19), ("20", "2.0"), ('"c": 1', '"c": "1"'), ("false", "0"), ("}", "} 1"), ("}", ",}"),
                     ('"ok"', '"fail"'), ('"out"', '"v"'), ("receive", "get")):
        fast, slow = (raftcheck(in_turn("+7") + good.replace(old, new) + end) for end in (" ", "\t"))
        assert fast == slow, new
        statuses.add(fast[0])
    assert statuses == {0, 1, 2, 65}


def jepsen(*calls):
    """Each is "function value", then optionally " -> result", and then " :fail" or " :info" with further fields."""
    text = ""
    for process, call in enumerate(calls):
        function, value, result, kind, more = re.fullmatch(
            r"(\w+) (.*?)(?: -> (.*?))?(?: :(fail|info)(.*))?", call).groups()
        for event in ("invoke", value), (kind or "ok", (result or value) + (more or "")):
            text += f"{{:process {process}, :type :{event[0]}, :f :{function}, :value {event[1]}}}\n"
    return text


@pytest.mark.parametrize("calls,status,sentence", [
    (("enqueue 1", "enqueue 2", "dequeue nil -> 1N", "drain nil -> [2]"), 0, "at least once"),
    (("dequeue nil", "enqueue 1", "enqueue 2", "drain nil -> #{2}"), 1, 'lost message "1"'),
    (("enqueue 1", "dequeue nil :fail :error :empty"), 1, "lost: 1"),
    (("enqueue 1", "dequeue nil -> :exhausted :fail"), 1, "lost: 1"),
    (("enqueue 1", "dequeue nil :fail :error :timeout"), 2, "undrained: 1"),
    (("enqueue 1", "dequeue nil :info", "drain nil -> []"), 0, "besides 1"),
    (("enqueue 1", "enqueue 2", "drain nil :info", "drain nil -> []"), 2, "undrained: 2"),
    (("enqueue 1", "drain nil -> [1] :info"), 0, "lost: 0"),
    (("enqueue 1", "drain nil -> [1 1]"), 0, "duplicate: 1 (allowed)"),
    (("enqueue [1 2]", "drain nil -> [[1 2]]"), 0, "confirmed: 1"),
    (("enqueue [:x 1]", "enqueue [:y 1]", "dequeue [:x nil] -> [:x 1]", "drain [:y nil] -> [:y []]"), 1, '"[:y 1]"'),
    (("enqueue 1", "enqueue 1"), 65, 'standard input:3: the message "1" is sent twice'),
    (("enqueue 1 -> 2",), 65, ":2: this completion does not match"),
    (("enqueue 1", "read nil -> 1"), 65, ":3: in the history of a queue, :f must be"),
    (("enqueue 1", "drain nil -> 1"), 65, "must return a vector"),
    (("read nil -> #{}", "add 1", "add 2 :info", "add 3 :fail", "add 1", "read nil -> #{1}"), 0, "a valid set"),
    ((*["read nil -> []"] * 500, "add 1", "read nil -> []"), 1, 'line 1001, client 500: add "1"'),
    (("add 1", "add 2", "read nil -> [1 2]", "add 3"), 0, "unread: 1"),
    (("add 1", "add 2", "read nil -> (2)"), 1, 'read: 1 elements, without "1"'),
    (("add 1 :info", "read nil -> [1]", "read nil -> []"), 1, "lost: 1"),
    (("add 1", "read nil", "read nil -> [1]"), 0, "stale: 1 (allowed)"),
    (("add 1", "read nil -> [1 1]"), 1, 'with "1" 2 times'),
    (("add 1 :fail", "read nil -> [1]"), 1, "although it was refused"),
    (("read nil -> [1]", "add 1"), 1, "before a client submitted it"),
    (("add 1", "read nil :info"), 2, "no read began after a confirmed add"),
    (("add [0 1]", "add [1 1]", "read [0 nil] -> [0 #{1}]", "read [1 nil] -> [1 #{1}]"), 0, "confirmed: 2"),
    (("add [0 1]", "add [1 1]", "read [1 nil] -> [1 #{}]", "read [0 nil] -> [0 #{1}]"), 1, 'lost element "[1 1]"'),
    (("add 1", "read nil -> 1"), 65, "counters are not supported"),
    (("acquire nil", "acquire nil :fail", "release nil", "acquire nil -> 7"), 0, "linearizable"),
    (("acquire nil", "acquire nil"), 1, "not linearizable"),
    (("release nil",), 1, 'cas "held" -> nothing'),
    (("acquire nil", "release nil :fail", "acquire nil"), 1, "not linearizable"),
    (("acquire nil", "release nil :info", "acquire nil"), 0, "linearizable"),
    (("acquire [1 nil]", "acquire [2 nil]"), 0, "linearizable"),
    (("acquire [1 nil]", "acquire [2 nil]", "acquire [1 nil]"), 1, 'key "1"')])
def test_a_jepsen_history(calls, status, sentence):
    code, output = raftcheck("{:process :nemesis, :type :info, :f :start} " + jepsen(*calls))
    assert code == status and sentence in output, output


def test_a_set_as_json_whose_reader_comes_first():
    events = [(1, "invoke", "read", None, 30), (1, "ok", "read", ["a"], 31),
              *((0, kind, "add", value, time) for time, value in enumerate("ab") for kind in ("invoke", "ok"))]
    code, output = raftcheck(json.dumps([dict(zip(("process", "type", "f", "value", "time"), one)) for one in events]))
    assert code == 1 and 'lost element "b"' in output, output


def test_options_must_fit_the_history():
    queue, stale = in_turn("+a -a ."), jepsen("add 1", "read nil -> []", "read nil -> [1]")
    for text, words, status in ((stale, ("--isolation", "strictly-serializable"), 1), (stale, ("--ordered",), 64),
                                (stale, ("--initial", "0"), 64), (queue, ("--isolation", "serializable"), 64),
                                (queue, ("--delivery", "twice"), 64), (jepsen("write 1"), STRICTEST, 64),
                                (queue + '{"op":"get","k":"x","t0":1,"st":"fail"}', (), 65)):
        assert raftcheck(text, *words)[0] == status, (text, words)


def test_damaged_files_do_not_crash_it():
    dice, statuses = random.Random(1), set()
    for whole in (jepsen("enqueue [1 2]", "dequeue [1 nil] -> [1 2]", "drain [1 nil] -> [1 [3]]"),
                  jepsen("read [1 nil] -> [1 []]", "add [1 2]", "read [1 nil] -> [1 #{2 3}]")):
        words = whole.split(" ")
        for _ in range(30):
            at = dice.randrange(len(words))
            damage = dice.choice(("", "nil", "{}", "[]", ":info,", ":drain,", ":read,", '""'))
            statuses.add(raftcheck(" ".join([*words[:at], damage, *words[at + 1:]]), "--format", "edn")[0])
    assert {1, 65} <= statuses <= {0, 1, 2, 65}


@pytest.mark.nightly
def test_a_million_messages(tmp_path):
    with open(tmp_path / "history.jsonl", "w") as file:
        for number in range(1_000_000):
            for place, sign in enumerate("+-=" if number != 777_777 else "+"):
                file.write(lines([operation(f"{sign}{number}", 3 * number + place, 3 * number + place, number % 10)]))
        file.write(lines([operation(".", 4_000_000, 4_000_000)]))
    code, output = run(RAFTCHECK, *STRICTEST, file.name, timeout=10 * PATIENCE)
    assert code == 1 and 'lost message "777777"' in output, output
    assert figures(output) == {"confirmed": 1_000_000, "lost": 1, "unexpected": 0, "duplicate": 0, "reordered": 0}
