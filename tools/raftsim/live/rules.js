// ---- Figure 2 of the Raft paper as a table of inputs against states ----
/* exported STATES, TABLE */
const STATES = ["follower", "candidate", "leader"];

// For each input: its title, then a cell for each state. A cell is [summary, rule of Figure 2, explanation, decision].
const TABLE = {
  NEWER_TERM: ["A newer term",
    ["adopt it", "All Servers 2", "Adopt the newer term, then handle the message in that term."],
    ["step down", "All Servers 2", "Adopt the newer term, and handle the message as a follower."],
    ["step down", "All Servers 2", "Adopt the newer term, and handle the message as a follower."]],
  STALE_TERM: ["An older term",
    ...STATES.map(() => ["refuse", "AppendEntries 1, RequestVote 1", "Refuse a request from an older term."])],
  REQUEST_VOTE: ["RequestVote",
    ["vote", "RequestVote 2", "Grant one vote per term, and only to a candidate whose log is up to date.", "vote"],
    ["refuse", "RequestVote 2", "A candidate has already voted for itself."],
    ["refuse", "RequestVote 2", "A leader has already voted for itself."]],
  VOTE_REPLY: ["A vote",
    ["ignore", "", "The election is over, so the vote no longer matters."],
    ["count", "Candidates 2", "Count the vote, and lead once a majority has said yes."],
    ["ignore", "", "The election is already won."]],
  APPEND_ENTRIES: ["AppendEntries",
    ["store", "AppendEntries 2-5", "Store the entries if the one before them matches, and restart the timer.", "check"],
    ["step down", "Candidates 3", "Another server has won. Handle its message as a follower."],
    ["impossible", "", "A term has at most one leader."]],
  APPEND_REPLY: ["Append reply",
    ["ignore", "", "This is a late reply to an earlier state."],
    ["ignore", "", "This is a late reply to an earlier state."],
    ["commit", "Leaders 3, 4", "Record the follower's progress, or retry from an earlier entry. Then try to commit.", "commit"]],
  COMMANDS: ["A command",
    ["forward", "", "Only a leader appends commands, so pass this one on."],
    ["hold", "", "Keep the command until there is a leader."],
    ["append", "Leaders 2", "Append the command to the log, and reply once it is applied."]],
  TIMEOUT: ["Timeout",
    ["campaign", "Followers 2", "No leader was heard, so begin a new term and ask for votes."],
    ["try again", "Candidates 4", "Nobody has won in time, so begin another election."],
    ["heartbeat", "Leaders 1", "Send AppendEntries, even an empty one, so that no follower times out."]],
};
