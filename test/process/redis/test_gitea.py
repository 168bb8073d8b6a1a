"""Gitea, which contains go-redis 9, keeps its queues, sessions, cache and locks in the cluster."""
import collections
import getpass
import http.server
import itertools
import json
import subprocess
import threading
import time
import urllib.request
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from cluster import CALM, PATIENCE, RAFTCTL, TOP, die_with_parent, free_ports, run, wait_until
from gateways import WithGateway

pytestmark = pytest.mark.nightly

GITEA = Path(TOP, "build/gitea/bin/gitea")
FAULTS = 12
SETTINGS = """RUN_USER = {user}
WORK_PATH = {directory}/gitea
I_AM_BEING_UNSAFE_RUNNING_AS_ROOT = true
[server]
HTTP_ADDR = 127.0.0.1
HTTP_PORT = {port}
DISABLE_SSH = true
OFFLINE_MODE = true
[database]
DB_TYPE = sqlite3
SQLITE_JOURNAL_MODE = WAL
SQLITE_TIMEOUT = 20000
[security]
INSTALL_LOCK = true
[webhook]
ALLOWED_HOST_LIST = loopback
DELIVER_TIMEOUT = 60
[cron.update_checker]
ENABLED = false
[session]
PROVIDER = redis
PROVIDER_CONFIG = {store}
[cache]
ADAPTER = redis
HOST = {store}
[queue]
TYPE = redis
CONN_STR = {store}
[global_lock]
SERVICE_TYPE = redis
SERVICE_CONN_STR = {store}
"""


class Gitea(WithGateway):
    def start_gitea(self, store):
        self.assertTrue(GITEA.exists(), "run tools/setup gitea")
        self.port, = free_ports(1)
        settings = Path(self.directory, "app.ini")
        settings.write_text(
            SETTINGS.format(user=getpass.getuser(), directory=self.directory, port=self.port, store=store))
        words = str(GITEA), "-c", str(settings)
        code, text = run(*words, "migrate")
        self.assertEqual(code, 0, text)
        code, text = run(*words, "admin", "user", "create", "--username=a", "--email=a@example.org",
                         "--random-password", "--access-token", "--must-change-password=false")
        self.assertEqual(code, 0, text)
        self.token = text.split("created... ")[1].split()[0]
        server = self.enterContext(subprocess.Popen([*words, "web"], preexec_fn=die_with_parent))
        self.addCleanup(server.kill)

        def serves():
            try:
                return self.call("version")
            except OSError:
                return False
        wait_until("Gitea serves", serves)

    def call(self, path, **body):
        request = urllib.request.Request(
            f"http://127.0.0.1:{self.port}/api/v1/{path}", json.dumps(body).encode() if body else None,
            {"Authorization": "token " + self.token, "Content-Type": "application/json"})
        with urllib.request.build_opener(urllib.request.ProxyHandler({})).open(request, timeout=PATIENCE) as reply:
            return json.load(reply)

    def receive_webhooks(self):
        """Returns a counter of the issues' titles, which grows as their webhooks arrive."""
        titles = collections.Counter()

        class Hook(http.server.BaseHTTPRequestHandler):
            def do_POST(self):
                titles[json.loads(self.rfile.read(int(self.headers["Content-Length"])))["issue"]["title"]] += 1
                self.send_response(204)
                self.end_headers()
        receiver = self.enterContext(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Hook))
        threading.Thread(target=receiver.serve_forever, daemon=True).start()
        self.addCleanup(receiver.shutdown)
        self.call("repos/a/r/hooks", type="gitea", active=True, events=["issues"],
                  config={"url": f"http://127.0.0.1:{receiver.server_port}", "content_type": "json"})
        return titles

    def test_transfers_lose_no_webhook(self):
        group = self.cluster(3, CALM + "shed-clients yes\n").with_sentinels().start()
        sentinels = ",".join(server.sentinel.address for server in group.servers)
        self.start_gitea(f"redis+sentinel://{sentinels}/0?mastername=test")
        self.check_webhooks(
            lambda: wait_until("a transfer", lambda: run(RAFTCTL, "-c", group.config, "transfer")[0] == 0))

    def test_kills_behind_the_gateway_lose_no_webhook(self):
        """go-redis would resend after its own timeout of 3 s, which a busy host can cause."""
        self.start_gitea(f"redis://{self.start().address}/0?read_timeout={PATIENCE}s&write_timeout={PATIENCE}s")
        self.check_webhooks(self.move)
        self.assertEqual(self.gateway.dropped(), {})

    def check_webhooks(self, fault):
        """Each issue that is opened during the faults must cause one webhook."""
        self.call("user/repos", name="r")
        delivered, opened, over = self.receive_webhooks(), [], threading.Event()

        def open_issues():
            for number in itertools.takewhile(lambda _: not over.is_set(), itertools.count()):
                opened.append(self.call("repos/a/r/issues", title=f"issue {number}")["title"])
        with ThreadPoolExecutor(1) as pool:
            opening = pool.submit(open_issues)
            try:
                for _ in range(FAULTS):
                    time.sleep(0.6)
                    fault()
            finally:
                over.set()
            opening.result()
        wait_until(f"all {len(opened)} webhooks have arrived", lambda: len(delivered) >= len(opened))
        self.assertEqual(delivered, collections.Counter(opened))
