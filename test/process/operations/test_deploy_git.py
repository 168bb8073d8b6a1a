"""A deployment's directory in git: what is tracked, and what a colleague's clone can do."""
import hashlib
import shutil
from pathlib import Path

import pytest
from cluster import RAFTCTL, Case, run
from doc_shell import documented

pytestmark = pytest.mark.extended
FETCH, = documented("deployment", "Keep the directory in git")
HASH = hashlib.sha256(b"hashed-password").hexdigest()
SECRETS = ("plain-password", HASH, "former-password", "0123456789-peer-secret")
LINES = (f"user app on >{SECRETS[0]} ~* +@all\n  USER = job on #{HASH} ~* +@all\n# user old on >{SECRETS[2]}\n"
         f"user guest off\ncluster-secret {SECRETS[3]}")
HOST_CONFIG = "server-1/etc/mailraft/cluster.conf"


def append(path, text):
    with path.open("a") as file:
        file.write(text)


def contents(top):
    return {path: path.read_bytes() for path in top.rglob("*") if path.is_file()}


class InGit(Case):
    def setUp(self):
        super().setUp()
        self.first, self.second = Path(self.directory, "first"), Path(self.directory, "second")
        self.first.mkdir()
        self.deploy(self.first, "create . 10.0.0.1 10.0.0.2 10.0.0.3 --balancer 10.0.0.10 --prometheus 10.0.0.11")

    def deploy(self, top, arguments, status=0):
        actual, output = run(RAFTCTL, "deploy", *arguments.split(), cwd=top)
        self.assertEqual(actual, status, output)
        return output

    def git(self, top, *arguments):
        status, output = run("env", "GIT_CONFIG_GLOBAL=/dev/null", "GIT_CONFIG_NOSYSTEM=1", "git", "-c", "user.name=a",
                             "-c", "user.email=a@example.com", *arguments, cwd=top)
        self.assertEqual(status, 0, output)
        return output

    def commit(self, top):
        self.git(top, "add", "-A")
        self.git(top, "commit", "-qm", "change")

    def assert_no_secret_in_history(self, top):
        history = self.git(top, "log", "--all", "-p", "--text")
        self.assertIn("BEGIN CERTIFICATE", history)
        password, token = ((self.first / name).read_text() for name in ("password", "token"))
        for secret in (*SECRETS, "PRIVATE KEY", password.strip(), token.strip(),
                       hashlib.sha256(password.encode()).hexdigest()):
            self.assertNotIn(secret, history)

    def share(self):
        self.git(self.first, "init", "-q")
        append(self.first / "cluster.conf", LINES)
        self.assertIn("secrets.conf", self.deploy(self.first, "update ."))
        self.commit(self.first)
        self.git(self.directory, "clone", "-q", "first", "second")

    def copy_secrets(self):
        self.assertEqual(run("sh", "-ec", FETCH.splitlines()[1].replace("fetched", "first"),
                             cwd=self.second), (0, ""))

    def assert_refused(self, reason):
        before = contents(self.second)
        for arguments in "update .", "renew .", "add . 10.0.0.9", "apply .", "apply . --dry-run", "restore .":
            output = self.deploy(self.second, arguments, 66)
            self.assertIn(reason, output)
            self.assertIn("deployment.md#keep-the-directory-in-git", output)
        self.deploy(self.second, "create . 10.0.0.1", 73)
        self.assertEqual(contents(self.second), before)

    def test_no_secret_is_tracked_and_the_hosts_get_them_all(self):
        for name in "before-0.7.0.snap", "app.password", "state/previous-password", "server-1/adopted":
            (self.first / name).write_text(SECRETS[0])
        self.share()
        self.deploy(self.first, "add . 10.0.0.4 --replace 3")
        self.commit(self.first)
        self.assert_no_secret_in_history(self.first)
        self.assertIn("user guest off", self.git(self.first, "show", "HEAD:cluster.conf"))
        self.assertLessEqual({"server-4/join", "server-4/first-start", "state/leaving-3"},
                             set(self.git(self.first, "ls-files").split()))
        self.assertLessEqual(set(LINES.splitlines()), set((self.first / HOST_CONFIG).read_text().splitlines()))
        self.assertEqual((self.first / "secrets.conf").stat().st_mode & 0o077, 0)

    def test_an_older_directory_is_unchanged_until_it_is_in_git(self):
        for path in self.first.glob("state/secret-*"):
            path.unlink()
        (self.first / ".gitignore").write_text("!notes\n")
        (self.first / "notes").touch()
        append(self.first / "cluster.conf", LINES)
        self.deploy(self.first, "update .")
        self.assertIn(LINES, (self.first / "cluster.conf").read_text())
        self.git(self.directory, "init", "-q")
        self.commit(self.directory)
        self.deploy(self.first, "update .")
        self.commit(self.directory)
        self.assert_no_secret_in_history(self.directory)
        self.assertLessEqual({"cluster.conf", "notes"}, set(self.git(self.first, "ls-files").split()))

    def test_secrets_that_git_already_tracks_must_be_untracked_or_allowed(self):
        (self.first / ".gitignore").unlink()
        (self.first / "notes").touch()
        self.git(self.first, "init", "-q")
        self.commit(self.first)
        self.deploy(self.first, "update .")
        self.commit(self.first)
        shutil.copytree(self.first, self.second)
        append(self.second / ".gitignore", "!*\n")
        self.deploy(self.second, "update .")

        (self.first / "secrets.conf").write_text(f"user app on >{SECRETS[0]}\n")
        advice = self.deploy(self.first, "update .", 78).split("`")[1]
        for command in advice.split(" && "):
            self.git(self.first, *command.split()[1:])
        self.git(self.first, "add", "-f", "notes")
        self.deploy(self.first, "update .")
        self.commit(self.first)
        self.assertIn(SECRETS[0], (self.first / HOST_CONFIG).read_text())
        self.assertNotIn(SECRETS[0], self.git(self.first, "log", "-p", "--text"))

    def test_a_clone_needs_the_secrets_and_then_writes_the_same_files(self):
        self.share()
        shutil.copy(self.first / "ca.key", self.second)
        self.assert_refused("lacks password, token, secrets.conf, server-1/etc/mailraft/tls/server.pem")
        for name in "password", "token", "secrets.conf":
            shutil.copy(self.first / name, self.second)
        self.assert_refused("lacks server-1/")
        self.copy_secrets()
        self.deploy(self.second, "update .")
        self.assertEqual(run("diff", "-r", "-x", ".git", "first", "second", cwd=self.directory), (0, ""))

    def test_a_clone_is_the_same_if_git_converts_line_endings(self):
        self.share()
        shutil.rmtree(self.second)
        self.git(self.directory, "clone", "-q", "-c", "core.autocrlf=true", "first", "second")
        self.copy_secrets()
        self.deploy(self.second, "update .")
        self.assertEqual(run("diff", "-r", "-x", ".git", "-x", "ca.key", "first", "second", cwd=self.directory),
                         (0, ""))
        self.assertEqual(self.git(self.second, "status", "--porcelain"), "")

    def test_an_outdated_secret_does_not_come_back(self):
        self.share()
        self.copy_secrets()
        self.deploy(self.second, "update .")
        for name, text, action in (("password", "new\n", "update ."), ("token", "new\r\n", "update ."),
                                   ("secrets.conf", "user app on >new", "update ."), ("notes", "", "renew .")):
            (self.first / name).write_text(text)
            self.deploy(self.first, action)
            self.commit(self.first)
            self.git(self.second, "pull", "-q")
            self.assert_refused("another copy has changed the secrets")
            self.copy_secrets()
            self.deploy(self.second, "update .")
            self.assertEqual(self.git(self.second, "status", "--porcelain"), "")
        (self.first / "secrets.conf").unlink()
        self.deploy(self.first, "update .")
        self.commit(self.first)
        self.git(self.second, "pull", "-q")
        self.assertIn("has no secrets.conf", self.deploy(self.second, "update .", 66))

    def test_a_change_without_secrets_needs_only_git(self):
        self.share()
        self.copy_secrets()
        append(self.second / "cluster.conf", "timeout 5\n")
        self.deploy(self.second, "remove . 3")
        self.commit(self.second)
        self.git(self.first, "pull", "-q", "../second")
        self.deploy(self.first, "update .")
        self.assertEqual(run("diff", "-r", "first/server-1", "second/server-1", cwd=self.directory), (0, ""))

    def test_raftctl_reads_cluster_conf_without_the_cluster_secret(self):
        append(self.first / "cluster.conf", LINES)
        self.assertEqual(run("sed", "-i", "/^peer-tls/d", "cluster.conf", cwd=self.first)[0], 0)
        self.git(self.first, "init", "-q")
        self.deploy(self.first, "update .")
        self.deploy(self.first, "update .")
        self.assertEqual(run(RAFTCTL, "conf", "get", "cluster-id", cwd=self.first), (0, "first\n"))

    def test_a_wrong_secret_line_is_named_but_not_shown(self):
        append(self.first / "cluster.conf", "user app on >one\n")
        for text, reason in (("\ntimeout 5\n", "secrets.conf:2"), ("user job on >hidden +nonsense\n", "secrets.conf:1"),
                             ("user app on >hidden\n", "contradicts")):
            (self.first / "secrets.conf").write_text(text)
            output = self.deploy(self.first, "update .", 78)
            self.assertIn(reason, output)
            self.assertNotIn("hidden", output)
