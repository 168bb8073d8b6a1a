"""The shipped alert rules under promtool: absent series, and several clusters in one Prometheus."""
import json
import os
from pathlib import Path

import pytest

from cluster import TOP, Case, run

RULES = os.path.join(TOP, "tools", "package", "prometheus", "mailraft.rules.yml")
Series = list[dict[str, str]]
PROD, STAGING = 'job="mailraft",namespace="prod"', 'job="mailraft",namespace="staging"'
JOB = 'job="mailraft"'


def scraped(target: str, name: str, *, leader: int = 1, changes: int = 0, then: str = "", label: str = "cluster",
            prefix: str = "") -> Series:
    """Three servers, a sample a minute. From the fifth minute they may be "down", or "gone" from discovery."""
    def values(first: int, step: int = 0) -> str:
        return f"{first}+{step}x4 stale" if then else f"{first}+{step}x20"

    series = {}
    for number in (1, 2, 3):
        labels = f'{target},pod="pod-{number}",instance="{prefix}{name}-{number}:8001"'
        series[f"up{{{labels}}}"] = "1x4 0x15" if then == "down" else values(1)
        series[f'mailraft_info{{{labels},{label}="{name}",server="{number}"}}'] = values(1)
        series[f"mailraft_leader_id{{{labels}}}"] = values(leader)
        series[f"mailraft_leads{{{labels}}}"] = values(int(leader == number))
        series[f"mailraft_leader_changes_total{{{labels}}}"] = values(0, changes)
    return [{"series": key, "values": value} for key, value in series.items()]


def never_seen(target: str) -> Series:
    return [{"series": f'up{{{target},instance="unseen-{number}:8001"}}', "values": "0x20"} for number in (1, 2, 3)]


@pytest.mark.extended
class AlertRules(Case):
    def assert_firing(self, series: Series, *expected: tuple[str, str], among: str = 'instance=""') -> None:
        """`expected`: the name and labels of every firing alert; by default, of those not about a single server."""
        check = {"expr": f'count without (alertstate, severity) (ALERTS{{alertstate="firing",{among}}})',
                 "eval_time": "15m",
                 "exp_samples": [{"labels": f'{{alertname="Mailraft{name}",{labels}}}', "value": 1}
                                 for name, labels in expected]}
        self.assert_passes(series, check)

    def assert_passes(self, series: Series, check: dict[str, object]) -> None:
        path = Path(self.directory, "test.yml")
        path.write_text(json.dumps({"rule_files": [RULES], "tests": [
            {"interval": "1m", "input_series": series, "promql_expr_test": [check]}]}))
        code, text = run("promtool", "test", "rules", str(path))
        self.assertEqual(code, 0, text)

    def test_healthy_clusters_are_quiet(self) -> None:
        self.assert_firing(scraped(PROD, "a") + scraped(STAGING, "b"))
        self.assert_firing(scraped('job="renamed"', "a"))

    def test_a_healthy_cluster_hides_no_other(self) -> None:
        for options, alert in (({"leader": 0}, "NoLeader"), ({"then": "down"}, "ClusterDown"),
                               ({"then": "gone"}, "ClusterDown"), ({"changes": 1}, "ManyElections")):
            self.assert_firing(scraped(JOB, "a", **options) + scraped(JOB, "b"), (alert, JOB + ',cluster="a"'))
            self.assert_firing(scraped(PROD, "a", **options) + scraped(STAGING, "a", prefix="other-"),
                               (alert, PROD + ',cluster="a"'))

    def test_targets_that_have_a_cluster_label(self) -> None:
        site = JOB + ',cluster="site"'
        self.assert_firing(scraped(site, "a", leader=0, label="exported_cluster") +
                           scraped(site, "b", label="exported_cluster"), ("NoLeader", site + ',exported_cluster="a"'))

    def test_servers_that_were_never_reached(self) -> None:
        self.assert_firing(never_seen(PROD) + scraped(STAGING, "b"), ("ClusterDown", PROD))

    def test_a_full_cache_is_quiet(self) -> None:
        sizes = {"cache": {"state": 100, "evictable": 30}, "full": {"state": 100, "evictable": 10},
                 "older": {"state": 90}}
        series = [{"series": f'mailraft_{name}_bytes{{{JOB},instance="{server}"}}', "values": f"{value}x20"}
                  for server, own in sizes.items()
                  for name, value in {"maxmemory": 100, "disk_quota": 100, **own}.items()]
        self.assert_firing(series, *[(alert, f'{JOB},instance="{server}"') for server in ("full", "older")
                                     for alert in ("MemoryQuota", "DiskQuota")], among='instance!=""')

    def test_two_clusters_that_meet(self) -> None:
        series = [{"series": f'mailraft_check{{{JOB},instance="{name}",check="clusters"}}', "values": values}
                  for name, values in (("old", "0x4 1x15"), ("new", "0x4 1x15"), ("fenced", "1x4 0x15"))]
        check = {"expr": 'count by (instance, severity) (ALERTS{alertstate="firing",alertname="MailraftTwoClusters"})',
                 "eval_time": "15m",
                 "exp_samples": [{"labels": f'{{instance="{name}",severity="critical"}}', "value": 1}
                                 for name in ("old", "new")]}
        self.assert_passes(series, check)

    def test_balancers(self) -> None:
        job = 'job="mailraft-balancer"'
        a, b = (f'{job},instance="{name}:8379"' for name in "ab")

        def expect(first: str, second: str, servers: str, *alerts: tuple[str, str]) -> None:
            series = {f"up{{{a}}}": first, f"up{{{b}}}": second,
                      f'haproxy_backend_active_servers{{{a},proxy="mailraft"}}': servers,
                      f'haproxy_backend_active_servers{{{a},proxy="another"}}': "0x20"}
            self.assert_firing([{"series": key, "values": value} for key, value in series.items()], *alerts, among=job)
        expect("1x20", "1x20", "3x20")
        expect("1x20", "1x14 0", "3x14 0")
        expect("1x20", "1x4 0x15", "3x20", ("BalancerDown", b))
        expect("0x20", "0x20", "_", ("BalancerDown", a), ("BalancerDown", b), ("AllBalancersDown", job))
        expect("1x20", "1x20", "0x20", ("BalancerHasNoServer", a + ',proxy="mailraft"'))

    def test_gateways(self) -> None:
        job = 'job="mailraft-gateway"'
        gateway = job + ',instance="app:8379"'

        def expect(up: str, ready: str, dropped: str, *alerts: tuple[str, str]) -> None:
            series = {f"up{{{gateway}}}": up, f"raftgate_ready{{{gateway}}}": ready,
                      f'raftgate_clients_dropped_total{{{gateway},cause="memory"}}': dropped}
            self.assert_firing([{"series": key, "values": value} for key, value in series.items()], *alerts, among=job)
        expect("1x20", "1x14 0", "0 3x19")
        expect("1x4 0x15", "1x4 stale", "0x4 stale", ("GatewayDown", gateway))
        expect("1x20", "1x4 0x15", "0x20", ("GatewayNotReady", gateway))
        expect("1x20", "1x20", "0x12 1x7", ("GatewayDropsClients", gateway + ',cause="memory"'))

    def test_no_target_at_all(self) -> None:
        self.assert_firing([], ("NotScraped", JOB))
