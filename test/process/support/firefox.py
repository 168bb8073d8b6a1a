"""Drives headless Firefox through its Marionette protocol, because Debian has no geckodriver."""
import json
import socket
import subprocess
from pathlib import Path

from cluster import die_with_parent, wait_until


class Firefox:
    def __init__(self, case):
        profile = Path(case.directory, "firefox")
        profile.mkdir()
        (profile / "user.js").write_text('user_pref("marionette.port", 0);\n')
        process = subprocess.Popen(["firefox-esr", "--headless", "--marionette", "--profile", profile],
                                   stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, preexec_fn=die_with_parent)
        case.addCleanup(process.wait)
        case.addCleanup(process.terminate)
        port = profile / "MarionetteActivePort"
        wait_until("Firefox listens", lambda: port.exists() and port.read_text(), 120)
        self.stream = socket.create_connection(("127.0.0.1", int(port.read_text()))).makefile("rwb")
        self.receive()
        self.command("NewSession", timeouts={"script": 300000})
        self.visit("about:blank")

    def receive(self):
        size = 0
        while (digit := self.stream.read(1)) != b":":
            size = size * 10 + int(digit)
        return json.loads(self.stream.read(size))

    def command(self, name, **parameters):
        request = json.dumps([0, 1, "WebDriver:" + name, parameters]).encode()
        self.stream.write(b"%d:%s" % (len(request), request))
        self.stream.flush()
        _, _, error, result = self.receive()
        if error:
            raise RuntimeError(error)
        return result.get("value")

    def run(self, script):
        return self.command("ExecuteScript", script="return window.eval(arguments[0])", args=[script])

    def resize(self, width, height):
        extra = self.run("[outerWidth - innerWidth, outerHeight - innerHeight]")
        self.command("SetWindowRect", width=width + extra[0], height=height + extra[1])

    def visit(self, url):
        self.command("Navigate", url=url)

    def perform(self, source):
        self.command("PerformActions", actions=[source])

    def screenshot(self):
        return self.command("TakeScreenshot", full=False)
