"""Settings and a base class for tests of log archives."""
import json
import pathlib
import re
import subprocess
import time

from cluster import RAFTCTL, Case, die_with_parent, run, wait_until

# Servers keep 4 MiB of log for an archiver, and next to none without one.
SMALL_LOG = """segment-bytes 256KiB
message-bytes 64KiB
client-input-bytes 128KiB
max-value-bytes 64KiB
max-key-bytes 1KiB
snapshot-log-bytes 1MiB
trailing-entries 2
"""


def sample(server):
    """The applied index and the digest at that index."""
    with server.client() as client:
        status = client.execute_command("RAFT.STATUS")
    index, digest = (re.search(r"^raft_%s:(\w+)" % name, status, re.M)[1]
                     for name in ("last_applied", "machine_digest"))
    return int(index), int(digest, 16)


def fill(server, kib):
    with server.client() as client:
        for number in range(kib // 32):
            client.set("filler", "%d" % number + "x" * 32 * 1024)


class Archives(Case):
    def setUp(self):
        super().setUp()
        self.top = pathlib.Path(self.directory)
        self.archive = self.top / "archive"
        self.archive.mkdir()
        self.output = self.top / "recovered.snap"

    def follow(self, cluster, *options):
        with open(self.top / "archiver.log", "a") as log:
            process = subprocess.Popen([RAFTCTL, "backup", "-c", cluster.config, "--follow", *options, self.archive],
                                       stdout=log, stderr=log, preexec_fn=die_with_parent)
        self.addCleanup(lambda: print(self.printed()))
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        wait_until("a base backup", lambda: self.bases() or process.poll() is not None)
        return process

    def printed(self):
        return (self.top / "archiver.log").read_text()

    def bases(self):
        return sorted(self.archive.glob("*.snap"), key=lambda path: int(path.name.split("-")[-2]))

    def logs(self):
        return sorted(self.archive.glob("*.log"))

    def ranges(self):
        text = run(RAFTCTL, "backup", "--verify", self.archive)[1]
        return [(int(first), int(last)) for first, last in re.findall(r"recoverable: entries (\d+)\.\.(\d+)", text)]

    def archived(self, server):
        """Writes once more, waits until the log files have that entry, and returns the sample there."""
        server.client().set("marker", time.monotonic())
        index, digest = sample(server)
        wait_until("the archive has entry %d" % index, lambda: self.has_entry(index))
        return index, digest

    def has_entry(self, index):
        try:
            data = self.logs()[-1].read_bytes()
        except (IndexError, FileNotFoundError):  # no file yet, or the archiver has just renamed a corrupt one
            data = b""
        at, last = 64, 0
        while at + 16 <= len(data) and at + (size := int.from_bytes(data[at + 4:at + 8], "little")) <= len(data):
            at, last = at + max(size, 16), int.from_bytes(data[at + 8:at + 16], "little")
        return last >= index

    def recover(self, *point, source=None):
        return run(RAFTCTL, "backup", "--force", "--from", source or self.archive, *map(str, point), self.output)

    def recovered(self, *point, source=None):
        code, text = self.recover(*point, source=source)
        self.assertEqual(code, 0, text)
        found = re.search(r"through entry (\d+), \d+ keys, digest (\w+)", text)
        return int(found[1]), int(found[2], 16)

    def assert_recovers(self, *samples, source=None):
        for index, digest in samples:
            self.assertEqual(self.recovered("--through", index, source=source), (index, digest))

    def assert_stops_at(self, expected, *point, source=None):
        """The leader's own entries, such as a quota, may follow the expected one. No write may."""
        index, digest = self.recovered(*point, source=source)
        self.assertGreaterEqual(index, expected[0])
        if index == expected[0]:
            self.assertEqual(digest, expected[1])
        else:
            self.assertEqual(self.writes("%d..%d" % (expected[0] + 1, index), source=source), [])

    def assert_fails(self, result, code, text):
        self.assertEqual(result[0], code, result[1])
        self.assertIn(text, result[1])

    def writes(self, *options, source=None):
        code, text = run(RAFTCTL, "writes", "--json", source or self.archive, *options)
        self.assertEqual(code, 0, text)
        return [json.loads(line) for line in text.splitlines() if not line.startswith("raftctl:")]
