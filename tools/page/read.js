// Reads a trace into runs. This file and its imports are the page's model, which needs no browser.
import {mergeByClocks} from "./clocks.js";
import {kindOf, matchMessages} from "./messages.js";
import {followServers} from "./servers.js";

// These only update a server's state, and get no mark. A vote is drawn as its reply.
const UNMARKED = new Set(["Vote", "StateChanged", "PeerDisconnected", "MessageLost", "MessageMalformed"]);

const newRun = ({design, text = "", seed, losses = false}) =>
  ({design, name: text, seed, isSimulated: seed !== undefined, reportsLosses: losses, events: []});

function parse(line) {
  try {
    // A call number has 64 bits, which a double would round.
    return JSON.parse(line.replace(/"call": ?(\d+)/, '"call":"$1"'));
  } catch {
    return {}; // a server was killed while it wrote
  }
}

function splitRuns(text) {
  const runs = [];
  let followsGap = false;
  for (const line of text.split("\n")) {
    const event = line.startsWith("{") ? parse(line) : {};
    if (event.name === undefined) continue;
    if (event.name === "Run" || runs.length === 0) runs.push(newRun(event.name === "Run" ? event : {}));
    if (event.name === "Dropped") followsGap = true;
    if (event.name === "Run" || event.name === "Dropped") continue;
    event.id = +event.nid;
    event.followsGap = followsGap;
    followsGap = false;
    runs.at(-1).events.push(event);
  }
  return runs;
}

// Keeps the events that are drawn. `order` is an event's position in its run, and `place` that in its lane.
function listEvents(run) {
  const events = [];
  for (const event of run.events) {
    if (!UNMARKED.has(event.name)) {
      events.push(event);
      if (event.id !== 0) event.place = run.lanes.get(event.id).events.push(event) - 1;
    }
    if (event.overwrite) events.push(event.overwrite);
  }
  events.forEach((event, order) => { event.order = order; event.kind = kindOf(event); });
  run.events = events;
  for (const message of run.messages) message.kind = message.event.kind;
}

// Returns the runs. Each has `events` and `messages` in the order of time, and a lane for each of its `servers`.
export function read(text) {
  const runs = splitRuns(text);
  for (const run of runs) {
    run.events = mergeByClocks(run.events);
    run.events.forEach((event, sequence) => { event.sequence = sequence; });
    run.lanes = followServers(run);
    run.servers = [...run.lanes.keys()].sort((a, b) => a - b);
    run.messages = matchMessages(run);
    listEvents(run);
  }
  return runs;
}
