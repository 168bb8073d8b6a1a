"""Runs the shell examples of README.md and docs/, each page in a directory of its own.

In a block marked "sh", a line ending in "# prints TEXT" must print that text; every other line must succeed.
Only addresses, timeouts and the sizes of long runs are changed."""
import contextlib
import os
import re
import shlex
import shutil
import signal
import subprocess
import textwrap
from pathlib import Path

from cluster import BUILD, PATIENCE, SLOW, TOP, WAITS, Case, consecutive_ports, die_with_parent, run, wait_until

README = Path(TOP, "README.md")
# A range stays consecutive, because raftcluster derives a new server's ports from those of the others.
PORT_RANGES = (range(6001, 6005), range(7001, 7005), range(7777, 7778), range(8080, 8081))
REWRITES = ((r"(--seeds 1\.\.)\d+", r"\g<1>2"), (r"(-n )\d{4,}", r"\g<1>200"), (r"(--seconds )\d+", r"\g<1>3"),
            (r"\b10\.0\.0\.", "127.0.0."), (r"--wait=20s", f"--wait={PATIENCE:.0f}s"),
            (r"raftstress run", f"raftstress run --least 1 --progress {PATIENCE:.0f}s"),
            (r"raftcluster start", f"raftcluster --wait {PATIENCE:.0f}s start"))
PRELUDE = f"""
set -e
trap 'echo "failed: $BASH_COMMAND"' ERR
prints() {{ # TEXT COMMAND
    out=$(eval "$2" 2>&1) || true
    echo "$out"
    [[ $out == *"$1"* ]] || {{ echo "$2: expected to print: $1"; exit 1; }}
}}
prints_while_running() {{ # TEXT COMMAND
    exec 3< <(exec timeout {PATIENCE:.0f} $2 2>&1)
    grep -m 1 -F -- "$1" <&3 || {{ echo "$2: expected to print: $1"; exit 1; }}
    kill $!
}}
"""


def blocks(page, language):
    return "".join(re.findall(rf"^```{language}\n(.*?)^```$", page.read_text(), re.M | re.S))


def output_check(match):
    timeout, command, text = match.groups()
    return shlex.join(["prints_while_running" if timeout else "prints", text, command])


def shape(output):
    """Returns the lines of raftctl's output without their numbers, units and alignment."""
    output = re.sub(r"(?<![§\d.])\d[\d.:]*(us|ms|s|[KMG]?i?B)?|(?<= )-(?=\s)", "N", output)
    return {" ".join(line.split()) for line in output.splitlines()}


class Shell(Case):
    """Runs examples in self.workplace, with self.environment."""

    def setUp(self):
        super().setUp()
        self.ports = {str(shown): used for ports in PORT_RANGES
                      for shown, used in zip(ports, consecutive_ports(len(ports)))}
        self.workplace = Path(self.directory)
        self.environment = dict(os.environ, TMPDIR=self.directory)
        self.addCleanup(self.stop_servers)

    def write_config(self, text):
        # Long timeouts keep the leader stable on a busy machine.
        (self.workplace / "cluster.conf").write_text(
            self.localise(text) + f"election-timeout {1000 * SLOW:.0f}ms..{2000 * SLOW:.0f}ms\n" + WAITS)

    def stop_servers(self):
        for config in [*self.workplace.glob("cluster.conf"), *self.workplace.glob("*/cluster.conf")]:
            run("raftcluster", "stop", cwd=config.parent, env=self.environment)

    def localise(self, text):
        for pattern, replacement in REWRITES:
            text = re.sub(pattern, replacement, text)
        return re.sub(rf"\b({'|'.join(self.ports)})\b", lambda port: str(self.ports[port[0]]), text)

    def shell(self, script):
        script = re.sub(r"^(timeout 2 )?(.*?) +# prints (.*)$", output_check, self.localise(script), flags=re.M)
        log = self.workplace / "output"
        with log.open("w") as output:
            process = subprocess.Popen(["bash", "-c", PRELUDE + script], cwd=self.workplace, stdout=output,
                                       stderr=output, stdin=subprocess.DEVNULL, start_new_session=True,
                                       env=self.environment, preexec_fn=die_with_parent)
        with contextlib.suppress(subprocess.TimeoutExpired):
            process.wait(6 * PATIENCE)
        with contextlib.suppress(ProcessLookupError):
            os.killpg(process.pid, signal.SIGKILL)
        return process.wait(), log.read_text()


class Examples(Shell):
    def setUp(self):
        super().setUp()
        top = self.workplace
        (top / "build").mkdir()
        (top / "build/release").symlink_to(BUILD)
        for name in ("common", "server", "test"):
            (top / name).symlink_to(Path(TOP, name))
        # Scripts locate the build relative to their real path, so they must be copies.
        (top / "tools").mkdir()
        for path in Path(TOP, "tools").iterdir():
            (os.symlink if path.is_dir() else shutil.copy)(path, top / "tools" / path.name)
        self.write_config(Path(TOP, "cluster.conf").read_text())
        self.environment["PATH"] = f"{top}/build/release:{top}/tools:{os.environ['PATH']}"

    def check_page(self, page, setup=""):
        status, output = self.shell(setup + blocks(page, "sh"))
        print(output)
        self.assertEqual(status, 0, f"an example in {page} failed")

    def test_readme(self):
        self.check_page(README, setup="tools/raftcluster start\n")  # the last step of tools/setup run

    def test_fault_testing(self):
        self.check_page(Path(TOP, "docs/fault-testing.md"))

    def test_sample_output_matches_raftctl(self):
        samples = re.findall(r"^\$ (raftctl \w+)\n([^$]*)", blocks(Path(TOP, "docs/monitoring.md"), "console"), re.M)
        self.assertEqual([command for command, _ in samples], ["raftctl status", "raftctl why"])
        self.assertEqual(self.shell("raftcluster start; raftcluster kill 3\n")[0], 0)
        for command, sample in samples:
            # A busy machine adds remarks, so further lines are allowed.
            wait_until(f"{command} prints the lines shown in docs/monitoring.md",
                       lambda: shape(sample) <= shape(self.shell(command + " || true\n")[1]))

    def test_an_added_server_gets_claimed_ports(self):
        status, output = self.shell("raftcluster start; raftcluster add\n")
        self.assertEqual(status, 0, output)
        self.assertIn(self.localise("server 4 127.0.0.1:7004 client=127.0.0.1:6004"),
                      (self.workplace / "cluster.conf").read_text())

    def test_wrong_examples_fail(self):
        for line in ("false", "echo red  # prints green", "timeout 2 echo red  # prints green"):
            self.assertEqual(self.shell(line + "\ntrue\n")[0], 1, line)


for path in sorted(Path(TOP, "docs").glob("*.md")):
    name = "test_" + path.stem.replace("-", "_")
    if blocks(path, "sh") and not hasattr(Examples, name):
        setattr(Examples, name, lambda self, page=path: self.check_page(page))


class Contents(Case):
    def test_readme_is_short_and_has_the_setup_commands(self):
        lines = README.read_text().splitlines()
        self.assertLessEqual(len(lines), 130)
        for command in ("    tools/setup run", "    tools/setup test"):
            self.assertEqual(lines.count(command), 1)

    def test_readme_excerpt_is_a_whole_loop_of_the_source(self):
        excerpt = blocks(README, "c")
        self.assertRegex(excerpt, r"(?s)\Afor \(;;\) \{\n.*\n\}\n\Z")
        self.assertIn(textwrap.indent(excerpt, "    "), Path(TOP, "server/per_state/leader.c").read_text())

    def test_a_stale_readme_excerpt_is_reported_and_rewritten(self):
        tool, source = Path(TOP, "tools/docs/readme_excerpt.py"), Path(self.directory, "server/per_state/leader.c")
        source.parent.mkdir(parents=True)
        source.write_text("{\n    for (;;) {\n        new();\n    }\n}\n")
        readme = Path(self.directory, "README.md")
        readme.write_text("before\n```c\nold();\n```\nafter\n")
        self.assertEqual([run(tool, *words, cwd=self.directory)[0] for words in (["--check"], [], ["--check"])],
                         [1, 0, 0])
        self.assertEqual(readme.read_text(), "before\n```c\nfor (;;) {\n    new();\n}\n```\nafter\n")

    def test_limits_name_existing_settings(self):
        settings = set(re.findall(r"^#?([a-z][a-z-]+) ", Path(TOP, "cluster.conf").read_text(), re.M))
        limits = Path(TOP, "docs/guarantees.md").read_text().partition("## Limits")[2]
        cells = re.findall(r"^\|[^|]*\|[^|]*\|([^|]*)\|[^|]*\|$", limits, re.M)
        named = set(re.findall(r"`([a-z-]+)`", " ".join(cells)))
        self.assertGreater(len(named), 10)
        self.assertEqual(named - settings, set())

    def test_server_error_codes_are_documented(self):
        codes = set(re.findall(r'"([A-Z]{3,}) [a-z]', Path(TOP, "server/mail/failure.h").read_text()))
        self.assertIn("TIMEOUT", codes)
        self.assertEqual(codes - set(re.findall(r"`-([A-Z]+)`", Path(TOP, "docs/clients.md").read_text())), set())

    def test_stale_reference_is_detected(self):
        docs = shutil.copytree(Path(TOP, "docs"), Path(self.directory, "docs"))
        page = docs / "metrics.md"
        page.write_text(page.read_text().replace("mailraft_term", "mailraft_epoch"))
        status, output = run(os.path.join(TOP, "tools/docs/generate.py"), "--check", "--docs", str(docs), BUILD)
        self.assertEqual(status, 1, output)
        self.assertIn("metrics.md is stale", output)

    def test_stale_log_messages_are_detected(self):
        page = Path(self.directory, "page.md")
        page.write_text(Path(TOP, "docs/log-messages.md").read_text().replace("`slow_disk`", "`lazy_disk`")
                        + "| `the disk is ... purple` | | |\n")
        status, output = run(os.path.join(TOP, "tools/docs/check_messages.py"), str(page))
        self.assertEqual(status, 1)
        self.assertEqual([line.partition(": ")[2] for line in output.splitlines()[:-1]],
                         ["the source has no message `the disk is ... purple`", "the source has no event lazy_disk",
                          "the event slow_disk is not listed"])

    def test_faults_of_the_installed_manual_are_detected(self):
        prefix = Path(self.directory).resolve()
        self.assertEqual(run("make", "-s", "install-manual", f"PREFIX={prefix}", cwd=TOP)[0], 0)
        (prefix / "share/doc/mailraft/docs/bad.md").write_text(
            "# Bad\n\n[source](../server/server.c) [labs](../../../mailraft/tools/lab/README.md)\n\n"
            f"```sh\nbuild/release/raftd\nraftsim play {prefix}/share/mailraft/scenarios/gone.scn\n```\n\n"
            "## Fine\n\nIn a checkout:\n\n```bash\nmake test\n```\n")
        status, output = run("python3", "-B", os.path.join(TOP, "tools/docs/check_installed.py"), str(prefix))
        self.assertEqual(status, 1)
        self.assertEqual([line.partition("bad.md: ")[2] for line in output.splitlines()[:-1]],
                         ["../server/server.c: no such file",
                          "../../../mailraft/tools/lab/README.md: not in the Debian package of this page",
                          "build/release/raftd: needs a checkout, but its section does not say so",
                          "share/mailraft/scenarios/gone.scn: not installed"])

    def test_broken_links_are_detected(self):
        Path(self.directory, "README.md").write_text("# A title\n[ok](#a-title) [bad](#other) [bad](gone.md)\n")
        status, output = run(os.path.join(TOP, "tools/docs/check_links.py"), cwd=self.directory)
        self.assertEqual(status, 1)
        self.assertEqual(output.splitlines()[:-1],
                         ["README.md: #other: no such heading", "README.md: gone.md: no such file"])
