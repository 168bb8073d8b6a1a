// At every event of every scenario, the timeline's model must equal the simulator's own view, which page_truth prints.
import assert from "node:assert/strict";
import {execFile} from "node:child_process";
import {readdirSync} from "node:fs";
import {test} from "node:test";
import {promisify} from "node:util";

import {callOf, isReceived} from "../../tools/page/messages.js";
import {read} from "../../tools/page/read.js";
import {entryOfEarlierTerm, factAt, termAt} from "../../tools/page/servers.js";

const BUILD = process.env.BUILD_DIR ?? "build/release", FOLDERS = ["test/scenarios", "tools/page/scenarios"];
const DESIGNS = ["per-state", "dispatch", "step", "dispatch-mailbox"];
const RUNS_TRACED = 100; // TERMS_MAX in events.c
// The simulator traces these just before it ends the process.
const KILLS = /"name":"(PowerLost|ProcessKilled)","nid":"(\d+)"/;
// A copy that the simulator's network has made up.
const MALFORMED = /"name":"MessageMalformed".*"type":"(?<type>[^"]+)","from":(?<from>\d+),"to":(?<to>\d+),"call":(?<call>\d+)/g;

const IS_NIGHTLY = process.env.TIER === "nightly";
const BYTES_MAX = IS_NIGHTLY ? 256 * 2 ** 20 : 2 ** 19; // of a longer trace, only the beginning is compared

// Status 1 means that an expectation has failed. That is for run-scenarios to report, and the picture must be right anyway.
async function play(path, design) {
  const {stdout} = await promisify(execFile)(`${BUILD}/page_truth`, [path, design], {encoding: "latin1", maxBuffer: BYTES_MAX})
    .catch(error => [1, "ERR_CHILD_PROCESS_STDIO_MAXBUFFER"].includes(error.code) ? error : Promise.reject(error));
  return stdout.slice(0, stdout.lastIndexOf("\n") + 1);
}

function picture({role, term, commit, base, last, terms}) {
  return role === "down" ? "down" : `${role}, term ${term}, commit ${commit}, entries ${base + 1} to ${last}: ${terms.join(" ")}`;
}

function compare(text) {
  const [run] = read(text), truths = new Map(), compared = new Map();
  let sequence = 0;
  for (const line of text.split("\n").slice(1, -1)) {
    if (line.startsWith("=")) {
      const truth = JSON.parse(line.slice(1));
      truths.set(truth.id, picture({...truth, terms: truth.terms?.slice(0, RUNS_TRACED).reverse()}));
      compared.delete(truth.id);
      continue;
    }
    for (const [id, truth] of truths) {
      const fact = run.lanes.has(id) && factAt(run.lanes.get(id), sequence, "sequence") || undefined;
      if (compared.has(id) && compared.get(id) === fact || +line.match(KILLS)?.[2] === id) continue;
      assert.equal(fact ? picture(fact) : "down", truth, `server ${id} is drawn as "${fact && picture(fact)}", but is "${truth}" at ${line}`);
      compared.set(id, fact);
    }
    sequence++;
  }
  assert.ok(truths.size > 0 && sequence > 0);
  const malformed = new Set([...text.matchAll(MALFORMED)].map(match => callOf(match.groups)));
  const lacksSend = event => isReceived(event) && !event.message && !malformed.has(callOf(event.msg));
  assert.equal(run.events.find(lacksSend), undefined, "a receipt has no send");
}

for (const folder of FOLDERS) {
  for (const [position, name] of readdirSync(folder).filter(each => each.endsWith(".scn")).entries()) {
    for (const design of IS_NIGHTLY ? DESIGNS : [DESIGNS[position % DESIGNS.length]])
      test(`${name} in ${design}`, async () => compare(await play(`${folder}/${name}`, design)));
  }
}

for (const design of DESIGNS) {
  test(`Figure 8 in ${design}: entry 3 of term 2 reaches a majority, is never committed, and is overwritten`, async () => {
    const [run] = read(await play("test/scenarios/17-figure-8.scn", design)), lanes = [...run.lanes.values()];
    const committed = lanes.flatMap(lane => lane.facts).filter(fact => fact.commit >= 3);
    assert.deepEqual(new Set(committed.map(fact => termAt(fact.terms, 3))), new Set([3]));
    const crash = run.events.findLast(event => event.name === "PowerLost");
    const {index, term, holders, leader} = entryOfEarlierTerm(lanes.map(lane => factAt(lane, crash.sequence - 1, "sequence")));
    assert.deepEqual([index, term, holders, leader.term], [3, 2, 3, 4]);
    const overwrites = run.events.filter(event => event.name === "Overwrite");
    assert.deepEqual(overwrites.map(event => [event.id, event.index]).sort(), [[1, 3], [2, 3], [3, 3]]);
  });
}
