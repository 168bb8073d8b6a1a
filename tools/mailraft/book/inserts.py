"""What a chapter takes from the project. The paragraph "@NAME ARGUMENT..." calls Inserts.insert_NAME."""
import contextlib
import inspect
import io
import os
import shlex
import subprocess
from html import escape

import pygments
from pygments.formatters import HtmlFormatter
from pygments.lexers import get_lexer_by_name

from mailraft.book import primer_pictures, primer_runs
from mailraft.compare import drawing, flow, page, pages, prose, rules, size, slides
from mailraft.compare.source import Source
from mailraft.lab.course import Failure, Refused

LANGUAGES = {"c": "c", "h": "c", "py": "python", "python": "python", "go": "go", "js": "js", "sh": "sh", "edit": "diff",
             "patch": "diff", "proto": "protobuf"}


class Mistake(Exception):
    """A chapter asks for something that the project does not have."""


def read(path):
    try:
        with open(path, encoding="utf-8", errors="replace") as file:
            return file.read()
    except OSError as error:
        raise Mistake("cannot read %s: %s" % (path, error.strerror)) from None


def coloured(code, language):
    lexer = get_lexer_by_name(LANGUAGES.get(language, "text"), stripnl=False)
    return pygments.highlight(code, lexer, HtmlFormatter(nowrap=True))


def numbered(path, first=1, last=None, anchor=None):
    """With an `anchor` such as "L", line 12 gets the ID "L12"."""
    code = "\n".join(read(path).split("\n")[first - 1:last])
    lines = coloured(code, path.rsplit(".", 1)[-1]).splitlines()
    return "".join(
        '<code data-n="%d"%s>%s\n</code>' % (number, ' id="%s%d"' % (anchor, number) if anchor else "", line)
        for number, line in enumerate(lines, first))


def listing(path, first=1, last=None, anchor=None):
    return '<pre class="listing" tabindex="0">%s</pre>' % numbered(path, first, last, anchor)


def figure(body, caption, kind=""):
    return '<figure class="%s">%s<figcaption>%s</figcaption></figure>' % (kind, body, caption)


def cited(sheet, path, first=1, last=None, anchor=None):
    return figure(listing(path, first, last, anchor), '<a href="%s">%s</a>' % (sheet.link(path, "L%d" % first), path))


def excerpts(path, spans):
    """One listing of several spans, such as "FIRST .. LAST" or "ONLY". Each text is searched for after the previous one."""
    lines, parts, last = read(path).split("\n"), [], 0
    for span in spans:
        numbers = []
        for text in span.split(" .. "):
            numbers.append(next((number for number, line in enumerate(lines, 1)
                                 if number > (numbers or [last])[-1] and text in line), 0))
            if not numbers[-1]:
                raise Mistake("%s has no line with '%s' after line %d" % (path, text, last))
        parts += ['<code class="gap">⋮\n</code>'] * (0 < last < numbers[0] - 1)
        parts.append(numbered(path, numbers[0], numbers[-1]))
        last = numbers[-1]
    return '<pre class="listing" tabindex="0">%s</pre>' % "".join(parts)


class Inserts:
    def __init__(self, build, out):
        self.build, self.out = build, out
        self.source = Source(os.getcwd())
        self.rules = rules.find(self.source)
        self.primer_shown = {}  # for each file of the primer, how many of its lines

    def expand(self, sheet, line):
        try:
            name, *arguments = shlex.split(line[1:])
            method = getattr(self, "insert_" + name)
            inspect.signature(method).bind(sheet, *arguments)
        except (AttributeError, TypeError, ValueError):
            raise Mistake("cannot understand '%s': tools/mailraft/book/README.md lists the inserts" % line) from None
        try:
            return method(sheet, *arguments)
        except (flow.Missing, subprocess.TimeoutExpired, Failure, Refused) as error:
            raise Mistake(str(error)) from None

    def find_function(self, name, path=None):
        found = [one for one in self.source.functions.get(name, []) if path in (None, one.file)]
        found = [one for one in found if not one.static] or found
        if len(found) != 1:
            raise Mistake("%s has %s function %s()" % (path or "server/", "more than one" if found else "no", name))
        return found[0]

    def known(self, design):
        if design not in self.source.designs:
            raise Mistake("there is no design %s, only %s" % (design, ", ".join(self.source.designs)))
        return design

    # ---- documents ----

    def insert_contents(self, sheet):
        return sheet.book.contents(sheet.root)

    def insert_include(self, sheet, path, title=None):
        body = sheet.block(page.heading(2, title)) + sheet.excerpt(path, None) if title else sheet.document(path, deeper=1)
        return '<section id="%s">%s</section>' % (page.slug(path), body)

    def insert_quote(self, sheet, path, heading=None):
        return '<aside><p class="number">From <a href="%s">%s</a></p>%s</aside>' % (
            sheet.link(path), path, sheet.excerpt(path, heading))

    def insert_tradeoffs(self, sheet, design):
        blocks, missing = prose.blocks(self.source)
        if missing:
            raise Mistake(missing[0])
        texts, heading = [], None
        for block in blocks:
            if block.kind == "heading":
                heading = block.text
            elif heading == self.known(design):
                texts += block.texts
        return sheet.block(page.items(texts))

    # ---- code ----

    def insert_file(self, sheet, path):
        return cited(sheet, path)

    def insert_lines(self, sheet, path, begin, end):
        lines = read(path).split("\n")
        try:
            first = next(i for i, line in enumerate(lines) if begin in line)
            last = next(i for i, line in enumerate(lines) if end in line and i >= first)
        except StopIteration:
            raise Mistake("%s has no lines from '%s' to '%s'" % (path, begin, end)) from None
        return cited(sheet, path, first + 1, last + 1)

    def insert_primer(self, sheet, name, before=None):
        path = "tools/primer/" + name
        lines, shown = read(path).splitlines(), self.primer_shown.get(name, 0)
        last = len(lines) if before is None else next((i for i in range(shown, len(lines)) if before in lines[i]), 0)
        if last <= shown:
            raise Mistake("%s has nothing left to show%s" % (path, " before '%s'" % before if before else ""))
        self.primer_shown[name] = last
        return cited(sheet, path, shown + 1, last, "primer-%s-L" % name[:-len(".c")] if name.endswith(".c") else None)

    def insert_flows(self, sheet, loops, handlers):
        sides = [("Loops", "tools/primer/per_state.c", loops), ("Handlers", "tools/primer/dispatch.c", handlers)]
        return '<figure class="broad beside">%s</figure>' % "".join(
            '<div><p><b>%s</b>, in <a href="%s">%s</a></p>%s</div>' % (
                title, sheet.link(path), os.path.basename(path), excerpts(path, spans.split(" | ")))
            for title, path, spans in sides)

    def insert_function(self, sheet, name, path=None):
        function = self.find_function(name, path)
        above = [line for line, text in self.source.files[function.file].comments
                 if line + text.count("\n") == function.line - 1]
        return cited(sheet, function.file, min(above + [function.line]), function.end)

    def insert_loops(self, sheet, design):
        return "".join(cited(sheet, path) for path in slides.files(self.source, self.known(design)))

    def insert_rules(self, sheet):
        rows = []
        for rule in self.rules:
            places = {function: page.Ref(path, line, function.name + "()") for path, line, function in rule.stands}
            rows.append([rule.name(), [[place, " "] for place in places.values()] or "in each design's control flow"])
        return sheet.block(page.table(["Rule of Figure 2", "Where it is implemented"], rows))

    # ---- pictures and runs ----

    def insert_picture(self, sheet, name, caption):
        if name not in primer_runs.SCRIPTS:
            raise Mistake("the primer has no run %s, only %s" % (name, ", ".join(primer_runs.SCRIPTS)))
        return figure(primer_pictures.markup(primer_runs.play(primer_runs.SCRIPTS[name])), escape(caption))

    def insert_threads(self, sheet):
        stacks = [[page.paragraph(page.Strong(design)), page.figures({design: one["picture"]})]
                  for design, one in pages.flows(self.source).items() if design in self.source.designs]
        return figure(sheet.block(page.columns(stacks)), drawing.LEGEND, "broad")

    def insert_sizes(self, sheet):
        return figure(sheet.block(page.figures(size.charts(self.source, size.groups(self.source)))),
                      "Counted in the files that only a design runs. Complexity is McCabe's, with a whole switch counted once.")

    def insert_paper(self, sheet, scenario):
        return self.timeline(sheet, scenario, None, None, paper=True)

    def insert_run(self, sheet, scenario, design=None, walk=None):
        return self.timeline(sheet, scenario, design, walk, paper=False)

    def timeline(self, sheet, scenario, design, walk, paper):
        read(scenario)
        name = os.path.basename(scenario)[:-len(".scn")].split("-", 1)[-1]
        address = "runs/%s.html" % "-".join(filter(None, (name, design, "paper" if paper else None)))
        with contextlib.redirect_stdout(io.StringIO()) as said:
            if not pages.write(self.source, self.build, scenario, 1, os.path.join(self.out, address),
                               design or self.source.designs[0], drawings=design is not None, paper=paper):
                raise Mistake("the scenario fails: " + said.getvalue())
        address += "?" + walk if walk else ""
        return figure('<iframe src="%s" title="Timeline: %s" loading="lazy"></iframe>' % (address, name),
                      'A run of <a href="%s">%s</a>%s. <a href="%s">Open it in the full window.</a>' % (
                          sheet.link(scenario), scenario, " in paper mode" if paper else "", address),
                      "broad tall" if design else "broad")

    def insert_raftsim(self, sheet, *words):
        done = subprocess.run([os.path.join(self.build, "raftsim"), *words], stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT, text=True, timeout=300)
        if done.returncode != 0 and (words[:1], done.returncode) != (("why",), 69):  # it has found a reason
            raise Mistake("raftsim fails: " + done.stdout)
        return '<pre class="said"><b>$ raftsim %s</b>\n%s</pre>' % (escape(shlex.join(words)), escape(done.stdout))
