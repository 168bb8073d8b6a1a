// The clients: their commands and replies, the servers' values, and what a user would notice.
import {anomalyOf, wordsOf} from "./anomalies.js";
import {add, by, changed, update} from "./dom.js";
import {placeOf, serverScale} from "./ring.js";
import {state} from "./simulation.js";
import {isGuided} from "./where.js";

const CARD = {width: 156, height: 68, places: [[-178, -216], [178, -216]]};
const CALLS_LISTED = 3;

const callsSoFar = () => state.calls ?? [];
const hasReturned = call => call.returns <= state.now;
const shorten = (text, length) => text.length > length ? text.slice(0, length - 1) + "…" : text;
const colourOf = word => /^[a-z]+$/.test(word) && CSS.supports("color", word) ? word : "";
const replyOf = call => ({ok: call.reply, nil: "(nil)", unknown: "unknown"})[call.kind] ?? (call.reply === "NOTLEADER" ? "refused" : "error");
export const outcomeOf = call => !hasReturned(call) ? "waiting" : ["ok", "nil"].includes(call.kind) ? "answered" : "failed";

// The keys that some server has, latest use first. A lesson also shows the key of its latest call while no server has it.
export function heldKeys() {
  const used = callsSoFar().map(call => wordsOf(call.command)[1]).reverse();
  const held = state.servers.flatMap(server => server.values ?? []).map(pair => pair.key);
  return [...new Set([...used.filter((key, age) => held.includes(key) || isGuided() && age === 0), ...held])];
}

// Free play gives each command a numbered client of its own.
const nameOf = call => /^c\d+$/.test(call.client) ? "Client" : "Client " + call.client;

// A value that names a colour is shown in it.
export function addValue(parent, text) {
  const colour = colourOf(text);
  return add(parent, "b", colour ? {class: "value tinted", style: "--tint:" + colour} : {class: "value"}, shorten(text, 12));
}

// ---- in the ring ----

// The latest call of the two clients that were active last. Each keeps its place.
function shownCalls() {
  const latest = [...new Map(callsSoFar().map(call => [call.client, call])).values()];
  const shown = [...latest].sort((one, other) => one.sent - other.sent).slice(-CARD.places.length);
  return latest.filter(call => shown.includes(call));
}

// If another server is in the way, the line bends through the middle of the ring.
function wayTo(id, [x, y]) {
  const [x2, y2] = placeOf(id), y1 = y + CARD.height / 2;
  const isBlocked = state.servers.some(server => server.id !== id && [.2, .4, .6, .8].some(part => {
    const [otherX, otherY] = placeOf(server.id);
    return Math.hypot(x + part * (x2 - x) - otherX, y1 + part * (y2 - y1) - otherY) < 70;
  }));
  const [bendX, bendY] = isBlocked ? [0, -20] : y2 < y1 + 20 ? [x * .6, y1 + 45] : [(x + x2) / 2, (y1 + y2) / 2];
  const rim = 52 * serverScale() / Math.max(1, Math.hypot(x2 - bendX, y2 - bendY));
  return `M${x} ${y1}Q${bendX} ${bendY} ${x2 + (bendX - x2) * rim} ${y2 + (bendY - y2) * rim}`;
}

function buildClient(call, place) {
  const group = add(by("clients"), "g", {class: "client " + outcomeOf(call)});
  if (state.servers.some(server => server.id === call.to)) add(group, "path", {class: "way", d: wayTo(call.to, place)});
  const card = add(group, "g", {transform: `translate(${place})`});
  add(card, "rect", {x: -CARD.width / 2, y: -CARD.height / 2, width: CARD.width, height: CARD.height, rx: 9});
  add(card, "text", {class: "who", y: -21}, nameOf(call));
  add(card, "text", {class: "command"}, shorten(call.command, 16));
  add(card, "text", {class: "outcome", y: 21}, hasReturned(call) ? "← " + shorten(replyOf(call), 12) : "waiting…");
  add(card, "title", {}, call.command + (hasReturned(call) ? ": " + (call.reply || replyOf(call)) : ""));
}

// A request on its way to the server, or a reply on its way back.
function drawTrip(call, way) {
  const isReply = call.replied <= state.now, [begin, end] = isReply ? [call.replied, call.returns] : [call.sent, call.arrives];
  if (!way || state.now >= end) return;
  const part = (state.now - begin) / (end - begin), text = shorten(isReply ? replyOf(call) : call.command, 16);
  const {x, y} = way.getPointAtLength(way.getTotalLength() * (isReply ? 1 - part : part)), width = 18 + 8.6 * text.length;
  const trip = add(by("trips"), "g", {class: "trip " + (isReply ? "back" : "there"), transform: `translate(${x} ${y})`});
  add(trip, "rect", {x: -width / 2, y: -12, width, height: 24, rx: 12});
  add(trip, "text", {}, text);
}

function drawServerValue(server) {
  const group = by("server" + server.id).querySelector(".data"), [pair] = server.values ?? [];
  if (!changed("value" + server.id, pair) && group.hasChildNodes()) return;
  group.replaceChildren();
  if (!pair) return;
  const text = `${shorten(pair.key, 6)} = ${shorten(pair.value, 6)}`, width = 14 + 8.4 * text.length, colour = colourOf(pair.value);
  update(group, {class: colour ? "data tinted" : "data", style: colour && "--tint:" + colour});
  add(group, "rect", {x: -width / 2, y: 36, width, height: 24, rx: 6});
  add(group, "text", {y: 48}, text);
}

// ---- below the logs ----

function drawCallList() {
  const calls = callsSoFar().slice(-CALLS_LISTED);
  if (!changed("calls", calls.map(call => [call.client, call.to, call.command, hasReturned(call) && replyOf(call)]))) return;
  by("calls").replaceChildren();
  for (const call of calls) {
    const line = add(by("calls"), "li", {class: outcomeOf(call)});
    add(line, "small", {}, nameOf(call) + (call.to ? " to S" + call.to : ""));
    add(line, "code", {}, shorten(call.command, 24));
    if (hasReturned(call)) addValue(add(line, "span", {class: "outcome", title: call.reply}, "← "), replyOf(call));
    else add(line, "span", {class: "outcome"}, "waiting…");
  }
}

export function drawClients() {
  const calls = shownCalls();
  if (changed("clients", calls, calls.map(outcomeOf), state.servers.map(server => server.id))) {
    by("clients").replaceChildren();
    calls.forEach((call, position) => buildClient(call, CARD.places[position]));
  }
  by("trips").replaceChildren();
  calls.forEach((call, position) => drawTrip(call, by("clients").children[position].querySelector(".way")));
  state.servers.forEach(drawServerValue);
  drawCallList();
}

// Free play has writers that the page does not see, so there it only illustrates a check that has failed.
export const noticed = () => isGuided() || state.failed || state.struck ? anomalyOf(state) : "";
