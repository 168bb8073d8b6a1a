"""raftsim's command line: what it runs is what was asked for, and it says how far it is."""
import json
import os
import signal
import subprocess
import tempfile
import time
import unittest

import pytest

from cluster import BUILD, SLOW, TOP

pytestmark = pytest.mark.extended

RAFTSIM = os.path.join(BUILD, "raftsim")


def raftsim(*arguments):
    done = subprocess.run([RAFTSIM, *arguments], stdout=subprocess.PIPE, stderr=subprocess.PIPE,
                          text=True, timeout=600)
    return done.returncode, done.stdout, done.stderr


class Raftsim(unittest.TestCase):
    def test_all_designs_are_run_one_after_the_other(self):
        small = ("--design", "all", "--servers", "3", "--seconds", "1", "--load", "20")
        code, text, _ = raftsim("chaos", "--seeds", "1..2", *small)
        self.assertEqual(code, 0, text)
        for design in ("per-state", "dispatch", "step"):
            self.assertIn("%s:\n2 seeds, 0 failed" % design, text)
        code, text, _ = raftsim("replay", "--seed", "2", *small)
        self.assertEqual(code, 0, text)
        self.assertEqual(text.count("held: "), 3)

    def test_a_seed_that_exceeds_its_cpu_time_prints_its_replay_line(self):
        endless = ("--servers", "3", "--seconds", "100000", "--cpu-time", "50ms")
        line = "replay: raftsim replay --design per-state --servers 3 --seconds 100000 --load 100 --seed %d\n"
        code, text, _ = raftsim("chaos", "--seeds", "2..3", "--keep-going", *endless)
        self.assertEqual(code, 1, text)
        self.assertIn("2 x CPU time (first: seed 2)", text)
        self.assertIn(line % 2, text)
        self.assertIn(line % 3, text)
        code, text, _ = raftsim("replay", "--seed", "3", *endless)
        self.assertEqual(code, 1, text)
        self.assertIn("FAILED  CPU time\n", text)
        self.assertIn(line % 3, text)

    def test_options_without_a_use_are_refused(self):
        path = os.path.join("/nowhere", "trace")
        for arguments, says in ((("chaos", "--trace", path), "raftsim replay --seed N"),
                                (("chaos", "--story"), "raftsim replay --seed N"),
                                (("differ", "--design", "step"), "does not accept --design"),
                                (("chaos", "--cpu-time", "0s"), "expected a time above zero"),
                                (("replay", "--jobs", "2"), "does not accept --jobs"),
                                (("replay", "--seeds", "1..2"), "raftsim chaos runs many"),
                                (("play", "--without", "1", "x.scn"), "does not accept --without")):
            code, _, text = raftsim(*arguments)
            self.assertEqual(code, 64, text)
            self.assertIn(says, text)
            self.assertIn("raftsim %s --help" % arguments[0], text)

    def why(self, scenario, *words):
        """Whether something is wrong, and what is said."""
        file = os.path.join(TOP, "test", "scenarios", scenario + ".scn")
        code, text, told = raftsim("why", file, *words)
        self.assertIn(code, (0, 69), told)
        return code != 0, text

    def test_why_tells_the_figures_of_the_paper(self):
        """Figure 7: (c) refuses its vote. Figure 8 (c): a majority has entry 3, and it is not committed."""
        wrong, text = self.why("16-figure-7", "why", "did", "server 4 not vote for server 1?")
        self.assertTrue(wrong)
        self.assertRegex(text, r"server 4: asked by server 1 .* it replied no: server 1's log is behind .*§5.4.1")
        self.assertFalse(self.why("16-figure-7", "vote", "3", "1")[0])
        wrong, text = self.why("17-figure-8", "--at", "618ms", "why is index 3 not committed")
        self.assertTrue(wrong)
        self.assertRegex(text, r"entry 3 is on the disks of 3 of 5 voters, .*leader's term.*§5.4.2")

    def test_why_tells_from_the_trace_what_servers_have_forgotten(self):
        for scenario, question, says in (
                ("17-figure-8", "why did server 2 not vote for server 5 in term 3?", "no: server 5's log is behind .*§5.4.1"),
                ("17-figure-8", "vote 3 5", "term 5, .* yes.*\n.*term 4, it replied no: .* in this term, for server 1"),
                ("17-figure-8", "vote 1 5 in term 3", "server 1: server 5 asked .* has not reached it"),
                ("17-figure-8", "vote 1 2 in term 3", "server 2: it did not ask server 1"),
                ("17-figure-8", "leader in term 3", "server 5: it won .*\n.*ended: it lost power"),
                ("17-figure-8", "index 3", "server 1: it created an entry 3 in term 2, but server 5 won term 3"),
                ("17-figure-8", "leader in term 9", "unknown: "),
                ("09-split-votes", "why was there no leader in term 2", "no winner.*(\n.*collected 1 vote.*){5}")):
            for design in ("per-state", "dispatch", "step"):
                self.assertRegex(self.why(scenario, "--seed", "1", "--design", design, question)[1], says)

    def test_why_tells_of_lost_votes_and_late_requests(self):
        with tempfile.NamedTemporaryFile("w", suffix=".scn") as scenario:
            scenario.write("cluster 5\ntimers off\nrun 50ms\nhold 2 -> 1 vote-reply\nhold 1 -> 3 vote\nelect 1\n"
                           "run 200ms\nelect 4\nrun 200ms\nheal\nrun 50ms\ntimeout 5\nrun 50ms\nrestart 2\nrun 50ms\n")
            scenario.flush()
            for question, says in (("vote 2 1 in term 2", "the vote of server 2 has not reached it"),
                                   ("vote 3 1 in term 2", "no: its term is not newer"),
                                   ("leader in term 4", "no candidate got past the pre-vote.*\n.*leader is active"),
                                   ("vote 2 5", "pre-vote in term 4, it replied no: the current leader is active")):
                self.assertRegex(raftsim("why", scenario.name, question)[1], says)

    def test_traces_keep_the_released_reasons(self):
        """Programs match `why`, and pages show `reason`."""
        with tempfile.NamedTemporaryFile("w", suffix=".scn") as scenario, tempfile.NamedTemporaryFile("r") as trace:
            scenario.write("until expect leader one within 5s\nrun 50ms\ntimeout followers\nrun 50ms\n")
            scenario.flush()
            code, text, told = raftsim("play", scenario.name, "--trace", trace.name)
            self.assertEqual(code, 0, text + told)
            with open(trace.name) as lines:
                written = lines.read()
        self.assertIn('"why":"no leader was heard","reason":"no heartbeat from a leader"', written)
        self.assertIn('"why":"a leader is heard","reason":"the current leader is active"', written)
        self.assertIn('"why":"a quorum voted for it"}', written)

    def test_why_is_never_without_an_answer(self):
        """A headline alone ("no leader") is none."""
        for scenario in ("12-fail-over", "42-isolate-leader-then-follower", "45-bridge", "53-swizzle",
                         "63-disk-full", "65-stalled-leader", "67-wiped-voter-of-three"):
            for time_ms in (300, 2205, 4000):
                _, text = self.why(scenario, "--at", "%dms" % time_ms, "--json")
                answer = json.loads(text)
                heads = {"no-leader", "no-quorum", "not-followed", "not-writable"}
                found = [row["reason"] for row in answer["reasons"]]
                self.assertTrue(set(found) - heads, "%s at %d ms: %s" % (scenario, time_ms, found))

    def test_why_repeats_a_run_of_chaos(self):
        small = ("why", "--seed", "3", "--servers", "3", "--seconds", "3")
        code, text, told = raftsim(*small)
        self.assertEqual(code, 0, text + told)
        self.assertIn("the cluster is healthy", text)
        texts = [raftsim(*small, "--at", "%dms" % at)[1] for at in range(500, 3500, 500)]
        self.assertTrue([text for text in texts if "the cluster is healthy" not in text], texts)

    def test_why_names_what_was_broken(self):
        with tempfile.NamedTemporaryFile("w", suffix=".scn") as scenario:
            scenario.write("cluster 3\nuntil expect leader one within 5s\nkill leader\n"
                           "expect leader one\n")
            scenario.flush()
            code, text, told = raftsim("why", "--design", "dispatch", scenario.name)
        self.assertEqual(code, 69, told)
        self.assertRegex(text, "this failed: expectation: .*expect leader one")
        self.assertIn("it was killed", text)
        self.assertIn("unknown: no broken rule", text)
        self.assertRegex(text, "it last became the leader, in term 2: .*§5.2")

    @staticmethod
    def why_of(text, *words):
        with tempfile.NamedTemporaryFile("w", suffix=".scn") as scenario:
            scenario.write(text)
            scenario.flush()
            return raftsim("why", scenario.name, *words)[:2]

    def test_why_remarks_on_slowness_while_it_lasts(self):
        for fault, says in (("disk 2 slow=30ms\nrun 2s", r"server 2: its syncs took 3\dms"),
                            ("delay 1 -> 3 40ms\nrun 2s", r"server 3: round trips .* up to 4\dms"),
                            ("reset 1 - 2\nrun 1s", "server 2: a connection from server 1 closed")):
            for design in ("per-state", "dispatch", "step"):
                scenario = "design %s\nlatency 1ms\nelect 1\nload 100/s for 9s\nrun 1s\n%s\n" % (design, fault)
                code, text = self.why_of(scenario)
                self.assertEqual(code, 0, text)
                self.assertRegex(text, says + "(.*\n)+the cluster is healthy")
                self.assertNotRegex(self.why_of(scenario + "heal\ndisk 2 heal\nrun 4s\n")[1], r"server \d:")

    def test_why_runs_the_final_checks(self):
        """The old leader's clock all but stops, so it trusts its lease for too long and serves a stale read."""
        code, text = self.why_of("option read-lease 100ms\nelect 1\nset k old\nget k via 1\nget k via 1\n"
                                 "clock 1 rate 0.01\nisolate 1\nrun 1s\nset k new via 2\nget k via 1\n")
        self.assertEqual(code, 69, text)
        self.assertIn("this failed: linearizability", text)
        self.assertNotIn("unknown", text)

    def test_predictions_are_a_table_and_json(self):
        with tempfile.TemporaryDirectory() as directory:
            costs, result = os.path.join(directory, "costs"), os.path.join(directory, "json")
            with open(costs, "w") as file:
                file.write("port-command 1ms\n")
            code, text, _ = raftsim("predict", "--clients", "1,8", "--round-trip", "2ms,30ms", "--sync", "1ms",
                                    "--duration", "200ms", "--costs", costs, "--json", result)
            self.assertEqual(code, 0, text)
            with open(result) as file:
                rows = json.load(file)
        self.assertEqual([(row["round-trip-ms"], row["clients"]) for row in rows], [(2, 1), (2, 8), (30, 1), (30, 8)])
        self.assertEqual(text.count("\n"), 2 + len(rows))
        for row in rows:  # a command takes the port's thread a millisecond, then a sync and a round trip
            self.assertGreater(row["p50"], 1 + 1 + row["round-trip-ms"])
            self.assertLess(row["rate"], 1010)
        for wrong in (("--clients", "0"), ("--round-trip", "5"), ("--design", "all")):
            self.assertEqual(raftsim("predict", *wrong)[0], 64)
        self.assertEqual(raftsim("predict", "--costs", "/nowhere")[0], 66)

    def test_explore_states_what_it_has_covered(self):
        code, text, _ = raftsim("explore", "--start", "1,grown", "--depth", "1", "-j", "2", "--time", "9m")
        self.assertEqual(code, 0, text)
        self.assertRegex(text, r"(?m)^grown +\d+ +\d+ +0 +1 +1$")
        self.assertNotRegex(text, r"(?m)^5 ")
        self.assertRegex(text, r"wipe [1-9]")
        self.assertIn("This is no proof", text)

    def test_explore_stops_when_its_time_is_over(self):
        code, text, _ = raftsim("explore", "--start", "3", "--time", "300ms")
        self.assertEqual(code, 0, text)
        self.assertRegex(text, r"(?m)^3 +\d+ +\d+ +[1-9]")

    def test_explore_can_count_cpu_time(self):
        code, text, _ = raftsim("explore", "--start", "3", "--cpu", "--time", "500ms")
        self.assertEqual(code, 0, text)
        self.assertGreaterEqual(float(text.rpartition("(")[2].split()[0]), 0.5)

    def test_explore_refuses_bad_options(self):
        for wrong in (("--start", "3,4"), ("--start", ""), ("--time", "5"), ("--depth", "33"), ("--jobs", "0"),
                      ("--design", "all"), ("--seed", "1..2"), ("--output", "/nowhere/failure.scn")):
            code, _, text = raftsim("explore", *wrong)
            self.assertEqual(code, 64, wrong)
            self.assertIn(" ".join(wrong), text)

    def test_several_stories_have_titles(self):
        file = os.path.join("test", "scenarios", "01-first-leader.scn")
        code, text, _ = raftsim("play", "--story", "--design", "step", "--seeds", "1..3", file)
        self.assertEqual(code, 0, text)
        titles = [line for line in text.split("\n") if line.startswith("====")]
        self.assertEqual(titles, ["==== %s, design step, seed %d ====" % (file, seed)
                                  for seed in (1, 2, 3)])
        code, text, _ = raftsim("play", "--story", "--design", "step", "--seed", "1", file)
        self.assertEqual(code, 0, text)
        self.assertNotIn("====", text)

    def test_who_interrupts_is_told_how_far_it_came(self):
        for number in (signal.SIGINT, signal.SIGTERM):
            with subprocess.Popen([RAFTSIM, "chaos", "--servers", "3", "--seeds", "1..1000000",
                                   "--seconds", "1", "-j", "2", "-k", "--no-shrink"], stdout=subprocess.PIPE,
                                  stderr=subprocess.PIPE, text=True) as running:
                if number == signal.SIGINT:  # after ten seconds the first word of how far it is
                    self.assertRegex(running.stderr.readline(),
                                     r"^[0-9]+ of 1000000 seeds, [0-9]+ failed")
                else:
                    time.sleep(1)
                running.send_signal(number)
                text, _ = running.communicate(timeout=120)
            self.assertRegex(text, r"(?m)^interrupted: [0-9]+ of 1000000 seeds, [0-9]+ failed")
            self.assertEqual(running.returncode, 130 if ", 0 failed" in text else 1)


@unittest.skipIf(SLOW > 1, "machines do not bring a sanitizer")
class Machine(unittest.TestCase):
    """Somebody's own machine: tools/examples/library/accounts.c as it is, and with mistakes."""
    CHAOS = ("chaos", "--servers", "3", "--seconds", "5", "--seeds", "1..3", "--no-shrink")

    def setUp(self):
        directory = tempfile.TemporaryDirectory()
        self.addCleanup(directory.cleanup)
        self.directory = directory.name

    def build(self, *changes):
        """Its path. Changes are pairs: what stands in the example, and what instead."""
        with open(os.path.join(TOP, "tools", "examples", "library", "accounts.c")) as file:
            text = file.read()
        for old, new in changes:
            self.assertIn(old, text)
            text = text.replace(old, new, 1)
        place = tempfile.mkdtemp(dir=self.directory)
        source, output = (os.path.join(place, "accounts." + end) for end in ("c", "so"))
        with open(source, "w") as file:
            file.write(text)
        subprocess.run(["gcc", "-Wall", "-Wextra", "-Werror", "-shared", "-fPIC", source, "-o", output,
                        "-I", os.path.join(TOP, "server", "include")], check=True)
        return output

    def fails(self, words, *changes):
        """Returns what else it said."""
        code, text, told = raftsim(*self.CHAOS, "--machine", self.build(*changes))
        self.assertEqual(code, 1, text + told)
        self.assertIn(words, text)
        self.assertRegex(text, "(?m)^ *replay: .*--machine .*accounts.so")
        return told

    def test_one_that_is_right_holds_in_every_design(self):
        machine = self.build()
        code, text, told = raftsim(*self.CHAOS, "--design", "all", "--machine", machine)
        self.assertEqual(code, 0, text + told)
        self.assertEqual(text.count("3 seeds, 0 failed"), 3)
        self.assertIn("9 run twice, in two processes, with the same replies", text)
        self.assertNotIn("imports", told)
        self.assertNotIn("NOT TESTED", text)

    def test_the_verdict_says_that_sync_and_reopen_were_not_called(self):
        machine = self.build(("= restore};", "= restore, .sync = (void *)abort, .reopen = (void *)abort};"))
        code, text, told = raftsim(*self.CHAOS, "--machine", machine)
        self.assertEqual(code, 0, text + told)
        self.assertRegex(text.splitlines()[-1], "^NOT TESTED: .*sync and reopen")

    def test_a_command_that_all_servers_refuse_is_found(self):
        self.fails("no command stops every server",
                   ("    say(answer, *from);", '    entry->refuse(entry, "no");\n    say(answer, *from);'))

    def test_who_asks_the_clock_is_warned_and_found(self):
        told = self.fails("deterministic replies",
                          ("#include <stdlib.h>", "#include <stdlib.h>\n#include <time.h>"),
                          ("    say(answer, *from);", "    struct timespec now;\n"
                           "    clock_gettime(CLOCK_REALTIME, &now);\n    say(answer, now.tv_nsec);"))
        self.assertRegex(told, "accounts.so imports clock_gettime: ")

    def test_what_restore_forgets_is_found(self):
        self.fails("snapshots restore the saved state",
                   ("sizeof(struct accounts)) == sizeof(struct accounts);",
                    "sizeof(struct accounts)) == sizeof(struct accounts) &&\n"
                    "           memset(state, 0, sizeof(struct accounts)) == state;"))

    def test_what_differs_between_processes_alone_is_found(self):
        """All servers of a process see the same address; and the next process has another."""
        self.fails("the state machine replied differently when rerun",
                   ("    say(answer, *from);", "    say(answer, (int64_t)(intptr_t)&machine);"),
                   ("static void transfer(", "static const struct mailraft_machine machine;\n"
                    "static void transfer("))

    def test_a_scenario_says_what_clients_do(self):
        path = os.path.join(self.directory, "mine.scn")
        with open(path, "w") as file:
            file.write("cluster 3\nuntil expect leader one within 5s\ndo nothing\n"
                       "expect answer \"unknown command \"\nexpect value 3 0\nexpect value 3 0 on 2\n"
                       "load 100/s for 2s\nrun 1s\ncrash leader\nrun 2s\nrestart all\nrun 3s\n")
        code, text, told = raftsim("play", "--machine", self.build(), path)
        self.assertEqual(code, 0, text + told)
        code, text, _ = raftsim("play", path)
        self.assertEqual(code, 1, text)
        self.assertIn("raftsim play --machine has another machine execute it", text)

    def test_what_is_no_machine_is_refused(self):
        for path, says in (("/nowhere/x.so", "cannot be read"), (__file__, "is not a shared object"),
                           (self.build(("mailraft_machine(void)", "another(void);\n"
                                        "const struct mailraft_machine *another(void)")),
                            "has no function mailraft_machine()"),
                           (self.build((".size = sizeof(machine),", "")), "has no size")):
            code, _, text = raftsim("chaos", "--machine", path)
            self.assertNotIn(code, (0, 1))
            self.assertIn(says, text)


if __name__ == "__main__":
    unittest.main()
