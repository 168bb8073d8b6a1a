"""raftbench's sweep has a valid case for every command. Nothing is timed here."""
from cluster import CALM, Case

from mailraft.bench import sweep, sweep_cases, sweep_memory
from mailraft.bench.sweep_client import Pipeline
from mailraft.bench.sweep_lines import Size, Variables, encode, expand
from mailraft.harness.patience import Stuck


class Sweep(Case):
    def start(self):
        self.port = self.cluster(1, settings=CALM).start().wait_for_leader().port
        return sweep.read_table(self.port)

    def test_every_command_has_a_case(self):
        table = self.start()
        self.assertEqual(sweep_cases.without_case(table), [], "add a case to tools/mailraft/bench/sweep_cases.py")
        named = {name for case in sweep_cases.CASES for name in case.commands(table)} | sweep_cases.UNTIMED.keys()
        self.assertEqual(named - table.keys(), set())
        table |= {"lnew": table["lset"], "client|new": table["client|setname"], "lsize": table["llen"]}
        self.assertEqual(sweep_cases.without_case(table), ["client|new", "lnew"])
        self.assertIn(sweep_cases.Case("LSIZE list"), sweep_cases.cases_of(table))

    def test_no_case_gets_an_error_reply(self):
        errors = {}
        for case in sweep_cases.cases_of(self.start()):
            try:
                load = sweep.Load(self.port, case, case.line, sweep.SMALL)
                with Pipeline(self.port) as pipeline:
                    pipeline.connect_and_quit() if case.line == "QUIT" else pipeline.run(load.commands(2))
            except Stuck as error:
                errors[case.name] = str(error)
        self.assertEqual(errors, {})
        with Pipeline(self.port) as pipeline:
            for shape in sweep_memory.SHAPES:
                pipeline.run(encode([["FLUSHALL"]]) + sweep_memory.line_of(shape, 1))
            with self.assertRaisesRegex(Stuck, "WRONGTYPE"):
                pipeline.run(encode([["SET", "a", "b"], ["LLEN", "a"]]))

    def test_the_notation(self):
        self.assertEqual(expand("DEL 'a; b'; ALL[ SET $m $i; ] MGET ALL[ k$i ] $serial", Variables(Size("", 2, 0))),
                         [["DEL", "a; b"], ["SET", "member:000000001", "1"], ["SET", "member:000000002", "2"],
                          ["MGET", "k1", "k2", "1"]])

    def test_commands_are_selected_by_name_pattern_or_category(self):
        table = self.start()
        for pattern, expected in (("GET", ["get"]), ("pf*", ["pfadd", "pfcount", "pfmerge"]),
                                  ("@hyperloglog", ["pfadd", "pfcount", "pfmerge"]),
                                  ("object", ["object", "object|encoding", "object|help"])):
            self.assertEqual(sorted(name for name in table if sweep.is_selected([name], table, [pattern])), expected)
