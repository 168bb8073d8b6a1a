"""An imitation of how go-redis 9 closes connections and resends with its default options. Debian lacks that version.

It follows these parts of go-redis' source:
- conn_check.go: the pool checks whether a connection has been closed before it uses it, except with TLS.
- redis.go, error.go: a command or pipeline is resent up to three times after a connection error, or if its first reply
  is one of certain errors. A transaction is not resent once it has been written.
- sentinel.go: each new connection asks for the master's address. When that address changes, or +switch-master reports
  a new one, the client closes all connections to other addresses, even those that are waiting for a reply."""
import contextlib
import os
import random
import select
import socket
import ssl
import threading
import time

from mailraft.harness import resp

RETRIES = 3
BACKOFF_MIN, BACKOFF_MAX, TIMEOUT = 0.008, 0.512, float(os.environ.get("REDIS_TIMEOUT", 3))  # seconds
RETRIED_ERRORS = "LOADING ", "READONLY ", "CLUSTERDOWN ", "TRYAGAIN ", "MASTERDOWN "


class Refused(Exception):
    """An error reply."""


class Connection:
    def __init__(self, address, password, context):
        self.address = address
        self.socket = socket.create_connection(address, TIMEOUT)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if context:
            self.socket = context.wrap_socket(self.socket, server_hostname=address[0])
        self.replies = self.socket.makefile("rb")
        self.call("AUTH", password)

    def send(self, commands):
        self.socket.sendall(b"".join(map(resp.command, commands)))

    def read(self):
        if (reply := resp.read_value(self.replies)) is None:
            raise EOFError("connection closed")
        return reply

    def call(self, *words):
        self.send([words])
        kind, value = self.read()
        if kind == "-":
            raise Refused(value)
        return value

    def interrupt(self):
        """For another thread. It bypasses TLS, whose state belongs to the thread that uses the connection."""
        with contextlib.suppress(OSError):
            socket.socket.shutdown(self.socket, socket.SHUT_RDWR)


class GoRedis:
    """With a `master_name`, the addresses are those of sentinels."""

    def __init__(self, addresses, master_name, password, tls):
        self.addresses, self.master_name, self.password = addresses, master_name, password
        self.context = ssl.create_default_context() if tls else None
        self.lock = threading.Lock()
        self.open, self.idle, self.master = set(), [], None  # guarded by the lock
        if master_name:
            threading.Thread(target=self.follow_events, daemon=True).start()

    def ask_sentinel(self, *words):
        for address in random.sample(self.addresses, len(self.addresses)):
            with contextlib.suppress(OSError, EOFError, Refused):
                sentinel = Connection(address, self.password, self.context)
                return sentinel, sentinel.call(*words)
        raise ConnectionError("all sentinels are unreachable")

    def follow_events(self):
        while True:
            with contextlib.suppress(OSError, EOFError):
                sentinel, _ = self.ask_sentinel("SUBSCRIBE", "+switch-master")
                sentinel.socket.settimeout(None)
                while True:
                    *_, host, port = sentinel.read()[1][2][1].decode().split()
                    self.switch_master((host, int(port)))
            time.sleep(0.1)

    def switch_master(self, address):
        with self.lock:
            if address != self.master:
                self.master = address
                for connection in [each for each in self.open if each.address != address]:
                    self.open.remove(connection)
                    connection.interrupt()

    def take_connection(self):
        with self.lock:
            while self.idle:
                connection = self.idle.pop()
                if connection in self.open and (self.context or not select.select([connection.socket], [], [], 0)[0]):
                    return connection
                self.open.discard(connection)
        address = self.addresses[0]
        if self.master_name:
            _, ((_, host), (_, port)) = self.ask_sentinel("SENTINEL", "get-master-addr-by-name", self.master_name)
            address = host.decode(), int(port)
            self.switch_master(address)
        connection = Connection(address, self.password, self.context)
        with self.lock:
            self.open.add(connection)
        return connection

    def execute(self, commands, is_transaction):
        commands = [["MULTI"], *commands, ["EXEC"]] if is_transaction else commands
        for attempt in range(RETRIES + 1):
            if attempt > 0:
                time.sleep(min(BACKOFF_MIN + random.uniform(0, BACKOFF_MIN * 2 ** attempt), BACKOFF_MAX))
            connection, may_retry = None, attempt < RETRIES
            try:
                connection = self.take_connection()
                connection.send(commands)
                may_retry = may_retry and not is_transaction
                replies = [connection.read() for _ in commands]
            except (OSError, EOFError):
                with self.lock:
                    self.open.discard(connection)
                if may_retry:
                    continue
                raise
            with self.lock:
                self.idle.append(connection)
            errors = [text.decode() for kind, text in replies if kind == "-"]
            if not errors:
                return
            if not (may_retry and replies[0][0] == "-" and errors[0].startswith(RETRIED_ERRORS)):
                raise Refused(errors[0])
