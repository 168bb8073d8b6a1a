"""raftctl takes the URL that applications use, and never prints its password."""
import os

import pytest

from cluster import RAFTCTL, RAFTD, Case, run
from tls_clusters import Tls

pytestmark = pytest.mark.extended

SECRET = "tr0ubador3"


class Urls(Case):
    def raftctl(self, expected, *words, **variables):
        code, text = run(RAFTCTL, *words, env={**os.environ, **variables})
        self.assertEqual(code, expected, text)
        self.assertNotIn(SECRET, text)
        return text

    def test_the_url_logs_in(self):
        server = self.cluster(1).start()[1]
        with server.client() as client:
            client.execute_command("ACL", "SETUSER", "app", "on", f">{SECRET}@/", "~*", "+@all")
            client.execute_command("ACL", "SETUSER", "default", "resetpass", f">{SECRET}")
        address = f"127.0.0.1:{server.port}"
        for login in f"app:{SECRET}%40%2F", f":{SECRET}", SECRET:
            self.assertIn("leader", self.raftctl(0, "-s", f"redis://{login}@{address}/0", "status"))
        self.raftctl(0, "-s", f"redis://:{SECRET}@{address}", "member", "list", REDISCLI_AUTH="wrong")
        self.raftctl(0, "-s", f"redis://app@{address}", "member", "list", REDISCLI_AUTH=SECRET + "@/")
        self.raftctl(0, "-s", f"redis://{address}?user=app&password={SECRET}@/", "member", "list")
        self.raftctl(0, "snapshot", f"redis://:{SECRET}@{address}")
        self.assertIn("WRONGPASS", self.raftctl(69, "-s", f"redis://app:{SECRET}@{address}", "member", "list"))

    def test_a_mistake_does_not_show_the_password(self):
        url = f"redis://app:{SECRET}@127.0.0.1:1"
        for words in (["-s", url + "x", "status"], ["-s", url[8:], "status"], ["-s", "http" + url[5:], "status"],
                      ["-s", f"127.0.0.1:1,password={SECRET}", "status"], [url, "status"], ["-c", url, "status"],
                      ["-s", url, "-s", url.replace("app", "other"), "status"], ["--uri=" + url, "status"],
                      ["status", f"--url=redis://127.0.0.1:1?password={SECRET}"], ["transfer", url], ["why", url],
                      ["-t", url, "status"], ["-s", url, "member", "add", url]):
            self.assertIn("raftctl", self.raftctl(64, *words))
        self.raftctl(66, "-s", url, "undelete", url)
        self.assertIn("://[[USER]:PASSWORD@]HOST", self.raftctl(64, "-s", url + "x", "status"))
        code, text = run(RAFTD, "--init", "--join", url, cwd=self.directory)
        self.assertEqual(code, 64, text)
        self.assertNotIn(SECRET, text)


class SecureUrls(Tls):
    def test_rediss_verifies_the_server(self):
        server = self.prepare().start()[1]
        url = f"rediss://127.0.0.1:{server.port}"
        code, text = run(RAFTCTL, "-s", url, "member", "list")
        self.assertEqual(code, 69, text)
        self.assertIn("certificate", text)
        code, text = run(RAFTCTL, "-s", url, "--cacert", self.authority.certificate, "member", "list")
        self.assertEqual(code, 0, text)
