// Folded listings: which statements of a file to show, and how to draw them.
import {CATALOG} from "./catalog.js";
import {add} from "./dom.js";
import {offerStrike} from "./primer_code.js";
import {STATES} from "./rules.js";

const TOKENS = /("[^"]*"|\b(?:RAFT_)?(?:FOLLOWER|CANDIDATE|LEADER)\b|\b(?:if|else|for|do|while|switch|case|break|return)\b)/;

// `part` is a design, or "rules".
export function filesOf(part, mistake) {
  const versions = CATALOG.code[part];
  return versions[""].map((file, position) => versions[mistake]?.[position] || file);
}

// The statements that are unfolded in one file. Lit ones are shaded, and some have a label.
export class Excerpt {
  constructor(files, name) {
    this.position = files.findIndex(file => file.path.endsWith("/" + name));
    Object.assign(this, files[this.position], {name, shown: new Set(), lit: new Set(), labels: new Map()});
  }

  parentOf(row) { return this.rows[row.parent]; }
  isInside(row, outer) { return Boolean(row) && (row === outer || this.isInside(this.parentOf(row), outer)); }

  // The statements that match, within the first one that matches `scope`.
  find(scope, pattern) {
    const outer = this.rows.find(row => scope.test(row.text));
    return this.rows.filter(row => pattern.test(row.text) && this.isInside(row, outer));
  }

  // Also shows what encloses the statement, and the `if` of an `else`.
  reveal(row) {
    if (!row || this.shown.has(row)) return;
    this.shown.add(row);
    this.reveal(this.parentOf(row));
    if (row.text.startsWith("else")) this.reveal(this.rows.slice(0, this.rows.indexOf(row)).findLast(each => each.parent === row.parent));
  }

  unfold(outer) {
    const rows = this.rows.filter(row => this.isInside(row, outer));
    rows.forEach(row => this.reveal(row));
    return rows;
  }

  light(scope, pattern) {
    this.find(scope, pattern).flatMap(row => this.unfold(row)).forEach(row => this.lit.add(row));
    return this;
  }

  label(scope, pattern, text) {
    const row = this.find(scope, pattern).at(-1);
    this.reveal(row);
    this.labels.set(row, text);
  }
}

const caseOf = input => new RegExp(`^case .*INPUT_${input}:`);

// A state's loop, with the branch for one input. `hasWon`: the input made a candidate the leader.
export function loopOf(files, {state, input}, hasWon) {
  const loop = new Excerpt(files, state + ".c"), scope = /struct next_state (follower_run|candidate_try|leader_serve)\(/;
  const timeout = state === "leader" ? /^if \(!replicate_and_commit/ : /elections_time_is_up/;
  loop.label(scope, /round_collect/, "wait");
  loop.label(scope, /^switch/, "mail");
  if (state !== "leader") loop.label(scope, /server_flush/, "persist, reply");
  loop.label(scope, timeout, state === "leader" ? "timeout: send, persist, commit" : "timeout");
  if (state !== "leader") loop.unfold(loop.find(scope, timeout)[0]);
  if (hasWon) loop.light(scope, /election_is_won/);
  if (input !== "TIMEOUT") return [input ? loop.light(scope, caseOf(input)) : loop];
  return [loop.light(scope, timeout), new Excerpt(files, loop.name).light(/^static bool replicate_and_commit/, /^lead_replicate/)];
}

// The dispatch design's code for one input, in all states.
export function handlerOf(files, {state, input}, hasWon) {
  const handler = new Excerpt(files, "handler.c"), scope = /^void dispatch_handle/;
  if (input === "TIMEOUT" && state === "leader")
    return [new Excerpt(files, "flush.c").light(/^static void stage/, /state != RAFT_LEADER|^lead_replicate/)];
  if (input === "TIMEOUT")
    return [new Excerpt(files, "timers.c").light(/^void dispatch_timers/, new RegExp("^case RAFT_" + state.toUpperCase()))];
  handler.reveal(handler.find(scope, /^switch/)[0]);
  if (input) handler.light(scope, input === "NEWER_TERM" ? /== INPUT_NEWER_TERM/ : caseOf(input));
  if (input === "APPEND_ENTRIES")
    return [handler, new Excerpt(files, "handler.c").light(/^static void take_from_leader/, /state ==|append_entries|deadline_ns/)];
  return hasWon ? [handler, new Excerpt(files, "transitions.c").light(/^bool dispatch_count_votes/, /election_is_won/)] : [handler];
}

export function ruleOf(files, decision) {
  if (decision === "commit") return [new Excerpt(files, "commit.c").light(/commit_advance/, /^(u64 index|if \(index|raft->commit_index|return)/)];
  if (decision === "check") return [new Excerpt(files, "append.c").light(/prev_matches/, /^(if \(prev.index <|reply->result|return)/)];
  return [new Excerpt(files, "election.c").light(/election_answer_vote/, /^if \(raft->voted_for !=|is_up_to_date|granted = /),
    new Excerpt(files, "election.c").light(/^static bool is_up_to_date/, /^return/), new Excerpt(files, "entry.c").light(/entry_id_is_up_to_date/, /^return/)];
}

// The statements that a mistake changes, with their neighbours.
export function changesOf(files) {
  return files.filter(file => file.rows.some(row => row.mark)).map(file => {
    const excerpt = new Excerpt(files, file.path.split("/").pop());
    file.rows.forEach((row, at) => {
      if (row.mark) file.rows.slice(at - 1, at + 2).filter(each => each.mark || each.parent === row.parent).forEach(each => excerpt.reveal(each));
    });
    return excerpt;
  });
}

// An ellipsis stands for a function's parameters, or for a folded body.
function shownText(excerpt, row) {
  if (row.parent === undefined) return row.text.replace(/\(.*\) {$/, "(…) {");
  const body = excerpt.rows.filter(each => excerpt.parentOf(each) === row);
  return body.length && !row.text.endsWith("{") && !body.some(each => excerpt.shown.has(each)) ? row.text + " …" : row.text;
}

function drawStatement(listing, excerpt, row, ran) {
  const classes = [excerpt.lit.has(row) && "lit", ran.includes(row.line) && "ran", /^(for|while|do) /.test(row.text) && "loop"];
  const line = add(listing, {"+": "ins", "-": "del"}[row.mark] || "div",
    {class: classes.filter(Boolean).join(" "), "data-line": row.line || "", style: `--depth: ${row.depth}`});
  const body = add(line, "code");
  if (row.parent === undefined) add(body, "small", {class: "file"}, excerpt.name);
  if (excerpt.labels.has(row)) add(body, "b", {class: "label"}, excerpt.labels.get(row));
  for (const [index, token] of shownText(excerpt, row).split(TOKENS).entries()) {
    const state = STATES.find(name => token.replace("RAFT_", "") === name.toUpperCase());
    add(body, "span", {class: index % 2 === 0 ? "" : state ? "state " + state : token[0] === '"' ? "string" : "keyword"}, token);
  }
  if (row.comment && excerpt.lit.has(row)) add(body, "span", {class: "comment"}, " " + row.comment);
  offerStrike(line, excerpt, row.line);
}

// Adjacent folded cases share one row, and so do adjacent closing braces.
function addToSharedRow(listing, kind, depth) {
  const line = listing.lastChild.className === kind ? listing.lastChild : add(listing, "div", {class: kind});
  line.count = (line.count || 0) + 1;
  line.replaceChildren();
  add(line, "code", {style: `--depth: ${depth}`},
    kind === "brace" ? "} ".repeat(line.count) : `⋯ ${line.count} other ${line.count > 1 ? "cases" : "case"}`);
}

// `lines` lists [file, line] for each statement that ran.
export function drawListing(listing, excerpts, lines = []) {
  listing.replaceChildren();
  for (const excerpt of excerpts) {
    const ran = lines.filter(([file]) => file === excerpt.position).map(([, line]) => line);
    for (const row of excerpt.rows) {
      const isInView = excerpt.shown.has(excerpt.parentOf(row));
      if (isInView && row.text === "}" && !row.mark && !excerpt.lit.has(row)) addToSharedRow(listing, "brace", row.depth);
      else if (excerpt.shown.has(row) || isInView && (row.mark || row.text.startsWith("}"))) drawStatement(listing, excerpt, row, ran);
      else if (isInView && row.text.startsWith("case ")) addToSharedRow(listing, "fold", row.depth);
    }
  }
}
