// Each design's control flow, as raftcompare has drawn it from the sources, and an event's path through it.
import {lower, timeAt} from "./axis.js";
import {moveTo, seeAll} from "./control.js";
import {by, make} from "./dom.js";
import {draw, fit} from "./draw.js";
import {factAtCursor} from "./logs.js";
import {addKind} from "./main.js";
import {isReceived, isSent} from "./messages.js";
import {tell} from "./tell.js";
import {SIDE, runs, shown, view} from "./view.js";

export const flows = JSON.parse(by("flows")?.textContent || "{}"); // design -> {threads, picture}
let walk = null; // the vote or write that is being followed: {name, stages (a list for each run), at}

// The simulator names the thread of an event unless it is the server's own.
export const threadOf = event => event.thread || "server";
export const isWork = event => event.role !== undefined && event.name !== "InitState";
const eventsAfter = (run, event) => run.lanes.get(event.id).events.slice(event.place + 1);

// Whether the event is the first sign of a command that the scenario has just sent.
const COMMAND_MS = 2;
function isCommand(run, event, words = /\b(set|get|incr|del|cas|member)\b/) {
  if (event.name !== "Replicate" && event.name !== "SendForwardRequest") return false;
  if (["noop", "session", "feature", "quota", "version"].includes(event.entry)) return false; // the leader's own
  for (let i = event.order - 1; i >= 0 && event.at - run.events[i].at <= COMMAND_MS; i--) {
    const {name, text, id} = run.events[i];
    if (name === "Scenario" && words.test(text)) return true;
    if (id === event.id && /Replicate|BecomeLeader|ForwardRequest/.test(name)) break; // it has another cause
  }
  return false;
}

// The box of its thread in which an event happens.
export function boxOf(run, event) {
  const steps = flows[run.design].threads[threadOf(event)];
  if (event.name === "Persist") return "save";
  if (event.name === "Apply" || isSent(event) && event.msg.type === "forward-reply" || event.name === "Commit" && !steps.actions)
    return steps["apply-late"] && roundOf(run, event).some(one => one.name === "Persist") ? "apply-late" : "apply";
  if (/was heard|timed out|connection ended|no contact/.test(event.why)) return "timeout";
  if (!isSent(event)) return steps.handle ? "handle" : "send"; // else a consequence of the flush
  if (steps.actions) return event.msg.type === "forward" ? "send" : "actions";
  return ["append", "snapshot", "timeout-now"].includes(event.msg.type) ? "send-early" : "send";
}

// What its server has done since it last had input, up to and including the event. Only a sync takes time.
function roundOf(run, event) {
  const {events} = run.lanes.get(event.id);
  let i = event.place;
  while (i > 0 && !isReceived(events[i]) && !isCommand(run, events[i]) && isWork(events[i - 1]) &&
    (events[i].name === "Persist" || events[i - 1].at === events[i].at)) i--;
  return events.slice(i, event.place + 1);
}

// The boxes that lead to an event, in order, each as "thread kind".
export function pathTo(run, event) {
  const {threads} = flows[run.design], round = roundOf(run, event), path = [];
  let thread = isReceived(round[0]) ? "peer-reader" : isCommand(run, round[0]) ? "clients" : threadOf(round[0]);
  const pass = (...kinds) => { for (const kind of kinds) if (threads[thread][kind] && path.at(-1) !== thread + " " + kind) path.push(thread + " " + kind); };
  if (thread === "server") pass("wait"); else pass("input", "lock", "put", "handle");
  for (const one of round) {
    if (threadOf(one) !== thread) {
      if (threadOf(one) === "server") pass("wake");
      thread = threadOf(one); pass("wait", "take", "lock", "handle");
    }
    if (path.at(-1) === "server save" && threads.server.persisted) pass("persisted", "handle");
    if (one.name === "Persist" && path.at(-1) === "server handle") pass("actions");
    pass(boxOf(run, one));
  }
  return path;
}

export const isWalking = () => walk !== null && view.selected === walk.stages[0][walk.at][0] && view.cursor === view.selected.x;
const watched = run => view.selected && view.selected.id || run.servers[0];

// What the watched server does at the cursor; null if it is idle. In the other designs that is the selected event's twin.
function happensNow(run) {
  if (isWalking()) return walk.stages[runs.indexOf(run)][walk.at][0];
  const own = view.selected && (view.selected.twins || [view.selected]).find(event => run.events[event.order] === event);
  if (own && isWork(own) && Math.abs(own.x - view.cursor) < 1e-6) return own;
  const events = run.lanes.get(watched(run))?.events || [], i = lower(events, view.cursor + 1e-9, "x"), before = events[i - 1];
  if (!before || !isWork(before)) return null;
  if (events[i]?.name === "Persist" && view.cursor > before.x && events[i].at - timeAt(run, view.cursor) < 4 * run.delay) return events[i];
  return view.cursor - before.x < run.delay / 2 && (shown.heartbeat || !before.beat) ? before : null;
}

// ---- the picture ----
function stepOf(run, name) {
  const [thread, kind] = name.split(" "), step = flows[run.design].threads[thread][kind];
  return step.states?.[run.flow.role] || step;
}

function tellStep(run, name) {
  const step = stepOf(run, name), about = by("about");
  about.replaceChildren();
  make("h2", run.design + ", " + name.split(" ")[0] + " thread: " + step.what, about);
  make("p", step.lock ? "The thread holds " + step.lock + " here." : "No lock is held around this step.", about);
  make("small", step.path + ", line " + step.line, about);
  make("pre", step.code, about);
}

// The element with a run's drawing.
export function flowOf(run) {
  const element = make("figure"), boxes = new Map();
  element.className = "flow"; element.innerHTML = flows[run.design].picture;
  element.firstChild.insertAdjacentHTML("beforeend", '<circle class="dot" r="6"/>');
  for (const box of element.querySelectorAll("[data-step]")) {
    boxes.set(box.dataset.step, box);
    box.tabIndex = 0; box.onclick = () => tellStep(run, box.dataset.step);
    box.onkeydown = event => { if (event.key === "Enter") box.onclick(); };
  }
  run.flow = {element, boxes, dot: element.querySelector(".dot"), caption: make("figcaption", "", element), path: []};
  return element;
}

// The dot goes on from where it is if the new path continues the old one.
function moveDot({dot, boxes, path: old}, path) {
  const from = old.every((name, i) => path[i] === name) ? Math.max(0, old.length - 1) : 0;
  const frames = path.slice(from).map(name => ({transform: `translate(${boxes.get(name).dataset.x}px, ${boxes.get(name).dataset.y}px)`}));
  for (const animation of dot.getAnimations()) animation.cancel();
  dot.style.display = path.length ? "" : "none";
  Object.assign(dot.style, frames.at(-1));
  if (frames.length > 1 && !matchMedia("(prefers-reduced-motion: reduce)").matches) dot.animate(frames, (frames.length - 1) * (view.playing ? 60 : 220));
}

function drawFlow(run) {
  const {flow} = run, event = happensNow(run), path = event ? pathTo(run, event) : [], lane = run.lanes.get(watched(run));
  // A change of state happens in the code of the state that is left.
  flow.role = !event ? lane && factAtCursor(lane)?.role || "down"
    : event.name.startsWith("Become") && run.lanes.get(event.id).events[event.place - 1]?.role || event.role;
  for (const [name, box] of flow.boxes) {
    const now = event ? name === path.at(-1) : flow.role !== "down" && / (input|wait)$/.test(name);
    const call = box.querySelector(".call"), {what} = stepOf(run, name);
    box.classList.toggle("now", now); box.classList.toggle("passed", path.includes(name));
    if (call.textContent !== what) call.textContent = what;
  }
  const handOffs = path.filter(name => name.endsWith(" wake")).length;
  flow.caption.textContent = event ? `inside server ${event.id}: ${threadOf(event)} thread, ${handOffs ? "after a" : "no"} hand-off`
    : `server ${watched(run)} ${flow.role === "down" ? "is down" : "is idle: every thread waits"}`;
  if (!event || path.join() !== flow.path.join()) moveDot(flow, path);
  flow.path = path;
}

export function drawFlows() {
  if (!runs[0].flow) return;
  runs.forEach(drawFlow);
  by("stage-of-walk").textContent = isWalking() ? `${walk.at + 1} of ${walk.stages[0].length}: ${walk.stages[0][walk.at][1]}` : "";
  for (const button of by("walks").querySelectorAll("button"))
    button.textContent = isWalking() && walk.name === button.value ? walk.at + 1 < walk.stages[0].length ? "next step →" : "start again" : "follow a " + button.value;
}

// ---- following a vote or a write: [[event, what happens]] from a reply that the sender was waiting for ----
const syncAfter = (run, event) => eventsAfter(run, event).find(one => one.name === "Persist");
const WALKS = {
  vote(run, reply, request) {
    return reply.event.msg.type === "vote-reply" && [
      [request.event, "The candidate has saved its new term and asks for votes."],
      [request.heard, "The request reaches a voter."],
      [syncAfter(run, request.heard), "The voter syncs its vote to disk before it replies."],
      [reply.event, "Only now does the vote leave."],
      [reply.heard, "The candidate counts the vote."],
      [eventsAfter(run, reply.heard).find(one => one.name === "BecomeLeader" && one.state.term === request.event.msg.term), "With a majority, it becomes leader."]];
  },
  write(run, reply, request) {
    const {index, entries, term} = request.event.msg;
    run.writes ??= run.events.filter(one => one.entry === "command" && isCommand(run, one, /\bset\b/));
    const command = run.writes.find(one => one.state.term === term && one.index > index && one.index <= index + entries);
    return command && [
      [command, "A client's write reaches the leader, which appends it to its log."],
      [request.event, "The leader sends the entry" + (request.begin === command.at ? " without waiting for its own disk." : ".")],
      [syncAfter(run, command), "The leader syncs the entry."],
      [request.heard, "The entry reaches a follower."],
      [syncAfter(run, request.heard), "The follower syncs it before it replies."],
      [reply.event, "The follower acknowledges the entry."],
      [reply.heard, "The leader counts the acknowledgement."],
      [eventsAfter(run, command).find(one => one.name === "Apply" && one.index >= command.index && one.state.term === command.state.term),
        "A majority has the entry: the leader applies it and replies to the client."]];
  }};

export function stagesOf(run, name) {
  for (const reply of run.messages) {
    const stages = reply.heard && reply.request?.heard && !reply.event.msg.reject && WALKS[name](run, reply, reply.request);
    if (stages && stages.every(([event]) => event)) return stages.sort((a, b) => a[0].at - b[0].at);
  }
  return null;
}

function walkTo(at) {
  const [event] = walk.stages[0][walk.at = at];
  tell(runs[0], event); moveTo(event.x);
}

// Takes a step of the walk. Returns false if there is none, or it ends here.
export function stepWalk(by) {
  if (!isWalking() || !walk.stages[0][walk.at + by]) return false;
  walkTo(walk.at + by);
  return true;
}

function follow(name, stages) {
  if (walk?.name === name && stepWalk(1)) return;
  const from = stages[0][0][0].x, span = stages[0].at(-1)[0].x - from || 1;
  walk = {name, stages}; view.scale = (view.width - SIDE) / span / 1.8; view.left = from - span * .4;
  walkTo(0);
}

// PAGE?vote and PAGE?write open with that walk.
export function beginFlows() {
  if (!runs.every(run => flows[run.design])) return;
  const bar = make("div", "", document.querySelector("footer")), show = on => { document.body.classList.toggle("flows", on); fit(); seeAll(); };
  bar.id = "walks";
  addKind("control flow", "", "", true, show); show(true);
  for (const name of Object.keys(WALKS)) {
    const stages = runs.map(run => stagesOf(run, name));
    if (!stages.every(Boolean)) continue;
    Object.assign(make("button", "follow a " + name, bar), {value: name, onclick: () => follow(name, stages)});
    if (location.search === "?" + name) follow(name, stages);
  }
  Object.assign(make("span", "", bar), {id: "stage-of-walk", role: "status"});
  new ResizeObserver(() => requestAnimationFrame(() => { fit(); draw(); })).observe(by("stage"));
}
