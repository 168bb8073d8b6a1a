// Draws the visible part of the runs. Of a kind that is too dense, it draws a sample.
import {isIdle, lower, placeAt, timeAt} from "./axis.js";
import {differenceCount, isCompared} from "./compare.js";
import {by, clock, duration, hue} from "./dom.js";
import {drawFlows} from "./flow.js";
import {STEP_ROW, STEP_ROWS_MAX, countStepRows, drawLabel, drawStateLabels, drawSteps, freePlace, labels, noteCrossings, omittedSteps,
  textWidth} from "./labels.js";
import {drawLogs} from "./logs.js";
import {KINDS, SIDE, placeOf, runOf, runs, shown, view, x} from "./view.js";

export const STATES = ["follower", "candidate", "leader", "learner", "down", "removed", "unknown"];
export const isRunning = state => !["down", "removed", "unknown"].includes(state);
// The run is drawn into a picture of its own, so that moving the cursor alone costs next to nothing.
export const canvas = by("canvas"), screen2d = canvas.getContext("2d"), picture = document.createElement("canvas"), pen = picture.getContext("2d");
export const AXIS = 22, BAND = 14, TITLE = 18, AT_ONCE = 250, DIAMOND_RADIUS = 5;
export const colours = {};
let due = false;

export function wake() { if (!due) { due = true; requestAnimationFrame(draw); } }

// Lanes need some height; where there are many the stage is scrolled.
export function fit() {
  const stage = by("stage"), ratio = devicePixelRatio || 1;
  const count = runs.reduce((sum, run) => sum + run.servers.length, 0), titles = runs.length > 1 ? runs.length : 0;
  const hasFlows = document.body.classList.contains("flows"), lanes = (titles ? titles * TITLE : BAND) + count * (hasFlows ? 20 : 34);
  const leastRows = titles && !hasFlows ? 3 : 1; // several runs are scrolled anyway
  view.width = stage.clientWidth; pen.font = "12px system-ui, sans-serif";
  view.stepRows = countStepRows(Math.max(leastRows, Math.min(STEP_ROWS_MAX, Math.floor((stage.clientHeight - lanes - AXIS) / STEP_ROW))));
  view.head = view.stepRows * STEP_ROW + AXIS; view.height = Math.max(stage.clientHeight, view.head + lanes);
  canvas.style.height = view.height + "px";
  for (const one of [canvas, picture]) { one.width = view.width * ratio; one.height = view.height * ratio; }
  for (const one of [screen2d, pen]) one.setTransform(ratio, 0, 0, ratio, 0, 0);
  drawn = "";
  const room = (view.height - view.head - (titles ? titles * TITLE : BAND)) / count;
  let y = view.head;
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
  const run = runs[0], step = [.1, .2, .5, 1, 2, 5, 10, 20, 50, 100, 200, 500, 1e3, 2e3, 5e3, 1e4, 3e4, 6e4, 3e5, 6e5, 3.6e6].find(s => s * view.scale > 70) || 3.6e6;
  pen.strokeStyle = colours.line; pen.fillStyle = colours.soft; pen.textAlign = "center"; pen.lineWidth = 1;
  let taken = SIDE - 72;
  for (let px = SIDE; px < view.width; px += 8) {
    const at = Math.round(timeAt(run, placeOf(px)) / step) * step, place = placeAt(run, at), right = x(place);
    if (isIdle(run, lower(run.places, place)) || right < SIDE - 1 || right < taken + 72 || right > view.width - 30 || Math.abs(right - px) > 8) continue;
    taken = right;
    pen.beginPath(); pen.moveTo(right, view.head - 2); pen.lineTo(right, view.height); pen.stroke();
    const text = at < 1000 ? +at.toFixed(1) + " ms" : +(at / 1000).toFixed(4) + " s";
    drawLabel(text, Math.max(SIDE, right - textWidth(text) / 2), view.head - 5, colours.soft);
  }
}

// Where time is drawn shorter than it was the ground is another one, and says how long it was.
function drawIdle(run, from, to) {
  run.idleSeen = [];
  for (let i = lower(run.idle, from, "b"); i < run.idle.length && run.idle[i].a < to; i++) {
    const a = Math.max(SIDE, x(run.idle[i].a)), b = x(run.idle[i].b);
    if (b - a < 12) continue;
    pen.fillStyle = colours.idle; pen.fillRect(a + 1, run.top, b - a - 2, run.bottom - run.top);
    run.idleSeen.push([a, Math.min(b, view.width), duration(run.idle[i].took)]);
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
    const one = states[i], until = states[i + 1]?.x ?? view.last;
    const a = Math.max(SIDE, x(one.x)), b = Math.min(view.width, x(until));
    if (b <= a || b < reached + .5) continue; // a part of a pixel that is drawn already
    reached = b;
    pen.fillStyle = colours[one.state]; pen.fillRect(a, y - thick / 2, Math.max(b - a, 1), thick);
    lane.spans.push({...one, a, b});
    if (!isRunning(one.state)) continue;
    pen.fillStyle = hue(one.term); pen.fillRect(a, y + thick / 2 - 3, Math.max(b - a, 1), 3);
  }
}

// Both ends of a message's line. One that has not arrived ends in the gap before its receiver's lane.
export function lineOf(run, one) {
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
  const chosen = view.selected && view.selected.message;
  if (!chosen || run.events[chosen.event.order] !== chosen.event) return;
  const path = new Path2D(), line = lineOf(run, chosen);
  path.moveTo(line[0], line[1]); path.lineTo(line[2], line[3]); arrow(path, ...line);
  pen.strokeStyle = colours.focus; pen.lineWidth = 3; pen.stroke(path);
}

// Faults of the network stand in the band above the lanes.
export const markY = (run, event) => event.id ? run.lanes.get(event.id).y : run.top + 12 + run.thick / 2;

function drawMarks(run, from, to) {
  run.taken = runs.length > 1 ? [[0, 8 + 1.2 * textWidth(runTitle(run))]] : [];
  for (const [kind, list] of Object.entries(run.marks)) {
    if (!shown[kind] || kind === "steps") continue;
    const begin = lower(list, from, "x"), end = lower(list, to, "x"), every = Math.ceil((end - begin) / AT_ONCE);
    pen.fillStyle = pen.strokeStyle = kind === "fault" || kind === "overwrite" ? colours.mark : colours.text;
    pen.lineWidth = 1;
    for (let i = begin; i < end; i += every) {
      const event = list[i], px = x(event.x), y = markY(run, event);
      if (!event.id) run.taken.push([px - 5, px + 5]);
      else if (kind !== "fault") run.lanes.get(event.id).taken.push(kind === "overwrite" ? [px - DIAMOND_RADIUS, px + DIAMOND_RADIUS] : [px - 2, px + 2]);
      pen.beginPath();
      if (kind === "save") pen.rect(px - 1, y - run.thick / 2, 2, 5);
      else if (kind === "entry") pen.strokeRect(px - 2.5, y - 3.5, 5, 5);
      else if (kind === "commit") pen.arc(px, y + run.thick / 2 - 6, 2, 0, 7);
      else if (kind === "overwrite") for (const [dx, dy] of [[0, -6], [DIAMOND_RADIUS, 0], [0, 6], [-DIAMOND_RADIUS, 0]]) pen.lineTo(px + dx, y + dy);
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
export function draw() {
  due = false;
  const wanted = [view.left, view.scale, view.shorten, view.selected && view.selected.id + "/" + view.selected.order + "/" + runs.indexOf(runOf(view.selected)), ...Object.values(shown)].join();
  if (drawn !== wanted) drawPicture();
  drawn = wanted;
  screen2d.drawImage(picture, 0, 0, view.width, view.height);
  screen2d.strokeStyle = colours.focus; screen2d.lineWidth = 1.5;
  // The cursor passes behind labels.
  const px = x(view.cursor), crossed = labels.filter(one => one.y > view.head && px > one.x - 1 && px < one.x + one.width + 1);
  screen2d.beginPath(); screen2d.moveTo(px, view.head - 2);
  for (const {y} of crossed.sort((a, b) => a.y - b.y)) { screen2d.lineTo(px, y - 11); screen2d.moveTo(px, y + 4); }
  screen2d.lineTo(px, view.height); screen2d.stroke();
  by("time").textContent = clock(timeAt(runs[0], view.cursor));
  by("scrub").value = (view.cursor - view.first) / (view.last - view.first) * 10000;
  drawLogs(); drawFlows();
}

function drawPicture() {
  pen.font = "12px system-ui, sans-serif";
  pen.fillStyle = colours.back; pen.fillRect(0, 0, view.width, view.height);
  const from = placeOf(SIDE), to = placeOf(view.width);
  labels.length = 0;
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
  pen.fillStyle = colours.back; pen.fillRect(0, 0, SIDE, view.height);
  pen.fillStyle = colours.text; pen.textAlign = "right";
  if (omittedSteps) { pen.fillText(`+${omittedSteps} steps`, SIDE - 3, 14, SIDE - 4); pen.fillText("zoom in", SIDE - 3, 14 + STEP_ROW); }
  for (const run of runs) {
    for (const lane of run.lanes.values()) pen.fillText("server " + lane.id, SIDE - 8, lane.y + 4);
    if (runs.length === 1) continue;
    pen.textAlign = "left"; pen.font = "600 12px system-ui, sans-serif"; pen.fillText(runTitle(run), 8, run.top + 13);
    if (run !== runs[0] && run.differs) { pen.font = "12px system-ui, sans-serif"; pen.fillStyle = colours.soft; pen.fillText(differenceCount(run), 90, run.top + 13); }
    pen.textAlign = "right"; pen.font = "12px system-ui, sans-serif";
    pen.fillStyle = colours.line; pen.fillRect(0, run.top, view.width, 1); pen.fillStyle = colours.text;
  }
}
