// The axis gives each time a place. Idle time is drawn shorter, so that the picture shows what happens.
import {alignRuns, isCompared} from "./compare.js";
import {isSent} from "./messages.js";
import {stateOf} from "./servers.js";
import {runs, shown, view} from "./view.js";

// The typical time that a message takes, in ms: what is longer without any event is idle time.
function typicalDelay(run) {
  const took = run.messages.filter(one => one.end !== null).slice(0, 2000).map(one => one.end - one.begin).sort((a, b) => a - b);
  return Math.max(.05, took.length ? took[took.length >> 1] : 1);
}

function drawnWidth(gap, delay) {
  const most = 4 * delay;
  return !view.shorten || gap <= most ? gap : most + delay * Math.log2(gap / most);
}

// Whether the stretch before that place was shortened by much.
export const isIdle = (run, i) => view.shorten && run.times[i] - run.times[i - 1] > 8 * run.delay;

// The first element of a sorted list that is not below `at`.
export function lower(list, at, field) {
  let low = 0, high = list.length;
  while (low < high) { const middle = low + high >> 1; if ((field ? list[middle][field] : list[middle]) < at) low = middle + 1; else high = middle; }
  return low;
}

function interpolate(from, to, at) {
  const i = Math.min(from.length - 1, Math.max(1, lower(from, at))), span = from[i] - from[i - 1];
  return to[i - 1] + (span > 0 ? Math.min(1, Math.max(0, (at - from[i - 1]) / span)) * (to[i] - to[i - 1]) : 0);
}
export const placeAt = (run, at) => interpolate(run.times, run.places, at);
export const timeAt = (run, place) => interpolate(run.places, run.times, place);

function setAxis(run) {
  const delay = run.delay = typicalDelay(run), times = [], places = [];
  for (const event of run.events) {
    if (event.beat && !shown.heartbeat || times.length && event.at <= times[times.length - 1]) continue;
    places.push(times.length ? places[places.length - 1] + drawnWidth(event.at - times[times.length - 1], delay) : 0);
    times.push(event.at);
  }
  const end = Math.max(run.events.at(-1).at, ...[...run.lanes.values()].map(lane => lane.facts.at(-1).at));
  times.push(end + delay); places.push(places.at(-1) + delay);
  run.times = times; run.places = places;
}

// Where everything stands. To be called again when the axis has changed.
function setPlaces(run) {
  const {times, places} = run;
  for (const event of run.events) event.x = placeAt(run, event.at);
  for (const lane of run.lanes.values()) {
    for (const fact of lane.facts) fact.x = placeAt(run, fact.at);
    lane.states = lane.facts.map(fact => ({x: fact.x, state: stateOf(fact), term: fact.term}))
      .filter(({state, term}, position, all) => state !== all[position - 1]?.state || term !== all[position - 1].term);
  }
  run.kinds = {};
  run.longest = 0;
  for (const one of run.messages) {
    one.a = one.event.x; one.b = one.end === null ? one.a + run.delay : one.heard.x;
    run.longest = Math.max(run.longest, one.b - one.a);
    (run.kinds[one.fate === "arrived" ? one.kind : one.fate === "lost" ? "lost" : "pending"] ??= []).push(one);
  }
  run.idle = [];
  for (let i = 1; i < times.length - 1; i++)
    if (isIdle(run, i)) run.idle.push({a: places[i - 1], b: places[i], took: times[i] - times[i - 1]});
  run.different = run.events.filter(event => run.differs && run.differs.has(event) && event.id !== 0 && (!event.msg || isSent(event)));
  run.marks = {};
  for (const event of run.events) if (!event.msg) (run.marks[event.kind] ??= []).push(event);
}

export function layOut() {
  for (const run of runs) setAxis(run);
  if (isCompared()) alignRuns();
  for (const run of runs) setPlaces(run);
  view.first = 0; view.last = Math.max(...runs.map(run => run.places[run.places.length - 1]));
}
