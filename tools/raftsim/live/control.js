// Buttons and keys. The page drives the clock: virtual time passes only when it asks.
import {drawCode, stepThroughMail} from "./code.js";
import {add, built, by, changed, ms, update} from "./dom.js";
import {drawLesson, lessonPace, openRun, turnPage} from "./lessons.js";
import {aboutServer, drawHeadline, drawLogs, drawStory, drawWhy} from "./panels.js";
import {describe, drawRing, faultsOf} from "./ring.js";
import {first, post, request, state} from "./simulation.js";
import {chosenServer, hasStopped, isGuided, isStepOver, showsCode, where, writeAddress} from "./where.js";

const SLOWDOWNS = [500, 200, 100, 50, 20, 10, 5, 2, 1];
const WHY_EVERY_MS = 400, FRAME_MS_MAX = 100;
const ONLY_IN_FREE_PLAY = "That works only in free play. Press Free play to take over this run.";
export let playing = false, askedAt = 0, scrubbing = false;
export let queue = Promise.resolve(), waiting = 0;

export const showNote = (text, kind = "") => update(by("note"), {class: kind}, text);
export const tell = text => showNote(text, "information");

export async function whileBusy(text, task) {
  const before = [by("note").textContent, by("note").className];
  tell(text);
  document.body.ariaBusy = "true";
  try {
    return await task();
  } finally {
    document.body.ariaBusy = null;
    showNote(...before);
  }
}

export function complain(problem) {
  if (problem instanceof Error) console.error(problem);
  play(false);
  showNote(problem);
}

// Runs one task at a time, in the order of the clicks, and then brings the whole page up to date. A string that the task throws is a
// message for the user. Returns whether it has succeeded.
export function act(task, {isByUser = true} = {}) {
  waiting++;
  return queue = queue.then(async () => {
    if (isByUser) showNote("");
    const succeeded = await (async () => task())().then(() => true, complain);
    if (hasStopped() || state.full || isGuided() && isStepOver()) play(false);
    await refresh(isByUser || !playing);
    return succeeded;
  }).catch(problem => { built.clear(); complain(problem); }).finally(() => waiting--);
}

// Everything is fetched before anything is drawn. Unless `isThorough`, the address and the reasons may lag behind a playing run.
async function refresh(isThorough) {
  const code = showsCode() && await post("code", chosenServer().id);
  const story = !isGuided() && changed("story", state.digest, state.told) && await post("story");
  const why = !isGuided() && (isThorough || performance.now() > askedAt + WHY_EVERY_MS) && await post("why", where.question ?? "");
  draw();
  if (code) drawCode(code);
  if (story) drawStory(story);
  if (why) { askedAt = performance.now(); drawWhy(why); }
  if (isThorough && !scrubbing) writeAddress();
}

// A mail or a cell stays chosen only until the run changes.
async function changeRun(path, body) {
  await request(path, body);
  where.mail = where.cell = undefined;
}

const actFreely = task => act(() => { if (isGuided()) throw ONLY_IN_FREE_PLAY; return task(); });
export const order = text => actFreely(() => changeRun("order", typeof text === "function" ? text() : text));
export function play(on) { playing = on; by("play").firstChild.textContent = on ? "Pause" : "Play"; }
export function move(path, body) { return actFreely(() => { play(false); return changeRun(path, body); }); }
export function seek(ns) { return move("seek", Math.round(ns) + "ns"); }
export function ask(question) { return actFreely(() => { where.question = question; }); }

export function choose(id) {
  return act(() => {
    if (!state.servers.some(server => server.id === id)) throw `This cluster has no server ${id}.`;
    if (isGuided() && !showsCode()) throw "In a lesson, a server is chosen only to see its code.";
    Object.assign(where, {server: id, message: undefined, mail: undefined, cell: undefined});
  });
}

function requireTime() {
  if (hasStopped() || state.full) throw "This run has reached its end. Go back, or start a new cluster.";
}

// ---- what can be done to one message ----
export const messageInHand = () => state.messages.find(message => !isGuided() && message.number === +where.message);
const numbersOf = messages => [...new Set(messages.map(message => message.number))].sort((a, b) => a - b);
export const pickMessage = number => actFreely(() => { play(false); where.message = number; });

const pickNextMessage = () => actFreely(() => {
  const numbers = numbersOf(state.messages);
  if (!numbers.length) throw "No message is in flight. Let some time pass first.";
  play(false);
  where.message = numbers.find(number => number > messageInHand()?.number) ?? numbers[0];
});

function disturbMessage(verb, ending = "") {
  order(() => {
    play(false);
    if (!messageInHand()) throw "Choose a message in flight first: click it, or press m.";
    const {from, to, number} = messageInHand();
    const nth = numbersOf(state.messages.filter(other => other.from === from && other.to === to)).indexOf(number) + 1;
    return `${verb} ${from} -> ${to}${nth > 1 ? " nth " + nth : ""}${ending}`;
  });
}

// ---- what can be done to the chosen server ----
export const isUp = server => server.state !== "down";
const allLinks = (server, fault) => state.servers.length > 1 &&
  state.servers.every(other => other === server || faultsOf(server.id, other.id).some(link => link[fault]));
const latency = factor => `${factor * state.latencyMin / 1e6}ms..${factor * state.latencyMax / 1e6}ms`;

const COLORS = ["green", "blue", "gold", "red", "violet"];

// For each key: [label, whether it is possible now, statements of the scenario language].
const ACTIONS = {
  w: s => ["Write", isUp(s), state.primer ? `set color ${COLORS[state.orders % COLORS.length]} via ${s.id}` : `incr x via ${s.id}`],
  g: s => ["Read", isUp(s), `get ${state.primer ? "color" : "x"} via ${s.id}`],
  t: s => ["Fire timer", isUp(s) && s.state !== "leader", `timeout ${s.id}`],
  l: s => ["Make leader", !state.primer && isUp(s) && state.leader && state.leader !== s.id, `transfer ${s.id}`],
  k: s => ["Kill", isUp(s), `kill ${s.id}`],
  o: s => ["Power off", isUp(s), `crash ${s.id}`],
  r: s => ["Restart", true, `restart ${s.id}`],
  p: s => s.paused ? ["Resume", true, `resume ${s.id}`] : ["Pause", isUp(s), `pause ${s.id}`],
  c: s => allLinks(s, "cut") ? ["Reconnect", true, `join ${s.id} -> 1-${state.highestId}\njoin 1-${state.highestId} -> ${s.id}`] :
    ["Cut off", true, `isolate ${s.id}`],
  d: s => allLinks(s, "slow") ? ["End delay", true, `delay ${s.id} ${latency(1)}`] : ["Delay", true, `delay ${s.id} ${latency(5)}`],
};
const HEAD_DEFAULTS = {design: "per-state", cluster: 3, seed: 42}; // those of the scenario language

function draw() {
  const server = chosenServer();
  drawLesson();
  drawRing();
  drawLogs();
  drawHeadline();
  by("drop").hidden = by("postpone").hidden = !messageInHand();
  update(by("chosen"), {}, messageInHand() ? describe(messageInHand()) : aboutServer(server));
  for (const button of by("actions").children) {
    const [label, possible] = ACTIONS[button.dataset.key](server);
    update(button.firstChild, {}, label);
    button.disabled = !possible;
  }
  update(by("timers").firstChild, {}, state.timers ? "Freeze timers" : "Run timers");
  by("undo").disabled = state.orders === 0;
  by("now").textContent = ms(state.now);
  if (!scrubbing) update(by("scrub"), {max: state.end}).value = state.now;
  update(by("order"), {list: state.primer ? "primer-examples" : "examples"});
  update(by("add-member"), {}, "member add " + (state.servers.length + 1));
  const tab = where.question === undefined || state.primer ? "story" : "why";
  for (const name of ["story", "why"]) {
    by(name).hidden = name !== tab;
    update(by("show-" + name), {"aria-pressed": name === tab});
  }
  if (changed("question", where.question)) by("question").value = where.question ?? "";
  if (changed("head", state.head)) fillSetup();
}

function fillSetup() {
  by("paper").checked = state.paper;
  by("primer").checked = state.primer;
  for (const word in HEAD_DEFAULTS) by(word).value = state.head.match(new RegExp(`^${word} +(\\S+)`, "m"))?.[1] ?? HEAD_DEFAULTS[word];
  fitSetup();
}

// The primer has two designs, and always follows the paper.
function fitSetup() {
  const isPrimer = by("paper").disabled = by("primer").checked, design = by("design");
  for (const option of design.options) option.disabled = isPrimer && !["per-state", "dispatch"].includes(option.value);
  if (design.selectedOptions[0]?.disabled) design.value = design.value === "dispatch-mailbox" ? "dispatch" : "per-state";
}

function startCluster() {
  const head = Object.keys(HEAD_DEFAULTS).map(word => `${word} ${by(word).value}\n`).join("") +
    (by("primer").checked ? "primer\nlatency 10ms..15ms\n" : (by("paper").checked ? "paper strict\n" : "") + first.settings);
  return turnPage(async () => { await openRun(head); by("setup").hidePopover(); });
}

export function drawSpeed() {
  const slowdown = SLOWDOWNS[by("speed").value];
  return by("rate").textContent = slowdown > 1 ? slowdown + "× slower" : "real time";
}

const changeSpeed = steps => act(() => {
  by("speed").value = +by("speed").value + steps;
  tell("Speed: " + drawSpeed());
});

let lastFrame = 0;
export function frame(time) {
  requestAnimationFrame(frame);
  if (!playing || waiting) return;
  const frameMs = Math.min(time - lastFrame, FRAME_MS_MAX);
  act(() => changeRun("run", Math.max(1, Math.round(lessonPace(frameMs * 1e6 / SLOWDOWNS[by("speed").value], frameMs))) + "ns"), {isByUser: false});
  lastFrame = time;
}

export function wireTime() {
  const moveIf = (check, path, body) => actFreely(() => { play(false); check(); return changeRun(path, body?.()); });
  by("play").onclick = () => actFreely(() => { requireTime(); play(!playing); });
  by("back").onclick = () => moveIf(() => { if (!state.now) throw "The run is at its start."; }, "seek", () => Math.max(0, state.now - 1e7) + "ns");
  by("step").onclick = () => moveIf(requireTime, "step", () => "1s");
  by("skip").onclick = () => moveIf(requireTime, "skip", () => "1s");
  by("undo").onclick = () => moveIf(() => { if (!state.orders) throw "There is no action to take back."; }, "undo");
  by("speed").oninput = drawSpeed;
  by("scrub").oninput = () => { scrubbing = true; if (!waiting) seek(+by("scrub").value); };
  by("scrub").onchange = () => { seek(+by("scrub").value); scrubbing = false; };
  by("scrub").onpointerup = () => { if (scrubbing) by("scrub").onchange(); }; // a drag that ends where it began is no change
}

function statementsOf(key) {
  const server = chosenServer(), [label, possible, statements] = ACTIONS[key](server);
  if (!possible) throw key === "l" && state.primer ? "The primer cannot transfer leadership." :
    `“${label}” is not possible now: S${server.id} is ${server.state}` + (key === "l" && !state.leader ? ", and there is no leader." : ".");
  return statements;
}

export function wireOrders() {
  const submit = (id, action) => by(id).onsubmit = event => { event.preventDefault(); action(); };
  for (const key in ACTIONS) {
    const button = add(by("actions"), "button", {"data-key": key});
    add(button, "span");
    button.onclick = () => order(() => statementsOf(key));
  }
  by("drop").onclick = () => disturbMessage("drop");
  by("postpone").onclick = () => disturbMessage("postpone", " by 50ms");
  by("show-story").onclick = () => ask(undefined);
  by("show-why").onclick = () => ask(where.question ?? "");
  by("heal").onclick = () => order("heal");
  by("timers").onclick = () => order(() => state.timers ? "timers off" : "timers on");
  by("primer").onchange = fitSetup;
  submit("ordering", async () => { if (await order(by("order").value)) by("order").value = ""; });
  submit("asking", () => ask(by("question").value));
  submit("setup", startCluster);
}

export function wireFiles() {
  by("save").onclick = () => act(async () => {
    const href = "data:application/octet-stream," + encodeURIComponent(await post("save"));
    update(document.createElement("a"), {href, download: "session.scn"}).click();
    tell("Saved as session.scn.");
  });
  by("open").onclick = () => by("file").click();
  by("file").onchange = () => {
    const [file] = by("file").files;
    by("file").value = "";
    turnPage(async () => {
      if (file.size >= 512 * 1024) throw file.name + " is too large for a saved session.";
      await openRun(await file.text());
      tell(`Opened ${file.name}, which lasts ${ms(state.end)}. Press Play, or drag the time.`);
    });
  };
}

function pressControl(control) {
  if (control.closest(isGuided() ? ".free" : "#lesson"))
    act(() => isGuided() ? showNote(ONLY_IN_FREE_PLAY) : showNote("That key works only in a lesson."));
  else if (control.matches("button")) control.onclick(); // also if it is disabled, so that it can say why
  else if (control.checkVisibility()) control.focus();
  else act(() => { throw "Why explains only the full server. For the primer, show the code, and click a mail."; });
}

export function wireKeys() {
  const keyed = [...document.querySelectorAll("[data-key]")];
  for (const one of keyed) {
    const name = {" ": "space", ArrowLeft: "←", ArrowRight: "→", Enter: "↵"}[one.dataset.key] ?? one.dataset.key;
    if (one.matches("button:not(#lesson *)")) add(one, "kbd", {}, name);
    else one.title = "Key: " + name;
  }
  // After a mouse click the space bar should play or pause, and not press that button again.
  addEventListener("click", event => { if (event.detail) event.target.closest("button, .server, #paper")?.blur(); });
  addEventListener("keydown", event => {
    const {target} = event, key = isGuided() && {" ": "Enter", ArrowRight: "Enter", ArrowLeft: ","}[event.key] || event.key;
    const control = keyed.find(one => one.dataset.key === key);
    if (key === "Escape") { target.blur(); showNote(""); }
    if (event.ctrlKey || event.metaKey || event.altKey || target.matches("select, input:not([type=range])")) return;
    if (event.key === " " && target.matches("button") || event.key.startsWith("Arrow") && target.matches("#speed, #logs")) return;
    if (event.key === "Enter" && target.matches("a, button, .server") || target.closest("[popover]")) return;
    if (control) pressControl(control);
    else if (/^[1-9]$/.test(key)) choose(+key);
    else if (["+", "=", "-"].includes(key)) changeSpeed(key === "-" ? -1 : 1);
    else if (key === "m") pickNextMessage();
    else if (key === "[" || key === "]") stepThroughMail(key === "[" ? 1 : -1);
    else return;
    event.preventDefault();
  });
}
