// Tours, planted mistakes, free play and links.
import {CATALOG, STAGED} from "./catalog.js";
import {noticed} from "./clients.js";
import {act, play, tell} from "./control.js";
import {add, by, changed, update} from "./dom.js";
import {drawLayout, isAboutCode, needsCode} from "./layout.js";
import {first, request, state} from "./simulation.js";
import {drawGuess, drawStruckLine, experimentOf, isGuessing, primerFailure} from "./strikes.js";
import {beginPage, chosenServer, currentStep, goTo, isGuided, isStepOver, lookAt, showsCode, stepNumber, where, writeAddress} from "./where.js";

const STEP_MS_MAX = 5000; // of real time; a long step plays faster than the chosen speed
const CLOSE_UP_SLOWDOWN = 4; // for the first tour's first step, and for syncs
const FREE_PLAY_HINT = "Click a server to choose it, a link to cut it, or a message to drop or delay it.";
const inOrder = lessons => [...lessons].sort((one, other) => one.position - other.position);
const toursIn = (group, tours) => tours.map(each => ({...each, group, link: {tour: each.name}}));
const [FIRST_TOUR, ...SERVER_TOURS] = inOrder(CATALOG.tour);
export const LESSONS = [...toursIn("beginning", [FIRST_TOUR, ...inOrder(CATALOG.primerTour)]),
  ...inOrder(STAGED).map(each => ({...each, group: "strikes", link: {strike: each.name}})), ...toursIn("tours", SERVER_TOURS),
  ...inOrder(CATALOG.mistake).map(each => {
    const [mistake, design = "per-state"] = each.name.split(".");
    return {...each, group: "mistakes", link: {mistake, design}};
  })];
let bookmark = LESSONS[0].link; // where the user left the lessons

const followingLesson = () =>
  LESSONS[LESSONS.findIndex(each => each.name === where.lesson.name) + 1 || LESSONS.findIndex(each => each.link.strike)];
const stepStart = (step = where.step) => where.lesson.steps[step - 1]?.at ?? where.lesson.start ?? 0;
export const isLastStep = () => where.step === where.lesson.steps.length - 1;
const isBasics = () => where.lesson?.name === FIRST_TOUR.name;
const prefersStill = () => matchMedia("(prefers-reduced-motion: reduce)").matches;

// What has failed, in words. Asterisks enclose the name of the property.
export function brokenProperty() {
  const {lesson} = where;
  if (!state.failed || isGuessing()) return "";
  if (state.primer) return lesson?.broken || primerFailure();
  const planted = lesson || state.property === "expectation" && LESSONS.find(each => each.link.mistake === state.mistake);
  return planted?.broken || `The check *${state.property}* has failed: ${state.failure.replace(/^\w+:\d+: (after 0ms )?/, "")}`;
}

// Adjusts the virtual time of one frame, so that playing reaches the next caption soon and does not pass it.
export function lessonPace(ns, frameMs) {
  if (!isGuided()) return ns;
  const {at, view, introduces} = currentStep(), slowdown = view === "mailbox" || introduces === "servers" ? CLOSE_UP_SLOWDOWN : 1;
  return Math.min(at - state.now, Math.max(ns / slowdown, (at - stepStart()) * frameMs / STEP_MS_MAX / Math.sqrt(slowdown)));
}

function setEmphasized(element, text) {
  if (!changed(element.id, text)) return;
  element.replaceChildren();
  text.split("*").forEach((part, index) => add(element, index % 2 ? "b" : "span", {}, part));
}

export function drawLesson() {
  const {lesson} = where, step = currentStep(), isPassive = isGuided() && !showsCode();
  // The page hides what a later step introduces, unless the user has asked for the code.
  const unknown = step && where.code !== "yes" ? lesson.steps.slice(where.step + 1).map(later => later.introduces).filter(Boolean) : [];
  update(document.body, {"data-mode": step ? "lesson" : "free", "data-code": showsCode(), "data-primer": state.primer,
    "data-unknown": unknown.join(" "), "data-basics": isBasics()});
  by("ring").classList.toggle("passive", isPassive);
  update(by("toggle-code"), {}, showsCode() ? "Hide the code" : "Show the code");
  update(by("toggle-free"), {}, step ? "Free play" : "Back to the lesson");
  for (const [id, text] of [["failure", brokenProperty()], ["noticed", noticed()]]) {
    by(id).hidden = !text;
    setEmphasized(by(id), text);
  }
  drawLayout(step);
  drawStruckLine();
  drawGuess();
  if (!step) return;
  update(by("lesson"), {class: state.mistake || state.struck ? "broken" : ""});
  update(by("topic"), {}, lesson.title);
  update(by("progress"), {}, `${where.step + 1} of ${lesson.steps.length}`);
  setEmphasized(by("caption"), step.text);
  for (const [id, isHidden] of [["previous", where.step === 0], ["replay", step.at === stepStart()]]) {
    if (isHidden && document.activeElement === by(id)) by("continue").focus();
    by(id).hidden = isHidden;
  }
  update(by("continue"), {}, !isLastStep() ? "Continue" : followingLesson() ? "Next lesson" : "Free play");
}

// ---- tasks for `act` ----

// Shows the end of a step, or plays it from its start.
async function showStep(step, plays) {
  await request("seek", (plays ? stepStart(step) : where.lesson.steps[step].at) + "ns");
  const {lesson, guess} = where;
  // A step that is mainly about the code shows it, even if the user has hidden it before.
  const code = where.code === "no" && isAboutCode(lesson.steps[step]) ? undefined : where.code;
  goTo({lesson, step, code, guess});
  bookmark = {...lesson.link, step: stepNumber(), guess};
  play(plays);
}

async function findLesson(fields) {
  const {tour, mistake, strike, design = "per-state"} = fields;
  const kind = tour ? "tour" : strike ? "line" : "mistake", named = name => LESSONS.find(each => each.link[kind] && each.name === name);
  const found = strike ? await experimentOf(fields) : named(`${mistake}.${design}`) || named(tour || mistake);
  if (!found) throw `There is no ${kind} named “${tour || strike || mistake}”. Choose one under Lessons.`;
  if (strike) return found;
  const own = design === "dispatch-mailbox" && /^primer$/m.test(found.scenario) ? "dispatch" : design; // the primer's only handler
  return {...found, design: own, link: mistake ? {mistake, design} : design === "per-state" ? {tour} : {tour, design}};
}

// The first step plays by itself if it has a start, unless the link names that step.
export async function showLesson(fields) {
  const lesson = await findLesson(fields), number = parseInt(fields.step);
  const step = Number.isNaN(number) ? 0 : Math.max(0, Math.min(lesson.steps.length - 1, number - lesson.firstNumber));
  await request("open", `design ${lesson.design}\n` + lesson.scenario);
  goTo({lesson, step, guess: fields.guess});
  await showStep(step, Number.isNaN(number) && Boolean(lesson.start) && !prefersStill());
}

export async function openRun(script) {
  const code = showsCode() ? "yes" : "no";
  await request("open", script);
  goTo({lesson: null, code});
  play(false);
}

// The user takes over the run. Any order drops the rest of the script.
async function playFreely() {
  if (state.primer && state.property === "expectation") await request("undo");
  if (!state.failed) await request("order", "timers on");
  goTo({lesson: null, code: showsCode() ? "yes" : "no", server: chosenServer().id, view: currentStep().view === "mailbox" ? "mailbox" : undefined});
  tell(FREE_PLAY_HINT);
}

// Opens what the fields of an address name. Otherwise a new visitor gets the first lesson.
async function showAddress(fields) {
  if (fields.tour || fields.mistake || fields.strike) {
    await showLesson(fields);
    const at = parseInt(fields.at);
    if (at >= stepStart() && at < currentStep().at) await request("seek", at + "ns");
  } else if (fields.run) {
    await openRun(fields.run);
    where.code = "yes";
    await request("seek", fields.at || "0");
    play(fields.play === "yes" && !prefersStill());
  } else if (fields.play || first.chosen) {
    await openRun(first.script);
    play(!prefersStill());
    tell(FREE_PLAY_HINT);
  } else {
    await showLesson(LESSONS[0].link);
  }
  lookAt(fields);
}

export async function openPage(fields) {
  try {
    await showAddress(fields);
  } catch (problem) {
    if (!fields.run) await showLesson(LESSONS[0].link);
    throw problem;
  }
}

// ---- what the user does ----

// Leaves the lesson or the run for another. The browser's history keeps it.
async function leavePage(task) {
  const hadActions = !isGuided() && state.orders > 0;
  play(false);
  writeAddress();
  if (hadActions) tell("Your free play is kept: the browser's Back button returns to it.");
  await task();
  beginPage();
}

export const turnPage = task => act(() => leavePage(task));
export const openLesson = link => turnPage(() => showLesson(link));
export const actInLesson = task => act(() => { if (!isGuided()) throw "That works only in a lesson."; return task(); });

// A step that is still playing is skipped, or finished at once if it is the last.
export function advance() {
  if (!isLastStep()) return showStep(where.step + 1, !prefersStill());
  if (!isStepOver()) return showStep(where.step, false);
  return leavePage(() => followingLesson() ? showLesson(followingLesson().link) : playFreely());
}

function toggleCode() {
  const shows = !showsCode();
  where.code = isGuided() && shows === needsCode(currentStep()) ? undefined : shows ? "yes" : "no";
  where.panel = undefined;
}

function copyLink() {
  play(false);
  writeAddress();
  tell("The address bar has a link to this run.");
  // If the browser refuses, the address bar still has the link.
  navigator.clipboard?.writeText(location.href).then(() => tell("Copied a link to this run."), () => {});
}

export function wireLessons() {
  for (const {name, title, group, link} of LESSONS) {
    if (link.mistake && !CATALOG.code[link.design][link.mistake] && !CATALOG.code.rules[link.mistake]) continue;
    add(by(group), "button", {id: "lesson-" + name}, title).onclick = () => {
      by("lessons").hidePopover();
      document.activeElement.blur();
      openLesson(link);
    };
  }
  by("continue").onclick = () => actInLesson(advance);
  by("previous").onclick = () => actInLesson(() => {
    if (where.step === 0) throw "This is the first step.";
    return showStep(where.step - 1, false);
  });
  by("replay").onclick = () => actInLesson(() => {
    if (currentStep().at === stepStart()) throw "No time passes in this step.";
    return showStep(where.step, true);
  });
  by("toggle-free").onclick = () => turnPage(() => isGuided() ? playFreely() : showLesson(bookmark));
  by("toggle-code").onclick = () => act(toggleCode);
  by("share").onclick = () => act(copyLink);
}
