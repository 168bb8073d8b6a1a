"""Sends the same random commands on collections to mailraft and to redis-server, and compares the replies, the keyspace
notifications and the final contents. `comparable` lists the differences that are intended.

A failure prints the shortest sequence that reproduces it. SEED=n starts at that seed, and COMMANDS=n sets the number of
commands per type. A long run spends most of its time in log syncs, unless TMPDIR is a tmpfs such as /dev/shm."""
import pytest

from collection_commands import TYPES
from redis_comparison import Comparison
from spread_side import SpreadSide

pytestmark = pytest.mark.extended


class Short(Comparison):
    def test_all_types(self):
        self.compare(TYPES, 2000, 1500)


@pytest.mark.nightly
class Spread(Comparison):
    """Each step goes to another server. The notifications come from a follower."""

    def exchange(self, steps):
        self.subjects[0].side = self.spread
        pairs = []
        for step in steps:
            self.spread.move()
            pairs += super().exchange([step])
        return pairs

    def test_all_types(self):
        cluster = self.cluster(3, self.settings + "redis-mode standalone\n", name="three").start()
        self.one, self.spread = cluster.followers()[0], SpreadSide(cluster)
        self.addCleanup(self.spread.close)
        self.compare(TYPES, 10000, 1500)


@pytest.mark.nightly
class Million(Comparison):
    def million(self, kind):
        self.compare([kind], 10 ** 6, 10000)

    def test_list(self):
        self.million("list")

    def test_hash(self):
        self.million("hash")

    def test_set(self):
        self.million("set")

    def test_zset(self):
        self.million("zset")

    def test_stream(self):
        self.million("stream")
