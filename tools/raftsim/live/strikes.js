// Experiments: one line of the primer is struck out, the student guesses, and a staged run shows the result.
import {GENERAL_RUN, STAGED} from "./catalog.js";
import {whileBusy} from "./control.js";
import {add, by, changed, ms} from "./dom.js";
import {bearsOut, designOf, tryRuns, withoutLine} from "./grading.js";
import {actInLesson, advance, isLastStep, openLesson, showLesson} from "./lessons.js";
import {primerFile} from "./primer_code.js";
import {request, state, withScratchRuns} from "./simulation.js";
import {isStepOver, where} from "./where.js";

const OUTCOMES = {data: "Wrong data", stall: "No service", outage: "Brief outage", stop: "Hang or crash", nothing: "Nothing"};
const CHECK_WORDS = [[/^expect answer (\w+) (.*)/, "Client $1 should have got $2 by now."],
  [/^not expect answer (\w+) (.*)/, "Client $1 should not have got $2."],
  [/^expect value (\S+) (\S+) on all/, "Every server should have $1 = $2 by now."],
  [/^expect value (\S+) (\S+) on (\d),(\d)$/, "S$3 and S$4 should have $1 = $2 by now."],
  [/^not expect value (\S+) (\S+) on (\d)$/, "S$3 should not have $1 = $2."],
  [/^expect state (\d) (\w+)/, "S$1 should be the $2."], [/^/, "This does not hold: "]];
const trials = new Map(); // by place

export const isGuessing = () => Boolean(where.lesson?.place && state.struck) && where.step === 0;

function checkInWords(failure) {
  const check = failure.replace("after 0ms ", ""), [pattern, sentence] = CHECK_WORDS.find(([each]) => each.test(check));
  return check.replace(pattern, sentence);
}

async function finish(scenario) {
  await new Promise(resolve => setTimeout(resolve)); // lets the browser show that the page is busy
  await request("open", scenario);
  await request("seek", state.end + "ns");
  return state;
}

async function trialsOf(place) {
  if (!trials.has(place))
    trials.set(place, await whileBusy("Trying every run without this line…", () => withScratchRuns(() => tryRuns(finish, [GENERAL_RUN, ...STAGED], place))));
  return trials.get(place);
}

// It describes what has happened, because the run's own captions are about another line.
function captionOf({found, failure, served}) {
  const harmless = "*No run shows harm.* In this one, ";
  return {
    data: () => "Without this line, this run ends with *wrong data*.",
    stop: () => "Without this line, a server *hangs or crashes* in this run.",
    stall: () => "Without this line, the client gets *no service*. It is not served later either, even if it asks every server again.",
    outage: () => `Without this line, the client's command fails. It is served *only when it asks again*, at ${ms(served.returns)}.`,
    late: () => harmless + `the client is only *served later*, at ${ms(served.returns)}.`,
    differs: () => harmless + "things only *go differently* without the line. " + checkInWords(failure),
  }[found]();
}

// For a line without a run of its own. A line can do harm in several ways, so a run that bears out `wanted` comes first.
async function borrowRun(place, wanted) {
  // A brief outage can be mere chance, so it makes no other guess wrong.
  const results = await trialsOf(place), harmful = results.filter(({found}) => found === "outage" ? wanted === found : Object.hasOwn(OUTCOMES, found));
  const result = harmful.find(each => each.found === wanted) ?? harmful.find(each => bearsOut(each.found, wanted)) ?? results[0];
  const {run, found, at, failure} = result, [question, ending] = GENERAL_RUN.steps;
  // The logs come first, because they list every command. The ring has only each client's last, so a correct read can look stale there.
  const look = found === "stop" ? {view: "change", panels: ["code", "ring"]} : {view: "", panels: ["logs", "ring"]};
  const last = found ? {at, server: +failure?.match(/^S(\d)/)?.[1] || run.steps.at(-1).server, text: captionOf(result), ...look} : ending;
  return {...GENERAL_RUN, scenario: run.scenario, struck: result.scenario, shows: result === results[0] ? undefined : found,
    restored: "Every client that reaches a majority gets the right reply.", outcome: harmful.includes(result) ? found : "",
    ending: run.steps.at(-1), steps: [question, last]};
}

// A staged run shows one kind of harm. Another run may bear out a different guess.
async function stagedRun(staged, guess) {
  const isOpen = guess !== "nothing" && Object.hasOwn(OUTCOMES, guess) && !bearsOut(staged.outcome, guess);
  return {...staged, struck: withoutLine(staged.scenario, staged.place),
    isGuessShownElsewhere: isOpen && (await trialsOf(staged.place)).some(each => bearsOut(each.found, guess))};
}

// `strike` is the name of a staged run, or FILE:LINE. Returns a lesson, or undefined if there is no such line.
export async function experimentOf({strike, restored, guess, shows}) {
  const staged = STAGED.find(each => [each.name, each.place].includes(strike)), place = staged?.place ?? strike, [name, line] = place.split(":");
  if (!primerFile(name)?.strikable.includes(+line)) return undefined;
  const run = staged ? await stagedRun(staged, guess) : await borrowRun(place, guess ?? shows);
  const link = {strike: staged?.name ?? place, ...run.shows && {shows: run.shows}}, design = designOf(place);
  if (!restored) return {...run, place, link, design, scenario: run.struck};
  const step = {...run.ending ?? run.steps.at(-1), text: "*The same run, with the line restored.* " + run.restored};
  return {...run, place, design, link: {...link, restored: "yes"}, start: 1, steps: [step]};
}

// Why a run of the primer has ended. Asterisks enclose the main words.
export const primerFailure = () => "*The run ends here.* " + (state.property === "expectation" ? checkInWords(state.failure) : state.failure);

function verdictOn(guess) {
  const {outcome, isGuessShownElsewhere} = where.lesson, [said, seen] = [guess, outcome].map(each => OUTCOMES[each]?.toLowerCase());
  if (!outcome) return `Your guess: ${said}. No run proves it right or wrong.`;
  if (guess === outcome) return `You guessed right: ${seen}.`;
  if (bearsOut(outcome, guess)) return `You guessed right: ${said}, because a server hangs or crashes.`;
  return isGuessShownElsewhere ? `You guessed right: another run shows ${said}. This one shows ${seen}.` : `Your guess: ${said}. Result: ${seen}.`;
}

// The captions say "this line", also in steps that show no code.
export function drawStruckLine() {
  const [name, line] = where.lesson?.place?.split(":") ?? [];
  by("struck").hidden = !name;
  if (!name || !changed("struck", name, line, state.struck)) return;
  const {rows} = primerFile(name), row = rows.find(each => each.line === +line);
  by("struck").replaceChildren();
  add(by("struck"), "small", {}, `${name}:${line} `);
  if (/^\w+;$/.test(row.text)) add(by("struck"), "span", {}, rows[row.parent].text);
  add(by("struck"), state.struck ? "del" : "span", {}, row.text);
}

export function drawGuess() {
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
    () => openLesson({...lesson.link, restored: !lesson.link.restored, guess});
  add(box, "button", {id: "other-line"}, "Choose another").onclick = () => openLesson({tour: "source"});
}
