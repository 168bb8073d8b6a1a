"""raftctl web: a browser shows a running cluster, sees who is killed, and orders faults where it may."""
import os
import re
import shutil
import unittest

import pytest

from cluster import CALM, RAFTCTL, Case, run, wait_until
from mailraft.harness import browser
from sites import Sites

pytestmark = pytest.mark.extended


class Live(Sites, Case):
    def serve(self, cluster, *more):
        return self.site(RAFTCTL, "web", "-c", cluster.config, *more, "0")

    def start(self):
        cluster = self.cluster(settings=CALM)
        cluster.init()
        for server in cluster.servers:
            server.start("--allow-faults")
        cluster.wait_for_leader()
        return cluster

    def test_it_is_for_this_machine_and_changes_nothing(self):
        cluster = self.start()
        url = self.serve(cluster).group(1)
        self.assertEqual(self.ask(url)[0], 200)
        self.assertIn('"orders":false', self.ask(url + "state")[1])
        self.assertEqual(self.ask(url + "none")[0], 404)
        # A name of another site that leads here, and an order without the address's token.
        self.assertEqual(self.ask(url + "state", headers={"Host": "example.org"})[0], 403)
        for headers in ({}, {"X-Token": ""}, {"X-Token": "0" * 32}):
            self.assertEqual(self.ask(url + "fault", data=b"ring", headers=headers)[0], 403)
        allowed = self.serve(cluster, "--allow-faults")
        self.assertNotIn(allowed.group(2)[1:], self.ask(allowed.group(1))[1])
        self.assertEqual(self.ask(allowed.group(1) + "fault", data=b"ring", headers={"X-Token": "x"})[0], 403)
        token = {"X-Token": allowed.group(2)[1:]}
        self.assertEqual(self.ask(allowed.group(1) + "fault", data=b"ring", headers=token), (200, "done\n"))
        status, text = self.ask(allowed.group(1) + "fault", data=b"nonsense", headers=token)
        self.assertEqual(status, 409, text)

    @unittest.skipUnless(browser.BROWSER, "chromium is missing: tools/setup look installs it")
    def test_a_browser_sees_a_kill_and_makes_a_partition(self):
        cluster = self.start()
        leader = cluster.wait_for_leader()
        with leader.client() as client:
            for number in range(100):
                client.set("key:%d" % number, "value")
        address = self.serve(cluster, "--allow-faults")
        pictures = os.environ.get("PICTURES")  # a directory: for who wants to look
        with browser.Page(address.group(0).split(" ")[0]) as page:
            def text(of):
                return page.run("document.querySelector('%s')?.textContent ?? ''" % of)

            def shoot(name):
                for width, height, dark in ((1200, 800, False), (1200, 800, True), (390, 800, False)):
                    if pictures:
                        page.picture(os.path.join(pictures, "%s-%d%s.png" % (name, width, "-dark" * dark)),
                                     width, height, dark)

            wait_until("the leader is shown", lambda: "server %d leads" % leader.number in text("#head"))
            self.assertIn("a quorum voted for it", text("#changes"))
            self.assertEqual(page.run("document.querySelectorAll('article').length"), 3)
            # Nothing is wider than the window of a phone.
            page.order("Emulation.setDeviceMetricsOverride", width=390, height=800, deviceScaleFactor=1, mobile=True)
            self.assertLessEqual(page.run("document.documentElement.scrollWidth"), 390)
            shoot("well")
            leader.kill()
            successor = wait_until("another one leads", lambda: cluster.leader(cluster.running()))
            wait_until("the page shows it", lambda: "server %d leads" % successor.number in text("#head"))
            wait_until("the page shows who is gone", lambda: "unreachable" in text("#server%d" % leader.number))
            self.assertIn("server %d led in term" % successor.number, text("#changes"))
            shoot("killed")
            leader.start("--allow-faults")
            wait_until("all are there", lambda: "3 of 3 voters follow it" in text("#head"))
            page.run("document.querySelector('#server%d button').click()" % successor.number)
            wait_until("the page shows the fault", lambda: "cut" in text("#server%d .faults" % successor.number))
            wait_until("the others have a leader", lambda: re.search(
                r"server (?!%d)\d leads" % successor.number, text("#head")))
            shoot("isolated")
            page.run("document.querySelector('[data-order=heal]').click()")
            wait_until("all is well", lambda: "the cluster is healthy" in text("#says"))
            self.assertEqual(page.errors(), [])
            self.site_process.kill()
            wait_until("the page has no source", lambda: "not responding" in text("#head"))
            self.assertNotRegex(page.run("document.body.innerText"), "healthy|leader|committed")

    @unittest.skipUnless(browser.BROWSER, "chromium is missing: tools/setup look installs it")
    @pytest.mark.nightly
    def test_the_store_is_shown_and_readable_after_a_restore(self):
        cluster = self.cluster(settings=CALM + "slowlog-log-slower-than 0\n").start()
        cluster.wait_for_leader().client().set("private", "x" * 20000)
        backup = os.path.join(self.directory, "backup")
        wait_until("there is a backup", lambda: run(RAFTCTL, "backup", "-c", cluster.config, backup)[0] == 0)
        url = self.serve(cluster).group(1)
        with browser.Page(url) as page:
            def shows(selector, pattern):
                return re.search(pattern, page.run("document.querySelector('%s').innerText" % selector), re.S)

            wait_until("the store is shown", lambda: shows("#servers", r"data\s+19.6 KiB.*memory.*clients.*release"))
            for server in cluster.servers:
                server.kill()
            wait_until("the title says so", lambda: page.run("document.title") == "! no server answers: mailraft")
            for server in cluster.servers:
                shutil.rmtree(server.data)
                server.make("--restore=" + backup if server.number == 1 else "--init")
            for server in cluster.servers:
                server.start()
            client = cluster.wait_for_leader().client()
            client.config_set("maxmemory", 10000)
            wait_until("commands are shown", lambda: client.strlen("private") and shows("#commands", r"strlen\s+[1-9]")
                       and shows("#slow", " ms") and shows("#says", "-OOM.*next: .*runbooks.md"))
            self.assertNotIn("private", self.ask(url + "state")[1])
            self.assertTrue(shows("#peak", r"at most \d{1,3}$"))
            for width in 1200, 390:
                page.picture(os.path.join(os.environ.get("PICTURES", self.directory), "restored-%d.png" % width), width)
                self.assertFalse(page.run("[...document.querySelectorAll('html, article')]"
                                          ".some(box => box.scrollWidth > box.clientWidth)"))
            self.assertEqual(page.errors(), [])


if __name__ == "__main__":
    unittest.main()
