"""A form of each design that fits on one slide, cut out of the sources.

What is shown is the design's own code: the lines from which it comes to a rule of the paper's Figure 2, with that
rule beside them; those at which its state changes; those at which it waits, saves and sends; and the control flow
around them. All else is folded into "…"."""
import html
import re

from compare import flow, follow, size
from compare.source import calls_in

# Mail that the paper does not know.
BESIDE = re.compile(r"case (MAIL|ON)_(UNRECOGNISED|CONNECTED|DISCONNECTED|CONNECTION_LOST|CAMPAIGN|SETTINGS|ROOM|"
                    r"ELECTION_TIMEOUT|READMIT|TRANSFER|CHANGE_MEMBERS|STOP|TIMEOUT_NOW):")
BECOMES = re.compile(r"\b(leave|\w+_become|\w+_campaign|return)\b.*\bRAFT_(FOLLOWER|CANDIDATE|LEADER)\b")
WAITS_OR_WAKES = {name for name, kind in flow.MEANING.items() if kind in ("wait", "lock", "wake", "save")}


class Design:
    def __init__(self, source, design, found):
        self.source = source
        self.names = {}  # (file, line) -> the rules that it comes to
        for rule in found:
            places = list(rule.tagged.get(design, []))
            places += [(call.caller.file, call.line) for call, _ in rule.called.get(design, [])]
            for place in places:
                self.names.setdefault(place, []).append(rule.name())
        self.shared = WAITS_OR_WAKES | {f.name for path in flow.SHARED for f in source.files[path].functions}
        self.functions = source.functions_of(design)
        self.main = [h.function for h in follow.handlers(source, design)]
        self.setters = {f for f in self.functions if (f.file, f.name) in size.setters_of(source, design)}
        self.leads = {}  # function of the design -> the rules and waits that it leads to

    def rules_of(self, function):
        """The rules to which a function of the design leads, and "" where it waits, saves or sends."""
        if function not in self.leads:
            self.leads[function] = found = []
            for line in range(function.line, function.end + 1):
                found += self.names.get((function.file, line), [])
            for call in calls_in(function.body, function):
                found += self.rules_at(call, function)
        return self.leads[function]

    def rules_at(self, call, function):
        if call.name in self.shared:
            return [""]
        callee = self.source.resolve(call.name, function.file)
        if callee in self.setters:
            return [""]  # what begins with a state is not the rule of this line
        return self.rules_of(callee) if callee in self.functions else []

    def shown(self):
        """The functions that deal with messages; where one deals with all, those, too, that it leaves the states to."""
        if len(self.main) > 1:
            return sorted(self.main, key=lambda f: ("follower", "candidate", "leader").index(f.name.split("_")[0]))
        file = self.main[0].file
        return self.main + [f for f in self.functions if f.file == file and f not in self.main and
                            any(f.line <= line <= f.end for path, line in self.names if path == file)]


def short(names):
    """["AppendEntries 1", "AppendEntries 2", "Followers 2"] as "AppendEntries 1-2, Followers 2"."""
    boxes = {}
    for name in sorted(set(filter(None, names))):
        box, number = name.rsplit(" ", 1)
        boxes.setdefault(box, []).append(number)
    return ", ".join(box + " " + (numbers[0] if len(numbers) == 1 else numbers[0] + "-" + numbers[-1]
                                  if int(numbers[-1]) - int(numbers[0]) == len(numbers) - 1 else ", ".join(numbers))
                     for box, numbers in boxes.items())


class Slide:
    """One function, folded."""

    def __init__(self, design, function):
        self.function = function
        self.lines = design.source.files[function.file].lines
        self.notes = {}  # line -> rules
        for line in range(function.line, function.end + 1):
            if (function.file, line) in design.names:
                self.notes.setdefault(line, []).extend(design.names[(function.file, line)])
        for call in calls_in(function.body, function):
            found = design.rules_at(call, function)
            if found:
                self.notes.setdefault(call.line, []).extend(found)
        self.shown = []
        self.names = []  # of a line that is not shown itself

    def is_kept(self, first, last):
        return any(n in self.notes or BECOMES.search(self.lines[n - 1]) for n in range(first, last + 1))

    def show(self, first, last):
        for number in range(first, last + 1):
            text = re.sub(r"\s*/\*.*?\*/", "", self.lines[number - 1])
            self.names += self.notes.get(number, [])
            if text.strip() and "RULE(" not in text:  # which is there for a generated table
                self.shown.append((text, short(self.names)))
                self.names = []

    def fold(self, line):
        text = self.lines[line - 1]
        if not self.shown or self.shown[-1][0].strip() != "…":
            self.shown.append((" " * (len(text) - len(text.lstrip())) + "…", ""))

    def walk(self, statements):
        group = []
        for statement in statements + [None]:
            if group and (statement is None or statement.kind == "label" and group[-1].kind != "label"):
                self.walk_case(group)
                group = []
            if statement is None:
                break
            if group or statement.kind == "label":
                group.append(statement)
            else:
                self.step(statement)

    def walk_case(self, group):
        labels = [s for s in group if s.kind == "label"]
        rest = [s for s in group if s.kind != "label"]
        if not rest or not self.is_kept(group[0].line, group[-1].end) or all(
                BESIDE.search(self.lines[s.line - 1]) for s in labels):
            self.fold(labels[0].line)
            return
        for label in labels:
            if not BESIDE.search(self.lines[label.line - 1]):
                self.show(label.line, label.line)
        for statement in rest:
            if statement.kind not in ("continue", "break") and statement.__dict__.get("value") != []:
                self.step(statement)

    def step(self, statement):
        if not self.is_kept(statement.line, statement.end):
            self.fold(statement.line)
            return
        body = statement.__dict__.get("body")
        if statement.kind == "block":
            self.walk(body)
        elif body is None or getattr(body, "kind", "") != "block":
            self.show(statement.line, statement.end)
        else:
            self.show(statement.line, body.line)
            self.walk(body.body)
            self.show(body.end, body.end)
            if statement.__dict__.get("otherwise") is not None:
                self.step(statement.otherwise)

    def text(self):
        """[(line, rules)]"""
        statements = follow.body_of(self.function)
        brace = next(n for n in range(self.function.line, self.function.end) if self.lines[n - 1] == "{")
        self.show(self.function.line, brace)
        self.walk(statements)
        self.show(self.function.end, self.function.end)
        return self.shown


def slide(source, design, found):
    """[(file, [(line, rules)])] of a design."""
    whole = Design(source, design, found)
    left = whole.shown()
    shown = []
    while True:  # those that are called on the slide
        called = [f for f in left if f in whole.main or
                  any(re.search(r"\b%s\(" % f.name, line) for _, lines in shown for line, _ in lines)]
        if not called:
            return shown
        shown += [(f.file, Slide(whole, f).text()) for f in called]
        left = [f for f in left if f not in called]


FOLDED = ("“…” marks code outside Figure 2. Each line is annotated with the rules of Figure 2 that it reaches; cases "
          "do not fall through.")


def code(source, design, found):
    """The slide of one design as lines for a terminal."""
    for path, lines in slide(source, design, found):
        yield "\n%s" % path
        for line, names in lines:
            yield ("%-100s %s" % (line, names)).rstrip()


def text(source, found):
    """All slides, for a terminal."""
    for design in source.designs:
        yield "==== %s" % design
        yield from code(source, design, found)
        yield ""
    yield FOLDED


STYLE = """
:root { color-scheme: light dark; --back: light-dark(#fff, #14171c); --text: light-dark(#1c2026, #e4e7ec);
  --soft: light-dark(#5e6672, #98a1ae); --rule: light-dark(#1f5fbf, #7db3ff) }
* { box-sizing: border-box }
body { margin: 0; background: var(--back); color: var(--text); font-family: system-ui, sans-serif }
section { height: 100vh; padding: 2vmin 2vw; display: flex; flex-direction: column; break-after: page; overflow: auto }
h1 { margin: 0 0 1vmin; font-size: 3.4vmin } h1 small, footer { font-weight: 400; font-size: 1.8vmin; color: var(--soft) }
main { flex: 1; min-height: 0; display: grid; grid-template-columns: 1fr 1fr 1fr; gap: 1.5vw }
main.many { display: block; columns: 2; column-fill: auto }
div { break-inside: avoid; margin-bottom: 1.6vmin } h2 { font-size: 1.7vmin; font-weight: 400; margin: 0; color: var(--soft) }
pre { margin: 0; font: min(.72vw, 1.25vh)/1.3 ui-monospace, monospace; white-space: pre-wrap }
pre span { display: block; padding-left: calc(var(--in) * 1ch + 2ch); text-indent: -2ch }
pre u { white-space: nowrap; text-decoration: none }
main.many pre { font-size: min(.95vw, 1.6vh) }
pre i { color: var(--rule); font-style: normal; font-family: system-ui, sans-serif; font-size: .9em; padding-left: 1ch }
@media (max-width: 800px) { section { height: auto } main, main.many { display: block; columns: 1 } pre { font-size: 11px } h1 { font-size: 1.2em }
  h1 small, h2, footer { font-size: .8em } }
@page { size: 33cm 19cm; margin: 0 }
"""


def joined(lines):
    """A statement of several lines as one: a browser breaks it where it must."""
    whole = []
    for line, names in lines:
        before = whole[-1][0] if whole else ""
        if before.count("(") > before.count(")") or before.endswith(("=", "?")) or line.lstrip().startswith(("? ", ": ")):
            space = "" if before.endswith("(") else " "
            whole[-1] = (before + space + line.strip(), ", ".join(filter(None, (whole[-1][1], names))))
        else:
            whole.append((line, names))
    return whole


def html_line(line, names):
    depth = (len(line) - len(line.lstrip())) // 2
    note = "<i>%s</i>" % html.escape(names) if names else ""
    whole = re.sub(r"[\w.]+-&gt;[\w.]+", r"<u>\g<0></u>", html.escape(line.strip()))
    return '<span style="--in:%d">%s%s</span>' % (depth, whole, note)


def markup(parts):
    """Parts of a slide() as one listing, for a page with the report's style."""
    return '<pre class="folded" tabindex="0">%s</pre>' % "".join(
        "<b>%s</b>%s" % (path, "".join(html_line(*line) for line in joined(lines))) for path, lines in parts)


def page(source, found):
    """One page, a slide a design."""
    slides = []
    for design in source.designs:
        parts = ["<div><h2>%s</h2><pre>%s</pre></div>" % (path, "".join(html_line(*line) for line in joined(lines)))
                 for path, lines in slide(source, design, found)]
        slides.append("<section id=\"%s\"><h1>%s <small>%s</small></h1><main%s>%s</main><footer>%s</footer></section>" % (
            design, design, source.folder(design), ' class="many"' if len(parts) > 3 else "", "".join(parts), FOLDED))
    return ('<!doctype html><html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">'
            "<title>mailraft: the designs, a slide each</title><style>%s</style>%s</html>\n" % (STYLE, "\n".join(slides)))
