// ---- tours, planted mistakes and links ----
/* global CATALOG, DESIGN_NAMES, TOKEN, add, by, choose, enqueue, inspect, move, play, playing, post, seek, showChanges,
   state, update */
/* global chosen:writable */
/* exported drawLesson, followLesson, isGuided, lessonPace, noteChange, openLink, wireLessons */
const STEP_MS_MAX = 5000; // of real time; a long step plays faster than the chosen speed
let lesson = null; // an entry of the catalog, with its "link", and "left" once the user has changed the run

const isGuided = () => lesson !== null && !lesson.left;
const nextStep = () => isGuided() && !state.failed && lesson.steps.find(step => step.at > state.now);
const currentStep = () => !state.failed && lesson.steps.find(step => step.at >= state.now) || lesson.steps.at(-1);

// Adjusts the virtual time of one frame, so that playing reaches the next caption soon and does not pass it.
function lessonPace(ns, frameMs) {
  const next = nextStep();
  if (!next) return ns;
  const previous = lesson.steps[lesson.steps.indexOf(next) - 1] || {at: 0};
  return Math.min(next.at - state.now, Math.max(ns, (next.at - previous.at) * frameMs / STEP_MS_MAX));
}

// Called when time has passed by playing.
function followLesson() {
  if (isGuided() && currentStep().at === state.now) play(false);
  if (isGuided() && state.failed && state.mistake) showChanges();
}

function setLink(fields) {
  const fragment = [TOKEN, String(new URLSearchParams(fields))].filter(Boolean).join("&");
  history.replaceState(null, "", "#" + fragment);
}

// Called after each successful request.
function noteChange(path) {
  if (path === "open") lesson = null;
  if (!["open", "order", "undo"].includes(path)) return;
  if (lesson) lesson.left = true;
  setLink({});
}

function drawLesson() {
  const step = isGuided() && currentStep(), number = step ? lesson.steps.indexOf(step) + 1 : 0;
  const changedRun = "You have changed this run, so the script has ended. Press Play to see what happens." +
    (state.timers ? "" : " Election timers are frozen until you press Run timers.");
  const welcome = "These servers run mailraft's C code in a simulator. Click a server to see how each of two designs " +
    "handles its mail. Cut a link, drop a message, or plant a mistake.";
  update(by("lesson"), {class: state.mistake || state.failed ? "broken" : ""});
  update(by("topic"), {}, lesson ? lesson.title : state.mistake ? "Mistake: " + state.mistake : "Raft in two designs");
  update(by("progress"), {}, [step ? `Step ${number} of ${lesson.steps.length}` : "Free play",
    state.mistake && DESIGN_NAMES[state.design]].filter(Boolean).join(" · "));
  update(by("caption"), {}, step ? step.text : state.failed ? "" : lesson ? changedRun : welcome);
  update(by("failure"), {}, state.failed ? `Failed check “${state.property}”: ${state.failure.replace(/^\w+:\d+: (after 0ms )?/, "")}` : "");
  by("previous").hidden = number < 2;
  update(by("continue").firstChild, {}, nextStep() ? "Continue" : !lesson ? "Take the tour" :
    followingTour() ? "Next tour" : "Start again");
}

const followingTour = () => isGuided() && lesson.link.tour && CATALOG.tour.find(tour => tour.position === lesson.position + 1);

async function jumpTo(step) {
  chosen = step.server;
  await seek(step.at);
  if (state.mistake && (state.failed || step.at === 0)) showChanges();
}

function advance() {
  const next = nextStep(), tour = followingTour();
  if (!next) return openLink(tour ? {tour: tour.name} : lesson ? lesson.link : {tour: "election"});
  if (playing || matchMedia("(prefers-reduced-motion: reduce)").matches) return jumpTo(next);
  choose(next.server);
  return play(true);
}

async function openLesson({tour, mistake, design = "per-state", step}) {
  const kind = tour ? "tour" : "mistake", named = name => CATALOG[kind].find(each => each.name === name);
  const found = named(`${mistake}.${design}`) || named(tour || mistake);
  if (!found) {
    by("note").textContent = `There is no ${kind} named “${tour || mistake}”. Choose one from the menu.`;
    return;
  }
  if (!await move("open", `design ${design}\n` + found.scenario)) return;
  lesson = {...found, link: tour ? {tour} : {mistake, design}};
  setLink(step ? {...lesson.link, step} : lesson.link);
  await jumpTo(lesson.steps[step - 1] || lesson.steps[0]);
}

// Returns whether the fields of a link name a run.
async function openLink(fields) {
  if (fields.tour || fields.mistake) {
    await openLesson(fields);
  } else if (fields.run && await move("open", fields.run)) {
    chosen = +fields.server || chosen;
    setLink(fields);
    await move("seek", fields.at || "0");
  }
  return Boolean(fields.tour || fields.mistake || fields.run);
}

async function copyLink() {
  const run = (await post("save")).replace(/^(#.*|expect .*|)\n/gm, "");
  const isAtStep = isGuided() && (state.failed || currentStep().at === state.now);
  setLink(isAtStep ? {...lesson.link, step: lesson.steps.indexOf(currentStep()) + 1} :
    {run, at: state.now + "ns", server: chosen});
  inspect("The address bar now has a link to this run.");
  if (navigator.clipboard) // if the browser refuses, the address bar still has the link
    navigator.clipboard.writeText(location.href).then(() => inspect("Copied a link to this run."), () => {});
}

function wireLessons() {
  const inOrder = lessons => [...lessons].sort((one, other) => one.position - other.position);
  const addChoice = (parent, id, text, link) => {
    add(parent, "button", {id}, text).onclick = () => {
      parent.closest("[popover]").hidePopover();
      document.activeElement.blur();
      openLink(link);
    };
  };
  for (const {name, title, position} of inOrder(CATALOG.tour))
    addChoice(by("tours"), "tour-" + name, `${position}. ${title}`, {tour: name});
  for (const {name, title} of inOrder(CATALOG.mistake).filter(each => !each.name.includes("."))) {
    const row = add(by("mistakes"), "div", {class: "row", role: "group", "aria-label": title});
    add(row, "span", {class: "wide"}, title);
    for (const design in DESIGN_NAMES)
      if (CATALOG.code[design][name]) addChoice(row, `${name}-${design}`, DESIGN_NAMES[design], {mistake: name, design});
  }
  by("continue").onclick = advance;
  by("previous").onclick = () => {
    if (!by("previous").hidden) jumpTo(lesson.steps[lesson.steps.indexOf(currentStep()) - 1]);
  };
  by("share").onclick = () => enqueue(copyLink);
}
