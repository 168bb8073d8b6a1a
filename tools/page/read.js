// ---- reading a trace: runs, each with its servers, their events and their messages, on one clock ----
const runs = [];
const GONE = ["PowerLost", "ProcessKilled", "ProcessStopped", "Stop"], SILENCE_MS = 1000;

function beginRun(event) {
  const run = {design: event.design, name: event.text || "", seed: event.seed, events: [], messages: [], lanes: new Map(), servers: [],
    losses: event.losses ? new Set() : null}; // null: the trace does not report dropped messages
  runs.push(run);
  return run;
}

function read(text) {
  let run = null;
  for (const line of text.split("\n")) {
    if (!line.startsWith("{")) continue;
    let event;
    try { event = JSON.parse(line); } catch { continue; } // a server was killed while it wrote
    if (event.name === "Run") { run = beginRun(event); continue; }
    if (event.name === "MessageLost") { run?.losses?.add(key(event.lost)); continue; }
    if (event.name === undefined || event.name === "Vote") continue; // a vote is drawn as its reply
    event.id = +event.nid;
    (run ??= beginRun({})).events.push(event);
  }
  for (const one of runs) {
    setClocks(one.events);
    one.events.forEach((event, order) => event.order = order);
    one.events.sort((a, b) => a.at - b.at || a.order - b.order);
    if (one.seed === undefined) one.events = sendsFirst(one.events);
    one.events.forEach((event, order) => event.order = order);
    understand(one);
  }
}

const key = msg => msg.from + ">" + msg.to + " " + msg.type + " " + msg.call;
const isSent = event => event.msg !== undefined && event.name.startsWith("Send");

// Servers on several machines have clocks of their own. Messages say how far apart these are: the fastest
// one each way was under way for about the same time.
function setClocks(events) {
  const simulated = events.some(event => event.at !== undefined);
  const offset = simulated ? new Map() : clockOffsets(events);
  const time = event => simulated ? event.at ?? event.t : event.t - (offset.get(event.id) || 0);
  let first = Infinity;
  for (const event of events) first = Math.min(first, time(event));
  for (const event of events) event.at = (time(event) - (simulated ? 0 : first)) / 1e6;
}

// Clocks never agree exactly, but a message is always sent before it is received. A server's events are held back
// from a receive whose send has not appeared yet. A call number is unique to its sender and that sender's start.
function sendsFirst(events) {
  const unsent = new Set(events.filter(isSent).map(event => key(event.msg))), held = new Map(), merged = [];
  const isReady = ([event]) => event && (!event.msg || isSent(event) || !unsent.has(key(event.msg)));
  const add = event => {
    if (merged.length) event.at = Math.max(event.at, merged.at(-1).at);
    if (isSent(event)) unsent.delete(key(event.msg));
    merged.push(event);
  };
  for (const event of events) {
    if (!held.has(event.id)) held.set(event.id, []);
    held.get(event.id).push(event);
    for (let queue; (queue = [...held.values()].find(isReady));) add(queue.shift());
  }
  [...held.values()].flat().forEach(add); // traces that contradict each other
  return merged;
}

function clockOffsets(events) {
  const sent = new Map(), least = new Map(), offset = new Map(), todo = [];
  for (const event of events) if (isSent(event)) sent.set(key(event.msg), event);
  for (const event of events) {
    const from = event.msg && !isSent(event) && sent.get(key(event.msg));
    if (!from) continue;
    const way = from.id + ">" + event.id, took = event.t - from.t;
    if (!(least.get(way) <= took)) least.set(way, took);
  }
  for (const event of events) {
    if (event.id === 0 || offset.has(event.id)) continue;
    offset.set(event.id, 0); todo.push(event.id);
    while (todo.length) {
      const one = todo.pop();
      for (const [way, took] of least) {
        const [from, to] = way.split(">").map(Number), back = least.get(to + ">" + from);
        if (from !== one || offset.has(to)) continue;
        const ahead = back === undefined ? 0 : (took - back) / 2;
        offset.set(to, offset.get(one) + (Math.abs(ahead) > 1e6 ? ahead : 0)); todo.push(to);
      }
    }
  }
  return offset;
}

// A log as runs of entries of one term, [[first index, term], ...], shared until it changes.
function termAt(terms, index) {
  let term = "?";
  for (const [first, one] of terms) { if (first > index) break; term = one; }
  return term;
}
function withEntries(terms, from, other, last) {
  const made = terms.filter(([first]) => first < from);
  for (let index = from; index <= last; index++) {
    const term = termAt(other, index);
    if (made.length === 0 || made[made.length - 1][1] !== term) made.push([index, term]);
  }
  return made;
}

function laneOf(run, id) {
  if (!run.lanes.has(id)) {
    run.lanes.set(id, {id, design: run.design, events: [], states: [], terms: [], down: false});
    run.servers.push(id); run.servers.sort((a, b) => a - b);
  }
  return run.lanes.get(id);
}

function kindOf(event) {
  if (event.name === "Scenario") return "steps";
  if (event.msg) {
    const type = event.msg.type.replace("-reply", "");
    if (type.includes("vote") || type === "timeout-now" || type === "unrecognised") return "votes";
    if (type === "append") return event.beat ? "heartbeat" : "append";
    return type;
  }
  if (event.name === "Persist") return "save";
  if (event.name === "ProcessStarted" && event.at === 0) return "state";
  if (["Commit", "Apply", "Replicate", "LogChanged"].includes(event.name)) return "commit";
  return event.name.startsWith("Become") || event.name === "InitState" ? "state" : "fault";
}

// A real server that is killed cannot trace that. Its last event is the last sign of its state.
function endSilently(lane) {
  const last = lane.states.at(-1);
  if (last && last.state !== "down") lane.states.push({at: lane.events.at(-1).at + 1e-6, state: "down", term: last.term});
}

// What a server's event says of its lane: its state, its term and its log from here on.
function takeState(run, event) {
  const lane = laneOf(run, event.id);
  if (event.design) lane.design = event.design;
  if (event.terms) lane.terms = event.terms;
  if (event.name === "Persist") event.durable = Math.max(event.durable, event.index);
  if (GONE.includes(event.name)) lane.down = true;
  if (event.name === "InitState" && !lane.down) endSilently(lane);
  if (event.name === "InitState") lane.down = false;
  if (event.name === "Replicate") lane.terms = withEntries(lane.terms, event.log, [[event.log, event.state.term]], event.log);
  lane.role = event.role || lane.role;
  const before = lane.states[lane.states.length - 1], state = lane.down ? "down" : lane.role || "down";
  const term = event.state ? event.state.term : before ? before.term : 0;
  if (!before || before.state !== state || before.term !== term) lane.states.push({at: event.at, state, term});
  event.place = lane.events.length;
  lane.events.push(event);
  event.entries = lane.terms;
}

// A follower that has accepted entries holds what its leader held when it sent them.
function takeEntries(run, event, request) {
  const lane = laneOf(run, event.id), {index, entries} = request.event.msg, last = index + entries;
  const whole = withEntries(lane.terms, index + 1, request.entries, last);
  const kept = event.log > last && termAt(lane.terms, last) === termAt(whole, last);
  lane.terms = event.entries = kept ? lane.terms : whole;
}

function takeMessage(run, event, open) {
  const msg = event.msg, reply = msg.type.endsWith("-reply");
  const request = reply ? open.get(msg.to + ">" + msg.from + " " + msg.type.replace("-reply", "") + " " + msg.call) : undefined;
  event.beat = msg.type === "append" ? !msg.entries : request !== undefined && request.event.beat;
  if (isSent(event)) {
    const message = {from: event.id, to: +msg.to, begin: event.at, end: null, event, request, kind: kindOf(event), entries: laneOf(run, event.id).terms};
    event.message = message; run.messages.push(message); open.set(key(msg), message);
    if (request) request.reply = message;
    if (request && msg.type === "append-reply" && !msg.reject && request.event.msg.entries) takeEntries(run, event, request);
    return;
  }
  const message = open.get(key(msg));
  if (message && message.end === null) { message.end = event.at; message.heard = event; }
  event.message = message;
}

function understand(run) {
  const open = new Map();
  for (const event of run.events) {
    if (event.id !== 0) takeState(run, event);
    if (event.msg) takeMessage(run, event, open);
    event.kind = kindOf(event);
  }
  for (const lane of run.seed === undefined ? run.lanes.values() : []) // a running leader or candidate keeps sending
    if (["leader", "candidate"].includes(lane.role) && run.events.at(-1).at - lane.events.at(-1).at > SILENCE_MS) endSilently(lane);
  setFates(run);
}

// A message that was not received is lost only on evidence. Otherwise it was still in flight, or unread, at the end.
function setFates(run) {
  const lastArrived = new Map(), link = message => message.from + ">" + message.to;
  let slowest = 2;
  for (const message of run.messages.filter(one => one.end !== null)) {
    lastArrived.set(link(message), message.event.order);
    slowest = Math.max(slowest, message.end - message.begin);
  }
  const lastDown = new Map([...run.lanes.values()].map(lane => [lane, lane.events.findLast(event => GONE.includes(event.name))]));
  for (const message of run.messages) {
    const receiver = run.lanes.get(message.to);
    if (message.end !== null || !receiver) { message.fate = receiver ? "arrived" : "not known"; continue; }
    // Without reports of losses: a connection keeps its order, and a running receiver reads what arrives.
    const dropped = run.losses ? run.losses.has(key(message.event.msg)) :
      lastArrived.get(link(message)) > message.event.order || receiver.down || receiver.events.at(-1).at > message.begin + 10 * slowest;
    message.fate = dropped || lastDown.get(receiver)?.order > message.event.order ? "lost" : "in flight";
  }
}
