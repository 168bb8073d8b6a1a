// ---- Figure 2 of the Raft paper, paraphrased, under the tags that the source uses ----
/* exported RULES, UNTAGGED */
const RULES = {
  "All Servers 1": "Apply each committed entry to the state machine, in log order.",
  "All Servers 2": "A server that sees a newer term adopts it and becomes a follower.",
  "AppendEntries 1": "Refuse entries from an older term.",
  "AppendEntries 2-5": "Refuse unless the previous entry matches. Otherwise replace conflicting entries, append new ones and advance the commit index.",
  "RequestVote 1": "Refuse a candidate of an older term.",
  "RequestVote 2": "Grant one vote per term, and only to a candidate whose log is at least as up to date as this server's.",
  "Followers 1": "Reply to candidates and leaders.",
  "Followers 2": "Become a candidate after an election timeout in which no leader was heard and no vote was granted.",
  "Candidates 1": "Begin a new term, vote for yourself, restart the timer and ask the others for their votes.",
  "Candidates 2": "Lead once a majority has voted for you.",
  "Candidates 3": "Become a follower when a leader of this term sends AppendEntries.",
  "Candidates 4": "If the election times out, start another.",
  "Leaders 1": "Send heartbeats, so that no follower times out.",
  "Leaders 2": "Append a client's command to the log, and reply once it is applied.",
  "Leaders 3": "Send each follower the entries that it lacks. Record its progress, or retry from an earlier entry if it refuses.",
  "Leaders 4": "Commit an entry of the current term once a majority has stored it.",
};

// For branches without a tag, by label.
const UNTAGGED = {
  VOTE_REPLY: "A candidate counts the vote towards its majority (Candidates 2). The other states ignore it.",
  APPEND_REPLY: "Only a leader uses this reply.",
  "APPEND_REPLY / VOTE_REPLY": "A follower ignores replies to what it sent in an earlier state.",
  APPEND_ENTRIES: "A term has at most one leader, so only the other states accept this message.",
  COMMANDS: "Only a leader appends commands. A follower forwards them, and a candidate holds them.",
};
