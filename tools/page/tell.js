// Explains the selected event: its fields, the paper's rule, and the lines that handled it.
import {whyDiffers} from "./compare.js";
import {by, clock, duration, make} from "./dom.js";
import {isSent} from "./messages.js";
import {factAt, termAt} from "./servers.js";
import {view} from "./view.js";

// Figure 2, in the paper's words. Where each stands in the sources is found by its tag.
export const FIGURE_2 = {
  "All Servers 2, §5.1": "If RPC request or response contains term T > currentTerm: set currentTerm = T, convert to follower",
  "RequestVote 1, §5.1": "Reply false if term < currentTerm",
  "RequestVote 2, §5.2": "If votedFor is null or candidateId …",
  "RequestVote 2, §5.4.1": "… and candidate's log is at least as up-to-date as receiver's log, grant vote",
  "AppendEntries 1, §5.1": "Reply false if term < currentTerm",
  "AppendEntries 2, §5.3": "Reply false if log doesn't contain an entry at prevLogIndex whose term matches prevLogTerm",
  "AppendEntries 3, §5.3": "If an existing entry conflicts with a new one, delete the existing entry and all that follow it",
  "AppendEntries 4, §5.3": "Append any new entries not already in the log",
  "AppendEntries 5, §5.3": "If leaderCommit > commitIndex, set commitIndex = min(leaderCommit, index of last new entry)",
  "InstallSnapshot 1, §7": "Reply immediately if term < currentTerm",
  "InstallSnapshot 3, §7": "Write data into snapshot file at given offset",
  "InstallSnapshot 8, §7": "Reset state machine using snapshot contents",
  "Followers 2, §5.2": "If election timeout elapses without receiving AppendEntries from current leader or granting vote to candidate: convert to candidate",
  "Candidates 1, §5.2": "On conversion to candidate, start election: increment currentTerm, vote for self, send RequestVote to all",
  "Candidates 2, §5.2": "If votes received from majority of servers: become leader",
  "Leaders 1, §5.2": "Send heartbeat to each server; repeat during idle periods to prevent election timeouts",
  "Leaders 2, §5.3": "If command received from client: append entry to local log, respond after entry applied to state machine",
  "Leaders 3, §5.3": "If last log index ≥ nextIndex for a follower: send AppendEntries with entries starting at nextIndex",
  "Leaders 4, §5.3, §5.4.2": "If there exists an N > commitIndex, a majority of matchIndex[i] ≥ N, and log[N].term == currentTerm: set commitIndex = N"};
const THESIS = {
  "pre-vote": "Thesis §9.6: a server asks whether it could win before it starts a term. No term or vote changes.",
  "pre-vote-reply": "Thesis §9.6: granted only if the voter has no active leader and the candidate's log is at least as up-to-date.",
  "timeout-now": "Thesis §3.10: the leader transfers leadership; the target starts an election immediately.",
  forward: "§8: a follower forwards its clients' commands to the leader.",
  "forward-reply": "§8: the leader has executed or rejected the forwarded commands.",
  unrecognised: "Identity mismatch: its data directory was replaced or rolled back, so its vote does not count."};
const EVENTS = {
  BecomeFollower: "becomes follower", BecomeCandidate: "becomes candidate", BecomeLeader: "becomes leader", Stop: "stops",
  InitState: "starts from its disk", Persist: "has synced term, vote and log to its disk", Commit: "advances its commit index",
  Apply: "applies an entry", Replicate: "appends a new entry", InstallSnapshot: "has installed the leader's snapshot",
  LogChanged: "changes its log", Overwrite: "overwrites entries of its log",
  PowerLost: "lost power", ProcessKilled: "was killed", ProcessPaused: "is paused", ProcessResumed: "continues", ProcessStarted: "is started",
  ProcessStopped: "has exited", StopAsked: "is asked to stop", ConnectionEnded: "has lost a connection", ConnectionsReset: "has lost its connections",
  NetworkCut: "network links are cut", NetworkHealed: "the network is healed", NetworkJoined: "network links are restored"};
const ENTRIES = {command: "a client's command", noop: "a no-op: a new leader appends one, so that it has an entry of its own term to commit (§8)"};
const FIELDS = {term: "term", index: "prevLogIndex", logTerm: "prevLogTerm", commit: "leaderCommit", entries: "entries", round: "heartbeat round",
  hintIndex: "retry from index", hintTerm: "conflicting term", transfer: "leadership transfer", commands: "commands", offset: "offset", bytes: "bytes",
  size: "snapshot's size", next: "next offset", serial: "first sequence number"};
// What the sources call a kind of message: as mail, and in the step machine.
const MAIL = {"pre-vote": ["PRE_VOTE", "PRE_VOTE"], vote: ["REQUEST_VOTE", "VOTE"], append: ["APPEND_ENTRIES", "APPEND_ENTRIES"],
  snapshot: ["INSTALL_SNAPSHOT", "INSTALL_SNAPSHOT"], forward: ["FORWARD", "FORWARD"], "timeout-now": ["TIMEOUT_NOW", "TIMEOUT_NOW"], unrecognised: ["UNRECOGNISED", "UNRECOGNISED"]};
// The messages that are inputs of Figure 2 (mail/input.h). The others are extensions.
const INPUTS = {append: "APPEND_ENTRIES", "append-reply": "APPEND_REPLY", snapshot: "INSTALL_SNAPSHOT", vote: "REQUEST_VOTE", "vote-reply": "VOTE_REPLY", "pre-vote-reply": "VOTE_REPLY"};

const sources = new Map();
for (const element of document.querySelectorAll("script.source")) sources.set(element.dataset.path, element.textContent.replace(/<\\([/!])/g, "<$1").split("\n").slice(1));

// Where a rule acts: [path, line], found by its tag.
export function whereIs(tag) {
  for (const [path, lines] of sources) {
    const line = path.startsWith("server/rules/") ? lines.findIndex(text => text.includes("[" + tag + "]")) : -1;
    if (line >= 0) return [path, line + 1];
  }
  return null;
}

function rulesOf(event) {
  const msg = event.msg, reply = event.message && event.message.reply;
  if (!msg) {
    return {BecomeCandidate: ["Followers 2, §5.2", "Candidates 1, §5.2"], BecomeLeader: ["Candidates 2, §5.2"],
      Replicate: (event.entry ?? "command") === "command" ? ["Leaders 2, §5.3"] : [],
      Overwrite: ["AppendEntries 3, §5.3"],
      Commit: event.role === "leader" ? ["Leaders 4, §5.3, §5.4.2"] : ["AppendEntries 5, §5.3"],
      BecomeFollower: /newer term/.test(event.why) ? ["All Servers 2, §5.1"] : []}[event.name] || [];
  }
  const late = {vote: "RequestVote 1, §5.1", append: "AppendEntries 1, §5.1", snapshot: "InstallSnapshot 1, §7"}[msg.type];
  if (reply && late && +reply.event.msg.term > msg.term) return [late];
  return {vote: ["RequestVote 2, §5.2", "RequestVote 2, §5.4.1"], "vote-reply": msg.reject ? ["RequestVote 2, §5.2", "RequestVote 2, §5.4.1"] : ["Candidates 2, §5.2"],
    append: !msg.entries ? ["Leaders 1, §5.2"] : reply && reply.event.msg.reject ? ["AppendEntries 2, §5.3"] : ["AppendEntries 3, §5.3", "AppendEntries 4, §5.3", "AppendEntries 5, §5.3"],
    "append-reply": msg.reject ? ["AppendEntries 2, §5.3", "Leaders 3, §5.3"] : ["Leaders 3, §5.3", "Leaders 4, §5.3, §5.4.2"],
    snapshot: ["InstallSnapshot 3, §7", "InstallSnapshot 8, §7"]}[msg.type] || [];
}

// ---- the lines: cut out of the design's own sources ----
const indent = text => text.length - text.trimStart().length;

// A case, with the labels before it that share it unless they are many, through its end.
function caseLines(lines, label) {
  const at = lines.findIndex(text => text.trimStart().startsWith(label + ":"));
  if (at < 0) return null;
  let begin = at, end = at;
  while (lines[begin - 1].trimStart().startsWith("case ")) begin--;
  if (at - begin > 2) begin = at;
  while (lines[end + 1].trimStart().startsWith("case ")) end++;
  do end++; while (indent(lines[end + 1]) > indent(lines[at]) && !lines[end].trimStart().startsWith("case "));
  return [begin, end];
}

// The function of that name in the same file, if its body is there.
function functionLines(lines, name) {
  const begin = lines.findIndex(text => /^\w/.test(text) && new RegExp("\\b" + name + "\\(").test(text));
  let end = begin;
  while (begin >= 0 && end < lines.length && lines[end] !== "}") { if (lines[end].endsWith(";") && /^\w/.test(lines[end])) return null; end++; }
  return begin < 0 ? null : [begin, end];
}

const folderOf = design => (design || "").replace("-mailbox", "").replace("-", "_");

function handlers(design, role) {
  return {per_state: ["server/per_state/" + role + ".c", "server/replica/extensions.c"], dispatch: ["server/dispatch/handler.c", "server/replica/extensions.c"],
    step: ["server/step/" + role + ".c", "server/step/extensions.c"]}[folderOf(design)] || [];
}

// Of a message that a server has received: [path, first line, last line], ...
export function handledBy(run, event) {
  const lane = run.lanes.get(event.id), next = lane.events[event.place + 1], found = [];
  // A newer term makes a follower of it first, and that one handles the message.
  const role = next && next.name === "BecomeFollower" && /newer term/.test(next.why) ? "follower" : event.role;
  const reply = event.msg.type.endsWith("-reply"), [mail, own] = MAIL[event.msg.type.replace("-reply", "")];
  const label = lane.design !== "step" ? INPUTS[event.msg.type] ? "INPUT_" + INPUTS[event.msg.type] : "MAIL_" + mail + (reply ? "_REPLY" : "")
    : "ON_" + own + (["TIMEOUT_NOW", "UNRECOGNISED"].includes(own) ? "" : reply ? "_RESP" : "_REQ");
  const paths = handlers(lane.design, role);
  for (const [path, wanted] of [...paths.map(path => [path, "case " + label]), [paths[0], "default"]]) {
    const lines = sources.get(path), one = lines && caseLines(lines, wanted);
    if (!one) continue;
    found.push([path, ...one]);
    const called = lines.slice(one[0], one[1] + 1).join("\n").match(/\b[a-z]\w*(?=\()/g) || [];
    for (const name of new Set(called)) {
      const body = functionLines(lines, name);
      if (body) found.push([path, ...body]);
    }
    break;
  }
  return found;
}

// Of a change of state: the line that gives its reason. Several states can give the same reason, so the file of the former state comes first.
export function decidedBy(run, event) {
  const lane = run.lanes.get(event.id), folder = "server/" + folderOf(lane.design) + "/";
  const own = folder + factAt(lane, event.sequence - 1, "sequence")?.role + ".c";
  for (const [path, lines] of [...sources].sort(([one], [other]) => (other === own) - (one === own))) {
    const at = (path.startsWith(folder) || path.startsWith("server/rules/extensions.")) && event.why ? lines.findIndex(text => text.includes('"' + event.why + '"')) : -1;
    if (at < 0) continue;
    if (lines[at].startsWith("#define")) return [[path, at, at]];
    let begin = at, end = at;
    while (!/[;{}]\s*(\/\*.*)?$/.test(lines[begin - 1]) && begin > at - 4 || /^\s*(if|else)\b/.test(lines[begin - 1])) begin--;
    while (!lines[end].trimEnd().endsWith(";")) end++;
    return [[path, begin, end]];
  }
  return [];
}

function showLines(places, title, to) {
  if (places.length === 0) return;
  make("p", title, to);
  for (const [path, begin, end] of places) {
    make("small", path + ", line " + (begin + 1), to);
    const lines = sources.get(path).slice(begin, end + 1), least = Math.min(...lines.filter(Boolean).map(indent));
    make("pre", lines.map(text => text.slice(least)).join("\n"), to);
  }
}

export function titleOf(event) {
  const msg = event.msg;
  if (event.name === "Failed") return "FAILED: " + event.text;
  if (!msg) return event.name === "Scenario" ? event.text : (event.id ? "server " + event.id + " " : "") + (EVENTS[event.name] || event.name);
  const name = event.name.replace(/^(Send|Receive)/, "").replace(/Request$/, "").replace(/Response$/, " reply");
  return name + ", server " + msg.from + " to " + msg.to;
}

export const answerOf = msg => msg.reject === undefined ? "" : msg.type.includes("vote") ? msg.reject ? "vote refused" : "vote granted" : msg.reject ? "refused" : "accepted";

function tellMessage(run, event, row) {
  const msg = event.msg, message = event.message;
  if (message) row("delivery", message.fate === "arrived" ? "took " + duration(message.end - message.begin) :
    message.fate === "unknown" ? "unknown: the trace does not show it" : message.fate);
  if (answerOf(msg)) row("answer", answerOf(msg));
  for (const [name, words] of Object.entries(FIELDS)) {
    if (msg[name] === undefined || msg[name] === false || name.startsWith("hint") && !msg.reject) continue;
    const last = msg.type.includes("vote");
    const title = name === "index" && msg.type === "append-reply" ? "matchIndex" : last && name === "index" ? "lastLogIndex" : last && name === "logTerm" ? "lastLogTerm" : words;
    row(title, msg[name] === true ? "yes" : String(msg[name]));
  }
}

// At most 12 terms, from `index` on.
function termsFrom({terms, last}, index) {
  const count = Math.max(0, last - index + 1);
  return Array.from({length: Math.min(count, 12)}, (_, i) => termAt(terms, index + i)).join(" ") + (count > 12 ? " …" : count ? "" : "none");
}

function tellOverwrite({index, before, after}, row) {
  row("terms before", termsFrom(before, index));
  row("terms after", termsFrom(after, index));
  row("committed before", before.commit < index ? `only through entry ${before.commit}` : `through entry ${before.commit}: a committed entry is lost`);
}

export function tell(run, event) {
  view.selected = event;
  const about = by("about");
  about.replaceChildren(); about.scrollTop = 0;
  if (!event) { for (const text of by("description").textContent.replace(/<\\([/!])/g, "<$1").split("\n").filter(Boolean)) make("p", text, about); make("p", "Click an arrow or a mark to see what it is. Space plays, ← and → step, + and − zoom, / finds. Drag to move.", about); return; }
  make("h2", titleOf(event), about);
  if (run.differs && run.differs.has(event)) make("p", "Not the same in all designs. " + whyDiffers(run, event), about).className = "differs";
  const list = make("dl", "", about), row = (name, value) => { make("dt", name, list); make("dd", value, list); };
  if (event.msg) tellMessage(run, event, row);
  if (event.why) row("reason", event.reason ?? event.why);
  if (event.index !== undefined) row(event.before ? "from index" : "index", event.index);
  if (event.name === "Replicate" && event.entry) row("entry", ENTRIES[event.entry] ?? event.entry);
  if (event.before) tellOverwrite(event, row);
  const previous = run.events[event.order - 1];
  if (event.name.startsWith("Network") && previous?.name === "Scenario" && previous.at === event.at) row("scenario step", previous.text);
  row("time", clock(event.at));
  if (event.state) row("server " + event.id, event.role + " in term " + event.state.term + (event.log === undefined ? "" : ", log through " + event.log + ", committed through " + event.state.commit));
  const rules = make("ul", "", about);
  if (event.msg && THESIS[event.msg.type]) make("li", THESIS[event.msg.type], rules);
  for (const tag of rulesOf(event)) {
    const where = whereIs(tag);
    make("small", where ? " " + where.join(":") : "", make("li", "[" + tag + "] " + FIGURE_2[tag], rules));
  }
  const heard = event.msg && (isSent(event) ? event.message && event.message.heard : event);
  if (heard) showLines(handledBy(run, heard), "How server " + heard.id + " handled it (" + (run.lanes.get(heard.id).design || "design not known") + "):", about);
  else if (event.why) showLines(decidedBy(run, event), "Decided here:", about);
}
