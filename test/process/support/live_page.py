"""A student's visit to the live page, by mouse and keyboard. With PICTURES=DIRECTORY the screenshots are kept."""
import base64
import json
import os
import re
from pathlib import Path

from cluster import TOP, wait_until
from mailraft.harness import browser
from primer_page import WRAPPED, PrimerVisit

LIVE = Path(TOP, "tools/raftsim/live")
DESIGNS = ("per-state", "dispatch-mailbox")
ENTER = "\ue007"
CONTROLS = """[...document.querySelectorAll("a, button, input, select, [tabindex='0']")]
    .filter(each => each.checkVisibility()).length"""
CUT_OFF = """[...document.querySelectorAll("section, #logs, .listing code, #cells td")].filter(each =>
    each.scrollWidth > each.clientWidth + 1 || each.scrollHeight > each.clientHeight + 1)
    .map(each => each.id || each.textContent)"""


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


class Visit(PrimerVisit):
    """A mixin for test cases that set `page`."""

    def load(self, url):
        self.page.visit("about:blank")
        self.page.visit(url)
        wait_until("the page is ready", lambda: self.page.run("document.body.dataset.ready"), 60)
        self.page.run(browser.EXPOSE)

    def value(self, script):
        return self.page.run("(async () => { await %s; do await new Promise(done => setTimeout(done)); while (waiting);"
                             "return %s; })()" % (browser.EXPOSE, script))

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
        wait_until("the step ends", lambda: not self.value("playing"), 60)

    def picture(self, name):
        self.assertEqual(self.value("[document.documentElement.scrollWidth, document.documentElement.scrollHeight]"),
                         [1366, 768])
        scrolls = self.value("!by('source').hidden && !by('files').hidden")  # a whole file
        self.assertEqual([part for part in self.value(CUT_OFF) if part != "code" or not scrolls], [], name)
        self.assertEqual(self.value(f"state.primer ? {WRAPPED} : []"), [], name)
        if "PICTURES" in os.environ:
            path = Path(os.environ["PICTURES"], f"{type(self.page).__name__}-{name}.png")
            path.write_bytes(base64.b64decode(self.page.screenshot()))

    def explore(self, url):
        self.page.resize(1366, 768)
        self.arrive(url)
        self.follow_a_vote()
        self.disturb_messages()
        self.plant_a_mistake()
        self.follow_released_links(url)
        self.meet_the_primer(url)
        self.open_every_cell()
        self.open_every_step()
        self.start_a_cluster()

    def arrive(self, url):
        self.load(url)
        wait_until("the first step plays by itself", lambda: self.page.run("state.now > where.lesson.start"), 60)
        self.assertEqual(self.text("#topic"), "What Raft does")
        self.assertLessEqual(self.value(CONTROLS), 6)  # the site adds a link
        self.assertEqual(self.value("['code', 'console', 'headline', 'ring', 'logs'].map(id => "
                                    "by(id).checkVisibility({visibilityProperty: true}))"),
                         [False, False, False, True, False])
        self.press("+++")
        self.play_step()
        self.assertEqual((self.text("#progress"), self.text("#caption b")), ("2 of 8", "log"))
        self.press(",.")
        self.assertEqual(self.value("[where.step, playing, state.now < currentStep().at]"), [0, True, True])

    def choose_lesson(self, name):
        self.click("[popovertarget=lessons]")
        self.picture("menu")
        self.click("#lesson-" + name)

    def lit_cell(self):
        return self.value("document.querySelector('.ran [aria-pressed=true]').id")

    def follow_a_vote(self):
        self.choose_lesson("election")
        self.play_step()
        self.assertEqual((self.lit_cell(), self.text("article:not([hidden]) .file")),
                         ("follower-TIMEOUT", "follower.c|timers.c"))
        self.play_step()
        self.assertEqual(self.lit_cell(), "follower-REQUEST_VOTE")
        for design in DESIGNS:
            self.assertIn("elections_answer", self.text(f"#{design} .lit.ran"))
            self.assertNotIn("term_refuse", self.text("#" + design))
        self.assertIn("the same 8 messages", self.text("#agreement"))
        self.click("#open-vote")
        self.assertEqual(self.text("#verdict"), "S2 votes for S1.")
        self.assertIn("is_up_to_date", self.text("#decision .ran"))
        self.click("#follower-NEWER_TERM")
        self.assertIn("All Servers 2", self.text("#rule"))
        self.assertIn("adopt_term", self.text("#dispatch-mailbox .lit.ran"))
        self.play_step()
        self.assertEqual(self.lit_cell(), "candidate-VOTE_REPLY")
        self.press("]]]]")
        self.assertIn("Timeout", self.text("#pile [aria-pressed=true]"))
        self.press(",,")
        self.assertEqual(self.text("#progress"), "2 of 8")

    def disturb_messages(self):
        self.click("#toggle-free")
        self.click(".message circle")
        self.assertIn("S1 sent: RequestVote to", self.text("#chosen"))
        self.click("#drop")
        self.press("mz")
        self.assertEqual(self.value("state.messages.map(each => (each.arrives - each.sent) / 1e6).sort()"),
                         [10, 10, 60])
        self.press("nnn4")
        self.picture("free")
        self.click("#share")
        before = self.value("[state.digest, state.now, chosenServer().id]")
        self.load(self.value("location.href"))
        self.assertEqual(self.value("[state.digest, state.now, chosenServer().id]"), before)

    def plant_a_mistake(self):
        self.choose_lesson("keeps-leading")
        self.assertIn("to_follower", self.text("#per-state del"))
        self.assertIn("RAFT_LEADER", self.text("#dispatch-mailbox ins"))
        self.press("+++++")
        self.play_step()
        self.play_step()
        self.assertIn("Election Safety is broken", self.text("#failure"))
        self.assertEqual(self.text("#agreement"), "Both designs fail in the same way.")

    def follow_released_links(self, url):
        self.load(url + "tour=unknown")
        self.assertIn("There is no tour named", self.text("#note"))
        self.load(url + "mistake=term-ignored&design=dispatch-mailbox&step=3")
        self.assertEqual(self.value("[state.design, state.failed]"), ["dispatch-mailbox", True])
        self.click("#toggle-free")
        self.assertNotIn("expect", self.text("#failure, #story, #why"))
        self.load(url + "tour=figure-8&step=4")
        self.assertEqual(self.value("state.now"), 650 * 10 ** 6)
        self.assertIn("Entry 3 is on S1, S2, S3", self.text("#reasons .yes"))
        self.assertIn("has term 2, and S1 leads term 4", self.text("#reasons .no"))
        self.assertEqual(self.text("#verdict"), "Entry 3 is not committed.")
        self.assertEqual(self.value("[...document.querySelectorAll('#logs .match')].map(mark => "
                                    "[mark.closest('tr').rowIndex, mark.parentNode.cellIndex])"), [[2, 4], [3, 3]])

    def open_every_cell(self):
        self.value("await openLesson({tour: 'election', step: 5})")
        for cell in self.value("[...document.querySelectorAll('#cells [aria-pressed]')].map(each => each.id)"):
            self.value(f"by('{cell}').click()")
            for design in DESIGNS:
                self.assertTrue(self.text(f"#{design} .lit"), (cell, design))
            self.assertRegex(self.text("#per-state .label"), "(?=.*wait)(?=.*timeout)", cell)
            self.assertEqual(self.value(CUT_OFF), [], cell)

    def open_every_step(self):
        places = set()
        for link, first, count in self.value("LESSONS.map(each => [each.link, each.firstNumber, each.steps.length])"):
            for step in range(first, first + count):
                self.value("await openLesson(%s)" % json.dumps({**link, "step": step}))
                self.picture("-".join([*link.values(), str(step)]))
                places.add(self.value("JSON.stringify(by('continue').getBoundingClientRect(), "
                                      "(_, value) => typeof value === 'number' ? Math.round(value) : value)"))
                self.assertEqual(len(places), 1, f"Continue has moved in {link}, step {step}: {places}")
                if self.value("currentStep().view in DECISIONS"):
                    self.assertTrue(self.text("#verdict"), (link, step))
            self.assertEqual(bool(re.search("is broken|ends here", self.text("#failure"))), "tour" not in link, link)

    def start_a_cluster(self):
        self.click("#toggle-free")
        self.click("#toggle-code")
        for design in ("step", "dispatch-mailbox"):
            self.click("[popovertarget=setup]")
            self.value(f"by('design').value = '{design}', by('paper').checked = false")
            self.click("#new")
            self.assertEqual(self.value("[state.design, state.paper, state.mistake]"), [design, False, ""])
            self.assertEqual(self.value("by('no-code').checkVisibility()"), design == "step")
        for is_primer in (True, False):
            self.click("[popovertarget=setup]")
            self.value(f"by('design').value = 'dispatch', by('primer').checked = {json.dumps(is_primer)}")
            self.click("#new")
            self.assertEqual(self.value("[state.design, state.primer]"), ["dispatch", is_primer])
