// ---- experiments: one line of the primer is struck out, the student guesses, and a staged run shows the result ----
/* global CATALOG, SENTENCES, actInLesson, add, advance, by, changed, isLastStep, isStepOver, noticed, openLesson, primerFile, request,
   showLesson, state, where, withScratchRuns */
/* exported STAGED, drawGuess, drawStruckLine, experimentOf, isGuessing, primerFailure */
const STAGED = CATALOG.strike.filter(each => each.place);
const OUTCOMES = {data: "Wrong data", stall: "No service", stop: "Hang or crash", nothing: "Nothing"};
const GENERAL_RUN = CATALOG.strike.find(each => !each.place);
const FINDINGS = ["data", "stop", "stall", "differs", ""]; // the most telling first
const CHECK_WORDS = [[/^expect answer (\w+) (.*)/, "Client $1 should have got $2 by now."],
  [/^not expect answer (\w+) (.*)/, "Client $1 should not have got $2."],
  [/^expect value (\S+) (\S+) on all/, "Every server should have $1 = $2 by now."],
  [/^expect value (\S+) (\S+) on (\d),(\d)$/, "S$3 and S$4 should have $1 = $2 by now."],
  [/^not expect value (\S+) (\S+) on (\d)$/, "S$3 should not have $1 = $2."],
  [/^expect state (\d) (\w+)/, "S$1 should be the $2."], [/^/, "This does not hold: "]];
const trials = new Map(); // by place

SENTENCES.Said = event => event.text;

const isGuessing = () => Boolean(where.lesson?.place && state.struck) && where.step === 0;
const withoutLine = (run, place) => run.scenario.replace(/^primer$/m, "primer without " + place);

// One of FINDINGS. A run whose script has become impossible shows nothing, and one that merely goes differently proves no harm.
function finding() {
  if (noticed()) return "data";
  if (!state.failed || state.property === "action") return "";
  if (state.property !== "expectation") return "stop";
  return /ms expect answer /.test(state.failure) ? "stall" : "differs";
}

// Plays every run without the line. Returns what each has shown and when it ended, the most telling first.
async function tryAllRuns(place, design) {
  const results = [];
  for (const run of [GENERAL_RUN, ...STAGED]) {
    await request("open", `design ${design}\n` + withoutLine(run, place));
    await request("seek", state.end + "ns");
    results.push({run, found: finding(), at: state.now, server: +state.failure?.match(/^S(\d)/)?.[1] || run.steps.at(-1).server});
  }
  return results.sort((one, other) => FINDINGS.indexOf(one.found) - FINDINGS.indexOf(other.found));
}

// For a line without a run of its own. A line can do harm in several ways, so a run that bears out the guess comes first.
async function borrowRun(place, design, guess) {
  if (!trials.has(place)) trials.set(place, await withScratchRuns(() => tryAllRuns(place, design)));
  const results = trials.get(place), {run, found, at, server} = results.find(each => guess && each.found === guess) ?? results[0];
  const [question, ending] = GENERAL_RUN.steps, restored = run.restored ?? "Every client that reaches a majority gets the right reply.";
  const which = run.place ? `The run that is staged for “${run.title}”` : "A run with writes, a partition, a restart and a read";
  const text = `${which} ${found === "differs" ? "goes differently" : "*goes wrong*"} without this line. With all lines in place: ${restored}`;
  const result = {at, server, text, ...found === "stop" ? {view: "change", panels: ["code", "ring"]} : {view: "", panels: ["ring", "logs"]}};
  return {...GENERAL_RUN, scenario: run.scenario, restored, outcome: found in OUTCOMES ? found : "", ending: run.steps.at(-1),
    steps: [question, found ? result : ending]};
}

// `wanted` is the name of a staged run, or FILE:LINE. Returns a lesson, or undefined if there is no such line.
async function experimentOf(wanted, isRestored, guess) {
  const staged = STAGED.find(each => [each.name, each.place].includes(wanted)), place = staged?.place ?? wanted, [name, line] = place.split(":");
  if (!primerFile(name)?.strikable.includes(+line)) return undefined;
  const link = {strike: staged?.name ?? place}, design = name === "dispatch.c" ? "dispatch" : "per-state";
  const run = staged ?? await borrowRun(place, design, guess);
  if (!isRestored) return {...run, place, link, design, scenario: withoutLine(run, place)};
  const step = {...run.ending ?? run.steps.at(-1), text: "*The same run, with the line restored.* " + run.restored};
  return {...run, place, design, link: {...link, restored: "yes"}, start: 1, steps: [step]};
}

// Why a run of the primer has ended. Asterisks enclose the main words.
function primerFailure() {
  if (state.property !== "expectation") return `*The run ends here.* ${state.failure}`;
  const check = state.failure.replace("after 0ms ", ""), [pattern, sentence] = CHECK_WORDS.find(([each]) => each.test(check));
  return "*The run ends here.* " + check.replace(pattern, sentence);
}

function verdictOn(guess) {
  const {outcome} = where.lesson, [said, seen] = [guess, outcome].map(each => OUTCOMES[each]?.toLowerCase());
  if (!outcome) return `Your guess: ${said}. No run proves it right or wrong.`;
  return guess === outcome ? `You guessed right: ${seen}.` : `Your guess: ${said}. Result: ${seen}.`;
}

// The captions say "this line", also in steps that show no code.
function drawStruckLine() {
  const [name, line] = where.lesson?.place?.split(":") ?? [];
  by("struck").hidden = !name;
  if (!name || !changed("struck", name, line, state.struck)) return;
  const {rows} = primerFile(name), row = rows.find(each => each.line === +line);
  by("struck").replaceChildren();
  add(by("struck"), "small", {}, `${name}:${line} `);
  if (/^\w+;$/.test(row.text)) add(by("struck"), "span", {}, rows[row.parent].text);
  add(by("struck"), state.struck ? "del" : "span", {}, row.text);
}

function drawGuess() {
  const box = by("guess"), {lesson, guess} = where, isOver = Boolean(lesson?.place) && isLastStep() && isStepOver();
  box.hidden = !isGuessing() && !isOver;
  if (!changed("guess", lesson?.link, isGuessing(), isOver, guess) || box.hidden) return;
  box.replaceChildren();
  if (isGuessing()) {
    add(box, "b", {}, "Without it, what will break?");
    for (const [outcome, label] of Object.entries(OUTCOMES)) {
      add(box, "button", {id: "guess-" + outcome}, label).onclick =
        () => actInLesson(() => showLesson({...lesson.link, guess: outcome}).then(advance));
    }
    return;
  }
  if (Object.hasOwn(OUTCOMES, guess) && state.struck) add(box, "span", {id: "guessed"}, verdictOn(guess));
  add(box, "button", {id: "restore"}, state.struck ? "Restore the line" : "Strike it out again").onclick =
    () => openLesson({strike: lesson.place, restored: !lesson.link.restored, guess});
  add(box, "button", {id: "other-line"}, "Choose another").onclick = () => openLesson({tour: "source"});
}
