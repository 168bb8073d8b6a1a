// The primer's code: which of its lines to show, and which of them a click strikes out.
import {CATALOG} from "./catalog.js";
import {act} from "./control.js";
import {add, by, changed, update} from "./dom.js";
import {openLesson} from "./lessons.js";
import {Excerpt, drawListing} from "./listing.js";
import {TABLE} from "./rules.js";
import {state} from "./simulation.js";
import {where} from "./where.js";

export const PRIMER_LISTINGS = {"per-state": primerLoopOf, dispatch: primerHandlerOf};
const PRIMER_TITLES = {"per_state.c": "Loops", "dispatch.c": "Handler", "rules.c": "Rules", "server.c": "Flush"};
const SERVER_COMMANDS = TABLE.COMMANDS;
const REFUSAL = ["refuse", "", "Only a leader appends commands, so tell the client to try another server."];

const fileName = file => file.path.split("/").pop();
export const primerFile = name => CATALOG.primerCode.find(file => fileName(file) === name);
const placeInFocus = () => state.struck || where.lesson?.place || "";
const openFile = () => Object.hasOwn(PRIMER_TITLES, where.file) ? where.file : "per_state.c";

// The full server forwards commands, and the primer refuses them.
export function fitTableToProgram() {
  TABLE.COMMANDS = state.primer ? [SERVER_COMMANDS[0], REFUSAL, REFUSAL, SERVER_COMMANDS[3]] : SERVER_COMMANDS;
}

// A statement keeps the line breaks of the source.
function withBreaks(file, row) {
  const lines = [];
  for (let at = row.line - 1; lines.join(" ").length < row.text.length; at++) lines.push(file.source[at].replace(/\/\*.*?\*\//g, "").trim());
  return row.parent === undefined ? row.text : lines.join(row.text.startsWith("case ") ? "\n" : "\n    ");
}

export const primerFiles = () => CATALOG.primerCode.map(file => ({...file, rows: file.rows.map(row =>
  ({...row, text: withBreaks(file, row), mark: state.struck === `${fileName(file)}:${row.line}` ? "-" : ""}))}));

// Whether the turn has adopted a newer term before it reached this cell.
const hasAdopted = (turn, role, input) => role === "follower" && input === "REQUEST_VOTE" && turn?.cells[0]?.input === "NEWER_TERM";

function primerLoopOf(files, {state: role, input}, hasWon, turn) {
  const loop = new Excerpt(files, "per_state.c"), scope = new RegExp(`^static enum state ${role}\\(`), timeout = /^if \(clock_ms/;
  loop.label(scope, /^server_flush/, "persist, reply");
  loop.label(scope, /^mailbox_collect/, "wait");
  loop.label(scope, /^switch/, "mail");
  loop.label(scope, timeout, "timeout");
  loop.unfold(loop.find(scope, timeout)[0]);
  if (role === "candidate") loop.find(scope, /^struct votes|^return LEADER/).forEach(row => loop.reveal(row));
  if (hasAdopted(turn, role, input)) loop.light(scope, /^case INPUT_NEWER_TERM/);
  if (hasWon) loop.light(scope, /^return LEADER/);
  return [input ? loop.light(scope, input === "TIMEOUT" ? timeout : new RegExp(`case INPUT_${input.replace("COMMANDS", "COMMAND")}:`)) : loop];
}

function primerHandlerOf(files, {state: role, input}, hasWon, turn) {
  const handler = new Excerpt(files, "dispatch.c"), scope = /^static void handle_message/;
  if (input === "COMMANDS") return [handler.light(/^static void handle_command/, /^(if|else)/)];
  if (input === "TIMEOUT" && role !== "leader") handler.light(/^static void become/, /^(state =|case CANDIDATE)/);
  if (input === "TIMEOUT") return [handler.light(/^static void handle_timeout/, /^(if \(state|} else)/)];
  if (hasWon) handler.light(/^static struct votes/, /votes/);
  if (hasAdopted(turn, role, input)) handler.light(scope, /^if \(message->term >/);
  handler.reveal(handler.find(scope, /^switch/)[0]);
  const pattern = {NEWER_TERM: /^if \(message->term >/, STALE_TERM: /^if \(message->term </}[input] || new RegExp(`^case ${input}:`);
  return [handler.light(scope, pattern)];
}

export function primerRuleOf(files, decision) {
  const rule = (scope, pattern) => new Excerpt(files, "rules.c").light(scope, pattern);
  if (decision === "commit") return [rule(/ advance_commit_index\(/, /^for/), rule(/ is_on_majority\(.*{$/, /^(uint32_t|for|return)/)];
  if (decision === "check") return [rule(/ answer_append_entries\(/, /^(uint64_t index|if|for)/), rule(/^static bool has_entry/, /^return/)];
  return [rule(/ answer_request_vote\(/, /^(bool|if)/), rule(/^static bool is_up_to_date/, /^(uint64_t|if|return)/)];
}

// A line with a staged run gets a button. In a whole file, a click on any line with a switch strikes it out, unless it selects text.
export function offerStrike(element, file, line, isWhole = false) {
  if (!file.strikable?.includes(line)) return;
  const place = `${fileName(file)}:${line}`, isStruck = place === state.struck;
  const title = isStruck ? "Restore this line" : "Strike out this line";
  const strike = event => { event.stopPropagation(); openLesson({strike: place, restored: isStruck}); };
  if (!isStruck && CATALOG.strike.some(each => each.place === place))
    add(element, "button", {class: "scissors", title, "aria-label": title}, "✂").onclick = strike;
  if (!isWhole) return;
  update(element, {class: "strikable", title}).onclick = event => { if (getSelection().isCollapsed) strike(event); };
}

// The function around one line. Of a switch, it shows only the case that has the line.
function surroundingsOf(place) {
  const [name, line] = place.split(":"), excerpt = new Excerpt(primerFiles(), name), row = excerpt.rows.find(each => each.line === +line);
  const outer = excerpt.rows.find(each => each.parent === undefined && excerpt.isInside(row, each));
  const otherCases = excerpt.rows.filter(each => each.text.startsWith("case ") && !excerpt.isInside(row, each));
  for (const each of excerpt.rows)
    if (excerpt.isInside(each, outer) && !otherCases.some(other => excerpt.isInside(each, other))) excerpt.reveal(each);
  excerpt.lit.add(row);
  return excerpt;
}

function drawWholeFile(listing, file) {
  const excerpt = new Excerpt(primerFiles(), fileName(file)), code = new Set(excerpt.rows.map(row => row.line));
  listing.replaceChildren();
  file.source.forEach((text, at) => {
    const line = add(listing, "div", {"data-line": at + 1, style: "--depth: " + Math.max(0, text.search(/\S/)) / 4}), body = add(line, "code");
    const parts = !code.has(at + 1) && /^\s*\* /.test(text) ? ["", text.trim()] : text.trim().split(/(\/\*.*?(?:\*\/|$))/);
    parts.forEach((part, index) => add(body, "span", {class: index % 2 ? "comment" : ""}, part));
    offerStrike(line, file, at + 1, true);
  });
}

function bringIntoView(line) {
  const panel = by("code"), [outer, inner] = [panel, line].map(each => each.getBoundingClientRect());
  if (inner.bottom > outer.bottom - 40 || inner.top < outer.top) panel.scrollTop += inner.top - outer.top - outer.height / 2;
}

function drawFileTabs() {
  const listing = by("source").querySelector(".listing");
  by("files").replaceChildren();
  for (const [name, title] of Object.entries(PRIMER_TITLES)) {
    add(by("files"), "button", {id: "file-" + title, class: "tab", "aria-pressed": name === openFile(), title: name}, title).onclick =
      () => act(() => { where.file = name; });
  }
  drawWholeFile(listing, primerFile(openFile()));
  const first = listing.querySelector(".scissors");
  if (first) bringIntoView(first);
}

// Shows whole files, or the struck line with the last turn that reached it.
export function drawPrimerSource(isWhole, turns) {
  const listing = by("source").querySelector(".listing"), place = placeInFocus();
  by("files").hidden = !isWhole;
  listing.classList.toggle("whole", isWhole);
  update(by("source").querySelector("h3 span"), {}, isWhole ? "The primer" : PRIMER_TITLES[place.split(":")[0]]);
  update(by("source").querySelector("h3 small"), {}, isWhole ? "" : `line ${place.split(":")[1]} is ${state.struck ? "struck out" : "restored"}`);
  if (!changed("source", isWhole, place, state.struck, openFile()) && isWhole) return;
  if (isWhole) return drawFileTabs();
  const excerpt = surroundingsOf(place), [row] = excerpt.lit;
  const reaches = turn => turn.lines.some(([file, line]) => file === excerpt.position && line === row.line);
  drawListing(listing, [excerpt], turns.findLast(reaches)?.lines);
  bringIntoView(listing.querySelector(".lit"));
}
