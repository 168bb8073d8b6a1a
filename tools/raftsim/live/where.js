// The page's one state, and its address.
// `state` is the run: a script and a time. `where` is what the user looks at. Only a task of `act` changes them, and afterwards the
// caption, the code, the drawing and the address are all made from these two.
import {playing} from "./control.js";
import {needsCode} from "./layout.js";
import {STATES, TABLE} from "./rules.js";
import {state} from "./simulation.js";

export const where = {
  lesson: null, // null: free play
  step: 0, // its position in the lesson
  // A field that is missing has the step's value, or else a default:
  // code ("yes" or "no"), guess, server, panel, view, cell, mail, file, message, question
};
const LOOK_FIELDS = ["server", "code", "panel", "view", "cell", "mail", "file", "message", "question"];
const ADDRESS_RETRY_MS = 1000;
let addressRetry = 0;
let isNewPage = false; // the next address gets its own entry in the browser's history

export const isGuided = () => where.lesson !== null;
export const currentStep = () => where.lesson?.steps[where.step];
export const stepNumber = () => where.lesson.firstNumber + where.step; // in links
export const hasStopped = () => state.stopped; // a mistake plays on after the check that it fails
export const isStepOver = () => hasStopped() || state.now >= currentStep().at;
export const showsCode = () => where.code ? where.code === "yes" : isGuided() && needsCode(currentStep());
export const chosenServer = () => state.servers.find(server => server.id === +(where.server ?? currentStep()?.server)) ?? state.servers[0];
// A guess is kept in the browser's history instead of the address, so that a copied link does not give it away.
export const fieldsOf = address => ({...history.state, ...Object.fromEntries(new URLSearchParams(new URL(address).hash.slice(1)))});

// Replaces all fields.
export function goTo(fields) {
  for (const name of Object.keys(where)) delete where[name];
  Object.assign(where, fields);
}

// Takes the fields of an address that choose what is shown of the run.
export function lookAt(fields) {
  const [role, input] = fields.cell?.split("-") ?? [];
  for (const name of LOOK_FIELDS)
    if (name in fields && (name !== "cell" || STATES.includes(role) && Object.hasOwn(TABLE, input))) where[name] = fields[name];
}

function address() {
  const at = state.now + "ns";
  const run = !isGuided() ? {run: state.script, at, code: "no", ...playing ? {play: "yes"} : {}} :
    {...where.lesson.link, step: stepNumber(), ...playing || isStepOver() ? {} : {at}};
  const look = LOOK_FIELDS.filter(name => where[name] !== undefined).map(name => [name, where[name]]);
  return "#" + new URLSearchParams({...run, ...Object.fromEntries(look)});
}

// The browser's Back button will return to the address that was written last.
export function beginPage() {
  isNewPage = true;
}

export function writeAddress(pushes = isNewPage) {
  const wanted = address();
  isNewPage = false;
  clearTimeout(addressRetry);
  if (location.hash === wanted && history.state?.guess === where.guess) return;
  try {
    history[pushes && location.hash !== wanted ? "pushState" : "replaceState"](where.guess ? {guess: where.guess} : null, "", wanted);
  } catch (problem) {
    if (problem.name !== "SecurityError") throw problem;
  }
  // Browsers refuse or ignore changes that come too fast.
  if (location.hash !== wanted) addressRetry = setTimeout(() => writeAddress(pushes), ADDRESS_RETRY_MS);
}
