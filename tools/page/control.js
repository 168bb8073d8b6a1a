// Moves the cursor and the view, by mouse, finger and keyboard.
import {lower} from "./axis.js";
import {by} from "./dom.js";
import {AXIS, DIAMOND_RADIUS, canvas, lineOf, markY, wake} from "./draw.js";
import {stepWalk} from "./flow.js";
import {STEP_ROW} from "./labels.js";
import {isSent} from "./messages.js";
import {answerOf, tell, titleOf} from "./tell.js";
import {SIDE, placeOf, runOf, runs, shown, view, wholeScale, x} from "./view.js";

export function moveTo(place, keep) {
  view.cursor = Math.min(view.last, Math.max(view.first, place));
  const isAllInView = x(view.first) >= SIDE - 1 && x(view.last) <= view.width;
  if (!keep && !isAllInView && (x(view.cursor) < SIDE + 20 || x(view.cursor) > view.width - 40)) view.left = view.cursor - (view.width - SIDE) / view.scale / 3;
  wake();
}
function zoom(factor, around = view.cursor) {
  const px = x(around);
  view.scale = Math.min(4000, Math.max((view.width - SIDE) / (view.last - view.first || 1) / 1.1, view.scale * factor));
  view.left = around - (px - SIDE) / view.scale; wake();
}
export function seeAll() { view.scale = wholeScale(); view.left = view.first; wake(); }

const isSeen = event => shown[event.kind] !== false && !(event.msg && !isSent(event));

function step(by) {
  if (stepWalk(by)) return;
  const run = view.selected ? runOf(view.selected) : runs[0], {events} = run;
  let i = view.selected && view.selected.x === view.cursor ? view.selected.order : by > 0 ? lower(events, view.cursor, "x") - 1 : lower(events, view.cursor + 1e-9, "x");
  do i += by; while (events[i] && !isSeen(events[i]));
  if (events[i]) { tell(run, events[i]); moveTo(events[i].x); }
}

const wordsOf = event => [event.name, titleOf(event), event.text, event.reason ?? event.why, "server " + event.id, "term " + (event.state ? event.state.term : ""), event.msg ? answerOf(event.msg) : "", event.message ? event.message.fate : ""].join(" ").toLowerCase();
function find(text) {
  const words = text.toLowerCase().match(/(server|term) \d+|\S+/g) || [];
  if (!words.length) return;
  const run = view.selected ? runOf(view.selected) : runs[0], {events} = run, from = view.selected ? view.selected.order + 1 : 0;
  const fits = words.map(word => /\d$/.test(word) ? new RegExp(word.replace(/[^\w ]/g, "\\$&") + "\\b") : {test: all => all.includes(word)});
  for (let i = 0; i < events.length; i++) {
    const event = events[(from + i) % events.length], all = wordsOf(event);
    if (fits.every(word => word.test(all))) { by("found").textContent = ""; tell(run, event); moveTo(event.x); return; }
  }
  by("found").textContent = "nothing found";
}

function toggle() {
  view.playing = view.playing ? 0 : performance.now();
  by("play").textContent = view.playing ? "stop" : "play";
  if (view.playing && view.cursor >= view.last) view.cursor = view.first;
  const frame = now => {
    if (!view.playing) return;
    moveTo(view.cursor + Math.min(Math.max(now - view.playing, 0), 100) * runs[0].delay * by("speed").value); view.playing = now;
    if (view.cursor >= view.last) toggle(); else requestAnimationFrame(frame);
  };
  if (view.playing) requestAnimationFrame(frame);
}

// The nearest thing to a point: a message's line, or a mark.
function pick(px, py) {
  const place = placeOf(px), reach = 8 / view.scale, run = runs.find(one => py < one.bottom) || runs[runs.length - 1];
  const label = runs[0].steps.find(one => one.row === Math.floor((py - 3) / STEP_ROW) && one.row >= 0 && px >= one.begin && px <= one.begin + one.size);
  if (label) return [runs[0], label.step];
  let best = null, least = 10;
  for (const list of Object.values(run.kinds)) {
    for (let i = lower(list, place - run.longest - reach, "a"); i < list.length && list[i].a <= place + reach; i++) {
      if (!shown[list[i].kind]) continue;
      const [xa, ya, xb, yb] = lineOf(run, list[i]), size = (xb - xa) ** 2 + (yb - ya) ** 2 || 1;
      const part = Math.min(1, Math.max(0, ((px - xa) * (xb - xa) + (py - ya) * (yb - ya)) / size));
      const far = Math.hypot(xa + part * (xb - xa) - px, ya + part * (yb - ya) - py);
      if (far < least) { least = far; best = list[i].event; }
    }
  }
  for (const [kind, list] of Object.entries(run.marks)) {
    if (shown[kind] === false) continue;
    for (let i = lower(list, place - reach, "x"); i < list.length && list[i].x <= place + reach; i++) {
      const y = kind === "steps" ? view.head - AXIS : markY(run, list[i]);
      const far = Math.hypot(x(list[i].x) - px, Math.max(0, Math.abs(y - py) - run.thick / 2));
      // A diamond covers the smaller marks of its instant.
      const score = kind === "overwrite" && far <= DIAMOND_RADIUS ? far - DIAMOND_RADIUS - 1 : far;
      if (score < least) { least = score; best = list[i]; }
    }
  }
  return [run, best];
}

export function wirePointers() {
  const pointers = new Map();
  canvas.onpointerdown = event => { canvas.setPointerCapture(event.pointerId); pointers.set(event.pointerId, {x: event.offsetX, y: event.offsetY, moved: false}); };
  canvas.onpointermove = event => {
    const one = pointers.get(event.pointerId);
    if (!one) return;
    if (pointers.size === 2) {
      const other = [...pointers.values()].find(p => p !== one), before = Math.abs(one.x - other.x), now = Math.abs(event.offsetX - other.x);
      if (before > 10 && now > 10) zoom(now / before, placeOf((event.offsetX + other.x) / 2));
    } else if (one.moved || Math.abs(event.offsetX - one.x) > 3) {
      if (event.offsetY < view.head) moveTo(placeOf(event.offsetX), true); else view.left -= (event.offsetX - one.x) / view.scale;
    } else return;
    one.moved = true; one.x = event.offsetX; wake();
  };
  canvas.onpointerup = canvas.onpointercancel = event => {
    const one = pointers.get(event.pointerId); pointers.delete(event.pointerId);
    if (!one || one.moved || event.type === "pointercancel") return;
    const [run, found] = pick(event.offsetX, event.offsetY);
    tell(run, found); moveTo(found ? found.x : placeOf(event.offsetX), true);
  };
  canvas.onwheel = event => {
    if (window !== window.top && !event.ctrlKey && !event.shiftKey) return; // the wheel scrolls the page around it
    event.preventDefault();
    if (event.shiftKey || Math.abs(event.deltaX) > Math.abs(event.deltaY)) { view.left += (event.deltaX || event.deltaY) / view.scale; wake(); }
    else zoom(Math.exp(-event.deltaY / 300), placeOf(event.offsetX));
  };
}

export function wireKeys() {
  by("scrub").oninput = event => moveTo(view.first + event.target.value / 10000 * (view.last - view.first));
  by("back").onclick = () => step(-1); by("next").onclick = () => step(1); by("play").onclick = toggle;
  by("in").onclick = () => zoom(1.6); by("out").onclick = () => zoom(1 / 1.6); by("all").onclick = seeAll;
  by("find").onkeydown = event => { if (event.key === "Enter") find(event.target.value); if (event.key === "Escape") canvas.focus(); event.stopPropagation(); };
  document.onkeydown = event => {
    const act = {" ": toggle, ArrowLeft: () => step(-1), ArrowRight: () => step(1), "+": () => zoom(1.6), "=": () => zoom(1.6), "-": () => zoom(1 / 1.6),
      0: seeAll, "/": () => by("find").focus(), Home: () => moveTo(view.first), End: () => moveTo(view.last)}[event.key];
    const own = {SELECT: true, BUTTON: event.key === " ", INPUT: event.target.type === "range" ? event.key.startsWith("Arrow") : event.key === " "}[event.target.tagName];
    if (!act || own || event.ctrlKey || event.metaKey || event.altKey) return;
    event.preventDefault(); act();
  };
}
