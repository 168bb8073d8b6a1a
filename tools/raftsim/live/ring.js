// The ring: servers with their election timers, the links between them, and messages in flight.
import {drawClients} from "./clients.js";
import {choose, messageInHand, order, pickMessage} from "./control.js";
import {add, by, changed, update} from "./dom.js";
import {state} from "./simulation.js";
import {chosenServer, isGuided, showsCode} from "./where.js";

export const faultsOf = (a, b) => state.links.filter(link => link.from === a && link.to === b || link.from === b && link.to === a);
export const serverScale = () => Math.min(1, 7 / state.servers.length);

export function placeOf(id) {
  const count = state.servers.length, radius = count > 1 ? 172 : 0;
  const angle = 2 * Math.PI * state.servers.findIndex(server => server.id === id) / count;
  return [1.15 * radius * Math.sin(angle), -radius * Math.cos(angle) - 5];
}

function buildRing() {
  document.body.style.setProperty("--servers", state.servers.length);
  by("servers").replaceChildren();
  by("links").replaceChildren();
  for (const {id} of state.servers) {
    const [x1, y1] = placeOf(id);
    const group = add(by("servers"), "g", {id: "server" + id, transform: `translate(${x1} ${y1}) scale(${serverScale()})`});
    for (const [name, r] of [["halo", 57], ["track", 49], ["body", 44]]) add(group, "circle", {class: name, r});
    add(group, "circle", {class: "timer", r: 49, pathLength: 1});
    add(group, "text", {class: "name", y: -20}, "S" + id);
    for (const [name, y] of [["role", 4], ["term", 22], ["caption", y1 < -4 ? -66 : 72]]) add(group, "text", {class: name, y});
    add(group, "g", {class: "data"});
    group.onclick = () => choose(id);
    group.onkeydown = event => { if (event.key === "Enter") choose(id); };
    for (const other of state.servers.filter(server => server.id > id)) {
      const [x2, y2] = placeOf(other.id), link = add(by("links"), "g", {id: `link${id}-${other.id}`});
      for (const name of ["wire", "grip"]) add(link, "line", {class: name, x1, y1, x2, y2});
      add(link, "text", {x: (x1 + x2) / 2, y: (y1 + y2) / 2});
      add(link, "title", {}, `Click to cut or join S${id} and S${other.id}`);
      link.ends = [id, other.id];
      link.onclick = () => order(`${link.classList.contains("cut") ? "join" : "cut"} ${link.ends} -> ${link.ends}`);
    }
  }
}

// During a pre-vote, a candidate still has the term and the vote that it had as a follower.
export const voteOf = server => server.state === "candidate" && server.vote !== server.id ? "asks for pre-votes" :
  server.vote ? "voted for S" + server.vote : "";

// Raft's state, unless the server's membership says more.
export function stateOf({state: role, member}) {
  if (member === "removed" && role !== "leader") return "removed";
  return role === "follower" ? {learner: "learner", none: "joining"}[member] ?? role : role;
}

function drawServer(server) {
  const group = by("server" + server.id), part = name => group.querySelector("." + name);
  const role = server.paused ? "paused" : stateOf(server), mixed = state.servers.some(other => other.design !== server.design);
  const left = Math.max(0, Math.min(1, ((server.deadline ?? 0) - state.now) / state.timeout));
  update(group, {class: `server ${server.state} ${role} ${server === chosenServer() ? "chosen" : ""}`, "aria-label": `server ${server.id}, ${role}`,
    ...isGuided() && !showsCode() ? {role: "img", tabindex: -1} : {role: "button", tabindex: 0}});
  update(part("timer"), {"stroke-dasharray": left + " 1", class: left < .15 ? "timer soon" : "timer"});
  update(part("role"), {}, role);
  update(part("term"), {}, server.term ? "term " + server.term : "");
  update(part("caption"), {}, !state.leader && voteOf(server) || (mixed ? server.design : ""));
}

function drawLink(link) {
  const faults = faultsOf(...link.ends), cuts = faults.filter(fault => fault.cut);
  update(link, {class: "link " + (["cut", "lossy", "slow"].find(kind => faults.some(fault => fault[kind])) ?? "")});
  const isMoot = state.servers.some(server => link.ends.includes(server.id) && server.state === "down");
  update(link.querySelector("text"), {}, isMoot ? "" : cuts.length === 1 ? `✕ ${cuts[0].from}→${cuts[0].to}` : cuts.length ? "✕" : "");
}

export const describe = message => `S${message.from} sent: ` + message.words.replace(/ to (\d+) t(\d+) ?/, " to S$1, term $2, ")
  .replace(/^vote /, "RequestVote ")
  .replace(/after (\d+) \+(\d+)/, "previous index $1, entries: $2").replace(/ok (\d+)/, "matches through index $1").replace(/, $/, "");

function buildMessage(message, id) {
  const reply = message.kind.endsWith("-reply"), request = message.kind.replace("-reply", "");
  const refused = / (no$|refused)/.test(message.words);
  const kind = refused ? "refused" : request === "append" ? (message.entries ? "append" : "heartbeat") :
    ["forward", "snapshot"].includes(request) ? request : "votes";
  const group = add(by("messages"), "g", {id, class: `message ${kind}${reply ? " reply" : ""}`}), r = kind === "heartbeat" ? 7 : 11;
  add(group, "path", {d: `M${r + 2} -4l6 4l-6 4z`});
  add(group, "circle", {r});
  add(group, "text", {}, refused ? "✕" : message.entries || (kind !== "votes" ? "" : reply ? "✓" : {"pre-vote": "?", vote: "V"}[request] ?? "!"));
  add(group, "title", {}, describe(message));
  group.onpointerdown = () => pickMessage(message.number); // it may have moved on before a click ends
  return group;
}

// Messages keep to the right of their link, so that the two directions pass each other.
function drawMessage(message) {
  const id = `message${state.runs}-${message.number}-${message.arrives}`, group = by(id) ?? buildMessage(message, id);
  const [x1, y1] = placeOf(message.from), [x2, y2] = placeOf(message.to), angle = Math.atan2(y2 - y1, x2 - x1);
  const rim = 57 * serverScale(), part = (state.now - message.sent) / Math.max(1, message.arrives - message.sent);
  const way = rim + part * (Math.hypot(x2 - x1, y2 - y1) - 2 * rim), cos = Math.cos(angle), sin = Math.sin(angle);
  group.classList.toggle("picked", message.number === messageInHand()?.number);
  update(group.firstChild, {transform: `rotate(${angle * 180 / Math.PI})`});
  return update(group, {transform: `translate(${x1 + way * cos - 9 * sin} ${y1 + way * sin + 9 * cos})`});
}

export function drawRing() {
  if (changed("ring", state.servers.map(server => server.id))) buildRing();
  state.servers.forEach(drawServer);
  for (const link of by("links").children) drawLink(link);
  const flying = new Set(state.messages.map(drawMessage));
  for (const group of [...by("messages").children]) if (!flying.has(group)) group.remove();
  drawClients();
}
