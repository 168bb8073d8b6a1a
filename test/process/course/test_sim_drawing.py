"""What the live page draws: clients, commands and values, one step at a time."""
import json

import pytest

from live_page import LIVE, Chromium, Visit
from live_session import Session

pytestmark = pytest.mark.extended

MS = 10 ** 6
CLUSTER = ("cluster 3\npaper\nlatency 10ms\nclient-latency 5ms\ndisk-sync 1ms\n"
           "timers off\nrun 100ms\ntimeout 1\nrun 100ms\n")
WRITE = CLUSTER + "async A set color green via 1\nrun 100ms\n"
VANISHED = "An acknowledged write has vanished: “set color green” got OK, but a later read "
NOTICED = {"keeps-leading": "Two servers disagree: color is “red” on S1, and “green” on S2.",
           "votes-kept": "Two servers disagree: color is “red” on S1, and “green” on S2.",
           "old-term-committed": "Two servers disagree: color is “red” on S1, and “green” on S3.",
           "early-reply": VANISHED + "returns “blue”.",
           "longer-log-wins": VANISHED + "finds nothing."}
PANELS = {"ring": "stage", "logs": "storing", "table": "table", "code": "code"}


def colors(state):
    return [{pair["key"]: pair["value"] for pair in server.get("values", [])}.get("color")
            for server in state["servers"]]


class Scene(Session):
    def at(self, scenario, time_ms):
        self.post("open", scenario)
        return self.post("seek", f"{time_ms}ms")

    def test_a_write_travels_to_the_logs_and_values_and_its_reply_returns(self):
        self.start()
        state = self.at(WRITE, 202)
        request = {"client": "A", "to": 1, "command": "set color green", "sent": 200 * MS, "arrives": 205 * MS}
        self.assertEqual((state["calls"], state["servers"][0]["commands"]), ([request], ["", ""]))
        state = self.post("seek", "220ms")
        self.assertEqual([server["commands"] for server in state["servers"]], [["", "", "set color green"]] * 3)
        self.assertEqual(colors(state), [None] * 3)
        state = self.post("seek", "228ms")
        reply = {"kind": "ok", "reply": "OK", "replied": 226 * MS, "returns": 231 * MS}
        self.assertEqual(state["calls"], [{**request, **reply}])
        self.assertEqual(colors(state), ["green", None, None])
        self.assertEqual(colors(self.post("seek", "300ms")), ["green"] * 3)
        self.assertEqual(self.post("seek", "150ms")["calls"], [])

    def test_a_server_that_is_down_keeps_its_commands_and_shows_no_value(self):
        self.start()
        state = self.at(WRITE + "crash 2\nasync B get color via 2\nrun 10ms\nrestart 2\nrun 100ms\n", 305)
        self.assertEqual(state["servers"][1]["commands"][2], "set color green")
        self.assertEqual(colors(state), ["green", None, "green"])
        self.assertEqual((state["calls"][1]["kind"], state["calls"][1]["reply"]), ("error", "connection refused"))
        state = self.post("seek", "410ms")
        self.assertEqual((state["servers"][1]["commands"][2], colors(state)), ("set color green", ["green"] * 3))

    def test_only_the_latest_calls_are_shown_and_only_keys_that_exist(self):
        self.start()
        writes = "".join(f"async A set key{n % 3} {n}\nrun 50ms\n" for n in range(20))
        state = self.at(CLUSTER + "load 200/s for 1s\n" + writes, 1200)
        self.assertEqual([call["command"] for call in state["calls"]], [f"set key{n % 3} {n}" for n in range(8, 20)])
        for number in range(20):
            self.post("order", f"get missing{number}")
        state = self.post("run", "100ms")
        self.assertEqual(state["servers"][0]["values"],
                         [{"key": "key1", "value": "19"}, {"key": "key0", "value": "18"},
                          {"key": "key2", "value": "17"}])

    def test_only_a_scripted_mistake_plays_on_and_only_to_its_end(self):
        self.start()
        scenario = (LIVE / "mistakes/keeps-leading.scn").read_text()
        state = self.at(scenario, 500)
        self.assertEqual((state["failed"], state["stopped"], state["now"]), (True, False, 500 * MS))
        self.assertIn("reached its end", self.post("order", "heal")["error"])
        state = self.post("run", "10s")
        self.assertEqual((state["stopped"], state["now"], colors(state)[:2]), (True, state["end"], ["red", "green"]))
        self.post("seek", "450ms")
        self.post("order", "heal")
        for state in self.post("run", "1s"), self.at(CLUSTER + "after 0ms expect leader 2\nrun 1s\n", 1200):
            self.assertTrue(state["stopped"])
            self.assertLess(state["now"], 500 * MS)


@pytest.mark.nightly
class Page(Visit, Session):
    def visit(self, width=1366, height=768):
        self.start()
        self.page = Chromium(self)
        self.page.resize(width, height)
        self.load(self.url + self.token + "&tour=basics&step=2")

    def go(self, **link):
        self.value("await openLesson(%s)" % json.dumps(link))

    def test_the_client_its_command_the_values_and_the_reply(self):
        self.visit()
        self.go(tour="election", step=8)
        self.assertEqual(self.text(".client text"), "Client A|set color green|waiting…")
        self.assertEqual(self.text(".data text").split("|"), ["color = green"] + ["color = blue"] * 4)
        self.assertEqual(self.text("#logs .held .value").split("|"), ["green"] + ["blue"] * 4)
        self.assertEqual(self.text("#logs .entry").split("|"), ["set color blue", "set color green"] * 5)
        self.assertEqual(self.text(".trip.back"), "OK")
        distance = "document.querySelector('.trip').getBoundingClientRect().x"
        before = self.value(distance)
        self.value("await act(() => request('run', '1ms'))")
        self.assertLess(self.value(distance), before)
        self.value("await act(() => request('run', '5ms'))")
        self.assertEqual((self.text(".trip"), self.text(".client .outcome")), ("", "← OK"))
        self.value("await act(() => request('seek', '342ms'))")
        self.assertEqual(self.text(".trip.there"), "set color green")

    def test_every_step_fits_a_phone_and_mistakes_in_safety_are_noticed(self):
        self.visit(390, 664)
        endings = {}
        for name, link, first, count in self.value(
                "LESSONS.map(each => [each.name, each.link, each.firstNumber, each.steps.length])"):
            for step in range(first, first + count):
                self.go(**link, step=step)
                panel, size, boxes, overflows, endings[name] = self.value("""[panelsOf(currentStep())[0],
                    [document.documentElement.scrollWidth, document.documentElement.scrollHeight],
                    [...document.querySelectorAll('main > section')].filter(each => each.checkVisibility())
                        .map(each => [each.id, each.clientHeight > 300]),
                    by('logs').scrollHeight > by('logs').clientHeight + 1, by('noticed').textContent]""")
                self.assertEqual((size, boxes, overflows), ([390, 664], [[PANELS[panel], True]], False), (name, step))
                if name == "mailbox":
                    self.assertEqual(self.value("""[by('code').scrollHeight - by('code').clientHeight,
                        [...document.querySelectorAll('.syncs small')].map(each => each.checkVisibility())]"""),
                                     [0, [True, True]], step)
                if "tour" in link:
                    self.assertEqual(endings[name], "", (name, step))
            if name in NOTICED:
                self.assertTrue(self.value("by('noticed').checkVisibility()"), name)
        self.assertEqual({name: endings[name] for name in NOTICED}, NOTICED)
        self.go(tour="figure-8", step=4)
        self.assertTrue(self.value("by('logs').checkVisibility()"))
        self.click("#tab-code")
        self.assertEqual(self.value("['logs', 'verdict'].map(id => by(id).checkVisibility())"), [False, True])
        self.go(tour="election", step=3)
        self.click("#tab-table")
        self.click("#open-vote")
        self.assertTrue(self.value("by('verdict').checkVisibility()"))

    def test_a_learner_a_removed_server_and_the_reply_to_a_change(self):
        self.visit()
        self.value("await act(() => openRun('cluster 4\\nspares 1\\nrun 2s\\n')), await move('seek', '2s')")
        removed = self.value("state.leader % 4 + 1")
        for change in ("member add 5 learner", f"member remove {removed}"):
            self.value(f"await order('{change}'), await move('run', '2s')")
        self.assertEqual((self.text("#server5 .role"), self.text(f"#server{removed} .role")), ("learner", "removed"))
        self.assertEqual(self.text("#story .Answer").count("the membership change has succeeded"), 2)

    def test_a_step_that_shows_only_code_has_the_whole_width(self):
        self.visit()
        self.go(mistake="keeps-leading")
        self.assertGreater(self.value("by('code').clientWidth"), 1300)

    def test_a_lagging_server_and_a_concurrent_write_are_no_anomaly(self):
        self.visit()
        read = "async A get color via 1\nrun 99ms\n"
        for scenario in ("cut 1 -> 3\nasync A set color red via 1\nrun 100ms\n",
                         "async A set color red via 1\nrun 2ms\nasync B set color blue via 1\nrun 40ms\n" + read,
                         "async A del color via 1\nrun 40ms\n" + read):
            self.value("await act(() => openRun(%s)), await move('seek', '450ms')" % json.dumps(WRITE + scenario))
            self.assertEqual(self.value("[outcomeOf(state.calls.at(-1)), anomalyOf(state)]"), ["answered", ""])

    def test_the_table_lights_only_what_happened(self):
        self.visit()
        marked = "[...document.querySelectorAll('#cells :is(.ran, .wrong, .skipped)')].map(each => " \
                 "[each.firstChild.id, [...each.classList].at(-1), each.firstChild.textContent].join(' '))"
        for design in ("per-state", "dispatch-mailbox"):
            for mistake, cells in (
                    ("keeps-leading", ["leader-NEWER_TERM skipped step down"]),
                    ("term-ignored", ["candidate-NEWER_TERM skipped step down"]),
                    ("message-dropped", ["follower-APPEND_ENTRIES skipped store",
                                         "candidate-APPEND_ENTRIES ran step down"]),
                    ("longer-log-wins", ["follower-NEWER_TERM ran adopt it", "follower-REQUEST_VOTE wrong vote"]),
                    ("old-term-committed", ["leader-APPEND_REPLY wrong commit"])):
                self.go(mistake=mistake, design=design, step=3)
                self.assertEqual(self.value(marked), cells, (mistake, design))
        for tour, step, cell in (("two-leaders", 5, "leader-NEWER_TERM ran step down"),
                                 ("split-vote", 3, "follower-REQUEST_VOTE ran refuse"),
                                 ("figure-8", 4, "leader-APPEND_REPLY ran wait")):
            self.go(tour=tour, step=step)
            self.assertIn(cell, self.value(marked))

    def test_the_reason_for_a_rule_follows_the_condition_that_decided(self):
        self.visit()
        for tour, step, server, words in (("split-vote", 3, 2, "which cannot vote for both"),
                                          ("figure-7", 2, 5, "refuses a candidate whose log is behind"),
                                          ("figure-7", 4, 7, "The same index with another term"),
                                          ("figure-7", 4, 3, "a log must have no gap"),
                                          ("figure-7", 4, 4, "stay equal when it appends"),
                                          ("figure-8", 4, 1, "not always enough"),
                                          ("election", 7, 1, "survives the loss of any minority")):
            self.go(tour=tour, step=step)
            self.value(f"choose({server})")
            self.assertIn(words, self.text("#purpose"), (tour, step, server))
