"""Files that hold a secret: white space at the end of the line is optional, and a tool's header is no secret."""
import os
import urllib.request
from pathlib import Path
from unittest import mock

import pytest
import redis

from cluster import PATIENCE, RAFTCTL, Case, Server, free_http_base, run, wait_until
from mailraft.harness import resp

pytestmark = pytest.mark.extended


def accepts(server: Server, password: str) -> bool:
    with server.client(password=password) as client:
        try:
            return bool(client.ping())
        except redis.RedisError:
            return False


class SecretFiles(Case):
    def write(self, name: str, text: str) -> str:
        path = Path(self.directory, name)
        path.write_text(text)
        path.chmod(0o600)
        return str(path)

    def test_requirepass_file_is_valid_in_both_forms(self) -> None:
        secret = self.write("secret", "hush \t\r\n")
        users = self.write("users.acl", "user app on >other ~* +@all\n")
        for number, more in enumerate(("", "user app on >other ~* +@all\n", f"aclfile {users}\n")):
            cluster = self.cluster(1, f"requirepass-file {secret}\n{more}", name=f"cluster{number}")
            cluster.password = "hush"
            server = cluster.start()[1]
            with server.client() as client:  # This waits until the password is in the log.
                client.execute_command("ACL", "SETUSER", "unused")
            self.assertEqual([accepts(server, form) for form in ("hush", "hush \t", "hush ")], [True, True, False])

    def test_the_header_of_an_encrypted_or_conflicted_file_is_refused(self) -> None:
        server = self.cluster(1, f"http-base 127.0.0.1:{free_http_base(1)}\n")[1]
        for text, reason in (("$ANSIBLE_VAULT;1.1;AES256\r\n6231\r\n", "is encrypted"),
                             ("\ufeff<<<<<<< HEAD\none\n=======\ntwo\n>>>>>>> main\n", "merge conflict")):
            path = self.write("secret", text)
            for setting in "--requirepass-file", "--cluster-secret-file", "--http-token-file":
                status, output = run(*server.words(setting, path))
                self.assertEqual(status, 78, output)
                self.assertRegex(output, f"secret:1: .*{reason}")
            with mock.patch.dict(os.environ, MAILRAFT_PASSWORD_FILE=path):
                self.assertIn(reason, run(RAFTCTL, "status", "-s", f"127.0.0.1:{server.port}")[1])

    def test_no_comment_or_quote_becomes_part_of_a_secret(self) -> None:
        server = self.cluster(1, f"http-base 127.0.0.1:{free_http_base(1)}\n")[1]
        for text, reason in (("# for production\nhush\n", "comment"), ("hush\t# old\n", "comment"),
                             ("\u201chush\u201d\r\n", "quotes"), ("'hush' \n", "quotes")):
            path = self.write("secret", text)
            for setting in "--requirepass-file", "--http-token-file":
                status, output = run(*server.words(setting, path))
                self.assertEqual(status, 78, output)
                self.assertIn(f"secret:1: the {reason} would be part of the secret", output)
        config = Path(server.cluster.config).read_text()
        for line in "requirepass \u2018hush\u2019", "user app on >\u201chush\u201d ~* +@all":
            Path(server.cluster.config).write_text(f"{config}{line}\n")
            status, output = run(*server.words())
            self.assertEqual(status, 78, output)
            self.assertRegex(output, r"conf:\d+: word . has a curly quote")
        cluster = self.cluster(1, "requirepass-file %s\n" % self.write("secret", "#it's#fine'\n"), name="plain")
        cluster.password = "#it's#fine'"
        self.assertFalse(accepts(cluster.start()[1], "fine"))

    def test_a_quoted_requirepass_is_exact(self) -> None:
        cluster = self.cluster(1, 'requirepass "hush "\n')
        cluster.password = "hush "
        self.assertFalse(accepts(cluster.start()[1], "hush"))

    def test_tools_find_the_stored_form(self) -> None:
        server = self.cluster(1).start()[1]
        address = f"127.0.0.1:{server.port}"
        environment = {"MAILRAFT_USER": "tool", "MAILRAFT_PASSWORD_FILE": self.write("secret", "hush \n")}
        for stored, status in (("hush ", 0), ("hush", 0), ("other", 69)):
            with server.client() as client:
                client.execute_command("ACL", "SETUSER", "tool", "reset", "on", ">" + stored, "~*", "+@all")
            with mock.patch.dict(os.environ, environment):
                for command in ("status", "snapshot"):
                    code, text = run(RAFTCTL, command, "-s", address)
                    self.assertEqual(code, status, text)
                with resp.Connection(address, PATIENCE) as connection:
                    self.assertEqual(connection.ask("acl", "whoami") == b"tool", status == 0)

    def test_a_token_is_valid_in_both_forms(self) -> None:
        base = free_http_base(1)
        token = self.write("token", "sesame \n")
        server = self.cluster(1, f"http-base 127.0.0.1:{base}\nhttp-token-file {token}\n").start()[1]
        wait_until("it serves HTTP", lambda: "serving HTTP" in server.log())
        for form in ("sesame", "sesame "):
            request = urllib.request.Request(f"http://127.0.0.1:{base + 1}/metrics",
                                             headers={"Authorization": "Bearer " + form})
            with urllib.request.urlopen(request, timeout=PATIENCE) as reply:
                self.assertEqual(reply.status, 200)
