// What a user would notice in a state of the simulator. Asterisks enclose the main words. It needs no browser.
export const wordsOf = command => [...command.matchAll(/"(.*?)"(?= |$)|\S+/g)].map(word => word[1] ?? word[0]);
export const isServed = (state, call) => call.returns <= state.now && ["ok", "nil"].includes(call.kind);
export const anomalyOf = state => lostWrite(state) || differentValues(state);

// A read that began after a write was acknowledged, and returned a value that no later or concurrent write explains.
function lostWrite(state) {
  const calls = (state.calls ?? []).map(call => {
    const [verb, key, value] = wordsOf(call.command);
    return {...call, verb, key, value};
  });
  for (const read of calls.filter(call => call.verb === "get" && isServed(state, call)).reverse()) {
    const writes = calls.filter(call => call.key === read.key && call.verb !== "get");
    const explains = write => write.verb !== "set" || read.kind === "ok" && write.value === read.reply;
    const lost = writes.findLast(write => write.verb === "set" && write.kind === "ok" && write.returns <= read.sent &&
      !writes.some(other => explains(other) && !(other.kind === "ok" && other.returns <= write.sent)));
    if (lost) return `*An acknowledged write has vanished:* “${lost.command}” got OK, but a later read ` +
      (read.kind === "nil" ? "finds nothing." : `returns “${read.reply}”.`);
  }
  return "";
}

// A server that merely lags has applied a prefix of the other's log.
function hasForked(state, one, other) {
  const isKnown = index => index > Math.max(one.snapshot ?? 0, other.snapshot ?? 0) && index <= Math.min(one.applied, other.applied);
  return one.applied === other.applied ||
    one.log.some((term, at) => isKnown(state.first + at) && (term !== other.log[at] || one.commands[at] !== other.commands[at]));
}

function differentValues(state) {
  const running = state.servers.filter(server => server.values);
  for (const one of running)
    for (const other of running.filter(each => each.id > one.id && hasForked(state, one, each)))
      for (const {key, value} of one.values) {
        const theirs = other.values.find(pair => pair.key === key)?.value;
        if (theirs !== undefined && theirs !== value)
          return `*Two servers disagree:* ${key} is “${value}” on S${one.id}, and “${theirs}” on S${other.id}.`;
      }
  return "";
}
