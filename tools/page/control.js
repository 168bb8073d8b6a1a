// ---- moving: by mouse, finger and keyboard ----
let playing = 0;

function moveTo(place, keep) {
  cursor = Math.min(last, Math.max(first, place));
  if (!keep && (x(cursor) < SIDE + 20 || x(cursor) > width - 40)) left = cursor - (width - SIDE) / scale / 3;
  wake();
}
function zoom(factor, around = cursor) {
  const px = x(around);
  scale = Math.min(4000, Math.max((width - SIDE) / (last - first || 1) / 1.1, scale * factor));
  left = around - (px - SIDE) / scale; wake();
}
function seeAll() { scale = wholeScale(); left = first; wake(); }

const isSeen = event => shown[event.kind] !== false && !(event.msg && !isSent(event));
const runOf = event => runs.find(run => run.events[event.order] === event) || runs[0];

function step(by) {
  if (stepWalk(by)) return;
  const run = selected ? runOf(selected) : runs[0], {events} = run;
  let i = selected && selected.x === cursor ? selected.order : by > 0 ? lower(events, cursor, "x") - 1 : lower(events, cursor + 1e-9, "x");
  do i += by; while (events[i] && !isSeen(events[i]));
  if (events[i]) { tell(run, events[i]); moveTo(events[i].x); }
}

const wordsOf = event => [event.name, titleOf(event), event.text, event.reason ?? event.why, "server " + event.id, "term " + (event.state ? event.state.term : ""), event.msg ? answerOf(event.msg) : "", event.message ? event.message.fate : ""].join(" ").toLowerCase();
function find(text) {
  const words = text.toLowerCase().match(/(server|term) \d+|\S+/g) || [];
  if (!words.length) return;
  const run = selected ? runOf(selected) : runs[0], {events} = run, from = selected ? selected.order + 1 : 0;
  const fits = words.map(word => /\d$/.test(word) ? new RegExp(word.replace(/[^\w ]/g, "\\$&") + "\\b") : {test: all => all.includes(word)});
  for (let i = 0; i < events.length; i++) {
    const event = events[(from + i) % events.length], all = wordsOf(event);
    if (fits.every(word => word.test(all))) { by("found").textContent = ""; tell(run, event); moveTo(event.x); return; }
  }
  by("found").textContent = "nothing found";
}

function toggle() {
  playing = playing ? 0 : performance.now();
  by("play").textContent = playing ? "stop" : "play";
  if (playing && cursor >= last) cursor = first;
  const frame = now => {
    if (!playing) return;
    moveTo(cursor + Math.min(Math.max(now - playing, 0), 100) * runs[0].delay * by("speed").value); playing = now;
    if (cursor >= last) toggle(); else requestAnimationFrame(frame);
  };
  if (playing) requestAnimationFrame(frame);
}

// The nearest thing to a point: a message's line, or a mark.
function pick(px, py) {
  const place = placeOf(px), reach = 8 / scale, run = runs.find(one => py < one.bottom) || runs[runs.length - 1];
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
      const y = kind === "steps" ? head - AXIS : markY(run, list[i]);
      const far = Math.hypot(x(list[i].x) - px, Math.max(0, Math.abs(y - py) - run.thick / 2));
      if (far < least) { least = far; best = list[i]; }
    }
  }
  return [run, best];
}

const pointers = new Map();
canvas.onpointerdown = event => { canvas.setPointerCapture(event.pointerId); pointers.set(event.pointerId, {x: event.offsetX, y: event.offsetY, moved: false}); };
canvas.onpointermove = event => {
  const one = pointers.get(event.pointerId);
  if (!one) return;
  if (pointers.size === 2) {
    const other = [...pointers.values()].find(p => p !== one), before = Math.abs(one.x - other.x), now = Math.abs(event.offsetX - other.x);
    if (before > 10 && now > 10) zoom(now / before, placeOf((event.offsetX + other.x) / 2));
  } else if (one.moved || Math.abs(event.offsetX - one.x) > 3) {
    if (event.offsetY < head) moveTo(placeOf(event.offsetX), true); else left -= (event.offsetX - one.x) / scale;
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
  if (event.shiftKey || Math.abs(event.deltaX) > Math.abs(event.deltaY)) { left += (event.deltaX || event.deltaY) / scale; wake(); }
  else zoom(Math.exp(-event.deltaY / 300), placeOf(event.offsetX));
};
by("scrub").oninput = event => moveTo(first + event.target.value / 10000 * (last - first));
by("back").onclick = () => step(-1); by("next").onclick = () => step(1); by("play").onclick = toggle;
by("in").onclick = () => zoom(1.6); by("out").onclick = () => zoom(1 / 1.6); by("all").onclick = seeAll;
by("find").onkeydown = event => { if (event.key === "Enter") find(event.target.value); if (event.key === "Escape") canvas.focus(); event.stopPropagation(); };
document.onkeydown = event => {
  const act = {" ": toggle, ArrowLeft: () => step(-1), ArrowRight: () => step(1), "+": () => zoom(1.6), "=": () => zoom(1.6), "-": () => zoom(1 / 1.6),
    0: seeAll, "/": () => by("find").focus(), Home: () => moveTo(first), End: () => moveTo(last)}[event.key];
  const own = {SELECT: true, BUTTON: event.key === " ", INPUT: event.target.type === "range" ? event.key.startsWith("Arrow") : event.key === " "}[event.target.tagName];
  if (!act || own || event.ctrlKey || event.metaKey || event.altKey) return;
  event.preventDefault(); act();
};

// ---- begin ----
const SIGNS = {save: "╹", commit: "●", fault: "▼"};
function addKind(words, sign, colour, checked, change) {
  const label = make("label", "", by("kinds")), box = make("input", "", label);
  box.type = "checkbox"; box.checked = checked; box.onchange = () => { change(box.checked); logsAt = null; wake(); };
  if (sign) make("b", sign, label).style.color = colour;
  else if (colour) make("i", "", label).style.background = colour;
  label.append(words);
}
function layOutAgain() { // what was under the cursor stays there
  const at = timeAt(runs[0], cursor);
  layOut(); fit(); cursor = placeAt(runs[0], at); seeAll();
}
function begin() {
  read(by("trace").textContent);
  for (const state of STATES) { const one = make("span", "", by("kinds")); make("i", "", one).style.background = "var(--" + state + ")"; one.append(state); }
  for (const [kind, words] of Object.entries(KINDS))
    addKind(words, SIGNS[kind], kind === "steps" ? "" : kind === "fault" ? "var(--mark)" : "var(--" + kind + ", currentcolor)", shown[kind],
      on => { shown[kind] = on; if (kind === "heartbeat" || kind === "steps") layOutAgain(); });
  for (const [sign, words, colour] of [["✕", "lost", "mark"], ["┄", "in flight", "soft"]]) {
    const one = make("span", "", by("kinds"));
    make("strong", sign, one).style.color = "var(--" + colour + ")"; one.append(words);
  }
  if (isCompared()) addKind("differences", "◯", "var(--focus)", shown.differs = true, on => { shown.differs = on; });
  addKind("idle time shortened", "", "", shorten, on => { shorten = on; layOutAgain(); });
  for (const [value, words] of [[.0002, "slower"], [.001, "slow"], [.005, "fast"], [.03, "faster"]]) by("speed").add(new Option(words, value, value === .001, value === .001));
  if (!runs.some(run => run.servers.length)) { by("about").textContent = "This trace contains no server events."; return; }
  if (runs[0].name) { by("name").textContent = runs[0].name.replace(/^.*\/|\.scn$/g, "").replace(/^\d+-/, ""); document.title = "mailraft: " + by("name").textContent; }
  addEventListener("resize", fit);
  matchMedia("(prefers-color-scheme: dark)").onchange = fit;
  if (runs.length > 1) document.querySelector("footer").className = "several";
  layOut(); fit();
  cursor = (runs[0].events.find(event => event.name === "BecomeLeader") || runs[0].events[0]).x;
  seeAll(); tell(runs[0], null);
  beginFlows();
  // A run that has failed is looked at where it did.
  for (const run of runs) {
    const failed = run.events.find(event => event.name === "Failed");
    if (failed) { tell(run, failed); moveTo(failed.x); break; }
  }
}
begin();
