"""The WebAssembly page, opened from a file. `make playground-test` builds it and runs these tests."""
import json
import random
from pathlib import Path

import pytest

from cluster import BUILD, TOP, run
from firefox import Firefox
from live_page import Chromium, Visit, lessons
from live_session import DESIGNS, ORDERS, Session

pytestmark = pytest.mark.separate
PAGE = Path(TOP, "build/playground/index.html")


class Playground(Visit, Session):
    def ask_both(self, path, text):
        """A state includes a digest of every byte of the trace."""
        native = self.post(path, text)
        reply = self.page.run("post(...%s).then(JSON.stringify)" % json.dumps([path, text]))
        self.assertEqual({**json.loads(reply), "runs": 0}, {**native, "runs": 0}, (path, text))
        return native

    def random_session(self, seed, design):
        dice = random.Random(seed)
        self.post("open", f"cluster 5\nspares 2\ndesign {design}\nseed {seed}\n")
        for order in dice.sample(ORDERS, len(ORDERS)):
            self.post("run", "%dms" % dice.randrange(300))
            self.post("order", order.replace("A", str(dice.randint(1, 5))).replace("B", str(dice.randint(1, 5))))
        return self.post("save")

    def compare_traces(self):
        self.start()
        scenarios = [scenario for folder in ("tours", "mistakes") for _, _, scenario in lessons(folder)]
        scenarios += [self.random_session(seed, design) for seed, design in enumerate(DESIGNS)]
        scenarios += self.value("[...CATALOG.primerTour, ...await Promise.all(STAGED.map(each => "
                                "experimentOf({strike: each.name})))]"
                                ".map(each => `design ${each.design ?? 'per-state'}\\n` + each.scenario)")
        digests = set()
        for scenario in scenarios:
            digests.add(self.ask_both("seek", "%dns" % self.ask_both("open", scenario)["end"])["digest"])
            self.ask_both("code", "1")
            self.ask_both("why", "leader")
        self.assertEqual(len(digests), len(scenarios))

    def check(self, page):
        self.page = page
        self.explore(PAGE.as_uri() + "#")
        print("interactive after", self.value("document.body.dataset.ready"), "ms")
        self.compare_traces()

    def test_chromium(self):
        self.check(Chromium(self))

    def test_firefox(self):
        self.check(Firefox(self))

    def test_a_partition_report_opens_its_runs(self):
        report = Path(self.directory, "partitions.html")
        status, text = run(Path(BUILD, "raftsim"), "partitions", "--html", report, "--playground", PAGE.as_uri(),
                           "3/2to1,3to1", "5/1-2,1-3,1-4,1-5/lag")
        self.assertEqual(status, 0, text)
        self.page = Chromium(self)
        self.page.visit(report.as_uri())
        self.page.run("filter.value = 'all patterns'; filter.onchange()")
        results = self.page.run("JSON.parse(data.textContent).rows.flatMap(row => row.results)")
        self.assertEqual(self.page.run("document.querySelectorAll('circle.served').length"),
                         sum(len(result["served"]) for result in results))
        links = self.page.run("[...document.querySelectorAll('a.play')].map(link => link.href)")
        self.assertEqual(len(links), 4)
        term = "Math.max(...state.servers.map(server => server.term))"
        for link, result in zip(links, results):
            self.load(link)
            self.assertEqual(self.value("state.now"), result["cut_ns"], self.text("#note"))
            before = self.value(term)
            self.value(f"await move('seek', '{result['cut_ns'] + 4 * 10 ** 9}ns')")
            self.assertEqual(self.value(term) - before, result["terms"])

    def test_size_and_licences(self):
        self.assertLess(PAGE.stat().st_size, 2 * 10 ** 6)
        for author in ("Petteri Aimonen", "Petri Lehtinen", "Yann Collet", "Rich Felker"):
            self.assertTrue(author in PAGE.read_text(), author)
