"""The page that shows a run, in a browser: its picture is drawn, its controls work, and nothing complains."""
import json
import os
import signal
import unittest

import pytest

from cluster import BUILD, TOP, Case, run
from mailraft.harness import browser

pytestmark = pytest.mark.nightly

# What a person would do, and what is seen then.
HANDS = """
  const press = key => document.dispatchEvent(new KeyboardEvent("keydown", {key, bubbles: true}));
  const title = () => by("about").querySelector("h2")?.textContent || "";
  const search = words => { by("find").value = words; by("find").dispatchEvent(new KeyboardEvent("keydown", {key: "Enter"})); draw(); return title(); };
  const rows = () => [...by("logs").querySelectorAll("tr")].slice(1).map(row => [...row.children].map(cell => cell.textContent).join(" "));
  const click = (px, py) => {
    const event = {pointerId: 1, offsetX: px, offsetY: py, type: "pointerup"};
    canvas.setPointerCapture = () => {}; canvas.onpointerdown(event); canvas.onpointerup(event); draw(); return title();
  };
  draw();
"""
LEADER = HANDS + 'told.leads = search("BecomeLeader"); told.design = runs[0].lanes.get(view.selected.id).design; told.why = by("about").textContent;'
CONTROLS = LEADER + """
  told.logs = rows(); told.covered = by("stage").scrollHeight - by("stage").clientHeight;
  told.vote = search("RequestVote, server 1"); told.rule = by("about").textContent;
  press("ArrowRight"); told.next = title(); press("ArrowLeft"); told.back = title();
  told.lost = search("lost"); told.fate = by("about").textContent;
  search("nothing has this"); told.missing = by("found").textContent;
  const before = view.scale; press("+"); told.nearer = view.scale > before; press("0"); press(" "); told.plays = by("play").textContent; press(" ");
  const one = runs[0].messages.find(message => message.kind === "votes" && message.fate === "arrived");
  view.scale = 40; view.left = one.a - 2; draw();
  const [xa, ya, xb, yb] = lineOf(runs[0], one);
  told.clicked = click(xa + (xb - xa) / 3, ya + (yb - ya) / 3);
  told.here = [view.selected.message === one, runs[0].lanes.has(one.to)];
  const votes = by("kinds").querySelector("input"); votes.click(); draw(); told.hidden = click(xa + (xb - xa) / 3, ya + (yb - ya) / 3); votes.click();
  seeAll(); draw();
  told.colours = new Set(pen.getImageData(0, 0, canvas.width, canvas.height).data).size;
  told.tags = Object.keys(FIGURE_2).filter(tag => !whereIs(tag));
"""
MARKS = HANDS + """
  const [run] = runs, about = wanted => (tell(run, run.events.find(wanted)), by("about").textContent);
  told.commits = [...new Set(run.marks.commit.map(event => event.name))].filter(name => name !== "Apply");
  told.diamonds = run.marks.overwrite.map(event => click(x(event.x), run.lanes.get(event.id).y)).sort();
  told.cut = about(event => event.name === "NetworkCut");
  for (const entry of ["noop", "command"]) told[entry] = about(event => event.entry === entry);
  told.adopts = about(event => event.id === 2 && /newer term/.test(event.why));
  moveTo(run.events.findLast(event => event.name === "PowerLost").x - 1e-6); draw(); told.logs = by("logs").textContent;
  press("End"); told.stays = view.left === view.first;
"""
# Every received message, and every change of state, has lines in the design's sources.
LINES = """
  told.without = []; told.looked = 0; told.designs = runs.map(run => run.design);
  for (const run of runs) for (const event of run.events) {
    const places = event.msg && !isSent(event) ? handledBy(run, event) : event.why && event.role ? decidedBy(run, event) : null;
    if (!places) continue;
    told.looked++;
    if (places.length === 0) told.without.push(run.design + " " + event.role + " " + event.name + " " + (event.why || ""));
  }
  told.without = [...new Set(told.without)];
"""
# What is lit in each design when a follower receives a vote's request, and syncs its vote.
SIDE_BY_SIDE = HANDS + """
  const lit = () => runs.map((run, i) => [...by("logs").children[i].querySelectorAll(".now")].map(box => box.dataset.step + " " + box.querySelector(".call").textContent));
  search("RequestVote, server 1"); const asked = view.selected.message.heard;
  tell(runs[0], asked); moveTo(asked.x); draw(); const handles = lit();
  const saved = runs[0].lanes.get(asked.id).events.find(event => event.name === "Persist" && event.x > asked.x);
  tell(runs[0], saved); moveTo(saved.x); draw(); const syncs = lit();
  view.selected = null; moveTo(view.last); draw(); const waits = lit();
  told.runs = runs.map((run, i) => {
    const twins = run.events.filter(event => event.twins && event.twins.length === runs.length);
    return {design: run.design, handles: handles[i], syncs: syncs[i], waits: waits[i].length, aligned: twins.length,
      apart: Math.max(...twins.map(event => Math.max(...event.twins.map(twin => Math.abs(twin.x - event.x)))))};
  });
  // The threads are those on which the simulator ran each event; the boxes were found in the sources.
  told.unknown = runs.flatMap(run => run.events.filter(isWork).map(event => threadOf(event) + " " + boxOf(run, event)).filter(name => !run.flow.boxes.has(name)));
"""
# Each pair of boxes that a thread passes in succession in a trace, though the second is drawn above the first.
UPWARDS = """
  told.upwards = runs.map(run => [...new Set(run.events.filter(isWork).flatMap(event => {
    const path = pathTo(run, event), place = name => run.flow.boxes.get(name).dataset;
    return path.slice(1).map((to, i) => [path[i], to])
      .filter(([from, to]) => place(from).x === place(to).x && +place(to).y < +place(from).y)
      .map(pair => pair.map(name => name.split(" ")[1]).join(" > "));
  }))].sort());
"""
DRAWN_UPWARDS = [[], [], ["persisted > handle"]]  # step has an arrow for this
SLIDES = """
  const slides = [...document.querySelectorAll("section")];
  told.overfull = slides.filter(one => one.scrollHeight > one.clientHeight || one.scrollWidth > one.clientWidth).map(one => one.id);
  told.smallest = Math.min(...[...document.querySelectorAll("section *")].map(one => parseFloat(getComputedStyle(one).fontSize)));
  told.links = slides.map(one => one.querySelector("footer a").getAttribute("href"));
  told.pictures = slides.filter(one => one.querySelector("svg .wrong")).length;
  told.wrong = getComputedStyle(document.querySelector("ins")).color.match(/\\d+/g).map(Number);
  told.turned = ["ArrowRight", " ", "ArrowLeft"].map(key => (dispatchEvent(new KeyboardEvent("keydown", {key})), location.hash));
"""
FOLLOW = HANDS + """
  for (const name of ["vote", "write"]) {
    by("walks").querySelector(`[value=${name}]`).click();
    for (told[name] = []; draw(), isWalking(); press("ArrowRight")) told[name].push({cursor: view.cursor, paths: runs.map(run => run.flow.path)});
  }
  told.locks = runs.map(run => { run.flow.boxes.get("server save").onclick(); return by("about").querySelector("p").textContent; });
"""
# Labels that overlap each other, leave the picture, or are crossed by an arrow.
LABELS = """
  draw();
  const run = runs[0], meet = (a, b) => a.x < b.x + b.width && b.x < a.x + a.width && Math.abs(a.y - b.y) < 12;
  const crosses = ([xa, ya, xb, yb], label) => [label.y - 9, label.y + 2].some(y => {
    const px = xa + (xb - xa) * (y - ya) / (yb - ya);
    return (y - ya) * (y - yb) < 0 && px > label.x && px < label.x + label.width;
  });
  const lines = run.messages.filter(one => shown[one.kind]).map(one => lineOf(run, one));
  told.overlaps = labels.filter(a => a.x < SIDE || a.x + a.width > view.width || labels.some(b => a !== b && meet(a, b))).map(a => a.text);
  told.crossed = labels.filter(label => label.text.includes("term") && lines.some(line => crosses(line, label))).map(a => a.text);
  told.texts = labels.map(label => label.text); told.omitted = omittedSteps;
  told.types = [...new Set(run.messages.map(one => one.event.msg.type))];
"""


@unittest.skipUnless(browser.BROWSER, "chromium is missing: tools/setup look installs it")
class Page(Case):
    def play(self, scenario, *options):
        path = os.path.join(self.directory, "run.html")
        code, text = run(BUILD + "/raftsim", "play", os.path.join(TOP, "test/scenarios", scenario), "--html", path, *options)
        self.assertEqual(code, 0, text)
        return path

    def look(self, path, script, **options):
        told = browser.look(path, script, **options)
        self.assertEqual(told.pop("errors"), [])
        return told

    def test_controls(self):
        path = self.play("17-figure-8.scn", "--design", "per-state")
        for options in ({}, {"size": (400, 800), "dark": True}):
            told = self.look(path, CONTROLS, **options)
            self.assertEqual(told["leads"], "server 1 becomes leader")
            self.assertLessEqual(told["covered"], 1, "the logs hide a lane")
            self.assertIn("1 leader 1 2", told["logs"])
            self.assertIn("5 follower 1", told["logs"])
            self.assertEqual(told["vote"][:21], "RequestVote, server 1")
            self.assertIn("[RequestVote 2, §5.4.1] … and candidate's log", told["rule"])
            self.assertIn("case INPUT_REQUEST_VOTE:", told["rule"])
            self.assertNotEqual(told["next"], told["vote"])
            self.assertEqual(told["back"], told["vote"])
            self.assertIn("deliverylost", told["fate"])
            self.assertEqual(told["missing"], "nothing found")
            self.assertTrue(told["nearer"])
            self.assertEqual(told["plays"], "stop")
            self.assertEqual(told["here"], [True, True], told["clicked"])
            self.assertNotEqual(told["hidden"], told["clicked"])
            self.assertGreater(told["colours"], 20)
            self.assertEqual(told["tags"], [])

    def test_marks_say_what_happened(self):
        told = self.look(self.play("17-figure-8.scn", "--design", "all"), MARKS)
        self.assertEqual(told["commits"], ["Commit"])
        self.assertEqual(told["diamonds"], [f"server {number} overwrites entries of its log" for number in (1, 2, 3)])
        self.assertIn("cut 1 -> 3,4,5", told["cut"])
        self.assertIn("a no-op", told["noop"])
        self.assertNotIn("received from client", told["noop"])
        self.assertIn("received from client", told["command"])
        self.assertIn("server/per_state/follower.c", told["adopts"])
        self.assertIn("Entry 3 is on 3 of 5 servers", told["logs"])
        self.assertTrue(told["stays"], "End scrolls a run that is all in view")

    def test_labels_can_be_read(self):
        path = self.play("17-figure-8.scn", "--design", "per-state", "--paper")
        with open(os.path.join(TOP, "test/scenarios/17-figure-8.scn")) as file:
            lines = [line.partition("#")[0].strip() for line in file]
        actions = [line for line in lines[lines.index("timers off"):]
                   if line and not line.startswith(("run", "expect", "not", "until"))]
        told = self.look(path, LABELS)
        self.assertEqual((told["overlaps"], told["crossed"], told["omitted"]), ([], [], 0))
        self.assertEqual([text for text in told["texts"] if text in actions], actions)
        self.assertIn("leader, term 5", told["texts"])
        self.assertNotIn("pre-vote", told["types"])
        told = self.look(path, LABELS, size=(400, 800))
        self.assertEqual((told["overlaps"], told["crossed"]), ([], []))
        self.assertEqual(told["omitted"], len(actions) - sum(text in actions for text in told["texts"]))

    def test_only_dropped_messages_are_lost(self):
        """The links from the leader are cut, slow, held and stalled; server 6 is paused, and server 7 crashes."""
        scenario = os.path.join(self.directory, "fates.scn")
        with open(scenario, "w") as file:
            file.write("cluster 7\npaper\ntimers off\nelect 1\nrun 100ms\ncut 1 -> 2\ndelay 1 -> 3 900ms\n"
                       "hold 1 -> 4 append\nstall 1 -> 5\npause 6,7\nasync A set k v\nrun 90ms\ncrash 7\nrun 1ms\n")
        told = self.look(self.play(scenario), """told.fates = runs[0].messages
          .filter(one => one.event.msg.entries && one.event.msg.index === 2).map(one => one.to + " " + one.fate);""")
        self.assertEqual(sorted(set(told["fates"])),
                         ["2 lost", "3 in flight", "4 in flight", "5 in flight", "6 in flight", "7 lost"])

    def test_pages_follow_the_umask(self):
        self.addCleanup(os.umask, os.umask(0o027))
        trace, page = os.path.join(self.directory, "run.jsonl"), os.path.join(self.directory, "real.html")
        for words in (["raftsim", "play", TOP + "/test/scenarios/17-figure-8.scn", "--trace", trace],
                      ["raftctl", "trace", "--html", page, trace]):
            self.assertEqual(run(os.path.join(BUILD, words[0]), *words[1:])[0], 0)
        self.assertEqual([os.stat(path).st_mode & 0o777 for path in (self.play("17-figure-8.scn"), trace, page)],
                         [0o640] * 3)

    def test_a_run_that_fails_shows_where(self):
        scenario = os.path.join(self.directory, "wrong.scn")
        with open(scenario, "w") as file:
            file.write("cluster 3\nelect 1\nset k v\nexpect value k other\nrun 1s\n")
        path = os.path.join(self.directory, "run.html")
        code, text = run(BUILD + "/raftsim", "play", scenario, "--html", path)
        self.assertEqual(code, 1, text)
        told = self.look(path, 'draw(); told.title = by("about").textContent; told.at = view.cursor === view.selected.x;')
        self.assertIn("FAILED: expect", told["title"])
        self.assertIn("other", told["title"])
        self.assertTrue(told["at"])

    def test_replay_in_all_designs(self):
        path = os.path.join(self.directory, "run.html")
        code, text = run(BUILD + "/raftsim", "replay", "--seed", "1", "--seconds", "1", "--servers", "3", "--design", "all",
                         "--html", path)
        self.assertEqual(code, 0, text)
        told = self.look(path, "draw(); told.designs = runs.map(run => run.design); told.lanes = runs.map(run => run.servers.length > 2);")
        self.assertEqual(told, {"designs": ["per-state", "dispatch", "step"], "lanes": [True] * 3})

    def test_lines_that_handled_it(self):
        short = "../../tools/page/scenarios/"
        for scenario in ("12-fail-over.scn", short + "3-transfer.scn", short + "4-snapshot.scn", short + "5-membership.scn"):
            with self.subTest(scenario=scenario):
                told = self.look(self.play(scenario, "--design", "all"), LINES)
                self.assertEqual(told["designs"], ["per-state", "dispatch", "step"])
                self.assertGreater(told["looked"], 60)
                self.assertEqual(told["without"], [])

    def compare(self, scenario):
        path = os.path.join(self.directory, "designs.html")
        code, text = run(os.path.join(TOP, "tools/raftcompare"), "--build", BUILD, "--scenario", scenario, "--html", path)
        self.assertEqual(code, 0, text)
        return path

    def test_designs_side_by_side(self):
        told = self.look(self.compare("test/scenarios/17-figure-8.scn"), SIDE_BY_SIDE + UPWARDS)
        self.assertEqual(told["upwards"], DRAWN_UPWARDS)
        self.assertEqual([run["design"] for run in told["runs"]], ["per-state", "dispatch", "step"])
        for one in told["runs"]:
            with self.subTest(design=one["design"]):
                # What has happened in all of them stands at one place.
                self.assertGreater(one["aligned"], 100)
                self.assertLess(one["apart"], 0.001)
                self.assertEqual(one["syncs"], [("peer-reader" if one["design"] == "dispatch" else "server") + " save fdatasync"])
                self.assertEqual(one["waits"], 3)
        handles = [one["handles"][0].split()[-1] for one in told["runs"]]
        self.assertEqual(handles, ["follower_run", "dispatch_handle", "follower_step"])
        self.assertEqual(told["unknown"], [])

    def test_a_vote_and_a_write_walk_through_the_threads(self):
        told = self.look(self.compare("tools/page/scenarios/2-write.scn"), FOLLOW + UPWARDS)
        self.assertEqual(told["upwards"], DRAWN_UPWARDS)
        self.assertEqual(["dispatch->lock" in words for words in told["locks"]], [False, True, False])
        for name, length in (("vote", 6), ("write", 8)):
            places = [stage["cursor"] for stage in told[name]]
            self.assertEqual((len(places), places), (length, sorted(places)))
        mailbox = "peer-reader input, peer-reader lock, peer-reader put, peer-reader wake, server wait, server take, server handle, "
        self.assertEqual([", ".join(path) for path in told["vote"][3]["paths"]], [
            mailbox + "server save, server send",
            "peer-reader input, peer-reader lock, peer-reader handle, peer-reader save, peer-reader send",
            mailbox + "server actions, server save, server persisted, server handle, server actions"])
        self.assertEqual(", ".join(told["write"][2]["paths"][1]),
                         "clients input, clients lock, clients handle, clients wake, server wait, server send-early, server save")

    def test_the_write_that_is_followed_is_a_clients(self):
        """Here the first one arrives while the new leader still appends entries of its own."""
        script = 'told.entries = runs.map(run => stagesOf(run, "write")[0][0].entry);'
        self.assertEqual(self.look(self.compare("test/scenarios/12-fail-over.scn"), script)["entries"], ["command"] * 3)

    def test_pages_to_begin_with(self):
        folder = os.path.join(self.directory, "pages")
        code, text = run(os.path.join(TOP, "tools/raftcompare"), "--build", BUILD, "--pages", folder)
        self.assertEqual(code, 0, text)
        told = self.look(os.path.join(folder, "index.html"), 'told.links = [...document.links].map(a => a.getAttribute("href"));')
        self.assertGreater(len(told["links"]), 7)
        self.assertEqual(set(told["links"]) | {"index.html"}, set(os.listdir(folder)))
        told = self.look(os.path.join(folder, "snapshot.html"), HANDS + """
          told.about = by("about").textContent; told.sent = search("InstallSnapshot, server"); told.rule = by("about").textContent;""")
        self.assertIn("Server 3 is cut off", told["about"])
        self.assertRegex(told["sent"], "^InstallSnapshot, server . to 3$")
        self.assertIn("[InstallSnapshot 3, §7]", told["rule"])
        told = self.look(os.path.join(folder, "slides.html"), SLIDES, size=(1366, 768))
        self.assertEqual((told["overfull"], told["turned"]), ([], ["#2", "#3", "#2"]))
        self.assertGreaterEqual(told["smallest"], 22)
        self.assertEqual((len(told["links"]), told["pictures"]), (14, 4))
        self.assertGreater(told["wrong"][0], 2 * max(told["wrong"][1:]))  # red
        for link in told["links"]:
            self.assertRegex(link, r"playground/index.html#(tour|mistake|strike)=|^./write.html")

    def test_differences_are_marked(self):
        told = self.look(self.play("12-fail-over.scn", "--design", "all"), HANDS + """
          const run = runs[2], event = [...run.differs.keys()][0];
          told.count = differenceCount(run); tell(run, event); told.about = by("about").textContent;
          told.same = runs[1].events.every(event => event.beat || runs[1].differs.has(event) || event.twins);""")
        self.assertRegex(told["count"], r"^\d+ of \d+ events differ from per-state$")
        self.assertIn("Not the same in all designs.", told["about"])
        self.assertTrue(told["same"])

    def test_no_message_arrives_before_it_is_sent(self):
        traces = [os.path.join(self.directory, name) for name in ("1.jsonl", "2.jsonl")]
        for number, verb, clock_ns in ((1, "Send", 900000), (2, "Receive", 500000)):
            with open(traces[number - 1], "w") as file:
                json.dump({"name": verb + "RequestVoteRequest", "nid": str(number), "t": clock_ns, "role": "follower",
                           "msg": {"type": "vote", "from": "1", "to": "2", "term": 2, "call": 7}}, file)
        code, text = run(BUILD + "/raftctl", "trace", *traces)  # must not take the first for the page
        self.assertEqual(code, 64, text)
        path = os.path.join(self.directory, "run.html")
        code, text = run(BUILD + "/raftctl", "trace", "--html", path, *traces)
        self.assertEqual(code, 0, text)
        told = self.look(path, "told.messages = runs[0].messages.map(one => [one.fate, one.end >= one.begin]);")
        self.assertEqual(told["messages"], [["arrived", True]])

    def test_real_servers(self):
        cluster = self.cluster()
        cluster.init()
        for server in cluster.servers:
            server.start("--trace", server.data + ".jsonl")
        cluster.wait_for_leader()
        with cluster[1].client() as client:
            client.set("a", "b")
        for server in cluster.servers:
            self.assertEqual(server.end(signal.SIGTERM), 0)
        path = os.path.join(self.directory, "run.html")
        code, text = run(BUILD + "/raftctl", "trace", "--html", path, *[s.data + ".jsonl" for s in cluster.servers])
        self.assertEqual(code, 0, text)
        told = self.look(path, LEADER)
        self.assertRegex(told["leads"], r"^server \d becomes leader$")
        self.assertIn(told["design"], ("per-state", "dispatch", "step"))
        self.assertIn("Decided here:", told["why"])


if __name__ == "__main__":
    unittest.main()
