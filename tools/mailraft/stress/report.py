"""What a run has shown, as Markdown and as one HTML page that needs no other file."""
import collections
import html
import json

from mailraft.harness import history
from mailraft.stress import checks, counterexample, picture, summary
from mailraft.stress.summary import TITLES
from mailraft.stress.transactions.explanation import Explanation

WRITES = {"set", "append", "cas", "incr", "del", "send"}


class Phase:
    """What clients felt from the beginning of a fault, or of several, to the beginning of the next."""

    def __init__(self, began_ns, ended_ns, done):
        """`done`: the operations that were answered well, in the order of their answers."""
        inside = [o for o in done if began_ns <= o["t1"] < ended_ns]
        writes = [began_ns] + [o["t1"] for o in inside if o["op"] in WRITES and o.get("ok", True)] + [ended_ns]
        times = sorted(o["t1"] - o["t0"] for o in inside)
        self.silence = max(b - a for a, b in zip(writes, writes[1:])) / 1e9  # s without a write
        self.rate = len(inside) / max((ended_ns - began_ns) / 1e9, 1e-3)  # operations a second
        self.latency = [times[int(len(times) * q)] / 1e6 for q in (0.5, 0.99)] if times else None  # ms


class Report:
    def __init__(self, run, command):
        self.run, self.operations, self.command = run, run.operations, command
        done = sorted((o for o in run.operations if o["st"] == "ok" and o["c"] < history.CLIENTS_END),
                      key=lambda o: o["t1"])
        self.done, self.system = done, run.system()
        self.counterexamples = counterexample.Counterexamples(run)
        self.skipped = [promise for promise, state, _ in run.verdicts if state == checks.SKIPPED]
        self.explanations = [words for _, _, words in run.verdicts if isinstance(words, Explanation)]
        begins = [run.began_ns] + [fault.began_ns for fault in run.faults if fault.first]
        self.phases = [Phase(a, max(a, b), done) for a, b in zip(begins, begins[1:] + [run.healed_ns])]

    def title(self):
        return "raftstress: " + TITLES[self.run.state()]

    def facts(self):
        """What summary.py reads of a run. Faults that came together are one."""
        rounds = []
        for fault in self.run.faults:
            if fault.first:
                rounds.append([])
            rounds[-1].append(fault)
        counts = collections.Counter(o["st"] for o in self.operations)
        facts = {"state": self.run.state(), "design": self.run.options.design,
                 "network": self.run.options.network, "servers": len(self.run.cluster.servers),
                 "seconds": (self.run.healed_ns - self.run.began_ns) / 1e9, "operations": counts,
                 "verdicts": self.run.verdicts, "command": self.command, "measures": self.run.measures,
                 "baseline_silence_s": self.phases[0].silence,
                 "faults": [{"name": "+".join(sorted(fault.name for fault in faults)), "silence_s": phase.silence,
                             "schedule": " + ".join("%s:%s" % (fault.name, fault.target) for fault in faults),
                             **({"service": faults[0].service} if faults[0].service else {})}
                            for faults, phase in zip(rounds, self.phases[1:])]}
        if self.system:
            facts.update(system=self.system, timeline=self.chart())
        return facts

    def chart(self):
        return picture.svg(self.run, self.operations, self.counterexamples.all_marks())

    def summary(self):
        counts = [sum(o["st"] == state for o in self.operations) for state in ("ok", "unknown", "fail")]
        return "%d servers (%s), %d clients: %d operations done, %d of unknown outcome, %d refused.%s" % (
            len(self.run.cluster.servers), self.run.options.design, self.run.options.clients, *counts,
            (" Checks skipped: %d." % len(self.skipped) if self.skipped else "")
            + (" Partitions that left no leader: %d." % len(self.run.outages) if self.run.outages else ""))

    def tables(self):
        """(columns, rows): the promises; then the faults."""
        yield ("guarantee", "verdict", "evidence"), [(promise, state, words.partition("\n")[0])
                                    for promise, state, words in self.run.verdicts]
        rows = [("baseline", "no fault", "-", *self.felt(self.phases[0]))]
        phases = iter(self.phases[1:])
        for number, fault in enumerate(self.run.faults, 1):
            felt = self.felt(next(phases)) if fault.first else ("", "", "")  # they are felt together
            rows.append(("%d, at %.1f s" % (number, (fault.began_ns - self.run.began_ns) / 1e9),
                         fault.words, "; ".join(filter(None, (fault.proof or "none", fault.failover))), *felt))
        yield ("phase", "fault", "effect", "longest time without a write", "operations/s",
               "latency: p50, p99"), rows
        if self.run.faults:
            yield summary.silence_table([self.facts()])
        if any(fault.service for fault in self.run.faults):
            yield ("service, in the pattern's numbers", "leader", "served", "outage", "rejoin"), [
                (fault.words, str(fault.service["leader"] or "none"),
                 ",".join(map(str, fault.service["served"])) or "none",
                 *(summary.seconds(fault.service[key]) for key in ("outage_ms", "rejoin_ms")))
                for fault in self.run.faults if fault.service]
        if self.run.answers:
            unknown = sum(not causes for _, causes in self.run.answers)
            yield (("fault", "raftctl why: %d asked, %d unknown" % (len(self.run.answers), unknown)),
                   [(fault, "; ".join(causes) or "unknown") for fault, causes in self.run.answers])

    def evidence(self):
        """(title, lines): verdicts of more than a sentence, such as a contradiction that is drawn."""
        found = [("%s: %s" % (promise, state), words) for promise, state, words in self.run.verdicts if "\n" in words]
        found += [("No leader at the end of: " + fault, why) for fault, why in self.run.outages]
        found += self.run.notes()
        if self.system:
            found.append(("Settings of {title} {version}".format(**self.system), self.system["settings"].strip()))
        return found

    @staticmethod
    def felt(phase):
        latency = "%.1f ms, %.1f ms" % tuple(phase.latency) if phase.latency else "-"
        return "%.2f s" % phase.silence, "%d" % phase.rate, latency

    def markdown(self):
        lines = ["# " + self.title(), "", summary.text(self.summary())]
        for table in (*self.tables(), *self.counterexamples.tables(self.skipped)):
            lines += ["", *summary.markdown_table(*table)]
        for explanation in self.explanations:
            lines += explanation.markdown()
        for title, words in self.evidence():
            lines += ["", summary.text(title), "", *("    " + line for line in words.split("\n"))]
        return "\n".join(lines + ["", "Repeat it: `%s`" % self.command])

    def page(self):
        parts = ["<h1>%s</h1><p>%s</p>" % (html.escape(self.title()), html.escape(self.summary())),
                 self.chart(), *(explanation.page() for explanation in self.explanations),
                 *(summary.html_table(*table) for table in self.counterexamples.tables(self.skipped))]
        parts += ["<p>%s</p><pre>%s</pre>" % (html.escape(title), html.escape(words))
                  for title, words in self.evidence()]
        parts += [summary.html_table(*table) for table in self.tables()]
        if self.run.faults:
            parts.append(picture.silences(summary.silences([self.facts()]), [self.run.options.design]))
        parts.append("<p>Repeat it:</p><pre>%s</pre>" % html.escape(self.command))
        return picture.PAGE % (html.escape(self.title()), "\n".join(parts))

    def logs(self):
        return "".join(["".join("Fault: %s\n" % fault.words for fault in self.run.faults),
                        *("==== %s\n%s\n" % log for log in self.run.logs())])

    def files(self):
        """{name: text}"""
        return {"report.md": self.markdown(), "report.html": self.page(),
                "logs.txt": self.logs() if self.system or self.run.options.has_patterns else None,
                summary.FILE: json.dumps(self.facts(), indent=1)}
