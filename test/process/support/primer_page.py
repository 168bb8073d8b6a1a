"""The part of a student's visit that concerns the primer."""
from cluster import wait_until

WRAPPED = """[...document.querySelectorAll("#code .listing code")].filter(each => each.checkVisibility() &&
    (each.scrollWidth > each.clientWidth + 1 ||
     each.clientHeight > 1.5 * parseFloat(getComputedStyle(each).lineHeight) * each.textContent.split("\\n").length))
    .map(each => each.textContent)"""


class PrimerVisit:
    """A mixin beside live_page.Visit."""

    def meet_the_primer(self, url):
        self.meet_one_thing_at_a_time(url)
        self.compare_the_flows(url)
        self.take_over_the_primer()
        self.strike_a_staged_line(url)
        self.strike_other_lines(url)
        self.guess(url)

    def meet_one_thing_at_a_time(self, url):
        self.load(url + "tour=flows")
        seen = []
        for _ in range(6):
            seen.append(self.value("['#cells td', '.listing'].map(selector => [...document.querySelectorAll(selector)]"
                                   ".filter(each => each.checkVisibility({visibilityProperty: true})).length)"))
            self.click("#continue")
        self.assertEqual(seen, [[0, 0], [3, 0], [9, 0], [24, 0], [24, 1], [24, 2]])
        self.load(url + "tour=mailbox")
        self.assertEqual(self.text("#caption b"), "sync")
        self.click("#toggle-code")
        self.click("#continue")
        self.assertTrue(self.value("by('threads').checkVisibility()"))
        self.value("by('previous').focus()")
        self.press("\ue007")
        self.assertEqual(self.value("[where.step, document.activeElement.id]"), [0, "continue"])

    def compare_the_flows(self, url):
        self.load(url + "tour=basics&step=8")
        self.click("#continue")
        self.assertEqual(self.value("[where.lesson.name, state.primer]"), ["flows", True])
        self.load(url + "tour=flows&design=dispatch-mailbox&step=2")
        self.assertEqual((self.text("#note"), self.text("#progress")), ("", "7 of 14"))
        self.load(url + "tour=flows&step=5")
        self.assertIn("must test the state", self.text("#caption"))
        self.assertEqual((self.lit_cell(), self.text("article:not([hidden]) .file")),
                         ("leader-VOTE_REPLY", "per_state.c|dispatch.c"))
        self.assertIn("state != CANDIDATE", self.text("#dispatch-mailbox .lit.ran"))
        self.assertNotIn("count_vote", self.text("#dispatch-mailbox .ran"))

    def take_over_the_primer(self):
        self.click("#toggle-free")
        self.press("w")
        self.value("await move('run', '100ms')")
        self.assertEqual(self.value("[state.primer, state.servers.map(each => each.values.length)]"), [True, [1] * 5])
        self.assertEqual(self.text("#follower-COMMANDS"), "refuse")
        for button in self.value("[...document.querySelectorAll('#cells button')].map(each => each.id)"):
            self.value(f"by('{button}').click()")
            articles = ["decision"] if button.startswith("open-") else ["per-state", "dispatch-mailbox"]
            self.assertTrue(all(self.text(f"#{article} .lit") for article in articles), button)
            self.assertEqual(self.value(WRAPPED), [], button)
        self.click("#show-source")
        for title in ("Loops", "Handler", "Rules", "Flush"):
            self.value(f"by('file-{title}').click()")
            self.assertEqual(self.value(WRAPPED), [], title)
        self.click("#share")
        before = self.value("[state.primer, state.digest, state.now]")
        self.load(self.value("location.href"))
        self.assertEqual(self.value("[state.primer, state.digest, state.now]"), before)

    def strike_a_staged_line(self, url):
        self.load(url + "tour=source")
        self.click("#file-Rules")
        self.click(".scissors")
        self.assertIn("strike=last-term", self.value("location.hash"))
        self.assertIn("last_log_term > last_term", self.text("#source del"))
        self.press("+++++")
        self.click("#guess-stall")
        wait_until("the step ends", lambda: not self.value("playing"), 60)
        self.play_step()
        self.play_step()
        self.assertIn("acknowledged write has vanished", self.text("#noticed"))
        self.assertEqual(self.text("#guessed"), "Your guess: no service. Result: wrong data.")
        self.click("#restore")
        wait_until("the run ends", lambda: self.value("state.now === where.lesson.steps[0].at"), 60)
        self.assertEqual(self.value("[state.struck, state.failed, noticed()]"), ["", False, ""])
        self.assertIn("strike=last-term&restored=yes", self.value("location.hash"))
        for name, outcome, last in self.value("STAGED.map(each => [each.name, each.outcome, each.steps.length])"):
            self.value(f"await openLesson({{strike: '{name}', step: {last}}})")
            self.assertEqual(self.value("[Boolean(noticed()), /ends here/.test(brokenProperty())]"),
                             [outcome == "data", outcome == "stop"], name)
        self.click("#toggle-free")
        self.assertEqual(self.value("[state.struck !== '', state.failed]"), [True, False])

    def strike_other_lines(self, url):
        self.load(url + "tour=source&file=dispatch.c")
        self.value("by('source').querySelector('[data-line=\"87\"]').click()")
        self.assertIn("append_command", self.text("#source del"))
        self.load(self.value("location.href").replace("step=1", "step=4"))
        self.assertIn("Client A should have got OK", self.text("#failure"))
        self.click("#previous")
        self.assertEqual(self.text("#progress"), "1 of 2")
        self.load(url + "strike=rules.c:1")
        self.assertIn("There is no line named", self.text("#note"))

    def guess(self, url):
        ungraded = "No run proves it right or wrong."
        for line, guess, verdict in (
                ("rules.c:165", "nothing", ungraded), ("rules.c:227", "stall", ungraded),
                ("rules.c:207", "data", ungraded),
                ("per_state.c:75", "stall", "You guessed right: no service, because a server hangs or crashes.")):
            self.load(f"{url}strike={line}&step=9&guess={guess}")
            self.assertIn(verdict, self.text("#guessed"), line)
            self.assertEqual(bool(self.text("#failure")), verdict != ungraded, line)
            self.assertEqual("No run shows harm" in self.text("#caption"), verdict == ungraded, line)
            self.assertNotIn("guess", self.value("location.href"))
        notes = self.value("await new Promise(done => { const seen = []; new MutationObserver(() => "
                           "seen.push(by('note').textContent)).observe(by('note'), {childList: true}); "
                           "openLesson({strike: 'rules.c:224'}).then(() => done(seen)); })")
        self.assertEqual((notes[0], notes[-1]), ("Trying every run without this line…", ""))
