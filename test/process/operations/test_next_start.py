"""A reload refuses what would stop the next start, and names what only a restart applies."""
import re
import shutil
import signal
import socket
import subprocess
from pathlib import Path

import pytest

from cluster import RAFTCTL, RAFTD, Case, free_ports, run, wait_until
from service_manager import Ear, environment

NEEDED = "a restart is needed to apply: "


class NextStart(Case):
    def setUp(self):
        super().setUp()
        self.server = self.cluster(1)[1]
        self.config = Path(self.server.cluster.config)
        self.original = self.config.read_text()
        self.ear = self.enterContext(Ear(self.directory))
        self.server.init()

    def write(self, lines):
        """Replaces the original lines of the same settings."""
        keys = {line.split()[0] for line in lines.splitlines()}
        kept = [line for line in self.original.splitlines() if line.partition(" ")[0] not in keys]
        self.config.write_text("\n".join([*kept, lines, ""]))

    def start(self, **options):
        result = Path(self.directory, "reload-result")
        result.unlink(missing_ok=True)
        with environment(NOTIFY_SOCKET=self.ear.path, RUNTIME_DIRECTORY=self.directory):
            self.server.start(**options)
        wait_until("it starts or fails", lambda: result.exists() and result.read_text()
                   or self.server.process.poll() is not None)
        self.assertIsNone(self.server.process.poll(), self.config.read_text())

    def restart(self):
        self.server.end(signal.SIGKILL)
        self.start()

    def reload(self, lines):
        self.ear.listen()
        self.write(lines)
        result = Path(self.directory, "reload-result")
        result.write_text("")
        self.server.signal(signal.SIGHUP)
        return wait_until("the outcome", result.read_text).strip()

    def check(self):
        return re.search(r"\nrestart:(.*)\r", self.server.client().execute_command("RAFT.HEALTH"))[1]

    def expect_pending(self, lines, names):
        self.assertEqual(self.reload(lines), "ok", lines)
        self.assertEqual(self.check(), f"warn {NEEDED}{names}" if names else "ok")
        self.assertEqual(Path(self.directory, "pending-restart").read_text().strip(), names and NEEDED + names)

    def test_changes_are_pending_until_they_are_undone_or_applied(self):
        http = f"http-bind 127.0.0.1:{free_ports(1)[0]}\n"
        token = Path(self.directory, "token")
        token.write_text("first\n")
        self.start()
        self.expect_pending("heartbeat 20ms", "")
        self.expect_pending("requirepass a\ncluster-secret b\nheartbeat 30ms", "requirepass, cluster-secret")
        self.expect_pending(f"server 1 127.0.0.1:{self.server.port} client=127.0.0.1:{self.server.peer_port}", "server")
        self.expect_pending("", "")
        lines = f"{http}http-token-file {token}"
        self.expect_pending(lines, "http-bind, http-token-file")
        self.server.cluster.wait_until_joined()
        code, text = run(RAFTCTL, "-c", str(self.config), "health")
        self.assertEqual(code, 0, text)
        self.assertRegex(text, f" ready\n  restart +warn  {NEEDED}http-bind.*\nnext: restart one server at a time")
        self.restart()
        self.expect_pending(lines, "")
        token.write_text("second\n")
        self.expect_pending(lines, "http-token-file")
        token.write_text("\n")
        self.assertEqual(self.reload(lines), "refused")

    def test_a_replaced_program_is_pending(self):
        program = shutil.copy(RAFTD, self.directory)
        self.start(binary=program)
        self.assertEqual(self.check(), "ok")
        Path(shutil.copy(RAFTD, program + ".new")).replace(program)
        self.assertEqual(self.check(), f"warn {NEEDED}the installed raftd")

    def test_health_waits_for_a_restarted_voter(self):
        words = RAFTCTL, "-c", str(self.config), "health", "--voter", "1"
        code, text = run(*words, "--wait=500ms")
        self.assertEqual((code, text.count("NOT READY")), (69, 1), text)
        with subprocess.Popen([*words, "--wait=60s"], stdout=subprocess.PIPE, text=True) as waiting:
            self.assertRaises(subprocess.TimeoutExpired, waiting.wait, 0.5)
            self.start()
            text = waiting.communicate()[0]
        self.assertEqual((waiting.returncode, text.splitlines()[0]), (0, self.server.address + " ready"))

    def test_what_stops_a_start_is_refused(self):
        taken = self.enterContext(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
        free, = free_ports(1)
        self.start()
        cases = (
            ("http-bind 9001", "HOST:PORT"), ("http-bind :9001", "HOST:PORT"), ("http-bind 127.0.0.1:x", "HOST:PORT"),
            ("http-base 8000", "HOST:PORT"), ("http-base 127.0.0.1:65535", "HOST:PORT"),
            ("peer-bind 7001", "not a host"),
            ("sentinel-port +65000", "sentinel-port"), (f"sentinel-port {self.server.port}", "already the client"),
            (f"http-bind 127.0.0.1:{self.server.peer_port}", "already the peer"),
            (f"http-bind 127.0.0.1:{taken}", "in use"), (f"sentinel-port {taken}", "in use"),
            (f"client-bind 127.0.0.1:{taken}", "in use"), ("client-bind 192.0.2.1", "listen on 192.0.2.1"),
            ("peer-bind 0.0.0.0", "other hosts can reach"), (f"http-base 0.0.0.0:{free - 1}", "http-token-file"),
            (f"http-bind 127.0.0.1:{free}\nhttp-token-file {self.directory}/none", "http-token-file"),
            (f"tls-cert-file {self.config}\ntls-key-file {self.config}", "TLS"), ("cluster-id other", "renamed"),
            (f"server 2 127.0.0.1:{self.server.peer_port} client=127.0.0.1:{self.server.port}", "its line"))
        for lines, reason in cases:
            self.assertEqual(self.reload(lines), "refused", lines)
            self.assertRegex(self.check(), "^warn its next start would fail: .*" + reason)
        self.assertIn("next: correct the file", run(RAFTCTL, "-s", self.server.address, "health")[1])
        self.expect_pending("", "")
        self.server.end(signal.SIGKILL)
        for lines, _ in cases:
            self.write(lines)
            self.assertNotEqual(run(*self.server.words())[0], 0, lines)

    @pytest.mark.nightly
    def test_every_setting_that_a_reload_accepts_also_starts(self):
        self.start()
        accepted = set()
        keys = set(self.server.client().config_get("*")) - {"appendonly", "databases", "save"}
        for key in sorted(keys):
            for values in (("0", "1", "1ms", "10ms", "100ms", "1KiB", "64KiB", "1MiB", "1ms..1ms", "no", "off"),
                           ("1024GiB", "64GiB", "4095MiB", "1GiB", "1000000", "600s", "30s", "yes", "require")):
                value = next((value for value in values if self.reload(f"{key} {value}") == "ok"), None)
                if value is not None:
                    accepted.add(key)
                    self.restart()
                if self.reload("") != "ok" or value is not None:
                    self.restart()
        self.assertGreater(len(accepted), 50)

    def test_tools_refuse_a_file_with_which_no_host_could_start(self):
        for key, value in (("http-bind", "9001"), ("peer-bind", "10.0.0.256"), ("http-bind", "http://a:1"),
                           ("http-base", "0.0.0.0:8000"), ("sentinel-port", "+65000")):
            code, text = run(RAFTCTL, "conf", "-c", str(self.config), "set", key, value)
            self.assertEqual((code, key in text, self.config.read_text()), (78, True, self.original), text)
        directory = Path(self.directory, "prod")
        self.assertEqual(run(RAFTCTL, "deploy", "create", str(directory), "127.0.0.1")[0], 0)
        shared = (directory / "cluster.conf").read_text()
        for line, code in (("http-bind 9001", 78), ("http-bind [::]:7001", 78), ("client-bind 0.0.0.0:8001", 78),
                           ("requirepass a", 78), ("cluster-secret a\ncluster-secret-file b", 78),
                           ("http-bind 0.0.0.0:9001\npeer-bind ::\nclient-bind db-1.example.", 0)):
            (directory / "cluster.conf").write_text(f"{shared}{line}\n")
            self.assertEqual(run(RAFTCTL, "deploy", "update", str(directory))[0], code, line)
