// The threads of the chosen server in each of the primer's flows, and the last second of each flow's run.
import {add, by, ms, update} from "./dom.js";
import {state} from "./simulation.js";
import {chosenServer} from "./where.js";

const LANES = {left: 6, width: 94}; // in percent
const DOTS_MAX = 100;

const counted = (count, noun) => `${count} ${noun}${count === 1 ? "" : "s"}`;
const isTimer = arrival => ["timer", "heartbeat"].includes(arrival.kind);
const kindOf = arrival => isTimer(arrival) ? "clock" : arrival.kind === "commands" ? "forward" : arrival.kind.startsWith("vote") ? "votes" : "append";
const threadOf = arrival => isTimer(arrival) ? "the timer" : arrival.from ? `S${arrival.from}'s reader` : "a client's thread";

function addStage(box, name, note, kind = "") {
  const stage = add(box, "div", {class: "stage " + kind}), label = add(stage, "span");
  add(label, "b", {}, name);
  add(label, "small", {}, note);
  return add(stage, "div");
}

// A dot for each mail or thread, oldest first. Those of the timer and of peers are never left out, and have a name.
function addDots(row, arrivals) {
  arrivals.forEach((arrival, position) => {
    const name = isTimer(arrival) ? arrival.kind : arrival.from ? "S" + arrival.from : "";
    if (name || position < DOTS_MAX) add(row, "i", {class: `dot ${kindOf(arrival)} ${name && "named"}`, title: threadOf(arrival)}, name);
  });
}

// A reader is busy just after it has posted mail, or for as long as it wants the lock.
function addReaders(box, {queue, taken}, hasLoops) {
  const busy = [...queue, ...taken].filter(each => !isTimer(each) && (!hasLoops || state.now - each.since < 1e6));
  const row = addStage(box, "Readers", hasLoops ? "post, and go on" : "run the handler");
  for (const id of [0, ...state.servers.map(server => server.id).filter(each => each !== chosenServer().id)]) {
    const count = busy.filter(each => each.from === id).length;
    add(row, "span", {class: count ? "reader busy" : "reader"}, id ? "S" + id : hasLoops || !count ? "clients" : counted(count, "client"));
  }
}

function addDisk(box, {began, ends, records, syncs, syncTime}) {
  const row = addStage(box, "Disk", counted(syncs, "sync") + " so far", "syncs");
  const part = ends ? Math.min(1, (state.now - began) / (ends - began)) : 0;
  add(row, "span", {class: "disk", style: `--part: ${100 * part}%`}, ends ? `one sync for ${counted(records, "record")}` :
    syncTime ? `idle; a sync takes ${ms(syncTime)}` : "syncs take no time; try: disk all slow=8ms");
}

function drawStages(box, threads, hasLoops) {
  const {queue, taken} = threads, timer = queue.find(each => each.kind === "heartbeat"), isRunning = !["down", "paused"].includes(threads.state);
  box.replaceChildren();
  addReaders(box, threads, hasLoops);
  addDots(addStage(box, hasLoops ? "Mailbox" : "Lock queue", counted(queue.length, hasLoops ? "mail" : "thread"), "many"), queue);
  const holder = addStage(box, hasLoops ? "Loop's pile" : "Lock holder", counted(taken.length, hasLoops ? "mail" : "thread"), hasLoops ? "many" : "");
  addDots(holder, taken);
  if (hasLoops && !taken.length && isRunning) add(holder, "small", {}, "The loop waits for mail.");
  if (!hasLoops && isRunning) add(holder, "small", {}, taken.length ? threadOf(taken[0]) : "The lock is free.");
  if (timer) add(holder, "small", {class: "late"}, `The timer has waited ${Math.round((state.now - timer.since) / 1e6)} ms.`);
  addDisk(box, threads);
}

function drawLanes(picture, {lanes, span}) {
  const from = Math.max(0, state.now - span), across = ns => LANES.left + LANES.width * Math.max(0, ns - from) / span;
  const height = 100 / (lanes.length + .8), down = lane => height * lane + "%";
  const addBar = (kind, x, width, top, tallness) => add(picture, "rect", {class: kind, x: x + "%", width, y: down(top), height: down(tallness)});
  update(picture, {style: `--lanes: ${lanes.length + .8}`, "aria-label": "The states and syncs of all servers in the last second"}).replaceChildren();
  lanes.forEach((marks, lane) => {
    add(picture, "text", {y: down(lane + .45)}, "S" + (lane + 1));
    addBar("future", LANES.left, LANES.width + "%", lane, .9);
    for (const [kind, begin, end] of marks) {
      const x = across(begin), width = across(end) - x;
      if (kind === "heard") addBar(kind, x, 1.5, lane, .4);
      else if (kind === "sync") addBar(kind, x, .7 * width + "%", lane + .55, .35);
      else addBar("role-" + kind, x, width + "%", lane, .9);
    }
  });
  for (const [ns, anchor] of [[from, "start"], [from + span / 2, "middle"], [from + span, "end"]])
    add(picture, "text", {x: across(ns) + "%", y: down(lanes.length + .35), "text-anchor": anchor}, Math.round(ns / 1e6) + " ms");
}

export function drawThreads({design, threads, failed, failure}) {
  const hasLoops = design === "per-state", [head, stages, picture, tally] = by(hasLoops ? "loop-threads" : "handler-threads").children;
  const {id} = chosenServer(), {leader, served, sending, waiting} = threads;
  const role = threads.state === "leader" && leader !== id ? "still acts as leader" : "is " + threads.state;
  update(head.lastChild, {}, `S${id} ${role}` + (leader === id ? "" : leader ? `; S${leader} leads` : "; there is no leader"));
  drawStages(stages, threads, hasLoops);
  drawLanes(picture, threads);
  update(tally, {class: failed || threads.failed ? "late" : ""},
    failed ? "This run has ended: " + failure : `Clients: ${served} served, ${waiting} waiting, ` +
      (sending ? `${sending} still on their way` : `${threads.failed} got an error`));
}
