// The three rules that both designs share, with the values that decided them.
import {add, by, update} from "./dom.js";

const ending = (term, index) => `term ${term}, index ${index}`;

// Why Raft has each condition.
const PURPOSES = {
  vote: "A server has one vote per term, so a term has at most one leader. It votes only for a log that is at least as up to date as its " +
    "own, so that leader has every committed entry.",
  oneVote: "A server has one vote per term, and a winner needs a majority. Any two majorities share a server, which cannot vote for both " +
    "candidates. So a term has at most one leader, even if that means that it has none.",
  upToDate: "A committed entry is on a majority, and a winner needs a majority. So some voter has that entry, and refuses a candidate " +
    "whose log is behind. The last term counts first: a long log can consist of old entries that were never committed.",
  match: "Each AppendEntries names the entry just before the new ones. If a follower has that index with that term, the two logs are " +
    "equal up to there, and stay equal when it appends.",
  noGap: "Servers run their commands in order, so a log must have no gap. A follower that lacks the entry before the new ones refuses, " +
    "and the leader lowers nextIndex until it reaches the end of that follower's log.",
  sameTerm: "The same index with another term is another leader's entry, which may hold another command. Appending after it would leave " +
    "two different histories. So the follower refuses, and the leader goes back to where the logs agree.",
  commit: "An entry that a majority has stored survives the loss of any minority. The leader counts copies only for entries of its own " +
    "term, because a server whose log ends in a newer term could still win, and overwrite an older entry (Figure 8).",
  majority: "Any two majorities share a server. So an entry that a majority has stored survives the loss of any minority, and every later " +
    "election has a voter that holds it. Only then may the client be told OK.",
  ownTerm: "Copies on a majority are not always enough, because voters compare the terms of last entries: a server whose log ends in a " +
    "newer term can still win, and overwrite the entry (Figure 8). Once an entry of the leader's own term is on a majority, no such " +
    "server can win.",
};

// Each returns {values, tests, verdict}. A value is [name, text], and a test is [passed, question, answer, purpose].
function explainVote(vote, self, {from}) {
  const isFree = !vote.votedFor || vote.votedFor === from, sameTerm = vote.candidateTerm === vote.ownTerm;
  const isUpToDate = sameTerm ? vote.candidateIndex >= vote.ownIndex : vote.candidateTerm > vote.ownTerm;
  const comparison = !sameTerm ? `Its last entry has ${isUpToDate ? "a newer" : "an older"} term than S${self}'s.` :
    `Both end in the same term, and S${from}'s log is ${isUpToDate ? "at least as long" : "shorter"}.`;
  return {
    values: [[`S${self} has voted for`, vote.votedFor ? "S" + vote.votedFor : "nobody"],
      [`S${from}'s log ends at`, ending(vote.candidateTerm, vote.candidateIndex)], [`S${self}'s log ends at`, ending(vote.ownTerm, vote.ownIndex)]],
    tests: [[isFree, `Is S${self}'s vote in this term still free?`, isFree ? "" : `It has voted for S${vote.votedFor}.`, PURPOSES.oneVote],
      [isUpToDate, `Is S${from}'s log at least as up to date as S${self}'s?`, (isUpToDate ? "" : `S${from}'s log is behind. `) + comparison,
        PURPOSES.upToDate]],
    verdict: vote.yes ? `S${self} votes for S${from}.` : `S${self} refuses S${from} its vote.`};
}

function explainCheck(check, self, {from}) {
  const hasIndex = check.prevIndex <= check.ownLast, isCompacted = hasIndex && !check.ownTerm;
  const sameTerm = [check.ownTerm === check.prevTerm, `Does that entry have term ${check.prevTerm}?`, `It has term ${check.ownTerm}.`,
    PURPOSES.sameTerm];
  return {
    values: [["prevLogIndex", check.prevIndex], ["prevLogTerm", check.prevTerm], ["new entries", check.entries], [`S${self}'s last index`, check.ownLast]],
    tests: [[hasIndex, `Does S${self} have an entry at index ${check.prevIndex}?`,
      isCompacted ? "It is committed, and in a snapshot." : hasIndex ? "" : `S${self}'s log is behind: it ends at ${check.ownLast}.`, PURPOSES.noGap],
    ...hasIndex && !isCompacted ? [sameTerm] : []],
    verdict: check.yes ? `S${self} accepts: its log matches S${from}'s through index ${check.prevIndex}.` :
      `S${self} refuses, and S${from} will try an earlier entry.`};
}

function explainCommit(commit, self) {
  const holders = commit.stored.filter(([, index]) => index >= commit.index).map(([id]) => "S" + id);
  const isNew = commit.index > commit.commitIndex;
  const ownTerm = [commit.term === commit.currentTerm, `Is entry ${commit.index} from S${self}'s own term?`,
    `The entry has term ${commit.term}, and S${self} leads term ${commit.currentTerm}.`, PURPOSES.ownTerm];
  return {
    values: commit.stored.map(([id, index]) => [`stored on S${id}`, index ? "1 to " + index : "unknown"]),
    tests: [[isNew, "Has a majority stored an entry that is not yet committed?",
      isNew ? `Entry ${commit.index} is on ${holders.join(", ")}: ${holders.length} of ${commit.stored.length}.` :
        `The commit index is ${commit.commitIndex}, and no majority is known to have more.`, PURPOSES.majority],
    ...isNew ? [ownTerm] : []],
    verdict: commit.yes ? `S${self} commits the log through entry ${commit.index}.` :
      isNew ? `Entry ${commit.index} is not committed.` : "Nothing new is committed."};
}

// `declined` is what the table says when the rule says no. `purpose` is shown unless one of the conditions has failed.
export const DECISIONS = {
  vote: {title: "The vote", explain: explainVote, declined: "refuse", purpose: PURPOSES.vote},
  check: {title: "The consistency check", explain: explainCheck, declined: "refuse", purpose: PURPOSES.match},
  commit: {title: "The commit rule", explain: explainCommit, declined: "wait", purpose: PURPOSES.commit},
};

// Whether Figure 2 forbids what the rule has allowed.
export const isMisjudged = (name, turn) => DECISIONS[name].explain(turn[name], 0, turn).tests.some(([passed]) => !passed);

// `isChanged`: a mistake is planted in this rule.
export function drawDecision(name, turn, self, isChanged) {
  const box = by("reasons"), decision = turn?.[name];
  update(by("decision").querySelector("h3 span"), {}, DECISIONS[name].title);
  update(by("purpose"), {}, DECISIONS[name].purpose);
  box.replaceChildren();
  if (!decision) {
    add(box, "p", {}, `S${self} has not applied this rule recently. Choose another server, or let time pass.`);
    return;
  }
  const {values, tests, verdict} = DECISIONS[name].explain(decision, self, turn), list = add(box, "dl");
  const failed = tests.find(([passed]) => !passed);
  if (failed && !box.hidden) update(by("purpose"), {}, failed[3]);
  for (const [term, text] of values) {
    const pair = add(list, "div");
    add(pair, "dt", {}, term);
    add(pair, "dd", {}, text);
  }
  for (const [passed, question, answer] of tests) {
    const line = add(box, "p", {class: passed ? "yes" : "no"}, question + " ");
    add(line, "b", {}, passed ? "Yes." : "No.");
    add(line, "small", {}, answer);
  }
  const isExpected = !failed === decision.yes;
  add(box, "p", {id: "verdict", class: isExpected ? "" : "wrong"}, verdict +
    (isExpected ? "" : isChanged ? " The correct rule would not." : " The reason lies outside Figure 2: ask Why."));
}
