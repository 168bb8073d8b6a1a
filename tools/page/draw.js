// ---- drawing: only what is seen, and of each kind that is too dense a part ----
const by = id => document.getElementById(id);
const KINDS = {votes: "votes", append: "entries", heartbeat: "heartbeats", snapshot: "snapshots", forward: "forwarded commands",
  save: "disk syncs", commit: "commits", fault: "faults", steps: "scenario"};
const STATES = ["follower", "candidate", "leader", "down"];
const shown = Object.fromEntries(Object.keys(KINDS).map(kind => [kind, kind !== "heartbeat"]));
// The run is drawn into a picture of its own, so that moving the cursor alone costs next to nothing.
const canvas = by("canvas"), screen2d = canvas.getContext("2d"), picture = document.createElement("canvas"), pen = picture.getContext("2d");
const AXIS = 22, BAND = 14, SIDE = 66, TITLE = 18, AT_ONCE = 250;
let head = 0; // the height of the scenario's steps and the axis
let left = 0, scale = 1, cursor = 0, selected = null, width = 0, height = 0, due = false, colours = {};

const x = place => SIDE + (place - left) * scale;
const wholeScale = () => (width - SIDE - 12) / (last - first || 1);
const placeOf = px => left + (px - SIDE) / scale;
const hue = term => "hsl(" + (term * 137.5 + 90) % 360 + " 55% 42%)";
const duration = ms => Math.abs(ms) < 1000 ? +ms.toPrecision(3) + " ms" : +(ms / 1000).toPrecision(3) + " s";
const clock = ms => Math.abs(ms) < 1000 ? +ms.toFixed(2) + " ms" : (ms / 1000).toFixed(4) + " s";

function wake() { if (!due) { due = true; requestAnimationFrame(draw); } }

// Lanes need some height; where there are many the stage is scrolled.
function fit() {
  const stage = by("stage"), ratio = devicePixelRatio || 1;
  const count = runs.reduce((sum, run) => sum + run.servers.length, 0), titles = runs.length > 1 ? runs.length : 0;
  const lanes = (titles ? titles * TITLE : BAND) + count * (document.body.classList.contains("flows") ? 20 : 34);
  width = stage.clientWidth; pen.font = "12px system-ui, sans-serif";
  stepRows = countStepRows(Math.max(1, Math.min(STEP_ROWS_MAX, Math.floor((stage.clientHeight - lanes - AXIS) / STEP_ROW))));
  head = stepRows * STEP_ROW + AXIS; height = Math.max(stage.clientHeight, head + lanes);
  canvas.style.height = height + "px";
  for (const one of [canvas, picture]) { one.width = width * ratio; one.height = height * ratio; }
  for (const one of [screen2d, pen]) one.setTransform(ratio, 0, 0, ratio, 0, 0);
  drawn = "";
  const room = (height - head - (titles ? titles * TITLE : BAND)) / count;
  let y = head;
  for (const run of runs) {
    run.top = y; y += titles ? TITLE : BAND;
    for (const id of run.servers) { run.lanes.get(id).y = y + room * .55; y += room; }
    run.bottom = y; run.thick = Math.min(26, room * .42);
  }
  const probe = document.createElement("i"); document.body.append(probe);
  for (const name of ["back", "text", "soft", "line", "lane", "idle", "mark", "focus", ...STATES, ...Object.keys(KINDS)]) {
    probe.style.color = "var(--" + name + ", var(--soft))"; colours[name] = getComputedStyle(probe).color;
  }
  probe.remove(); wake();
}

function drawAxis() {
  const run = runs[0], step = [.1, .2, .5, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1e3, 2e3, 5e3, 1e4, 3e4, 6e4, 3e5, 6e5, 3.6e6].find(s => s * scale > 70) || 3.6e6;
  pen.strokeStyle = colours.line; pen.fillStyle = colours.soft; pen.textAlign = "center"; pen.lineWidth = 1;
  let taken = SIDE - 72;
  for (let px = SIDE; px < width; px += 8) {
    const at = Math.round(timeAt(run, placeOf(px)) / step) * step, place = placeAt(run, at), right = x(place);
    if (isIdle(run, lower(run.places, place)) || right < SIDE - 1 || right < taken + 72 || right > width - 30 || Math.abs(right - px) > 8) continue;
    taken = right;
    pen.beginPath(); pen.moveTo(right, head - 2); pen.lineTo(right, height); pen.stroke();
    const text = at < 1000 ? +at.toFixed(1) + " ms" : +(at / 1000).toFixed(4) + " s";
    drawLabel(text, Math.max(SIDE, right - textWidth(text) / 2), head - 5, colours.soft);
  }
}

// Where time is drawn shorter than it was the ground is another one, and says how long it was.
function drawIdle(run, from, to) {
  run.idleSeen = [];
  for (let i = lower(run.idle, from, "b"); i < run.idle.length && run.idle[i].a < to; i++) {
    const a = Math.max(SIDE, x(run.idle[i].a)), b = x(run.idle[i].b);
    if (b - a < 12) continue;
    pen.fillStyle = colours.idle; pen.fillRect(a + 1, run.top, b - a - 2, run.bottom - run.top);
    run.idleSeen.push([a, Math.min(b, width), duration(run.idle[i].took)]);
  }
}

function drawIdleLabels(run) {
  run.taken.sort((one, other) => one[0] - other[0]);
  for (const [a, b, text] of run.idleSeen) {
    const size = textWidth(text), px = freePlace(run.taken, Math.max(a + 3, (a + b - size) / 2), b - 3, size);
    if (px !== null) drawLabel(text, px, run.top + 12, colours.soft);
  }
}

function drawLane(run, lane, from, to) {
  const {states, y} = lane, thick = run.thick;
  let reached = -1;
  lane.spans = []; lane.taken = [];
  for (let i = Math.max(0, lower(states, from, "x") - 1); i < states.length && states[i].x <= to; i++) {
    // What came behind its last event nobody has written down.
    const one = states[i], until = i + 1 < states.length ? states[i + 1].x : one.state === "down" ? last : lane.events[lane.events.length - 1].x;
    const a = Math.max(SIDE, x(one.x)), b = Math.min(width, x(until));
    if (b <= a || b < reached + .5) continue; // a part of a pixel that is drawn already
    reached = b;
    pen.fillStyle = colours[one.state]; pen.fillRect(a, y - thick / 2, Math.max(b - a, 1), thick);
    lane.spans.push({...one, a, b});
    if (one.state === "down") continue;
    pen.fillStyle = hue(one.term); pen.fillRect(a, y + thick / 2 - 3, Math.max(b - a, 1), 3);
  }
}

// Both ends of a message's line. One that has not arrived ends in the gap before its receiver's lane.
function lineOf(run, one) {
  const from = run.lanes.get(one.from), to = run.lanes.get(one.to), down = one.from < one.to ? 1 : -1;
  const ya = from.y + down * run.thick / 2;
  if (!to) return [x(one.a), ya, x(one.a) + 8, ya + down * 12];
  const yb = to.y - down * (run.thick / 2 + (one.fate === "arrived" ? 0 : Math.min(6, run.thick / 3)));
  return [x(one.a), ya, x(one.b), yb];
}

function arrow(path, xa, ya, xb, yb) {
  const turn = Math.atan2(yb - ya, xb - xa);
  path.moveTo(xb - 7 * Math.cos(turn - .4), yb - 7 * Math.sin(turn - .4)); path.lineTo(xb, yb);
  path.lineTo(xb - 7 * Math.cos(turn + .4), yb - 7 * Math.sin(turn + .4));
}

function drawMessages(run, from, to) {
  pen.lineWidth = 1.2;
  for (const [kind, list] of Object.entries(run.kinds)) {
    if (shown[kind] === false) continue;
    const begin = lower(list, from - run.longest, "a"), end = lower(list, to, "a"), every = Math.ceil((end - begin) / AT_ONCE), path = new Path2D();
    for (let i = begin; i < end; i += every) {
      const one = list[i];
      if (one.b < from || !shown[one.kind]) continue;
      const [xa, ya, xb, yb] = lineOf(run, one);
      path.moveTo(xa, ya); path.lineTo(xb, yb); noteCrossings(run, xa, ya, xb, yb);
      if (kind === "lost") { path.moveTo(xb - 4, yb - 4); path.lineTo(xb + 4, yb + 4); path.moveTo(xb + 4, yb - 4); path.lineTo(xb - 4, yb + 4); }
      else if (every === 1 && kind !== "pending") arrow(path, xa, ya, xb, yb);
    }
    pen.strokeStyle = {lost: colours.mark, pending: colours.soft}[kind] ?? colours[kind];
    pen.setLineDash(kind === "pending" ? [3, 3] : []); pen.stroke(path); pen.setLineDash([]);
  }
  const chosen = selected && selected.message;
  if (!chosen || run.events[chosen.event.order] !== chosen.event) return;
  const path = new Path2D(), line = lineOf(run, chosen);
  path.moveTo(line[0], line[1]); path.lineTo(line[2], line[3]); arrow(path, ...line);
  pen.strokeStyle = colours.focus; pen.lineWidth = 3; pen.stroke(path);
}

// Faults of the network stand in the band above the lanes.
const markY = (run, event) => event.id ? run.lanes.get(event.id).y : run.top + 12 + run.thick / 2;

function drawMarks(run, from, to) {
  run.taken = runs.length > 1 ? [[0, 8 + 1.2 * textWidth(runTitle(run))]] : [];
  for (const [kind, list] of Object.entries(run.marks)) {
    if (!shown[kind] || kind === "steps") continue;
    const begin = lower(list, from, "x"), end = lower(list, to, "x"), every = Math.ceil((end - begin) / AT_ONCE);
    pen.fillStyle = kind === "fault" ? colours.mark : colours.text;
    for (let i = begin; i < end; i += every) {
      const event = list[i], px = x(event.x), y = markY(run, event);
      if (!event.id) run.taken.push([px - 5, px + 5]);
      else if (kind !== "fault") run.lanes.get(event.id).taken.push([px - 2, px + 2]);
      pen.beginPath();
      if (kind === "save") pen.rect(px - 1, y - run.thick / 2, 2, 5);
      else if (kind === "commit") pen.arc(px, y + run.thick / 2 - 6, 2, 0, 7);
      else { pen.moveTo(px - 5, y - run.thick / 2 - 8); pen.lineTo(px + 5, y - run.thick / 2 - 8); pen.lineTo(px, y - run.thick / 2); }
      pen.fill();
    }
  }
}

// What is not the same in the other designs has a ring around it.
function drawDifferences(run, from, to) {
  if (!run.differs || !shown.differs) return;
  pen.strokeStyle = colours.focus; pen.lineWidth = 1.5;
  let taken = -1;
  for (let i = lower(run.different, from, "x"); i < run.different.length && run.different[i].x <= to; i++) {
    const event = run.different[i];
    if (shown[event.kind] === false) continue;
    const px = x(event.x);
    if (px - taken < 3) continue;
    taken = px; pen.beginPath(); pen.arc(px, run.lanes.get(event.id).y, run.thick / 2 + 2, 0, 7); pen.stroke();
  }
}

let drawn = ""; // what the picture shows
function draw() {
  due = false;
  const wanted = [left, scale, shorten, selected && selected.id + "/" + selected.order + "/" + runs.indexOf(runOf(selected)), ...Object.values(shown)].join();
  if (drawn !== wanted) drawPicture();
  drawn = wanted;
  screen2d.drawImage(picture, 0, 0, width, height);
  screen2d.strokeStyle = colours.focus; screen2d.lineWidth = 1.5;
  // The cursor passes behind labels.
  const px = x(cursor), crossed = labels.filter(one => one.y > head && px > one.x - 1 && px < one.x + one.width + 1);
  screen2d.beginPath(); screen2d.moveTo(px, head - 2);
  for (const {y} of crossed.sort((a, b) => a.y - b.y)) { screen2d.lineTo(px, y - 11); screen2d.moveTo(px, y + 4); }
  screen2d.lineTo(px, height); screen2d.stroke();
  by("time").textContent = clock(timeAt(runs[0], cursor));
  by("scrub").value = (cursor - first) / (last - first) * 10000;
  drawLogs(); drawFlows();
}

function drawPicture() {
  pen.font = "12px system-ui, sans-serif";
  pen.fillStyle = colours.back; pen.fillRect(0, 0, width, height);
  const from = placeOf(SIDE), to = placeOf(width);
  labels = [];
  for (const run of runs) drawIdle(run, from, to);
  drawAxis();
  for (const run of runs) {
    for (const lane of run.lanes.values()) drawLane(run, lane, from, to);
    drawMessages(run, from, to); drawMarks(run, from, to); drawDifferences(run, from, to);
    for (const lane of run.lanes.values()) drawStateLabels(run, lane);
  }
  drawIdleLabels(runs[0]);
  drawSteps(runs[0], from, to);
  drawNames();
}

const runTitle = run => isCompared() ? run.design : run.name + " " + run.design;

function drawNames() {
  pen.fillStyle = colours.back; pen.fillRect(0, 0, SIDE, height);
  pen.fillStyle = colours.text; pen.textAlign = "right";
  if (omittedSteps) { pen.fillText(`+${omittedSteps} steps`, SIDE - 3, 14, SIDE - 4); pen.fillText("zoom in", SIDE - 3, 14 + STEP_ROW); }
  for (const run of runs) {
    for (const lane of run.lanes.values()) pen.fillText("server " + lane.id, SIDE - 8, lane.y + 4);
    if (runs.length === 1) continue;
    pen.textAlign = "left"; pen.font = "600 12px system-ui, sans-serif"; pen.fillText(runTitle(run), 8, run.top + 13);
    if (run !== runs[0] && run.differs) { pen.font = "12px system-ui, sans-serif"; pen.fillStyle = colours.soft; pen.fillText(differenceCount(run), 90, run.top + 13); }
    pen.textAlign = "right"; pen.font = "12px system-ui, sans-serif";
    pen.fillStyle = colours.line; pen.fillRect(0, run.top, width, 1); pen.fillStyle = colours.text;
  }
}

// ---- the logs under the cursor: a box an entry, its term in it, filled when it is known to be committed ----
let logsAt = null;
const make = (tag, text = "", to = null) => { const made = document.createElement(tag); made.textContent = text; if (to) to.append(made); return made; };

function stateAt(lane, place) {
  const i = lower(lane.states, place + 1e-9, "x") - 1;
  return i < 0 ? null : lane.states[i];
}
function eventAt(lane, place) { // the last that says something of the log
  let i = lower(lane.events, place + 1e-9, "x") - 1;
  while (i >= 0 && lane.events[i].log === undefined) i--;
  return i < 0 ? null : lane.events[i];
}

function drawLogs() {
  if (logsAt === cursor) return;
  logsAt = cursor;
  if (runs[0].flow) { // the drawings stay in place: laying them out again is slow
    for (const run of runs) {
      const part = run.flow.element.parentNode;
      part.querySelector("h2 small")?.replaceChildren(clock(timeAt(run, cursor)));
      part.lastChild.replaceWith(logTable(run));
    }
    return;
  }
  by("logs").replaceChildren(...runs.map(run => {
    const part = make("div");
    if (runs.length > 1) make("h2", (run.design || run.name) + " ", part).append(make("small", clock(timeAt(run, cursor))));
    if (flows[run.design]) part.append(flowOf(run));
    part.append(logTable(run));
    return part;
  }));
}

function logTable(run) {
  const table = make("table"), lanes = run.servers.map(id => run.lanes.get(id)), now = lanes.map(lane => eventAt(lane, cursor));
  const highest = Math.max(0, ...now.map(event => event ? event.log : 0)), begin = Math.max(1, highest - (runs.length > 1 ? 11 : 15));
  const head = make("tr", "", table);
  make("th", begin > 1 ? "index …" : "index", head).style.textAlign = "right";
  for (let index = begin; index <= highest; index++) make("th", index, head);
  lanes.forEach((lane, i) => { if (now[i]) table.append(logRow(lane, now[i], begin)); });
  return table;
}

function logRow(lane, event, begin) {
  const row = make("tr"), state = stateAt(lane, cursor);
  make("th", lane.id + " " + (state ? state.state : ""), row).scope = "row";
  for (let index = begin; index <= event.log; index++) {
    const term = termAt(event.entries, index), box = make("td", term, row), committed = index <= event.state.commit;
    box.style.setProperty("--term", term === "?" ? "gray" : hue(term)); box.style.background = "var(--term)";
    box.className = (committed ? "" : "open ") + (index > event.durable ? "unsaved" : "");
    box.title = "entry " + index + (index === 1 ? " (the initial configuration)" : "") + " of term " + term + (committed ? ", committed" : ", not known to be committed") + (index > event.durable ? ", not on its disk yet" : "");
  }
  return row;
}
