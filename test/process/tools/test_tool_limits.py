"""Oversized input gets an error that names the limit, within bounded memory."""
import os
import pathlib
import resource
import sys

import pytest

from cluster import BUILD, RAFTCTL, SLOW, TOP, Case, limited, run

pytestmark = pytest.mark.extended

MIB = 1 << 20
OPERATION = '{"c":1,"op":"put","k":"x","v":"%s","t0":0,"t1":1,"st":"ok"}'
ARRAY = "[" + ",".join([OPERATION % 1] * 100000) + "]\n"


def capped(tool, *words, text):
    limits = {resource.RLIMIT_DATA: 48 * MIB} if SLOW == 1 else {}  # sanitizers map terabytes
    return run(os.path.join(BUILD, tool), *words, input=text, prepare=limited(limits))


class ToolLimits(Case):
    def assert_result(self, result, code, message):
        self.assertIn(message, result[1])
        self.assertEqual(result[0], code)

    def test_raftcheck_counts_the_current_line_against_max_memory(self):
        result = capped("raftcheck", "--max-memory", "32", "-", text=OPERATION % ("x" * 30 * MIB))
        self.assert_result(result, 2, "(--max-memory 32): standard input:1")

    def test_raftcheck_refuses_its_own_format_in_one_array(self):
        self.assert_result(capped("raftcheck", "-", text=ARRAY), 65, "one operation per line")
        self.assert_result(capped("raftcheck", "--format", "jsonl", "-", text=ARRAY), 65, "more than 10000 JSON values")

    def test_punctuation_in_strings_is_not_counted(self):
        self.assert_result(capped("raftcheck", "-", text=OPERATION % ('\\",[{' * 20000)), 0, "linearizable")

    def test_raftpipe_refuses_a_large_array(self):
        self.assert_result(capped("raftpipe", "--json", text=ARRAY), 65, "more than 10000 JSON values")

    def test_trace_page_refuses_a_large_file(self):
        trace = pathlib.Path(self.directory, "trace")
        trace.touch()
        os.truncate(trace, 513 * MIB)
        result = run(RAFTCTL, "trace", "--html", trace.with_suffix(".html"), trace)
        self.assert_result(result, 65, "larger than 512 MiB")

    def script(self, name, *words):
        return run(sys.executable, os.path.join(TOP, "tools", name), *words, cwd=self.directory,
                   prepare=limited({resource.RLIMIT_DATA: 256 * MIB}))

    def test_python_tools_refuse_endless_files(self):
        for name in ("lab.json", "run.json"):
            os.symlink("/dev/zero", os.path.join(self.directory, name))
        for code, limit, *words in ((65, 1, "raftlab", "grade", "."), (65, 64, "raftstress", "summary", "."),
                                    (65, 16, "raftstress", "play", "--build", BUILD, "run.json"),
                                    (1, 16, "raftbench", "--json", "run.json")):
            self.assert_result(self.script(*words), code, ".json: the file exceeds the limit of %d MiB" % limit)

    def test_raftstress_refuses_scenarios_that_expand(self):
        for text, message in (('set k "a"*8000000\n' * 400, "6: the scenario expands to more than the limit of 40 MiB"),
                              ("repeat 2 {\n" * 2000, "17: nesting exceeds the limit of 16"),
                              ("not " * 2000, "1: the line has too many words, expected at most 128"),
                              ("cluster 33", "1: a cluster has 1 to 32 servers")):
            pathlib.Path(self.directory, "large.scn").write_text(text)
            self.assert_result(self.script("raftstress", "play", "--build", BUILD, "large.scn"), 65, "scn:" + message)
