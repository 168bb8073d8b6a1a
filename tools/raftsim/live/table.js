// The chosen server's mail, and the table of inputs against states.
import {CATALOG} from "./catalog.js";
import {pick} from "./code.js";
import {DECISIONS, isMisjudged} from "./decisions.js";
import {add, by, ms, update} from "./dom.js";
import {STATES, TABLE} from "./rules.js";
import {simulator, state} from "./simulation.js";

const MAIL_NAMES = {vote: "RequestVote", "vote-reply": "Vote", "pre-vote": "Pre-vote", "pre-vote-reply": "Pre-vote",
  append: "AppendEntries", "append-reply": "Append", commands: "Command", timer: "Timeout"};

export const keyOf = turn => turn ? `${turn.at} ${turn.from} ${turn.words}` : "";
const entryOf = cell => TABLE[cell.input][1 + STATES.indexOf(cell.state)];

// In the order in which they ran. Extensions of Raft have no cell.
export const cellsOf = turn => !turn ? [] : turn.words === "timer" ? [{state: turn.state, input: "TIMEOUT"}] :
  turn.cells.filter(cell => TABLE[cell.input]);

// What became of a cell's action in a turn: {mark, instead, note}, or undefined if the turn did not reach that cell.
// The mark is "ran", "wrong" (a changed rule has allowed it) or "skipped". `instead` replaces an action that a rule has declined.
function outcomeIn(turn, cell) {
  const cells = cellsOf(turn), reached = cells.find(each => each.state === cell.state && each.input === cell.input);
  const [action, , , rule] = entryOf(cell), skipped = {mark: "skipped", note: `“${action}” did not happen. The rule is: `};
  const isHandedOn = action === "store" && cells.some(each => each.state === "candidate" && each.input === cell.input);
  if (isHandedOn && state.mistake && !turn.check) return skipped;
  if (!reached) return undefined;
  const hasStayed = turn.after && (action === "step down" ? turn.after === cell.state : action === "campaign" && turn.after === "follower");
  if (reached.skipped || hasStayed) return skipped;
  if (turn.struck) return {mark: "wrong", note: "This ran without the struck line. The rule is: "};
  if (!turn[rule]) return {mark: "ran"};
  if (turn[rule].yes && isMisjudged(rule, turn)) return {mark: "wrong", note: `“${action}” should not have happened. The rule is: `};
  return {mark: "ran", instead: turn[rule].yes ? "" : DECISIONS[rule].declined};
}

function addMail(mail, tag) {
  const [kind] = mail.words.split(" "), [, term] = mail.words.match(/ t(\d+)/) || [];
  const heartbeat = mail.words.endsWith(" +0"), refused = / (no$|refused)/.test(mail.words);
  const colour = refused ? "refused" : kind.includes("vote") ? "votes" : heartbeat || kind === "timer" ? "heartbeat" :
    kind.startsWith("append") ? "append" : "forward";
  const card = add(by("pile"), tag, {class: "mail " + colour, title: mail.at ? "Taken at " + ms(mail.at) : "Waiting"});
  const outcome = refused ? " refused" : / (yes$|ok )/.test(mail.words) ? " OK" : "";
  add(card, "b", {}, (heartbeat ? "Heartbeat" : MAIL_NAMES[kind] || kind) + outcome);
  add(card, "small", {}, mail.from ? `S${mail.from}, term ${term}` : mail.at ? ms(mail.at) : "client");
  return card;
}

// The newest mail comes first.
export function drawPile({waiting, turns}, shown) {
  const pile = by("pile"), hadFocus = pile.querySelector(":focus-visible");
  pile.replaceChildren();
  for (const mail of [...waiting].reverse()) addMail(mail, "span");
  if (!turns.length && !waiting.length) add(pile, "small", {}, "none yet");
  for (const turn of [...turns].reverse()) {
    const card = update(addMail(turn, "button"), {"aria-pressed": turn === shown});
    card.onclick = () => pick({turn: keyOf(turn)});
    if (turn !== shown) continue;
    if (hadFocus) card.focus();
    pile.scrollLeft = card.offsetLeft + card.offsetWidth < pile.clientWidth - 20 ? 0 : card.offsetLeft;
  }
}

// Only the playground has the book beside it.
export function addPrimerLink(parent, name, place) {
  if (!place) return;
  parent.append(" ");
  if (simulator) add(parent, "a", {href: place.address, target: "primer", title: place.text}, name);
  else add(parent, "span", {}, place.text);
}

function drawCellNote(cell, turn) {
  const note = by("rule");
  note.replaceChildren();
  if (!cell.input) {
    note.append(turn ? "This mail belongs to an extension, which Figure 2 does not cover." :
      "Each cell says what a server does with one input in one state. The running cell lights up.");
    return;
  }
  const [, rule, explanation] = entryOf(cell);
  const remark = outcomeIn(turn, cell)?.note;
  if (remark) add(note, "b", {}, remark);
  note.append(explanation);
  const sources = add(note, "small", {}, (rule ? `Figure 2: ${rule}. ` : "") + "In the primer:");
  addPrimerLink(sources, "loop", CATALOG.primer.loop[cell.state][cell.input]);
  sources.append(",");
  addPrimerLink(sources, "handler", CATALOG.primer.handler[cell.input]);
}

export function drawTable(cell, turn) {
  for (const box of by("cells").querySelectorAll("th, td")) {
    const own = box.dataset, inColumn = own.state === cell.state, inRow = Boolean(own.input) && own.input === cell.input;
    const isCell = own.state && own.input, outcome = isCell && outcomeIn(turn, own);
    update(box, {class: [inColumn && "column", inRow && "across", outcome?.mark].filter(Boolean).join(" ")});
    if (isCell) update(box.firstChild, {"aria-pressed": inColumn && inRow}, outcome?.instead || entryOf(own)[0]);
  }
  drawCellNote(cell, turn);
}

export function wireTable() {
  const head = add(by("cells"), "tr");
  add(head, "th");
  for (const role of STATES) add(head, "th", {"data-state": role, scope: "col"}, role);
  for (const [input, [title]] of Object.entries(TABLE)) {
    const row = add(by("cells"), "tr");
    add(row, "th", {"data-input": input, scope: "row"}, title);
    for (const role of STATES) {
      const cell = {state: role, input}, [summary, , , decision] = entryOf(cell);
      const box = add(row, "td", {"data-state": role, "data-input": input});
      add(box, "button", {id: `${role}-${input}`}, summary).onclick = () => pick({cell});
      if (!decision) continue;
      add(box, "button", {id: "open-" + decision, class: "opener", title: DECISIONS[decision].title}, "rule")
        .onclick = () => pick({cell, view: decision, panel: "code"});
    }
  }
}
