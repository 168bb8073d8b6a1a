"""The HTTP transport's example, behind real proxies with the settings of docs/library.md."""
import os
import re
import subprocess
from pathlib import Path

import pytest

from cluster import BUILD, TOP, Case, die_with_parent, run, wait_until
from mailraft.harness import resp
from mailraft.stress import hosts

pytestmark = pytest.mark.nightly


def settings(language):
    """The manual's block for server 1, repeated for all three."""
    block = re.search(f"```{language}\n(.*?)```", Path(TOP, "docs/library.md").read_text(), re.S)[1]
    return "".join(block.replace("241", f"24{number}").replace("mailraft1", f"mailraft{number}") for number in "123")


def ask(number, *words):
    try:
        return resp.ask(f"127.0.0.1:624{number}", *words)
    except (OSError, resp.Refusal):
        return None


class Proxies(Case):
    def start(self, *words):
        process = subprocess.Popen(words, cwd=self.directory, env={"PATH": os.environ["PATH"] + ":/usr/sbin"},
                                   preexec_fn=die_with_parent)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def check(self, configuration, *proxy):
        try:
            hosts.leave_for_new()
        except hosts.Missing as problem:
            self.skipTest(str(problem))
        program, path = Path(self.directory, "proxied"), Path(self.directory, "proxy.conf")
        status, text = run("cc", "-Wall", "-Wextra", "-Werror", f"-I{TOP}/server/include", "-o", program,
                           f"{TOP}/tools/examples/library/proxied.c", f"-L{BUILD}", f"-Wl,-rpath,{BUILD}",
                           "-lmailraft", "-lmailraft-http")
        self.assertEqual(status, 0, text)
        path.write_text(configuration)
        self.start(*proxy, path)
        servers = [self.start(program, number) for number in "123"]
        value = b"v" * 3_000_000
        wait_until("a write succeeds", lambda: ask(1, "SET", "key", value))
        wait_until("every server has it", lambda: all(ask(number, "GET", "key") == value for number in (2, 3)))
        servers[0].kill()
        wait_until("the others serve", lambda: ask(2, "SET", "key", "new") and ask(3, "GET", "key") == b"new")
        servers[1].terminate()
        self.assertEqual(servers[1].wait(), 0)

    def test_nginx(self):
        self.check("daemon off; master_process off; pid pid; events {} http { access_log off; %s }" % settings("nginx"),
                   "nginx", "-e", "stderr", "-p", self.directory, "-c")

    def test_apache(self):
        modules = "".join(f"LoadModule {name}_module /usr/lib/apache2/modules/mod_{name}.so\n"
                          for name in ("mpm_event", "authz_core", "proxy", "proxy_http"))
        self.check(f"{modules}ServerName localhost\nServerRoot {self.directory}\nDefaultRuntimeDir .\nPidFile pid\n"
                   f"ErrorLog log\nUser nobody\nGroup nogroup\n{settings('apache')}", "apache2", "-X", "-f")

    def test_haproxy(self):
        self.check("global\n    maxconn 100\n" + settings("haproxy"), "haproxy", "-f")
