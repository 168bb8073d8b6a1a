"""The live page's tours and mistakes, and its two designs side by side."""
import json
import random
import re
from pathlib import Path

import pytest

from cluster import run
from live_page import DESIGNS, LIVE, Chromium, Visit, lessons
from live_session import RAFTSIM, Session

pytestmark = pytest.mark.extended

ELECTION = "cluster 3\npaper\nlatency 10ms\ndisk-sync 1ms\ntimers off\nrun 100ms\ntimeout 1\nrun 5ms\n"
FAILED_CHECKS = {"keeps-leading": "election safety", "early-reply": "persist before sending",
                 "message-dropped": "expectation", "term-ignored": "expectation",
                 "timer-restarted": "no needless timer restart", "votes-kept": "expectation"}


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
        self.assertEqual(len(sent), 5)

    def test_both_designs_agree_under_random_faults(self):
        for seed in range(4):
            dice = random.Random(seed)
            self.start("--seed", str(seed), *["--paper"] * (seed % 2))
            for _ in range(20):
                self.post("run", "%dms" % dice.randrange(300))
                order = dice.choice(("crash N", "restart N", "isolate N", "heal", "timeout N", "incr x via N"))
                self.post("order", order.replace("N", str(dice.randint(1, 5))))
                self.assertTrue(self.post("code", "1")["agree"], self.post("save"))

    def test_each_mistake_fails_in_its_last_step_and_only_when_planted(self):
        self.start()
        for name, design, scenario in lessons("mistakes"):
            state = self.finish(scenario)
            self.assertEqual(state.get("property"), FAILED_CHECKS[name], (name, design))
            earlier_steps = "".join(re.split(r"# S\d:", scenario)[:-2])
            self.assertGreater(state["now"], sum(map(int, re.findall(r"run (\d+)ms", earlier_steps))) * 10 ** 6)
            self.assertEqual([side["failed"] for side in self.post("code", "1")["sides"]], [True, False])
            status, text, _ = self.play(self.post("save"))
            self.assertEqual(status, 1, text)
            self.assertIn(state["property"], text)
            status, text, _ = self.play(scenario.replace(f"mistake {name}\n", ""))
            self.assertEqual(status, 0, text)

    def test_a_difference_between_the_designs_is_reported(self):
        self.start()
        self.finish((LIVE / "mistakes/message-dropped.scn").read_text())
        self.assertFalse(self.post("code", "1")["agree"])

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
        self.assertEqual(self.value("Object.values(CATALOG.code).flatMap(each => each['']).flatMap(each => "
                                    "each.branches).flatMap(each => each.rules).filter(tag => !RULES[tag])"), [])
