"""The primer in the live page: its tours, its struck lines, and free play."""
import json
import random
import re
from pathlib import Path

import pytest

from cluster import BUILD, TOP, run
from live_page import LIVE
from live_session import RAFTSIM, Session

pytestmark = pytest.mark.extended

FLOWS = ("per-state", "dispatch")
ELECTED = "primer\ncluster 3\nlatency 10ms\ntimers off\ntimeout 1\nrun 50ms\n"
ORDERS = ("crash N", "restart N", "restart all", "isolate N", "partition 1,2 / 3-5", "heal", "heal", "timeout N",
          "set x vN via N", "set x wN via N", "get x via N", "loss N 20%", "duplicate N 30%", "delay N 20ms..90ms",
          "disk N slow=8ms", "disk N slow=40ms", "disk all heal", "pause N", "resume all")


def catalog():
    return json.loads(Path(BUILD, "variants/catalog.json").read_text())


def with_checks(scenario):
    """A live session skips a plain expectation."""
    return re.sub(r"(?m)^(not )?expect ", r"after 0ms \g<0>", scenario)


def without(place, scenario):
    flow = "dispatch" if place.startswith("dispatch.c") else "per-state"
    return f"design {flow}\n" + re.sub(r"(?m)^primer$", "primer without " + place, scenario)


def is_data_wrong(state):
    """Two servers differ after equally many commands, or the last read misses the last acknowledged write."""
    running = [server for server in state["servers"] if "values" in server]
    if any(one["applied"] == other["applied"] and one["values"] != other["values"]
           for one in running for other in running):
        return True
    writes = [call for call in state["calls"] if call["command"].startswith("set") and call.get("kind") == "ok"]
    reads = [call for call in state["calls"] if call["command"].startswith("get") and call.get("kind") in ("ok", "nil")]
    if not writes or not reads or reads[-1]["sent"] < writes[-1]["returns"]:
        return False
    return reads[-1]["reply"] not in [write["command"].split()[-1] for write in writes
                                      if write["returns"] > writes[-1]["sent"]]


class Primer(Session):
    def finish(self, scenario):
        opened = self.post("open", scenario)
        self.assertNotIn("error", opened)
        return self.post("seek", "%dns" % opened["end"])

    def test_tours_hold_in_both_flows_which_send_the_same_messages_unless_syncs_are_slow(self):
        self.start()
        for tour in catalog()["primerTour"]:
            for flow in FLOWS:
                state = self.finish(f"design {flow}\n" + with_checks(tour["scenario"]))
                self.assertEqual((state["primer"], state.get("failure")), (True, None), (tour["name"], flow))
                code = self.post("code", "1")
                self.assertGreater(state["sent"], 10)
                self.assertEqual(code["agree"], tour["name"] != "mailbox", (tour["name"], flow))
                self.assertCountEqual([side["design"] for side in code["sides"]], FLOWS)

    def test_only_a_candidate_counts_a_vote(self):
        self.start()
        self.finish("primer\ncluster 3\nlatency 10ms\ntimeout 1\nrun 25ms\n")
        files = catalog()["primerCode"]
        for side in self.post("code", "1")["sides"]:
            counted = [(turn["state"], any("count_vote(&" in files[file]["source"][line - 1]
                                           for file, line in turn["lines"]))
                       for turn in side["turns"] if turn["words"].startswith("vote-reply")]
            self.assertEqual(counted, [("candidate", True), ("leader", False)])
        for file in files:
            self.assertEqual(file["source"], Path(TOP, file["path"]).read_text().splitlines())

    def test_each_staged_run_fails_in_its_last_step_and_passes_with_the_line_restored(self):
        self.start()
        staged = [each for each in catalog()["strike"] if "place" in each]
        self.assertEqual(len(staged), len(list(LIVE.glob("strikes/*.scn"))) - 1, "the primer has lost a line")
        self.assertGreaterEqual(len({each["place"] for each in staged}), 12)
        for each in staged:
            with self.subTest(each["name"]):
                state = self.finish(without(each["place"], with_checks(each["scenario"])))
                self.assertTrue(state["failed"])
                self.assertGreater(state["now"], each["steps"][-2]["at"], state["failure"])
                if each["outcome"] == "stop":
                    self.assertIn(state["property"], ("endless loop", "assertion"))
                else:
                    self.assertEqual(state["failure"], each["scenario"].splitlines()[-1])
                self.assertEqual(is_data_wrong(state), each["outcome"] == "data")
                for flow in FLOWS:
                    state = self.finish(f"design {flow}\n" + each["scenario"])
                    self.assertEqual((state.get("failure"), state["now"]), (None, each["steps"][-1]["at"]), flow)
                    self.assertFalse(is_data_wrong(state), flow)

    def test_any_line_can_be_struck_out_of_any_run(self):
        """No line may crash or hang the simulator."""
        self.start()
        runs = {each["name"]: each["scenario"] for each in catalog()["strike"]}
        for flow in FLOWS:
            self.assertFalse(self.finish(f"design {flow}\n" + runs["other"])["failed"])
        properties = set()
        for file in catalog()["primerCode"]:
            for line in file["strikable"]:
                for name in ("other", "consistency-check", "late-vote"):
                    scenario = runs[name] if name == "other" else re.sub(r"(?m)^postpone.*\n", "", runs[name])
                    properties.add(self.finish(without(f"{Path(file['path']).name}:{line}", scenario)).get("property"))
                    self.assertIn("sides", self.post("code", "1"))
        self.assertEqual(properties, {None, "expectation", "assertion", "endless loop"})

    def test_random_faults_break_nothing_and_a_saved_run_repeats(self):
        self.start()
        for seed in range(6):
            dice = random.Random(seed)
            self.post("open", f"primer\ncluster 5\nseed {seed}\ndesign {FLOWS[seed % 2]}\nlatency 5ms..15ms\n")
            applied = {}
            for _ in range(60):
                self.post("run", "%dms" % dice.randrange(300))
                state = self.post("order", re.sub("N", lambda _: str(dice.randint(1, 5)), dice.choice(ORDERS)))
                self.assertFalse(state["failed"], state.get("failure"))
                for server in state["servers"]:
                    for index, command in enumerate(server["commands"][:server["commit"]]):
                        self.assertEqual(applied.setdefault(index, command), command)
            for order in ("heal", "disk all heal", "restart all"):
                self.post("order", order)
            self.post("run", "3s")
            self.post("order", "set x last")
            state = self.post("run", "1s")
            self.assertEqual([server["values"] for server in state["servers"]], [[{"key": "x", "value": "last"}]] * 5)
            self.assertEqual({**self.finish(self.post("save")), "runs": 0}, {**state, "runs": 0})

    def threads(self, server=1):
        """Those of the loops, and those of the handler."""
        sides = {side["design"]: side["threads"] for side in self.post("code", str(server))["sides"]}
        return [sides[flow] for flow in FLOWS]

    def test_the_mailbox_tour_shows_what_its_captions_say(self):
        self.start()
        tour, = (each for each in catalog()["primerTour"] if each["name"] == "mailbox")
        self.post("open", tour["scenario"])
        idle, burst, pile, served, lost, over, _ = (
            self.post("seek", "%dns" % step["at"]) and self.threads() for step in tour["steps"][1:])
        for before, threads in zip(idle, burst):
            self.assertEqual((before["leader"], before["waiting"], before["syncs"]), (1, 0, 1))
            self.assertEqual((threads["waiting"] + threads["sending"], threads["records"]), (80, 1))
            self.assertEqual(threads["waiting"],
                             sum(each["kind"] == "commands" for each in threads["queue"] + threads["taken"]))
            self.assertGreater(len(threads["queue"]), 50)
        self.assertEqual([(len(threads["taken"]), threads["records"]) for threads in pile], [(64, 64), (1, 1)])
        self.assertEqual([threads["served"] for threads in served], [80, 0])
        self.assertEqual([waiter["kind"] for waiter in served[1]["queue"][-4:]],
                         ["commands", "heartbeat", "append-reply", "append-reply"])
        self.assertEqual([(threads["state"], threads["leader"]) for threads in lost], [("leader", 1), ("leader", 2)])
        self.assertEqual([(threads["state"], threads["failed"]) for threads in over], [("leader", 0), ("follower", 79)])
        self.assertEqual(over[1]["served"], 1)
        self.assertEqual(over[0]["syncs"] - idle[0]["syncs"], 3)

    def test_only_the_handler_loses_its_leader_to_a_burst_whatever_the_seed(self):
        self.start()
        for seed in range(10):
            for load, has_lost in (("8000/s for 10ms", True), ("2000/s for 10ms", False), ("200000/s for 1ms", True)):
                state = self.finish(f"primer\nseed {seed}\nlatency 1ms\ndisk all slow=8ms\ntimeout 1\nrun 100ms\n"
                                    f"load {load}\nrun 3s\n")
                loops, handler = self.threads()
                self.assertEqual((state["failed"], loops["leader"], loops["failed"], loops["waiting"]),
                                 (False, 1, 0, 0))
                self.assertEqual((handler["failed"] > 0, handler["waiting"]), (has_lost, 0), (seed, load))

    def test_each_mail_of_a_pile_has_its_own_turn(self):
        self.start()
        self.finish(ELECTED + "disk 1 slow=8ms\nload 1000/s for 4ms\nrun 14ms\n")
        loops, handler = ([turn["at"] // 10 ** 6 for turn in side["turns"] if turn["words"] == "commands"]
                          for side in self.post("code", "1")["sides"])
        self.assertEqual((loops, handler), ([55, 63, 63, 63], [55, 63]))

    def test_a_crash_during_a_sync_loses_its_entries(self):
        self.start()
        for flow in FLOWS:
            for time, last in (("12ms", 0), ("14ms", 1)):
                state = self.finish(f"design {flow}\n{ELECTED}disk 1 slow=8ms\nasync A set x 1\nrun {time}\ncrash 1\n")
                self.assertEqual(state["servers"][0]["last"], last, (flow, time))

    def test_a_connected_majority_keeps_its_leader(self):
        self.start()
        for flow in FLOWS:
            for fault in ("pause 2", "pause 2,3", "disk 2 slow=60s\nasync A set x 1", "delay 2 40s", "crash 2,3"):
                state = self.finish(f"primer\ndesign {flow}\ncluster 5\nlatency 10ms\ntimeout 1\nrun 100ms\n"
                                    f"{fault}\nrun 30s\nasync B set y 2 via 1\nrun 1s\n")
                self.assertEqual((state["leader"], state["servers"][0]["term"], state["calls"][-1].get("reply")),
                                 (1, 1, "OK"), (flow, fault))

    def test_mail_waits_for_a_paused_server(self):
        self.start()
        self.finish(ELECTED + "pause 2\nrun 50ms\n")
        for side in self.post("code", "2")["sides"]:
            self.assertEqual([mail["words"] for mail in side["waiting"]], ["append to 2 t1 after 0 +0"])
        self.post("order", "resume 2")
        self.assertEqual([side["waiting"] for side in self.post("code", "2")["sides"]], [[], []])

    def test_what_the_primer_lacks_is_refused_and_changes_nothing(self):
        self.start()
        before = self.finish(ELECTED)
        for path, text, words in (
                ("order", "incr x", "only commands are set and get"), ("order", "snapshot 1", "does not have this"),
                ("order", "disk 1 stall", "slow=TIME or heal"), ("order", "load 1000/s for 1s", "at most 200"),
                ("order", "kill random", "expected IDs"), ("order", "drop 2 -> 3", "no such message"),
                ("open", "primer\nspares 2\n", "no setting spares"),
                ("open", "primer\ndesign step\n", "no design step"),
                ("open", "primer\ncluster 10\n", "at most 9"), ("open", "primer without\n", "FILE:LINE"),
                ("open", "primer without rules.c:1\n", "rules.c:1 is not a line"), ("why", "leader", "full server")):
            self.assertIn(words, self.post(path, text)["error"])
            self.assertEqual({**self.post("run", "0"), "runs": 0}, {**before, "runs": 0}, text)
        self.assertFalse(self.finish("cluster 3\nrun 1s\n")["primer"])
        status, text = run(RAFTSIM, "play", str(LIVE / "primer/flows.scn"))
        self.assertEqual(status, 65, text)
        self.assertIn("open it with raftsim live", text)
