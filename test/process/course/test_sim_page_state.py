"""Whatever is pressed on the live page, it takes effect or says why not, and the address repeats the screen."""
import json
import random
import unittest
from pathlib import Path

import pytest

from cluster import wait_until
from live_page import CUT_OFF, Chromium, Visit
from live_session import Session
from mailraft.harness import browser

pytestmark = pytest.mark.extended

# The test draws each frame itself, so a seed repeats its run on any host.
OWN_FRAMES = """let nextFrame, frameTime = 0;
    window.requestAnimationFrame = callback => nextFrame = callback;
    async function showFrames(count) {
      for (; count > 0 && playing; count--) { nextFrame(frameTime += 100); await queue; }
    }
    async function finishStep() {
      by("speed").value = by("speed").max;
      await showFrames(100);
      by("speed").value = by("speed").defaultValue;
    }"""
# Speed, typed text and a guess belong to the user, not to the address.
SCREEN = """[...document.querySelectorAll('header *, main *')]
    .filter(each => each.checkVisibility({visibilityProperty: true}) && each.getBoundingClientRect().height &&
                    each.id !== 'rate' && each.id !== 'guessed')
    .map(each => [each.tagName, each.id.replace(/^message.*/, ''), each.children.length ? '' : each.textContent,
                  ...['class', 'transform', 'aria-pressed', 'disabled'].map(name => each.getAttribute(name))].join(' '))
    .sort()"""
OUTSIDE = """[location.hash, playing, state.now, document.querySelector(':popover-open')?.id,
    document.activeElement.id,
    document.documentElement.style.colorScheme, by('speed').value, by('primer').checked, by('paper').checked]"""
# Returns a point on the control that a number from 0 to 1 chooses. What is already chosen can have no effect.
AIM = """((selector, part) => {
    const all = [...(document.querySelector(':popover-open') ?? document).querySelectorAll(selector)].filter(each =>
        each.checkVisibility() && !each.matches('#open, #save, :disabled, [aria-pressed=true], .chosen, .picked'));
    const control = all[Math.floor(part * all.length)];
    control?.scrollIntoView({block: 'nearest', inline: 'nearest'});
    const box = control?.getBoundingClientRect(), point = box && [box.x + box.width / 2, box.y + box.height / 2];
    return point && control.contains(document.elementFromPoint(...point)) && [...point, control.outerHTML];
})"""
CONTROLS = ("header button", "#lesson button", "#lesson button", "#console button", "#code button", "#table button",
            "#tabs button, #telling .tab", ".server, .link, .message", ".strikable", "[data-mode=free] td.committed")
KEYS = (*"wgtlkorpcdhfunxzm[]+-,. 123456789", " ", "Enter", "ArrowLeft", "ArrowRight")
STATEMENTS = ('set name "Ada Lovelace"', "get missing", "config all heartbeat 100ms", "member add 6", "kill leader",
              "partition 1 / 2,3", "disk all slow=8ms", "load 1000/s for 20ms", "nonsense")
STARTS = ("tour=flows", "play=free", "tour=mailbox&step=2", "strike=rules.c:129", "tour=source", "mistake=early-reply")


@unittest.skipUnless(browser.BROWSER, "chromium is missing: tools/setup look installs it")
class Tabs(Visit, Session):
    """Two tabs of one `raftsim live`. The second only opens the addresses of the first."""

    def visit(self, fields, size=(1366, 768)):
        self.start()
        self.page = Chromium(self)
        first = self.page.driver.current_window_handle
        self.page.driver.switch_to.new_window("tab")
        self.tabs = [first, self.page.driver.current_window_handle]
        for tab in reversed(self.tabs):
            self.page.driver.switch_to.window(tab)
            self.page.resize(*size)
            self.page.order("Page.addScriptToEvaluateOnNewDocument", source=OWN_FRAMES)
        self.load(self.url + self.token + "&" + fields)

    def go(self, fields):
        self.navigate(f"location.hash = '{fields}'")

    def navigate(self, script):
        self.value("await new Promise(done => { addEventListener('hashchange', done, {once: true}); %s; })" % script)

    def key(self, key):
        self.page.order("Input.dispatchKeyEvent", type="keyDown", key=key, text="\r" if key == "Enter" else "")

    def type(self, statement):
        self.key(":")
        self.page.order("Input.insertText", text=statement)
        self.key("Enter")
        self.value("by('order').value = '', by('order').blur()")

    def click_at(self, x, y):
        for kind in ("mousePressed", "mouseReleased"):
            self.page.order("Input.dispatchMouseEvent", type=kind, x=x, y=y, button="left", clickCount=1)

    def assert_address_repeats_the_screen(self):
        self.value("isGuided() ? await finishStep() : playing && by('play').click()")
        address, screen = self.value(f"[location.href, {SCREEN}]")
        self.page.driver.switch_to.window(self.tabs[1])
        self.load(address)
        repeated_address, repeated = self.value(f"[location.href, {SCREEN}]")
        self.assertEqual(repeated_address, address)
        self.assertCountEqual(repeated, screen, address)
        self.page.driver.switch_to.window(self.tabs[0])


class AtRandom(Tabs):
    def act(self, dice):
        """Returns what it has done, or None if there was nothing to do."""
        is_guided, has_popover, chosen = self.value(
            "showNote(''), document.activeElement.blur(), "
            "[isGuided(), Boolean(document.querySelector(':popover-open')), chosenServer().id]")
        luck = dice.random()
        if has_popover or luck < 0.5:
            selector = "button, [type=checkbox]" if has_popover else dice.choice(CONTROLS)
            target = self.value(f"{AIM}({json.dumps(selector)}, {dice.random()})")
            if not target:
                self.value("document.querySelector(':popover-open')?.hidePopover()")
                return None
            asked = self.value("where.question ?? ''").replace("index", "entry")
            self.click_at(*target[:2])
            return None if f'title="{asked} (' in target[2] else target[2]  # that entry is already chosen
        if luck < 0.54 and self.value("navigation.canGoBack && navigation.entries()[navigation.currentEntry.index - 1]"
                                      ".url !== location.href"):
            self.navigate("history.back()")
            return "Back"
        if luck < 0.62 and not is_guided:
            self.type(statement := dice.choice(STATEMENTS))
            return statement
        key = dice.choice([key for key in KEYS if key != str(chosen)])
        lesson, is_last = self.value("[where.lesson?.link, isGuided() && isLastStep()]")
        self.key(key)
        if not (is_last and key in (" ", "Enter", "ArrowRight")):
            self.assertEqual(self.value("where.lesson?.link ?? null"), lesson, f"{key} has left the lesson")
        return key

    def assert_the_chosen_server_still_obeys(self):
        """An action that the simulator records but ignores changes the address and the story too."""
        was_up = self.value("document.activeElement.blur(), isUp(chosenServer())")
        self.key("k" if was_up else "r")
        is_up, note = self.value("[isUp(chosenServer()), by('note').textContent]")
        self.assertTrue(note or is_up != was_up, "the server has ignored an action")

    def press_at_random(self, seed, size, actions):
        dice = random.Random(seed)
        self.visit("tour=basics", size)
        for fields in STARTS:
            self.go(fields)
            for number in range(actions):
                if number == actions // 2 and self.value("isGuided()"):
                    self.value("by('toggle-free').click()")
                self.value("isGuided() && await showFrames(1)")  # a step that has not moved yet cannot be replayed
                before = self.value(f"document.activeElement.blur(), [{OUTSIDE}, {SCREEN}]")
                done = self.act(dice)
                *after, note = self.value(f"[{OUTSIDE}, {SCREEN}, by('note').textContent]")
                print(fields, repr(done)[:100], note)
                self.assertTrue(done is None or note or after != before, "nothing has happened")
                self.value(f"await showFrames({dice.choice((0, 1, 8))})")
                if dice.random() < 0.15 or number == actions - 1:
                    self.value("document.querySelector(':popover-open')?.hidePopover()")
                    self.assert_address_repeats_the_screen()
            self.assert_the_chosen_server_still_obeys()

    def test_a_short_visit(self):
        self.press_at_random(1, (1366, 768), 12)

    @pytest.mark.nightly
    def test_a_long_visit(self):
        self.press_at_random(2, (1024, 768), 100)

    @pytest.mark.nightly
    def test_a_long_visit_by_phone(self):
        self.press_at_random(3, (390, 664), 100)


@pytest.mark.nightly
class Faults(Tabs):
    def test_lessons(self):
        self.visit("tour=flows&step=1")
        self.keys_and_clicks_stay_in_the_lesson()
        self.back_returns_to_what_was_left()
        self.only_a_run_that_proves_something_grades_a_guess()
        self.the_table_fits_beside_the_ring()
        self.the_code_is_readable()

    def keys_and_clicks_stay_in_the_lesson(self):
        self.click("#continue")
        self.press(" ")
        self.value("await finishStep()")
        self.assertEqual(self.value("[location.hash, by('progress').textContent, by('owner').textContent]"),
                         ["#tour=flows&step=3", "8 of 14", "S2's mail"])
        for article in ("per-state", "dispatch-mailbox"):
            self.assertRegex(self.text(f"#{article} .ran"), "adopt_term.*answer_request_vote")
        self.click("#per-state .lit.ran")
        self.press("k")
        self.assertIn("only in free play", self.text("#note"))
        self.assertEqual(self.value("location.hash"), "#tour=flows&step=3")

    def back_returns_to_what_was_left(self):
        self.go("tour=basics&step=2")
        self.click("#toggle-code")
        self.assertEqual(self.value("[where.lesson.name, where.step, showsCode()]"), ["basics", 1, True])
        self.click("#toggle-free")
        self.press("k")
        screen = self.value(SCREEN)
        self.click("#toggle-free")
        self.assertIn("Back button", self.text("#note"))
        self.navigate("history.back()")
        self.assertEqual(self.value(SCREEN), screen)

    def only_a_run_that_proves_something_grades_a_guess(self):
        for place, guess, verdict in (
                ("rules.c:129", "data", "You guessed right: wrong data."),
                ("per_state.c:48", "data", "Your guess: wrong data. Result: hang or crash."),
                ("rules.c:224", "nothing", "Your guess: nothing. No run proves it right or wrong.")):
            self.go("strike=" + place)
            self.assertEqual((self.text("#progress"), self.text("#failure")), ("1 of 2", ""))
            self.click("#guess-" + guess)
            self.value("await finishStep()")
            self.assertEqual(self.text("#guessed"), verdict)

    def the_table_fits_beside_the_ring(self):
        self.page.resize(1024, 768)
        for fields in ("tour=election&step=3", "tour=flows&step=9&code=yes"):
            self.go(fields)
            self.assertEqual([part for part in self.value(CUT_OFF) if part not in ("code", "logs")], [], fields)

    def the_code_is_readable(self):
        self.go("tour=flows&step=2")
        self.page.resize(1024, 768)
        self.assertGreater(self.value("parseFloat(getComputedStyle(document.querySelector('.lit')).fontSize)"), 11)
        self.page.resize(390, 664)
        self.assertRegex(self.value("by('per-state').innerText"), r"(?s)for \(;;\).*mailbox_collect")
        self.assertGreaterEqual(self.value("document.querySelector('.lit .scissors').offsetHeight"), 24)

    def test_free_play(self):
        self.visit("play=free")
        self.reconnect_includes_the_spare_servers()
        self.keys_and_values_are_drawn_as_they_are()
        self.a_new_cluster_starts_afresh()
        self.the_page_and_its_link_outlive_a_restart()

    def reconnect_includes_the_spare_servers(self):
        self.value("await move('run', '1s')")
        self.press("cc")
        self.assertEqual(self.value("state.links"), [])
        self.press("u")
        self.assertEqual(self.text("[data-key=c] span"), "Reconnect")
        self.assertEqual(self.value("state.links.filter(link => link.from !== link.to).length"), 12)
        self.press("h")

    def keys_and_values_are_drawn_as_they_are(self):
        for statement in ('set name "Ada Lovelace"', "set a 1", "set b 2", "get missing"):
            self.type(statement)
            self.value("await move('run', '500ms')")
        self.assertEqual(self.text("#logs tr:first-child .held"), "a|b|name")
        for selector, text in (("td .value", "Ada Lovelace|1|2"), (".held .value", "1|2|Ada Lovelace")):
            self.assertEqual(self.text("#logs tr:nth-child(2) " + selector), text)

    def a_new_cluster_starts_afresh(self):
        scenario = Path(self.directory, "slow.scn")
        scenario.write_text("cluster 3\ndesign step\nlatency 70ms\nrun 1s\nkill 2\nrun 1s\n")
        self.page.driver.find_element("id", "file").send_keys(str(scenario))
        wait_until("the file is open", lambda: "Opened slow.scn" in self.text("#note"))
        self.click("[popovertarget=setup]")
        self.click("#new")
        self.assertEqual(self.value("[state.design, state.latencyMax]"), ["step", 15 * 10 ** 6])
        self.click("[popovertarget=setup]")
        self.click("#primer")
        self.assertEqual(self.text("#design option:enabled"), "per-state|dispatch")
        self.click("#new")
        self.assertEqual(self.value("[state.design, state.primer]"), ["per-state", True])

    def the_page_and_its_link_outlive_a_restart(self):
        self.press("k")
        self.assertEqual(self.value("state.servers[0].state"), "down")
        self.site_process.kill()
        self.site_process.wait()
        self.start("--port", self.url.split(":")[2][:-1])
        self.page.driver.switch_to.window(self.tabs[1])
        self.load(self.url + self.token)
        self.page.driver.switch_to.window(self.tabs[0])
        self.press("2k")
        self.assertEqual(self.value("state.servers.map(server => server.state)"), ["down", "down", "follower"])
        self.assert_address_repeats_the_screen()
