// Several runs of one scenario: equal events get the same place, and differences are marked.
import {placeAt} from "./axis.js";
import {duration} from "./dom.js";
import {runs} from "./view.js";

export const isCompared = () => runs.length > 1 && runs.every(run => run.name === runs[0].name && run.seed === runs[0].seed);

// What an event is, whatever its time.
function sameness(event) {
  const {msg} = event;
  if (event.id === 0) return event.text || event.name;
  if (!msg) return event.id + event.name + (event.why ?? event.index ?? "");
  return event.id + event.name + msg.from + msg.to + " " + msg.term + " " + (msg.index ?? "") + " " + (msg.entries ?? "") + " " + (msg.reject ?? "");
}

// The events of two runs that are the same and come in the same order, as pairs: of all that are the same the
// longest rising row.
function pairUp(one, other) {
  const places = new Map(), candidates = [], count = new Map();
  const number = (counts, name) => { const n = (counts.get(name) || 0) + 1; counts.set(name, n); return name + "#" + n; };
  for (const event of other.events) if (!event.beat) places.set(number(count, sameness(event)), event);
  count.clear();
  for (const event of one.events) {
    const twin = event.beat ? undefined : places.get(number(count, sameness(event)));
    if (twin) candidates.push([event, twin]);
  }
  const ends = [], before = new Int32Array(candidates.length);
  candidates.forEach(([, twin], i) => {
    let low = 0, high = ends.length;
    while (low < high) { const middle = low + high >> 1; if (candidates[ends[middle]][1].order < twin.order) low = middle + 1; else high = middle; }
    before[i] = low > 0 ? ends[low - 1] : -1; ends[low] = i;
  });
  const pairs = [];
  for (let i = ends.length ? ends[ends.length - 1] : -1; i >= 0; i = before[i]) pairs.push(candidates[i]);
  return [pairs.reverse(), candidates];
}

// All runs get one axis: what has happened in each of them stands at one place, and as far from what was before as
// in the run where that took most.
export function alignRuns() {
  const [base, ...others] = runs, twins = new Map(base.events.map(event => [event, [event]]));
  base.differs = new Map();
  for (const run of others) {
    const [pairs, same] = pairUp(base, run), paired = new Set(pairs.flat()), moved = new Map(same.flatMap(([one, other]) => [[one, other], [other, one]]));
    for (const [one, other] of pairs) { twins.get(one).push(other); one.twins = other.twins = twins.get(one); }
    run.differs = new Map();
    for (const event of run.events) if (!event.beat && !paired.has(event)) run.differs.set(event, moved.get(event));
    for (const event of base.events) if (!event.beat && !paired.has(event)) base.differs.set(event, moved.get(event));
  }
  const anchors = [];
  for (const all of twins.values())
    if (all.length === runs.length && (anchors.length === 0 || all.every((event, i) => event.at > anchors[anchors.length - 1][i].at))) anchors.push(all);
  stretch(anchors);
}

function stretch(anchors) {
  const at = anchors.map(all => all.map((event, i) => placeAt(runs[i], event.at)));
  const made = runs.map(() => []);
  let begin = 0, from = runs.map(() => 0);
  const reach = runs.map(() => 0);
  for (const to of [...at, runs.map(run => run.places[run.places.length - 1])]) {
    const wide = Math.max(...to.map((place, i) => place - from[i])), end = begin + wide;
    runs.forEach((run, i) => {
      const factor = to[i] > from[i] ? (end - begin) / (to[i] - from[i]) : 0;
      for (; reach[i] < run.places.length && run.places[reach[i]] <= to[i]; reach[i]++) made[i].push(begin + (run.places[reach[i]] - from[i]) * factor);
    });
    begin = end; from = to;
  }
  runs.forEach((run, i) => run.places = made[i]);
}

// Why an event is not the same, or not in the same order, in another design.
export function whyDiffers(run, event) {
  const other = run.differs.get(event), delay = run.delay;
  if (other && Math.abs(other.at - event.at) < delay / 100) return "The same events at the same time, in a different order: each design processes a batch of messages in its own order.";
  if (event.name === "Commit" || event.name === "Apply" || event.name === "Persist")
    return "The same entries, batched differently: each design decides when to end a batch, commit and sync.";
  if (other) return "The same happens " + duration(Math.abs(other.at - event.at)) + (other.at < event.at ? " later" : " earlier") + ": a batch ended at a different time, or a different timeout was drawn.";
  if (event.msg && event.msg.type.startsWith("append")) return "The message carries different entries: different commands had arrived when it was built.";
  if (/vote|timeout-now/.test(event.msg ? event.msg.type : "") || event.name.startsWith("Become"))
    return "A different election: timeouts are random, and the designs draw them in a different order.";
  return "It follows from an earlier difference.";
}

export function differenceCount(run) {
  const all = run.events.filter(event => !event.beat).length;
  return run.differs.size === 0 ? "the same " + all + " events, in the same order, as in " + runs[0].design : run.differs.size + " of " + all + " events differ from " + runs[0].design;
}
