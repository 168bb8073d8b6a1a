// ---- the chosen server's mail, and the table of inputs against states ----
/* global CATALOG, DECISIONS, STATES, TABLE, add, by, ms, pick, simulator, update */
/* exported addPrimerLink, cellsOf, drawPile, drawTable, keyOf, wireTable */
const MAIL_NAMES = {vote: "RequestVote", "vote-reply": "Vote", "pre-vote": "Pre-vote", "pre-vote-reply": "Pre-vote",
  append: "AppendEntries", "append-reply": "Append", commands: "Command", timer: "Timeout"};

const keyOf = turn => turn ? `${turn.at} ${turn.from} ${turn.words}` : "";
const entryOf = ({state, input}) => TABLE[input][1 + STATES.indexOf(state)];

// In the order in which they ran. Extensions of Raft have no cell.
const cellsOf = turn => !turn ? [] : turn.words === "timer" ? [{state: turn.state, input: "TIMEOUT"}] :
  turn.cells.filter(cell => TABLE[cell.input]);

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
function drawPile({waiting, turns}, shown) {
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
function addPrimerLink(parent, name, place) {
  if (!place) return;
  parent.append(" ");
  if (simulator) add(parent, "a", {href: place.address, target: "primer", title: place.text}, name);
  else add(parent, "span", {}, place.text);
}

function drawCellNote(cell, hasMail) {
  const note = by("rule");
  note.replaceChildren();
  if (!cell.input) {
    note.append(hasMail ? "This mail belongs to an extension, which Figure 2 does not cover." :
      "Each cell says what a server does with one input in one state. The running cell lights up.");
    return;
  }
  const [, rule, explanation] = entryOf(cell);
  note.append(explanation);
  const sources = add(note, "small", {}, (rule ? `Figure 2: ${rule}. ` : "") + "In the primer:");
  addPrimerLink(sources, "loop", CATALOG.primer.loop[cell.state][cell.input]);
  sources.append(",");
  addPrimerLink(sources, "handler", CATALOG.primer.handler[cell.input]);
}

function drawTable(cell, turn) {
  const ran = cellsOf(turn);
  for (const box of by("cells").querySelectorAll("th, td")) {
    const {state, input} = box.dataset, inColumn = state === cell.state, inRow = Boolean(input) && input === cell.input;
    const hasRun = ran.some(each => each.state === state && each.input === input);
    update(box, {class: [inColumn && "column", inRow && "across", hasRun && "ran"].filter(Boolean).join(" ")});
    if (state && input) update(box.firstChild, {"aria-pressed": inColumn && inRow});
  }
  drawCellNote(cell, Boolean(turn));
}

function wireTable() {
  const head = add(by("cells"), "tr");
  add(head, "th");
  for (const state of STATES) add(head, "th", {"data-state": state, scope: "col"}, state);
  for (const [input, [title]] of Object.entries(TABLE)) {
    const row = add(by("cells"), "tr");
    add(row, "th", {"data-input": input, scope: "row"}, title);
    for (const state of STATES) {
      const cell = {state, input}, [summary, , , decision] = entryOf(cell);
      const box = add(row, "td", {"data-state": state, "data-input": input});
      add(box, "button", {id: `${state}-${input}`}, summary).onclick = () => pick({cell});
      if (!decision) continue;
      add(box, "button", {id: "open-" + decision, class: "opener", title: DECISIONS[decision].title}, "rule")
        .onclick = () => pick({cell, view: decision});
    }
  }
}
