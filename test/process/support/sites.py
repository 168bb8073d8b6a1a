"""For tests of the programs that serve a page: raftctl web and raftsim live."""
import re
import subprocess
import urllib.error
import urllib.request

from cluster import die_with_parent


class Sites:
    def site(self, *words):
        """Starts the program, and returns the address that it prints: the URL and the token."""
        process = subprocess.Popen(words, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                                   preexec_fn=die_with_parent)

        def end():
            process.kill()
            process.wait()
            process.stdout.close()
        self.addCleanup(end)
        self.site_process = process
        line = process.stdout.readline()
        if "without libmicrohttpd" in line:
            self.skipTest(line)
        return re.match(r"(http://127\.0\.0\.1:\d+/)(#\w+)? shows the cluster", line)

    @staticmethod
    def ask(url, **options):
        """Status and text."""
        try:
            with urllib.request.urlopen(urllib.request.Request(url, **options), timeout=60) as answer:
                return answer.status, answer.read().decode()
        except urllib.error.HTTPError as error:
            with error:
                return error.code, error.read().decode()
