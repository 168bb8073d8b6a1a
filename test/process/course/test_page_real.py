"""The last picture of real servers' timeline, compared with their files."""
import json
import signal
import unittest
from collections import Counter
from pathlib import Path

import pytest

from cluster import RAFTCTL, RAFTDUMP, Case, run, wait_until
from mailraft.harness import browser

pytestmark = pytest.mark.extended

LAST_PICTURE = """
  document.dispatchEvent(new KeyboardEvent("keydown", {key: "End"})); draw();
  const [head, ...rows] = [...by("logs").querySelectorAll("tr")].map(row => [...row.cells].map(cell => cell.innerText));
  told.states = rows.map(row => row[0].split(" ")[1]);
  told.boxes = rows.map(row => row.slice(1).map((term, at) => [+head[at + 1], +term]));
  const facts = runs[0].servers.map(id => runs[0].lanes.get(id).facts.at(-1));
  told.logs = facts.map(({terms, last}) => Array.from({length: last}, (_, at) => [at + 1, termAt(terms, at + 1)]));
  told.terms = facts.map(fact => fact.term);
  told.arrived = runs[0].messages.filter(message => message.fate === "arrived").length;
"""


def trace_of(server):
    return Path(server.data + ".jsonl")


def events_of(server):
    return [json.loads(line) for line in trace_of(server).read_text().split("\n")[:-1]]


@unittest.skipUnless(browser.BROWSER, "chromium is missing: tools/setup look installs it")
class RealServers(Case):
    def last_picture(self, cluster):
        page = Path(self.directory, "run.html")
        status, text = run(RAFTCTL, "trace", "--html", page, *map(trace_of, cluster.servers))
        self.assertEqual(status, 0, text)
        told = browser.look(page, LAST_PICTURE)
        self.assertEqual(told["errors"], [])
        return told

    def kill(self, cluster, server):
        """Returns as soon as a peer has traced that the connection has closed."""
        cluster.wait_until_equal()
        last = wait_until("the server answers", server.info)["raft_last_index"]
        wait_until("the trace is written", lambda: any(event.get("log", 0) >= last for event in events_of(server)))
        server.end(signal.SIGKILL)
        end = events_of(server)[-1]["t"]
        wait_until("a peer notices", lambda: any(
            event.get("peer") == str(server.number) and event["t"] > end
            for peer in cluster.running() for event in events_of(peer)))

    def test_the_last_picture_equals_the_files(self):
        cluster = self.cluster()
        cluster.init()
        for server in cluster.servers:
            server.start("--trace", trace_of(server))
        cluster.wait_until_joined()
        with cluster.wait_for_leader().client() as client:
            for number in range(3):
                client.set("key", number)
        killed = cluster.others(cluster.wait_for_leader())[0]
        self.kill(cluster, killed)
        self.assertEqual(self.last_picture(cluster)["states"][killed.number - 1], "down")
        killed.start("--trace", trace_of(killed))
        cluster.wait_until_joined()
        killed = cluster.wait_for_leader()
        self.kill(cluster, killed)
        self.assertEqual(self.last_picture(cluster)["states"][killed.number - 1], "down")
        with cluster.wait_for_leader().client() as client:
            client.set("key", "last")
        cluster.wait_until_equal()
        for server in cluster.running():
            self.assertEqual(server.end(signal.SIGTERM), 0)
        told = self.last_picture(cluster)
        self.assertEqual(told["states"], ["down"] * 3)
        sent, received = (Counter(json.dumps(event["msg"]) for server in cluster.servers for event in events_of(server)
                                  if event["name"].startswith(verb)) for verb in ("Send", "Receive"))
        self.assertEqual(told["arrived"], (sent & received).total())
        self.assertTrue(any(told["boxes"]))
        for server, boxes, drawn, term in zip(cluster.servers, told["boxes"], told["logs"], told["terms"], strict=True):
            self.assertEqual(boxes, drawn[len(drawn) - len(boxes):])  # the table has only the newest entries
            records = list(map(json.loads, run(RAFTDUMP, "--json", "--entries", server.data)[1].splitlines()))
            stored = [[each["index"], each["term"]] for each in records if each["kind"] == "entry"]
            if server is killed:  # it may have appended an entry of its own just before
                drawn, stored = drawn[:len(stored)], stored[:len(drawn)]
            else:
                self.assertEqual(term, max(each["term"] for each in records if each["kind"] == "metadata"))
            self.assertGreater(len(drawn), 5)
            self.assertEqual(drawn, stored, server.number)
