// ---- the chosen server's mail, and the code that handles it in each of the two designs ----
/* global CATALOG, RULES, UNTAGGED, add, by, changed, chosen, ms, play, state, update */
/* exported DESIGN_NAMES, drawCode, showChanges, stepThroughMail */
const DESIGN_NAMES = {"per-state": "per-state loops", "dispatch-mailbox": "dispatch handler"};
const MAIL_NAMES = {vote: "RequestVote", "vote-reply": "Vote", "pre-vote": "Pre-vote", "pre-vote-reply": "Pre-vote",
  append: "AppendEntries", "append-reply": "Append", commands: "Command", timer: "Timer"};
const CHANGES = "the mistake", TOGETHER_NS = 3e6;
const TOKENS = /(\/\*|\*\/|"[^"]*"|->\w+|\b(?:if|else|for|do|while|switch|case|break|return)\b)/;
let code = null; // the latest reply to /code. Its first side is the run on screen.
let picked = {}; // the turn and the branch that the user has clicked, until new mail arrives

const keyOf = turn => turn ? `${turn.at} ${turn.from} ${turn.words}` : "";
const isInput = branch => /^[A-Z]/.test(branch.label);
const fileName = file => file.path.split("/").pop();

// Of mail that arrived together, the one that changed the state matters most.
function shownTurn() {
  const {turns} = code.sides[0];
  return turns.find(turn => keyOf(turn) === picked.turn) ||
    turns.findLast(turn => turns.at(-1).at - turn.at <= TOGETHER_NS && turn.state !== turns.at(-1).state) || turns.at(-1);
}

function pick(choice) {
  play(false);
  picked = choice;
  drawCode(code);
}

function showChanges() {
  pick({label: CHANGES});
}

function stepThroughMail(offset) {
  if (code.error) return;
  const {turns} = code.sides[0], turn = turns[turns.indexOf(shownTurn()) + offset];
  if (turn) pick({turn: keyOf(turn)});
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

function drawPile({waiting, turns}) {
  const hadFocus = by("pile").querySelector(":focus-visible");
  by("pile").replaceChildren();
  if (waiting.length) add(by("pile"), "small", {}, "waiting");
  for (const mail of [...waiting].reverse()) addMail(mail, "span");
  add(by("pile"), "small", {}, turns.length ? "handled, newest first" : "none handled yet");
  for (const turn of [...turns].reverse()) {
    const card = update(addMail(turn, "button"), {"aria-pressed": turn === shownTurn()});
    card.onclick = () => pick({turn: keyOf(turn)});
    if (turn !== shownTurn()) continue;
    if (hadFocus) card.focus();
    by("pile").scrollLeft = waiting.length && !picked.turn ? 0 : card.offsetLeft + card.offsetWidth - by("pile").clientWidth;
  }
}

// In the order in which they ran.
function branchesTaken(files, turn) {
  const taken = new Map();
  for (const [position, line] of turn ? turn.lines : []) {
    const file = files[position], branch = file.branches.find(each => each.trigger <= line && line <= each.last);
    if (branch && !(branch.label === "EXTENSION" && turn.words === "timer")) taken.set(branch, {...branch, file});
  }
  return [...taken.values()];
}

// A change of state is more interesting than what precedes it. A follower's new term is less so than its reply.
function mainBranch(branches, turn) {
  const inputs = branches.filter(isInput);
  return branches.find(branch => ["to leader", "to candidate"].includes(branch.label)) ||
    (turn.state === "follower" ? inputs.at(-1) : inputs[0]) || branches[0];
}

function buildListing(listing, file) {
  let number = 0, inComment = false;
  listing.replaceChildren();
  for (const row of file.rows) {
    const line = add(listing, {"+": "ins", "-": "del", " ": "div"}[row[0]], {"data-line": row[0] === "-" ? "" : ++number});
    const text = row.slice(1).trimStart(), depth = Math.min(12, (row.length - 1 - text.length) / 2);
    const body = add(line, "code", {style: `--depth: ${depth}ch`, title: text});
    for (const [index, token] of text.split(TOKENS).entries()) {
      if (token === "/*") inComment = true;
      const kind = inComment ? "comment" : index % 2 === 0 ? "" : {'"': "string", "-": "member"}[token[0]] || "keyword";
      if (token) add(body, "span", {class: kind}, token);
      if (token === "*/") inComment = false;
    }
  }
}

function markListing(listing, ran, branch) {
  for (const line of listing.children) {
    const number = +line.dataset.line;
    line.classList.toggle("ran", ran.includes(number));
    line.classList.toggle("branch", number >= branch.first && number <= branch.last);
  }
  const marked = [...listing.querySelectorAll(branch.label === CHANGES ? "ins, del" : ".branch")];
  const fallback = [...listing.children].find(line => line.textContent.startsWith("switch")) || listing.firstChild;
  const top = (marked[0] || fallback).offsetTop, last = marked.at(-1) || listing.lastChild;
  listing.scrollTop = top - Math.max(16, (listing.clientHeight - (last.offsetTop + last.offsetHeight - top)) / 2);
}

function drawPath(path, design, branches, shown) {
  const hadFocus = path.querySelector(":focus-visible");
  path.replaceChildren();
  branches.forEach((branch, index) => {
    const button = add(path, "button", {"aria-pressed": branch === shown, title: branch.file.path,
      class: branch.label === CHANGES ? "wrong" : ""}, branch.label);
    button.onclick = () => pick({turn: picked.turn, label: branch.label, design, index});
    if (hadFocus && branch === shown) button.focus();
  });
}

// Returns the branch whose rule applies.
function drawSide(side) {
  const part = name => by(side.design).querySelector("." + name), versions = CATALOG.code[side.design];
  const files = versions[""].map((file, position) => versions[side.mistake][position] || file);
  const turn = side.turns.findLast(each => keyOf(each) === keyOf(shownTurn())), branches = branchesTaken(files, turn);
  const usual = turn && mainBranch(branches, turn) || {file: files.find(file => /follower|handler/.test(file.path))};
  if (side.mistake) branches.push({label: CHANGES, file: versions[side.mistake].find(Boolean)});
  const shown = picked.design === side.design && branches[picked.index] ||
    branches.find(branch => branch.label === picked.label) || usual;
  update(part("file"), {title: shown.file.path}, fileName(shown.file));
  drawPath(part("path"), side.design, branches, shown);
  if (!turn && shownTurn()) add(part("path"), "small", {}, "This design's run had no such mail at that time.");
  if (changed(side.design, shown.file.path, side.mistake)) buildListing(part("listing"), shown.file);
  const ran = turn ? turn.lines.filter(([position]) => files[position] === shown.file).map(([, line]) => line) : [];
  markListing(part("listing"), ran, shown);
  return shown.label === CHANGES ? usual : shown;
}

function drawRule(branch) {
  const rule = by("rule");
  rule.replaceChildren();
  if (!branch) {
    add(rule, "small", {}, "When mail arrives, the branch that handles it is shaded. A dot marks each line that ran.");
    return;
  }
  for (const tag of branch.rules) {
    add(rule, "b", {}, "Figure 2 · " + tag);
    rule.append(` ${RULES[tag] || ""} `);
  }
  if (!branch.rules.length) rule.append(UNTAGGED[branch.label] || "An extension: Figure 2 has no rule for this.");
}

function drawCode(reply) {
  code = reply;
  by("code").classList.toggle("absent", Boolean(code.error));
  if (code.error) return;
  const [own, twin] = code.sides;
  const verdict = own.failed ? (twin.failed ? "Both designs failed" : "The other design has not failed") :
    code.agree ? `✓ Both sent the same ${own.sent} messages` : "≠ The two runs now differ";
  update(by("agreement"), {class: code.agree && !own.failed ? "" : "wrong"}, verdict);
  if (changed("newest mail", chosen, state.runs, keyOf(own.turns.at(-1)))) picked = {};
  if (!changed("code", chosen, picked, code.sides.map(side => [side.design, side.mistake, side.turns, side.waiting]))) return;
  by("owner").textContent = `S${chosen}'s mail`;
  drawPile(own);
  // The loops come first, because their tags are specific to the state.
  const shown = Object.keys(DESIGN_NAMES).map(design => drawSide(code.sides.find(side => side.design === design)));
  const tagged = shown.filter(branch => branch.rules);
  drawRule(tagged.find(branch => branch.label === picked.label) || tagged[0]);
}
