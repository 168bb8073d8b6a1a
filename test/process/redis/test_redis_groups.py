"""Sends the same random commands on consumer groups to mailraft and to redis-server. test_redis_collections.py
describes the method and its variables."""
import pytest

from group_comparison import Groups

pytestmark = pytest.mark.extended


class Short(Groups):
    def test_groups(self):
        self.compare(["stream"], 6000, 1500)


@pytest.mark.nightly
class Million(Groups):
    def test_groups(self):
        self.compare(["stream"], 10 ** 6, 10000)
