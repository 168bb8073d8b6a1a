// The code that handles the chosen server's mail in each design, or the rule that both call.
import {CATALOG} from "./catalog.js";
import {act, play} from "./control.js";
import {DECISIONS, drawDecision} from "./decisions.js";
import {by, changed, update} from "./dom.js";
import {brokenProperty} from "./lessons.js";
import {changesOf, drawListing, filesOf, handlerOf, loopOf, ruleOf} from "./listing.js";
import {PRIMER_LISTINGS, drawPrimerSource, fitTableToProgram, primerFiles, primerRuleOf} from "./primer_code.js";
import {STATES, TABLE} from "./rules.js";
import {state} from "./simulation.js";
import {addPrimerLink, cellsOf, drawPile, drawTable, keyOf} from "./table.js";
import {drawThreads} from "./threads.js";
import {chosenServer, currentStep, isGuided, showsCode, where} from "./where.js";

const TOGETHER_NS = 3e6;
const LISTINGS = {"per-state": loopOf, "dispatch-mailbox": handlerOf};
let code = null; // the latest reply to /code. Its first side is the run on screen.

const isCell = (one, other) => one.state === other.state && one.input === other.input;
const articleOf = side => by(side.design === "per-state" ? side.design : "dispatch-mailbox");
const hasChange = () => Boolean(state.mistake || state.struck || where.lesson?.place);
const hasChangedRule = () => Boolean(state.mistake && CATALOG.code.rules[state.mistake]);

// What the code panel shows: {turn, cell, view}. A view is a decision, an input, "change", "source" or "mailbox".
function picked() {
  const [role, input] = where.cell?.split("-") ?? [], view = where.view ?? currentStep()?.view ?? "";
  const isPossible = view === "change" ? hasChange() : ["source", "mailbox"].includes(view) ? state.primer : !(view in Object.prototype);
  return {turn: where.mail, cell: role && {state: role, input}, view: isPossible ? view : ""};
}

function fitsChoice(turn) {
  const {cell, view} = picked(), cells = cellsOf(turn);
  if (view === "commit") return turn.commit && (turn.commit.yes || cells.some(each => each.input === "APPEND_REPLY"));
  if (DECISIONS[view]) return turn[view];
  return cell ? cells.some(each => isCell(each, cell)) : !TABLE[view] || cells.some(each => each.input === view);
}

// Of mail that arrived together, the one that changed the state or committed an entry matters most.
function shownTurn() {
  const {turns} = code.sides[0], fitting = turns.filter(fitsChoice), last = fitting.at(-1);
  return turns.find(turn => keyOf(turn) === picked().turn) ||
    fitting.findLast(turn => last.at - turn.at <= TOGETHER_NS && (turn.state !== last.state || turn.commit?.yes)) || last;
}

// A follower's new term is less interesting than its reply. In the other states, it is the main event.
function shownCell(turn) {
  const cells = cellsOf(turn), now = chosenServer().state;
  return picked().cell || cells.find(cell => cell.input === picked().view) ||
    (turn?.state === "follower" || DECISIONS[picked().view] ? cells.at(-1) : cells[0]) ||
    {state: [turn?.state, now].find(each => STATES.includes(each)) || "follower", input: TABLE[picked().view] && picked().view};
}

function setChoice({turn, cell, view = "", panel = where.panel}) {
  play(false);
  Object.assign(where, {mail: turn || undefined, cell: cell && `${cell.state}-${cell.input}`, view, panel});
}

export const pick = choice => act(() => setChoice(choice));

export const stepThroughMail = offset => act(() => {
  if (!showsCode() || code.error) throw "That key chooses a mail while the code is shown.";
  const {turns} = code.sides[0], turn = turns[turns.indexOf(shownTurn()) + offset];
  if (!turn) throw `There is no ${offset > 0 ? "later" : "earlier"} mail.`;
  setChoice({turn: keyOf(turn)});
});

function drawDesign(side, shown, cell) {
  const article = articleOf(side), files = side.primer ? primerFiles() : filesOf(side.design, side.mistake);
  const turn = shown && side.turns.findLast(each => keyOf(each) === keyOf(shown));
  const hasWon = cell.input === "VOTE_REPLY" && turn?.state === "candidate" && (side.primer ? turn.after === "leader" : Boolean(turn.commit));
  if (picked().view === "change") drawListing(article.lastElementChild, changesOf(files));
  else drawListing(article.lastElementChild, (side.primer ? PRIMER_LISTINGS : LISTINGS)[side.design](files, cell, hasWon, turn), turn?.lines);
  const place = side.design === "per-state" ? `one column: the ${cell.state}'s loop` :
    cell.input ? `one row: “${TABLE[cell.input][0]}” in every state` : "one row at a time";
  update(article.querySelector("h3 small"), {}, picked().view === "change" ? "the mistake" :
    shown && !turn ? "its run had no such mail" : place);
}

function drawSharedRule(turn) {
  const listing = by("decision").querySelector(".listing");
  const excerptsOf = name => state.primer ? primerRuleOf(primerFiles(), name) : ruleOf(filesOf("rules", state.mistake), name);
  const isChanged = name => excerptsOf(name).some(excerpt => excerpt.rows.some(row => row.mark));
  const isChange = picked().view === "change", name = isChange ? Object.keys(DECISIONS).find(isChanged) : picked().view;
  by("reasons").hidden = isChange;
  drawDecision(name, turn, chosenServer().id, isChanged(name));
  drawListing(listing, excerptsOf(name), isChange ? [] : (state.primer ? turn : turn?.[name])?.lines);
  by("origin").replaceChildren(state.primer ? "shared by both flows" : "shared by both designs. See also");
  if (!state.primer) addPrimerLink(by("origin"), "the primer", CATALOG.primer.rule[name]);
}

function primerComparison() {
  const [own, twin] = code.sides;
  if (own.struck) return /^(rules|server)/.test(own.struck) ? "Both flows use this line." : `Only ${own.design === "dispatch" ? "the handler has" : "the loops have"} this line.`;
  if (code.sides.some(side => side.threads.syncTime)) return "Both flows get the same clients and faults. With slow syncs, their runs can differ.";
  if (!own.sent) return "Both flows run here, with the same seed.";
  return code.agree && !twin.failed ? `Both flows have sent the same ${own.sent} messages.` : "The two flows' runs now differ.";
}

function comparison() {
  if (state.primer) return primerComparison();
  const [own, twin] = code.sides, names = {"per-state": "The loops", "dispatch-mailbox": "The handler"};
  if (own.failed && twin.failed) return "Both designs fail" + (own.property === twin.property ? " in the same way." : ", in different ways.");
  if (own.failed || twin.failed) {
    const [failed, other] = own.failed ? [own, twin] : [twin, own];
    return `${names[failed.design]} failed in this run. ${names[other.design]} ` +
      (isGuided() && brokenProperty() ? "can fail too, in another run: see Lessons." : "did not.");
  }
  if (!own.sent) return "Both designs run here, with the same seed.";
  return code.agree ? `Both designs have sent the same ${own.sent} messages.` : "The two designs' runs now differ.";
}

function drawFooter(turn, isDesigns) {
  const {view, cell} = picked(), isAlike = code.agree && !code.sides.some(side => side.failed);
  by("ran-key").hidden = view === "source" || view === "mailbox" || view === "change" && !state.primer;
  update(by("agreement"), {class: state.struck || isAlike || code.sides[0].threads?.syncTime ? "" : "wrong"}, comparison());
  update(by("show-change"), {}, state.primer ? "The line" : "The mistake");
  for (const [name, isOffered, choice] of [["designs", !isDesigns || view === "change", {turn: keyOf(turn), cell}],
    ["source", state.primer], ["mailbox", state.primer], ["change", hasChange()]]) {
    by("show-" + name).hidden = !isOffered || view === name;
    by("show-" + name).onclick = () => pick(choice ?? {view: name});
  }
}

export function drawCode(reply) {
  code = reply;
  document.body.classList.toggle("no-code", Boolean(code.error));
  if (code.error) return;
  const [own] = code.sides, {view} = picked(), turn = shownTurn(), cell = shownCell(turn);
  const isShared = Boolean(DECISIONS[view]) || view === "change" && hasChangedRule();
  const isSource = state.primer && ["change", "source"].includes(view), isDesigns = !isShared && !isSource && view !== "mailbox";
  drawFooter(turn, isDesigns);
  by("decision").hidden = !isShared;
  by("source").hidden = !isSource;
  by("threads").hidden = view !== "mailbox";
  for (const side of code.sides) articleOf(side).hidden = !isDesigns;
  if (view === "mailbox") code.sides.forEach(drawThreads);
  const sides = code.sides.map(side => [side.design, side.mistake, side.primer, side.struck, side.turns, side.waiting]);
  if (!changed("code", chosenServer().id, picked(), cell, where.lesson?.place, where.file, sides)) return;
  fitTableToProgram();
  by("owner").textContent = `S${chosenServer().id}'s mail`;
  drawPile(own, turn);
  drawTable(cell, turn);
  if (isSource) drawPrimerSource(view === "source", own.turns);
  else if (isShared) drawSharedRule(turn);
  else if (isDesigns) code.sides.forEach(side => drawDesign(side, turn, cell));
}
