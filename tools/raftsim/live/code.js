// ---- the code that handles the chosen server's mail in each design, or the rule that both call ----
/* global CATALOG, DECISIONS, PRIMER_LISTINGS, STATES, TABLE, addPrimerLink, brokenProperty, by, cellsOf, changed, changesOf, chosen,
   drawDecision, drawListing, drawPile, drawPrimerSource, drawTable, filesOf, fitTableToProgram, handlerOf, isGuided, keyOf,
   lesson, loopOf, play, primerFiles, primerRuleOf, ruleOf, state, update */
/* exported drawCode, pick, showView, stepThroughMail */
const TOGETHER_NS = 3e6;
const LISTINGS = {"per-state": loopOf, "dispatch-mailbox": handlerOf};
let code = null; // the latest reply to /code. Its first side is the run on screen.
// A "turn" or a "cell" lasts until new mail arrives. A "view" is a decision, an input, "change" or "source", and stays.
let picked = {};

const isCell = (one, other) => one.state === other.state && one.input === other.input;
const articleOf = side => by(side.design === "per-state" ? side.design : "dispatch-mailbox");
const hasChange = () => Boolean(state.mistake || state.struck || lesson?.place);
const hasChangedRule = () => Boolean(state.mistake && CATALOG.code.rules[state.mistake]);

function fitsChoice(turn) {
  const {cell, view} = picked, cells = cellsOf(turn);
  if (view === "commit") return turn.commit && (turn.commit.yes || cells.some(each => each.input === "APPEND_REPLY"));
  if (DECISIONS[view]) return turn[view];
  return cell ? cells.some(each => isCell(each, cell)) : !TABLE[view] || cells.some(each => each.input === view);
}

// Of mail that arrived together, the one that changed the state or committed an entry matters most.
function shownTurn() {
  const {turns} = code.sides[0], fitting = turns.filter(fitsChoice), last = fitting.at(-1);
  return turns.find(turn => keyOf(turn) === picked.turn) ||
    fitting.findLast(turn => last.at - turn.at <= TOGETHER_NS && (turn.state !== last.state || turn.commit?.yes)) || last;
}

// A follower's new term is less interesting than its reply. In the other states, it is the main event.
function shownCell(turn) {
  const cells = cellsOf(turn), now = state.servers.find(server => server.id === chosen)?.state;
  return picked.cell || cells.find(cell => cell.input === picked.view) ||
    (turn?.state === "follower" || DECISIONS[picked.view] ? cells.at(-1) : cells[0]) ||
    {state: [turn?.state, now].find(each => STATES.includes(each)) || "follower", input: TABLE[picked.view] && picked.view};
}

function pick(choice) {
  play(false);
  picked = choice;
  drawCode(code);
}

function showView(view) {
  picked = {view};
}

function stepThroughMail(offset) {
  if (!code || code.error) return;
  const {turns} = code.sides[0], turn = turns[turns.indexOf(shownTurn()) + offset];
  if (turn) pick({turn: keyOf(turn)});
}

function drawDesign(side, shown, cell) {
  const article = articleOf(side), files = side.primer ? primerFiles() : filesOf(side.design, side.mistake);
  const turn = shown && side.turns.findLast(each => keyOf(each) === keyOf(shown));
  const hasWon = cell.input === "VOTE_REPLY" && turn?.state === "candidate" && (side.primer ? turn.after === "leader" : Boolean(turn.commit));
  if (picked.view === "change") drawListing(article.lastElementChild, changesOf(files));
  else drawListing(article.lastElementChild, (side.primer ? PRIMER_LISTINGS : LISTINGS)[side.design](files, cell, hasWon), turn?.lines);
  const place = side.design === "per-state" ? `one column: the ${cell.state}'s loop` :
    cell.input ? `one row: “${TABLE[cell.input][0]}” in every state` : "one row at a time";
  update(article.querySelector("h3 small"), {}, picked.view === "change" ? "the mistake" :
    shown && !turn ? "its run had no such mail" : place);
}

function drawSharedRule(turn) {
  const listing = by("decision").querySelector(".listing");
  const excerptsOf = name => state.primer ? primerRuleOf(primerFiles(), name) : ruleOf(filesOf("rules", state.mistake), name);
  const isChanged = name => excerptsOf(name).some(excerpt => excerpt.rows.some(row => row.mark));
  const isChange = picked.view === "change", name = isChange ? Object.keys(DECISIONS).find(isChanged) : picked.view;
  by("reasons").hidden = isChange;
  drawDecision(name, turn, chosen, isChanged(name));
  drawListing(listing, excerptsOf(name), isChange ? [] : (state.primer ? turn : turn?.[name])?.lines);
  by("origin").replaceChildren(state.primer ? "shared by both flows" : "shared by both designs. See also");
  if (!state.primer) addPrimerLink(by("origin"), "the primer", CATALOG.primer.rule[name]);
}

function primerComparison() {
  const [own, twin] = code.sides;
  if (own.struck) return /^(rules|server)/.test(own.struck) ? "Both flows use this line." : `Only ${own.design === "dispatch" ? "the handler has" : "the loops have"} this line.`;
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

function drawCode(reply) {
  code = reply;
  document.body.classList.toggle("no-code", Boolean(code.error));
  if (code.error) return;
  const [own] = code.sides;
  by("ran-key").hidden = picked.view === "source" || picked.view === "change" && !state.primer;
  update(by("agreement"), {class: state.struck || code.agree && !code.sides.some(side => side.failed) ? "" : "wrong"}, comparison());
  if (changed("newest mail", chosen, state.runs, keyOf(own.turns.at(-1)))) picked = {view: picked.view};
  if (!hasChange() && picked.view === "change" || !state.primer && picked.view === "source") picked = {};
  if (!changed("code", chosen, picked, lesson?.place, code.sides.map(side => [side.design, side.mistake, side.primer, side.struck, side.turns, side.waiting]))) return;
  const turn = shownTurn(), cell = shownCell(turn);
  const isShared = Boolean(DECISIONS[picked.view]) || picked.view === "change" && hasChangedRule();
  const isSource = state.primer && ["change", "source"].includes(picked.view);
  fitTableToProgram();
  by("owner").textContent = `S${chosen}'s mail`;
  drawPile(own, turn);
  drawTable(cell, turn);
  by("decision").hidden = !isShared;
  by("show-designs").hidden = !isShared && !isSource && picked.view !== "change";
  by("show-designs").onclick = () => pick({turn: keyOf(turn), cell: picked.cell});
  by("show-source").hidden = !state.primer || picked.view === "source";
  by("show-source").onclick = () => pick({view: "source"});
  update(by("show-change"), {}, state.primer ? "The line" : "The mistake").hidden = !hasChange() || picked.view === "change";
  by("show-change").onclick = () => pick({view: "change"});
  for (const side of code.sides) articleOf(side).hidden = isShared || isSource;
  by("source").hidden = !isSource;
  if (isSource) drawPrimerSource(picked.view === "source", own.turns);
  else if (isShared) drawSharedRule(turn);
  else code.sides.forEach(side => drawDesign(side, turn, cell));
}
