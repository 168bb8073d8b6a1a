"""A link needs no login, so a server must survive any preamble and any offsets."""
import os
import random
import struct

import pytest

from cluster import Case
from lane_speaker import (ABANDON, ATTACH, DETACH, DETACH_CLOSE, DETACH_LOST, DETACH_MOVE, FIRST_OFFSET, INPUT, LEAVE,
                          Link)
from wire import Wire

pytestmark = pytest.mark.extended

ROUNDS = int(os.environ.get("ROUNDS", 10))
LANES = 50
STATE = ["", "*0", "PING", "HELLO 3", "HELLO 2", "SELECT 1", "RESET", "READONLY", "AUTH default x", "AUTH nobody x",
         "WATCH k", "UNWATCH", "CLIENT REPLY SKIP", "CLIENT REPLY OFF", "CLIENT TRACKING ON OPTIN",
         "CLIENT TRACKING ON BCAST", "CLIENT CACHING YES", "SUBSCRIBE c", "PSUBSCRIBE *", "UNSUBSCRIBE", "MONITOR",
         "RAFT.WATCH k", "RAFT.EVENTS", "WAIT 0 1", "SAVE", "LANE.WATCH x", 'LANE.WATCH ""', "LANE.ABORT x",
         'LANE.IDS "0-0 "', 'LANE.IDS " "', "LANE.IDS x"]
DATA = ["MULTI", "MULTI", "EXEC", "EXEC", "DISCARD", "INCR k", "GET k", "KEYS *", "PUBLISH c m", "BLPOP l 0.001",
        "XADD s * a b", "XREAD BLOCK 1 STREAMS s $", "ACL WHOAMI", "CONFIG SET maxmemory 1gb", "LANE.RESUME", "QUIT"]


def lines(commands):
    return [command.encode() + b"\r\n" for command in commands]


class Preambles(Case):
    def setUp(self):
        super().setUp()
        self.server = self.cluster(1).start()[1]
        self.link = Link(self, self.server)

    def attach(self, number, preamble, data, lane=1, epoch=1, delivered=0, resent=0):
        self.link.send(ATTACH, number, struct.pack(
            "<QIIQQQQQI", lane, epoch, len(preamble), FIRST_OFFSET, FIRST_OFFSET + resent, FIRST_OFFSET + delivered,
            0, 1, 0))
        self.link.send(INPUT, number, struct.pack("<QQ", FIRST_OFFSET + len(data), 0) + preamble + data)

    def next_detach(self):
        while (frame := self.link.receive())[0] != DETACH:
            pass
        return frame[1][0]

    def test_an_empty_command_does_not_end_a_preamble(self):
        for preamble in b"\r\n", b"*0\r\n", b"*0":
            self.attach(1, preamble, b"\r\n\r\n")
            self.assertEqual(self.next_detach(), DETACH_LOST)

    def test_a_lane_whose_opening_entry_fails_may_try_again(self):
        for epoch, wanted in (2, DETACH_CLOSE), (1, DETACH_MOVE):
            self.attach(1, b"LANE.RESUME\r\n", b"QUIT\r\n", epoch=epoch, resent=6)
            self.assertEqual(self.next_detach(), wanted)

    def test_random_commands_and_offsets(self):
        dice = random.Random(int(os.environ.get("SEED", 1)))
        for epoch in range(1, ROUNDS + 1):
            for number in range(1, LANES + 1):
                preamble = lines(dice.choices(STATE, k=dice.randrange(4)) + ["LANE.RESUME"] * (dice.random() < 0.9))
                data = lines(dice.choices(STATE + 2 * DATA, k=dice.randrange(8)))
                ends = [sum(map(len, data[:count])) for count in range(len(data) + 1)]
                delivered, resent = sorted(dice.choices([0, *ends] if preamble else [0], k=2))
                self.attach(number, b"".join(preamble), b"".join(data), number, epoch, delivered, resent)
                self.link.send(ABANDON if dice.random() < 0.1 else LEAVE, number)
            for _ in range(LANES):
                self.next_detach()
        self.assertEqual(Wire(self, self.server)("INCR n"), 1)
