// Places labels where no arrow, mark or other label is, and never cuts one off.
import {lower} from "./axis.js";
import {AT_ONCE, colours, isRunning, pen} from "./draw.js";
import {SIDE, runs, shown, view, wholeScale, x} from "./view.js";

export const STEP_ROW = 15, STEP_ROWS_MAX = 8, LABEL_GAP = 4;
const WAITS = /^(run|expect|not expect|until|await)\b/;
export const labels = []; // of the current picture: {text, x, y, width}, with y at the baseline
export let omittedSteps = 0; // steps in view that have no space for their label

export const textWidth = text => pen.measureText(text).width;

// The plate hides lines that pass behind the text.
export function drawLabel(text, px, y, colour, plate) {
  const size = textWidth(text);
  if (plate) { pen.fillStyle = plate; pen.fillRect(px - 2, y - 10, size + 4, 13); }
  pen.fillStyle = colour; pen.textAlign = "left"; pen.fillText(text, px, y);
  labels.push({text, x: px, y, width: size});
}

// The leftmost x from `from` to `to` where `size` pixels meet none of the sorted intervals `taken`, or null.
export function freePlace(taken, from, to, size) {
  for (const [a, b] of taken) {
    if (a - LABEL_GAP >= from + size || from + size > to) break;
    from = Math.max(from, b + LABEL_GAP);
  }
  return from + size <= to ? from : null;
}

// Records where a line crosses the lanes, so that their labels avoid it.
export function noteCrossings(run, xa, ya, xb, yb) {
  const xAt = y => xa + (xb - xa) * Math.min(1, Math.max(0, (y - ya) / (yb - ya)));
  for (const lane of run.lanes.values()) {
    if (lane.y <= Math.min(ya, yb) || lane.y >= Math.max(ya, yb)) continue;
    const ends = [xAt(lane.y - run.thick / 2), xAt(lane.y + run.thick / 2)];
    lane.taken.push([Math.min(...ends), Math.max(...ends)]);
  }
}

// Each state gets the longest wording that has a free place. If none has, the shortest covers the arrows.
export function drawStateLabels(run, lane) {
  if (run.thick <= 11) return;
  lane.taken.sort((one, other) => one[0] - other[0]);
  for (const {state, term, a, b} of lane.spans) {
    if (b - a < 18) continue;
    const wordings = !isRunning(state) ? [state] : [`${state}, term ${term}`, `term ${term}`, `t${term}`];
    const places = wordings.map(text => freePlace(lane.taken, a + LABEL_GAP, b - 2, textWidth(text)));
    const best = places.findIndex(place => place !== null), shortest = wordings.at(-1);
    if (best >= 0) drawLabel(wordings[best], places[best], lane.y + 3, isRunning(state) ? colours.text : colours.soft);
    else if (textWidth(shortest) + 6 <= b - a) drawLabel(shortest, b - 3 - textWidth(shortest), lane.y + 3, colours.text, colours[state]);
  }
}

// The scenario's actions, each in the first row that has space. `row` is -1 if none of `rows` has.
function placeSteps(steps, xOf, rows) {
  const ends = Array(rows).fill(-Infinity);
  let before = {px: -Infinity, row: -1};
  return steps.map(step => {
    const text = step.text.replace(/\s+/g, " "), px = xOf(step.x), size = textWidth(text);
    const begin = Math.max(SIDE + 2, Math.min(px + 4, view.width - size - 2));
    const fits = end => end + 2 * LABEL_GAP <= Math.min(begin, px);
    // Steps of one instant read from top to bottom.
    const below = px - before.px < 1 ? before.row : -1;
    const row = begin + size > view.width ? -1 : ends.findIndex((end, i) => i > below && fits(end));
    if (row >= 0) ends[row] = begin + size;
    return before = {step, text, px, begin, size, row: row >= 0 ? row : -1};
  });
}

const actionsOf = run => (shown.steps && run.marks?.steps || []).filter(step => !WAITS.test(step.text));

// As many rows as the whole run needs, so that zooming does not move the lanes.
export function countStepRows(most) {
  const placed = placeSteps(actionsOf(runs[0]).slice(0, AT_ONCE), place => SIDE + (place - view.first) * wholeScale(), most);
  return Math.max(1, ...placed.map(({row}) => row < 0 ? most : row + 1));
}

export function drawSteps(run, from, to) {
  const actions = actionsOf(run), seen = actions.slice(lower(actions, from - 1e-9, "x"), lower(actions, to, "x"));
  const every = Math.ceil(seen.length / AT_ONCE), bottom = view.stepRows * STEP_ROW + 4;
  run.steps = placeSteps(seen.filter((_, i) => i % every === 0), x, view.stepRows);
  pen.fillStyle = colours.soft;
  for (const {px, row} of run.steps) {
    const top = row < 0 ? bottom - 4 : row * STEP_ROW + 4;
    pen.fillRect(px, top, 1, bottom - top + 2);
  }
  const told = run.steps.filter(({row}) => row >= 0);
  for (const {text, begin, row} of told) drawLabel(text, begin, row * STEP_ROW + 14, colours.text, colours.back);
  omittedSteps = seen.length - told.length;
}
