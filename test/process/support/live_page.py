"""A student's visit to the live page, by mouse and keyboard. With PICTURES=DIRECTORY the screenshots are kept."""
import base64
import os
from pathlib import Path

from cluster import TOP, wait_until
from mailraft.harness import browser

LIVE = Path(TOP, "tools/raftsim/live")
DESIGNS = ("per-state", "dispatch-mailbox")
ENTER, TAB = "\ue007", "\ue004"


def lessons(folder):
    """Yields (name, design, scenario)."""
    for name in sorted({path.name.split(".")[0] for path in (LIVE / folder).glob("*.scn")}):
        for design in DESIGNS:
            special = LIVE / folder / f"{name}.{design}.scn"
            path = special if special.exists() else special.with_name(name + ".scn")
            yield name, design, f"design {design}\n" + path.read_text()


class Chromium(browser.Page):
    """Has the methods of firefox.Firefox."""

    def __init__(self, case):
        super().__init__("about:blank")
        case.addCleanup(self.driver.quit)
        case.addCleanup(lambda: case.assertEqual(self.errors(), []))

    def resize(self, width, height):
        self.emulate(width, height, dark=False)

    def visit(self, url):
        self.driver.get(url)

    def perform(self, source):
        self.driver.execute("actions", {"actions": [source]})

    def screenshot(self):
        return self.driver.get_screenshot_as_base64()


class Visit:
    """A mixin for test cases that set `page`."""

    def load(self, url):
        self.page.visit("about:blank")
        self.page.visit(url)
        wait_until("the page is ready", lambda: self.page.run("document.body.dataset.ready"), 60)

    def value(self, script):
        return self.page.run("(async () => { do await new Promise(done => setTimeout(done)); while (waiting);"
                             "return %s; })()" % script)

    def text(self, selector):
        return self.value("[...document.querySelectorAll('%s')].map(each => each.textContent).join('|')" % selector)

    def click(self, selector):
        box = self.value("document.querySelector('%s').getBoundingClientRect().toJSON()" % selector)
        x, y = round(box["x"] + box["width"] / 2), round(box["y"] + box["height"] / 2)
        self.page.perform({"type": "pointer", "id": "mouse", "actions": [
            {"type": "pointerMove", "x": x, "y": y}, {"type": "pointerDown", "button": 0},
            {"type": "pointerUp", "button": 0}]})

    def press(self, keys):
        for key in keys:
            self.value("0")
            self.page.perform({"type": "key", "id": "keys",
                               "actions": [{"type": kind, "value": key} for kind in ("keyDown", "keyUp")]})

    def play_step(self):
        self.press(ENTER)
        wait_until("the step ends", lambda: not self.page.run("playing"), 60)

    def picture(self, name):
        self.assertEqual(self.value("[document.documentElement.scrollWidth, document.documentElement.scrollHeight]"),
                         [1366, 768])
        if "PICTURES" in os.environ:
            path = Path(os.environ["PICTURES"], f"{type(self.page).__name__}-{name}.png")
            path.write_bytes(base64.b64decode(self.page.screenshot()))

    def explore(self, url):
        self.page.resize(1366, 768)
        self.load(url + "tour=unknown")
        self.assertIn("There is no tour named", self.text("#note"))
        self.follow_a_vote()
        self.disturb_messages()
        self.plant_a_mistake()
        self.share_a_failure(url)
        self.start_a_cluster()

    def follow_a_vote(self):
        self.press("+++" + TAB + ENTER + TAB + ENTER)
        self.assertEqual(self.text("#topic"), "An election")
        self.play_step()
        self.assertEqual(self.text(".file"), "follower.c|timers.c")
        self.assertIn("Followers 2", self.text("#rule"))
        self.play_step()
        for design in DESIGNS:
            self.assertIn("case INPUT_REQUEST_VOTE", self.text(f"#{design} .branch"))
            self.assertIn("elections_answer", self.text(f"#{design} .ran"))
            self.assertNotIn("term_refuse", self.text(f"#{design} .ran"))
        self.assertIn("RequestVote 2", self.text("#rule"))
        self.assertIn("the same 8 messages", self.text("#agreement"))
        self.picture("tour")
        self.click("#per-state .path button")
        self.assertIn("All Servers 2", self.text("#rule"))
        self.assertIn("adopt_term", self.text("#dispatch-mailbox .branch"))
        self.play_step()
        self.press("]]]]")
        self.assertIn("Timer", self.text("#pile [aria-pressed=true]"))
        self.press(",,")
        self.assertEqual(self.text("#progress"), "Step 2 of 7")

    def disturb_messages(self):
        self.click(".message circle")
        self.assertIn("S1 sent: RequestVote to", self.text("#chosen"))
        self.click("#drop")
        self.press("mz")
        self.assertEqual(self.value("state.messages.map(each => (each.arrives - each.sent) / 1e6).sort()"),
                         [10, 10, 60])
        self.assertIn("You have changed this run", self.text("#caption"))
        self.press("nnn4")
        self.click("#share")
        before = self.value("[state.digest, state.now, chosen]")
        self.load(self.value("location.href"))
        self.assertEqual(self.value("[state.digest, state.now, chosen]"), before)

    def plant_a_mistake(self):
        self.click("[popovertarget=mistakes]")
        self.picture("menu")
        self.click("#keeps-leading-per-state")
        self.assertIn("to_follower", self.text("#per-state del"))
        self.assertEqual(self.text("#dispatch-mailbox :is(ins, del)"), "")
        self.press("+++++")
        self.play_step()
        self.play_step()
        self.assertIn("Failed check", self.text("#failure"))
        self.assertEqual(self.text("#agreement"), "The other design has not failed")
        self.picture("mistake")

    def share_a_failure(self, url):
        link = url + "mistake=term-ignored&design=per-state&step=3"
        self.load(link)
        self.assertIn("”: expect state 1 follower", self.text("#failure"))
        self.click("#share")
        self.assertEqual(self.value("location.href"), link)

    def start_a_cluster(self):
        self.click("#paper")
        self.press("2")
        self.assertEqual(self.value("[state.paper, chosen]"), [False, 2])
        for design in ("step", "dispatch-mailbox"):
            self.value(f"by('design').value = '{design}'")
            self.click("#new")
            self.assertEqual(self.value("[state.design, by('design').value, state.mistake]"), [design, design, ""])
            self.assertEqual(self.value("by('no-code').checkVisibility()"), design == "step")
