"""raftcompare: the report is whole, measurements are kept, and what is missing is noticed."""
import html.parser
import os
import re
import shutil
import subprocess
import sys

import pytest

from cluster import BUILD, TOP, Case, run

pytestmark = pytest.mark.nightly

RAFTCOMPARE = os.path.join(TOP, "tools", "raftcompare")
VOID = {"meta", "br", "link", "img"}


class Page(html.parser.HTMLParser):
    """Which anchors a page has and uses, what it loads, and whether its elements are closed."""

    def __init__(self, text):
        super().__init__()
        self.ids = []
        self.links = []
        self.loaded = []
        self.open = []
        self.faults = []
        self.feed(text)
        self.close()

    def handle_starttag(self, tag, attributes):
        attributes = dict(attributes)
        if tag not in VOID:
            self.open.append(tag)
        if "id" in attributes:
            self.ids.append(attributes["id"])
        if "href" in attributes:
            self.links.append(attributes["href"])
        if "src" in attributes:
            self.loaded.append(attributes["src"])

    def handle_endtag(self, tag):
        if not self.open or self.open.pop() != tag:
            self.faults.append("</%s> at %s" % (tag, self.getpos()))


DESIGNS = ["per-state", "dispatch", "step"]


class Compare(Case):
    def test_report_is_whole(self):
        out = os.path.join(self.directory, "out")
        code, text = run(sys.executable, RAFTCOMPARE, "--no-measure", "--build", BUILD, "--out", out)
        self.assertEqual(code, 0, text)
        with open(os.path.join(out, "report.html"), encoding="utf-8") as report:
            page = Page(report.read())
        self.assertEqual((page.faults, page.open, page.loaded), ([], [], []))
        self.assertEqual(len(page.ids), len(set(page.ids)))
        self.assertGreater(len(page.links), 100)
        self.assertIn("timeline.html", os.listdir(out))
        for link in set(page.links) - {"timeline.html"}:
            self.assertEqual(link[0], "#", "the page needs no other")
            self.assertIn(link[1:], page.ids)
        with open(os.path.join(out, "report.md"), encoding="utf-8") as report:
            text = report.read()
        pictures = re.findall(r"\]\(([\w-]+\.svg)\)", text)
        self.assertEqual(pictures[-4:], ["control-flow-of-%s.svg" % design for design in DESIGNS + ["dispatch-mailbox"]])
        self.assertLessEqual(set(pictures), set(os.listdir(out)))
        self.assertIn("| places that check a message's term | 3<br>", text)
        self.assertRegex(text, r"places that set the election timer [^\n]*`follower_run`")
        self.assertEqual(re.search(r"\n## (.*)", text)[1], "Conclusions")
        self.assertNotIn("all held", text)
        for header in re.findall(r"(.*)\n\|---", text):
            self.assertIn("dispatch-mailbox", header)
        # The conclusions say in words what these numbers must bear out.
        loops, handler, threaded = map(int, re.search(r"Lines of control flow" + r" \| (\d+)" * 3, text).groups())
        self.assertLess(abs(loops - handler), min(loops / 10, threaded - handler))
        leader = text.partition("### As a leader")[2]
        self.assertRegex(leader, r"\| AppendEntries \|( [^|]*→ stopped[^|]*\|){3}")
        self.assertRegex(leader, r"\| a newer term \|( `adopt_term`[^|]*→ follower[^|]*\|){3}")
        self.assertRegex(text, r"\| AppendEntries \|( `append_entries`[^|]*resets the election timer[^|]*\|){3}")
        for design in DESIGNS:
            self.assertIn("\n### %s\n" % design, text)
        for path, line in re.findall(r"\(\.\./\.\./([^)#]+)#L(\d+)\)", text):
            with open(os.path.join(TOP, path)) as source:
                self.assertLessEqual(int(line), len(source.readlines()))

    def measure_until(self, sign):
        """Ends raftcompare when it prints the sign. Returns all it has printed."""
        words = [sys.executable, RAFTCOMPARE, "--build", self.directory, "--out", os.path.join(self.directory, "out"),
                 "--seconds", "0.1"]
        with subprocess.Popen(words, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
            text = ""
            for line in process.stdout:
                text += line
                if sign in line:
                    process.terminate()
        self.assertEqual(process.returncode, 75, text)
        return text

    def test_measurements_survive_failures_and_a_signal(self):
        for name in ("raftd", "raftctl", "raftsim"):
            os.symlink(os.path.join(BUILD, name), os.path.join(self.directory, name))
        # A benchmark that fails three times, and so costs the first measurement.
        with open(os.path.join(self.directory, "load"), "w") as file:
            file.write('#!/bin/sh\necho >>"$0.calls"\n[ "$(wc -l <"$0.calls")" -gt 3 ] || { echo TIMEOUT; exit 1; }\n'
                       'exec %s "$@"\n' % os.path.join(BUILD, "load"))
        os.chmod(file.name, 0o755)
        self.assertIn("attempt 3 of 3 failed", self.measure_until("[3/"))
        with open(os.path.join(self.directory, "out", "report.md"), encoding="utf-8") as report:
            self.assertRegex(report.read(), r"\| writes per second, 1 client \| not measured \| \d+ \|")
        text = self.measure_until("[2/")
        self.assertIn("run 1: per-state, 1 client", text)
        self.assertNotIn("run 1: dispatch, 1 client", text)

    def test_lost_hand_off_is_noticed(self):
        code, text = self.copy_with("server/mail/mailbox.c", "condition_signal(&mailbox->arrived)", "nothing()")
        self.assertEqual(code, 1, text)
        self.assertIn("control flow of per-state: the thread clients does not signal mailbox->arrived", text)

    def test_reply_before_the_sync_is_not_drawn(self):
        code, text = self.copy_with("server/replica/flush.c", "if (in_background) {", "{")
        self.assertEqual(code, 1, text)
        self.assertIn("per-state: the thread server sends its replies before it syncs", text)

    def test_stale_slide_is_noticed(self):
        code, text = self.copy_with("server/step/candidate.c", "void candidate_step", "void  candidate_step")
        self.assertEqual(code, 1, text)
        self.assertIn("lecture.md: server/step/candidate.c has no line with", text)

    def test_slides_are_the_real_files(self):
        code, text = run(sys.executable, RAFTCOMPARE, "--slides")
        self.assertEqual(code, 0, text)
        self.assertEqual(re.findall(r"^==== (.*)", text, re.M), DESIGNS)
        paths = re.findall(r"^server/.*", text, re.M)
        self.assertEqual([os.path.basename(path) for path in paths[:4]],
                         ["follower.c", "candidate.c", "leader.c", "handler.c"])
        for path in paths:
            with open(os.path.join(TOP, path), encoding="utf-8") as file:
                self.assertIn(file.read(), text)

    def test_long_loop_and_missing_tag_are_noticed(self):
        code, text = self.copy_with("server/per_state/candidate.c", "[Candidates 4, §5.2]", "\n" * 50)
        self.assertEqual(code, 1, text)
        self.assertIn("candidate.c has more than 100 lines", text)
        self.assertIn("candidate.c lacks the tag of Candidates 4", text)

    def copy_with(self, path, before, after):
        """A copy of the sources in which one file says something else."""
        top = os.path.join(self.directory, "top")
        shutil.copytree(os.path.join(TOP, "server"), os.path.join(top, "server"))
        place = os.path.join(top, path)
        with open(place) as source:
            text = source.read()
        self.assertIn(before, text)
        with open(place, "w") as source:
            source.write(text.replace(before, after))
        return run(sys.executable, RAFTCOMPARE, "--check", "--sources", top)

    def test_rule_without_call_is_noticed(self):
        code, text = self.copy_with("server/dispatch/handler.c", "append_entries(", "take_nothing(")
        self.assertEqual(code, 1, text)
        self.assertIn("AppendEntries 3: no call site in the design dispatch", text)
        self.assertNotIn("design per-state", text)

    def test_state_without_handler_is_noticed(self):
        code, text = self.copy_with("server/per_state/leader.c", "case INPUT_APPEND_ENTRIES:", "case 0:")
        self.assertEqual(code, 1, text)
        self.assertIn("no switch on the input for the state RAFT_LEADER", text)

    def test_line_that_prose_speaks_of_is_missed(self):
        code, text = self.copy_with("server/dispatch/transitions.c", "void end_state", "void finish")
        self.assertEqual(code, 1, text)
        self.assertIn("no line of server/dispatch/transitions.c fits", text)
