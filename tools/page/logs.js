// The logs at the cursor: a box for each entry, with its term. It is filled if that server knows it to be committed.
import {timeAt} from "./axis.js";
import {by, clock, hue, make} from "./dom.js";
import {flowOf, flows} from "./flow.js";
import {UNKNOWN_TERM, entryOfEarlierTerm, factAt, stateOf, termAt} from "./servers.js";
import {runs, view} from "./view.js";

const LEGEND = "A box is an entry, and its number is the term. Filled: this server knows that it is committed. Dotted: not on its disk yet.";

export const factAtCursor = lane => factAt(lane, view.cursor + 1e-9, "x");

export function drawLogs() {
  if (view.logsAt === view.cursor) return;
  view.logsAt = view.cursor;
  if (runs[0].flow) { // the drawings stay in place: laying them out again is slow
    for (const run of runs) {
      const part = run.flow.element.parentNode;
      part.querySelector("h2 small")?.replaceChildren(clock(timeAt(run, view.cursor)));
      part.lastChild.replaceWith(logTable(run));
    }
    return;
  }
  by("logs").replaceChildren(...runs.map(run => {
    const part = make("div");
    if (runs.length > 1) make("h2", (run.design || run.name) + " ", part).append(make("small", clock(timeAt(run, view.cursor))));
    if (flows[run.design]) part.append(flowOf(run));
    part.append(logTable(run));
    return part;
  }));
}

export function logTable(run) {
  const facts = new Map(run.servers.map(id => [id, factAtCursor(run.lanes.get(id))]).filter(([, fact]) => fact));
  const highest = Math.max(0, ...[...facts.values()].map(fact => fact.last)), begin = Math.max(1, highest - (runs.length > 1 ? 11 : 15));
  const box = make("div"), table = make("table", "", box), head = make("tr", "", table);
  make("th", begin > 1 ? "index …" : "index", head).style.textAlign = "right";
  for (let index = begin; index <= highest; index++) make("th", index, head);
  for (const [id, fact] of facts) {
    const row = make("tr", "", table);
    make("th", id + " " + stateOf(fact), row).scope = "row";
    for (let index = begin; index <= fact.last; index++) addEntry(row, fact, index);
  }
  if (runs.length === 1 || run === runs[0] && !flows[run.design]) addRemarks(box, facts);
  return box;
}

function addEntry(row, fact, index) {
  const isInSnapshot = index <= fact.base, isCommitted = isInSnapshot || index <= fact.commit, isSaved = index <= fact.durable;
  const term = isInSnapshot ? UNKNOWN_TERM : termAt(fact.terms, index), cell = make("td", isInSnapshot ? "s" : term, row);
  cell.style.setProperty("--term", term === UNKNOWN_TERM ? "gray" : hue(term));
  cell.classList.toggle("open", !isCommitted);
  cell.classList.toggle("unsaved", !isSaved);
  cell.title = `entry ${index}${index === 1 ? " (the initial configuration)" : ""}` +
    (isInSnapshot ? ", in a snapshot" : term === UNKNOWN_TERM ? ", whose term the trace does not state" : " of term " + term) +
    (isCommitted ? ", committed" : ", not known to be committed") + (isSaved ? "" : ", not on its disk yet");
}

function addRemarks(box, facts) {
  const entry = entryOfEarlierTerm([...facts.values()]), texts = [...box.querySelectorAll("td")].map(cell => cell.textContent);
  if (entry) {
    make("p", `Entry ${entry.index} is on ${entry.holders} of ${entry.voters} servers, but that does not commit it: it is of term ${entry.term}, and ` +
      `the leader counts copies only for entries of its own term, ${entry.leader.term}. Until one of those is on a majority, a server whose log ` +
      "ends in a later term could win an election and overwrite it (§5.4.2).", box).className = "remark";
  }
  make("p", LEGEND + (texts.includes("s") ? " s: in a snapshot." : "") + (texts.includes(UNKNOWN_TERM) ? " ?: the trace does not state the term." : ""), box);
}
