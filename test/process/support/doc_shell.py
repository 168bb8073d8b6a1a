"""Runs the shell examples of the manual."""
import contextlib
import os
import re
import shlex
import signal
import subprocess
from pathlib import Path

from cluster import PATIENCE, SLOW, TOP, WAITS, Case, consecutive_ports, die_with_parent, run

# A range stays consecutive, because raftcluster derives a new server's ports from those of the others.
# The Sentinel ports follow the client ports, so their offset becomes 4.
PORT_RANGES = ([*range(6001, 6005), *range(26001, 26005)], range(7001, 7005), range(7777, 7778), range(8080, 8081),
               range(6379, 6380))
REWRITES = ((r"(--seeds 1\.\.)\d+", r"\g<1>2"), (r"(-n )\d{4,}", r"\g<1>200"), (r"(--seconds )\d+", r"\g<1>3"),
            (r"\+20000\b", "+4"), (r"\b10\.0\.0\.", "127.0.0."), (r"--wait=20s", f"--wait={PATIENCE:.0f}s"),
            (r"raftstress run", f"raftstress run --least 1 --progress {PATIENCE:.0f}s"),
            (r"raftcluster start", f"raftcluster --wait {PATIENCE:.0f}s start"),
            # A reader waits for the gateway before typing the next command.
            (r"(?m)^(\S*raftgate) (.*) &( +#.*)?$",
             r"\1 --listen 6379 \2 &\nuntil redis-cli -p 6379 ping; do kill -0 $!; sleep 0.1; done"))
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


def documented(page, heading):
    section = Path(TOP, "docs", page + ".md").read_text().partition(f"## {heading}\n")[2].partition("\n## ")[0]
    return re.findall(r"^```(?:ba)?sh\n(.*?)^```$", section, re.M | re.S)


def output_check(match):
    timeout, command, text = match.groups()
    return shlex.join(["prints_while_running" if timeout else "prints", text, command])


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
