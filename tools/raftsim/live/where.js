// ---- the page's one state, and its address ----
// `state` is the run: a script and a time. `where` is what the user looks at. Only a task of `act` changes them, and afterwards the
// caption, the code, the drawing and the address are all made from these two.
/* global STATES, TABLE, needsCode, playing, state */
/* exported chosenServer, currentStep, fieldsOf, hasStopped, isGuided, isStepOver, lookAt, showsCode, where, writeAddress */
let where = {
  lesson: null, // null: free play
  step: 0, // its position in the lesson
  // A field that is missing has the step's value, or else a default:
  // code ("yes" or "no"), guess, server, panel, view, cell, mail, file, message, question
};
const LOOK_FIELDS = ["guess", "server", "code", "panel", "view", "cell", "mail", "file", "message", "question"];
const ADDRESS_RETRY_MS = 1000;
let addressRetry = 0;

const isGuided = () => where.lesson !== null;
const currentStep = () => where.lesson?.steps[where.step];
const hasStopped = () => state.stopped; // a mistake plays on after the check that it fails
const isStepOver = () => hasStopped() || state.now >= currentStep().at;
const showsCode = () => where.code ? where.code === "yes" : isGuided() && needsCode(currentStep());
const chosenServer = () => state.servers.find(server => server.id === +(where.server ?? currentStep()?.server)) ?? state.servers[0];
const fieldsOf = address => Object.fromEntries(new URLSearchParams(new URL(address).hash.slice(1)));

// Takes the fields of an address that choose what is shown of the run.
function lookAt(fields) {
  const [role, input] = fields.cell?.split("-") ?? [];
  for (const name of LOOK_FIELDS)
    if (name in fields && (name !== "cell" || STATES.includes(role) && Object.hasOwn(TABLE, input))) where[name] = fields[name];
}

function address() {
  const at = state.now + "ns";
  const run = !isGuided() ? {run: state.script, at, code: "no", ...playing ? {play: "yes"} : {}} :
    {...where.lesson.link, step: where.step + 1, ...playing || isStepOver() ? {} : {at}};
  const look = LOOK_FIELDS.filter(name => where[name] !== undefined).map(name => [name, where[name]]);
  return "#" + new URLSearchParams({...run, ...Object.fromEntries(look)});
}

// `isNewPage`: the browser's Back button returns to the previous address.
function writeAddress(isNewPage = false) {
  const wanted = address();
  clearTimeout(addressRetry);
  if (location.hash === wanted) return;
  try {
    history[isNewPage ? "pushState" : "replaceState"](null, "", wanted);
  } catch (problem) {
    if (problem.name !== "SecurityError") throw problem;
  }
  // Browsers refuse or ignore changes that come too fast.
  if (location.hash !== wanted) addressRetry = setTimeout(() => writeAddress(isNewPage), ADDRESS_RETRY_MS);
}
