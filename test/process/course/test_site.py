"""The static site. `make site-test` builds it and runs these tests. With PICTURES=DIRECTORY screenshots are kept."""
import functools
import http.server
import io
import os
import re
import subprocess
import sys
import tempfile
import threading
import unittest
import urllib.request
import zipfile
from pathlib import Path

import pytest

from cluster import TOP, wait_until
from live_page import Chromium

pytestmark = pytest.mark.separate


class Handler(http.server.SimpleHTTPRequestHandler):
    def end_headers(self):
        # The browser blocks and reports every request to another host, which fails the test.
        self.send_header("Content-Security-Policy", "default-src 'self' 'unsafe-inline' 'unsafe-eval' data: blob:")
        super().end_headers()

    def do_GET(self):
        if self.path != "/favicon.ico":  # the browser asks for it unprompted
            return super().do_GET()
        self.send_response(204)
        self.end_headers()


class Reader(unittest.TestCase):
    def setUp(self):
        server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), functools.partial(Handler, directory=f"{TOP}/build"))
        threading.Thread(target=server.serve_forever, daemon=True).start()
        self.addCleanup(server.shutdown)
        self.site = f"http://127.0.0.1:{server.server_port}/site/"
        self.page = Chromium(self)
        self.page.resize(1366, 900)

    def links(self, selector):
        return self.page.run(f"[...document.querySelectorAll('{selector}')].map(a => [a.textContent.trim(), a.href])")

    def picture(self, name):
        if "PICTURES" in os.environ:
            self.page.driver.save_screenshot(f"{os.environ['PICTURES']}/site-{name}.png")

    def test_the_navigation_reaches_every_page_and_part(self):
        self.page.visit(self.site)
        self.picture("home")
        entries = self.links(".md-nav--primary a")
        for page in Path(TOP, "docs").glob("*.md"):
            self.assertIn(f"{self.site}docs/{page.stem}.html", [address for _, address in entries])
        guide = [f"{self.site}docs/{name}.html"
                 for name in re.findall(r"^\d+\. .*?\((.*?)\.md\)", Path(TOP, "docs/guide.md").read_text(), re.M)]
        pages = [address for _, address in entries]
        first = pages.index(guide[0])
        self.assertEqual(pages[first:first + len(guide)], guide)
        parts = dict(entries)
        for title, text in (("Book", "three control flows"), ("Slides", "dispatch"), ("Timelines", "figure 8")):
            self.page.visit(parts[title])
            self.assertIn(text, self.page.run("document.body.textContent"))
            self.picture(title.lower())
        self.page.visit(parts["Playground"])
        wait_until("the playground is ready", lambda: self.page.run("document.body.dataset.ready"), 60)
        self.picture("playground")
        with urllib.request.urlopen(parts["Lab archive (zip)"]) as reply:
            self.assertIsNone(zipfile.ZipFile(io.BytesIO(reply.read())).testzip())

    def test_the_teaching_page_and_its_materials_link_to_each_other(self):
        teaching = self.site + "docs/teaching.html"
        self.page.visit(teaching)
        self.picture("teaching")
        materials = dict(self.links("article table:first-of-type strong a"))
        self.assertEqual(materials.pop("The lab archive"), self.site + "raftlab.zip")
        self.assertEqual(len(materials), 4)
        for address in materials.values():
            self.page.visit(address)
            self.assertIn(["Learning Raft", teaching], self.links("a"), address)

    def test_the_playgrounds_links_into_the_primer_exist(self):
        playground = Path(TOP, "build/site/playground/index.html").read_text()
        links = re.findall(r'"\.\./(book/[\w-]+\.html)#([\w-]+)"', playground)
        self.assertGreater(len(links), 30)
        for page, anchor in links:
            self.assertTrue(f'id="{anchor}"' in Path(TOP, "build/site", page).read_text(), (page, anchor))

    def test_search_and_a_narrow_screen(self):
        self.page.visit(self.site + "docs/install.html")
        self.picture("install")
        self.page.driver.find_element("name", "query").click()
        self.page.driver.find_element("name", "query").send_keys("restore")
        wait_until("search finds the page", lambda: any(address.startswith(self.site + "docs/backup-recovery.html")
                                                        for _, address in self.links(".md-search-result a")), 60)
        self.picture("search")
        self.page.visit(self.site + "docs/commands.html")
        self.picture("table")
        self.page.resize(390, 900)
        self.assertEqual(self.page.run("document.documentElement.scrollWidth"), 390)
        self.picture("phone")

    def test_search_finds_the_books_chapters_and_sections(self) -> None:
        for query, target, chapter in (
                ("electing a leader", "book/elections.html", "Electing a leader"),
                ("who waits for the disk", "book/dispatch.html#who-waits-for-the-disk", "One handler under a lock")):
            self.page.visit(self.site + "docs/install.html")
            self.page.driver.find_element("name", "query").click()
            self.page.driver.find_element("name", "query").send_keys(query)
            wait_until(f"search finds {target}", lambda: any(
                re.sub(r"\?[^#]*", "", address) == self.site + target and query in text.lower()
                for text, address in self.links(".md-search-result a")), 60)
            self.assertIn(f"Book: {chapter}", [title for title, _ in self.links(".md-search-result h1")])
            self.picture("search-" + Path(target).stem)


class Author(unittest.TestCase):
    def setUp(self):
        self.tree = Path(self.enterContext(tempfile.TemporaryDirectory()))
        for name in ("build/playground/index.html", "build/book/index.html", "build/pages/index.html",
                     "build/pages/slides.html", "build/comparison/report.html", "labs.zip", "docs/unlisted.md",
                     "docs/z.md", "server/main.c"):
            (self.tree / name).parent.mkdir(parents=True, exist_ok=True)
            (self.tree / name).write_text(f"# Title of {name}\n")

    def build(self, text, index="| Start | [z](docs/z.md), [a](docs/a.md) |"):
        (self.tree / "README.md").write_text(f"# Home\n## Documentation\n{index}\n")
        (self.tree / "docs/a.md").write_text(f"# Edited\n{text}\n")
        return subprocess.run([sys.executable, "-B", "-m", "mailraft.site.build", "labs.zip"], cwd=self.tree, text=True,
                              env={**os.environ, "PYTHONPATH": f"{TOP}/tools"}, capture_output=True)

    def test_pages_follow_the_index_and_githubs_markdown(self):
        done = self.build("Steps:\n- [folder](../server)\n\n<!-- generated -->\n| A |\n|---|\n| `NX\\|XX` |")
        self.assertEqual(done.returncode, 0, done.stderr)
        page = (self.tree / "build/site/docs/a.html").read_text()
        self.assertRegex(page, "(?s)Start.*Title of docs/z.md.*Edited.*More.*Title of docs/unlisted.md")
        self.assertIn('<li><a href="../source/server.html">', page)
        self.assertIn("<td><code>NX|XX</code></td>", page)
        self.assertTrue((self.tree / "build/site/source/server/main.c.html").exists())

    def test_mistakes_fail_the_build(self):
        for arguments, message in ((["[x](gone.md)"], "docs/a.md: links to docs/gone.md"),
                                   (["[x](../build/site/book/gone.html)"], "book/gone.html is broken"),
                                   (["[x](z.md#gone)"], "z.html#gone is broken"),
                                   (["[x](z.md#a=b)"], "z.html#a=b is broken"),
                                   (['<a href="../playground/index.html#gone">x</a>'], "index.html#gone is broken"),
                                   (['<a href="playground/index.html#a=b">x</a>'], "index.html#a=b is broken"),
                                   (['<script src="//example.invalid/x.js"></script>'], "needs a network"),
                                   (["![x](https://example.invalid/x.png)"], "needs a network"),
                                   (["", "No table."], "README.md: expected rows")):
            done = self.build(*arguments)
            self.assertEqual(done.returncode, 1)
            self.assertIn(message, done.stderr)
            self.assertFalse((self.tree / "build/site").exists())
