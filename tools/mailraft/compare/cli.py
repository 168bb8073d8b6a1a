"""raftcompare - the designs of the server side by side, in build/compare/report.md and report.html.

Reads the sources, plays a scenario with every design, starts real clusters of each and measures
them. Which designs there are is read from SERVER_DESIGNS in server/replica/replica.h. Exit: 0; 1 something
that belongs into the report was not found (a rule that a design does not come to, a state without a
handler, a line that the prose speaks of); 64 wrong usage; 66 a program is missing; 75 the report
was written, but measurements are missing (the same command adds them)."""
import argparse
import os
import shutil
import signal
import sys

from mailraft.compare import drawing, flow, follow, measure, mistakes, page, pages, prose, rules, size, slides
from mailraft.compare import conclusions, lecture, story
from mailraft.compare.source import Source
from mailraft.harness import BUILD, INSTALLED, TOP, open_standard_streams, release


def parse_arguments():
    parser = argparse.ArgumentParser(
        prog="raftcompare", description="Compare the designs; write report.md, report.html and timeline.html.",
        epilog="Example: raftcompare --html designs.html. If benchmarks fail or are interrupted, the report is "
               "partial and the exit status is 75; repeat the command to resume.")
    inputs = parser.add_argument_group("input")
    output = parser.add_argument_group("output")
    timing = parser.add_argument_group("benchmarks")
    inputs.add_argument("--build", default=BUILD, metavar="DIR",
                        help="directory of raftd and raftsim (default: build/release)")
    inputs.add_argument("--sources", default=TOP, metavar="DIR",
                        help="source tree to analyse (default: this one)")
    output.add_argument("--out", default="build/compare", metavar="DIR",
                        help="report directory (default: build/compare)")
    timing.add_argument("--no-measure", action="store_true",
                        help="skip the benchmarks")
    output.add_argument("--check", action="store_true",
                        help="only check that every design has all rules and handlers")
    inputs.add_argument("--scenario", default="test/scenarios/12-fail-over.scn", metavar="FILE",
                        help="scenario to run (default: %(default)s)")
    output.add_argument("--html", metavar="FILE",
                        help="only write an HTML timeline of the scenario in each design")
    output.add_argument("--pages", metavar="DIR",
                        help="only write the introductory timelines and slides")
    output.add_argument("--slides", action="store_true",
                        help="only print each design's files for Figure 2; with --html, write the lecture")
    inputs.add_argument("--seed", type=int, default=1, help="scenario seed (default: 1)")
    timing.add_argument("--runs", type=int, default=3, metavar="N",
                        help="measure N times and report the medians (default: 3)")
    timing.add_argument("--seconds", type=float, default=2, metavar="S",
                        help="approximate duration of each benchmark (default: 2)")
    timing.add_argument("--kills", type=int, default=5, metavar="N",
                        help="failovers per run (default: 5)")
    release.add_version_option(parser)
    arguments = parser.parse_args()
    if min(arguments.runs, arguments.seconds, arguments.kills) <= 0:
        parser.error("--runs, --seconds and --kills must be greater than 0")
    return arguments


def summary(source, rule_count, sizes):
    shared = sum(sizes[g]["lines"] for g in sizes if g.startswith("shared"))
    return [page.heading(2, "In numbers"),
            page.paragraph("All designs call the same %d rules of Figure 2. The rules and their shared support code "
                           "are %d lines; the numbers below cover the code specific to each "
                           "design." % (rule_count, shared)),
            page.figures(size.charts(source, sizes))]


def opening_blocks(source):
    def stack(title, paths):
        return [page.heading(3, title)] + [block for path in paths for block in slides.listing(source, path)]

    rest = ["server/dispatch/%s.c" % name for name in ("timers", "transitions", "flush")]
    pictures = [[page.heading(3, "The %s design" % design),
                 page.figures({"control flow of " + design: pages.flows(source)[design]["picture"]})]
                for design in source.variants]
    return [page.heading(2, "The loops and the handler"),
            page.paragraph("Figure 2, written state by state and message by message. The files are shown whole."),
            page.columns([stack("A loop for each state", slides.files(source, "per-state")),
                          stack("One handler", slides.files(source, "dispatch") + rest)]),
            page.heading(2, "Threads"),
            page.paragraph(["The drawings are made from the sources. " + drawing.LEGEND + " In ",
                            page.Link("timeline.html"), " you can follow a vote or a write through them."]),
            page.columns(pictures)]


def mistake_blocks():
    rows = [[prose.text_of(None, cell, []) for cell in row] for row in mistakes.recorded()]
    return [page.heading(2, "The same mistakes in each design"),
            page.paragraph(["The lines that each mistake removes and adds, and the first test that catches it, "
                            "as recorded by ", page.Code("make mistakes"), ". "
                            "dispatch-mailbox runs the dispatch handler on one thread, behind the mailbox."]),
            page.table(["mistake", *mistakes.DESIGNS], rows, wide=True)]


def handler_titles(source):
    """The variants of a design share its handler, and so its column."""
    return [" and ".join(name for name in source.variants if source.folder(name) == source.folder(design))
            for design in source.designs]


def rule_blocks(source, found):
    return [page.heading(2, "Figure 2, rule by rule"),
            page.paragraph("Where each rule is defined, and where each design calls it. “Tag” means that the design's "
                           "own control flow implements all or part of the rule. Each line is followed by the call "
                           "chain down to the rule."),
            page.table(["rule", "defined in"] + handler_titles(source), rule_rows(source, found),
                       wide=True)]


def rule_rows(source, found):
    return list(rules.rows(source, found))


def table_blocks(source):
    blocks = [page.heading(2, "What happens to each message in each state"),
              page.paragraph("Traced through the sources from the point where a design receives its mail, for a known "
                             "state and input. Further conditions follow “if”. Functions without side effects are "
                             "omitted, and so are the extensions, which all designs share.")]
    for design in source.designs:
        if os.path.exists(os.path.join(source.top, source.folder(design), "TABLE.md")):
            blocks.append(page.paragraph([
                "What the running code does is in ", page.Code(source.folder(design) + "TABLE.md"),
                ", which a test keeps up to date."]))
    for state, rows in follow.tables(source):
        blocks.append(page.heading(3, "As a " + state))
        blocks.append(page.table(["input"] + handler_titles(source), rows, wide=True))
    return blocks


def size_blocks(source, sizes):
    return [page.heading(2, "Size and complexity"),
            page.table([""] + list(sizes), size.size_rows(sizes), numbers=True),
            page.heading(3, "The most complex functions"),
            page.table([""] + source.variants, list(size.function_rows(source, sizes))),
            page.heading(3, "Places to maintain"),
            page.table([""] + source.variants, list(size.place_rows(source)))]


def story_blocks(source, arguments):
    stories = {d: story.play(TOP, os.path.join(TOP, arguments.build), arguments.scenario, d,
                             arguments.seed) for d in source.variants}
    rows = list(story.table_rows(stories))
    alike = sum(1 for row in rows if "·" not in row[1:])
    return [page.heading(2, "One scenario in each design"),
            page.paragraph(["Played by ", page.Code("raftsim play %s --seed %d" % (
                arguments.scenario, arguments.seed)),
                ": the same cluster, network, disks and commands. Times are virtual. Matching events share a row; a "
                "dot means that a design has no such event there. %d of %d rows are alike." % (alike, len(rows))]),
            page.heading(3, "Events by kind"),
            page.table(["event"] + source.variants, list(story.summary_rows(stories)),
                       numbers=True),
            page.heading(3, "The trace"),
            page.table(["server: event"] + source.variants, rows, numbers=True)]


def print_slides(source, path):
    if path is None:
        print("\n".join(slides.text(source)))
        return 0
    lecture.write(source, path)
    return 0


def write_report(source, directory, blocks):
    title = "mailraft: %d designs of one server" % len(source.designs)
    files = {**page.picture_files(blocks), "report.md": page.markdown(title, blocks),
             "report.html": page.page(title, blocks, source)}
    for name, text in files.items():
        with open(os.path.join(directory, name), "w", encoding="utf-8") as file:
            file.write(text)
    print("wrote %s and report.md" % os.path.join(directory, "report.html"), flush=True)


def take_measurements(source, arguments):
    """As many as there are before the end, Ctrl-C or SIGTERM."""
    raftd = os.path.join(TOP, arguments.build, "raftd")
    for program in ("raftd", "raftctl", "load"):
        require(os.path.join(arguments.build, program), "run tools/setup to build it, or use --no-measure")
    measured = measure.Measured(source.variants, raftd, os.path.abspath(arguments.out), arguments.runs,
                                arguments.seconds, arguments.kills)

    def interrupt(*_):  # only once: make passes on a signal that its whole group has received
        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, signal.SIG_IGN)
        raise KeyboardInterrupt

    def say(text):
        if signal.getsignal(signal.SIGTERM) == signal.SIG_IGN:  # Python drops an exception raised during a fork
            raise KeyboardInterrupt
        print(text, flush=True)

    try:
        for number in (signal.SIGINT, signal.SIGTERM):
            signal.signal(number, interrupt)
        measure.measure(measured, say)
    except KeyboardInterrupt:
        print("interrupted")
    return measured


def require(program, advice):
    if shutil.which(program) is None:
        print("raftcompare: %s is missing: %s" % (program, advice), file=sys.stderr)
        sys.exit(66)


def report(source, found, said, arguments):
    """Writes the report before measuring, and again afterwards. Returns the exit status."""
    require("pmccabe", "install the package of that name")
    os.makedirs(arguments.out, exist_ok=True)
    if not pages.write(source, arguments.build, arguments.scenario, arguments.seed,
                       os.path.join(arguments.out, "timeline.html")):
        return 1
    sizes = size.groups(source)
    head = conclusions.blocks(source) + mistake_blocks() + summary(source, len(found), sizes) + opening_blocks(source)
    body = rule_blocks(source, found) + table_blocks(source) + size_blocks(source, sizes)
    body += story_blocks(source, arguments)
    write_report(source, arguments.out, head + body + said)
    if arguments.no_measure:
        return 0
    measured = take_measurements(source, arguments)
    write_report(source, arguments.out, head + measure.plots(measured) + body + measure.blocks(measured) + said)
    if measured.missing():
        print("raftcompare: %d of %d measurements are missing: run the same command again to add them" % (
            len(measured.missing()), len(measured.plan)), file=sys.stderr)
        return 75
    return 0


def main():
    arguments = parse_arguments()
    # In a checkout, directories are relative to its top.
    for name in ("html", "out", "pages", "build", "sources") if INSTALLED else ("html",):
        if getattr(arguments, name):
            setattr(arguments, name, os.path.abspath(getattr(arguments, name)))
    if os.path.exists(arguments.scenario):  # from here, not from the tree
        arguments.scenario = os.path.relpath(arguments.scenario, TOP)
    os.chdir(TOP)
    source = Source(arguments.sources)
    if arguments.slides:
        return print_slides(source, arguments.html)
    undrawn = flow.problems(source)
    if not arguments.check:
        require(os.path.join(arguments.build, "raftsim"), "run make first")
        if undrawn:
            sys.exit("raftcompare: " + undrawn[0])
    if arguments.pages:
        return 0 if pages.write_all(source, arguments.build, os.path.abspath(arguments.pages)) else 1
    if arguments.html:
        return 0 if pages.write(source, arguments.build, arguments.scenario, arguments.seed, arguments.html) else 1
    found = rules.find(source)
    said, unsaid = prose.blocks(source)
    missing = rules.problems(source, found) + follow.problems(source) + list(slides.problems(source))
    missing += undrawn + unsaid + lecture.problems(source) + ([] if INSTALLED else list(mistakes.problems()))
    for problem in missing:
        print("raftcompare: " + problem, file=sys.stderr)
    if arguments.check:
        print("compare: %d rules, %d designs, %d missing" % (len(found), len(source.designs),
                                                            len(missing)))
        return 1 if missing else 0
    return report(source, found, said, arguments) or (1 if missing else 0)


def launch():
    open_standard_streams()
    sys.exit(main())
