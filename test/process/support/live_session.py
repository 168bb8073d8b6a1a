"""A client of `raftsim live`."""
import json
import os

from cluster import BUILD, Case, run
from sites import Sites

RAFTSIM = os.path.join(BUILD, "raftsim")
DESIGNS = ("per-state", "dispatch", "step", "mixed", "dispatch-mailbox")
ORDERS = ("kill A", "crash A", "restart A", "restart all", "pause A", "resume all", "isolate A", "cut A -> B", "heal",
          "heal", "delay A 50ms..75ms", "loss A 20%", "duplicate A 30%", "corrupt A 5%", "timeout A", "incr x via A",
          "get x via B", "set y A", "transfer A", "restart leader", "pause random", "snapshot A", "clock A rate 1.1",
          "member add 6", "load 50/s for 200ms", "timers off", "timers on", "hold A -> B any")


def events(path):
    """A trace without the lines that only quote the scenario's name, `run` and `expect`."""
    with open(path, encoding="utf-8") as file:
        return [line for line in file if not any(word in line for word in ('"Run"', '"text":"run ', '"text":"expect '))]


class Session(Sites, Case):
    def start(self, *words):
        self.trace = os.path.join(self.directory, "live.trace")
        self.url, self.token = self.site(RAFTSIM, "live", "--trace", self.trace, *words).groups()

    def post(self, path, text=""):
        status, answer = self.ask(self.url + path, data=text.encode(), headers={"X-Token": self.token[1:]})
        self.assertEqual(status, 200, answer)
        return answer if path == "save" else json.loads(answer)

    def assert_replays(self, scenario):
        trace = os.path.join(self.directory, "play.trace")
        code, text = run(RAFTSIM, "play", scenario, "--trace", trace)
        self.assertEqual(code, 0, text)
        live, played = events(self.trace), events(trace)
        self.assertGreater(len(live), 200)
        for one, other in zip(live + ["the end"], played + ["the end"]):
            self.assertEqual(one, other)
