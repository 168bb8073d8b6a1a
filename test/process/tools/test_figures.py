"""`make figures`: the run that saves each part, and the pages that are generated from its results."""
import contextlib
import io
import json
import re
import shutil
import unittest
from pathlib import Path
from types import SimpleNamespace
from unittest import mock
from xml.etree import ElementTree

import pytest
from cluster import BUILD, CALM, TOP, Case, run

from mailraft.bench import blocks, clusters, disks, faults, figures, host, publish, recovery, snapshots
from mailraft.bench import gateway, library, scripts
from mailraft.bench import chart, everyday, per_machine, regression, replicated, round_trips, spread, turns, verdicts
from mailraft.bench import applications
from mailraft.stress import checks

pytestmark = pytest.mark.extended

PUBLISH = Path(TOP, "tools/mailraft/bench/publish.py")
RATES = {"bound": (400, 800, 4000), "Redis": (100, 200, 1000), "per-state": (80, 190, 500), "etcd": (10, 10, 10),
         "dispatch": (40, 95, 250), "step": (80, 190, 500), "mailraft": (80, 190, 500),
         replicated.THEIRS: (40, 95, 250), replicated.WITHOUT_WAIT: (160, 380, 1000),
         everyday.THROUGH_LOG: (10, 20, 100), per_machine.SPREAD: (200, 400, 2000),
         round_trips.NEAR: (70, 140, 700), round_trips.APART: (60, 120, 600)}
SERIES = {"series": [[90, 2.5], [0, 0], [70, 1200]], "compactions": 2}


def rows(loads, *servers):
    return turns.summary({(load, server): [{**dict.fromkeys(turns.TIMED, 1), "rate": rate, "errors": 0, "moved": False,
                                            "others": 0.1, "busiest_cpu": 1 / rate, "leader_cpu": 1 / rate,
                                            "per_sync": rate / 10, **SERIES} for rate in RATES[server]]
                          for load in loads for server in servers}, {})


def stress_facts(title, lost=0):
    """A run.json of raftstress."""
    state = checks.BROKEN if lost else checks.KEPT
    return {"state": state, "operations": {"ok": 9000, "unknown": 7},
            "verdicts": [[checks.LINEARIZABLE, state, ""], [checks.NONE_LOST, state, ""]],
            "faults": [{"schedule": "kill:leader", "silence_s": 0.25}],
            "system": {"title": title, "version": "1.2.3", "settings": "a 1\n# comment\nb 2\n", "lost": lost,
                       "partial": 0, "inserts": 2000, "stale": 0, "reads": 4000}}


class Results(Case):
    def compared(self, *facts):
        for place, (name, one) in enumerate(zip(faults.SYSTEMS, facts), 1):
            Path(self.directory, f"{place}-{name}").mkdir(exist_ok=True)
            Path(self.directory, f"{place}-{name}", "run.json").write_text(json.dumps(one))
        return {"fault_seconds": 10, "systems": faults.read_results(self.directory)}

    def without_power(self, title, lost=0, setting="", effect=checks.KEPT):
        facts = stress_facts(title, lost)
        facts["faults"] *= faults.POWER_CUTS
        facts["verdicts"].append([checks.EFFECTIVE, effect, ""])
        Path(self.directory, "run.json").write_text(json.dumps(facts))
        return faults.read_power_result(self.directory, setting)

    def results(self):
        everybody = "bound", "Redis", "per-state", "etcd"
        return {
            "run": {"machine": host.machine(self.directory), "versions": {"Redis": "7.8.9"}, "smoke": False,
                    "date": "2001-02-03", "commit": "abcdef0", "seconds": {}, "failed": []},
            "headline": rows(turns.HEADLINE, *everybody), "designs": rows(turns.OF_DESIGNS, *clusters.DESIGNS),
            "multiplexed": {"ratios": [{"load": "pairs", "target": 0.4, "rounds": [0.3, 0.4, 0.5]}]},
            "everyday": rows(everyday.TARGETS, "Redis", "mailraft", everyday.THROUGH_LOG),
            "scripts": rows(scripts.TARGETS, "Redis", scripts.OURS),
            "library": {"version": "0.1.2", "loads": {load.name: {
                system: [{"rate": rate, "cpu": 1 / rate} for rate in RATES[like]]
                for system, like in ((library.OURS, "bound"), (library.THEIRS, "Redis"))} for load in library.TARGETS}},
            "gateway": {"idle_mib": 7.5, "pauses": {"kill": [{gateway.OURS: 12, gateway.DIRECT: 10}]}, "loads": {
                name: {way: [{"rate": rate, **dict.fromkeys(("p50", "own_cpu", "leader_cpu"), 1 / rate)}
                             for rate in RATES[like]]
                       for way, like in ((gateway.OURS, "Redis"), (gateway.DIRECT, "bound"), (gateway.HAPROXY, "etcd"))}
                for name in ("GET, 64", gateway.SHORT)}},
            "replicated": rows(replicated.LOADS, "mailraft", replicated.THEIRS, "Redis", "etcd"),
            "zones": rows([*replicated.LOADS, replicated.FOLLOWER_GET], "mailraft", replicated.THEIRS),
            "sustained": {"keys": 1000, "rows": rows([replicated.SUSTAINED], "mailraft", replicated.THEIRS)},
            "per-machine": rows(per_machine.LOADS, "Redis", per_machine.OURS, per_machine.SPREAD),
            "round-trips": {"trips": {"SET": [[1.1], [3.1]]},
                            "rows": rows(round_trips.LOCAL_GETS, "Redis", round_trips.NEAR, round_trips.APART)},
            "kills": {"per-state": [10, 12, 51]},
            "disks": {"5 ms": rows([disks.MOSTLY_READS], *everybody)}, "disk-targets": {"elections": [0]},
            "tails": rows([disks.WRITERS], "per-state"), "locks": rows([disks.WRITERS], "Redis", "mailraft"),
            "groups": rows([disks.WRITERS], "Redis", "mailraft"),
            "recovery": {"keys": 1000, **dict.fromkeys(recovery.MEASURES, [1, 2])},
            "memory": {"keys": 1000, "rows": [{"value_size": 16, "mailraft": [90], "Redis": [100]}]},
            "power": {"systems": [self.without_power("mailraft"), self.without_power("Redis", 9, "sync no")]},
            "faults": self.compared(stress_facts("mailraft"), stress_facts("etcd"), stress_facts("Sentinel", 500))}


class Blocks(Results):
    def test_figures_have_three_digits(self):
        self.assertEqual([spread.figure(value) for value in (0, 0.004, 0.746, 9.996, 12.34, 99.96, 51236)],
                         ["0", "0.00", "0.75", "10.0", "12.3", "100", "51,200"])

    def test_ratios_are_of_one_round(self):
        texts = blocks.render(self.results())
        self.assertIn("| SET, 16 | 190 (80.0–500) | 200 (100–1,000) | 10.0 (10.0–10.0) | "
                      "0.80 (0.50–0.95) | 19.0 (8.00–50.0) |", texts["loads"])
        self.assertRegex(texts["loads"], r"\| GET, 64 x 16 \|.* 0.80 \(0.50–0.95\) \|")
        self.assertRegex(texts["readme-speed"], r"\| SET, 64 \| 190 \(80.0–500\) \|.*\| 0.80 \(0.50–0.95\) \|")
        self.assertIn("| dispatch | 0.50 (0.50–0.50) |", texts["designs"])
        self.assertIn("12.0 (10.0–51.0) ms.", texts["failover"])

    def test_targets_are_judged_by_raftbench_and_not_on_the_page(self):
        results = self.results()
        self.assertNotRegex("".join(blocks.render(results).values()), r"(?i)\b(target|met|missed)\b")
        for part, expected in (("everyday", ["0.80", "at least 0.85", "**missed**"]),
                               ("everyday", ["1.00", "at most 25", "met"]), ("zones", ["2.00", "at least 1", "met"]),
                               ("sustained", ["2.00", "at least 1", "met"]), ("locks", ["0.80", "at least 0.6", "met"]),
                               ("round-trips", ["3.00", "at most 2", "**missed**"]),
                               ("round-trips", ["0.70", "at least 0.65", "met"]),
                               ("library", ["4.00", "at least 2.5", "met"]),
                               ("scripts", ["1.25", "at most 1.3", "met"]),
                               ("scripts", ["19.0", "at least 30", "**missed**"]),
                               ("recovery", ["1.50", "at least 500,000", "**missed**"])):
            self.assertIn(expected, [row[1:] for row in verdicts.judge({part: results[part]})])

    def test_a_load_has_its_rate_in_one_table(self):
        texts = blocks.render(self.results())
        tables = [set(re.findall(r"(?m)^\| (.*?) \|", texts[name]))
                  for name in ("loads", "replicated", "zones", "everyday", "scripts", "pipelines", "slow-disks")]
        for load in (*turns.HEADLINE, *everyday.TARGETS, *scripts.TARGETS):
            self.assertEqual(sum(load.name in names for names in tables), 1, load.name)

    def test_the_libraries_are_compared_within_each_round(self):
        text = blocks.render(self.results())["library"]
        self.assertIn("| Load (3 rounds) | libmailraft ops/s | libraft 0.1.2 ops/s |", text)
        self.assertIn("| 64 threads | 800 (400–4,000) | 200 (100–1,000) | 4.00 (4.00–4.00) | 0.25 (0.25–0.25) |", text)

    def test_the_gateway_is_compared_within_each_round(self):
        text = blocks.render(self.results())["gateway"]
        self.assertIn("| GET, 64 | 200 (100–1,000) | 0.25 (0.25–0.25) | 0.05 (0.01–0.10) | 0.05 (0.01–0.10) | "
                      "4.00 (4.00–4.00) |", text)
        self.assertIn("raftgate takes 7.50 MiB", text)

    def test_the_cost_per_machine_is_the_busiest_servers(self):
        self.assertIn("| SET, 63 | 0.50 (0.50–0.50) | 1.25 (1.05–2.00) |", blocks.render(self.results())["per-machine"])

    def test_a_release_compares_every_load_and_names_the_slower_ones(self):
        published = [*turns.HEADLINE, *everyday.TARGETS, *scripts.TARGETS,
                     *(target.load for target in applications.MULTIPLEXED)]
        self.assertLessEqual({load.name for load in published},
                             {load.name for group in regression.GROUPS for load in group.loads})
        found = [{"load": name, "rate": [0.1, rate, 2]}
                 for name, rate in (("SET, 1", 0.9), ("SET, 64", 0.89), ("SET, 64 x 16", 0.5))]
        self.assertEqual(regression.too_slow(found), ["SET, 64", "SET, 64 x 16"])

    def test_a_suspect_load_is_measured_again_before_it_is_judged(self):
        rates = {"steady": [100] * 3, "noisy": [50, 60, 100] + [100] * 6, "slow": [80] * 9}
        run = turns.Turns("", "", 0)
        run.time = lambda contender, load: {"rate": rates[load.name].pop(0) if contender.name == regression.THIS
                                            else 100, "cpu": 1, "errors": 0, "moved": False}
        bench = SimpleNamespace(options=SimpleNamespace(rounds=3), note=lambda _: None)
        both = [SimpleNamespace(name=name, reads=True) for name in (regression.THIS, regression.OTHER)]
        found = regression.time_pairs(bench, run, both, [turns.Load(name, 1) for name in rates], regression.LIMIT)
        self.assertEqual([len(row["rate"]) for row in found], [3, 9, 9])
        self.assertEqual(regression.too_slow(found), ["slow"])

    def test_bars_show_medians_in_order_and_stay_in_the_chart(self):
        picture = ElementTree.fromstring(chart.draw_ratios("a < b", {"low": [0.1, 0.5, 2], "high": [float("inf")]}))
        ends = [float(bar.get("d").split("H")[1]) for bar in picture if bar.get("stroke-width")]
        self.assertEqual([(end - chart.BARS_LEFT) / (chart.BARS_RIGHT - chart.BARS_LEFT) for end in ends], [1, 0.25])

    def test_comparisons_with_the_current_redis(self):
        texts = blocks.render(self.results())
        self.assertRegex(texts["zones"], r"SET, 64 \| Redis with replicas \|.*\| 2.00 \(2.00–2.00\)")
        self.assertRegex(texts["everyday"], r"\| HGETALL.*\| 0.80 \(0.50–0.95\)")
        self.assertRegex(texts["everyday"], r"\| PUBLISH, 32 x 8, `publish-path log` \|.*\| 0.10 \(0.10–0.10\) \|")
        self.assertIn("| mailraft | 80.0 | 0 | 1.00 | 1.00 | 2 | 0 |", texts["sustained"])

    def test_redis_with_replicas_is_judged_by_its_faster_form(self):
        results = self.results()
        results["replicated"] += rows(replicated.LOADS[:1], replicated.WITHOUT_WAIT)
        texts = blocks.render(results)
        self.assertRegex(texts["readme-speed"], r"SET, 1 client .*\| 0.50 \(0.50.*\n\| SET, 64 .*\| 2.00 \(2.00")
        self.assertEqual([row[3] for row in verdicts.judge({"replicated": results["replicated"]})],
                         ["**missed**", "met"])

    def test_a_second_without_replies_has_a_rate_but_no_latency_in_the_chart(self):
        picture = ElementTree.fromstring(chart.draw(dict.fromkeys("ab", SERIES["series"])))
        rate, p99 = (line.get("d") for line in picture if line.get("stroke") == chart.COLOURS[0])
        self.assertEqual((re.findall("[ML]", rate), re.findall("[ML]", p99)), (list("MLL"), list("MM")))

    def test_a_round_without_replies_gives_no_finite_ratio(self):
        found = rows([disks.WRITERS], "per-state", "etcd")
        found[1]["runs"][0]["rate"] = 0
        self.assertEqual(spread.spread(blocks.ratios(found, "SET, 64", "etcd")), "50.0 (19.0–∞)")

    def test_the_run_is_described_with_its_disturbances(self):
        results = self.results()
        results = {part: results[part] for part in ("run", "kills", "locks")}
        results["locks"][0]["runs"][0].update(errors=5, moved=True)
        results["run"]["failed"] = ["locks"]
        text = blocks.render(results)["run"]
        for words in (f"share these {results['run']['machine']['cores']} cores", "Redis 7.8.9",
                      "6 timed loads: 5 error replies and 1 leader changes", "failed at least once: locks"):
            self.assertIn(words, text)

    def test_lost_writes_are_shown_with_unknown_outcomes_and_settings(self):
        results = self.results()
        text = blocks.faults(results)
        self.assertIn("| mailraft 1.2.3 | 0 of 2,000 | 0 of 4,000 | 7 | Yes | 0.25 |", text)
        self.assertIn("| Sentinel 1.2.3 | 500 of 2,000 | 0 of 4,000 | 7 | No |", text)
        self.assertTrue(text.endswith("- Sentinel: `a 1`, `b 2`"), text)
        self.assertEqual(blocks.violations(results), [])

    def test_a_violation_and_an_undecided_check_are_not_hidden(self):
        undecided = {**stress_facts("etcd"), "verdicts": [[checks.LINEARIZABLE, checks.UNCLEAR, ""],
                                                          ["every fault had an effect", checks.UNCLEAR, ""]]}
        results = {"faults": self.compared(stress_facts("mailraft", 1), undecided, stress_facts("Sentinel"))}
        for words in ("| mailraft 1.2.3 | 1 of 2,000 |", "| Undecided |", "every fault had an effect (unclear)"):
            self.assertIn(words, blocks.faults(results))
        self.assertRegex(*blocks.violations(results), "^mailraft broke a guarantee")

    def test_an_incomplete_comparison_is_no_result(self):
        good = stress_facts("etcd")
        for bad, message in (({**good, "faults": []}, "not every system completed"),
                             ({**good, "system": {"title": "etcd"}}, "lost writes of etcd were not counted")):
            with self.assertRaisesRegex(clusters.Failed, message):
                self.compared(good, bad, good)

    def test_power_loss_needs_an_effect_and_a_control_that_fails(self):
        self.assertIn("| mailraft 1.2.3 | 0 of 2,000 | none |\n| Redis 1.2.3, `sync no` | 9 of 2,000 | not linear",
                      blocks.power_loss(self.results()))
        self.assertEqual(len(blocks.violations({"power": {"systems": [self.without_power("etcd", 1)]}})), 1)
        for options in ({"setting": "sync no"}, {"effect": checks.UNCLEAR}):
            self.assertRaises(clusters.Failed, self.without_power, "Redis", **options)

    def test_the_readme_shows_power_cuts_only_with_the_same_settings(self):
        results = self.results()
        results["power"]["systems"][1]["title"] = "etcd"
        self.assertIn("| mailraft 1.2.3 | 0 of 2,000 | 0 of 4,000 | 0 of 2,000 |\n"
                      "| etcd 1.2.3 | 0 of 2,000 | 0 of 4,000 | Not measured |", blocks.readme_faults(results))

    def test_a_missing_part_leaves_the_other_blocks(self):
        results = self.results()
        self.assertEqual(set(results) - {"run"}, set(figures.PLAN))
        whole = blocks.render(results)
        self.assertNotIn(blocks.NOT_MEASURED, whole.values())
        for part in figures.PLAN:
            texts = blocks.render({name: found for name, found in results.items() if name != part})
            changed = {name for name in whole if texts[name] != whole[name]} - {"run"}
            self.assertTrue(changed, f"{part} is measured, but not shown")
            self.assertLessEqual({texts[name] for name in changed - {"ratios", "readme-speed", "readme-faults"}},
                                 {blocks.NOT_MEASURED})


class Publishing(Results):
    def assert_result(self, result, code, message):
        self.assertIn(message, result[1])
        self.assertEqual(result[0], code)

    def saved(self, results):
        path = Path(self.directory, "figures.json")
        figures.save(results, path)
        return path

    def test_the_pages_match_the_committed_results(self):
        self.assertEqual(run(PUBLISH, "--check"), (0, ""))

    def test_pages_are_written_from_a_file_and_an_edited_figure_is_found(self):
        out = Path(self.directory, "out")
        self.assertEqual(run(PUBLISH, self.saved(self.results()), "--out", out), (0, ""))
        self.assertEqual(run(PUBLISH, "--check", "--out", out), (0, ""))
        (out / "docs" / blocks.CHART).unlink()
        self.assert_result(run(PUBLISH, "--check", "--out", out), 1, "sustained.svg differs")
        readme = (out / "README.md").read_text()
        self.assertLessEqual(len(readme.splitlines()), 130)
        self.assertLess(readme.index("500 of 2,000"), readme.index("ops/s"))
        (out / "README.md").write_text(readme.replace("500 of", "501 of"))
        self.assert_result(run(PUBLISH, "--check", "--out", out), 1, "README.md differs")
        (out / "README.md").write_text("".join(readme.rsplit("<!-- end -->", 1)))
        self.assert_result(run(PUBLISH, "--check", "--out", out), 1, "must mark each of these blocks once")

    def test_smoke_results_and_other_files_do_not_reach_the_checkout(self):
        smoke = self.results()
        smoke["run"]["smoke"] = True
        with mock.patch.object(publish, "TOP", self.directory), self.assertRaisesRegex(ValueError, "smoke test"):
            publish.publish(smoke, Path(self.directory))
        self.assert_result(run(PUBLISH, self.saved({"loads": []}), "--out", self.directory), 1,
                           "was not written by make figures")


class Measuring(Results):
    def measure(self, results, run_part):
        with mock.patch.object(figures, "run_part", run_part), mock.patch("os.sync"), \
                contextlib.redirect_stderr(io.StringIO()):
            figures.measure(results, Path(self.directory, "figures.json"), [])

    def test_the_plan_has_nine_rounds_for_the_readme_and_fits_40_minutes(self):
        for part in ("replicated", "headline"):
            self.assertGreaterEqual(int(re.search(r"--rounds (\d+)", figures.PLAN[part].options)[1]), 9)
        self.assertLess(sum(part.seconds for part in figures.PLAN.values()), 40 * 60)

    def test_other_parts_keep_their_figures_and_their_commit(self):
        published = self.results()
        published["run"]["seconds"] = dict.fromkeys(figures.PLAN, 1)
        for commit, parts in (("second", ["kills", "locks"]), ("third", ["kills"])):
            results = {"run": {**self.results()["run"], "commit": commit}}
            figures.keep_others(results, published, parts)
            fresh = {"kills": {"per-state": [len(commit)]}, "locks": published["locks"]}
            self.measure(results, lambda name, _: fresh[name])
            self.assertEqual(results, {**published, **fresh, "run": mock.ANY})
            published = results
        text = blocks.render(published)["run"]
        for words in ("commit third: `kills`.", "commit second: `locks`.", "commit abcdef0: `faults`, `power`"):
            self.assertIn(words, text)
        self.assertEqual(text.count("`kills`"), 1)

    def test_a_failed_part_is_repeated_once_after_the_others(self):
        calls, results = [], figures.begin(Path(self.directory, "figures.json"), {"smoke": False}, False)

        def run_part(name, _):
            calls.append(name)
            return None if name == "kills" or calls == ["faults"] else [name]
        self.measure(results, run_part)
        self.assertEqual(calls, [*figures.PLAN, "faults", "kills"])
        self.assertEqual(set(figures.PLAN) - set(results), {"kills"})
        self.assertEqual(results["run"]["failed"], ["faults", "kills", "kills"])

    def test_an_interrupted_run_is_resumed_only_with_the_same_programs(self):
        path, description = Path(self.directory, "figures.json"), {"smoke": False, "raftd_sha256": "a"}
        with self.assertRaises(KeyboardInterrupt):
            self.measure(figures.begin(path, description, False), mock.Mock(side_effect=[[1], [2], KeyboardInterrupt]))
        with self.assertRaisesRegex(ValueError, "cannot resume, because this has changed: raftd_sha256"):
            figures.begin(path, {**description, "raftd_sha256": "b"}, True)
        self.measure(figures.begin(path, description, True), lambda *_: [3])
        saved = json.loads(path.read_text())
        self.assertEqual([saved[name] for name in figures.PLAN], [[1], [2]] + [[3]] * (len(figures.PLAN) - 2))
        self.assertEqual(list(figures.begin(path, description, False)), ["run"])
        self.assertEqual(json.loads(path.with_suffix(".previous.json").read_text()), saved)

    @pytest.mark.nightly
    @unittest.skipIf(shutil.which(clusters.CURRENT_REDIS) is None, "needs tools/setup newer")
    def test_loads_against_the_current_redis(self):
        for part in ("everyday", "scripts", "sustained", "per-machine", "round-trips"):
            found = figures.run_part(part, ["--build", BUILD, "--directory", self.directory, *figures.SMOKE.split()])
            for one in blocks.timed_runs(found):
                self.assertLess(one["errors"], one["sent"], one)  # an election can cause some

    @pytest.mark.nightly
    def test_recovery_of_real_servers(self):
        cluster = clusters.Mailraft(self.directory, BUILD, settings=[*snapshots.settings(8), *CALM.splitlines()])
        self.addCleanup(cluster.end)
        found = recovery.one_round(cluster.start(), 32768)
        self.assertEqual(set(found), set(recovery.MEASURES))
        self.assertGreater(min(found.values()), 0)

    @pytest.mark.nightly
    @unittest.skipIf(shutil.which("redis-server") is None, "redis-server is not installed")
    def test_memory_of_real_servers(self):
        found = figures.run_part("memory", ["--build", BUILD, "--directory", self.directory, "--rounds", "1",
                                            "--keys", "200000"])
        for system in ("mailraft", "Redis"):
            self.assertGreater(found["rows"][-1][system][0], 256 + 16)  # the value and the name
        self.assertIn("(20,000 keys, 1 rounds)", blocks.memory_per_key({"memory": found}))
