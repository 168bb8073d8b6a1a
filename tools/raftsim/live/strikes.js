// ---- experiments: one line of the primer is struck out, the student guesses, and a staged run shows the result ----
/* global CATALOG, SENTENCES, add, advance, by, changed, currentStep, hasStopped, lesson, noticed, openLesson, primerFile, state */
/* exported STAGED, drawGuess, drawStruckLine, experimentOf, primerFailure */
const STAGED = CATALOG.strike.filter(each => each.place);
const OUTCOMES = {data: "Wrong data", stall: "No service", stop: "Hang or crash", nothing: "Nothing"};
const guesses = new Map(); // by place

SENTENCES.Said = event => event.text;

// `wanted` is the name of a staged run, or FILE:LINE. Returns a lesson, or undefined if there is no such line.
function experimentOf(wanted, isRestored) {
  const staged = STAGED.find(each => [each.name, each.place].includes(wanted)), place = staged?.place ?? wanted;
  const run = staged ?? CATALOG.strike.find(each => !each.place), [name, line] = place.split(":");
  if (!primerFile(name)?.strikable.includes(+line)) return undefined;
  const link = {strike: staged?.name ?? place}, design = name === "dispatch.c" ? "dispatch" : "per-state";
  if (!isRestored) return {...run, place, link, design, scenario: run.scenario.replace(/^primer$/m, "primer without " + place)};
  const text = "*The same run, with the line restored.* " + (run.restored ?? "Every client that reaches a majority gets the right reply.");
  return {...run, place, design, link: {...link, restored: "yes"}, start: 1, steps: [{...run.steps.at(-1), text}]};
}

// Why a run of the primer has ended. Asterisks enclose the main words.
function primerFailure() {
  if (state.property !== "expectation") return `*The run ends here.* ${state.failure}`;
  const [, client, reply] = state.failure.match(/ms expect answer (\w+) (.*)/) ?? [];
  const [, key, value] = state.failure.match(/ms expect value (\S+) (\S+) on all/) ?? [];
  return "*The run ends here.* " + (client ? `Client ${client} should have got ${reply} by now.` :
    key ? `Every server should have ${key} = ${value} by now.` : "This does not hold: " + state.failure.replace("after 0ms ", ""));
}

const outcomeOfRun = () => lesson.outcome ?? (!state.failed ? "nothing" : state.property !== "expectation" ? "stop" : noticed() ? "data" : "stall");

// The captions say "this line", also in steps that show no code.
function drawStruckLine() {
  const [name, line] = lesson?.place?.split(":") ?? [];
  by("struck").hidden = !name;
  if (!name || !changed("struck", name, line, state.struck)) return;
  const {rows} = primerFile(name), row = rows.find(each => each.line === +line);
  by("struck").replaceChildren();
  add(by("struck"), "small", {}, `${name}:${line} `);
  if (/^\w+;$/.test(row.text)) add(by("struck"), "span", {}, rows[row.parent].text);
  add(by("struck"), state.struck ? "del" : "span", {}, row.text);
}

function drawGuess() {
  const box = by("guess"), step = lesson?.place && currentStep();
  const isFirst = Boolean(step && state.struck) && step === lesson.steps[0];
  const isOver = Boolean(step) && step === lesson.steps.at(-1) && (hasStopped() || state.now === step.at);
  box.hidden = !isFirst && !isOver;
  if (!changed("guess", lesson?.link, isFirst, isOver, isOver && guesses.get(lesson.place)) || box.hidden) return;
  const {place} = lesson, guess = guesses.get(place);
  box.replaceChildren();
  if (isFirst) {
    add(box, "b", {}, "Without it, what will break?");
    for (const [outcome, label] of Object.entries(OUTCOMES))
      add(box, "button", {id: "guess-" + outcome}, label).onclick = () => { guesses.set(place, outcome); advance(); };
    return;
  }
  if (guess && state.struck) {
    const outcome = outcomeOfRun(), [said, seen] = [guess, outcome].map(each => OUTCOMES[each].toLowerCase());
    add(box, "span", {id: "guessed"}, guess === outcome ? `You guessed right: ${seen}.` : `Your guess: ${said}. Result: ${seen}.`);
  }
  add(box, "button", {id: "restore"}, state.struck ? "Restore the line" : "Strike it out again").onclick =
    () => openLesson({strike: place, restored: Boolean(state.struck)});
  add(box, "button", {id: "other-line"}, "Choose another").onclick = () => openLesson({tour: "source"});
}
