"""The book: it is complete, works in a browser, and cannot be built with a stale reference."""
import importlib.util
import os
import re
import time
import unittest
from html import unescape
from pathlib import Path

import pytest

from cluster import BUILD, TOP, Case, run
from mailraft.harness import browser

pytestmark = pytest.mark.nightly


@unittest.skipUnless(all(map(importlib.util.find_spec, ("markdown_it", "pygments"))),
                     "markdown-it or Pygments is missing: tools/setup book installs them")
class Book(Case):
    def build(self, *options):
        self.out = os.path.join(self.directory, "book")
        return run(os.path.join(TOP, "tools/mailraft/book/build.py"), "--build", BUILD, "--out", self.out, *options, timeout=300)

    def visit(self, page, url):
        page.order("Page.navigate", url=url)
        deadline = time.monotonic() + 60
        while page.run('document.readyState === "complete" && location.href') != url:
            self.assertLess(time.monotonic(), deadline, url)
            time.sleep(0.05)

    def check_the_whole_primer_is_shown(self):
        listed = re.findall(r'<code data-n="(\d+)"(?: id="(.*?)")?>(.*)', Path(self.out, "primer.html").read_text())
        shown = {(int(number), anchor, unescape(re.sub("<.*?>", "", code))) for number, anchor, code in listed}
        for path in Path(TOP, "tools/primer").iterdir():
            for number, line in enumerate(path.read_text().splitlines(), 1):
                anchor = f"primer-{path.stem}-L{number}" if path.suffix == ".c" else ""
                if line and path.suffix not in (".md", ".target"):
                    self.assertTrue((number, anchor, line) in shown, f"{path.name}:{number}")

    @unittest.skipUnless(browser.BROWSER, "chromium is missing: tools/setup look installs it")
    def test_read_on_a_phone(self):
        code, text = self.build()
        self.assertEqual(code, 0, text)
        self.check_the_whole_primer_is_shown()
        with browser.Page("about:blank") as page:
            page.order("Emulation.setDeviceMetricsOverride", width=380, height=800, deviceScaleFactor=1, mobile=True)
            url, texts, timelines = "file://%s/index.html" % self.out, [], []
            while url:
                self.visit(page, url)
                self.assertEqual(page.run("document.documentElement.scrollWidth"), 380, url)
                texts.append(page.run("document.body.innerText"))
                timelines += page.run('[...document.querySelectorAll("iframe")].map(frame => frame.src)')
                url = page.run('document.querySelector("[rel=next]")?.href')
            self.assertEqual(len(texts), 1 + 10)
            self.assertIn("A refusal has made it a second leader", texts[1])
            self.assertIn("bool commit_advance(struct raft *raft", texts[4])
            for handout in ("Lab 4", "Lab 5", "pre-vote in both flows"):
                self.assertIn(handout, texts[10])
            self.assertGreater(len(timelines), 7)
            for url in timelines:
                self.visit(page, url)
                page.run(browser.EXPOSE)
                self.assertEqual(page.run("draw(), isWalking()"), "?" in url, url)
            self.assertEqual(page.errors(), [])

    def test_stale_references_fail_the_build(self):
        mistakes = {"@function gone": "00-preface.md:3: server/ has no function gone()",
                    "See `renamed()`.": "has no function renamed()",
                    '@quote server/rules/README.md "Nowhere"': "there is no heading 'Nowhere'",
                    '@primer rules.c "gone"': "rules.c has nothing left to show before 'gone'",
                    '@flows "enum state leader( .. gone" "void become("': "per_state.c has no line with 'gone'",
                    "@picture gone caption": "the primer has no run gone",
                    "@loops": "cannot understand '@loops'",
                    "@run README.md": "the scenario fails",
                    "[file](gone.c)": "gone.c leads to no file",
                    "[anchor](#gone)": "the link to index.html#gone is broken",
                    "![picture](https://example.org/a.png)": "needs a network"}
        with open(os.path.join(self.directory, "00-preface.md"), "w") as file:
            file.write("\n\n".join(["# Title", *mistakes]))
        code, text = self.build("--chapters", self.directory)
        self.assertEqual(code, 1, text)
        for complaint in mistakes.values():
            self.assertIn(complaint, text)
        self.assertEqual(os.listdir(self.out), [])

    def test_a_picture_whose_text_is_no_longer_true_is_refused(self):
        from mailraft.book import primer_runs
        with self.assertRaisesRegex(primer_runs.Failure, "servers are F2 L2 F2, but .* needs L2 L2 F2"):
            primer_runs.play(primer_runs.SCRIPTS["vote-reply-untested"]._replace(deleted=""))

    def test_another_folder_is_not_replaced(self):
        notes = os.path.join(self.directory, "book", "notes")
        os.makedirs(notes)
        code, text = self.build()
        self.assertEqual((code, os.path.exists(notes)), (1, True), text)
