// Beside the ring: the logs, the story, and answers to "why".
import {wordsOf} from "./anomalies.js";
import {addValue, heldKeys} from "./clients.js";
import {ask, seek} from "./control.js";
import {add, by, changed, ms, update} from "./dom.js";
import {brokenProperty} from "./lessons.js";
import {stateOf, voteOf} from "./ring.js";
import {state} from "./simulation.js";
import {chosenServer, isGuided} from "./where.js";

const COLUMNS_MIN = 4, KEYS_SHOWN = 4;

export function drawLogs() {
  const box = by("logs"), {view} = document.body.dataset, chosen = chosenServer().id;
  const keys = heldKeys().slice(0, KEYS_SHOWN).sort(), otherKeys = heldKeys().slice(KEYS_SHOWN);
  if (!changed("logs", state.servers.map(server => ({...server, deadline: 0})), box.clientWidth, isGuided(), chosen, view, keys, otherKeys, state.first)) return;
  const longest = Math.max(...state.servers.map(server => server.log.length));
  const showsProgress = !isGuided() || ["progress", "check", "commit"].includes(view);
  const leader = showsProgress && (state.servers.find(server => server.id === chosen && server.peers) ??
    state.servers.find(server => server.id === state.leader));
  const columns = Math.max(COLUMNS_MIN, longest + (leader ? 1 : 0));
  by("index-key").hidden = !leader;
  box.replaceChildren();
  const table = add(box, "table"), head = add(table, "tr");
  add(head, "th");
  for (let i = 0; i < columns; i++) add(head, "th", {class: state.servers.some(server => server.commands?.[i]) ? "wide-entry" : ""}, state.first + i);
  for (const key of keys) add(head, "th", {class: "held"}, key);
  if (otherKeys.length) add(head, "th", {class: "held more", title: "Read a key to see it: " + otherKeys.join(", ")}, `+${otherKeys.length} more`);
  for (const server of state.servers) {
    const row = add(table, "tr", {class: server.state}), peer = leader?.peers?.find(each => each.id === server.id);
    add(add(row, "th"), "span", {class: "tag " + stateOf(server)}, "S" + server.id);
    for (let index = state.first; index < state.first + columns; index++) {
      const cell = addEntry(row, server, index);
      for (const mark of ["match", "next"]) if (peer?.[mark] === index) add(cell, "i", {class: "progress " + mark, title: `${mark}Index ${index}`});
    }
    for (const key of keys) addHeldValue(add(row, "th", {class: "held"}), server, key);
  }
  // The width in ems, from which a lesson chooses the font size.
  const wide = head.querySelectorAll(".wide-entry").length;
  box.style.setProperty("--ems", 3 + 1.9 * (columns - wide) + 6.3 * wide + 4.6 * keys.length);
  box.classList.toggle("several-keys", keys.length > 1);
  box.scrollLeft = box.scrollWidth;
}

function addHeldValue(cell, server, key) {
  const pair = server.values?.find(each => each.key === key);
  if (pair) addValue(cell, pair.value).title = `S${server.id} has ${key} = ${pair.value}`;
  else add(cell, "small", {}, server.values ? "unset" : "down");
}

function addEntry(row, server, index) {
  const term = server.log[index - state.first], command = server.commands?.[index - state.first];
  if (term === undefined) return add(row, "td", {class: "empty"});
  const kind = index <= server.snapshot ? "committed snapshotted" : index <= server.commit ? "committed" : index > server.durable ? "unsynced" : "durable";
  const content = command || (index === 1 ? "the initial configuration" : "no command");
  const cell = add(row, "td", {class: kind, style: "--hue:" + (term * 137 + 290) % 360,
    title: `entry ${index} (${content}), term ${term}: ${kind}`});
  add(cell, "span", {class: "of-term"}, term);
  if (command) {
    const words = wordsOf(command), value = words.length > 2 ? words.pop() : "", text = add(cell, "span", {class: "entry"});
    add(text, "span", {class: "verb"}, words.join(" ") + " ");
    if (value) addValue(text, value);
  }
  if (!isGuided()) cell.onclick = () => ask("index " + index);
  return cell;
}

const ANSWERS = {ok: "", nil: "(nil)", error: "error: ", moved: "ask server ", unknown: "outcome unknown: "};
const SENTENCES = {
  Scenario: event => event.text.replace(/^(async c\d+|after 0ms) /, ""),
  Answer: event => event.kind === "ok" && event.change ? `the membership change has succeeded, after ${ms(event.t - event.sent)}` :
    `the client's reply, after ${ms(event.t - event.sent)}: ${ANSWERS[event.kind]}${event.kind === "nil" ? "" : event.text.replace("TIMEOUT outcome unknown: ", "")}`,
  InitState: event => `starts in term ${event.state.term}, with a log that ends at ${event.log}`,
  BecomeFollower: event => `is a follower in term ${event.state.term}: ${event.reason ?? event.why}`,
  BecomeCandidate: event => `becomes a candidate: ${event.reason ?? event.why}`,
  BecomeLeader: event => `leads term ${event.state.term}: ${event.reason ?? event.why}`,
  Stop: event => `stops: ${event.reason ?? event.why}`,
  Vote: event => `${event.granted ? "gives" : "refuses"} S${event.candidate} its ${event.pre ? "pre-vote" : "vote"} for term ${event.term}` + (event.granted ? "" : ": " + (event.reason ?? event.why).replace("the candidate's", `S${event.candidate}'s`)),
  Replicate: event => `appends entry ${event.index}`,
  Commit: event => event.role === "leader" ? `commits through entry ${event.index}` : `learns that entry ${event.index} is committed`,
  InstallSnapshot: event => `installs a snapshot through entry ${event.index}`,
  Said: event => event.text,
  Failed: () => brokenProperty().replaceAll("*", ""),
};

export function drawStory(events) {
  by("story").replaceChildren();
  for (const event of events.reverse().filter(each => !/^(after 0ms )?expect /.test(each.text))) {
    const time = event.at ?? event.t, line = add(by("story"), "li", {class: event.name});
    add(line, "time", {}, ms(time));
    add(line, "span", {class: "tag " + (event.role ?? "")}, +event.nid ? "S" + event.nid : event.name === "Scenario" ? "you" : "→");
    add(line, "span", {}, SENTENCES[event.name](event));
    line.onclick = () => seek(time);
  }
}

export function drawWhy(answer) {
  if (!changed("why", answer)) return;
  by("why").replaceChildren();
  const reasons = answer.reasons ?? [{wrong: true, text: answer.error}];
  for (const alike of Map.groupBy(reasons, reason => reason.text).values()) {
    const [reason] = alike, servers = alike.map(one => "S" + one.server).join(", ");
    const text = reason.text.startsWith("this failed: expectation") ? SENTENCES.Failed() : reason.text;
    const line = add(by("why"), "li", {class: reason.wrong ? "wrong" : ""}, (reason.server ? servers + ": " : "") + text);
    if (reason.rule) add(line, "small", {}, reason.rule);
  }
}

export function drawHeadline() {
  const leader = state.servers.find(server => server.id === state.leader);
  const leaders = state.servers.filter(server => server.state === "leader");
  const candidates = state.servers.filter(server => server.state === "candidate" && !server.paused).map(server => "S" + server.id);
  update(by("headline"), {class: state.full ? "wrong" : ""},
    state.full ? "This session has reached its limit. Go back, or start a new cluster." :
    leaders.length > 1 ? leaders.map(server => `S${server.id} leads term ${server.term}`).join(", ") :
    leader ? `S${leader.id} leads in term ${leader.term}` :
    candidates.length ? "No leader. Asking for votes: " + candidates.join(", ") : "No leader");
}

export const aboutServer = server => `S${server.id} (${server.design}): ` + [stateOf(server), "term " + server.term,
  voteOf(server), `${server.commit} of ${server.last} committed`,
  server.deadline > state.now && "times out in " + ms(server.deadline - state.now)].filter(Boolean).join(", ");
