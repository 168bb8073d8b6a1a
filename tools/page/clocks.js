// Puts the events of all servers in one order, and gives each a time `at`, in ms.
import {isReceived, isSent, keyOf} from "./messages.js";

const SAME_CLOCK_NS = 1e6;

// For each link, the shortest time from a send to its receipt, by the two servers' clocks.
function fastestTrips(events) {
  const sent = new Map(), fastest = new Map();
  for (const event of events.filter(isSent).reverse()) sent.set(keyOf(event.msg), event); // the first of equal ones
  for (const event of events.filter(isReceived)) {
    const send = sent.get(keyOf(event.msg));
    if (!send) continue;
    const link = send.id + ">" + event.id;
    fastest.set(link, Math.min(fastest.get(link) ?? Infinity, event.t - send.t));
  }
  return fastest;
}

// Each host has its own clock. The fastest message takes about the same time in both directions, which gives the offset.
function clockOffsets(events) {
  const fastest = fastestTrips(events), offsets = new Map();
  const spread = (id, offset) => {
    offsets.set(id, offset);
    for (const [link, took] of fastest) {
      const [from, to] = link.split(">").map(Number);
      if (from !== id || offsets.has(to)) continue;
      const ahead = (took - (fastest.get(to + ">" + from) ?? took)) / 2;
      spread(to, offset + (Math.abs(ahead) > SAME_CLOCK_NS ? ahead : 0));
    }
  };
  for (const {id} of events) if (id !== 0 && !offsets.has(id)) spread(id, 0);
  return offsets;
}

// Clocks never agree exactly, but a message is sent before it is received. So a server's events are held back from a
// receipt whose send has not appeared yet.
function sendsFirst(events) {
  const counts = new Map(), held = new Map(), merged = []; // counts has {unsent, inFlight} for each set of equal messages
  for (const [key, sends] of Map.groupBy(events.filter(isSent), event => keyOf(event.msg))) counts.set(key, {unsent: sends.length, inFlight: 0});
  const countOf = event => event.msg && counts.get(keyOf(event.msg));
  const isReady = ([event]) => event && !(isReceived(event) && countOf(event)?.unsent > 0 && countOf(event).inFlight === 0);
  const add = event => {
    const count = countOf(event);
    event.at = Math.max(event.at, merged.at(-1)?.at ?? 0);
    if (count && isSent(event)) count.unsent--;
    if (count) count.inFlight += isSent(event) ? 1 : -1;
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

const byTime = (a, b) => a.at - b.at;

// Returns the events in order. A simulator has already put its one clock in `at`, in ns.
export function mergeByClocks(events) {
  if (events.some(event => event.at !== undefined)) {
    for (const event of events) event.at = (event.at ?? event.t) / 1e6;
    return events.toSorted(byTime);
  }
  const offsets = clockOffsets(events), time = event => event.t - (offsets.get(event.id) ?? 0);
  const first = events.reduce((least, event) => Math.min(least, time(event)), Infinity);
  for (const event of events) event.at = (time(event) - first) / 1e6;
  return sendsFirst(events.toSorted(byTime));
}
