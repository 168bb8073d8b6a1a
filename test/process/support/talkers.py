"""Clients that keep sending commands while a server stops."""
import contextlib
import threading
import time

from cluster import NOT_EXECUTED, UNKNOWN
from mailraft.harness import resp

CLIENTS = 32
IDLE_SECONDS = 0.1  # after which a removed server closes a connection


def command(*words):
    return resp.command(words)


class Talker:
    """One client with a bare socket, which sends writes, some at a time, and reads every answer. It
    leaves a server that refuses it, or that nobody listens at any more, for the next one.
    `may_lose(server)`: whether that one may say that the outcome is unknown."""

    def __init__(self, servers, number, may_lose, stopping):
        self.servers = servers
        self.number = number
        self.may_lose = may_lose
        self.stopping = stopping
        self.done, self.refused, self.wrong = {}, {}, []
        self.active = 0  # when it last began to connect or send
        self.thread = threading.Thread(target=self._run, daemon=True)
        self.thread.start()

    def _connect(self, at):
        self.active = time.monotonic()
        try:
            return self.servers[at % len(self.servers)].raw()
        except ConnectionError:
            time.sleep(0.02)  # it is down, and says so before anything was sent
            return None

    def _run(self):
        at, count, link = self.number, 0, None
        try:
            while not self.stopping.is_set():
                link = link or self._connect(at)
                if link is None:
                    at += 1
                    continue
                keys = ["stop:%d:%d" % (self.number, count + i) for i in range(1 + self.number % 4)]
                count += len(keys)
                if not self._exchange(link, keys, at % len(self.servers) + 1):
                    link.close()
                    link, at = None, at + 1
        except Exception as error:  # whatever it is, the test must hear of it
            self.wrong.append("server %d: %r" % (at % len(self.servers) + 1, error))

    def _exchange(self, link, keys, server):
        """Returns whether the client stays."""
        before, self.active = self.active, time.monotonic()
        link.sendall(b"".join(command("SET", key, key) for key in keys))
        may_be_idle = time.monotonic() - before >= IDLE_SECONDS
        text = b""
        while text.count(b"\r\n") < len(keys):
            more = b""
            with contextlib.suppress(ConnectionResetError):
                more = link.recv(65536)
            if not more and not text and may_be_idle:
                self.refused.update(zip(keys, keys))  # closed as idle, so none may have been executed
                return False
            if not more:
                raise ConnectionError("hung up on %d commands, of which %d were answered" %
                                      (len(keys), text.count(b"\r\n")))
            text += more
        stays = True
        for key, answer in zip(keys, text.decode().split("\r\n")):
            if answer == "+OK":
                self.done[key] = key
                continue
            stays = False
            if NOT_EXECUTED.match(answer[1:]):
                self.refused[key] = key
            elif UNKNOWN.match(answer[1:]) and self.may_lose(server):
                pass  # it was on its way from one follower to the old leader just then
            else:
                self.wrong.append("server %d: %s" % (server, answer))
        return stays
