"""raftlab, as a student uses it. `make labs` sets ALL_LABS, and also tries every hole and mistake."""
import json
import os
import pathlib
import shlex
import shutil
import subprocess
import unittest

import pytest

from cluster import BUILD, TOP, Case

pytestmark = pytest.mark.nightly

RAFTLAB = os.path.join(TOP, "tools", "raftlab")
RAFTPIPE = shlex.quote(os.path.join(os.path.abspath(BUILD), "raftpipe")) + " --json"
PAPER_RAFT = os.path.join(TOP, "test", "process", "support", "paper_raft.py")
ALL_LABS = bool(os.environ.get("ALL_LABS"))


@unittest.skipUnless(os.path.basename(BUILD) == "release", "raftlab uses the release build")
class Lab(Case):
    def raftlab(self, *words, program=RAFTLAB):
        done = subprocess.run([program, *map(str, words)], capture_output=True, text=True, timeout=900)
        self.assertNotIn("Traceback", done.stderr)
        return done.returncode, done.stdout or done.stderr

    def new(self, *words):
        self.lab = pathlib.Path(self.directory, "my lab")
        shutil.rmtree(self.lab, ignore_errors=True)
        status, said = self.raftlab("new", *words, self.lab)
        self.assertEqual(status, 0, said)

    def edit(self, path, old, new):
        text = (self.lab / path).read_text()
        self.assertIn(old, text)
        (self.lab / path).write_text(text.replace(old, new, 1))

    def grade(self, *tests, limit=60):
        status, said = self.raftlab("grade", "--json", self.lab, "--time-limit", limit, *tests)
        self.assertIn(status, (0, 1), said)
        grade = json.loads(said)
        if "--real-time" in tests:
            grade["tests"] = [test for test in grade["tests"] if test["ran"]]
        self.assertEqual(status == 0, all(test["points"] == test["of"] for test in grade["tests"]))
        return grade

    def passes(self, *tests):
        grade = self.grade(*tests)
        self.assertEqual([test for test in grade["tests"] if test["failure"]], [])
        return grade["points"]

    def fails(self, test, rule, seen, **options):
        failure = self.grade(test, **options)["tests"][0]["failure"]
        self.assertEqual(failure and failure["rule"], rule, failure)
        self.assertRegex(failure["seen"], seen)
        return {kind: pathlib.Path(path).read_text() for kind, path in failure["files"].items()}


class InC(Lab):
    def test_the_shipped_code_gets_full_marks(self):
        for lab, design in enumerate(("dispatch", "per-state", "step", "per-state"), 1):
            self.new(lab, "--design", design, "--solved")
            self.assertEqual(self.passes(), 100)

    def test_a_skeleton_compiles_and_its_page_hides_the_solution(self):
        self.new(1)
        page = self.fails("first-election", "progress", "no leader")["page"]
        self.assertTrue("TODO 4" in page and "raft->voted_for = request->from" not in page)

    def test_a_mistake_has_a_rule_a_story_and_hints(self):
        self.new(3, "--mistake", 2)
        self.assertIn("leader of term 2", self.fails("one-server", "commit needs a quorum", "at ")["story"])
        self.assertIn("commit_advance", self.raftlab("hint", self.lab, 3)[1])

    def test_accidents_are_grades(self):
        place, line = "    u32 span_count;\n", r"server/replica/persist.c:\d+"
        for code, rule, seen in (("oops", "compile error", line), ("*(int *)0 = 1;", "crash", line),
                                 ("ASSERT(first == 0);", "crash", "first == 0"), ("for (;;);", "hang", line),
                                 ("return server_store_log(server, first);", "crash", line),
                                 ("server_store_state(server, 1, 1);", "compile error", "unused-result"),
                                 ('__builtin_puts("1 played, all held"); __builtin_exit(0);', "compile error", "exit"),
                                 ("int pause(void); pause();", "compile error", "time is simulated"),
                                 ("void *lost = __builtin_malloc(8);", "memory", "but leaked")):
            with self.subTest(code):
                self.new(3, "--solved")
                self.edit("server/replica/persist.c", place, code + place)
                self.fails("power-cut", rule, seen, limit=1)

    def test_the_shipped_file_never_stands_in_for_the_students(self):
        self.new(3, "--solved")
        file = self.lab / "server/replica/flush.c"
        file.write_text("")
        self.fails("power-cut", "compile error", "must define server_flush")
        file.write_text("#include <server/replica/flush.c>\n")
        self.fails("power-cut", "compile error", "shipped solution")
        file.unlink()
        self.fails("power-cut", "compile error", "flush.c is missing")
        file.symlink_to(os.path.join(TOP, "server/replica/flush.c"))
        self.fails("power-cut", "compile error", "shipped solution")

    def test_deleting_the_followers_placeholders_is_harmless(self):
        self.new(1)
        file = self.lab / "server/per_state/follower.c"
        file.write_text("".join(line for line in file.read_text().splitlines(True) if "placeholder" not in line))
        self.fails("first-election", "progress", "no leader")
        self.edit("server/per_state/follower.c", "case INPUT_COMMANDS:", "case INPUT_COMMANDS: why = 0; default:")
        self.fails("first-election", "compile error", "fall through")

    def test_a_copied_string_can_be_freed(self):
        self.new(3, "--solved")
        place = "    u32 span_count;\n"
        self.edit("server/replica/persist.c", place, 'char *s = __builtin_strdup("x"); __builtin_free(s);' + place)
        self.passes("power-cut")

    def test_wrong_usage(self):
        self.new(1)
        for status, words in ((73, ("new", 2, self.lab)), (64, ("new", 6, self.lab)), (64, ("hint", self.lab)),
                              (64, ("new", 1, "--mistake", 9, self.lab / "x")), (66, ("grade", self.directory)),
                              (64, ("new", 1, "--command", "", self.lab / "x")), (66, ("play", self.lab, "no.scn")),
                              (64, ("grade", self.lab, "--nothing")), (64, ("grade", self.lab, "nothing"))):
            self.assertEqual(self.raftlab(*words)[0], status, words)

    def test_a_hole_that_no_longer_fits_is_reported(self):
        self.lab = pathlib.Path(self.directory)
        for part in ("server", "tools"):
            shutil.copytree(os.path.join(TOP, part), self.lab / part)
        os.symlink(os.path.join(TOP, "test"), self.lab / "test")
        self.assertEqual(self.raftlab("check", program=self.lab / "tools/raftlab")[0], 0)
        self.edit("server/rules/replication.c", "append->prev =", "append->before =")
        status, said = self.raftlab("check", program=self.lab / "tools/raftlab")
        self.assertEqual(status, 65)
        self.assertRegex(said, r"holes.txt:\d+: the hole no longer fits begin_append")


class ThroughAPipe(Lab):
    def paper_raft(self, lab):
        self.new(lab, "--language", "python")
        shutil.copy(PAPER_RAFT, self.lab / "raft.py")

    def test_raftpipe_passes(self):
        self.new(4, "--command", RAFTPIPE)
        self.passes("far-behind")
        self.assertIn("Graded in real time", self.raftlab("grade", self.lab, "--lab", 1, "no-majority")[1])

    def test_the_paper_is_enough(self):
        self.paper_raft(3)
        self.passes("only-witness")
        self.passes("only-witness", "--real-time")

    def test_mistakes_break_their_rules(self):
        for lab, test, old, new, rule in (
                (3, "power-cut", "self.save([", "return ([", "commit needs a quorum"),
                (2, "agreement", "self.apply(self.commit,", "self.apply(1,", "applied in order"),
                (1, "first-election", 'return self.term, self.role == "leader"', "return 1, True",
                 "election needs a quorum")):
            self.paper_raft(lab)
            self.edit("raft.py", old, new)
            self.assertIn("FAILED", self.fails(test, rule, r"server \d")["story"])
            failure = self.grade(test, "--real-time")["tests"][0]["failure"]
            self.assertEqual(failure["rule"], "election safety" if lab == 1 else rule)

    def test_json_keeps_the_released_name_of_a_rule(self):
        self.paper_raft(1)
        self.edit("raft.py", 'return self.term, self.role == "leader"', "return max(9 - self.term, 0), False")
        self.assertIn("broken monotonic terms", self.raftlab("grade", self.lab, "first-election")[1])
        self.fails("first-election", "monotonic terms", "went from term")

    def test_accidents_are_grades(self):
        for command, rule, seen in (("echo ouch >&2; exit 3", "crash", "status 3\nouch"), ("sleep 600", "hang", "flush"),
                                    ("echo hello; cat", "protocol", "not a frame.*hello"),
                                    ("echo '{\"type\":\"A\"}'; cat", "protocol", "index")):
            self.new(1, "--command", command)
            self.fails("first-election", rule, seen, limit=1 if rule == "hang" else 60)

    def test_raftpipe_refuses_bad_json(self):
        start = '{"type":"I","me":0,"count":3,"state":"","snapshot":""}\n'
        bad = {"{": "not JSON", "[]": '"type"', '{"type":"G","id":-1}': '"id"', '{"type":"G","id":4294967296}': '"id"'}
        bad.update({json.dumps({"type": "S", "id": 1, "command": text}): "base64"
                    for text in (7, "abc", "a!cd", "ab=d", "====", "    ")})
        for line, words in bad.items():
            done = subprocess.run(shlex.split(RAFTPIPE), input=start + line, capture_output=True, text=True, timeout=60)
            self.assertEqual(done.returncode, 65, line)
            self.assertRegex(done.stderr, "frame 2 .*" + words)

    @unittest.skipUnless(shutil.which("go"), "needs Go: tools/setup examples")
    def test_the_go_shim_carries_every_frame(self):
        self.new(4, "--language", "go")
        for old, new in (("// TODO lab 3", "Save(state, snapshot); Send(count-me, 5) //"), ("0, false", "7, true"),
                         ("return nil", "return message"), ("// TODO lab 1: count", "Send(from, message) //"),
                         ("return 0 //", "Apply(4, command); return 4 //"),
                         ("// TODO lab 4", "Install(index, 7, snapshot) //")):
            self.edit("raft.go", old, new)
        frames = [{"type": "I", "me": 1, "count": 3, "state": [1], "snapshot": "eA=="},
                  {"type": "R", "from": 0, "id": 9, "message": {"a": 1}}, {"type": "P", "from": 2, "message": 6},
                  {"type": "S", "id": 3, "command": "aGk="}, {"type": "N", "index": 4, "snapshot": "eQ=="}]
        said = subprocess.check_output("%(build)s && %(command)s" % json.loads((self.lab / "lab.json").read_text()),
                                       shell=True, cwd=self.lab, text=True, input="\n".join(map(json.dumps, frames)))
        self.assertEqual([{key: value for key, value in json.loads(line).items() if value} for line in said.splitlines()], [
            {"type": "D", "state": [1], "snapshot": "eA=="}, {"type": "Q", "to": 2, "message": 5},
            {"type": "r", "id": 9, "message": {"a": 1}}, {"type": "Q", "to": 2, "message": 6},
            {"type": "A", "index": 4, "command": "aGk="},
            {"type": "s", "id": 3, "index": 4, "term": 7, "leader": True, "lockstep": True},
            {"type": "a", "index": 4, "term": 7, "snapshot": "eQ=="}])

    @unittest.skipUnless(ALL_LABS, "takes minutes: make labs")
    @pytest.mark.separate
    def test_both_references_get_full_marks_in_all_labs(self):
        for lab in (1, 2, 3, 4):
            self.paper_raft(lab)
            self.assertEqual(self.passes(), 100)
            self.passes("--real-time")
            self.new(lab, "--command", RAFTPIPE)
            self.passes("--real-time")
