// ---- the axis: where a time stands on it. Idle time is drawn shorter, so that a run shows what happens ----
let shorten = true;

// The typical time that a message takes, in ms: what is longer without any event is idle time.
function typicalDelay(run) {
  const took = run.messages.filter(one => one.end !== null).slice(0, 2000).map(one => one.end - one.begin).sort((a, b) => a - b);
  return Math.max(.05, took.length ? took[took.length >> 1] : 1);
}

function drawnWidth(gap, delay) {
  const most = 4 * delay;
  return !shorten || gap <= most ? gap : most + delay * Math.log2(gap / most);
}

// Whether the stretch before that place was shortened by much.
const isIdle = (run, i) => shorten && run.times[i] - run.times[i - 1] > 8 * run.delay;

// The first element of a sorted list that is not below `at`.
function lower(list, at, field) {
  let low = 0, high = list.length;
  while (low < high) { const middle = low + high >> 1; if ((field ? list[middle][field] : list[middle]) < at) low = middle + 1; else high = middle; }
  return low;
}

function interpolate(from, to, at) {
  const i = Math.min(from.length - 1, Math.max(1, lower(from, at))), span = from[i] - from[i - 1];
  return to[i - 1] + (span > 0 ? Math.min(1, Math.max(0, (at - from[i - 1]) / span)) * (to[i] - to[i - 1]) : 0);
}
const placeAt = (run, at) => interpolate(run.times, run.places, at);
const timeAt = (run, place) => interpolate(run.places, run.times, place);

function setAxis(run) {
  const delay = run.delay = typicalDelay(run), times = [], places = [];
  for (const event of run.events) {
    if (event.beat && !shown.heartbeat || times.length && event.at <= times[times.length - 1]) continue;
    places.push(times.length ? places[places.length - 1] + drawnWidth(event.at - times[times.length - 1], delay) : 0);
    times.push(event.at);
  }
  const last = run.events[run.events.length - 1].at;
  times.push(Math.max(last, times[times.length - 1]) + delay); places.push(places[places.length - 1] + delay);
  run.times = times; run.places = places;
}

// Where everything stands. To be called again when the axis has changed.
function setPlaces(run) {
  let i = 1;
  const {times, places} = run;
  const place = at => {
    while (i < times.length - 1 && times[i] < at) i++;
    const span = times[i] - times[i - 1];
    return places[i - 1] + Math.min(1, (at - times[i - 1]) / span) * (places[i] - places[i - 1]);
  };
  for (const event of run.events) event.x = place(event.at);
  for (const lane of run.lanes.values()) for (const state of lane.states) state.x = placeAt(run, state.at);
  run.kinds = {};
  run.longest = 0;
  for (const one of run.messages) {
    one.a = one.event.x; one.b = one.end === null ? one.a + run.delay : one.heard.x;
    run.longest = Math.max(run.longest, one.b - one.a);
    (run.kinds[{lost: "lost", "in flight": "pending"}[one.fate] ?? one.kind] ??= []).push(one);
  }
  run.idle = [];
  for (i = 1; i < times.length - 1; i++)
    if (isIdle(run, i)) run.idle.push({a: places[i - 1], b: places[i], took: times[i] - times[i - 1]});
  run.different = run.events.filter(event => run.differs && run.differs.has(event) && event.id !== 0 && (!event.msg || isSent(event)));
  run.marks = {};
  for (const event of run.events) if (!event.msg) (run.marks[event.kind] ??= []).push(event);
}

function layOut() {
  for (const run of runs) setAxis(run);
  if (isCompared()) alignRuns();
  for (const run of runs) setPlaces(run);
  first = 0; last = Math.max(...runs.map(run => run.places[run.places.length - 1]));
}
let first = 0, last = 0;
