// ---- tours, planted mistakes, free play and links ----
/* global STAGED, drawGuess, drawStruckLine, experimentOf, primerFailure */
/* global CATALOG, TOKEN, add, by, changed, choose, draw, drawLayout, enqueue, fetchCode, inspect, move, needsCode, noticed,
   order, play, post, seek, showView, state, update */
/* global chosen:writable */
/* exported brokenProperty, drawLesson, followLesson, hasStopped, isGuided, lessonPace, noteChange, openPage, wireLessons */
const STEP_MS_MAX = 5000; // of real time; a long step plays faster than the chosen speed
// The first tour introduces these one at a time, and the page hides each until then.
const CONCEPTS = ["servers", "log", "majority", "leader", "timer", "term"];
const inOrder = lessons => [...lessons].sort((one, other) => one.position - other.position);
const toursIn = (group, tours) => tours.map(each => ({...each, group, link: {tour: each.name}}));
const [FIRST_TOUR, ...SERVER_TOURS] = inOrder(CATALOG.tour);
const LESSONS = [...toursIn("beginning", [FIRST_TOUR, ...inOrder(CATALOG.primerTour)]),
  ...inOrder(STAGED).map(each => ({...each, group: "strikes", link: {strike: each.name}})), ...toursIn("tours", SERVER_TOURS),
  ...inOrder(CATALOG.mistake).map(each => {
    const [mistake, design = "per-state"] = each.name.split(".");
    return {...each, group: "mistakes", link: {mistake, design}};
  })];
let lesson = null; // one of LESSONS, or null in free play
let bookmark = LESSONS[0].link; // where the user left the lessons
let showsCode = false, hasChosenCode = false; // until the user chooses, each step decides

const isGuided = () => lesson !== null;
const hasStopped = () => state.stopped ?? state.failed; // a mistake plays on after the check that it fails
const nextStep = () => isGuided() && !hasStopped() && lesson.steps.find(step => step.at > state.now);
const currentStep = () => !hasStopped() && lesson.steps.find(step => step.at >= state.now) || lesson.steps.at(-1);
const followingLesson = () => LESSONS[LESSONS.findIndex(each => each.name === lesson.name) + 1 || LESSONS.findIndex(each => each.link.strike)];
const prefersStill = () => matchMedia("(prefers-reduced-motion: reduce)").matches;

// What has failed, in words. Asterisks enclose the name of the property.
function brokenProperty() {
  if (!state.failed) return "";
  if (state.primer) return lesson?.broken || primerFailure();
  const planted = lesson || state.property === "expectation" && LESSONS.find(each => each.link.mistake === state.mistake);
  return planted?.broken || `The check *${state.property}* has failed: ${state.failure.replace(/^\w+:\d+: (after 0ms )?/, "")}`;
}

// Adjusts the virtual time of one frame, so that playing reaches the next caption soon and does not pass it.
function lessonPace(ns, frameMs) {
  const next = nextStep();
  if (!next) return ns;
  const previous = lesson.steps[lesson.steps.indexOf(next) - 1] || {at: lesson.start || 0};
  return Math.min(next.at - state.now, Math.max(ns, (next.at - previous.at) * frameMs / STEP_MS_MAX));
}

// Called when time has passed by playing.
function followLesson() {
  if (isGuided() && currentStep().at === state.now) play(false);
}

function setLink(fields) {
  const fragment = [TOKEN, String(new URLSearchParams(fields))].filter(Boolean).join("&");
  history.replaceState(null, "", "#" + fragment);
}

// Called after each successful request. A change to the run ends its lesson.
function noteChange(path) {
  if (!["open", "order", "undo"].includes(path)) return;
  lesson = null;
  setLink({play: "free"});
}

function setEmphasized(element, text) {
  if (!changed(element.id, text)) return;
  element.replaceChildren();
  text.split("*").forEach((part, index) => add(element, index % 2 ? "b" : "span", {}, part));
}

function drawLesson() {
  const step = isGuided() && currentStep(), number = step ? lesson.steps.indexOf(step) + 1 : 0;
  const unknown = step ? lesson.steps.slice(number).map(later => later.view).filter(view => CONCEPTS.includes(view)) : [];
  update(document.body, {"data-mode": step ? "lesson" : "free", "data-code": showsCode, "data-primer": state.primer, "data-unknown": unknown.join(" "),
    "data-basics": Boolean(step && CONCEPTS.includes(lesson.steps[0].view))});
  by("ring").classList.toggle("passive", isGuided() && !showsCode);
  for (const server of by("servers").children) update(server, isGuided() && !showsCode ? {role: "img", tabindex: -1} : {role: "button", tabindex: 0});
  update(by("toggle-code"), {}, showsCode ? "Hide the code" : "Show the code");
  update(by("toggle-free"), {}, step ? "Free play" : "Back to the lesson");
  by("failure").hidden = !state.failed;
  setEmphasized(by("failure"), brokenProperty());
  by("noticed").hidden = !noticed();
  setEmphasized(by("noticed"), noticed());
  drawLayout(step, showsCode, hasChosenCode);
  drawStruckLine();
  drawGuess();
  if (!step) return;
  update(by("lesson"), {class: state.mistake || state.struck ? "broken" : ""});
  update(by("topic"), {}, lesson.title);
  update(by("progress"), {}, `${number} of ${lesson.steps.length}`);
  setEmphasized(by("caption"), state.failed && lesson.place && !lesson.outcome ? "Without this line, the run goes wrong. Restore the line to see what should have happened." : step.text);
  by("previous").hidden = number < 2;
  update(by("continue"), {}, number < lesson.steps.length ? "Continue" : followingLesson() ? "Next lesson" : "Free play");
}

function turnTo(step) {
  bookmark = {...lesson.link, step: lesson.steps.indexOf(step) + 1};
  setLink(bookmark);
  showView(step.view);
  if (!hasChosenCode) showsCode = needsCode(step);
}

async function jumpTo(step) {
  chosen = step.server;
  turnTo(step);
  await seek(step.at);
}

// A step that is still playing is finished at once.
async function advance() {
  if (!isGuided()) return;
  const step = currentStep(), next = lesson.steps[lesson.steps.indexOf(step) + 1];
  if (!next && (hasStopped() || step.at === state.now)) return followingLesson() ? openLesson(followingLesson().link) : playFreely();
  if (!next || prefersStill()) return jumpTo(next || step);
  await seek(step.at + 1);
  turnTo(next);
  choose(next.server);
  play(true);
}

async function openLesson({tour, mistake, strike, restored, design = "per-state", step}) {
  const kind = tour ? "tour" : strike ? "line" : "mistake", named = name => LESSONS.find(each => each.link[kind] && each.name === name);
  const found = strike ? experimentOf(strike, restored) : named(`${mistake}.${design}`) || named(tour || mistake);
  if (!found) {
    await openLesson(LESSONS[0].link);
    by("note").textContent = `There is no ${kind} named “${tour || strike || mistake}”. Choose one under Lessons.`;
    return;
  }
  if (design === "dispatch-mailbox" && /^primer$/m.test(found.scenario)) design = "dispatch"; // the primer's only handler
  if (!await move("open", `design ${found.design ?? design}\n` + found.scenario, () => {
    lesson = {...found, link: mistake ? {mistake, design} : found.link};
    hasChosenCode = false;
    turnTo(found.steps[step - 1] || found.steps[0]);
  })) return;
  const shown = lesson.steps[step - 1] || lesson.steps[0];
  if (shown !== lesson.steps[0] || !lesson.start || prefersStill()) return jumpTo(shown);
  await seek(lesson.start);
  play(true);
}

// The user takes over the run. Any order drops the rest of the script.
async function playFreely() {
  showView("");
  if (state.primer && state.property === "expectation") await move("undo");
  if (state.failed) noteChange("order");
  else await order("timers on");
  draw();
}

// Opens what the fields of the address name. Otherwise a new visitor gets the first lesson.
async function openPage(fields) {
  if (fields.tour || fields.mistake || fields.strike) return openLesson(fields);
  if (fields.run && await move("open", fields.run)) {
    chosen = +fields.server || chosen;
    showsCode = fields.code !== "no";
    setLink(fields);
    return move("seek", fields.at || "0");
  }
  if (fields.run || state.now > 0) return;
  return fields.play || state.chosen ? play(!prefersStill()) : openLesson(LESSONS[0].link);
}

async function copyLink() {
  const run = (await post("save")).replace(/^(#.*|expect .*|)\n/gm, "");
  setLink({run, at: state.now + "ns", server: chosen, ...showsCode ? {} : {code: "no"}});
  inspect("The address bar now has a link to this run.");
  if (navigator.clipboard) // if the browser refuses, the address bar still has the link
    navigator.clipboard.writeText(location.href).then(() => inspect("Copied a link to this run."), () => {});
}

function wireLessons() {
  for (const {name, title, group, link} of LESSONS) {
    if (link.mistake && !CATALOG.code[link.design][link.mistake] && !CATALOG.code.rules[link.mistake]) continue;
    add(by(group), "button", {id: "lesson-" + name}, title).onclick = () => {
      by("lessons").hidePopover();
      document.activeElement.blur();
      openLesson(link);
    };
  }
  by("continue").onclick = advance;
  by("previous").onclick = () => {
    if (!isGuided() || by("previous").hidden) return;
    const earlier = lesson.steps.slice(0, lesson.steps.indexOf(currentStep())); // a struck line can end the run in any step
    jumpTo(earlier.findLast(step => step.at < state.now) ?? earlier[0]);
  };
  by("toggle-free").onclick = () => isGuided() ? playFreely() : openLesson(bookmark);
  by("toggle-code").onclick = () => { showsCode = !showsCode; hasChosenCode = true; draw(); enqueue(fetchCode); };
  by("share").onclick = () => enqueue(copyLink);
}
