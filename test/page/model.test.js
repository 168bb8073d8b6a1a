// What the timeline's model makes of traces of real servers, which can be incomplete or from release 0.7.0.
import assert from "node:assert/strict";
import {test} from "node:test";

import {read} from "../../tools/page/read.js";
import {entryOfEarlierTerm, stateOf, termAt} from "../../tools/page/servers.js";

function event(id, ms, name, {role = "follower", term = 2, commit = 0, log = 0, ...more} = {}) {
  return JSON.stringify({name, nid: String(id), t: ms * 1e6, role, state: {term, vote: "0", commit}, log, durable: log, ...more});
}

const start = (id, ms, more) => event(id, ms, "InitState", {base: 0, terms: [], member: "voter", ...more});
const message = (from, to, type, call, more) => ({msg: {type, from: String(from), to: String(to), term: 2, call, ...more}});
const runOf = (...lines) => read(lines.join("\n"))[0];
const statesOf = (run, id) => run.lanes.get(id).facts.map(stateOf).filter((state, at, all) => state !== all[at - 1]);
const fatesOf = run => run.messages.map(one => one.fate);

function logOf(run, id) {
  const {terms, last} = run.lanes.get(id).facts.at(-1);
  return Array.from({length: last}, (_, at) => termAt(terms, at + 1)).join(" ");
}

const LEADS = [start(1, 0), start(2, 0), event(1, 10, "BecomeLeader", {role: "leader"})];

test("two replies with one call number both arrive", () => {
  const replies = [4, 5].map(index => message(2, 1, "append-reply", 7, {index}));
  const run = runOf(...LEADS, ...replies.map((reply, at) => event(2, 20 + at, "SendAppendEntriesResponse", reply)),
    ...replies.map((reply, at) => event(1, 22 + at, "ReceiveAppendEntriesResponse", reply)));
  assert.deepEqual(run.messages.map(one => [one.fate, one.end - one.begin]), [["arrived", 2], ["arrived", 2]]);
});

test("equal messages all arrive, even if the receiver's clock is behind", () => {
  const reply = message(2, 1, "append-reply", 7);
  const run = runOf(...LEADS, ...[20, 23].map(ms => event(2, ms, "SendAppendEntriesResponse", reply)),
    ...[21, 22].map(ms => event(1, ms, "ReceiveAppendEntriesResponse", reply)));
  assert.deepEqual(fatesOf(run), ["arrived", "arrived"]);
});

test("call numbers keep all 64 bits, and only an overtaken message is lost", () => {
  const call = (id, ms, name, digit) => event(id, ms, name, message(1, 2, "append", 0)).replace('"call":0', '"call":1844674407370955160' + digit);
  const run = runOf(...LEADS, ...[1, 2, 3].map(digit => call(1, 20 + digit, "SendAppendEntriesRequest", digit)),
    call(2, 30, "ReceiveAppendEntriesRequest", 2));
  assert.deepEqual(fatesOf(run), ["lost", "arrived", "unknown"]);
});

test("a killed server is down as soon as a peer sees its connection close", () => {
  for (const [killed, peer, states] of [[1, 2, ["follower", "leader"]], [2, 1, ["follower"]]]) {
    const run = runOf(...LEADS, event(peer, 11, "PeerDisconnected", {peer: String(killed)}));
    assert.deepEqual(statesOf(run, killed), [...states, "unknown", "down"]);
  }
});

test("a server that is heard again after its connection closed is not down", () => {
  const run = runOf(...LEADS, event(2, 500, "PeerDisconnected", {peer: "1"}), event(2, 600, "ReceiveAppendEntriesRequest", message(1, 2, "append", 1)));
  assert.deepEqual(statesOf(run, 1), ["follower", "leader", "unknown"]);
});

test("without evidence, a trace that ends early leaves the state unknown", () => {
  assert.deepEqual(statesOf(runOf(...LEADS, event(2, 50, "Persist", {index: 0})), 1), ["follower", "leader"]);
  for (const later of [event(2, 2000, "Persist", {index: 0}), event(2, 12, "BecomeLeader", {role: "leader", term: 3})])
    assert.deepEqual(statesOf(runOf(...LEADS, later), 1), ["follower", "leader", "unknown"]);
  assert.deepEqual(statesOf(runOf(...LEADS, start(1, 20)), 1), ["follower", "leader", "unknown", "follower"]);
});

test("dropped lines make the terms and the deliveries unknown, until the trace states them again", () => {
  const lines = [start(1, 0), event(1, 1, "SendAppendEntriesRequest", message(1, 2, "append", 1)),
    event(1, 2, "SendAppendEntriesRequest", message(1, 2, "append", 2)), start(2, 0, {log: 1, terms: [[1, 1]]}),
    '{"name":"Dropped","lines":3}', event(2, 3, "ReceiveAppendEntriesRequest", {log: 2, ...message(1, 2, "append", 2)})];
  assert.deepEqual([logOf(runOf(...lines), 2), fatesOf(runOf(...lines))], ["? ?", ["unknown", "arrived"]]);
  assert.equal(logOf(runOf(...lines, event(2, 4, "Commit", {log: 2, base: 0, terms: [[1, 1], [2, 2]]})), 2), "1 2");
});

test("a trace of 0.7.0 proves only the terms at the start and a leader's own entries", () => {
  const old = {log: 3, commit: 1, terms: [[1, 1], [2, 2]]}, later = {term: 3, log: 4, commit: 4};
  const run = runOf(event(1, 0, "InitState", old), event(2, 0, "InitState", old), event(1, 1, "Replicate", {...later, role: "leader", index: 4}),
    event(2, 2, "ReceiveAppendEntriesRequest", {log: 3, commit: 1, ...message(1, 2, "append", 1, {term: 3, index: 2, entries: 2})}),
    event(2, 3, "Commit", later), '{"name":"Commit","nid":"2","t":4');
  assert.deepEqual([logOf(run, 1), logOf(run, 2)], ["1 2 2 3", "1 2 ? ?"]);
  assert.deepEqual(run.events.filter(each => each.name === "Overwrite"), []);
});

test("a learner and a removed server have their own states", () => {
  const run = runOf(start(1, 0, {member: "learner"}), event(1, 1, "StateChanged", {member: "voter"}),
    event(1, 2, "Stop", {role: "stopped", member: "removed"}));
  assert.deepEqual(statesOf(run, 1), ["learner", "follower", "removed"]);
});

test("an entry that was committed before a restart is not said to be at risk", () => {
  const stored = {log: 1, base: 0, terms: [[1, 2]]};
  const atRisk = commit => {
    const run = runOf(start(1, 0, {...stored, commit}), start(2, 0, stored), start(1, 10, stored), start(2, 10, stored),
      event(2, 20, "BecomeLeader", {role: "leader", term: 3, log: 1}));
    return entryOfEarlierTerm([...run.lanes.values()].map(lane => lane.facts.at(-1)))?.index;
  };
  assert.deepEqual([atRisk(0), atRisk(1)], [1, undefined]);
});
