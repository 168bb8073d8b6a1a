// The grades of struck lines, checked by playing their runs on in `raftsim live`.
import assert from "node:assert/strict";
import {spawn} from "node:child_process";
import {once} from "node:events";
import {readFileSync} from "node:fs";
import {createInterface} from "node:readline";
import {after, test} from "node:test";

import {bearsOut, designOf, tryRuns} from "../../tools/raftsim/live/grading.js";

const BUILD = process.env.BUILD_DIR ?? "build/release";
const CATALOG = JSON.parse(readFileSync(`${BUILD}/variants/catalog.json`, "utf8"));
const STAGED = CATALOG.strike.filter(run => run.place);

const simulator = spawn(`${BUILD}/raftsim`, ["live", "--port", "0"], {stdio: ["ignore", "pipe", "inherit"]});
after(() => simulator.kill());
const [greeting] = await once(createInterface(simulator.stdout), "line");
const [, url, token] = greeting.match(/(http:\S+)#(\w+)/);

async function post(path, body) {
  const reply = await (await fetch(url + path, {method: "POST", body, headers: {"X-Token": token}})).json();
  assert.equal(reply.error, undefined, body);
  return reply;
}

const finish = async scenario => post("seek", (await post("open", scenario)).end + "ns");
const findingsOf = async place => (await tryRuns(finish, CATALOG.strike, place)).map(result => result.found);

// Takes over the run, as Free play does. For 20 s, the client must not be served, and nor must new ones at any server.
async function assertNoService(place, {scenario, run}) {
  const ended = await finish(`design ${designOf(place)}\n${scenario}`), [, client] = ended.failure.match(/answer (\w+)/);
  await post("undo", "");
  await post("order", "timers on");
  for (let round = 0; round < 10; round++) {
    const {calls, servers, stopped} = await post("run", "2s");
    const served = calls.filter(call => ["ok", "nil"].includes(call.kind) &&
      (call.sent > ended.now || call.sent === ended.calls.findLast(each => each.client === client).sent && call.client === client));
    assert.deepEqual(served, [], `without ${place}, the run ${run.name} serves a client`);
    if (stopped) return;
    for (const {id} of servers) await post("order", `set probe ${round} via ${id}`);
  }
}

test("a reply that is only late is not graded as no service", async () => {
  for (const place of ["rules.c:165", "rules.c:227"]) assert.equal((await findingsOf(place))[0], "late", place);
});

test("a flood of messages is not played on", async () => {
  let sent = 0;
  const counting = async scenario => { const state = await finish(scenario); sent += state.sent; return state; };
  await tryRuns(counting, CATALOG.strike.filter(run => !run.place), "dispatch.c:135");
  assert.ok(sent > 5000 && sent < 50000, `${sent} messages`);
});

test("a server that hangs also gives no service", async () => {
  const [found] = await findingsOf("per_state.c:75");
  assert.deepEqual(["stop", "stall", "data", "nothing"].map(guess => bearsOut(found, guess)), [true, true, false, false]);
});

for (const run of STAGED) {
  test(`the staged run ${run.name} shows its outcome`, async () => {
    const [result] = await tryRuns(finish, [run], run.place);
    assert.equal(result.found, run.outcome);
    if (result.found === "stall") await assertNoService(run.place, result);
  });
}

test("every grade of no service holds when its run goes on", async () => {
  const places = CATALOG.primerCode.flatMap(file => file.strikable.map(line => `${file.path.split("/").pop()}:${line}`));
  const sample = [...places.filter((_, position) => position % 24 === 0), STAGED.find(run => run.outcome === "stall").place];
  let checked = 0;
  for (const place of process.env.TIER === "nightly" ? places : sample) {
    const result = (await tryRuns(finish, CATALOG.strike, place)).find(each => each.found === "stall");
    if (!result) continue;
    await assertNoService(place, result);
    checked++;
  }
  assert.ok(checked > 0);
});
