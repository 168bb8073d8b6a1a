"""--force-new-cluster --incomplete recovers every batch that follows in sequence, whichever file is corrupt."""
import re
import shutil
import struct
from pathlib import Path

import pytest

from cluster import Case, run, wait_until
from damage import KEYS, SMALL_SEGMENTS, fill, used_segments

HEADER = 4096


def used(data):
    return len(data.rstrip(b"\0"))


def overwrite(data, offset, new):
    return data[:offset] + new + data[offset + len(new):]


DAMAGE = {
    "header": lambda data: overwrite(data, 0, bytes(min(len(data), HEADER))),
    "flipped bit": lambda data: overwrite(data, used(data) // 2, bytes([data[used(data) // 2] ^ 1])),
    "lost page": lambda data: overwrite(data, used(data) // 2, bytes(4096)),
    "unused end cut": lambda data: data[:used(data) + 101],
    "cut in half": lambda data: data[:used(data) // 2],
    "extended": lambda data: data + bytes(1001),
    "garbage": lambda data: b"\xa7" * len(data),
    "zeroed": lambda data: bytes(len(data)),
    "empty": lambda data: b"",
    "missing": lambda data: None,
}


def batches(segment):
    """Yields the place, the first index and the last index of each."""
    offset = HEADER
    while segment[offset:offset + 4] == b"\xb3rB\xb3":
        first, _, _, size, count = struct.unpack_from("<QQQII", segment, offset + 24)
        end = offset + 128 + (size + 7) // 8 * 8
        yield slice(offset, end), first, first + count - 1
        offset = end


def intact_through(good, bad, snapshot):
    """The entry before the first changed batch that the snapshot does not cover; None if there is no such batch."""
    return next((max(first - 1, snapshot) for place, first, last in batches(good)
                 if good[place] != bad[place] and last > snapshot), None)


class Salvage(Case):
    def prepare(self, snapshot):
        self.server = self.cluster(1, SMALL_SEGMENTS).start()[1]
        self.snapshot = fill(self.server, snapshot)
        self.server.kill()
        self.data = Path(self.server.data)
        self.good = self.data.rename(self.server.data + ".good")
        self.indexes = {int(key): last for segment in map(Path.read_bytes, used_segments(self.good))
                        for place, _, last in batches(segment) for key in re.findall(rb"<key (\d+)>", segment[place])}

    def try_to_start(self):
        self.server.start()
        wait_until("it runs or has exited", lambda: self.server.process.poll() is not None or self.server.info())
        self.server.kill()

    def check(self, path, kind, started):
        print(path.name, kind, "after a start" * started)
        old = Path(self.server.data + ".old")
        for directory in old, self.data:
            shutil.rmtree(directory, ignore_errors=True)
        shutil.copytree(self.good, self.data)
        good, copy = path.read_bytes(), self.data / path.relative_to(self.good)
        bad = DAMAGE[kind](good)
        copy.unlink()
        if bad is not None:
            copy.write_bytes(bad)
        if started:
            self.try_to_start()
        self.data.rename(old)
        last = intact_through(good, bad or b"", self.snapshot) if path.suffix == ".seg" else None
        force = self.server.words("--force-new-cluster", str(old), "--yes")
        if last:
            self.assertEqual(run(*force)[0], 64, "a loss needs --incomplete")
        code, text = run(*force, "--incomplete")
        self.assertNotIn("all data", text)
        self.assertEqual(code, 66 if last == 0 else 0, text)
        if last == 0:
            self.assertIn("restore a backup", text)
            return
        if last:
            self.assertIn("through entry %d;" % last, text)
            self.assertRegex(text, "Lost: entries %d to|may have lost entries" % (last + 1))
        else:
            self.assertNotIn("Lost: entries", text)
        self.server.start()
        self.server.cluster.wait_for_leader()
        with self.server.client() as client:
            self.assertEqual(sorted(map(int, client.keys())),
                             [key for key in range(KEYS) if not last or self.indexes[key] <= last], text)
        self.server.kill()

    def check_matrix(self, snapshot):
        self.prepare(snapshot)
        for path in sorted(self.good.rglob("*")):
            for kind in DAMAGE if path.is_file() and path.stat().st_size else ():
                for started in False, True:
                    self.check(path, kind, started)

    def test_a_start_destroys_nothing_that_can_be_salvaged(self):
        self.prepare(snapshot=True)
        first, *_, last = used_segments(self.good)
        for path, kind in [(first, "lost page"), (last, "unused end cut"), (last, "empty"),
                           (self.good / "metadata", "garbage")]:
            self.check(path, kind, started=True)

    def test_a_refused_start_names_the_recovery(self):
        self.prepare(snapshot=False)
        for lost in "metadata", "log", "*.seg":
            shutil.copytree(self.good, self.data, ignore=shutil.ignore_patterns(lost))
            code, text = run(*self.server.words("--auto-init"))
            self.assertNotEqual(code, 0)
            self.assertRegex(text, "member readmit.*--force-new-cluster OLD --incomplete")
            shutil.rmtree(self.data)

    @pytest.mark.nightly
    def test_every_file_and_damage_without_a_snapshot(self):
        self.check_matrix(snapshot=False)

    @pytest.mark.nightly
    def test_every_file_and_damage_with_a_snapshot(self):
        self.check_matrix(snapshot=True)
