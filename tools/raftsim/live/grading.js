// What the primer's runs prove about a line that is struck out. It needs no browser.
//
// `finish` takes a scenario, plays it to its end, and returns the simulator's state.
import {anomalyOf, isServed} from "./anomalies.js";

const FINDINGS = ["data", "stop", "stall", "late", "differs", "outage", ""]; // the most telling first
// A client has no service only if it is still not served after this many waits, each followed by a retry at every server.
const RETRIES = 3, WAIT_MS = 2000, MS = 1e6;
// A healthy run sends less than one message in a millisecond. To play a flood on would block the page for minutes.
const FLOOD_PER_MS = 5;

const isFlooded = state => state.sent > FLOOD_PER_MS * state.now / MS;
export const withoutLine = (scenario, place) => scenario.replace(/^primer$/m, "primer without " + place);
export const designOf = place => place.startsWith("dispatch.c:") ? "dispatch" : "per-state";
// A server that hangs or has crashed serves no client.
export const bearsOut = (found, guess) => found === guess || found === "stop" && guess === "stall";

// "data", "stop", or "" if the run has done no such harm.
function harmOf(state) {
  if (anomalyOf(state)) return "data";
  return state.failed && !["expectation", "action"].includes(state.property) ? "stop" : "";
}

// The scenario up to the check that has ended its run, without that check.
function beforeCheck(scenario, {failure, now}) {
  const lines = scenario.split("\n");
  let at = 0;
  const position = lines.findIndex(line => (at += (line.match(/^run (\d+)ms$/)?.[1] ?? 0) * MS) === now && line === failure);
  return lines.slice(0, position).join("\n") + "\n";
}

// The client was not served in time. Lets the run go on, with its timers, to see whether it ever is.
async function playOn(finish, begun, ended, client) {
  const call = ended.calls.findLast(each => each.client === client);
  const retries = ended.servers.map(({id}) => `async ${client}${id} ${call.command} via ${id}\n`).join("");
  let scenario = begun + `timers on\nrun ${WAIT_MS}ms\n`;
  for (let round = 0, state = ended; round <= RETRIES; round++, scenario += retries + `run ${WAIT_MS}ms\n`) {
    if (isFlooded(state)) return {found: "differs", scenario: begun, state: ended};
    state = await finish(scenario);
    const found = harmOf(state);
    if (found) return {found, scenario, state};
    const served = state.calls.find(each => each.client.startsWith(client) && each.sent >= call.sent && isServed(state, each));
    if (!served) continue;
    if (served.client !== client) return {found: "outage", scenario, state: ended, served};
    return {found: served.returns > ended.now ? "late" : "differs", scenario, state: ended, served};
  }
  return undefined;
}

// Returns {found, scenario, at, failure, served}: one of FINDINGS, and a scenario that shows it at that time.
// A run whose script has become impossible shows nothing, and one that merely goes differently proves no harm.
async function judge(finish, scenario) {
  const ended = await finish(scenario);
  let result = {found: harmOf(ended), scenario, state: ended};
  if (!result.found && ended.property === "expectation") {
    const begun = beforeCheck(scenario, ended), [, client] = ended.failure.match(/^after 0ms expect answer (\w+)/) ?? [];
    result = client ? await playOn(finish, begun, ended, client) ?? {...result, found: "stall"} : {...result, found: "differs", scenario: begun};
  }
  const {found, state, served} = result;
  return {found, scenario: result.scenario, at: Math.max(state.now, served?.returns ?? 0), failure: state.failure, served};
}

// Plays each of `runs` without the line. Returns what `judge` says of each, with its `run`, the most telling first.
export async function tryRuns(finish, runs, place) {
  const results = [], inDesign = scenario => finish(`design ${designOf(place)}\n` + scenario);
  for (const run of runs) results.push({run, ...await judge(inDesign, withoutLine(run.scenario, place))});
  return results.sort((one, other) => FINDINGS.indexOf(one.found) - FINDINGS.indexOf(other.found));
}
