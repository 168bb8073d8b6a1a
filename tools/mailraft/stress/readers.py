"""Clients that only read, one at each server, and do not wait for an answer before they ask again. So a
server that stood still, or was cut off, finds questions of all ages when it comes back, and must not answer
the later ones from what it knew before."""
import collections
import contextlib
import os
import random
import socket
import threading

from mailraft.harness import history, resp

PAUSE_SECONDS = 0.03  # between two questions
FIRST_NUMBER = history.CLIENTS_END + 1  # as a client


class Reader:
    """`place`: of its server in the list of all. Thread: its own, and one that listens."""

    def __init__(self, load, place):
        self.load, self.place = load, place
        self.refused = False
        self.random = random.Random("%d reader %d" % (load.seed, place))
        self.record = history.Recorder(os.path.join(load.directory, "reader%d.history" % place))

    def run(self):
        while not self.load.over.is_set():
            try:
                address = self.load.addresses[self.place % len(self.load.addresses)]
                with resp.Connection(address, self.load.patience) as connection:
                    self.record.via = address
                    self.converse(connection)
            except OSError:
                self.load.over.wait(PAUSE_SECONDS)
        self.record.close()

    def converse(self, connection):
        """Until the server hangs up or refuses something, does not answer for long, or all is over."""
        asked = collections.deque()
        self.refused = False
        listener = threading.Thread(target=self.listen, args=(connection, asked))
        listener.start()
        try:
            while listener.is_alive() and not self.refused and not self.load.over.wait(PAUSE_SECONDS):
                key = "key%d.%d" % (self.random.randrange(self.load.keys), self.load.age())
                asked.append((key, history.now_ns()))
                connection.send("get", self.load.prefix + key)
        finally:
            with contextlib.suppress(OSError):  # the server may have hung up first
                connection.socket.shutdown(socket.SHUT_WR)  # what is under way will be answered
            listener.join()

    def listen(self, connection, asked):
        """What was not answered has told nothing, and done nothing."""
        while True:
            try:
                answer = connection.answer()
            except resp.Refusal:
                asked.popleft()
                self.refused = True  # this server may be about to end
                continue
            except OSError:
                return
            key, t0 = asked.popleft()
            self.record.add(FIRST_NUMBER + self.place, ("get", key), t0, resp.DONE, answer)
