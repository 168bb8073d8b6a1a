"""raftcheck on Jepsen's histories, in EDN and JSON."""
import json
import random
from pathlib import Path

import pytest

from cluster import BUILD, Case, run

pytestmark = pytest.mark.extended

RAFTCHECK = str(Path(BUILD, "raftcheck"))


def event(process, kind, function, value, more=""):
    return f"{{:process {process}, :type :{kind}, :f :{function}, :value {value}{more}}}\n"


def call(function, value, result=None, kind="ok", process=0, more=""):
    """An invocation and its completion."""
    return event(process, "invoke", function, value, more) + event(process, kind, function, result or value, more)


def read(value):
    return call("read", "nil", value, process=9)


class Edn(Case):
    def check(self, text, status, *options, says=""):
        path = Path(self.directory, "history")
        path.write_bytes(text.encode())
        code, output = run(RAFTCHECK, *options, str(path))
        self.assertEqual(code, status, text[:2000] + output)
        self.assertIn(says, output)

    def check_reads(self, history, possible, impossible, *options, reader=read):
        for value in possible:
            self.check(history + reader(value), 0, *options)
        for value in impossible:
            self.check(history + reader(value), 1, *options, says="not linearizable")

    def test_register(self):
        written = call("write", 1)
        self.check_reads(written, ["1", "1N"], ["nil", "2"])
        self.check_reads(written + call("cas", "[1 2]"), ["2"], ["1"])
        self.check_reads(written + call("cas", "[1 2]", kind="fail"), ["1"], ["2"])
        self.check_reads(written + call("write", 2, ":timed-out", "info"), ["1", "2"], ["3"])
        self.check_reads(written + event(1, "invoke", "write", 2), ["1", "2"], ["nil"])
        self.check_reads(written + call("delete", "nil"), ["nil"], ["1"])
        self.check_reads(call("cas", "[nil 1]"), ["1"], ["nil"])
        self.check(written + call("cas", "[3 2]"), 1, says="line 3")
        self.check_reads("", ["0"], ["nil"], "--initial", "0")

    def test_the_order_of_the_file_is_the_order_in_time(self):
        write = call("write", 1).splitlines(True)
        self.check(write[0] + read("nil") + write[1], 0)
        self.check(read("1") + "".join(write), 1)

    def test_independent_keys(self):
        history = call("cas", "[:x [nil 1]]") + call("write", "[:y 2]")
        self.check_reads(history, [":x 1", ":y 2", ":z nil"], [":x 2", ":y nil"],
                         reader=lambda pair: call("read", f"[{pair[:2]} nil]", f"[{pair}]"))

    def test_pairs_as_values_need_the_option(self):
        history = call("write", "[1 2]")
        self.check(history + read("[1 2]"), 65, says="--format edn-register")
        self.check_reads(history, ["[1 2]", "(1, 2)"], ["[1 3]", "[12]"], "--format", "edn-register")

    def test_key_field(self):
        def on(key, *words):
            return call(*words, more=f', :key "{key}"')
        history = on("a", "get", "nil", '""') + on("a", "put", r'"x\n"') + on("a", "append", r'"\u00e9"')
        self.check_reads(history + on("b", "put", '"y"'), ['"x\né"'], ['"é"', '""', '"y"'],
                         reader=lambda value: on("a", "get", "nil", value))

    def test_transactions(self):
        write = call("txn", "[[:w :x 1] [:w :y 1]]").splitlines(True)
        for y, status in (("1", 0), ("nil", 1)):
            self.check(write[0] + call("txn", "[[:r :x nil] [:r :y nil]]", f"[[:r :x 1] [:r :y {y}]]", process=1)
                       + write[1], status)
        appends = call("txn", "[[:r 5 nil] [:append 5 1]]", "[[:r 5 []] [:append 5 1]]")
        self.check_reads(appends + call("txn", "[[:append 5 2]]"), ["[1 2]"], ["[2 1]", "[1]", "[12]", "nil"],
                         reader=lambda value: call("txn", "[[:r 5 nil]]", f"[[:r 5 {value}]]"))

    def test_steps_are_a_transaction_under_any_function(self):
        """As in Jepsen's long-fork test."""
        self.check_reads(call("write", "[[:w 1 7]]"), ["7"], ["nil"], reader=lambda value: call(
            "read", "[[:r 1 nil] [:r 2 nil] [:r 3 nil]]", f"[[:r 1 {value}] [:r 2 nil] [:r 3 nil]]"))

    def test_a_file_that_is_sorted_by_process(self):
        def indexed(text, *indexes):
            return "".join(f"{{:index {index}, {line[1:]}" for line, index in zip(text.splitlines(True), indexes))
        self.check(indexed(call("write", 1) + read("1"), 0, 1, 5, 6), 0)
        self.check(indexed(call("write", 1) + read("nil"), 0, 3, 1, 2), 65, says=":3: :index does not rise")

    def test_joined_logs_are_ordered_by_time(self):
        def timed(text, *times):
            return "".join(f"{{:time {time}, {line[1:]}" for line, time in zip(text.splitlines(True), times))
        stale, fresh = read("nil") + call("write", 1), read("1") + call("write", 1)
        for spell in (str, lambda n: 1_800_000_000 * 10**9 + n, lambda n: f"{n}N", lambda n: n / 1000, lambda n: n - 20,
                      lambda n: f'#inst "2027-01-09T10:00:00.{n:03}Z"',
                      lambda n: f'"2027-01-09 {12 - n // 5:02}:00:{n}{2 - n // 5:+03}:00"'):
            times = list(map(spell, (30, 31, 10, 11)))
            self.check(timed(stale, *times), 1, says="history:3: :time falls, so it orders")
            self.check(timed(fresh, *times), 0)
        lines = timed(stale, 30, 31, 10, 11).splitlines(True)
        self.check("".join(f"{{:index {index}, {line[1:]}" for index, line in enumerate(lines)), 1)
        self.check(timed(call("write", 1) + read("nil"), 10, 31, 30, 32), 0)
        self.check(timed(stale, 11, 12, 10, 11), 0)  # equal times of different logs are concurrent
        self.check(timed(call("write", 1) + read("nil") + call("read", "nil", process=1), 5, 6, 6, 7, 1, 2), 1)
        self.check(timed(read("0") + call("write", 1), 10, 11, 0, 20), 0, "--initial", "0")
        self.check(timed(call("read", "nil") + call("write", 1), 30, 31, 10, 11), 65,
                   says=":3: :time falls within one process")
        self.check(timed(stale, 30, 31, 10, "nil"), 65, says=":3: :time falls, but line 4 has no :time")

    NOISY = r'''; a comment
[#jepsen.history.Op{:index 0, :time 1.5e3, :type :invoke, :process 0, :f :write, :value 1}
 {:type :info, :f :start, :process :nemesis, :value [:isolated {"n1" #{"n2" "n3"}}]}
 #_{:discarded 1}
 {:type :ok :process 0 :f :write :value #_ 7 1 :at #inst "2024-01-01" :x ##Inf :c \} :re #"\"[" :m ^:a #:b{:c 1}
  :exception {:via [{:at [a.b$c invoke "c.clj" 1]}] :data #object[java.lang.Object 0x1f "a ] \" }"]}}
'''

    def test_what_clojure_prints(self):
        for text in (self.NOISY, "\ufeff" + self.NOISY.replace("\n", "\r\n"), self.NOISY.replace("\n", "\r")):
            self.check(text + read("1") + "]", 0)
            self.check(text + read("2") + "]", 1, says="line 7")
        self.assertEqual(run(RAFTCHECK, "-", input="(" + call("write", 1) + read("2") + ")")[0], 1)

    def test_utf_16_is_refused(self):
        path = Path(self.directory, "history")
        for encoding in ("utf-16", "utf-16-le", "utf-16-be"):
            path.write_bytes(call("write", 1).encode(encoding))
            for options in ((), ("--format", "edn")):
                code, output = run(RAFTCHECK, *options, str(path))
                self.assertEqual(code, 65, output)

    def test_one_json_array(self):
        def history(*calls):
            return [{"process": "nemesis", "type": "info", "f": "start", "value": {"n1": ["n2"], "ok": True}},
                    *({"process": 0, "type": kind, "f": function, "value": value, "time": 1.5e3}
                      for function, *values in calls for kind, value in zip(("invoke", "ok"), values))]

        def reads(*values):
            return [("read", None, value) for value in values]
        steps = [["append", 1, 2], ["r", 1, None]]
        for calls, status in (([*reads(None), ("write", 7, 7), ("cas", [7, 8], [7, 8]), *reads(8)], 0),
                              ([("write", 7, 7), *reads(None)], 1), (reads("null"), 1), (reads("nil"), 1),
                              ([("write", ["a:b", 1], ["a:b", 1]), ("read", ["a:c", None], ["a:c", None])], 0),
                              ([("txn", steps, [steps[0], ["r", 1, [2]]])], 0), ([("txn", steps, steps)], 1)):
            for layout in ({"separators": (",", ":")}, {"indent": 2}):
                self.check(json.dumps(history(*calls), **layout), status)
        text = json.dumps(history(*reads(0)), indent=1)
        self.check("\ufeff" + text.replace("\n", "\r\n"), 0, "--initial", "0")
        self.check("\n".join(map(json.dumps, history(*reads(0)))), 1, "--format", "json")
        self.check(text[:-1], 65, says="the final ']' is missing")
        self.check(text.replace('"nemesis"', '"client"'), 65, says="history:2: :process must be a number")
        for junk in ";", "'read'", "None":
            self.check(text.replace('"read"', junk), 65, says="expected a JSON value")

    def test_an_unknown_format_names_the_known_ones(self):
        for text in ("process,type,f\n0,invoke,read\n", '{"history": []}', '[{"op": "get"}]', "[1, 2]", "<history/>",
                     '{"process": 0, "type": "invoke", "f": "read"}'):
            self.check(text, 65, says="json   a Jepsen history as one array")

    def test_errors_name_the_line(self):
        good = call("write", 1)
        for text, says in ((call("enqueue", 1), 'unsupported function ":enqueue"'),
                           (event(0, "ok", "read", 1), "this process has no invocation"),
                           (event(0, "done", "read", 1), ":type must be"),
                           (event('"a"', "invoke", "read", 1), ":process must be"),
                           (call("cas", 1), "the value of :cas must be"),
                           (call("write", "{:a 1}"), "maps and sets"),
                           (call("txn", "[[:r 1]]"), "a step of a transaction"),
                           (call("read", "[5 [[:r 1 nil]]]"), "transactions on independent keys"),
                           (call("txn", "[[:r 1 nil]]", more=", :key 5"), "transactions on independent keys"),
                           (call("read", "nil", more=", :key 5"), "only some operations have a :key"),
                           ("{:process 0, :type}", "a map has a key without"),
                           ('{:process 0, :f "', "the file ends inside a string"),
                           ("{:process 0", "the file ends inside a value"),
                           ("{:process 0]", "unexpected ']'"),
                           ("[", "the final ']' is missing"),
                           ("{:a " + "[" * 1000, "values are nested too deeply"),
                           ("INFO jepsen", "expected a map")):
            self.check(good + text, 65, says="history:3: " + says)
        self.check(event(0, "invoke", "read", "nil") * 2, 65, says=":2: process 0 has not completed")
        self.check(call("write", 1, 2), 65, says=":2: this completion does not match")
        self.check(event(":nemesis", "info", "start", "nil"), 65, says="no client operations")
        self.check(good, 65, "--format", "jsonl")
        self.check(good, 64, "--format", "xml")
        self.check(call("write", '"%s"' % ("x" * (1 << 20))), 2, "--max-memory", "2", says="limit of memory")

    def test_damaged_files_do_not_crash_it(self):
        dice = random.Random(1)
        whole = self.NOISY + call("txn", "[[:r 5 nil] [:append 5 1]]") + call("cas", "[1 2]") + "]"
        statuses = set()
        for _ in range(40):
            at = dice.randrange(len(whole))
            text = whole[:at] + dice.choice(("", *'[]{}#"\\^\0')) + whole[at + dice.randrange(8):]
            statuses.add(run(RAFTCHECK, "--format", "edn", "-", input=text, errors="replace")[0])
        self.assertEqual(statuses - {1}, {0, 65})
