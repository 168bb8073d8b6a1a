"""raftsim live: its requests, the scenario that it saves, and its page in a browser.

With PICTURES=DIRECTORY the screenshots are kept there."""
import os
import random
import re
import unittest

import pytest

from cluster import TOP, run, wait_until
from mailraft.harness import browser
from live_session import DESIGNS, ORDERS, RAFTSIM, Session, events

pytestmark = pytest.mark.extended


class Requests(Session):
    def play_at_random(self, dice):
        for _ in range(60):
            move = dice.choice(("run", "run", "run", "step", "skip"))
            state = self.post(move, "%dns" % dice.choice((0, dice.randrange(10 ** 7), dice.randrange(4 * 10 ** 8))))
            self.post("why", dice.choice(("", "lag 2", "vote 1 2", "index 9", "term 3")))
            self.post("code", "1")
            if state["orders"] < 15 and dice.random() < 0.2:  # later, going back would hide what looking has changed
                self.post(dice.choice(("undo", "seek")), "%dns" % (state["now"] * 0.9))
            order = dice.choice(ORDERS).replace("A", str(dice.randint(1, 5))).replace("B", str(dice.randint(1, 5)))
            if state["orders"] < 15 or "leader" not in order:
                self.post("order", order)
        return self.post("run", "300ms")

    def test_a_saved_session_replays_event_for_event(self):
        scenario = os.path.join(self.directory, "saved.scn")
        for seed, design in enumerate(DESIGNS):
            self.start("--design", design, "--seed", str(seed))
            state = self.play_at_random(random.Random(seed))
            self.assertGreater(state["orders"], 30)
            self.assertEqual({server["design"] for server in state["servers"]},
                             set(DESIGNS[:3]) if design == "mixed" else {design})
            saved = self.post("save")
            with open(scenario, "w", encoding="utf-8") as file:
                file.write(saved)
            self.assert_replays(scenario)
            self.start(scenario)
            self.assertEqual(self.post("seek", "%dns" % state["now"])["servers"], state["servers"])
            self.assertEqual(self.post("save"), saved)
            self.assert_replays(scenario)

    def test_paper_mode_has_no_pre_votes_and_no_registrations(self):
        self.start("--paper")
        self.post("run", "2s")
        self.post("order", "set color blue")
        state = self.post("run", "1s")
        self.assertEqual([server["last"] for server in state["servers"]], [3] * 5)
        self.assertFalse([line for line in events(self.trace) if "pre-vote" in line])
        self.assertIn("\npaper strict\n", self.post("save"))
        self.assertIn("paper mode excludes feature 3", self.post("open", "paper\nfeature 3\n")["error"])

    def test_why_knows_who_is_cut_off(self):
        def why():
            return "\n".join(reason["text"] for reason in self.post("why")["reasons"])

        self.start()
        self.post("run", "50ms")
        self.post("order", "isolate 1")
        self.assertIn("5 of 5 voters are running and eligible, but cut links leave at most 4 connected", why())
        self.assertIn("its links to servers 2, 3, 4 and 5 are cut\n", why())  # not the spares
        self.post("run", "50ms")
        self.assertIn("of 5 voters 1 can be reached", why())
        self.post("order", "heal")
        self.post("order", "isolate %d" % (self.post("run", "2s")["leader"] % 5 + 1))
        self.assertIn("4 of 5 voters follow it", why())

    def test_the_timers_shown_are_the_real_ones(self):
        for design in DESIGNS[:3]:
            self.start("--design", design)
            self.post("run", "1s")
            self.post("order", "isolate all")
            for server in self.post("run", "20ms")["servers"]:
                if server["state"] == "leader":
                    self.assertNotIn("deadline", server)
                    continue
                states = [self.post("seek", "%dns" % time)["servers"][server["id"] - 1]["state"]
                          for time in (server["deadline"] - 1, server["deadline"])]
                self.assertEqual(states, ["follower", "candidate"], design)

    def test_the_examples_of_the_page_and_the_readme_are_accepted(self):
        self.start()
        self.post("run", "1s")
        for name, part, example in (("tools/raftsim/live/page.html", r'(?s)<datalist id="examples">.*?</datalist>',
                                     r"<option>([^<\n]+)"),
                                    ("docs/live-simulator.md", r"scenario language.*", r"`(.*?)`")):
            with open(os.path.join(TOP, name), encoding="utf-8") as file:
                orders = re.findall(example, re.search(part, file.read()).group())
            self.assertTrue(orders)
            for order in orders:
                self.assertIsNone(self.post("order", order).get("error"), order)
                self.post("undo")

    def test_what_is_refused_changes_nothing(self):
        self.start()
        self.post("order", "kill 2")
        self.post("run", "50ms")
        before = self.post("save"), events(self.trace)
        for path, text, says in (
                ("order", "kill leader", "there is no leader"), ("order", "kill 8", "expected"),
                ("order", "", "such as"), ("order", "seed 3", "such as"), ("order", "chaos 100s", "waits and"),
                ("order", "heal\nrun 1s", "waits and"), ("order", "heal\rheal", "one line"),
                ("order", "kill 3\nkill leader", "no leader"), ("order", "config all heartbeat 100ms", "heartbeat"), ("order", 'set k "x"*9999', "too long"),
                ("order", "load 99999/s for 9s", "too fast"), ("order", "exhaust 1 memory at 1", "not available"),
                ("order", "drop 2 -> 1", "no such message"), ("order", "postpone 1 -> 2", "by"),
                ("code", "8", "from 1 to 7"), ("open", "mistake none", "early-reply"),
                ("open", "design step\nmistake early-reply", "needs design"),
                ("run", "soon", "a time"), ("why", "me", "a question"), ("open", "cluster 30", "at most 12"),
                ("open", "heartbeat 0ms", "1ms to 30s"),
                ("open", "option no 1", "no option"), ("open", "run 1s\nset a b", "scenario:2: set a b")):
            self.assertIn(says, self.post(path, text).get("error", ""), text)
            self.assertEqual((self.post("save"), events(self.trace)), before, text)

    def test_a_scenario_written_by_hand(self):
        self.start()
        self.assertEqual(self.post("open", "cluster 3\nrun 1s\nkill 2\nrun 1s")["end"], 2 * 10 ** 9)
        self.assertEqual(self.post("run", "1500ms")["servers"][1]["state"], "down")

    def test_a_refused_setting_disables_no_later_action(self):
        self.start()
        self.assertRegex(self.post("order", "config all heartbeat 100ms")["error"], "^config all heartbeat 100ms: ")
        self.assertEqual(self.post("order", "kill 2")["servers"][1]["state"], "down")
        self.post("open", "run 1s\nconfig all heartbeat 100ms\nrun 1s\n")
        state = self.post("run", "2s")
        self.assertEqual((state["property"], state["now"]), ("action", 10 ** 9))

    def test_an_action_of_several_lines_is_undone_as_one(self):
        self.start()
        cut = self.post("order", "isolate 3")["links"]
        self.assertEqual(self.post("order", "join 3 -> 1-7\njoin 1-7 -> 3")["links"], [])
        self.assertEqual(self.post("undo")["links"], cut)

    def test_a_saved_session_keeps_the_actions_that_lie_in_the_future(self):
        self.start()
        script = self.post("open", "cluster 3\nrun 1s\nkill 2\nrun 1s\nrestart 2\nrun 1s")["script"]
        for time in ("0", "1s", "1500ms", "3s"):
            self.post("seek", time)
            scenario = os.path.join(self.directory, "saved.scn")
            with open(scenario, "w", encoding="utf-8") as file:
                file.write(self.post("save"))
            self.assertEqual(run(RAFTSIM, "play", scenario)[0], 0)
            self.assertEqual(self.post("open", self.post("save"))["script"], script)

    def test_a_tab_never_gets_the_run_of_another(self):
        self.start()
        script = "cluster 3\nrun 1s\nkill 2\nrun 1s\n"
        self.assertEqual(self.post("1/run", "1s"), {"displaced": True})
        own = self.post(f"1/{10 ** 9}/{len(script)}/run", script + "500ms")
        self.assertEqual((own["now"], own["servers"][1]["state"]), (15 * 10 ** 8, "down"))
        self.assertEqual(self.post("1/run", "0"), own)
        self.assertEqual(len(self.post("2/0/10/run", "cluster 4\n1s")["servers"]), 4)
        self.assertEqual(self.post("1/run", "0"), {"displaced": True})
        self.assertIn("size of the script", self.post("1/0/99/run", "0")["error"])
        self.assertIn("cluster 5", self.post("first")["script"])

    def test_a_session_is_bounded(self):
        self.start("--servers", "1")
        self.assertTrue(self.post("run", "1000h")["full"])
        self.assertIn("reached its end", self.post("order", "heal")["error"])
        self.assertFalse(self.post("seek", "1s")["full"])

    def test_other_sites_are_kept_out(self):
        self.start()
        self.assertNotIn(self.token[1:], self.ask(self.url)[1])
        for headers in ({}, {"X-Token": "0" * 32}, {"X-Token": self.token[1:], "Host": "example.org"}):
            self.assertEqual(self.ask(self.url + "order", data=b"kill 1", headers=headers)[0], 403)
        self.assertEqual(self.ask(self.url + "save")[0], 404)
        self.assertNotIn("kill", self.post("save"))

    def test_wrong_command_lines(self):
        self.start()
        for words, status, says in (
                (["-d", "all"], 64, "or mixed"), (["-n", "10"], 64, "1 to 9"), (["none.scn"], 66, "none.scn"),
                (["--port", self.url.split(":")[2][:-1]], 71, "listen at"),
                ([os.path.join(TOP, "test", "scenarios", "17-figure-8.scn")], 65, "raftsim play --html")):
            code, text = run(RAFTSIM, "live", *words)
            self.assertEqual(code, status, text)
            self.assertIn(says, text)


@unittest.skipUnless(browser.BROWSER, "chromium is missing: tools/setup look installs it")
class Browser(Session):
    def value(self, script):
        """Once the page has all its answers."""
        return self.page.run("queue.then(() => %s)" % script)

    def text(self, name):
        return self.value("by('%s').textContent" % name)

    def count(self, selector):
        return self.value("document.querySelectorAll('%s').length" % selector)

    def click(self, selector):
        x, y = self.value("{ const it = document.querySelector('%s'); it.scrollIntoView({block: 'center'});"
                          "const box = it.getBoundingClientRect();"
                          "return [box.x + box.width / 2, box.y + box.height / 2]; }" % selector)
        for kind in ("mousePressed", "mouseReleased"):
            self.page.order("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=1)

    def press(self, *keys):
        for key in keys:
            self.value("0")
            self.page.order("Input.dispatchKeyEvent", type="keyDown", key=key, text="\r" if key == "Enter" else "")

    def type(self, key, text):
        self.press(key)
        self.page.order("Input.insertText", text=text)
        self.press("Enter", "Escape")

    def let_pass(self, time):
        self.page.run("move('run', '%s')" % time)

    def picture(self, name, width=1280, **how):
        self.page.run("scrollTo(0, 0)")
        self.page.picture(os.path.join(os.environ.get("PICTURES", self.directory), "sim-%s.png" % name), width, **how)
        self.assertLessEqual(self.value("document.documentElement.scrollWidth"), width)

    def test_a_lesson_by_mouse_and_keyboard(self):
        self.start()
        with browser.Page(self.url + self.token + "&play=free") as self.page:
            self.page.run(browser.EXPOSE)
            wait_until("time runs", lambda: self.page.run("state?.now > 0"))
            self.elect()
            self.disturb()
            self.save_and_open()
            self.elect_as_in_the_paper()
            self.assertEqual(self.page.errors(), [])

    def start_anew(self, *options):
        for selector in ("[popovertarget=setup]", *options, "#new"):
            self.click(selector)

    def elect_as_in_the_paper(self):
        self.start_anew("#paper")
        self.let_pass("100ms")
        self.click("#server2")
        self.press("t")
        self.let_pass("6ms")
        self.assertIn("candidate, term 2, voted for S2", self.text("chosen"))
        self.start_anew("#paper")
        self.assertFalse(self.value("state.paper"))

    def elect(self):
        self.press(" ", "+")
        self.assertEqual((self.value("playing"), self.text("rate")), (False, "20× slower"))
        self.value("by('design').value = 'mixed'")
        self.start_anew()  # from here on, no time passes by itself
        self.let_pass("100ms")
        self.click("#server3")
        self.press("t")
        self.let_pass("6ms")
        self.assertEqual(self.count(".message.votes"), 4)
        self.assertIn("candidate, term 1, asks for pre-votes", self.text("chosen"))
        self.click(".message circle")
        self.assertRegex(self.text("chosen"), r"S3 sent: pre-vote to S\d, term 2")
        self.picture("election")
        self.press("n")
        self.assertIn("gives S3 its pre-vote", self.text("story"))
        now = self.value("state.now")
        self.press("ArrowLeft")
        self.assertNotIn("gives S3", self.text("story"))
        self.press("ArrowRight")
        self.assertEqual(self.value("state.now"), now)
        self.let_pass("400ms")
        self.assertEqual(self.text("headline"), "S3 leads in term 2")

    def disturb(self):
        self.type(":", "set color <b>blue")
        self.let_pass("100ms")
        self.press("w", "g")
        self.type(":", "get color")
        self.let_pass("100ms")
        self.assertIn("ms: <b>blue", self.text("story"))
        self.press("c", "w", "w")
        self.let_pass("20ms")
        self.assertEqual((self.count(".link.cut"), self.count("td.durable")), (4, 2))
        self.click("td.durable")
        self.assertIn("on the disks of 1 of 5 voters", self.text("why"))
        self.let_pass("1s")
        leader = self.value("state.leader")
        one, other = [number for number in (1, 2, 4, 5) if number != leader][:2]
        self.click("#server%d" % one)
        self.click("[data-key=k]")
        self.press(str(other), "d", str(leader), "w")
        self.let_pass("8ms")
        self.assertEqual((self.count(".server.down"), self.count(".link.slow")), (1, 3))
        self.assertRegex(self.text("why"), r"won term \d+ without that entry")
        self.picture("dark", dark=True)
        self.picture("phone", 390)
        self.press("p")
        self.assertEqual(self.count(".server.paused"), 1)
        self.press("u", "h", str(one), "r")
        self.assertEqual(self.count(".paused, .server.down, .link.cut"), 0)
        self.let_pass("1s")
        self.assertEqual(self.count("td.durable"), 0)
        self.click("#link1-2 .wire")
        self.assertEqual(self.count(".link.cut"), 1)
        self.value("by('question').value = ''")
        self.type("?", "leader in term 2")
        self.assertIn("S3: its leadership ended", self.text("why"))
        self.click("#ordering button")
        self.assertIn("expected a fault or a command", self.text("note"))
        light = self.value("getComputedStyle(document.body).color")
        self.click("#theme")
        self.assertNotEqual(self.value("getComputedStyle(document.body).color"), light)

    def save_and_open(self):
        scenario, story = os.path.join(self.directory, "session.scn"), self.text("story")
        self.page.order("Page.setDownloadBehavior", behavior="allow", downloadPath=self.directory)
        self.click("#save")
        wait_until("the download", lambda: os.path.exists(scenario) and os.path.getsize(scenario))
        self.assert_replays(scenario)
        self.start_anew()
        self.assertEqual(self.value("state.end"), 0)
        field = self.page.order("Runtime.evaluate", expression="by('file')")["result"]["objectId"]
        self.page.order("DOM.setFileInputFiles", files=[scenario], objectId=field)
        wait_until("the session is open", lambda: self.value("state.end"))
        self.click("#scrub")
        self.assertAlmostEqual(self.value("state.now / state.end"), 0.5, delta=0.1)
        self.page.run("seek(state.end)")
        self.assertEqual(self.text("story"), story)
