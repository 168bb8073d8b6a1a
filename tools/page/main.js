// Starts the timeline: reads the trace, and builds the legend.
import {layOut, placeAt, timeAt} from "./axis.js";
import {isCompared} from "./compare.js";
import {moveTo, seeAll, wireKeys, wirePointers} from "./control.js";
import {by, make} from "./dom.js";
import {STATES, fit, wake} from "./draw.js";
import {beginFlows} from "./flow.js";
import {read} from "./read.js";
import {stateOf} from "./servers.js";
import {tell} from "./tell.js";
import {KINDS, runs, shown, view} from "./view.js";

const SIGNS = {save: "╹", entry: "□", commit: "●", overwrite: "◆", fault: "▼"};
export function addKind(words, sign, colour, checked, change) {
  const label = make("label", "", by("kinds")), box = make("input", "", label);
  box.type = "checkbox"; box.checked = checked; box.onchange = () => { change(box.checked); view.logsAt = null; wake(); };
  if (sign) make("b", sign, label).style.color = colour;
  else if (colour) make("i", "", label).style.background = colour;
  label.append(words);
}
function layOutAgain() { // what was under the cursor stays there
  const at = timeAt(runs[0], view.cursor);
  layOut(); fit(); view.cursor = placeAt(runs[0], at); seeAll();
}
function begin() {
  runs.push(...read(by("trace").textContent).filter(run => run.servers.length && run.events.length));
  const used = new Set(runs.flatMap(run => [...run.lanes.values()].flatMap(lane => lane.facts.map(stateOf))));
  for (const state of STATES.filter(each => used.has(each))) {
    const one = make("span", "", by("kinds"));
    make("i", "", one).style.background = `var(--${state})`; one.append(state);
  }
  for (const [kind, words] of Object.entries(KINDS))
    addKind(words, SIGNS[kind], kind === "steps" ? "" : kind === "fault" || kind === "overwrite" ? "var(--mark)" : "var(--" + kind + ", currentcolor)", shown[kind],
      on => { shown[kind] = on; if (kind === "heartbeat" || kind === "steps") layOutAgain(); });
  for (const [sign, words, colour] of [["✕", "lost", "mark"], ["┄", runs[0]?.reportsLosses ? "in flight" : "delivery unknown", "soft"]]) {
    const one = make("span", "", by("kinds"));
    make("strong", sign, one).style.color = "var(--" + colour + ")"; one.append(words);
  }
  if (isCompared()) addKind("differences", "◯", "var(--focus)", shown.differs = true, on => { shown.differs = on; });
  addKind("idle time shortened", "", "", view.shorten, on => { view.shorten = on; layOutAgain(); });
  for (const [value, words] of [[.0002, "slower"], [.001, "slow"], [.005, "fast"], [.03, "faster"]]) by("speed").add(new Option(words, value, value === .001, value === .001));
  if (!runs.length) { by("about").textContent = "This trace contains no server events."; return; }
  if (runs[0].name) { by("name").textContent = runs[0].name.replace(/^.*\/|\.scn$/g, "").replace(/^\d+-/, ""); document.title = "mailraft: " + by("name").textContent; }
  wirePointers(); wireKeys();
  addEventListener("resize", fit);
  matchMedia("(prefers-color-scheme: dark)").onchange = fit;
  if (runs.length > 1) document.querySelector("footer").className = "several";
  layOut(); fit();
  view.cursor = (runs[0].events.find(event => event.name === "BecomeLeader") || runs[0].events[0]).x;
  seeAll(); tell(runs[0], null);
  beginFlows();
  // A run that has failed is looked at where it did.
  for (const run of runs) {
    const failed = run.events.find(event => event.name === "Failed");
    if (failed) { tell(run, failed); moveTo(failed.x); break; }
  }
}
begin();
