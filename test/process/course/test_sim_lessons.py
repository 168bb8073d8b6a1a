"""The live page's tours and mistakes, and its two designs side by side."""
import itertools
import json
import random
import re
from pathlib import Path

import pytest

from cluster import BUILD, TOP, run
from live_page import DESIGNS, LIVE, Chromium, Visit, lessons
from live_session import RAFTSIM, Session

pytestmark = pytest.mark.extended

ELECTION = "cluster 3\npaper\nlatency 10ms\ndisk-sync 1ms\ntimers off\nrun 100ms\ntimeout 1\nrun 5ms\n"
FAILED_CHECKS = {"keeps-leading": "election safety", "early-reply": "persist before sending",
                 "message-dropped": "expectation", "term-ignored": "expectation",
                 "timer-restarted": "no needless timer restart", "votes-kept": "expectation",
                 "old-term-committed": "leader completeness", "longer-log-wins": "leader completeness"}
FAILING_STEPS = {("votes-kept", "dispatch-mailbox"): 4, "old-term-committed": 4, "longer-log-wins": 4}


def step_times(scenario):
    parts = re.split(r"(?m)^# S\d[^:]*:", scenario)[:-1]
    return list(itertools.accumulate(sum(map(int, re.findall(r"run (\d+)ms", part))) * 10 ** 6 for part in parts))


class Lessons(Session):
    def finish(self, scenario):
        return self.post("seek", "%dns" % self.post("open", scenario)["end"])

    def play(self, scenario):
        """Returns the exit status, the output and the messages sent. Without a mistake, no copy of a design runs."""
        path, trace = Path(self.directory, "lesson.scn"), Path(self.directory, "lesson.trace")
        path.write_text(scenario)
        status, text = run(RAFTSIM, "play", str(path), "--trace", str(trace))
        events = map(json.loads, trace.read_text().splitlines())
        return status, text, [(event["at"], event["msg"]) for event in events if event["name"].startswith("Send")]

    def test_tours_hold_and_both_designs_send_the_same_messages(self):
        self.start()
        sent = {}
        for name, design, scenario in lessons("tours"):
            status, text, messages = self.play(scenario)
            self.assertEqual(status, 0, text)
            self.assertGreater(len(messages), 20)
            self.assertEqual(messages, sent.setdefault(name, messages), name)
            self.assertEqual(self.finish(scenario)["sent"], len(messages), name)
            code = self.post("code", "1")
            self.assertTrue(code["agree"], (name, design))
            self.assertCountEqual([side["design"] for side in code["sides"]], DESIGNS)
        self.assertEqual(len(sent), 6)

    def test_both_designs_agree_under_random_faults(self):
        for seed in range(4):
            dice = random.Random(seed)
            self.start("--seed", str(seed), *["--paper"] * (seed % 2))
            for _ in range(20):
                self.post("run", "%dms" % dice.randrange(300))
                order = dice.choice(("crash N", "restart N", "isolate N", "heal", "timeout N", "incr x via N"))
                self.post("order", order.replace("N", str(dice.randint(1, 5))))
                self.assertTrue(self.post("code", "1")["agree"], self.post("save"))

    def test_each_mistake_fails_in_its_released_step_and_only_when_planted(self):
        self.start()
        for name, design, scenario in lessons("mistakes"):
            state = self.finish(scenario)
            self.assertEqual(state.get("property"), FAILED_CHECKS[name], (name, design))
            times = step_times(scenario)
            self.assertEqual(state["now"], times[-1], (name, design))
            own, twin = self.post("code", "1")["sides"]
            self.assertEqual((own["mistake"], twin["mistake"]), (name, name))
            self.assertEqual(twin.get("property"), None if name == "votes-kept" else own["property"], (name, design))
            status, text, _ = self.play(self.post("save"))
            self.assertEqual(status, 1, text)
            self.assertIn(state["property"], text)
            step = FAILING_STEPS.get((name, design), FAILING_STEPS.get(name, 3))
            self.assertEqual([self.post("seek", f"{time}ns")["failed"] for time in times[step - 2:step]], [False, True])
            status, text, _ = self.play(scenario.replace(f"mistake {name}\n", ""))
            self.assertEqual(status, 0, text)

    def test_a_difference_between_the_designs_is_reported(self):
        self.start()
        self.finish((LIVE / "mistakes/votes-kept.scn").read_text())
        self.assertFalse(self.post("code", "1")["agree"])

    def test_decisions_have_the_values_that_decided_them(self):
        self.start()
        for tour, time, server, rule, values in (
                ("figure-8", "650ms", 1, "commit", {"yes": False, "index": 3, "term": 2, "currentTerm": 4,
                                                    "stored": [[1, 4], [2, 4], [3, 3], [4, 0], [5, 0]]}),
                ("figure-7", "117ms", 5, "vote", {"yes": False, "votedFor": 0, "candidateTerm": 6, "ownTerm": 7}),
                ("figure-7", "139ms", 7, "check", {"yes": False, "prevIndex": 10, "prevTerm": 6, "ownTerm": 3}),
                ("figure-7", "139ms", 4, "check", {"yes": True, "ownTerm": 6})):
            self.post("open", (LIVE / f"tours/{tour}.scn").read_text())
            self.post("seek", time)
            for side in self.post("code", str(server))["sides"]:
                decision = side["turns"][-1][rule]
                self.assertEqual({name: decision[name] for name in values}, values)

    def test_every_cell_links_to_its_line_of_the_primer(self):
        primer = json.loads(Path(BUILD, "variants/catalog.json").read_text())["primer"]
        for places in (*primer["loop"].values(), primer["handler"], primer["rule"]):
            self.assertNotIn(None, places.values(), places)
        lines = Path(TOP, "tools/primer/per_state.c").read_text().split("\n")
        for state, places in primer["loop"].items():
            number = int(places["VOTE_REPLY"]["address"].partition("#primer-per_state-L")[2])
            self.assertIn("case INPUT_VOTE_REPLY", lines[number - 1])
            self.assertEqual(re.findall(r"(?m)^static enum state (\w+)", "\n".join(lines[:number]))[-1], state)

    def test_why_keeps_to_the_paper(self):
        for options, is_paper in (([], False), (["--paper"], True)):
            self.start(*options)
            leader = self.post("run", "1s")["leader"]
            self.post("order", f"isolate {leader}")
            self.post("order", f"incr x via {leader}")
            index = self.post("run", "50ms")["servers"][leader - 1]["last"]
            text = " ".join(reason["text"] + reason["rule"] for reason in self.post("why", f"index {index}")["reasons"])
            self.assertIn("1 of 5 voters", text)
            self.assertEqual("steps down" in text, not is_paper, text)
            self.assertNotRegex(text, "raftctl|more than its syncs")

    def test_why_names_cut_links_frozen_timers_and_entry_0(self):
        self.start()
        self.finish("cluster 5\npaper\ntimers off\nrun 10ms\ncut 5 -> 1-3\nloss 5 -> 4 5%\nrun 1s\n")
        texts = [reason["text"] for reason in self.post("why", "leader")["reasons"] + self.post("why")["reasons"]]
        self.assertIn("its links to servers 1, 2 and 3 are cut; its link to server 4 is impaired (loss=5%)", texts)
        self.assertIn("the election timers are frozen, so no server campaigns by itself", texts)
        self.post("order", "timers on")
        self.assertNotIn("frozen", str(self.post("why", "leader")))
        self.post("run", "2s")
        self.assertEqual(self.post("why", "index 0")["reasons"][0]["text"],
                         "there is no entry 0: a log begins at index 1")

    def test_why_remarks_on_a_delay_but_not_on_the_usual_latency(self):
        self.start()
        follower = self.post("run", "2s")["leader"] % 5 + 1
        self.post("order", f"delay {follower} 40ms")
        self.post("run", "2s")
        reasons = self.post("why")["reasons"]
        self.assertEqual([reason["server"] for reason in reasons if reason["reason"] == "slow-trip"], [follower])
        self.assertNotIn("raftctl", " ".join(reason["text"] for reason in reasons))

    def test_a_server_can_be_added_to_the_cluster_of_a_lesson(self):
        self.start()
        for name in ("tours/basics", "tours/election", "mistakes/early-reply"):
            self.finish(re.sub(r"(?m)^mistake .*", "", (LIVE / f"{name}.scn").read_text()))
            for order in ("timers on", "heal", "restart all"):
                self.post("order", order)
            self.post("run", "2s")
            self.assertNotIn("error", self.post("order", "member add 6"))
            servers = self.post("run", "2s")["servers"]
            self.assertEqual((servers[-1]["id"], servers[-1]["commit"]), (6, servers[0]["commit"]), name)

    def test_why_advises_operators_only_outside_paper_mode(self):
        path = Path(self.directory, "why.scn")
        for kind, fault in (("unrecognised", "crash 3\nwipe 3\nrestart 3"), ("diverged", "diverge 3")):
            for is_paper in (False, True):
                path.write_text("cluster 3\n" + "paper\n" * is_paper +
                                f"elect 1\nset corrupt no\nrun 500ms\n{fault}\nrun 2s\n")
                _, text = run(RAFTSIM, "why", "--json", str(path))
                self.assertIn(f'"{kind}"', text)
                self.assertEqual("raftctl" in text, not is_paper, text)

    def test_one_message_is_dropped_or_postponed(self):
        self.start()
        for order, arrivals_ms in (("heal", [112, 117]), ("drop 1 -> 2", [117]), ("drop 1 -> 2 nth 2", [112]),
                                   ("postpone 1 -> 2 by 20ms", [117, 132])):
            self.finish(ELECTION + f"timeout 1\nrun 2ms\n{order}\nrun 50ms\n")
            turns = self.post("code", "2")["sides"][0]["turns"]
            self.assertEqual([turn["at"] // 10 ** 6 for turn in turns if turn["words"].startswith("vote ")],
                             arrivals_ms, order)

    def test_mail_waits_for_a_paused_server(self):
        self.start()
        self.finish(ELECTION + "pause 2\nrun 10ms\n")
        for side in self.post("code", "2")["sides"]:
            self.assertEqual((side["waiting"], side["turns"]), ([{"from": 1, "words": "vote to 2 t2"}], []))


class Page(Visit, Session):
    @pytest.mark.nightly
    def test_a_visit(self):
        self.start()
        self.page = Chromium(self)
        self.explore(self.url + self.token + "&")
