// Each server's role, term, log and commit index over time. It takes only what the trace states, and infers no log from messages.
//
// A lane's `facts` are {at, sequence, role, member, term, commit, highestCommit, last, durable, base, terms}, each valid until the next.
// `role` is Raft's, "down" or "unknown". `terms` has the runs of the log after `base`: [[first index, term], ...].
export const UNKNOWN_TERM = "?";

const ENDS = new Set(["PowerLost", "ProcessKilled", "ProcessStopped", "Stop"]);
const REPLACES_DISK = /^(Disk(Wiped|SetBack|Swapped|Empty|OfAnotherCluster)|OwnDiskAgain|BackupPutBack)$/;
const NO_LOG = {commit: 0, last: 0, durable: 0, base: 0, terms: []};
const FIELDS = ["role", "member", "term", ...Object.keys(NO_LOG)];
// Traces of running servers never end at the same instant. Each has an event at least at every heartbeat.
const SAME_END_MS = 250;
const INSTANT_MS = 1e-6;

export const termAt = (terms, index) => terms.findLast(([first]) => first <= index)?.[1] ?? UNKNOWN_TERM;

// The last fact whose `field` is at most `value`, or undefined.
export function factAt(lane, value, field) {
  let low = 0, high = lane.facts.length;
  while (low < high) {
    const middle = low + high >> 1;
    if (lane.facts[middle][field] <= value) low = middle + 1; else high = middle;
  }
  return lane.facts[low - 1];
}

// The word for a server in a picture.
export function stateOf({role, member}) {
  if (member === "removed" && role !== "leader") return "removed";
  return member === "learner" && role === "follower" ? "learner" : role;
}

const withRun = (terms, from, term) => termAt(terms, from) === term && terms.at(-1)?.[0] <= from ? terms :
  [...terms.filter(([first]) => first < from), [from, term]];

// Release 0.7.0 states the terms only at a start. After that, only a leader's own entries are certain, and whatever a
// message from a leader could have replaced is not.
function termsOfOldTrace({terms, commit}, {name, msg, index, state}) {
  if (name === "Replicate") return termAt(terms, index) === state.term ? terms : withRun(terms, index, state.term);
  if (name === "InstallSnapshot" || name === "ReceiveInstallSnapshotRequest") return withRun(terms, commit + 1, UNKNOWN_TERM);
  if (name === "ReceiveAppendEntriesRequest" && msg.entries && msg.term >= state.term)
    return withRun(terms, Math.max(msg.index, commit) + 1, UNKNOWN_TERM);
  return terms;
}

function nextFact(lane, before, event) {
  const fact = {...before, at: event.at, sequence: event.sequence}, isStart = event.name === "InitState";
  if (isStart) Object.assign(fact, {role: "follower", member: undefined, terms: []});
  if (isStart || "base" in event) lane.statesTerms = "base" in event || !("durable" in event); // the labs state them too
  if (event.followsGap) fact.terms = [];
  if (event.role && (isStart || before.role !== "down")) fact.role = event.role;
  if (ENDS.has(event.name) || fact.role === "stopped") fact.role = "down";
  if (REPLACES_DISK.test(event.name) && fact.role === "down") Object.assign(fact, NO_LOG);
  fact.term = event.state?.term ?? fact.term;
  fact.member = event.member ?? fact.member;
  if (event.log === undefined) return fact;
  fact.last = event.log;
  fact.commit = event.state.commit;
  fact.highestCommit = Math.max(before.highestCommit ?? 0, fact.commit); // a restart lowers the commit index, but uncommits nothing
  fact.durable = Math.max(event.durable ?? event.log, event.name === "Persist" ? event.index : 0);
  fact.base = event.base ?? (isStart ? 0 : fact.base);
  fact.terms = event.terms ?? (lane.statesTerms ? fact.terms : termsOfOldTrace(fact, event));
  return fact;
}

// The event that shows which entries a running server has replaced or removed, if any.
function overwriteOf(id, before, after) {
  if (before.terms === after.terms && before.last <= after.last) return undefined;
  const begin = Math.max(before.base, after.base) + 1;
  const differs = index => {
    const [was, is] = [before, after].map(fact => termAt(fact.terms, index));
    return index > after.last || was !== is && was !== UNKNOWN_TERM && is !== UNKNOWN_TERM;
  };
  const index = Math.min(...[begin, after.last + 1, ...[...before.terms, ...after.terms].map(([first]) => first)]
    .filter(each => each >= begin && each <= before.last && differs(each)));
  return index === Infinity ? undefined : {name: "Overwrite", id, at: after.at, index, before, after};
}

function take(lane, event) {
  const before = lane.facts.at(-1) ?? {role: event.role ? "unknown" : "down", term: 0, ...NO_LOG};
  const fact = nextFact(lane, before, event);
  lane.design = event.design ?? lane.design;
  if (event.followsGap) lane.lastGap = event.sequence;
  if (event.name !== "InitState" && fact.role !== "down") event.overwrite = overwriteOf(lane.id, before, fact);
  if (lane.facts.length === 0 || FIELDS.some(name => fact[name] !== before[name])) lane.facts.push(fact);
  lane.latest = event;
}

// A real server that is killed cannot trace that. Its state is unknown after its last event, and it is down from the time
// when a peer sees its connection close, unless it is heard again. `later` are the events up to its next start.
function endSilently(lane, later) {
  const {at, sequence} = lane.latest, last = lane.facts.at(-1);
  const heard = later.findLast(event => event.msg && +event.msg.from === lane.id)?.sequence ?? sequence;
  const closed = later.find(event => event.name === "PeerDisconnected" && +event.peer === lane.id && event.sequence > heard);
  const isEndOfRun = later.every(event => event.at - at < SAME_END_MS && !/^(Become|InitState)/.test(event.name));
  if (last.role === "down" || isEndOfRun && !closed) return;
  lane.facts.push({...last, role: "unknown", at: at + INSTANT_MS, sequence: sequence + .5});
  if (closed) lane.facts.push({...last, role: "down", at: Math.max(closed.at, at + INSTANT_MS), sequence: closed.sequence});
}

// Returns the lanes by server ID. Sets `overwrite` of the events after which entries have gone.
export function followServers({events, design, isSimulated}) {
  const lanes = new Map();
  for (const event of events.filter(each => each.id !== 0)) {
    if (!lanes.has(event.id)) lanes.set(event.id, {id: event.id, design, events: [], facts: []});
    const lane = lanes.get(event.id);
    if (event.name === "InitState" && lane.latest && !isSimulated) endSilently(lane, events.slice(lane.latest.sequence + 1, event.sequence + 1));
    take(lane, event);
  }
  for (const lane of isSimulated ? [] : lanes.values()) endSilently(lane, events.slice(lane.latest.sequence + 1));
  return lanes;
}

// Figure 8's case: the newest entry that a majority stores, if the leader may not commit it because it is of an earlier term.
// `facts` has one for each server. Returns {index, term, holders, voters, leader}, or undefined.
export function entryOfEarlierTerm(facts) {
  const voters = facts.filter(fact => (fact.member ?? "voter") === "voter");
  const leader = voters.find(fact => fact.role === "leader" && facts.every(other => other.term <= fact.term));
  const committed = Math.max(...facts.map(fact => fact.highestCommit ?? 0));
  for (let index = Math.min(leader?.last ?? 0, committed + 1000); index > committed; index--) {
    const term = termAt(leader.terms, index);
    const holders = voters.filter(fact => index <= fact.durable && termAt(fact.terms, index) === term).length;
    if (holders > voters.length / 2) return term < leader.term ? {index, term, holders, voters: voters.length, leader} : undefined;
  }
  return undefined;
}
