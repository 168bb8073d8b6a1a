// Requests to the simulator, which is inside the playground, or else in raftsim live.
import {startSimulator} from "./wasm.js";

export const simulator = window.createModule && startSimulator();
const TOKEN_KEY = "raftsim live token";
export let state = null; // the simulator's latest reply
export let first = null; // its reply to /first
let tabId = 1 + Math.floor(Math.random() * 2 ** 48);
let givenToken = ""; // from the address; forgotten once it is stored or refused

// The browser keeps the token, so that a link needs none and outlives a restart. Returns whether the address has one.
export function takeToken(address) {
  givenToken = new URL(address).hash.match(/^#(\w+)(&|$)/)?.[1] ?? "";
  return givenToken !== "";
}

// Returns undefined if the browser's settings forbid storage.
function withStorage(task) {
  try {
    return task(localStorage);
  } catch {
    return undefined;
  }
}

async function fetchText(path, body) {
  const given = givenToken, token = given || withStorage(storage => storage.getItem(TOKEN_KEY)) || "";
  const reply = await fetch(path, {method: "POST", body, headers: {"X-Token": token}})
    .catch(() => { throw "raftsim live does not respond. Start it again, and open the address that it prints. This page then works again."; });
  if (given && (reply.status === 403 || withStorage(storage => storage.setItem(TOKEN_KEY, given) ?? true))) givenToken = "";
  if (given && reply.status === 403) return fetchText(path, body);
  if (!reply.ok) throw await reply.text();
  return reply.text();
}

// If raftsim live has another tab's run, or has restarted, this tab sends its own run along.
async function askServer(path, body) {
  if (path === "first") return fetchText(path, body);
  const text = await fetchText(`${tabId}/${path}`, body);
  if (!text.startsWith('{"displaced"')) return text;
  return fetchText(`${tabId}/${state.now}/${new Blob([state.script]).size}/${path}`, state.script + body);
}

export async function post(path, body = "") {
  const text = simulator ? (await simulator)(path, String(body)) : await askServer(path, body);
  return path === "save" ? text : JSON.parse(text);
}

// Changes the run. Throws the simulator's refusal, which changes nothing.
export async function request(path, body) {
  const reply = await post(path, body);
  if (reply.error) throw reply.error;
  state = reply;
}

export async function connect() {
  first = await post("first");
  state = {script: first.script, now: 0};
  await request("run", "0");
}

// The task may open other runs, which are never drawn. The next request must open one too.
export async function withScratchRuns(task) {
  const before = state;
  try {
    return await task();
  } catch (problem) {
    tabId++; // so that raftsim live asks for the run on screen again
    throw problem;
  } finally {
    state = before;
  }
}
