// ---- requests, buttons and keys. The page drives the clock: virtual time passes only when it asks. ----
const SLOWDOWNS = [500, 200, 100, 50, 20, 10, 5, 2, 1];
const WHY_EVERY_MS = 400, FRAME_MS_MAX = 100;
const TOKEN = location.hash.match(/^#(\w+)(&|$)/)?.[1] ?? "";
const simulator = globalThis.startSimulator?.(); // only the playground contains one
let playing = false, question = "", askedAt = 0, scrubbing = false;
const FIRST_REMARK = "Click a server to choose it, a link to cut it, or a message to drop or delay it.";
let remark = FIRST_REMARK;
let firstHead = "", lessonHead = ""; // a new cluster does not inherit the settings of a lesson
let queue = Promise.resolve(), waiting = 0;

async function post(path, body = "") {
  if (simulator) {
    const text = (await simulator)(path, String(body));
    return path === "save" ? text : JSON.parse(text);
  }
  const answer = await fetch(path, {method: "POST", body, headers: {"X-Token": TOKEN}})
    .catch(() => { throw "raftsim live does not respond. Start it again, and open the address that it prints."; });
  if (!answer.ok) throw await answer.text();
  return path === "save" ? answer.text() : answer.json();
}

// One task at a time, in the order of the clicks. A thrown string is a message for the user.
function enqueue(task) {
  waiting++;
  return queue = queue.then(task).catch(problem => {
    if (problem instanceof Error) console.error(problem);
    play(false);
    by("note").textContent = problem;
  }).finally(() => waiting--);
}

// `accept` runs after a successful request, before the page is drawn.
const send = (path, body, accept) => enqueue(async () => {
  const answer = await post(path, typeof body === "function" ? body() : body);
  if (answer.error || path !== "run") by("note").textContent = answer.error ?? "";
  if (answer.error) return false;
  state = answer;
  noteChange(path);
  accept?.();
  if (isGuided()) lessonHead = state.head;
  if (path === "open") { pickedMessage = 0; remark = FIRST_REMARK; }
  if (hasStopped() || state.full) play(false);
  draw();
  await fetchCode();
  if (changed("story", state.runs, state.told)) drawStory(await post("story"));
  if (!playing || path !== "run" || performance.now() > askedAt + WHY_EVERY_MS) await answerQuestion();
  return true;
});

async function fetchCode() {
  if (showsCode) drawCode(await post("code", chosen));
}

async function answerQuestion() {
  askedAt = performance.now();
  drawWhy(await post("why", question));
}

const order = text => send("order", text);
function play(on) { playing = on; by("play").firstChild.textContent = on ? "Pause" : "Play"; }
function move(path, body, accept) { play(false); return send(path, body, accept); }
function seek(ns) { return move("seek", Math.round(ns) + "ns"); }
function ask(text) { by("question").value = question = text; showTab("why"); enqueue(answerQuestion); }
function choose(id) { chosen = id; remark = ""; pickedMessage = 0; draw(); enqueue(fetchCode); }
function inspect(text) { play(false); remark = text; pickedMessage = 0; draw(); }

function showTab(shown) {
  for (const name of ["story", "why"]) {
    by(name).hidden = name !== shown;
    update(by("show-" + name), {"aria-pressed": name === shown});
  }
}

// ---- what can be done to one message ----
const messageInHand = () => state.messages.find(message => message.number === pickedMessage);
const numbersOf = messages => [...new Set(messages.map(message => message.number))].sort((a, b) => a - b);
function pickMessage(number) { play(false); pickedMessage = number; draw(); }

function pickNextMessage() {
  const numbers = numbersOf(state.messages);
  pickMessage(numbers.find(number => number > pickedMessage) ?? numbers[0] ?? 0);
}

function disturbMessage(verb, ending = "") {
  play(false);
  order(() => {
    if (!messageInHand()) throw "Choose a message in flight first: click it, or press m.";
    const {from, to, number} = messageInHand();
    const nth = numbersOf(state.messages.filter(other => other.from === from && other.to === to)).indexOf(number) + 1;
    return `${verb} ${from} -> ${to}${nth > 1 ? " nth " + nth : ""}${ending}`;
  });
}

// ---- what can be done to the chosen server ----
const isUp = server => server.state !== "down";
const allLinks = (server, fault) => state.servers.length > 1 &&
  state.servers.every(other => other === server || faultsOf(server.id, other.id).some(link => link[fault]));
const latency = factor => `${factor * state.latencyMin / 1e6}ms..${factor * state.latencyMax / 1e6}ms`;

const COLORS = ["green", "blue", "gold", "red", "violet"];

// For each key: [label, whether it is possible now, statements of the scenario language...].
const ACTIONS = {
  w: s => ["Write", isUp(s), state.primer ? `set color ${COLORS[state.orders % COLORS.length]} via ${s.id}` : `incr x via ${s.id}`],
  g: s => ["Read", isUp(s), `get ${state.primer ? "color" : "x"} via ${s.id}`],
  t: s => ["Fire timer", isUp(s) && s.state !== "leader", `timeout ${s.id}`],
  l: s => ["Make leader", !state.primer && isUp(s) && state.leader && state.leader !== s.id, `transfer ${s.id}`],
  k: s => ["Kill", isUp(s), `kill ${s.id}`],
  o: s => ["Power off", isUp(s), `crash ${s.id}`],
  r: s => ["Restart", true, `restart ${s.id}`],
  p: s => s.paused ? ["Resume", true, `resume ${s.id}`] : ["Pause", isUp(s), `pause ${s.id}`],
  c: s => allLinks(s, "cut") ? ["Reconnect", true, `join ${s.id} -> all`, `join all -> ${s.id}`] : ["Cut off", true, `isolate ${s.id}`],
  d: s => allLinks(s, "slow") ? ["End delay", true, `delay ${s.id} ${latency(1)}`] : ["Delay", true, `delay ${s.id} ${latency(5)}`],
};
const chosenServer = () => state.servers.find(server => server.id === chosen) ?? state.servers[0];
const HEAD_DEFAULTS = {design: "per-state", cluster: 3, seed: 42}; // those of the scenario language

function draw() {
  const server = chosenServer();
  chosen = server.id;
  drawLesson();
  drawRing();
  drawLogs();
  drawHeadline();
  by("drop").hidden = by("postpone").hidden = !messageInHand();
  update(by("chosen"), {}, messageInHand() ? describe(messageInHand()) : remark || aboutServer(server));
  for (const button of by("actions").children) {
    const [label, possible] = ACTIONS[button.dataset.key](server);
    update(button.firstChild, {}, label);
    button.disabled = !possible;
  }
  update(by("timers").firstChild, {}, state.timers ? "Freeze timers" : "Run timers");
  by("undo").disabled = state.orders === 0;
  by("now").textContent = ms(state.now);
  if (!scrubbing) update(by("scrub"), {max: state.end}).value = state.now;
  if (!changed("head", state.head)) return;
  by("paper").checked = state.paper;
  by("primer").checked = state.primer;
  for (const word in HEAD_DEFAULTS) by(word).value = state.head.match(new RegExp(`^${word} +(\\S+)`, "m"))?.[1] ?? HEAD_DEFAULTS[word];
}

function changeSpeed(steps) {
  by("speed").value = +by("speed").value + steps;
  const slowdown = SLOWDOWNS[by("speed").value];
  by("rate").textContent = slowdown > 1 ? slowdown + "× slower" : "real time";
}

let lastFrame = 0;
function frame(time) {
  requestAnimationFrame(frame);
  if (!playing || waiting) return;
  const frameMs = Math.min(time - lastFrame, FRAME_MS_MAX);
  send("run", Math.max(1, Math.round(lessonPace(frameMs * 1e6 / SLOWDOWNS[by("speed").value], frameMs))) + "ns").then(followLesson);
  lastFrame = time;
}

function wireTime() {
  by("play").onclick = () => { play(!playing); send("run", "0"); };
  by("back").onclick = () => move("seek", () => Math.max(0, state.now - 1e7) + "ns");
  by("step").onclick = () => move("step", "1s");
  by("skip").onclick = () => move("skip", "1s");
  by("undo").onclick = () => move("undo");
  by("speed").oninput = () => changeSpeed(0);
  by("scrub").oninput = () => { scrubbing = true; play(false); if (!waiting) seek(+by("scrub").value); };
  by("scrub").onchange = () => { seek(+by("scrub").value); scrubbing = false; };
}

function wireOrders() {
  const submit = (id, action) => by(id).onsubmit = event => { event.preventDefault(); action(); };
  for (const key in ACTIONS) {
    const button = add(by("actions"), "button", {"data-key": key});
    add(button, "span");
    button.onclick = () => { remark = ""; ACTIONS[key](chosenServer()).slice(2).forEach(order); };
  }
  by("drop").onclick = () => disturbMessage("drop");
  by("postpone").onclick = () => disturbMessage("postpone", " by 50ms");
  for (const name of ["story", "why"]) by("show-" + name).onclick = () => showTab(name);
  by("heal").onclick = () => order("heal");
  by("timers").onclick = () => order(state.timers ? "timers off" : "timers on");
  submit("ordering", async () => { if (await order(by("order").value)) by("order").value = ""; });
  submit("asking", () => ask(by("question").value));
  submit("setup", () => send("open", Object.keys(HEAD_DEFAULTS).map(word => `${word} ${by(word).value}\n`).join("") +
    (by("primer").checked ? "primer\nlatency 10ms..15ms\n" : (by("paper").checked ? "paper strict\n" : "") +
      (state.head === lessonHead || state.primer ? firstHead : state.head).replace(/^\s*(design|cluster|seeds?|paper|mistake|primer)\b.*\n/gm, "")),
  () => by("setup").hidePopover()));
}

function wireFiles() {
  by("save").onclick = () => enqueue(async () => {
    const href = "data:application/octet-stream," + encodeURIComponent(await post("save"));
    update(document.createElement("a"), {href, download: "session.scn"}).click();
  });
  by("open").onclick = () => by("file").click();
  by("file").onchange = async () => {
    const file = by("file").files[0];
    if (file.size >= 512 * 1024) by("note").textContent = file.name + " is too large for a saved session.";
    else move("open", await file.text());
    by("file").value = "";
  };
}

function wireKeys() {
  const keyed = [...document.querySelectorAll("[data-key]")];
  for (const one of keyed) {
    const name = {" ": "space", ArrowLeft: "←", ArrowRight: "→", Enter: "↵"}[one.dataset.key] ?? one.dataset.key;
    if (one.matches("button:not(#lesson *)")) add(one, "kbd", {}, name);
    else one.title = "Key: " + name;
  }
  // After a mouse click the space bar should play or pause, and not press that button again.
  addEventListener("click", event => { if (event.detail) event.target.closest("button, .server, #paper")?.blur(); });
  addEventListener("keydown", event => {
    const {target} = event, key = isGuided() && {ArrowRight: "Enter", ArrowLeft: ","}[event.key] || event.key;
    const control = keyed.find(one => one.dataset.key === key);
    if (key === "Escape") { target.blur(); by("note").textContent = ""; }
    if (event.ctrlKey || event.metaKey || event.altKey || target.matches("select, input:not([type=range])")) return;
    if (key === " " && target.matches("button") || key.startsWith("Arrow") && target.matches("#speed, #logs")) return;
    if (event.key === "Enter" && target.matches("a, button, .server") || target.closest("[popover]")) return;
    if (control?.matches("input")) control.focus();
    else if (control) control.click();
    else if (state.servers.some(server => String(server.id) === key)) choose(+key);
    else if (["+", "=", "-"].includes(key)) changeSpeed(key === "-" ? -1 : 1);
    else if (key === "m") pickNextMessage();
    else if (key === "[" || key === "]") stepThroughMail(key === "[" ? 1 : -1);
    else return;
    event.preventDefault();
  });
}

by("note").onclick = () => by("note").textContent = "";
by("theme").onclick = () => {
  const style = document.documentElement.style;
  const dark = style.colorScheme ? style.colorScheme === "dark" : matchMedia("(prefers-color-scheme: dark)").matches;
  style.colorScheme = dark ? "light" : "dark";
};
addEventListener("hashchange", () => location.reload()); // a new token or link
changeSpeed(0);
send("run", "0").then(async answered => {
  if (!answered) return;
  wireTime();
  wireOrders();
  wireFiles();
  wireKeys();
  wireLessons();
  wireTable();
  firstHead = state.head;
  addEventListener("resize", () => { built.delete("code"); drawLogs(); enqueue(fetchCode); });
  draw();
  await openPage(Object.fromEntries(new URLSearchParams(location.hash.slice(1))));
  document.body.dataset.ready = Math.round(performance.now());
  requestAnimationFrame(frame);
});
