// Pairs each send with its receipt and its reply, and decides what the trace proves about the other messages.
export const isSent = event => event.msg !== undefined && event.name.startsWith("Send");
export const isReceived = event => event.msg !== undefined && !isSent(event);

// Several replies can have one call number, so only all fields together identify a message.
export const keyOf = msg => JSON.stringify(msg);
export const callOf = ({from, to, type, call}) => `${from}>${to} ${type} ${call}`;
const linkOf = message => message.from + ">" + message.to;

export function kindOf(event) {
  if (event.msg) {
    const type = event.msg.type.replace("-reply", "");
    if (type.includes("vote") || type === "timeout-now" || type === "unrecognised") return "votes";
    return type === "append" && event.beat ? "heartbeat" : type;
  }
  if (event.name === "Scenario") return "steps";
  if (event.name === "Persist") return "save";
  if (event.name === "Overwrite") return "overwrite";
  if (event.name === "ProcessStarted" && event.at === 0) return "state";
  if (event.name === "Commit" || event.name === "Apply") return "commit";
  if (event.name === "Replicate" || event.name === "LogChanged") return "entry";
  return event.name.startsWith("Become") || event.name === "InitState" ? "state" : "fault";
}

// Equal messages are received in the order in which they were sent. A further receipt is a copy that the network or the transport made.
function receive(event, equals = []) {
  const message = event.message = equals.find(one => one.end === null) ?? equals.at(-1);
  if (message?.end === null) Object.assign(message, {end: event.at, heard: event});
}

// Returns the messages: {from, to, begin, end, event, heard, request, reply, fate}. `end` is null unless it was received.
export function matchMessages(run) {
  const messages = [], byKey = new Map(), byCall = new Map();
  for (const event of run.events) {
    const {msg} = event;
    if (!msg) continue;
    const key = keyOf(msg), request = msg.type.endsWith("-reply") ?
      byCall.get(callOf({from: msg.to, to: msg.from, type: msg.type.replace("-reply", ""), call: msg.call})) : undefined;
    event.beat = msg.type === "append" ? !msg.entries : request?.event.beat ?? false;
    if (!isSent(event)) {
      receive(event, byKey.get(key));
      continue;
    }
    const message = event.message = {from: event.id, to: +msg.to, begin: event.at, end: null, event, request};
    if (request) request.reply = message;
    messages.push(message);
    byCall.set(callOf(msg), message);
    if (!byKey.has(key)) byKey.set(key, []);
    byKey.get(key).push(message);
  }
  setFates(run, messages);
  return messages;
}

// A fate is "arrived", "lost", "in flight", or "unknown" if the trace proves none of these.
function setFates(run, messages) {
  const dropped = new Set(run.events.filter(event => event.name === "MessageLost").map(event => callOf(event.lost)));
  const lastArrived = new Map(messages.filter(one => one.heard).map(one => [linkOf(one), one.event.sequence]));
  const lastEnds = new Map([...run.lanes.values()].map(lane => [lane, lane.facts.findLast(fact => fact.role === "down")]));
  const fateOf = message => {
    const receiver = run.lanes.get(message.to), {sequence, msg} = message.event;
    if (message.heard) return "arrived";
    if (dropped.has(callOf(msg))) return "lost";
    if (!receiver || receiver.lastGap > sequence) return "unknown";
    if (run.reportsLosses) return lastEnds.get(receiver)?.sequence > sequence ? "lost" : "in flight";
    // A connection keeps its order, so a message that was overtaken will not arrive.
    if (lastArrived.get(linkOf(message)) > sequence || receiver.facts.at(-1)?.role === "down") return "lost";
    return "unknown";
  };
  for (const message of messages) message.fate = fateOf(message);
}
