"""What raftd and the archiver report to a service manager. test_systemd_unit.py runs them under systemd."""
import signal
import subprocess
from pathlib import Path

from cluster import RAFTCTL, die_with_parent, run, wait_until
from service_manager import Ear, environment
from tls_clusters import Tls


class Results(Tls):
    def test_the_outcome_of_a_reload(self):
        cluster = self.prepare()
        config, result = Path(cluster.config), Path(self.directory, "reload-result")
        text = config.read_text()
        with Ear(self.directory) as ear:
            def reload(lines):
                ear.listen()
                config.write_text(text + lines + "\n")
                result.write_text("")
                cluster[1].signal(signal.SIGHUP)
                return wait_until("the outcome", result.read_text).strip()

            with environment(NOTIFY_SOCKET=ear.path, RUNTIME_DIRECTORY=self.directory):
                cluster.start()
            ear.wait_for("^READY=1$")
            self.assertTrue(result.exists())
            for lines in ("hartbeat 20ms", "stop-grace 1s\nstop-grace 2s", "maxmemory 1GiB\nmaxmemory 2GiB",
                          "requirepass one\nrequirepass two", "cluster-secret a b\ncluster-secret a"):
                self.assertEqual(reload(lines), "refused", lines)
            for lines in (text, "shed-clients no\nSHED-CLIENTS = off", "maxmemory 1GiB\nmaxmemory 1024MiB",
                          'requirepass one\nrequirepass "one"', "announce 1 localhost:1\n" * 2):
                self.assertEqual(reload(lines), "ok", lines)
            Path(self.authority.path("1.crt")).write_text("not a certificate")
            self.assertEqual(reload(""), "refused")
            self.sign(1)
            self.assertEqual(reload(""), "ok")

    def test_a_repeated_server_line_is_removed_whole(self):
        config = Path(self.cluster(2).config)
        config.write_text(config.read_text() * 2)
        self.assertEqual(run(RAFTCTL, "conf", "-c", str(config), "remove-server", "2"), (0, ""))
        self.assertEqual(config.read_text().count("# server 2 "), 2)

    def test_the_archiver_is_ready_only_if_it_works(self):
        cluster = self.cluster(1, "requirepass secret\n")
        archive = Path(self.directory, "archive")
        archive.mkdir()
        cluster.init()
        cluster[1].start()
        self.assertEqual(run(RAFTCTL, "status", "-c", cluster.config, "--wait=60s")[0], 0)
        for mode in ("--follow", "--keep=2"):
            words = RAFTCTL, "backup", "-c", cluster.config, "--timeout=30s", "--every=1h", mode, str(archive)
            with Ear(self.directory) as ear, environment(NOTIFY_SOCKET=ear.path):
                with environment(REDISCLI_AUTH="wrong"):
                    self.assertEqual(run(*words)[0], 69)
                self.assertEqual(ear.listen(), [])
                with subprocess.Popen(words, preexec_fn=die_with_parent) as archiver:
                    try:
                        ear.wait_for("^READY=1$")
                    finally:
                        archiver.kill()
