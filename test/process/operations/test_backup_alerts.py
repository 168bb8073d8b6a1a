"""The alerts for backups under promtool, on the metrics that a real archiver writes."""
import json
import subprocess
from pathlib import Path

import pytest

from cluster import RAFTCTL, TOP, Case, run, wait_until

RULES = Path(TOP, "tools/package/prometheus/mailraft-backup.rules.yml")
CURRENT, STUCK = "0+60x2000", "0x2000"


@pytest.mark.extended
class BackupAlerts(Case):
    def assert_firing(self, series, when, *names):
        series = {'mailraft_info{cluster="test"}': "1x2000", **series}
        check = {"expr": 'count by (alertname) (ALERTS{alertstate="firing",cluster_id="test"})', "eval_time": when,
                 "exp_samples": [{"labels": f'{{alertname="Mailraft{name}"}}', "value": 1} for name in names]}
        path = Path(self.directory, "test.yml")
        path.write_text(json.dumps({"rule_files": [str(RULES)], "tests": [
            {"interval": "1m", "promql_expr_test": [check],
             "input_series": [{"series": name, "values": values} for name, values in series.items()]}]}))
        code, text = run("promtool", "test", "rules", str(path))
        self.assertEqual(code, 0, text)

    def test_the_cron_job_of_kubernetes(self):
        servers = {'mailraft_info{cluster="test"}': "_", **{
            f'mailraft_info{{cluster="test",namespace="shop",instance="{pod}"}}': "1x2000" for pod in range(3)}}
        for labels, values, alerts in (('namespace="shop"', CURRENT, ()), ('namespace="shop"', STUCK, ["BackupOld"]),
                                       ('namespace="monitoring",exported_namespace="shop"', CURRENT, ()),
                                       ('namespace="other"', CURRENT, ["NoBackup"])):
            success = f'kube_cronjob_status_last_successful_time{{cronjob="mailraft-backup",{labels}}}'
            self.assert_firing({**servers, success: values}, "3h", *alerts)

    def test_old_and_absent_backups(self):
        directory = Path(self.directory, "archive")
        directory.mkdir()
        metrics = directory / "archive.prom"
        archiver = subprocess.Popen([RAFTCTL, "backup", "-c", self.cluster(1).start().config, "--follow",
                                     "--every", "1h", "--metrics", metrics, directory])
        self.addCleanup(archiver.wait)
        self.addCleanup(archiver.kill)
        wait_until("the metrics", metrics.exists)
        values = dict(line.split() for line in metrics.read_text().splitlines() if line[0] != "#")
        backup, interval, archive = values
        healthy = {backup: CURRENT, interval: values[interval] + "x2000", archive: CURRENT}
        self.assert_firing(healthy, "3h")
        self.assert_firing({**healthy, backup: STUCK, archive: STUCK}, "10m", "ArchiveBehind")
        self.assert_firing({**healthy, backup: STUCK}, "3h", "BackupOld")
        self.assert_firing({backup: STUCK}, "3h")
        self.assert_firing({backup: STUCK}, "27h", "BackupOld")
        self.assert_firing({backup.replace('"test"', '"other"'): CURRENT}, "2h", "NoBackup")
