"""Clients on one side, servers on the other. What passes goes on as it came, and in its order.

Commands go on whole. The first one that names a key waits until the recorder has learnt what the key holds:
the checker takes every key to begin with nothing.

Thread: one, with asyncio."""
import asyncio
import collections
import re
import sys

from mailraft.harness import history, resp
from mailraft.harness.resp import MORE, UNKNOWN, Error, Malformed, Push, Reader, TooManyArguments
from mailraft.record.recorder import Command

PENDING_BYTES = 1 << 20  # of a direction that nobody reads; then the other side has to wait
COMMAND_MIB_MAX = 128  # a command is buffered until it is complete
CALL_SECONDS = 5
NEXT_SECONDS = 0.2  # after which another server is asked as well
PASSING = re.compile(rb"(TIMEOUT|CLUSTERDOWN|BUSY|LOADING|MOVED|TRYAGAIN)\b")  # errors of a cluster at work
KEY_SECONDS = 5  # for so long a key of which no server tells anything holds up a client


class Servers:
    """Where the servers are. Each is called in turn."""

    def __init__(self, addresses):
        """`addresses`: of (host, port). Passwords and certificates: as the environment says."""
        self.addresses = collections.deque(addresses)
        self.tls = resp.tls()

    async def call(self, protocol):
        """Returns whether one could be reached; `protocol()` is connected to it then."""
        for host, port in list(self.addresses):
            self.addresses.rotate(-1)
            try:
                await asyncio.wait_for(asyncio.get_running_loop().create_connection(
                    protocol, host, port, ssl=self.tls), CALL_SECONDS)
                return True
            except (OSError, asyncio.TimeoutError):
                pass
        return False

    async def ask(self, commands):
        """The answers of the first that gives them: the next is asked, too, if one takes its time, so that a
        paused server holds up nobody. Raises OSError or asyncio.TimeoutError."""
        to_ask, asked, error = list(self.addresses), set(), None
        self.addresses.rotate(-1)
        try:
            while to_ask or asked:
                if to_ask:
                    attempt = asyncio.ensure_future(ask(*to_ask.pop(0), self.tls, commands))
                    # An attempt can fail after another has won; asyncio logs errors that are never retrieved.
                    attempt.add_done_callback(lambda one: one.cancelled() or one.exception())
                    asked.add(attempt)
                done, asked = await asyncio.wait(asked, timeout=NEXT_SECONDS if to_ask else None,
                                                 return_when=asyncio.FIRST_COMPLETED)
                for one in done:
                    error = one.exception()
                    if error is None:
                        return one.result()
            raise error
        finally:
            for one in asked:
                one.cancel()


async def ask(host, port, tls, commands):
    """The answers of one server. Raises OSError or asyncio.TimeoutError."""
    reader = Reader()
    stream, writer = await asyncio.wait_for(asyncio.open_connection(host, port, ssl=tls), CALL_SECONDS)

    async def exchange(batch):
        answers = []
        writer.write(b"".join(map(resp.command, batch)))
        while len(answers) < len(batch):
            data = await asyncio.wait_for(stream.read(1 << 18), CALL_SECONDS)
            if not data:
                raise ConnectionError("%s:%d closed the connection" % (host, port))
            reader.feed(data)
            answers += iter(reader.next, MORE)
        return answers

    try:
        for login in resp.logins():  # if all fail, the commands report it
            if not isinstance((await exchange([login]))[0], resp.Error):
                break
        return await exchange(commands)
    finally:
        writer.close()


class Keys:
    """Of which keys it is known what they held when they were first named."""

    def __init__(self, servers, recorder):
        self.servers, self.recorder = servers, recorder
        self.waiting = {}  # key: the links that wait for it; None: it is known
        self.asked = []  # and not yet on the way
        self.task = None

    def ask(self, keys):
        for key in keys:
            if key not in self.waiting:
                self.waiting[key] = set()
                self.asked.append(key)
        if self.asked and self.task is None:
            self.task = asyncio.ensure_future(self.learn())

    def are_known(self, keys, link):
        """If not, the link is told to go on when one more of them is."""
        for key in keys:
            if self.waiting[key] is not None:
                self.waiting[key].add(link)
                return False
        return True

    async def learn(self):
        while self.asked:
            keys, self.asked = self.asked, []
            t0, answers = history.now_ns(), None
            while answers is None and history.now_ns() < t0 + KEY_SECONDS * 10**9:
                answers = await self.look(keys)
            links = set()
            for place, key in enumerate(keys):
                self.recorder.begin_key(key, t0, answers and answers[place])
                links |= self.waiting[key]
                self.waiting[key] = None
            for link in links:
                link.go_on()
        self.task = None

    async def look(self, keys):
        """(value, milliseconds that it has left) of each, or None: it may be known later."""
        try:
            answers = await self.servers.ask([word for key in keys
                                              for word in ((b"get", key), (b"pttl", key))])
        except (OSError, asyncio.TimeoutError):
            answers = [Error(b"TIMEOUT")]
        if any(isinstance(answer, Error) and PASSING.match(answer) for answer in answers):
            await asyncio.sleep(0.05)
            return None
        return list(zip(answers[::2], answers[1::2]))


async def read_table(servers):
    """Which words of which commands are keys: {command: (whether it writes, first key, last key, step)}"""
    (answer,) = await servers.ask([(b"command",)])
    if isinstance(answer, Error):
        raise ConnectionError(answer.decode(errors="replace"))
    table = {}
    for name, _, flags, first, last, step, *_ in answer:
        elsewhere = b"movablekeys" in flags and b"readonly" not in flags
        table[name.lower()] = (b"write" in flags or elsewhere, first, last, step)
    return table


class Port:
    """Where clients call."""

    def __init__(self, servers, recorder):
        self.servers, self.recorder = servers, recorder
        self.keys = Keys(servers, recorder)
        self.links = set()
        self.count = 0
        self.server = None

    def link(self):
        self.count += 1
        link = Link(self, self.count)
        self.links.add(link)
        return link.client

    def close(self):
        self.server.close()
        for link in list(self.links):
            link.end()


async def listen(host, port, servers, recorder):
    """Raises OSError."""
    made = Port(servers, recorder)
    made.server = await asyncio.get_running_loop().create_server(made.link, host, port)
    return made


class Side(asyncio.Protocol):
    """One of the two connections of a link."""

    def __init__(self, link, take, take_end):
        self.link, self.data_received, self.take_end = link, take, take_end
        self.transport = None
        self.is_full = False  # nobody reads what goes there

    def connection_made(self, transport):
        self.transport = transport
        transport.set_write_buffer_limits(PENDING_BYTES)
        self.link.connected()

    def eof_received(self):
        self.take_end()
        return self.transport.can_write_eof()  # the other direction goes on, but with TLS

    def connection_lost(self, _error):
        self.link.end()

    def pause_writing(self):
        self.is_full = True
        self.link.regulate()

    def resume_writing(self):
        self.is_full = False
        self.link.regulate()


class Link:
    """One client, and the server that it talks to."""

    def __init__(self, port, number):
        self.port, self.number = port, number
        self.keys, self.recorder = port.keys, port.recorder
        self.client = Side(self, self.take_commands, self.client_has_ended)
        self.server = Side(self, self.take_answers, self.end)
        self.commands, self.answers = Reader(inline=True), Reader()
        self.raw, self.sent = bytearray(), 0  # what the client has sent; how much before it went on
        self.held = collections.deque()  # (command, where it ends): not sent yet
        self.waiting = collections.deque()  # commands that were sent and not answered
        self.queue = None  # since MULTI: the commands that were queued
        self.is_followed = True  # else answers are not told apart any more
        self.no_more = self.is_over = False

    def connected(self):
        """The client has called; or the server has been reached."""
        if self.server.transport is None:
            self.client.transport.pause_reading()
            asyncio.ensure_future(self.call())
        elif self.is_over:
            self.server.transport.close()
        else:
            self.go_on()

    async def call(self):
        if not await self.port.servers.call(lambda: self.server):
            self.end()

    def regulate(self):
        """Who sends waits for who reads, and for keys that are not known."""
        if self.server.transport is None or self.is_over:
            return
        for side, must_wait in ((self.client, self.server.is_full or self.held),
                                (self.server, self.client.is_full)):
            if must_wait:
                side.transport.pause_reading()
            else:
                side.transport.resume_reading()

    # ---- from the client ----

    def take_commands(self, data):
        self.raw += data
        if self.commands is not None:
            self.commands.feed(data)
            try:
                for words in iter(self.commands.next, MORE):
                    if words:
                        command = Command(words, self.recorder.table)
                        self.keys.ask(command.keys)
                        self.held.append((command, self.commands.end))
            except TooManyArguments as error:  # later commands would pass unrecorded
                self.go_on()
                self.refuse("raftrecord: %s" % error)
                return
            except Malformed:
                self.commands = None  # the server will say so, and hang up
        self.go_on()
        if self.commands is not None and max(len(self.raw), self.commands.wanted) > COMMAND_MIB_MAX << 20:
            self.refuse("raftrecord: a command exceeds the limit of %d MiB" % COMMAND_MIB_MAX)

    def refuse(self, message):
        print("%s; closing connection %d" % (message, self.number), file=sys.stderr, flush=True)
        if self.is_followed and not self.waiting and not self.held:  # else it would answer an earlier command
            self.client.transport.write(b"-ERR %s\r\n" % message.encode())
        self.end()

    def go_on(self):
        """Sends what need not wait."""
        if self.is_over or self.server.transport is None:
            return
        end = self.sent
        while self.held and self.keys.are_known(self.held[0][0].keys, self):
            command, end = self.held.popleft()
            self.is_followed = self.is_followed and not command.ends_order()
            self.recorder.take_command(command, self.number, self.is_followed)
            if self.is_followed:
                self.waiting.append(command)
        if not self.held and (self.no_more or self.commands is None):
            end = self.sent + len(self.raw)
        if end > self.sent:
            self.server.transport.write(bytes(self.raw[:end - self.sent]))
            del self.raw[:end - self.sent]
            self.sent = end
        if not self.held and self.no_more:
            self.end_commands()
        self.regulate()

    def end_commands(self):
        """TLS has no end of one direction alone: there, the last answer is the end of both."""
        if self.server.transport.can_write_eof():
            self.server.transport.write_eof()
        elif not self.waiting:
            self.end()

    def client_has_ended(self):
        """It may still wait for answers."""
        self.no_more = True
        self.go_on()

    # ---- from the server ----

    def take_answers(self, data):
        now = history.now_ns()
        if self.waiting:
            self.answers.feed(data)
            try:
                while self.waiting:
                    answer = self.answers.next()
                    if answer is MORE:
                        break
                    if not isinstance(answer, Push):
                        self.take_answer(self.waiting.popleft(), answer, now)
            except Malformed:
                self.lose()
        self.client.transport.write(data)
        if self.no_more and not self.held:
            self.end_commands()

    def take_answer(self, command, answer, now):
        """`answer` may be UNKNOWN. What is between MULTI and EXEC happens with EXEC, or never."""
        is_refused = isinstance(answer, Error)
        if command.name == b"multi":
            self.queue = self.queue if is_refused else []
        elif self.queue is None:
            self.recorder.take_answer(command, [(command, answer)], answer, now)
        elif command.name in (b"exec", b"discard", b"reset"):
            queue, self.queue = self.queue, None
            if command.name == b"exec" and answer is not None:  # nothing was executed
                answers = answer if isinstance(answer, list) else [answer] * len(queue)
                self.recorder.take_answer(command, list(zip(queue, answers)), answer, now)
        elif not is_refused:
            self.queue.append(command)

    def lose(self):
        """What is not answered by now will never be, or nobody will know."""
        self.is_followed = False
        now = history.now_ns()
        while self.waiting:
            self.take_answer(self.waiting.popleft(), UNKNOWN, now)

    def end(self):
        """The client gets what has come for it, and no more."""
        if self.is_over:
            return
        self.is_over = True
        self.port.links.discard(self)
        self.lose()
        for side in (self.client, self.server):
            if side.transport is not None:
                side.transport.close()
