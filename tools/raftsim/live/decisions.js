// ---- the three rules that both designs share, with the values that decided them ----
/* global add, by, update */
/* exported DECISIONS, drawDecision */
const ending = (term, index) => `term ${term}, index ${index}`;

// Each returns {values, tests, verdict}. A value is [name, text], and a test is [passed, question, answer].
function explainVote(vote, self, {from}) {
  const isFree = !vote.votedFor || vote.votedFor === from, sameTerm = vote.candidateTerm === vote.ownTerm;
  const isUpToDate = sameTerm ? vote.candidateIndex >= vote.ownIndex : vote.candidateTerm > vote.ownTerm;
  const comparison = !sameTerm ? `Its last entry has ${isUpToDate ? "a newer" : "an older"} term than S${self}'s.` :
    `Both end in the same term, and S${from}'s log is ${isUpToDate ? "at least as long" : "shorter"}.`;
  return {
    values: [[`S${self} has voted for`, vote.votedFor ? "S" + vote.votedFor : "nobody"],
      [`S${from}'s log ends at`, ending(vote.candidateTerm, vote.candidateIndex)], [`S${self}'s log ends at`, ending(vote.ownTerm, vote.ownIndex)]],
    tests: [[isFree, `Is S${self}'s vote in this term still free?`, isFree ? "" : `It has voted for S${vote.votedFor}.`],
      [isUpToDate, `Is S${from}'s log at least as up to date as S${self}'s?`, (isUpToDate ? "" : `S${from}'s log is behind. `) + comparison]],
    verdict: vote.yes ? `S${self} votes for S${from}.` : `S${self} refuses S${from} its vote.`};
}

function explainCheck(check, self, {from}) {
  const hasIndex = check.prevIndex <= check.ownLast, isCompacted = hasIndex && !check.ownTerm;
  const sameTerm = [check.ownTerm === check.prevTerm, `Does that entry have term ${check.prevTerm}?`, `It has term ${check.ownTerm}.`];
  return {
    values: [["prevLogIndex", check.prevIndex], ["prevLogTerm", check.prevTerm], ["new entries", check.entries], [`S${self}'s last index`, check.ownLast]],
    tests: [[hasIndex, `Does S${self} have an entry at index ${check.prevIndex}?`,
      isCompacted ? "It is committed, and in a snapshot." : hasIndex ? "" : `S${self}'s log is behind: it ends at ${check.ownLast}.`],
    ...hasIndex && !isCompacted ? [sameTerm] : []],
    verdict: check.yes ? `S${self} accepts: its log matches S${from}'s through index ${check.prevIndex}.` :
      `S${self} refuses, and S${from} will try an earlier entry.`};
}

function explainCommit(commit, self) {
  const holders = commit.stored.filter(([, index]) => index >= commit.index).map(([id]) => "S" + id);
  const isNew = commit.index > commit.commitIndex;
  const ownTerm = [commit.term === commit.currentTerm, `Is entry ${commit.index} from S${self}'s own term?`,
    `The entry has term ${commit.term}, and S${self} leads term ${commit.currentTerm}.`];
  return {
    values: commit.stored.map(([id, index]) => [`stored on S${id}`, index ? "1 to " + index : "unknown"]),
    tests: [[isNew, "Has a majority stored an entry that is not yet committed?",
      isNew ? `Entry ${commit.index} is on ${holders.join(", ")}: ${holders.length} of ${commit.stored.length}.` :
        `The commit index is ${commit.commitIndex}, and no majority is known to have more.`], ...isNew ? [ownTerm] : []],
    verdict: commit.yes ? `S${self} commits the log through entry ${commit.index}.` :
      isNew ? `Entry ${commit.index} is not committed.` : "Nothing new is committed."};
}

const DECISIONS = {
  vote: {title: "The vote", explain: explainVote,
    purpose: "A committed entry is on a majority, and a winner needs a majority. So some voter has that entry, and refuses a candidate " +
      "whose log is behind. The last term counts first: a long log can consist of old entries that were never committed."},
  check: {title: "The consistency check", explain: explainCheck,
    purpose: "Each AppendEntries names the entry just before the new ones. If a follower has that index with that term, the two logs are " +
      "equal up to there. If not, the leader lowers nextIndex and tries again."},
  commit: {title: "The commit rule", explain: explainCommit,
    purpose: "An entry is safe once no server that lacks it can win an election. Copies on a majority are not always enough, because voters " +
      "compare the terms of last entries: a server whose log ends in a newer term can still win, and overwrite the entry (Figure 8). " +
      "Once an entry of the leader's own term is on a majority, no such server can win. That entry and all before it are then committed."},
};

// `isChanged`: a mistake is planted in this rule.
function drawDecision(name, turn, self, isChanged) {
  const box = by("reasons"), decision = turn?.[name];
  update(by("decision").querySelector("h3 span"), {}, DECISIONS[name].title);
  update(by("purpose"), {}, DECISIONS[name].purpose);
  box.replaceChildren();
  if (!decision) {
    add(box, "p", {}, `S${self} has not applied this rule recently. Choose another server, or let time pass.`);
    return;
  }
  const {values, tests, verdict} = DECISIONS[name].explain(decision, self, turn), list = add(box, "dl");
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
  const isExpected = tests.every(([passed]) => passed) === decision.yes;
  add(box, "p", {id: "verdict", class: isExpected ? "" : "wrong"}, verdict +
    (isExpected ? "" : isChanged ? " The correct rule would not." : " The reason lies outside Figure 2: ask Why."));
}
