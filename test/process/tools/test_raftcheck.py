"""raftcheck's command line: what it says of files, and how it ends."""
import json
import os
import pty
import subprocess
import sys
import tempfile
import unittest

import pytest

from cluster import BUILD, SLOW

pytestmark = pytest.mark.extended

RAFTCHECK = os.path.join(BUILD, "raftcheck")

# Runs a command, and prints the most memory that it had (KiB), and its status. In a small process of its
# own, for what the parent has counts as the child's until it executes the command.
MEASURE = """
import resource, subprocess, sys
status = subprocess.run(sys.argv[1:]).returncode
print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss, status)
"""


def raftcheck(*arguments):
    done = subprocess.run([RAFTCHECK, *arguments], stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          text=True, timeout=600)
    return done.returncode, done.stdout, done.stderr


class Raftcheck(unittest.TestCase):
    def setUp(self):
        self.directory = tempfile.TemporaryDirectory()
        self.addCleanup(self.directory.cleanup)
        self.path = os.path.join(self.directory.name, "history")

    def appends(self, count):
        """One client's appends, each answered before the next. Returns what they leave."""
        value = ""
        with open(self.path, "w") as file:
            for i in range(count):
                value += "v%d," % i
                file.write(json.dumps({"c": 1, "op": "append", "k": "x", "v": "v%d," % i,
                                       "out": len(value), "t0": 2 * i, "t1": 2 * i + 1,
                                       "st": "ok"}) + "\n")
        return value

    def add(self, **fields):
        with open(self.path, "a") as file:
            file.write(json.dumps(dict({"c": 2, "k": "x", "st": "ok"}, **fields)) + "\n")

    def test_nothing_checked_is_no_pass(self):
        put = '{"c":1,"op":"put","k":"x","v":"1","t0":1,"t1":2,"st":"%s"}\n'
        invoked = "{:process 0, :type :invoke, :f :write, :value 1}\n"
        for text in ("", "\n", put % "fail", put % "unknown", invoked, invoked + invoked.replace("invoke", "fail")):
            with open(self.path, "w") as file:
                file.write(text)
            code, output, _ = raftcheck(self.path)
            self.assertEqual((code, output.partition(":")[0]), (2, "nothing to check"), text)

    def test_one_wrong_read_of_many_appends_is_what_is_named(self):
        value = self.appends(625)
        self.add(op="get", found=True, out=value, t0=2000, t1=2001)
        code, text, _ = raftcheck(self.path)
        self.assertEqual((code, text), (0, "linearizable\n"))
        lost = value.replace("v300,", "")
        self.add(op="get", found=True, out=lost, t0=2002, t1=2003)
        self.add(op="append", v="more", out=len(value) + 4, t0=2004, t1=2005)
        code, text, _ = raftcheck(self.path)
        self.assertEqual(code, 1, text)
        lines = text.strip().split("\n")
        self.assertEqual(lines[0], "not linearizable")
        self.assertLess(len(lines), 12, text)
        self.assertLess(max(len(line) for line in lines), 250, text)
        self.assertIn("\n  line 627 ", text)
        self.assertNotIn("\n  line 625 ", text)
        self.assertIn("that of line 627, the get of client 2 at 2002. Without it\n", text)
        self.assertIn("every order leaves \"v0,v1,v2,", text)
        same = len(os.path.commonprefix([value, lost]))
        self.assertIn("Both begin with the same %d bytes; then the key's continues with \"%s" %
                      (same, value[same:same + 24]), text)
        self.assertIn("and what was read continues with \"%s" % lost[same:same + 24], text)
        self.assertIn("627 of the key's operations are left out here.", text)

    def test_how_it_ends(self):
        self.appends(3)
        self.assertEqual(raftcheck(self.path)[0], 0)
        with open(self.path, "a") as file:
            file.write("{}\n")
        code, _, text = raftcheck(self.path)
        self.assertEqual(code, 65)
        self.assertIn(":4: ", text)
        self.assertEqual(raftcheck(self.path + ".none")[0], 66)
        self.assertEqual(raftcheck()[0], 64)
        code, text, _ = raftcheck("--help")
        self.assertEqual(code, 0)
        self.assertIn("nothing explains", " ".join(text.split()))

    def test_a_transaction_that_was_seen_in_halves(self):
        open(self.path, "w").close()
        for key in "x", "y":
            self.add(op="put", k=key, v="1", tx=5, t0=10, t1=90)
        self.add(op="get", k="x", found=True, out="1", t0=20, t1=30)
        code, text, _ = raftcheck(self.path)
        self.assertEqual((code, text), (0, "linearizable\n"))
        self.add(op="get", k="y", found=False, t0=40, t1=50)
        code, text, _ = raftcheck(self.path)
        self.assertEqual(code, 1, text)
        self.assertIn("but not all keys' together: 2 contradict each other\n", text)
        self.assertRegex(text, r'(?m)^  line 1 +client 2 +10 .. any time +\[=+> '
                               r'"x" put "1"; "y" put "1", or never$')
        self.assertRegex(text, r'(?m)^  line 3 +client 2 +20 .. 30 +\[=\] +"x" get: "1"$')
        self.assertRegex(text, r'(?m)^  line 4 +client 2 .* \[=\] +"y" get: nothing$')

    def pretend(self, *options):
        """Fills the file as raftstress's clients would."""
        subprocess.run([sys.executable, "-m", "mailraft.stress.pretend", *options, self.path], cwd="tools", check=True,
                       timeout=600)

    def test_a_long_history_and_one_stale_read_in_it(self):
        self.pretend("--operations", "20000", "--clients", "40", "--seed", "3")
        with open(self.path) as file:
            operations = [json.loads(line) for line in file]
        self.assertGreater(len({o["k"] for o in operations}), 20)
        self.assertEqual({o["st"] for o in operations}, {"ok", "unknown"})
        code, text, _ = raftcheck(self.path)
        self.assertEqual((code, text), (0, "linearizable\n"))
        key = next(o["k"] for o in operations if o["op"] == "set")
        last = max(o["t1"] for o in operations)
        self.add(op="put", k=key, v="new", t0=last + 1, t1=last + 2)
        self.add(op="get", k=key, out="old", t0=last + 3, t1=last + 4)
        code, text, _ = raftcheck(self.path)
        self.assertEqual(code, 1, text)
        self.assertIn("that of line %d, " % (len(operations) + 2), text)

    def test_memory_has_a_bound_as_a_whole(self):
        self.pretend("--operations", "60000")
        self.assertGreater(os.path.getsize(self.path), 5 << 20)
        for mib, said in (("2", "operations alone need more than 2 MiB"),
                          ("9", "before a key was checked")):
            done = subprocess.run([sys.executable, "-c", MEASURE, RAFTCHECK, "--max-memory", mib,
                                   self.path], stdout=subprocess.PIPE, text=True, timeout=600)
            text, kib, status = done.stdout.rsplit(maxsplit=2)
            self.assertEqual(status, "2", text)
            self.assertIn("gave up at the limit of memory", text)
            self.assertIn(said, text)
            if SLOW == 1:  # a sanitizer needs memory of its own
                self.assertLess(int(kib) / 1024, int(mib) + 16)
        self.assertEqual(raftcheck("--max-memory", "100", self.path)[0], 0)

    def test_says_how_far_it_is_on_a_terminal(self):
        open(self.path, "w").close()
        for i in range(24):  # appends in any order, and a read that fits none
            self.add(op="append", v=chr(97 + i), t0=0, t1=100)
        self.add(op="get", out="abcdefghijklmnopqrstuvxw", t0=200, t1=201)
        self.add(op="get", out="zz", t0=50, t1=51)
        self.add(op="put", v="z", t0=1, st="unknown")
        self.add(op="append", v="z", t0=1, st="unknown")
        terminal, other_end = pty.openpty()
        done = subprocess.run([RAFTCHECK, "--max-seconds", "2", self.path], stdout=subprocess.PIPE,
                              stderr=other_end, text=True, timeout=600)
        os.close(other_end)
        self.assertEqual(done.returncode, 2, done.stdout)
        self.assertIn("gave up at the limit of time on 1 of 1 keys", done.stdout)
        told = os.read(terminal, 1 << 16).decode()
        os.close(terminal)
        self.assertIn("\rraftcheck: 1 s: 0 of 28 operations checked", told)
        self.assertEqual(raftcheck("--max-seconds", "1", self.path)[2], "")


if __name__ == "__main__":
    unittest.main()
